# SPDX-License-Identifier: Apache-2.0
"""Tests that a star means the same in every setting, and that a rule which could match nothing is rejected."""

import contextlib
import json

import pytest

from harness.auth.protected import ProtectedCluster
from harness.cluster import wait_for
from harness.identity.levels import send
from harness.peer.join import text
from harness.policy import parse

PEOPLE, KEY, OTHER = "tenant/*/person/", "tenant/1/person/7/notes", "tenant/1/rota/monday"


@pytest.fixture
def cluster(tmp_path):
    with contextlib.closing(ProtectedCluster(tmp_path)) as cluster:
        cluster.start()
        yield cluster


def request(cluster, **sections):
    """Applies the current policy with these settings, and returns the completed command."""
    policy = parse(cluster.strongroom("policy", "show", client="root").stdout)
    for name, section in sections.items():
        policy[name] = {**policy.get(name, {}), **section} if isinstance(section, dict) else section
    (cluster.dir / "next.yaml").write_text(json.dumps(policy))
    return cluster.strongroom("policy", "apply", cluster.dir / "next.yaml", "--json", client="root", check=False)


def apply(cluster, **sections):
    done = request(cluster, **sections)
    assert done.returncode == 0, done.stderr
    if pending := json.loads(done.stdout.splitlines()[0]).get("pending_id"):
        cluster.run("officer", f"pending confirm {pending}")


def care(**lists):
    return {"roles": [{"name": "care", **lists}]}


def is_permitted(cluster, line):
    return cluster.strongroom(*line.split(), client="app", check=False).returncode == 0


def test_reads_below_a_star_are_audited_and_protected(cluster):
    apply(cluster, audit={"read_prefixes": ["person/", "notes/", PEOPLE]}, access=care(readwrite=["tenant/"]))
    for key in KEY, OTHER:
        cluster.run("app", f"put {key} text")
    for name, keys in ("one", KEY), ("tenant", "tenant/1/ --prefix"), ("all", "tenant/ --prefix"), ("other", OTHER):
        cluster.run("app", f"get {keys} --on-behalf-of {name}")
    cluster.run("app", "get tenant/1/rota/ --prefix --on-behalf-of other")
    cluster.run("app", f"get {KEY} --on-behalf-of last")

    def readers():
        return [entry.get("on_behalf_of") for entry in cluster.run("root", "audit search --operation range")]

    wait_for(lambda: "last" in readers(), "the last entry")
    assert [name for name in readers() if name] == ["one", "tenant", "all", "last"]
    assert "permission denied" in cluster.error("root", f"get {KEY}")

    def gaps(key):
        done = cluster.strongroom("audit", "search", "--key", key, client="root", check=False)
        return "were not audited" in done.stdout + done.stderr

    assert gaps(OTHER) and not gaps(KEY)
    apply(cluster, audit={"retention": "3000d"})  # the earlier period is now known only from this entry
    assert gaps(OTHER) and not gaps(KEY)


def test_grants_and_restrictions_match_a_star(cluster):
    apply(cluster, access=care(readwrite=[PEOPLE], read=["tenant/*/rota/"], require_attribution=[PEOPLE]))
    stated = "--on-behalf-of nurse --purpose care"
    assert is_permitted(cluster, f"put {KEY} text {stated}")
    assert is_permitted(cluster, f"get tenant/1/person/ --prefix {stated}")
    assert is_permitted(cluster, "get tenant/1/rota/ --prefix")
    assert "purpose" in cluster.error("app", f"get {KEY}")
    assert not is_permitted(cluster, f"put {OTHER} text {stated}")
    assert not is_permitted(cluster, f"get tenant/ --prefix {stated}")
    assert {"access": "readwrite", "range": "pattern", "key": PEOPLE} in cluster.run("root", "role get care")

    apply(cluster, access=care(read=[PEOPLE]))
    assert cluster.run("root", "role get care") == [{"access": "read", "range": "pattern", "key": PEOPLE}]
    assert is_permitted(cluster, f"get {KEY}") and not is_permitted(cluster, f"put {KEY} text")


def test_an_entry_that_is_not_the_pattern_it_seems_is_rejected(cluster):
    for sections, expected in (
        ({"audit": {"read_prefixes": ["person/*"]}}, "audit.read_prefixes[0]: a star must be a whole segment"),
        ({"audit": {"read_prefixes": ["tenant/{org}/"]}}, "only a grant can have a claim"),
        ({"access": care(require_attribution=["tenant/{org}/"])}, "require_attribution[0]: only a grant"),
        ({"access": care(read=["tenant/{org}"])}, "a claim must be a whole segment"),
        ({"erasure": {"subjects": ["person/*/", "tenant/{org}/*/"]}}, "erasure.subjects[1]: only a grant"),
        ({"storage": {"retention": [{"keys": "tenant/{org}/", "period": "1d"}]}}, "storage.retention[0]: only a"),
        ({"indexes": [{"name": "a", "keys": "person/*/{type}", "fields": [{"paths": ["$.a"]}]}]}, "indexes[0]: only a"),
    ):
        done = request(cluster, **sections)
        assert done.returncode != 0 and expected in done.stderr, done.stderr
    for line, expected in (
        ("role require-attribution care person/*", "a pattern needs --prefix"),
        ("role require-attribution care person/* --prefix", "a prefix needs no star at its end"),
        ("role require-attribution care person/", "add --prefix"),
        ("role grant-permission care read tenant/{org}/", "a pattern needs --prefix"),
        ("index create nhs --keys tenant/{org}/person/*/Patient --field $.nhs --unique", "keys: only a grant"),
        ("index create nhs --keys person/*/{type} --field $.nhs --unique", "keys: only a grant"),
        ("export --keys tenant/{org}/", "--keys: only a grant"),
    ):
        assert expected in cluster.error("root", line)


def test_a_client_that_does_not_know_patterns_cannot_store_a_literal_star(one_node):
    one_node.start()
    settings = (b"audit.enabled", b"true"), (b"audit.read_prefixes[0]", PEOPLE.encode())
    packed = b"".join(text(1, text(1, path) + text(2, value)) for path, value in settings)
    assert "needs the setting `notation: patterns`" in send(one_node.nodes[0], "Policy/Apply", packed)


def test_the_api_rejects_a_claim_outside_a_grant(one_node):
    one_node.start()
    [node] = one_node.nodes
    subjects = text(1, text(1, b"erasure.subjects[0]") + text(2, b"tenant/{org}/*/"))
    assert "only a grant can have a claim" in send(node, "Policy/Apply", subjects)
    for method in "History/Export", "History/Changes":
        assert send(node, method, text(1, b"t") + text(2, b"u") + text(3, b"tenant/*/")) == "ok"
        assert "not a key pattern" in send(node, method, text(1, b"t") + text(2, b"u") + text(3, b"tenant/{org}/"))


def test_an_initial_policy_has_no_claim_outside_a_grant(one_node):
    [node] = one_node.nodes
    node.subjects = ["tenant/{org}/*/"]
    node.write_config()
    failed = node.run_once()
    assert failed.returncode != 0 and "erasure.subjects[0]: only a grant" in failed.stderr
