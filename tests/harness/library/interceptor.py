# SPDX-License-Identifier: Apache-2.0
"""A gRPC proxy between libstrongroom and one node, which records, holds, and fails calls."""

import concurrent.futures
import contextlib
from typing import NamedTuple

import grpc

from harness.cluster import free_port


class Request(NamedTuple):
    path: str
    message: bytes
    metadata: dict


class Interceptor(grpc.GenericRpcHandler, contextlib.AbstractContextManager):
    def __init__(self, node):
        self.requests = []
        self.on_request = lambda request: None  # may block
        # Calls overlap, for example with discovery, so the last of `requests` need not be that of this response.
        self.on_response = lambda request, message, context: None  # may call context.abort
        self.channel = node.channel(client="app")
        self.server = grpc.server(
            concurrent.futures.ThreadPoolExecutor(32), [self], options=[("grpc.http2.max_ping_strikes", 0)]
        )
        self.endpoint = f"http://127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        pki = node.cluster.pki
        credentials = grpc.ssl_server_credentials([(pki.read(f"{node.name}.key"), pki.read(f"{node.name}.crt"))])
        self.tls_endpoint = f"https://127.0.0.1:{self.server.add_secure_port(f'127.0.0.1:{free_port()}', credentials)}"
        # Discovery must not lead a client past the proxy. A protobuf string has to keep its length.
        self.addresses = [url.removeprefix("https://").encode() for url in (node.endpoint, self.tls_endpoint)]
        assert len(node.endpoint) == len(self.tls_endpoint)
        self.server.start()

    def __exit__(self, *_):
        self.server.stop(None).wait()
        self.channel.close()

    def forward(self, request):
        """Returns an iterator of the node's responses."""
        return self.channel.unary_stream(request.path)(request.message, metadata=list(request.metadata.items()))

    def service(self, details):
        def handle(message, context):
            self.requests.append(request := Request(details.method, message, dict(details.invocation_metadata)))
            self.on_request(request)
            if not context.is_active():
                return
            responses = self.forward(request)
            context.add_callback(responses.cancel)
            try:
                for response in responses:
                    self.on_response(request, response, context)
                    is_hashed = request.path == "/strongroom.v1.Audit/Read"
                    yield response if is_hashed else response.replace(*self.addresses)
            except grpc.RpcError as error:
                context.set_trailing_metadata(error.trailing_metadata() or ())
                context.abort(error.code(), error.details())

        return grpc.unary_stream_rpc_method_handler(handle)
