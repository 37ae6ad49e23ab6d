# SPDX-License-Identifier: Apache-2.0
"""Changes and reads the state that a takeover must not roll back: users, holds, and erasures."""

from harness.backup.site import Site
from harness.backup.takeover import read_manifest
from harness.cluster import wait_for
from harness.command import cli_json
from harness.erasure.cluster import records, status


def run(cluster, *lines, **options):
    for line in lines:
        cluster.strongroom(*line.split(), **options)


def back_up_changes(cluster, targets=slice(None)):
    """A change of users or holds need not have a revision, but the backup of a later write includes it."""
    cluster.put("mark", "x")
    Site.back_up(cluster, targets)


def stop_with_keys_backed_up(cluster, target):
    """Kills the only node once the directory target has a backup that is later than its last subject keys.

    At feature level 1, a takeover lists the erasures in later keys as a loss. A node stores its keys independently of its
    backups, and can do so just after one, so only a stopped node shows which is the later."""
    [node] = cluster.nodes
    cluster_id = node.stored_cluster_id()

    def attempt():
        back_up_changes(cluster)
        node.kill()
        index = max(read_manifest(path).index for path in (target / cluster_id).rglob("*.srm"))
        if all(int(head.name.split("-")[2], 16) <= index for head in target.glob(f"subjects/*/{cluster_id}-*.srk")):
            return True
        cluster.start()
        return False

    wait_for(attempt, "a backup after the last upload of the keys")


def hide(cluster, number, options=""):
    run(cluster, f"erase person/{number}/ --reason request --yes {options}")


def erase(cluster, number):
    """Destroys the subject's key. The erasure may then still wait for the wipe of an earlier cluster."""
    hide(cluster, number, "--wait 0")
    run(cluster, f"pending confirm person/{number}/ --reason checked --yes --wait 0", client="root", check=False)
    assert number not in hidden(cluster) + readable(cluster)


def users(cluster):
    return cluster.strongroom("user", "list").stdout.split()


def holds(cluster):
    return [hold["subject"] for hold in cli_json(cluster, "hold", "list")]


def hidden(cluster):
    return sorted(int(one.subject.split(b"/")[1]) for one in status(cluster.nodes[0]).hidden)


def readable(cluster, **options):
    return [int(key.split(b"/")[1]) for key in records(cluster.nodes[0], **options) if key.startswith(b"person/")]
