# SPDX-License-Identifier: Apache-2.0
"""Provides explore.py with the fields that make each request succeed, and creates what they refer to."""

import base64
import itertools
import time

PASSWORD = "only-for-contract-tests"
REASON = {"reason": "contract test"}
INDEX = {"keys": "person/*/Patient", "fields": [{"paths": ["$.name"]}], "allow_empty": True}

OMITTED = {
    "maintenance/defragment",
    "strongroom/cluster/drain",
    "strongroom/node/seal",  # they stop or restart the node
    "maintenance/downgrade",  # its only response is 501
}
# These get no generated fields, except the harmless ones.
ONLY_VALID = {
    # As etcd does, these report a missing lease, key, or leader as UNKNOWN, which is 500. Some also wait without limit.
    "lock/lock",
    "lock/unlock",
    "election/campaign",
    "election/proclaim",
    "election/leader",
    "election/observe",
    "election/resign",
    "strongroom/encryption/rotate",  # the rotation of a data key restarts the node
    "watch",  # some valid requests have no response
    "maintenance/alarm",
    "strongroom/policy/apply",  # they could make all later calls fail
}
# Only the rejections of these are checked, unless the command line names them.
NEVER_SUCCEED = {
    "auth/disable",
    "kv/compaction",
    "maintenance/snapshot",  # the policy forbids them, so test_openapi.py also uses a node without one
    "strongroom/encryption/rewrap",  # it needs a new master key
    "strongroom/policy/add-dictionary",
    "strongroom/policy/remove-dictionary",  # they need a trained dictionary
    # These need other nodes, a backup target, or a takeover.
    "cluster/member/promote",
    "strongroom/cluster/member-promote",
    "strongroom/encryption/rotate",
    *(f"strongroom/failover/{name}" for name in ("read-backups", "detach", "decide", "promote", "attach")),
    *(f"strongroom/backup/{name}" for name in ("create", "remove-target", "record-merge", "discard")),
    "strongroom/cluster/switchover",
    "strongroom/erasure/record-wipe",
}


def b64(text):
    return base64.b64encode(text.encode()).decode()


PEOPLE = {"key": b64("person/"), "range_end": b64("person0")}
RECORD = b64('{"name": "Ada"}')


class Node:
    """Each method that creates something gives it a new name, so that no request depends on an earlier one."""

    def __init__(self, session, url):
        self.session, self.url, self.numbers = session, url, itertools.count(1)
        self.subject()
        self.call("strongroom/index/create", name="names", **INDEX)
        while self.call("strongroom/index/list")["indexes"][0].get("state", "BUILDING") == "BUILDING":
            time.sleep(0.05)

    def call(self, path, **body):
        response = self.session.post(f"{self.url}/v3/{path}", json=body)
        assert response.ok, f"{path}: {response.text}"
        return response.json()

    def result(self, path):
        """Sends a valid request, and returns the response."""
        return self.call(path, **VALID[path](self))

    def sent(self, path):
        """Sends a valid request, and returns that request."""
        body = VALID[path](self)
        self.call(path, **body)
        return body

    def name(self):
        return f"n{next(self.numbers)}"

    def subject(self):
        subject = f"person/{self.name()}/"
        self.call("kv/put", key=b64(subject + "Patient"), value=RECORD)
        return subject

    def erasure(self):
        """Returns a request for an erasure that has been sent, and awaits an approval."""
        body = {"subject": b64(self.subject()), **REASON}
        response = self.session.post(f"{self.url}/v3/strongroom/erasure/erase", json=body)
        assert "ERASURE_PENDING" in response.text, response.text
        return body

    def key(self):
        return b64(self.subject() + "Patient")

    def blob(self):
        key = f"person/{self.name()}/letter"
        self.session.put(f"{self.url}/v3/blobs/{key}", data=b"Dear Ada").raise_for_status()
        return key

    def upload(self):
        key = self.key()
        return {"key": key, "upload": self.call("strongroom/blob/create", key=key)["upload"]}

    def lease(self):
        return self.result("lease/grant")["ID"]

    def user(self):
        return self.sent("auth/user/add")["name"]

    def role(self):
        return self.sent("auth/role/add")["name"]

    def peer_address(self):
        """Returns an address at which no node listens, after removing the learner that had it."""
        for member in self.call("cluster/member/list", linearizable=True)["members"]:
            if member.get("name") != "dev":
                self.call("cluster/member/remove", ID=member["ID"])
        return "127.0.0.1:1"

    def learner(self):
        return self.result("strongroom/cluster/member-add")["member"]["id"]

    def policy(self):
        return self.call("strongroom/policy/get")["state"]

    def clean_up(self):
        """Cancels the pending actions, because their number is limited."""
        for action in self.policy().get("pending", []):
            self.call("strongroom/policy/cancel", id=action["id"], **REASON)


def transaction(node):
    key = node.key()
    return {
        "compare": [{"key": key, "target": "VERSION", "version": "1"}],
        "failure": [],
        "success": [
            {"request_put": {"key": key, "value": RECORD, "prev_kv": True}},
            {"request_range": {"key": key}},
            {"request_txn": {"success": [{"request_delete_range": {"key": node.key(), "prev_kv": True}}]}},
        ],
    }


def granted_role(node):
    grant = node.sent("auth/user/grant")
    return {"name": grant["user"], "role": grant["role"]}


def login(node):
    if "login" not in node.call("auth/user/list")["users"]:  # one user for all, because hashing a password is slow
        node.call("auth/user/add", name="login", password=PASSWORD)
    return {"name": "login", "password": PASSWORD}


# By the path below /v3/. For a method that is not listed, the empty request is valid.
VALID = {
    "kv/range": lambda n: {**PEOPLE, "limit": "3"},
    "kv/put": lambda n: {"key": n.key(), "ignore_value": False},
    "kv/txn": transaction,
    "kv/deleterange": lambda n: {"key": n.key()},
    "kv/compaction": lambda n: {"revision": n.result("kv/put")["header"]["revision"]},
    "watch": lambda n: {"create_request": PEOPLE},
    "lease/grant": lambda n: {"TTL": "3600"},
    **dict.fromkeys(("lease/keepalive", "lease/revoke", "lease/timetolive"), lambda n: {"ID": n.lease()}),
    **dict.fromkeys(("lock/lock", "election/campaign"), lambda n: {"name": b64(n.name()), "lease": n.lease()}),
    "lock/unlock": lambda n: {"key": n.result("lock/lock")["key"]},
    **dict.fromkeys(
        ("election/proclaim", "election/resign"), lambda n: {"leader": n.result("election/campaign")["leader"]}
    ),
    **dict.fromkeys(("election/leader", "election/observe"), lambda n: {"name": n.sent("election/campaign")["name"]}),
    **dict.fromkeys(("auth/authenticate", "auth/user/changepw"), login),
    "auth/user/add": lambda n: {"name": n.name(), "options": {"no_password": True}},
    **dict.fromkeys(("auth/user/get", "strongroom/auth/user-unlock"), lambda n: {"name": "app"}),
    "strongroom/auth/user-clear-password": lambda n: {"name": login(n)["name"]},
    "auth/user/delete": lambda n: {"name": n.user()},
    "auth/user/grant": lambda n: {"user": n.user(), "role": n.role()},
    "auth/user/revoke": granted_role,
    "auth/role/add": lambda n: {"name": n.name()},
    "auth/role/get": lambda n: {"role": "app"},
    "auth/role/delete": lambda n: {"role": n.role()},
    "auth/role/grant": lambda n: {"name": n.role(), "perm": {"key": b64("settings")}},
    "auth/role/revoke": lambda n: {"role": n.sent("auth/role/grant")["name"], "key": b64("settings")},
    "strongroom/auth/role-change-rule": lambda n: {"role": n.role(), "rule": {"kind": "REQUIRE_ATTRIBUTION", **PEOPLE}},
    "strongroom/auth/role-rules": lambda n: {"role": n.sent("strongroom/auth/role-change-rule")["role"]},
    "strongroom/blob/create": lambda n: {"key": n.key()},
    "strongroom/blob/write": lambda n: {**n.upload(), "data": RECORD},
    "strongroom/blob/abort": Node.upload,
    "strongroom/blob/read": lambda n: {"key": b64(n.blob()), "limit": "100"},
    "strongroom/subject/export": lambda n: {"subject": b64(n.subject())},
    "strongroom/history/revision-at": lambda n: {"time_ms": str(time.time_ns() // 10**6)},
    **{f"strongroom/history/{name}": lambda n: {**PEOPLE, "limit": "3"} for name in ("list", "export", "changes")},
    "strongroom/index/find": lambda n: {"index": "names", "values": ["Ada"], "all": False, "limit": "3"},
    "strongroom/index/create": lambda n: {**INDEX, "name": n.name(), "keys": "wards/*"},
    "strongroom/index/drop": lambda n: {"name": n.sent("strongroom/index/create")["name"]},
    # Without records, it has no retention, and so needs no approval.
    "strongroom/erasure/erase": lambda n: {"subject": b64(f"person/{n.name()}/"), **REASON},
    **{f"strongroom/erasure/{name}": lambda n: n.erasure() for name in ("cancel", "approve", "confirm")},
    "strongroom/erasure/query": lambda n: {"subject": n.erasure()["subject"]},
    "strongroom/review/describe-subject": lambda n: {"subject": b64(n.subject())},
    "strongroom/review/describe-erasure": lambda n: {"subject": n.erasure()["subject"]},
    "strongroom/erasure/resolve": lambda n: {"ids": [b64(16 * "a")]},
    "strongroom/policy/hold": lambda n: {
        "subject": b64(n.subject()),
        "case_name": "inquest",
        "is_prefix": False,
        **REASON,
    },
    "strongroom/policy/release-hold": lambda n: n.sent("strongroom/policy/hold"),
    "strongroom/policy/purge": lambda n: {"key": n.sent("kv/put")["key"], **REASON},
    "strongroom/policy/set-retention": lambda n: {
        "subject": b64(n.subject()),
        "retain_until": "2150-03-14",
        "remove": False,
        **REASON,
    },
    "strongroom/policy/get-retention": lambda n: {"subject": n.sent("strongroom/policy/set-retention")["subject"]},
    "strongroom/policy/apply": lambda n: {"settings": n.policy()["settings"]},
    **dict.fromkeys(
        ("strongroom/policy/cancel", "strongroom/policy/confirm"),
        lambda n: {"id": n.result("strongroom/policy/release-hold")["pending_id"], **REASON},
    ),
    "strongroom/policy/revoke-identity": lambda n: {"name": n.name(), **REASON},
    "strongroom/policy/reinstate-identity": lambda n: n.sent("strongroom/policy/revoke-identity"),
    "strongroom/policy/open-emergency-access": lambda n: {"subject": b64("person/n1/"), **REASON},
    "strongroom/policy/close-emergency-access": lambda n: {"subject": b64("person/n1/"), **REASON},
    "maintenance/transfer-leadership": lambda n: {"targetID": n.call("maintenance/status")["leader"]},
    "strongroom/encryption/rotate": lambda n: {"kind": "archive"},
    "cluster/member/add": lambda n: {"peerURLs": [f"https://{n.peer_address()}"], "isLearner": True},
    "cluster/member/update": lambda n: {"ID": n.learner(), "peerURLs": ["https://127.0.0.1:2"]},
    **dict.fromkeys(("cluster/member/remove", "cluster/member/promote"), lambda n: {"ID": n.learner()}),
    "strongroom/cluster/member-add": lambda n: {
        "name": n.name(),
        "zone": "b",
        "peer_address": n.peer_address(),
        "learner": True,
        "standby": False,
    },
    "strongroom/cluster/member-update": lambda n: {"id": n.learner(), "peer_address": "127.0.0.1:2"},
    "strongroom/cluster/member-remove": lambda n: {"id": n.learner()},
}
