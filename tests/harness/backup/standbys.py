# SPDX-License-Identifier: Apache-2.0
"""A cluster whose standbys miss changes that its backups have, and are then promoted."""

import pytest

from harness import failover
from harness.backup.site import Site
from harness.backup.takeover import LATER_WRITES, digest_of, losses
from harness.cluster import wait_for
from harness.erasure.cluster import PATTERN


@pytest.fixture
def site(tmp_path, request):
    """One voter and some standbys, with subjects, the default grace period, and the administrators app and root."""
    made = Site(tmp_path, standbys=getattr(request, "param", 1))
    nodes = list(made.nodes)
    for node in nodes:
        node.subjects, node.grace_period_ms, node.administrators = [PATTERN], None, ["root", "app"]
        node.cluster_config = lambda plain=node.cluster_config: {**plain(), "consistency_check_interval": "1s"}
    made.cluster.pki.client("root")
    made.standbys = nodes[1:]
    yield made
    made.cluster.nodes = nodes
    made.close()


def stop_standbys(site):
    """They miss all later changes, and commands go to the voter."""
    index = failover.step(site.first, "Status").applied_index
    for node in site.standbys:
        wait_for(lambda node=node: failover.step(node, "Status").applied_index >= index, f"{node.name} to catch up")
        assert node.stop() == 0
    site.cluster.nodes = [site.first]


def start_standbys(site):
    """After the voter is lost. Commands then go to them."""
    site.cluster.nodes = site.standbys
    for node in site.standbys:
        node.start()
    failover.wait_leaderless(site.standbys)
    wait_for(lambda: "running cluster" not in (dry_run(site)["obstacle"] or ""), "the last heartbeat to time out")


def promote(site, *options, client="failover"):
    return site.cluster.strongroom("cluster", "promote", *options, client=client, check=False)


def promote_without_later_writes(site, client="failover"):
    """Accepts that loss. A standby that has restarted may have it only because it has not applied its whole log."""
    done = promote(site, client=client)
    return promote(site, "--accept", digest_of(done, LATER_WRITES), client=client) if losses(done) else done


def dry_run(site):
    return failover.promote(site.cluster, "--dry-run")
