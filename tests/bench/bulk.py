# SPDX-License-Identifier: Apache-2.0
"""Measures the commands that must handle any number of records in bounded memory: `export` and `revert`."""

import concurrent.futures
import json
import time

from clusters import require, run
from postgres import Postgres
from records import PER_SUBJECT, VALUE_BYTES

NODE_MIB = 256
EXPORTED, REVERTED = 10**6, 10**5


def shape_of(options, count):
    return {
        "keys": max(int(count * options.scale) // PER_SUBJECT, 4) * PER_SUBJECT,
        "per_subject": PER_SUBJECT,
        "value_bytes": VALUE_BYTES,
    }


def put_all(cluster, shape):
    """Gives each record a new random value. Returns the last revision."""
    return cluster.load("fill", clients=4, per_call=128, **shape)["revision"]


def fill(cluster, options):
    """Writes the records on first use, and returns their number."""
    shape = shape_of(options, EXPORTED)
    if not cluster.filled:
        cluster.filled["records"] = cluster.fill(shape) if isinstance(cluster, Postgres) else put_all(cluster, shape)
        time.sleep(options.settle)
    return shape["keys"]


def measure_command(cluster, count, *words):
    """Returns the result for a command that handles @count records, and its output. The node's memory is sampled,
    because the kernel's own peak includes the mapped database, which is only a cache."""
    peak_file = cluster.dir / "peak"
    node_mib, started = cluster.memory_mib(1), time.monotonic()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        command = pool.submit(
            run,
            "time",
            "-f%M",
            "-o",
            peak_file,
            cluster.tool,
            "--endpoints",
            cluster.address(1),
            *cluster.credentials,
            *words,
        )
        while concurrent.futures.wait([command], timeout=0.01).not_done:
            node_mib = max(node_mib, cluster.memory_mib(1))
    seconds, output = time.monotonic() - started, command.result()
    note = f"peak memory: node {node_mib:.0f} MiB, command {int(peak_file.read_text()) / 1024:.0f} MiB"
    return {"value": count / seconds, "note": note, "node_mib": node_mib}, output


def measure_sql(cluster, count, *statements):
    started = time.monotonic()
    cluster.sql(*statements)
    return {"value": count / (time.monotonic() - started)}


def export(cluster, options):
    result = export_records(cluster, fill(cluster, options))
    require(result.get("node_mib", 0) <= NODE_MIB, f"the node used more than {NODE_MIB} MiB")
    return result


def export_records(cluster, count):
    """Both systems send the records over TLS to a client, which writes and syncs a file."""
    path = cluster.dir / "export"
    if isinstance(cluster, Postgres):
        result = {
            **measure_sql(cluster, count, rf"\copy records TO '{path}'", rf"\! sync '{path}'"),
            "note": "`COPY TO`",
        }
        expected = count
    else:
        result, _ = measure_command(cluster, count, "export", "person/", "--file", path)
        with open(path) as file:  # an older build writes no header
            has_header = json.loads(file.readline()).get("type") == "header"
        expected = has_header + count + 1  # the last line is the summary
    lines = int(run("wc", "-l", path).split()[0])
    path.unlink()
    require(lines == expected, f"the export has {lines} lines instead of {expected}")
    return result


def revert(cluster, options):
    """PostgreSQL has no history to search. It only loads as many rows into an empty table with a primary key."""
    fill(cluster, options)
    shape, path = shape_of(options, REVERTED), cluster.dir / "earlier"
    count = shape["keys"]
    if isinstance(cluster, Postgres):
        cluster.sql(
            rf"\copy (SELECT * FROM records LIMIT {count}) TO '{path}'",
            "CREATE TABLE loaded (LIKE records INCLUDING ALL)",
        )
        result = measure_sql(cluster, count, rf"\copy loaded FROM '{path}'")
        require(cluster.sql("SELECT count(*) FROM loaded", "DROP TABLE loaded") == str(count), "rows are missing")
        return {**result, "note": "`COPY FROM`"}
    first = cluster.load("get", calls=1, **shape)["revision"] + 1
    words = "revert", "person/", "--min-revision", first, "--max-revision", put_all(cluster, shape), "--json"
    time.sleep(options.settle)
    result, output = measure_command(cluster, count, *words)
    require(result["node_mib"] <= NODE_MIB, f"the node used more than {NODE_MIB} MiB")
    require(
        json.loads(output)["rewritten"] == count == json.loads(cluster.call(*words, "--dry-run"))["unchanged"],
        "a record was not reverted",
    )
    return result
