# SPDX-License-Identifier: Apache-2.0
"""Measures the rate of online index builds on an idle cluster.

The index has the field "subject", whose values are random, and which no other row uses.
"""

import json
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
