# SPDX-License-Identifier: Apache-2.0
"""Tests a data directory whose node was killed while it opened a database.

At that moment, lock.mdb is a link to one of the node's file descriptors (storage/mvcc/lmdb/lmdb.c). In another process, it
is dangling, or it names an unrelated file."""

import pytest

from harness.backup.recover import RecoverySource, backdate, recover
from harness.backup.site import Site
from harness.cluster import wait_for

# The first is never open. The second is the standard error, which LMDB would overwrite if it followed the link.
DESCRIPTORS = [1000, 2]


@pytest.fixture
def site(tmp_path):
    made = Site(tmp_path)
    made.run()
    made.first.kill()
    backdate(made.first.data_dir)
    yield made
    made.close()


def leave_links(node, descriptor):
    """Returns the links that it has created beside the node's database, and in the directory of a restore test."""
    links = [node.data_dir / folder / "lock.mdb" for folder in ("state", "restore-test/interrupted")]
    for link in links:
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to(f"/proc/self/fd/{descriptor}")
    return links


@pytest.mark.parametrize("descriptor", DESCRIPTORS)
def test_the_node_starts_and_removes_the_links(site, descriptor):
    links = leave_links(site.first, descriptor)
    log = site.first.log()
    site.cluster.start()
    assert site.cluster.get("bed/7") == "free"
    wait_for(lambda: not any(link.is_symlink() for link in links), "the links to be removed")
    assert site.first.log().startswith(log)


@pytest.mark.parametrize("descriptor", DESCRIPTORS)
def test_a_recovery_reads_the_directory(site, descriptor):
    leave_links(site.first, descriptor)
    spare = site.spare()
    done = recover(spare, spare.nodes[0], [RecoverySource(site.first)], "--takeover-key", site.key)
    assert done.returncode == 0, done.stdout + done.stderr
    spare.start()
    assert spare.get("bed/7") == "free"
