# SPDX-License-Identifier: Apache-2.0
"""Purges a record with retained history, in a cluster with the administrators app and root."""

import json

KEY = "person/1/letter"
RETENTION = {"storage.retention": [{"keys": "person/*/", "period": "8y"}]}


def request_purge(cluster, key=KEY):
    """Returns the ID of the pending action, even if a witness lacks that."""
    return json.loads(cluster.change_access("purge", key, "--reason", "misfiled", "--json").stdout)["pending_id"]


def confirm(cluster, action, **options):
    return cluster.strongroom("pending", "confirm", str(action), client="root", **options)


def values(cluster, key=KEY):
    """Returns the values in the history of key, the newest first, without deletions."""
    done = cluster.strongroom("history", key, "--values", "--json", check=False)
    assert done.returncode in (0, 3), done.stderr
    versions = map(json.loads, done.stdout.splitlines()) if done.returncode == 0 else []
    return [version["value"] for version in versions if version.get("value") is not None]
