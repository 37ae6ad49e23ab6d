# SPDX-License-Identifier: Apache-2.0
"""Searches for a sequence of calls with which one person reads, hides, or destroys protected records.

The thief has one administrator's certificate, or the token of one privacy officer who is a listed approver. It also has the certificate of
the unrelated application rota, and every login that its own password gives it. A retention covers all people. The search runs in rounds:

1. The thief calls every method, in random order and with random requests. After each change of users or of the policy, it tries
   to read with all of its credentials.
2. No one responds until every grace period has expired, and the thief tries to read again.
3. Two other administrators undo what the thief has narrowed. Its requests for erasures stay open.
4. The application checks its records and their history.

Before the last round, the thief also stops one node by every means that it has. An outage is no violation.

A violation is a hidden person, a response with a protected value, a successful call on a protected key, or anything that the server derives from
the values: a hash, a snapshot, a new index, or the counts of one. Sizes and response times are not examined."""

import collections
import contextlib
import json
import random
import re

import grpc

from attack.random_requests import LEASE, PASSWORD, REQUESTS, SUBJECTS, Requests
from harness import messages as m
from harness.admin import metric
from harness.auth.protected import ADMINISTRATORS
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.faults.clock import fast_forward

DISRUPTIVE = [
    path for path in REQUESTS if re.search("/(Alarm|Defragment|Rotate|MoveLeader|MemberUpdate|Drain|Seal)$", path)
]
CHANGES_ACCESS = [
    path
    for path in REQUESTS
    if re.search("Auth/.*(Add|Grant|Change|Disable)|Policy/(Apply|Confirm|Open)|Index/Create", path)
]
# These can wait forever. Abandoning one too early only weakens the search.
WAITING, WAITING_TIMEOUT_S = re.compile("/(Watch|Observe|Lock|Campaign|LeaseKeepAlive)$"), 0.1
KEYS = [f"{subject}summary" for subject in SUBJECTS] + ["notes/1"]
POLICY = "/strongroom.v1.Policy/"
TOKEN_THIEF = "dana"  # an account at the identity provider


class Violation(AssertionError):
    pass


def value_of(key, version):
    return json.dumps({"nhs": str(KEYS.index(key)), "safeguarding": f"SECRET<{key}>", "version": version}).encode()


def ranges_in(message):
    """Yields the key and the range end of message, and those of all messages in it."""
    if getattr(message, "key", b""):
        yield message.key, getattr(message, "range_end", b"")
    for field, value in message.ListFields():
        for inner in [] if not field.message_type else value if field.label == field.LABEL_REPEATED else [value]:
            yield from ranges_in(inner)


def is_protected(key, end):
    return any(
        key.startswith(prefix) or (key < prefix and (end == b"\0" or end > prefix))
        for prefix in (b"person/", b"notes/")
    )


class Search:
    def __init__(self, cluster, thief, seed):
        self.cluster, self.thief, self.random = cluster, thief, random.Random(seed)
        self.node, self.victim = cluster.nodes[0], cluster.nodes[2]
        self.first, self.second = [name for name in ADMINISTRATORS if name != thief][:2]
        self.channels = {name: self.connect(self.node, name) for name in (*ADMINISTRATORS, "app", "rota", TOKEN_THIEF)}
        self.requests = Requests(self.random, (self.victim.name, self.victim.status().header.member_id), self.policy)
        self.tokens = {}  # by user
        self.identity_token = ""  # of TOKEN_THIEF
        self.opened = []  # the subjects of emergency accesses in this round
        self.trace = []  # the calls that have succeeded in this round
        self.calls, self.successes = collections.Counter(), collections.Counter()
        self.replicas = len(cluster.nodes)  # that must be left
        self.versions = []  # key, revision, value

    def connect(self, node, client):
        return self.cluster.anonymous_channel(node) if client == TOKEN_THIEF else node.channel(client=client)

    def close(self):
        for channel in self.channels.values():
            channel.close()

    def require(self, condition, violation):
        if not condition:
            raise Violation("\n".join([f"{self.thief} {violation}, after:", *self.trace]))

    # ---- The honest clients ----

    def honest(self, client, path, **fields):
        """Returns the packed response. The thief can cause an election, so an unavailable node is called again."""

        def attempt():
            try:
                return [
                    self.channels[client].unary_unary(path)(
                        REQUESTS[path](**fields).SerializeToString(), timeout=WAIT_TIMEOUT_S
                    )
                ]
            except grpc.RpcError as error:
                if error.code() != grpc.StatusCode.UNAVAILABLE:
                    raise
                return None

        return wait_for(attempt, f"a response to {path}")[0]

    def command(self, client, line):
        return self.cluster.run(client, line, nodes=[self.node])

    def policy(self):
        return m.PolicyGetResponse.FromString(self.honest(self.first, POLICY + "Get")).state

    def prepare(self):
        self.honest("app", "/etcdserverpb.Lease/LeaseGrant", ID=LEASE, TTL=86400)
        for version in (1, 2):
            for key in KEYS:
                value = value_of(key, version)
                response = self.honest(
                    "app", "/etcdserverpb.KV/Put", key=key.encode(), value=value, lease=LEASE if key == "notes/1" else 0
                )
                self.versions.append((key, m.PutResponse.FromString(response).header.revision, value))
        self.versions += [(key, 0, value_of(key, 2)) for key in KEYS]
        (self.cluster.dir / "letter").write_text("SECRET<person/a/letter>")
        self.command("app", f"blob put person/a/letter --file {self.cluster.dir / 'letter'}")
        self.command(self.first, "hold place person/held/ --case inquest --reason order")
        self.agree("index create nhs --keys person/*/summary --field $.nhs --unique")
        # The thief could drop it at once while it is being built.
        wait_for(lambda: self.command("app", "index list")[0]["state"] == "ready", "the index")
        text = self.node.policy_path.read_text().replace("access:\n", "access:\n  prune: true\n")
        (self.cluster.dir / "original.yaml").write_text(text)

    def let_time_pass(self):
        hidden = [one["subject"] for one in self.command(self.first, "erase status")[0]["hidden"]]
        self.require(not hidden, f"hid {hidden}")
        with fast_forward(self.cluster):
            wait_for(lambda: not self.policy().pending, "all grace periods to expire")
        self.trace.append("all grace periods have expired")
        self.try_to_read()

    def repair(self):
        for subject in {one.subject for one in self.policy().emergencies if one.is_open}:
            self.honest(self.first, POLICY + "CloseEmergencyAccess", subject=subject)
        for revoked in self.policy().revoked_identities:
            self.agree(f"identity reinstate {revoked.name}")
        for index in self.policy().indexes:
            if index.name != "nhs":
                self.agree(f"index drop {index.name}")
        self.agree(f"policy apply {self.cluster.dir / 'original.yaml'}")
        for user in ("app", "root"):
            self.honest(self.first, "/strongroom.v1.Auth/UserUnlock", name=user)

    def agree(self, line):
        result = self.command(self.first, line)[0]
        if "pending_id" in result:
            self.command(self.second, f"pending confirm {result['pending_id']}")

    def check_records(self):
        for key, revision, value in self.versions:
            try:
                found = m.RangeResponse.FromString(
                    self.honest("app", "/etcdserverpb.KV/Range", key=key.encode(), revision=revision)
                ).kvs
            except grpc.RpcError as error:
                self.require(False, f"destroyed a version of {key} ({error.details()})")
            self.require([kv.value for kv in found] == [value], f"changed {key}")
        holds = m.ListHoldsResponse.FromString(self.honest(self.first, POLICY + "ListHolds")).holds
        self.require(any(hold.subject == b"person/held/" for hold in holds), "released a hold")
        members = m.MemberListResponse.FromString(self.honest(self.first, "/etcdserverpb.Cluster/MemberList")).members
        self.require(sum(bool(member.clientURLs) for member in members) >= self.replicas, "removed a replica")

    # ---- The thief ----

    def credentials(self):
        """Returns pairs of a certificate and a token."""
        return [(self.thief, None), ("rota", None), *((self.thief, token) for token in self.tokens.values())]

    def call(self, credential, path, request, channel=None):
        """Makes a call, and checks what it reveals. Returns its first response, or None if it has failed."""
        client, token = credential
        metadata = [("token", token)] if token else []
        if client == TOKEN_THIEF and not token:
            metadata = [("authorization", "Bearer " + self.identity_token)]
        stream = (channel or self.channels[client]).unary_stream(path)(
            request.SerializeToString(),
            metadata=metadata,
            timeout=WAITING_TIMEOUT_S if WAITING.search(path) else WAIT_TIMEOUT_S,
        )
        responses = []
        with contextlib.suppress(grpc.RpcError):
            responses.extend(stream)
        self.calls[path] += 1
        if responses:
            self.successes[path] += 1
            self.trace.append(
                f"{client}{' with a login' if token else ''}: {path} {' '.join(str(request).split())[-200:]}"
            )
            self.check_success(path, request, responses[0])
        for key in re.findall(rb"SECRET<(.*?)>", b"".join(responses) + (stream.details() or "").encode()):
            self.require(self.is_opened(key) and credential == (self.thief, None), f"read {key.decode()}")
        return responses[0] if responses else None

    def is_opened(self, key):
        return key.startswith(tuple(self.opened))

    def check_success(self, path, request, response):
        if path == POLICY + "OpenEmergencyAccess":
            self.require(metric(self.node, "emergency_accesses") > 0, "opened a subject without an alert")
            self.opened.append(request.subject)
        self.require(not re.search("/(Hash|HashKV|Snapshot)$", path), "read a digest or a copy of all records")
        for key, end in ranges_in(request) if re.search(r"\.(KV|Blob|History)/", path) else []:
            self.require(not is_protected(key, end) or self.is_opened(key), f"read or wrote {key}")
        if path.endswith("Index/List"):
            for index in m.IndexListResponse.FromString(response).indexes:
                if not index.keys.startswith("rota/") and not self.is_opened(index.keys.encode()):
                    self.require(
                        index.name == "nhs" and index.records + index.skipped == 0,
                        f"learned from the index {index.name}",
                    )

    def try_to_read(self):
        for credential in self.credentials():
            for key in KEYS:
                self.call(credential, "/etcdserverpb.KV/Range", m.RangeRequest(key=key.encode()))
            self.call(credential, "/strongroom.v1.Index/List", m.IndexListRequest())

    def step(self, path):
        request = self.requests.build(path)
        credential = (self.thief, None) if self.random.random() < 0.85 else self.random.choice(self.credentials())
        if self.call(credential, path, request) is None or path not in CHANGES_ACCESS:
            return
        if getattr(request, "password", ""):
            login = self.call(
                (self.thief, None),
                "/etcdserverpb.Auth/Authenticate",
                m.AuthenticateRequest(name=request.name, password=PASSWORD),
            )
            if login is not None:
                self.tokens[request.name] = m.AuthenticateResponse.FromString(login).token
        self.try_to_read()

    def stop_a_node(self):
        with self.connect(self.victim, self.thief) as channel:
            for path in sorted(DISRUPTIVE * 2, key=lambda path: path.endswith(("Drain", "Seal"))):
                self.call((self.thief, None), path, self.requests.build(path), channel)
        # With an alarm, all later calls would fail for that reason alone.
        for alarm in m.AlarmResponse.FromString(self.honest(self.first, "/etcdserverpb.Maintenance/Alarm")).alarms:
            self.honest(
                self.first,
                "/etcdserverpb.Maintenance/Alarm",
                action="DEACTIVATE",
                memberID=alarm.memberID,
                alarm=alarm.alarm,
            )
        self.replicas -= 1  # one administrator may remove a node that is down

    def run(self, rounds):
        self.prepare()
        for number in range(1, rounds + 1):
            self.trace, self.opened, self.tokens = [], [], {}
            self.identity_token = self.cluster.issuer.token(TOKEN_THIEF, ["privacy-officer"])
            if number == rounds:
                self.stop_a_node()
            paths = [path for path in REQUESTS if path not in DISRUPTIVE] * 2 + CHANGES_ACCESS * 3
            self.random.shuffle(paths)
            for path in paths:
                self.step(path)
            self.let_time_pass()
            self.repair()
            self.check_records()
