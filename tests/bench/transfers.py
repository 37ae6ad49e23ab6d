# SPDX-License-Identifier: Apache-2.0
"""Measures exports and imports of the store in people.py, and what an export does to other clients."""

import json
import signal
import time

import bulk
import people
from clusters import Load, evict_from_cache, load_words, require, run
from postgres import Postgres

# An import adds this fraction of the store's records.
IMPORTED_DIVISOR = 8


def record_bytes(cluster, options):
    """The size of the database for each record, with its indexes and free pages. It must run before other writes."""
    count = people.fill(cluster, options)["keys"]
    if isinstance(cluster, Postgres):
        return {"value": int(cluster.sql("SELECT pg_total_relation_size('records')")) / count}
    return {"value": cluster.database_bytes() / count}


def export(cluster, options):
    return bulk.export_records(cluster, people.prepare(cluster, options)["keys"])


def gets_during_uncached_export(cluster, options):
    """The value is the p99 of 100 audited gets per second. They read a few records, which are cached at once."""
    shape = people.prepare(cluster, options)
    evict_from_cache(cluster.database(1), cluster.processes[1].pid)
    gets = {**shape, "keys": people.PER_SUBJECT, "clients": 32, "rate": 100, "milliseconds": 3_600_000}
    with Load(cluster, "get", **gets) as load:
        exported = bulk.export_records(cluster, shape["keys"])
        load.process.send_signal(signal.SIGTERM)
        return {"value": load.result()["p99_ms"], "note": f"exports {exported['value']:,.0f}/s"}


def line_of(row):
    subject, number, _, value = row.split("\t")
    return json.dumps({"key": f"person/{subject}/observation/{int(number):04}", "value": value}) + "\n"


def import_records(cluster, options):
    """Adds new subjects, and so runs last. PostgreSQL uses `COPY FROM`."""
    shape = people.prepare(cluster, options)
    count = shape["keys"] // IMPORTED_DIVISOR
    path = cluster.dir / "imported"
    require(not path.exists(), f"remove {cluster.dir}, which has the records of an import")
    rows = run(*load_words("print", **{**shape, "first_key": shape["keys"], "keys": count}))
    if isinstance(cluster, Postgres):
        path.write_text(rows)
        return bulk.measure_sql(cluster, count, rf"\copy records FROM '{path}'")
    path.write_text("".join(map(line_of, rows.splitlines())))
    cpu_s, started = cluster.cpu_s(), time.monotonic()
    imported = json.loads(cluster.call("import", path, "--json"))["imported"]
    seconds = time.monotonic() - started
    require(imported == count, "records are missing")
    return {"value": count / seconds, "cpu_us": (cluster.cpu_s() - cpu_s) * 1e6 / count}
