# SPDX-License-Identifier: Apache-2.0
"""Measures the operations whose cost must not grow with the store: erasure, and searches of the audit log."""

import datetime
import pathlib
import re
import statistics
import time
import uuid

from clusters import Load, read_into_cache, require

SMALL = {"value_bytes": 128}  # the size of a record does not matter here
ERASABLE = 500  # the first subjects, which get no other calls
OTHER_CALLS_PER_S = 2000
AUDIT_ENTRIES, PER_SUBJECT, READS_PER_KEY = 10**7, 5, 100


def identifier(number):
    """The same as load_uuid in load/records.c."""
    high, low = ((number + 1) * factor % 2**64 for factor in (0x9E3779B97F4A7C15, 0xBF58476D1CE4E5B9))
    return str(uuid.UUID(int=high << 64 | low))


def subject(number):
    return f"person/{identifier(number)}/"


# ---- Erasure ----


def written_bytes(cluster):
    """What all nodes have written so far: to their disks, to the backup target, and to each other."""
    return sum(
        int(re.search(r"wchar: (\d+)", pathlib.Path(f"/proc/{process.pid}/io").read_text())[1])
        for process in cluster.processes.values()
    )


def erase(cluster, wait_s=600):
    """Erases the next subject. Unless @wait_s is 0, it fails if the key is not destroyed everywhere."""
    number = cluster.filled["erased"] = cluster.filled.get("erased", -1) + 1
    require(number < ERASABLE, "no subject is left to erase")
    cluster.call(
        "erase", subject(number), "--reason=benchmark", "--yes", f"--wait={wait_s}", codes=(0,) if wait_s else (0, 5)
    )


def add_subjects(cluster, options, subjects):
    """Grows the cluster to @subjects with one record each, and returns their scaled number."""
    count, present = max(int(subjects * options.scale), 2 * ERASABLE), cluster.filled.get("subjects", 0)
    if count > present:
        cluster.load(
            "fill",
            cluster.leader_first()[:1],
            clients=16,
            per_call=128,
            per_subject=1,
            first_key=present,
            keys=count - present,
            **SMALL,
        )
        cluster.filled["subjects"] = count
        erase(cluster)  # uploads the new keys
        before = 0
        while written_bytes(cluster) - before > 1e6:
            before = written_bytes(cluster)
            time.sleep(options.settle)
    return count


def erasure_bytes(cluster, options, subjects):
    add_subjects(cluster, options, subjects)
    before, started = written_bytes(cluster), time.monotonic()
    erase(cluster)
    seconds = time.monotonic() - started
    time.sleep(options.settle)
    return {"value": (written_bytes(cluster) - before) / 1e6, "note": f"complete in {seconds:.1f} s"}


def erasure_latency(cluster, options, subjects):
    load = {
        "first_key": ERASABLE,
        "keys": add_subjects(cluster, options, subjects) - ERASABLE,
        "per_subject": 1,
        "end_users": 1000,
        "clients": 512,
        "rate": OTHER_CALLS_PER_S,
        "milliseconds": options.seconds * 3000,
        **SMALL,
    }
    normal = cluster.load("mix", **load)["p99_ms"]
    with Load(cluster, "mix", **load) as calls:
        started = time.monotonic()
        for second in range(max(int(options.seconds * 3), 1)):
            time.sleep(max(started + second - time.monotonic(), 0))
            erase(cluster, wait_s=0)
        result = calls.result(may_fail=True)
    erase(cluster)  # so that none is in progress during the next pass
    return {
        "value": result["p99_ms"] / normal,
        "note": (
            f"last pass: {result['p99_ms']:.0f} ms against {normal:.0f} ms, {result['errors'] + result['rejected']} calls failed"
        ),
    }


# ---- The audit log ----


def fill_audit_log(cluster, options):
    """Reads each key READS_PER_KEY times. There are as many end users as subjects, and each reads PER_SUBJECT keys."""
    subjects = max(int(AUDIT_ENTRIES * options.scale) // (PER_SUBJECT * READS_PER_KEY), 20)
    shape = {"keys": subjects * PER_SUBJECT, "per_subject": PER_SUBJECT, **SMALL}
    marker = cluster.dir / f"filled-{subjects}"
    if not marker.exists():
        require(cluster.audit_entries() < 100, f"remove {cluster.dir}, which has a log of another size")
        cluster.load("fill", clients=16, per_call=128, **shape)
        for _ in range(10):  # one run could time out
            cluster.load(
                "sweep",
                clients=768,
                connections=4,
                end_users=subjects,
                calls=shape["keys"] * READS_PER_KEY / 10,
                **shape,
            )
        marker.touch()
        time.sleep(options.settle)
    read_into_cache(cluster.database(1))
    return {**shape, "end_users": subjects}


def search(cluster, options, expected, *words):
    """Times a command that must print @expected reads of the load generator. A slow one is not repeated."""
    times, entries = [], cluster.audit_entries()
    while len(times) < options.passes and sum(times) < options.seconds:
        started = time.monotonic()
        found = cluster.call(*words, codes=(0, 5)).count("direct-care")  # 5: the reads of other keys are not audited
        times.append(time.monotonic() - started)
        require(found == expected, f"{found} entries were found instead of {expected}")
    return {
        "value": statistics.median(times) * 1000,
        "note": f"finds {expected}, adds {(cluster.audit_entries() - entries) // len(times):,}",
    }


def audit_search(cluster, options, command):
    fill_audit_log(cluster, options)
    words = command.split()
    operand = {"--key": subject(0) + "observation/0000", "--on-behalf-of": identifier(0)}.get(words[-1], subject(0))
    return search(cluster, options, READS_PER_KEY * (1 if words[-1] == "--key" else PER_SUBJECT), *words, operand)


def audit_since(cluster, options):
    """Searches the last 600 entries, which are a minute at ten calls per second. The other rows do not find them."""
    shape = fill_audit_log(cluster, options)
    since = datetime.datetime.now(datetime.timezone.utc).strftime("%FT%T.%f")[:-3] + "Z"
    cluster.load("get", clients=4, calls=600, **{**shape, "first_key": PER_SUBJECT, "keys": 10})
    return search(cluster, options, 600, "audit", "search", "--since", since)
