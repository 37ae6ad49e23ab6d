# SPDX-License-Identifier: Apache-2.0
"""Helpers for tests that shift the clocks of nodes."""

import contextlib
import time

from harness.admin import metric
from harness.cluster import BUILD, wait_for
from harness.consistency import checks
from harness.settings import reload

DAY_S = 86400


def wait_rounds(node):
    """Waits for two rounds of the controller. Pruning and key rotation are checked at least as often."""
    goal = checks(node.cluster) + 2
    wait_for(lambda: checks(node.cluster) >= goal, "rounds of the controller")


def confirm(node, shift_s, **options):
    reload(
        node,
        {"cluster.clock_confirmed_at": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + shift_s))},
        **options,
    )
    wait_for(lambda: metric(node, "clock_jumped") == 0, "the clock to be trusted")


def prepare_fast_forward(cluster, program="strongroomd_fast_forward"):
    """Makes the nodes run a program that obeys fast_forward, from their next start on."""
    for node in cluster.nodes:
        node.program = BUILD / "tests/harness/programs" / program
        node.environment = {**node.environment, "FAST_FORWARD": str(cluster.dir / "fast-forward")}


@contextlib.contextmanager
def fast_forward(cluster):
    """Within the block, every grace period ends at once. The leader's last report of the time can arrive just after it."""
    (cluster.dir / "fast-forward").touch()
    try:
        yield
    finally:
        (cluster.dir / "fast-forward").unlink()
