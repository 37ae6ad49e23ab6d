# SPDX-License-Identifier: Apache-2.0
"""The same calls as JSON over HTTP/1.1."""

import http.client
import json

from google.protobuf import json_format

PATHS = {"Range": "kv/range", "Put": "kv/put", "DeleteRange": "kv/deleterange", "Txn": "kv/txn",
         "Compact": "kv/compaction", "LeaseGrant": "lease/grant", "LeaseRevoke": "lease/revoke",
         "LeaseTimeToLive": "lease/timetolive", "LeaseLeases": "lease/leases"}


class Gateway:
    """tls: an ssl.SSLContext, or None."""

    def __init__(self, address, tls=None):
        self.connection = (http.client.HTTPSConnection(address, context=tls, timeout=30) if tls
                           else http.client.HTTPConnection(address, timeout=30))

    def ask(self, method, request, token=None):
        """The answer's JSON; of an error its status, code and text, since releases dress it in other
        ways."""
        body = json_format.MessageToJson(request, preserving_proto_field_name=True)
        self.connection.request("POST", f"/v3/{PATHS[method]}", body, {"Authorization": token} if token else {})
        response = self.connection.getresponse()
        answer = json.loads(response.read())
        if response.status != 200:
            status = 400 if response.status == 412 else response.status  # etcd 3.4's, later mended
            return status, answer["code"], answer["message"]
        return comparable(answer)


def comparable(answer):
    """answer without what each server has of its own."""
    for name in ["cluster_id", "member_id", "raft_term"]:
        answer["header"].pop(name)
    if "grantedTTL" in answer:
        answer["TTL"] = answer["grantedTTL"]  # time goes on
        answer.get("keys", []).sort()
    answer.get("leases", []).sort(key=lambda lease: lease["ID"])
    return answer
