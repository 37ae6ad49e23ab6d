# SPDX-License-Identifier: Apache-2.0
"""The same calls as JSON over HTTP/1.1."""

import http.client
import json

from google.protobuf import json_format

from harness.cluster import WAIT_TIMEOUT_S

PATHS = {
    "Range": "kv/range",
    "Put": "kv/put",
    "DeleteRange": "kv/deleterange",
    "Txn": "kv/txn",
    "Compact": "kv/compaction",
    "LeaseGrant": "lease/grant",
    "LeaseRevoke": "lease/revoke",
    "LeaseTimeToLive": "lease/timetolive",
    "LeaseLeases": "lease/leases",
}


class Gateway:
    """tls: an ssl.SSLContext, or None."""

    def __init__(self, address, tls=None):
        self.connection = (
            http.client.HTTPSConnection(address, context=tls, timeout=WAIT_TIMEOUT_S)
            if tls
            else http.client.HTTPConnection(address, timeout=WAIT_TIMEOUT_S)
        )

    def send(self, method, request, token=None):
        """Returns the JSON response. For an error, returns only the status, code, and text, because etcd releases
        format errors differently."""
        body = json_format.MessageToJson(request, preserving_proto_field_name=True)
        self.connection.request("POST", f"/v3/{PATHS[method]}", body, {"Authorization": token} if token else {})
        response = self.connection.getresponse()
        body = json.loads(response.read())
        if response.status != 200:
            status = 400 if response.status == 412 else response.status  # an etcd 3.4 bug, fixed later
            return status, body["code"], body["message"]
        return comparable(body)


def comparable(body):
    """Returns the response without server-specific fields."""
    for name in ["cluster_id", "member_id", "raft_term"]:
        body["header"].pop(name)
    if "grantedTTL" in body:
        body["TTL"] = body["grantedTTL"]  # depends on elapsed time
        body.get("keys", []).sort()
    body.get("leases", []).sort(key=lambda lease: lease["ID"])
    return body
