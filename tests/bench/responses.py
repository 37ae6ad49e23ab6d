# SPDX-License-Identifier: Apache-2.0
"""Measures audited reads across people, whose entries name the subjects in each response (decision 0402)."""

import time

from clusters import require
from records import PER_SUBJECT, records_shape
from shares import add_user

LISTED_SUBJECTS = 4


def fill(cluster, options, shape):
    if not cluster.filled:
        add_user(cluster, "care", "person/")
        cluster.filled["records"] = cluster.load("fill", clients=4, per_call=PER_SUBJECT, **shape)
        time.sleep(options.settle)


def list_across(cluster, options, clients):
    """The store has only the listed people, because a range also counts the keys beyond its limit."""
    shape = {**records_shape(options), "keys": LISTED_SUBJECTS * PER_SUBJECT}
    fill(cluster, options, shape)
    entries = cluster.audit_entries()
    result = cluster.load(
        "range", cluster.leader_first(), user="care", clients=clients, milliseconds=options.seconds * 1000, **shape
    )
    require(cluster.audit_entries() - entries >= result["calls"], "a call was not audited")
    return {**result, "value": result["calls"] / result["seconds"]}


def feed(cluster, options):
    """A new consumer gets all current records."""
    fill(cluster, options, records_shape(options))
    count, started = records_shape(options)["keys"], time.monotonic()
    lines = cluster.call("changes", "person/").count("\n")
    seconds = time.monotonic() - started
    require(lines >= count, f"the feed has {lines} lines instead of {count}")
    return {"value": count / seconds}
