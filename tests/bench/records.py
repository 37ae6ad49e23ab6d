# SPDX-License-Identifier: Apache-2.0
"""Measures the records workload: JSON records under subjects, with audited reads, end users, and request IDs."""

import statistics
import time

from clusters import Strongroom, require
from postgres import Postgres
from shares import add_user

SUBJECTS, PER_SUBJECT, END_USERS, VALUE_BYTES = 1000, 50, 1000, 1500
WRITES_PER_CALL = {"get": 0, "find": 0, "within": 0, "list": 0, "mix": 0.1, "put": 1, "change": 1, "update": 1}


def call_etcd_api(cluster, options, op, clients, shape, user="care", **load):
    is_ours, nodes = isinstance(cluster, Strongroom), cluster.leader_first()
    if not cluster.filled:
        if is_ours:
            add_user(cluster, "care", "person/")
        cluster.filled["records"] = cluster.load("fill", nodes[:1], clients=16, per_call=PER_SUBJECT, **shape)
        time.sleep(options.settle)
    revision, cpu_s = cluster.load("get", calls=1, **shape)["revision"], cluster.cpu_s()
    commits = is_ours and cluster.commits()
    result = cluster.load(
        op,
        nodes,
        user=user if is_ours else "root",
        clients=clients,
        milliseconds=options.seconds * 1000,
        **shape,
        **load,
    )
    return {
        **result,
        "value": result["calls"] / result["seconds"],
        "writes": result["revision"] - revision,
        "cpu_us": (cluster.cpu_s() - cpu_s) * 1e6 / result["calls"],
        "commits": is_ours and cluster.commits() - commits,
    }


def call_postgres(cluster, options, op, clients, shape, **_):
    if not cluster.filled:
        cluster.filled["records"] = cluster.fill(shape)
        time.sleep(options.settle)
    return cluster.bench(op, clients, options.seconds, shape)


def records_shape(options):
    return {
        "keys": max(int(SUBJECTS * options.scale), 20) * PER_SUBJECT,
        "per_subject": PER_SUBJECT,
        "end_users": END_USERS,
        "value_bytes": VALUE_BYTES,
    }


def records(cluster, options, op, clients, people=None, **caller):
    """With people, the calls are for at most that many, and the cluster must have been filled."""
    shape = records_shape(options)
    if people:
        shape["keys"] = min(shape["keys"], people * PER_SUBJECT)
    audits = isinstance(cluster, (Strongroom, Postgres))
    entries = audits and cluster.audit_entries()
    result = (call_postgres if isinstance(cluster, Postgres) else call_etcd_api)(
        cluster, options, op, clients, shape, **caller
    )
    require(not audits or cluster.audit_entries() - entries >= result["calls"], "a call was not audited")
    # The mix is random, and a few updates conflict.
    require(result["writes"] >= 0.7 * WRITES_PER_CALL[op] * result["calls"] - 20, "too few records were written")
    return result


def indexed(cluster, options, op, clients):
    """Lookups must run before the changes, which give records random IDs."""
    if not cluster.filled:
        records(cluster, options, "get", 1)
        cluster.create_index()
        time.sleep(options.settle)
    if op == "within":
        return records(cluster, options, op, clients, per_call=10)
    result = records(cluster, options, op, clients)
    if isinstance(cluster, Postgres):
        return result
    if op != "find":
        return {**result, "note": f"{result['commits'] / result['calls']:.2f} commits per put"}
    ratios = cluster.filled.setdefault(("ratios", clients), [])
    ratios.append(records(cluster, options, "get", clients)["value"] / result["value"])
    return {**result, "note": f"takes {statistics.median(ratios):.2f} times as long as an audited get"}
