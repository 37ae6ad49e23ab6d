# SPDX-License-Identifier: Apache-2.0
"""Changes access while a target or a region of standbys cannot get the change (decision 0204)."""

from harness.cluster import is_unwitnessed, wait_for


def unwitnessed(cluster, *lines, **options):
    """Runs commands that must take effect, and report a witness that lacks them. Returns the result of the last. They get
    no shorter --timeout, because that is also the deadline of the change itself."""
    for line in lines:
        done = cluster.strongroom(*line.split(), check=False, **options)
        assert is_unwitnessed(done), f"{line}: exit code {done.returncode}: {done.stderr}"
    return done


def wait_witnessed(cluster):
    """The command gives up early while a witness that has just returned still counts as failing."""
    wait_for(
        lambda: cluster.strongroom("access", "wait", client=cluster.caller, check=False).returncode == 0,
        "all witnesses",
    )
