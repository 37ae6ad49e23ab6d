# SPDX-License-Identifier: Apache-2.0
"""Faults of the node that a libstrongroom client uses."""

import contextlib
import os

from harness.faults import inject as faults


def kill(node):
    node.kill()
    return node.start


def pause(node):
    heal = faults.pause(node)
    os.waitid(os.P_PID, node.process.pid, os.WSTOPPED)  # its threads do not stop immediately
    return heal


def part(node):
    node.cluster.network.partition(node.zone, set("abc") - {node.zone})
    return node.cluster.network.heal


@contextlib.contextmanager
def inject_fault(node, fault):
    heal = fault(node)
    try:
        yield
    finally:
        heal()
        node.cluster.wait_ready()
