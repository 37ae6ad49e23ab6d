# SPDX-License-Identifier: Apache-2.0
"""Creates users and roles, and enables authentication."""




ROOT = ("--user", "root:open sesame")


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
