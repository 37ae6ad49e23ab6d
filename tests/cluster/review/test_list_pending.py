# SPDX-License-Identifier: Apache-2.0
"""Tests that Review.ListPending describes each action, and predicts who may decide it."""

import base64
import contextlib
import functools
import itertools
import json
import uuid

import pytest

from harness.cluster import wait_for
from harness.identity.cluster import RULES, Denied, TokenCluster

CERTIFICATES = {"ann": "privacy-officer", "bea": "privacy-officer", "ida": "audit"}
ACCOUNTS = {"ruth": "ops", "olga": "ops", "pia": "privacy-officer", "ali": "audit"}  # ruth has the certificate root


class Office(TokenCluster):
    def __init__(self, directory, size=1):
        super().__init__(
            directory, size, settings={"rules": [*RULES, {"claim": "groups", "value": "audit", "roles": ["audit"]}]}
        )
        access = self.top_level["access"]
        access["users"] = [*access["users"], *({"name": name, "roles": [role]} for name, role in CERTIFICATES.items())]
        for name in CERTIFICATES:
            self.pki.client(name)
        for node in self.nodes:
            node.write_config()
        self.tokens = {name: self.issuer.token(name, [group]) for name, group in ACCOUNTS.items()}
        self.stack = contextlib.ExitStack()
        self.connection = functools.cache(
            lambda client, node: self.stack.enter_context(self.connect(self.nodes[node], client))
        )

    def close(self):
        self.stack.close()
        super().close()

    def do(self, who, path, node=0, **request):
        path = path if path.startswith(("kv/", "auth/")) else "strongroom/" + path
        return self.call(
            self.tokens.get(who), path, connection=self.connection(None if who in ACCOUNTS else who, node), **request
        )

    def succeeds(self, who, path, **request):
        try:
            self.do(who, path, **request)
        except Denied as denial:
            assert str(denial).startswith(("NOT_ADMINISTRATOR", "SECOND_APPROVER", "SECOND_PERSON_UNKNOWN"))
            return False
        return True

    def pending(self, who="ann"):
        return self.do(who, "review/list-pending").get("actions", [])

    def request(self, who, kind, number):
        """Returns the service and the request with which the new action is decided."""
        subject = f"person/{number}/".encode()
        if kind == "erasure":
            self.do(who, "erasure/erase", subject=subject, reason="r")
            return "erasure", {"subject": subject, "reason": "r"}
        if kind == "release":
            self.do(who, "policy/hold", subject=subject, case_name="c", reason="r", allow_empty=True)
            response = self.do(who, "policy/release-hold", subject=subject, case_name="c", reason="r")
        else:
            self.do("root", "policy/revoke-identity", name="thief")
            response = self.do(who, "policy/reinstate-identity", name="thief")
        return "policy", {"id": response["pending_id"]}


@pytest.fixture
def office(tmp_path):
    with Office(tmp_path) as office:
        yield office


def text_of(action):
    """Marks the effects that weaken protection with an exclamation mark."""
    return "\n".join(
        line
        for effect in action["effects"]
        for line in ["!" * effect.get("weakens", 0) + effect["text"], *effect.get("details", [])]
    )


def test_predictions_agree_with_confirm_and_cancel(office):
    numbers, predictions, administrators = itertools.count(), {}, ["root", "officer", "deputy"]
    cases = [
        *itertools.product(["erasure", "release"], ["root", "deputy", "ann", "ruth", "pia"]),
        ("reinstate", "root"),
        ("reinstate", "olga"),
    ]
    for (kind, requester), caller in itertools.product(cases, [*administrators, *CERTIFICATES, *ACCOUNTS]):
        case = kind, requester, caller
        service, request = office.request(requester, kind, next(numbers))
        [action] = office.pending(caller)
        predictions[case] = action["eligibility"]
        is_confirmed = office.succeeds(caller, service + "/confirm", **request)
        assert is_confirmed == (action["eligibility"] == "ALLOWED"), case
        assert (caller in action.get("approvers", [])) == (is_confirmed and caller in administrators), case
        if is_confirmed:
            service, request = office.request(requester, kind, next(numbers))
        assert office.succeeds(caller, service + "/cancel", **request) == action.get("may_cancel", False), case
        if not action.get("may_cancel"):
            office.do("root", service + "/cancel", **request)
    for expected, pairs in {
        "ALLOWED": ["ann bea", "root pia", "pia officer"],
        "SAME_PERSON": ["ann ann", "pia pia", "root ruth", "ruth root"],
        "NEEDS_CERTIFICATE": ["pia olga", "pia deputy", "ann pia"],
        "NEEDS_ADMINISTRATOR": ["root ida", "root ali"],
    }.items():
        assert {predictions[(kind, *pair.split())] for pair in pairs for kind in ("erasure", "release")} == {expected}
    assert predictions["reinstate", "root", "ann"] == "NEEDS_ADMINISTRATOR"


def test_the_effects_on_records(office):
    for key in b"person/1/a", b"person/1/b", b'person/2/"\xff', b'person/2/"\xff', b"person/3/a":
        office.do("app", "kv/put", key=key)
    for subject in b"person/1/", b"person/2/":
        office.do("ann", "policy/set-retention", subject=subject, retain_until="2151-03-14", reason="child")
    with pytest.raises(Denied, match="ERASURE_PENDING"):
        office.do("ann", "erasure/erase", subject=b"person/1/", reason="request\n9")
    assert "retain-until date" in text_of(office.pending()[0])
    office.do("bea", "erasure/approve", subject=b"person/1/", reason="checked")
    office.do("ann", "policy/set-retention", subject=b"person/2/", retain_until="2001-01-01", reason="typo")
    office.do("ann", "policy/purge", key=b'person/2/"\xff', reason="misfiled")
    for case in "inquest", "lawsuit":
        office.do("ann", "policy/hold", subject=b"person/3/", case_name=case, reason="order")
        office.do("ann", "policy/release-hold", subject=b"person/3/", case_name=case, reason="closed")
    shortening, purge, release, _, erasure = actions = office.pending()
    assert [action["reason"] for action in actions] == ["typo", "misfiled", "closed", "closed", r"request\n9"]
    assert all(abs(int(action["due_ms"]) - int(action["time_ms"]) - 7 * 86400_000) < 3600_000 for action in actions)
    assert "now retained until 2151-03-14. It will be retained until 2001-01-01.\n!That date has passed" in text_of(
        shortening
    )
    assert r'the record "person/2/\"\xff"' in text_of(purge)
    assert 'Delete 2 current records of "person/1/"' in text_of(erasure)
    for text in text_of(purge), text_of(erasure):
        assert (
            "cannot be undone" in text
            and "!The retention has not expired: this data is to be kept until 2151-03-14" in text
        )
    assert 'the case "lawsuit", on "person/3/", whose release is pending too' in text_of(release)
    printed = office.strongroom("pending", "list", "--effects", client="root").stdout
    assert all(effect["text"] in printed for action in actions for effect in action["effects"])
    office.do("bea", "policy/confirm", id=release["id"])
    assert "!No other hold remains" in text_of(office.pending()[2])


def test_the_effects_on_access(office):
    office.agree("index create nhs --keys person/*/ --field $.nhs --unique --allow-empty")
    wait_for(lambda: office.run("root", "index list")[0]["state"].lower() == "ready", "the index")
    for line in (
        "index drop nhs",
        "index create name --keys person/*/ --field $.name --allow-empty",
        "user grant-role rota care",
    ):
        office.run("root", line)
    with contextlib.suppress(Denied):  # etcd's response cannot report that a change is pending
        office.do("root", "auth/user/changepw", name="app", password="Correct-horse-9")
    office.do("root", "policy/revoke-identity", name="deputy")
    office.do("root", "policy/reinstate-identity", name="deputy")
    office.request_issuers({**office.entry, "audience": "other"})
    actions = office.pending()
    expected = [
        '!Drop the unique index "nhs"',
        "!Create the index name of the field $.name in person/*/",
        '!Grant the role "care" to the user "rota".\nfor the user rota, which has no password\nthe role has readwrite on notes/',
        '!Set the password of the user "app".\nthe user has the role care',
        '!Reinstate the identity "deputy"',
        'to "other".',
    ]
    for action, text in zip(actions, expected, strict=True):
        assert text in text_of(action) and action["approvers"] == ["officer"]
    assert "argon" not in json.dumps(actions)


def test_a_name_cannot_pass_for_another(office):
    names = {"app\u2060": r'"app\xe2\x81\xa0"', "\u0430pp": r'"\xd0\xb0pp"', "app ": '"app "'}
    office.do("root", "auth/role/add", name="reports")
    for name in names:
        office.do("root", "auth/user/add", name=name, options={"no_password": True})
        office.do("root", "auth/user/grant", user=name, role="reports")
    office.run("root", "role grant-permission reports read person/ --prefix")
    office.do("ann", "erasure/erase", subject="person/1\u200b/".encode(), reason="e\u0301\u2060\u3164")
    grant, erasure = office.pending()
    listed = office.strongroom("pending", "list", client="officer").stdout
    for text in text_of(grant), listed:
        assert all(f"for the user {shown}, which" in text for shown in names.values())
    assert r"person/1\xe2\x80\x8b/" in text_of(erasure) and "\u200b" not in listed
    assert erasure["reason"] == "e\u0301" + r"\xe2\x81\xa0\xe3\x85\xa4"


def test_a_long_chain_and_stale_declarations_are_reported(office):
    users = [{"name": f"user{i}", "roles": ["wide", "audit"]} for i in range(60)]
    office.declare(
        "root", access={"users": users, "roles": [{"name": "wide", "read": [f"person/{i:0100}/" for i in range(30)]}]}
    )
    [action] = office.pending("officer")
    assert action["eligibility"] == "ALLOWED" and len(action["effects"]) == len(
        office.run("root", "pending list")[0]["changes"]
    )
    assert "INCOMPLETE: `strongroom pending list` shows 31 more" in text_of(
        action
    ) and "permits reading the audit log" in text_of(action)
    office.run("root", "role add wide")
    [action] = office.pending("officer")
    assert action["eligibility"] == "ONLY_WAITS" and "have changed since the request" in text_of(action)
    with pytest.raises(Denied, match="DECLARATIONS_STALE"):
        office.do("officer", "policy/confirm", id=action["id"])


def test_pages(office):
    office.apply_policy({"approval.unapproved_erasures_per_day": 103})
    assert office.pending() == []
    office.request("ann", "release", 0)
    for number in range(100, 203):
        office.request("ann", "erasure", number)
    first = office.do("ann", "review/list-pending")
    second = office.do("ann", "review/list-pending", page_token=first["next_page_token"])
    last = office.do("ann", "review/list-pending", page_token=second["next_page_token"])  # the rest of the register
    assert last.keys() == {"header"}
    assert [base64.b64decode(action["subject"]) for action in first["actions"] + second["actions"]] == [
        b"person/%d/" % i for i in (0, *range(100, 203))
    ]
    for token in b"\x01", b"/", b"\x01person":
        with pytest.raises(Denied, match="PAGE_TOKEN"):
            office.do("ann", "review/list-pending", page_token=token)


def test_a_retry_on_another_node_has_no_second_effect(tmp_path):
    with Office(tmp_path, 3) as office:
        calls = []

        def do(who, path, **request):
            call = functools.partial(
                office.do, who, path, headers={"strongroom-request-id": uuid.uuid4().hex}, reason="r", **request
            )
            calls.append((call, call()))
            return calls[-1][1]

        hold = {"subject": b"person/1/", "case_name": "c"}
        do("pia", "policy/hold", allow_empty=True, **hold)
        for decision in "cancel", "confirm":
            do("officer", "policy/" + decision, id=do("pia", "policy/release-hold", **hold)["pending_id"])
            do("root", "erasure/erase", subject=b"person/2/")
            do("pia", "erasure/" + decision, subject=b"person/2/")
        for call, response in calls:
            assert {**call(node=1), "header": None} == {**response, "header": None}
            assert office.pending() == [] and "holds" not in office.do("ann", "policy/list-holds")
