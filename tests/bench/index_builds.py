# SPDX-License-Identifier: Apache-2.0
"""Measures online index builds: their rate on an idle cluster, and their effect on clients.

The index has the field "subject", whose values are random, and which no other row uses.
"""

import json
import statistics
import time

from clusters import require
from postgres import Postgres
from records import records, records_shape

FIELD = "subject"


def status(cluster):
    """Returns the index's line of `index list`, or None."""
    indexes = map(json.loads, cluster.call("index", "list", "--json").splitlines())
    return next((index for index in indexes if index["name"] == FIELD), None)


def drop_index(cluster):
    if isinstance(cluster, Postgres):
        cluster.sql(f"DROP INDEX IF EXISTS by_{FIELD}")
    elif status(cluster):
        cluster.call("index", "drop", FIELD)


def build_rate(cluster, count, seconds_max):
    """The value is records per second. Strongroom's build of all @count is watched for at most @seconds_max."""
    started = time.monotonic()
    if isinstance(cluster, Postgres):
        cluster.index_field(FIELD)
        return {"value": count / (time.monotonic() - started)}
    cpu_s = cluster.cpu_s()
    cluster.index_field(FIELD, waits=False)
    while (index := status(cluster))["state"] == "building" and time.monotonic() - started < seconds_max:
        time.sleep(0.25)
    seconds, done = time.monotonic() - started, index["records"]
    require(done > 0 and (index["state"] == "building" or done == count), "the index lacks records")
    return {
        "value": done / seconds,
        "cpu_us": (cluster.cpu_s() - cpu_s) * 1e6 / done,
        "note": f"the first {done:,} records" if done < count else "",
    }


def idle_build(cluster, options):
    records(cluster, options, "get", 1)  # which writes the records on first use
    time.sleep(options.settle)
    result = build_rate(cluster, records_shape(options)["keys"], 5 * options.seconds)
    drop_index(cluster)
    return result


def latency_during_build(cluster, options, **load):
    """The value is the p99 of audited gets, divided by that just before the build."""
    records(cluster, options, "get", 1)
    nodes = cluster.leader_first()
    load.update(records_shape(options), user="care", milliseconds=options.seconds * 2000)
    normal = cluster.load("get", nodes, **load)
    first = cluster.index_field(FIELD, waits=False)
    during = cluster.load("get", nodes, **load)
    last = status(cluster)
    drop_index(cluster)
    require(last["state"] == "building", "the build ended before the measurement; use a larger --scale")
    time.sleep(options.settle)
    rates = cluster.filled.setdefault(("rates", load["clients"]), [])
    rates.append(during["calls"] / normal["calls"])
    return {
        "value": during["p99_ms"] / normal["p99_ms"],
        "note": (
            f"{statistics.median(rates):.0%} of their rate; builds {(last['records'] - first['records']) / during['seconds']:,.0f}/s"
        ),
    }
