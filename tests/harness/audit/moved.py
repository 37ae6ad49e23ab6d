# SPDX-License-Identifier: Apache-2.0
"""Makes a cluster move its audit entries to the backup targets."""

import os
import time

from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.audit.cluster import status
from harness.cluster import WAIT_TIMEOUT_S, wait_for

BUDGET = 512 * 1024  # for audit.budget_bytes


def fill(cluster):
    """Exceed the budget. Deleting keys that do not exist adds only audit entries."""
    with cluster.wait_leader().channel() as channel:
        for _ in range(20):
            rpc_pb2_grpc.KVStub(channel).Txn(
                rpc_pb2.TxnRequest(
                    success=[
                        rpc_pb2.RequestOp(
                            request_delete_range=rpc_pb2.DeleteRangeRequest(key=os.urandom(200).hex().encode())
                        )
                        for _ in range(70)
                    ]
                ),
                timeout=WAIT_TIMEOUT_S,
            )


def move_all(cluster):
    """Returns when all entries so far have left the database of each node."""
    head = int(status(cluster)["log"]["head"].split(":")[0])

    def has_moved():
        if all(status(cluster, nodes=[node])["log"]["first"] > head for node in cluster.nodes):
            return True
        fill(cluster)
        time.sleep(1)  # the mover looks at the size once a second
        return False

    wait_for(has_moved, f"the entries up to {head} to move")


def segments(target):
    return sorted(target.glob("audit/*/*.srl"))
