# SPDX-License-Identifier: Apache-2.0
"""Tests that a client name cannot inject a line into the audit log."""

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from attack.tools import Issuer
from harness.cluster import WAIT_TIMEOUT_S, wait_for

NAME = 'billing"\nts=now level=info component=audit actor="admin'


def test_a_name_stays_in_its_quotes(shared, tmp_path):
    certificate, key = Issuer(shared.pki, tmp_path / "ours").make("odd", NAME, usage="clientAuth")
    with open(certificate, "rb") as chain, open(key, "rb") as private:
        credentials = grpc.ssl_channel_credentials(shared.pki.read("ca.crt"), private.read(), chain.read())
    node = shared.nodes[0]
    with grpc.secure_channel(f"127.0.0.1:{node.client_port}", credentials) as channel:
        maintenance = rpc_pb2_grpc.MaintenanceStub(channel)
        member = maintenance.Status(rpc_pb2.StatusRequest(), timeout=WAIT_TIMEOUT_S).header.member_id
        maintenance.Alarm(
            rpc_pb2.AlarmRequest(action=rpc_pb2.AlarmRequest.ACTIVATE, memberID=member, alarm=rpc_pb2.NOSPACE),
            timeout=WAIT_TIMEOUT_S,
        )
    named = r'actor="billing\" ts=now level=info component=audit actor=\"admin"'
    wait_for(lambda: named in node.log(), "the line")
    shared.etcdctl("alarm", "disarm")
    shared.still_serves()
