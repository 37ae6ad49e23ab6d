# SPDX-License-Identifier: Apache-2.0
"""Wipes or corrupts the data of members, and waits for their repairs."""

import contextlib
import json
import re
import shutil

from harness import messages
from harness.admin import admin
from harness.cluster import WAIT_TIMEOUT_S, wait_for


def is_repairable(node):
    """Reads RepairPeersFile.is_repairable, which is the last field before the checksum, and absent if it is false."""
    with contextlib.suppress(FileNotFoundError):
        return (node.data_dir / "repair-peers").read_bytes()[:-32].endswith(b"\x10\x01")
    return False


def allow_repairs(cluster, per_day):
    """Sets repair.max_per_day, and waits until the running nodes would act on it after a failure."""
    cluster.apply_policy({"repair.max_per_day": per_day})
    running = [node for node in cluster.nodes if node.is_running()]
    wait_for(lambda: all(is_repairable(node) == (per_day > 0) for node in running), "the nodes to note the policy")


def turn_off_repairs(cluster):
    """For tests of what an empty or corrupt node does without a repair."""
    allow_repairs(cluster, 0)


def stored_id(node):
    """Returns the member ID in the node's data directory, in hexadecimal, or None."""
    with contextlib.suppress(FileNotFoundError):
        return re.search(r"^member=(\w+)", (node.data_dir / "format").read_text(), re.M)[1]
    return None


def others(node):
    return [other for other in node.cluster.nodes if other is not node and other.is_running()]


def wipe(node):
    if node.is_running():
        node.kill()
    shutil.rmtree(node.data_dir)
    node.start()


def corrupt(node):
    """Restarts the node with zeros in place of both of LMDB's meta pages."""
    node.kill()
    with open(node.data_dir / "state/data.mdb", "r+b") as file:
        file.write(bytes(8192))
    node.start()


def set_alarm(through, member_id, action="ACTIVATE"):
    """Raises or clears the CORRUPT alarm of a hexadecimal member ID."""
    request = messages.AlarmRequest(action=action, memberID=int(member_id, 16), alarm="CORRUPT")
    with through.channel() as channel:
        channel.unary_unary("/etcdserverpb.Maintenance/Alarm")(request.SerializeToString(), timeout=WAIT_TIMEOUT_S)


def wait_reason(node, text):
    """Waits until the node's /readyz gives this reason for its wait."""

    def reason():
        node.cluster.check_alive()
        with contextlib.suppress(OSError):
            return admin(node, "/readyz")[1]
        return ""

    wait_for(lambda: text in reason(), lambda: f"{node.name} to report {text!r} instead of {reason()!r}")


def wait_repaired(node, old_id):
    """Waits until the node serves as a verified member with a new ID. Returns the recorded cause."""

    def finding():
        node.cluster.check_alive()
        new_id = stored_id(node)
        with contextlib.suppress(OSError):
            # A node that replays the log passes through its earlier repairs, but is not ready then.
            if new_id not in (None, old_id) and admin(node, "/readyz")[0] == 200:
                status = json.loads(admin(node, "/status")[1])
                found = {(one["name"], one["subject"]): one["text"] for one in status["findings"]}
                return found.get(("member_repaired", node.name))
        return None

    return wait_for(finding, f"{node.name} to be repaired").rpartition(" ")[2]
