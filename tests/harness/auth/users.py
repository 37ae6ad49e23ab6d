# SPDX-License-Identifier: Apache-2.0
"""Creates users and roles, and enables authentication."""

import json

ROOT = ("--user", "root:open sesame")


def grant_all_keys(cluster, user, **options):
    """Lets the user read and write the protected keys too. With authentication and a grace period, that would wait."""
    for words in (
        ("role", "add", "records"),
        ("role", "grant-permission", "records", "readwrite", "", "--prefix"),
        ("user", "grant-role", user, "records"),
    ):
        cluster.strongroom(*words, **options)


def run_confirmed(cluster, *words, **options):
    """Runs a command as root. If it becomes a pending action, officer confirms that."""
    lines = cluster.strongroom(*words, "--json", client="root", **options).stdout.splitlines()
    if lines and (action := json.loads(lines[0]).get("pending_id")):
        cluster.strongroom("pending", "confirm", str(action), client="officer")


def setup_users(cluster):
    """Creates root, a reader and a writer of care/, and a user without a role. Then enables authentication."""
    for name in ("reader", "writer"):
        cluster.etcdctl("role", "add", name)
    cluster.etcdctl("role", "grant-permission", "reader", "read", "care/", "--prefix=true")
    cluster.etcdctl("role", "grant-permission", "writer", "readwrite", "care/", "--prefix=true")
    cluster.etcdctl("user", "add", "root:open sesame")
    cluster.etcdctl("user", "grant-role", "root", "root")
    for user in ("reader:rrr", "writer:www", "idle:iii"):
        cluster.etcdctl("user", "add", user)
    cluster.etcdctl("user", "grant-role", "reader", "reader")
    cluster.etcdctl("user", "grant-role", "writer", "writer")
    assert "Authentication Enabled" in cluster.etcdctl("auth", "enable").stdout
