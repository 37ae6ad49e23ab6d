# SPDX-License-Identifier: Apache-2.0
"""Tests the proxy with HTTP/1.1, which a library uses only if its platform has no HTTP/2."""

import contextlib
import http.client

import pytest

from conformance.proxy import Proxy, faults
from harness.cluster import WAIT_TIMEOUT_S


def test_http_1(one_node):
    one_node.start()
    context = one_node.tls_context(alpn=("http/1.1",))
    with (
        Proxy(one_node.nodes) as proxy,
        contextlib.closing(
            http.client.HTTPSConnection(
                proxy.endpoints[0].removeprefix("https://"), timeout=WAIT_TIMEOUT_S, context=context
            )
        ) as web,
    ):

        def send(*request):
            web.request(*request)
            return web.getresponse().read()

        assert b"revision" in send("PUT", "/v3/blobs/scan", iter([b"in ", b"chunks"]))
        assert send("GET", "/v3/blobs/scan") == b"in chunks"
        faults.lose_first_responses(proxy, ["put"])
        with pytest.raises(OSError):
            send("POST", "/v3/kv/put", '{"key": "aw==", "value": "dg=="}')
        assert one_node.get("k") == "v"
