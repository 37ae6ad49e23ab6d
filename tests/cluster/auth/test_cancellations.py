# SPDX-License-Identifier: Apache-2.0
"""A cancellation needs no permission, so it must not reach or reveal more than its caller's own request ID."""

import contextlib
import json
import os

from conformance.store import Store
from harness.audit import cluster as audit
from harness.cluster import Cluster, wait_for


def test_a_cancellation_needs_a_user_and_affects_no_other(tmp_path):
    def put(client, cancels):
        """Returns the response as text. All calls have the same request ID."""
        headers = {"Strongroom-Request-Id": request_id} | ({"Strongroom-Request-Cancel": "true"} if cancels else {})

        def attempt():
            status, body = store.send("kv/put", {"key": b"forbidden", "value": b"v"}, client, headers)
            return status != 503 and body.decode()

        return wait_for(attempt, "a response")

    request_id = os.urandom(16).hex()
    with contextlib.closing(Cluster(tmp_path, 1)) as cluster:
        store = Store(cluster)
        store.set_up()
        rejection = put("gateway", cancels=True)
        assert "USER_EMPTY" in rejection and "other_node" in rejection
        assert "REQUEST_CANCELED" in put("app", cancels=True)
        assert "header" in json.loads(put("root", cancels=False))
        assert "REQUEST_CANCELED" in put("app", cancels=True)
        entries = [entry for entry in audit.search(cluster, client="root") if entry["operation"] == "cancel_request"]
        assert [(entry["certificate"], entry["outcome"]) for entry in entries] == [("app", "REQUEST_CANCELED")]

        # Unlike other revoked callers, an administrator still completes the TLS handshake.
        store.command("identity", "revoke", "officer", "--reason", "a test")
        wait_for(lambda: "ADMINISTRATOR_REVOKED" in put("officer", cancels=True), "the revocation")
        assert "other_node" in put("officer", cancels=True)
        assert "other_node" not in put("officer", cancels=False)
