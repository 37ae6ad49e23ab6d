# SPDX-License-Identifier: Apache-2.0
"""The audit log names the right user and end user for every request."""

import json
import random

import pytest

from conformance.proxy import faults
from conformance.store import LOGIN
from harness import messages as m

# HTTP clients variously reject, replace, or truncate such characters in a header. Some send Latin-1 for the second name.
NAMES = ['o\'neil +%41, "x"', "Zoë", "李医生", "د. ليلى", "Ольга", "𠮷田 🩺"]
TOKEN_HEADERS = {"token", "authorization"}


def end_users(entries):
    return {(entry["on_behalf_of"], entry["purpose"]) for entry in entries}


class Identity:
    def test_concurrent_end_users_in_any_script(self, store, direct, subject):
        names = {f"{subject}{i}": name for i, name in enumerate(NAMES * 4)}
        for put in [
            direct.start("put", key=key, value=b"", on_behalf_of=name, purpose=f"for {name}")
            for key, name in names.items()
        ]:
            put.result()
        assert {
            entry["keys"][0]["key"]: (entry["on_behalf_of"], entry["purpose"]) for entry in store.applied(subject)
        } == {key: (name, f"for {name}") for key, name in names.items()}
        # No view has changed the client itself.
        direct.start("get", key=f"{subject}0", on_behalf_of=None, purpose=None).error(reason="ATTRIBUTION_REQUIRED")

    def test_the_end_user_is_on_every_page_and_retry(self, store, proxy, client, subject, tmp_path):
        client.defaults |= {"on_behalf_of": " ".join(NAMES), "purpose": "直接护理"}
        for _ in range(3):
            store.write({f"{subject}stay{i}": json.dumps({"ward": subject}).encode() for i in range(3)})
        store.write({f"{subject}large{i}": bytes(600_000) for i in range(2)})
        faults.shorten_pages(proxy, "find", m.FindRequest, m.FindResponse)
        faults.shorten_pages(proxy, "list", m.HistoryRequest, m.HistoryResponse)
        methods = (*faults.READS, *faults.WRITES, *faults.TRANSFERS)
        faults.lose_first_responses(proxy, methods)

        assert len(client.list(prefix=subject)["records"]) == 5
        assert len(client.find(index="ward", values=[subject])["records"]) == 3
        assert len(client.history(key=f"{subject}stay0")["changes"]) == 3
        assert len(client.changes(keys=f"{subject}stay")["changes"]) == 3
        scan, data = f"{subject}scan", random.Random(0).randbytes((1 << 20) + 1)
        (tmp_path / "in").write_bytes(data)
        store.check_written_once(
            scan, {scan: client.put_blob(key=scan, path=tmp_path / "in", media_type="image/png")["revision"]}
        )
        client.get_blob(key=scan, path=tmp_path / "out")
        assert len({data, (tmp_path / "out").read_bytes()}) == 1

        # Other tests have read ranges that include this subject.
        entries = [entry for entry in store.entries(subject) if entry["keys"][0].get("key", "").startswith(subject)]
        assert end_users(entries) == end_users([client.defaults])
        assert {"index.find", "history.list", "history.changes", "blob.read"} <= {
            entry["operation"] for entry in entries
        }
        assert all(
            request.metadata("strongroom-strict") == "true" for request in proxy.requests if request.method in methods
        )

    @pytest.mark.parametrize("moment", ["between calls", "before a retry"])
    def test_an_expired_login(self, store, proxy, connect, subject, moment):
        """A token expires when the proxy starts to replace it with that of an ended session, which a node rejects with the
        same error. A short lifetime instead would also expire the next token while the machine is busy."""
        expired, key = set(), f"{subject}plan"

        def expire(_=None):
            expired.update(
                [request.headers[name] for request in proxy.requests for name in TOKEN_HEADERS & request.headers.keys()]
            )

        def replace_token(request):
            request.headers |= {
                name: store.ended_token for name in TOKEN_HEADERS if request.headers.get(name) in expired
            }
            if request.method == "authenticate":
                expired.clear()  # a node may issue the same token again
            return forward(request)

        forward, proxy.forward = proxy.forward, replace_token
        client = connect(proxy.endpoints, "gateway", **LOGIN)
        assert client.get(key=key)["record"] is None
        if moment == "between calls":
            expire()
            assert client.history(key=key)["changes"] == []
            expire()
        else:
            faults.lose_first_responses(proxy, ["put"], then=expire)
        store.check_written_once(subject, {key: client.put(key=key, value=b"rest")["revision"]})
        assert sum(request.method == "authenticate" for request in proxy.requests) >= 2
        assert [entry["user"] for entry in store.applied(subject)] == [LOGIN["user"]]

    def test_a_wrong_password(self, store, connect, subject):
        """The client must not fall back to its certificate, which may write, nor retry until the user is locked out."""
        endpoints = [node.endpoint for node in store.nodes]
        client = connect(endpoints, "app", user=LOGIN["user"], password="wrong")
        failed = (
            client.opening
            if "error" in client.opening.response()
            else client.start("put", key=f"{subject}plan", value=b"")
        )
        failed.error(kind="unauthenticated", reason="AUTHENTICATION_FAILED", outcome="not_applied")
        assert store.records(subject) == []
        store.call("auth/authenticate", "gateway", name=LOGIN["user"], password=LOGIN["password"])
