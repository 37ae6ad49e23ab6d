# SPDX-License-Identifier: Apache-2.0
"""Measures the work that reads or writes a whole store with indexes, of which a restore decides the recovery time.

One node has a million subjects, each with two records of 800 bytes, a unique index, and an index of dates. PostgreSQL
has the same records and indexes in one table.
"""

import contextlib
import json
import os
import pathlib
import resource
import shutil
import time

import cgroups
from clusters import NEW, RESTORED, read_into_cache, require, run
from index_builds import FIELD, build_rate, drop_index, status
from postgres import Postgres
from scale import identifier

SUBJECTS, PER_SUBJECT, VALUE_BYTES = 10**6, 2, 800
SMALL_NODE_MIB = 512


def fill(cluster, options):
    """Writes the records on first use, and returns the load generator's options for them."""
    shape = {
        "keys": max(int(SUBJECTS * options.scale), 500) * PER_SUBJECT,
        "per_subject": PER_SUBJECT,
        "value_bytes": VALUE_BYTES,
    }
    marker = cluster.dir / f"filled-{shape['keys']}"
    if marker.exists():
        return shape
    require(not any(cluster.dir.glob("filled-*")), f"remove {cluster.dir}, which has a store of another size")
    if isinstance(cluster, Postgres):
        cluster.sql(rf"\copy records FROM PROGRAM '{' '.join(cluster.row_printer(**shape))}'")
    cluster.index_field("id", is_unique=True)
    cluster.index_field("date")
    if isinstance(cluster, Postgres):
        cluster.sql("VACUUM ANALYZE records", "CHECKPOINT")
    else:
        for first in range(0, shape["keys"], 100_000):  # one run could time out
            cluster.load(
                "fill",
                clients=4,
                per_call=128,
                first_key=first,
                **{**shape, "keys": min(100_000, shape["keys"] - first)},
            )
    marker.touch()
    time.sleep(options.settle)
    return shape


def files_in(directory):
    return [path for path in directory.rglob("*") if path.is_file()]


def warm(directory):
    os.sync()
    for path in files_in(directory):
        with contextlib.suppress(FileNotFoundError):  # a running node removes files
            read_into_cache(path)


def prepare(cluster, options):
    """Like fill. Also caches the store, and removes the index that a build in an earlier run has left."""
    shape = fill(cluster, options)
    drop_index(cluster)
    warm(cluster.data(1))
    return shape


def look_up(cluster, node, shape, calls):
    if isinstance(cluster, Postgres):
        query = f"SELECT count(*) FROM records WHERE value::json ->> 'id' = '{identifier(shape['keys'] - 1)}'"
        require(cluster.sql(query, node=node) == "1", "the record was not found")
    else:
        cluster.load("find", [node], calls=calls, **shape)


def check_indexes(cluster, node, shape):
    look_up(cluster, node, shape, 200)
    if not isinstance(cluster, Postgres):
        listed = cluster.call("index", "list", "--json", "--endpoints", cluster.address(node))
        require(
            [json.loads(line)["records"] for line in listed.splitlines()] == [shape["keys"]] * 2,
            "an index is incomplete",
        )


def disk_writes(directory):
    """Returns the bytes written to the device of @directory so far, or 0 if it has none. A process's own count can be
    ten times too high, because it includes a whole folio of the page cache for each changed page."""
    os.sync()
    device = directory.stat().st_dev
    path = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return int(path.read_text().split()[6]) * 512 if path.exists() else 0


@contextlib.contextmanager
def measure_cost(cluster, result):
    """Adds to @result the disk's writes, and the CPU time of the child processes that end meanwhile."""
    written, before = disk_writes(cluster.dir), resource.getrusage(resource.RUSAGE_CHILDREN)
    yield
    written, after = disk_writes(cluster.dir) - written, resource.getrusage(resource.RUSAGE_CHILDREN)
    result["cpu_us"] = (after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime) * 1e6
    result["note"] = f"{written / 1e9:.3g} GB written" if written else ""


# ---- The rows ----


def ensure_backup(cluster, options):
    fill(cluster, options)
    if not (cluster.dir / "backed-up").exists():
        cluster.back_up()
        (cluster.dir / "backed-up").touch()


def backup(cluster, options):
    ensure_backup(cluster, options)  # the first one can coincide with an incremental backup of all records
    prepare(cluster, options)
    started = time.time()
    cluster.back_up()
    seconds = time.time() - started
    files = files_in(cluster.dir / "backups")
    if not isinstance(cluster, Postgres):  # its target also has earlier backups
        # The command polls every 200 ms, which would be a third of a small backup. The manifest is written last.
        seconds = max(os.path.getmtime(path) for path in files if "full" in path.parts) - started
        files = [max((path for path in files if path.suffix == ".sra" and "full" in path.parts), key=os.path.getmtime)]
    return {"value": seconds, "note": f"{sum(path.stat().st_size for path in files) / 1e9:.3g} GB"}


def prepare_backup(cluster, options):
    ensure_backup(cluster, options)
    cluster.pause()  # a restore needs only the target
    warm(cluster.dir / "backups")
    return fill(cluster, options)


def time_restore(cluster, shape, wrapper=()):
    result = {}
    with measure_cost(cluster, result), contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, cluster.data(RESTORED), ignore_errors=True)
        started = time.monotonic()
        run(*wrapper, *cluster.restorer())
        cluster.start_node(RESTORED, wrapper)
        stack.callback(cluster.kill_node, RESTORED)
        cluster.retry(lambda: look_up(cluster, RESTORED, shape, 1), 0.1)
        result["value"] = time.monotonic() - started
        check_indexes(cluster, RESTORED, shape)
    return result


def restore(cluster, options):
    """The time from the start of the command until a lookup succeeds. The backup is cached."""
    return time_restore(cluster, prepare_backup(cluster, options))


def restore_on_small_node(cluster, options):
    shape = prepare_backup(cluster, options)
    for path in files_in(cluster.dir / "backups"):  # pages that another cgroup has cached would not count
        with open(path, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    with cgroups.limited(SMALL_NODE_MIB) as group:
        return time_restore(cluster, shape, group.words)


def restore_test(cluster, options):
    prepare_backup(cluster, options)
    result, started = {}, time.monotonic()
    with measure_cost(cluster, result):
        run(
            cluster.tool,
            "backup",
            "test",
            "--from",
            f"file://{cluster.dir}/backups",
            "--no-upload",
            "--recovery-key",
            cluster.operator / "recovery.key",
            "--work",
            cluster.dir,
        )
    return {**result, "value": time.monotonic() - started}


def rotation(cluster, options):
    shape = prepare(cluster, options)
    started = time.monotonic()
    cluster.call("key", "rotate", "data")
    cluster.call("key", "wait", "--wait-timeout", "3600")
    seconds = time.monotonic() - started
    check_indexes(cluster, 1, shape)
    return {"value": seconds}


def new_member(cluster, options):
    shape = prepare(cluster, options)
    member, result = cluster.add_member(), {}
    with measure_cost(cluster, result), contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, cluster.data(NEW), ignore_errors=True)
        stack.callback((cluster.dir / f"n{NEW}" / "token").unlink, missing_ok=True)
        started = time.monotonic()
        cluster.start_node(NEW)
        stack.callback(cluster.kill_node, NEW)
        stack.callback(cluster.remove_member, member)  # while it runs, because the quorum of two voters needs it
        cluster.retry(lambda: look_up(cluster, NEW, shape, 1), 0.25)
        result["value"] = time.monotonic() - started
        check_indexes(cluster, NEW, shape)
    return result


def build(cluster, options):
    """It leaves its index, so it runs after the rows that copy the store."""
    return build_rate(cluster, prepare(cluster, options)["keys"], 15 * options.seconds)


def build_beside_gets(cluster, options, **load):
    """The value is the rate of the build. The note compares the audited gets with those just before it."""
    shape = prepare(cluster, options)
    load.update(shape, milliseconds=options.seconds * 2000)
    normal = cluster.load("get", **load)
    first = cluster.index_field(FIELD, waits=False)
    during = cluster.load("get", **load)
    last = status(cluster)
    require(last["state"] == "building", "the build ended before the measurement; use a larger --scale")
    return {
        "value": (last["records"] - first["records"]) / during["seconds"],
        "note": (
            f"gets: p99 {during['p99_ms']:.2g} ms, {during['p99_ms'] / normal['p99_ms']:.1f} times normal; "
            f"{during['calls'] / normal['calls']:.0%} of their rate"
        ),
    }
