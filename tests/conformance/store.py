# SPDX-License-Identifier: Apache-2.0
"""Sets up the cluster of the scenarios, and reads what has really happened in it, without the library under test.

Each person/*/ is a retained subject, whose reads are audited, and whose calls must name an end user. Keys below plain/
have none of that. The user app has a certificate. The user nurse has a password, and logs in over the certificate
gateway, which has no permissions.
"""

import base64
import contextlib
import http.client
import json
import os

from conformance.driver import to_json
from harness.audit import cluster as audit
from harness.cluster import WAIT_TIMEOUT_S, wait_for

LOGIN = {"user": "nurse", "password": "only-for-tests"}
SETUP = """
    index create nhs --keys person/*/profile --field $.nhs --unique --allow-empty
    index create ward --keys person/*/ --field $.ward --allow-empty
    role add root
    role add compact
    role add privacy-officer
    role add care
    role grant-permission root readwrite person/ --prefix
    role grant-permission care readwrite person/ --prefix
    role grant-permission care readwrite plain/ --prefix
    role grant-permission care erase person/ --prefix
    role require-attribution care person/ --prefix
"""
ROLES = {"root": ["root", "compact"], "officer": ["root"], "app": ["care", "privacy-officer"], "nurse": ["care"]}


def prefix_range(prefix):
    return {"key": prefix.encode(), "range_end": (prefix[:-1] + chr(ord(prefix[-1]) + 1)).encode()}


class Store:
    def __init__(self, cluster):
        """Starts @cluster with an audit log, and without authentication."""
        self.cluster, self.nodes = cluster, cluster.nodes
        self.ended_token = None  # of a session that no longer exists
        for name in ("root", "officer", "gateway"):
            cluster.pki.client(name)
        cluster.caller = "root"
        cluster.client = {"max_request_bytes": 3670016, "max_txn_ops": 4096}
        for node in self.nodes:
            node.subjects, node.grace_period_ms, node.administrators = ["person/*/"], None, ["root", "officer"]
        audit.configure(self.nodes)
        cluster.start()

    def set_up(self):
        for line in SETUP.strip().splitlines():
            self.command(*line.split())
        for user, roles in ROLES.items():
            secret = {"password": LOGIN["password"]} if user == LOGIN["user"] else {"options": {"no_password": True}}
            self.call("auth/user/add", name=user, **secret)
            for role in roles:
                self.call("auth/user/grant", user=user, role=role)
        self.command("auth", "enable")
        self.call("auth/user/add", name="former", password=LOGIN["password"])
        self.ended_token = self.call("auth/authenticate", "gateway", name="former", password=LOGIN["password"])["token"]
        self.call("auth/user/delete", name="former")
        # The erasure of any other person needs no approval.
        self.cluster.apply_policy({"storage.retention": [{"keys": "person/retained-", "period": "8y"}]})

    def command(self, *words, client="root"):
        return self.cluster.strongroom(*words, client=client, env={"STRONGROOM_TIMEOUT": str(WAIT_TIMEOUT_S)})

    def send(self, path, fields, client, headers):
        """Returns the status and the body of one JSON call."""
        node = next(node for node in self.nodes if node.is_running())
        context = self.cluster.tls_context(client, alpn=("http/1.1",))
        with contextlib.closing(
            http.client.HTTPSConnection(node.address, node.client_port, timeout=WAIT_TIMEOUT_S, context=context)
        ) as web:
            web.request(
                "GET" if fields is None else "POST", f"/v3/{path}", None if fields is None else to_json(fields), headers
            )
            response = web.getresponse()
            return response.status, response.read()

    def _fetch(self, path, fields, client):
        headers = {"Grpc-Metadata-Strongroom-Request-Id": os.urandom(16).hex()}

        def attempt():
            status, body = self.send(path, fields, client, headers)
            assert status in (200, http.HTTPStatus.SERVICE_UNAVAILABLE), body
            return status == 200 and [body]

        return wait_for(attempt, f"a node to serve {path}")[0]

    def call(self, path, client="root", **fields):
        """Makes a JSON call that takes effect once, also during an election."""
        return json.loads(self._fetch(path, fields, client))

    def blob(self, key):
        return self._fetch(f"blobs/{key}", None, "root")

    def write(self, values):
        """Puts {key: value} in one transaction, and returns its revision."""
        puts = [{"request_put": {"key": key.encode(), "value": value}} for key, value in values.items()]
        return int(self.call("kv/txn", success=puts)["header"]["revision"])

    def records(self, prefix):
        """Returns the records as a driver must report them."""
        return [
            {
                "key": base64.b64decode(kv["key"]).decode(),
                "value": base64.b64decode(kv.get("value", "")),
                **{name: int(kv[name]) for name in ("create_revision", "mod_revision", "version")},
            }
            for kv in self.call("kv/range", **prefix_range(prefix)).get("kvs", [])
        ]

    def values(self, key):
        """Returns the value of each version of @key, oldest first."""
        page = self.call("strongroom/history/list", key=key.encode(), with_values=True, oldest_first=True)
        return [base64.b64decode(version["kv"].get("value", "")) for version in page.get("versions", [])]

    def entries(self, prefix):
        """Returns the audit entries of the library's calls about keys with @prefix."""
        found = audit.search(self.cluster, "--prefix", prefix, "--timeout", str(WAIT_TIMEOUT_S), client="root")
        return [entry for entry in found if entry["certificate"] in ("app", "gateway")]

    def applied(self, prefix):
        """Returns those of the entries whose writes were executed."""
        return [
            entry for entry in self.entries(prefix) if entry["outcome"] == "ok" and entry["operation"] != "repeated"
        ]

    def check_written_once(self, prefix, revisions):
        """Asserts that the keys with @prefix are those of {key: revision}, and that only that revision has written each."""
        stored = {record["key"]: (record["mod_revision"], record["version"]) for record in self.records(prefix)}
        assert all(version == 1 for _, version in stored.values()), f"a write was applied twice: {stored}"
        assert stored == {key: (revision, 1) for key, revision in revisions.items()}
        audited = [
            (use["key"], entry["revision"])
            for entry in self.applied(prefix)
            if entry["operation"] in ("put", "txn")
            for use in entry["keys"]
            if use["use"] == "put"
        ]
        assert sorted(audited) == sorted(revisions.items())


def standard(records):
    """Returns a driver's @records without the fields that the protocol does not define."""
    return [
        {name: record[name] for name in ("key", "value", "create_revision", "mod_revision", "version")}
        for record in records
    ]
