# SPDX-License-Identifier: Apache-2.0
"""Calls a node through the JSON gateway, and transfers blobs with plain HTTP."""

import base64
import contextlib
import http.client
import json

from harness.cluster import WAIT_TIMEOUT_S


class Web:
    def __init__(self, node, *login):
        self.node, self.headers = node, {}
        if login:
            self.headers["Authorization"] = self.call("auth/authenticate", name=login[0], password=login[1])["token"]

    def connect(self):
        return contextlib.closing(
            http.client.HTTPSConnection(
                "127.0.0.1",
                self.node.client_port,
                timeout=WAIT_TIMEOUT_S,
                context=self.node.cluster.tls_context(alpn=("http/1.1",)),
            )
        )

    def send(self, method, path, body=None, headers=None):
        with self.connect() as connection:
            connection.request(method, "/v3/" + path, body, {**self.headers, **(headers or {})})
            response = connection.getresponse()
            return response.status, response.read(), response.headers

    def put(self, key, data):
        status, body, _ = self.send("PUT", "blobs/" + key, data)
        assert status == 200, body
        return int(json.loads(body)["header"]["revision"])

    def get(self, key):
        """Returns the data, or the status of an error."""
        status, body, _ = self.send("GET", "blobs/" + key)
        return body if status == 200 else status

    def call(self, path, error=None, headers=None, **request):
        status, body, _ = self.send(
            "POST", path, json.dumps(request, default=lambda data: base64.b64encode(data).decode()), headers
        )
        assert status == 200 if error is None else error in body.decode(), body
        return json.loads(body)

    def blob(self, method, error=None, **request):
        return self.call("strongroom/blob/" + method, error, **request)

    def compact(self):
        self.call("kv/compaction", revision=self.call("kv/put", key=b"churn")["header"]["revision"])
