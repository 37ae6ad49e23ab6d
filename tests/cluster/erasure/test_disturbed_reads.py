# SPDX-License-Identifier: Apache-2.0
"""Tests that a response fails with its real cause if an erasure takes records from it halfway."""

import grpc
import pytest

from harness import messages
from harness.cluster import WAIT_TIMEOUT_S
from harness.erasure.cluster import call, method, put, send, start_with_subjects
from harness.library.client import PREFIX, connect

ERASE = messages.EraseRequest(subject=b"person/2/", reason="article 17")
CAUSE = "an erasure changed the records"


@pytest.fixture(params=[0, None], ids=["destroyed", "hidden"])
def node(one_node, request):
    [node] = one_node.nodes
    node.grace_period_ms = request.param
    start_with_subjects(one_node)
    return node


def test_streams_report_an_erasure(node):
    pki = node.cluster.pki
    credentials = grpc.ssl_channel_credentials(*map(pki.read, ("ca.crt", "app.key", "app.crt")))
    with grpc.secure_channel(
        f"ipv4:127.0.0.1:{node.client_port}", credentials, [("grpc.http2.bdp_probe", 0)]
    ) as channel:
        for i in range(32):  # more than the flow control window and the node's buffers
            call(channel, messages.PutRequest(key=b"person/1/%d" % i, value=bytes(1 << 20)))
        put(node, b"person/2/notes", b"gout")
        streams = [
            channel.unary_stream(f"/etcdserverpb.{path}")(request.SerializeToString(), timeout=WAIT_TIMEOUT_S)
            for path, request in (
                ("KV/RangeStream", messages.RangeRequest(key=b"p", range_end=b"q")),
                ("Maintenance/Snapshot", messages.SnapshotRequest()),
            )
        ]
        assert all(next(stream) for stream in streams)
        send(node, ERASE)
        for stream in streams:
            with pytest.raises(grpc.RpcError, match=CAUSE):
                list(stream)
            assert stream.code() == grpc.StatusCode.ABORTED


def test_the_library_reports_an_erasure_between_pages(node):
    for key in (b"1/a", b"1/b", b"1/c", b"1/d", b"2/a"):
        put(node, b"person/" + key, b"v")
    with connect(node.cluster) as client:
        client.range("person/", flags=PREFIX, limit=1)
        send(node, ERASE)
        while (result := client.next(expect=None)).code == "OK":
            pass
        assert result.code == "REJECTED" and CAUSE in result.message


def test_the_history_reports_an_erasure_between_pages(node):
    for value in (b"gout", b"flu"):
        put(node, b"person/2/notes", value)
    request = messages.HistoryRequest(key=b"person/", range_end=b"person0", limit=1)
    with node.channel() as channel:
        history = method(channel, "/strongroom.v1.History/List", request)
        request.page_token = history(request, timeout=WAIT_TIMEOUT_S).next_page_token
        send(node, ERASE)
        with pytest.raises(grpc.RpcError, match=CAUSE):
            history(request, timeout=WAIT_TIMEOUT_S)
