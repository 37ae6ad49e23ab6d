# SPDX-License-Identifier: Apache-2.0
"""Tests compound indexes, times, and failed builds through the command, JSON, and the policy file."""

import http.client
import json

import pytest

from harness import messages as m
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.erasure.cluster import erase, put, send, start_with_subjects


@pytest.fixture
def node(one_node):
    one_node.pki.client("root")
    start_with_subjects(one_node)
    return one_node.nodes[0]


def run(node, line, code=0):
    done = node.cluster.strongroom(*line.split(), check=False)
    assert done.returncode == code, done.stderr
    return done.stdout + done.stderr


def post(node, method, request):
    connection = http.client.HTTPSConnection(
        "127.0.0.1", node.client_port, timeout=WAIT_TIMEOUT_S, context=node.cluster.tls_context(alpn=("http/1.1",))
    )
    try:
        connection.request("POST", f"/v3/strongroom/index/{method}", json.dumps(request))
        return json.load(connection.getresponse())
    finally:
        connection.close()


def test_an_invalid_path_is_rejected_with_its_position(node):
    for path, error in {
        "identifier.where(system='x').value": "at byte 1: expected $",
        "/identifier/0": "at byte 1: expected $",
        "$.identifier.where(system='x')": "at byte 19: expected . or [",
        "$..value": "at byte 3: expected a name",
        "$.a[0,1]": "at byte 6: expected ]",
        "$.a[?@.b!=1]": "at byte 9: expected ==",
    }.items():
        assert f"fields[1].paths[1]: {error}" in run(
            node, f"index create x --keys p/ --field $.a --field $.b --or {path}", 1
        )
    assert "unique_within: must be the start of keys" in run(
        node, "index create x --keys t/*/p --field $.a --unique-within u/*/", 1
    )
    for options in "", "--or $.a", "--field $.a" + " --or $.b" * 4, "--field $.a --time-field $.b " * 3:
        run(node, f"index create x --keys p/ {options}", 2)
    assert run(node, "index list --json") == ""


def test_json_creates_and_reads_a_compound_index(node):
    fields = [{"paths": ["$.code"]}, {"paths": ["$.at", "$.period.start"], "type": "TIME"}]
    assert "at byte 1" in post(node, "create", {"name": "x", "keys": "o/", "fields": [{"paths": ["code"]}]})["message"]
    assert "header" in post(node, "create", {"name": "x", "keys": "o/", "fields": fields})
    assert post(node, "list", {})["indexes"][0]["fields"] == fields
    put(node, b"o/1", b'{"code": "a", "at": "2026"}')
    put(node, b"o/2", b'{"code": "a", "period": {"start": "2025-12-31T23:30:00Z"}}')
    assert len(post(node, "find", {"index": "x", "values": ["a"]})["kvs"]) == 2
    assert len(post(node, "find", {"index": "x", "values": ["a"], "start": "2026-01-01"})["kvs"]) == 1
    # JavaScript writes undefined in an array as null, which must not widen the lookup.
    for mistake in (
        {"values": ["a", None]},
        {"values": [None]},
        {"values": []},
        {"values": ["a"], "start": "01/01/2026"},
    ):
        assert post(node, "find", {"index": "x", **mistake})["code"] == 3, mistake
    assert "not a time: index x rejects o/3" in run(node, 'put o/3 {"code":"a","at":"today"}', 2)


def test_a_policy_declares_an_index_that_is_unique_for_each_tenant(node, tmp_path):
    def apply(path, code):
        declared = {
            "name": "mrn",
            "keys": "tenant/*/*",
            "unique": True,
            "unique_within": "tenant/*/",
            "allow_empty": True,
            "fields": [{"paths": ["$.mrn", path]}, {"paths": ["$.issued"], "type": "time"}],
        }
        (tmp_path / "policy.yaml").write_text(f"{policy}\nindexes: {json.dumps([declared])}\n")
        return run(node, f"policy apply {tmp_path}/policy.yaml", code)

    policy = node.cluster.strongroom("policy", "show").stdout
    put(node, b"tenant/a/settings", b'{"name": "A"}')
    line = policy.count("\n") + 2
    assert f"policy.yaml:{line}: indexes[0].fields[0].paths[1]: at byte 4: expected . or [" in apply("$.a-b", 2)
    assert "fields $.mrn or $['a-b'], time $.issued in tenant/*/*, unique within each tenant/*/" in apply("$['a-b']", 0)
    wait_for(lambda: json.loads(run(node, "index list --json"))["state"] == "ready", "the build")
    for key, code in ("tenant/a/1", 0), ("tenant/b/1", 0), ("tenant/b/2", 4):
        run(node, f'put {key} {{"mrn":"1001","issued":"2026"}}', code)
    assert run(node, "find mrn 1001 2026-01 --prefix tenant/b/ --keys-only") == "tenant/b/1\n"
    assert len(run(node, "find mrn 1001").splitlines()) == 2


def test_a_policy_warns_of_allow_empty_for_an_index_that_exists(node, tmp_path):
    create = "index create x --keys p/ --field $.id"
    run(node, create)
    declared = {"name": "x", "keys": "p/", "allow_empty": True, "fields": [{"paths": ["$.id"]}]}
    path = tmp_path / "policy.yaml"
    path.write_text(f"{node.cluster.strongroom('policy', 'show').stdout}\nindexes: {json.dumps([declared])}\n")
    assert "indexes[0].allow_empty has no effect" in run(node, f"policy apply {path}")
    run(node, create + " --allow-empty")
    assert "no effect" not in run(node, f"policy apply {path}")


def test_an_empty_index_is_ready_with_a_notice(node):
    create = "index create x --keys p/ --unique --field $.identifier[*].valeu"
    put(node, b"p/1", b'{"identifier": [{"value": "1"}]}')
    assert "x is empty, because no record has a value" in run(node, create)
    assert "x is empty" in run(node, "index list") and ("index_empty", "x") in node.cluster.findings()
    assert run(node, create + " --allow-empty") == "x: ready, 0 records, 1 skipped\n"
    assert ("index_empty", "x") not in node.cluster.findings()

    assert "no record matches its keys" in run(node, "index create y --keys invoice/ --unique --field $.number")
    assert ("index_empty", "y") in node.cluster.findings()
    for key, code in ("invoice/1", 0), ("invoice/2", 4):
        run(node, f'put {key} {{"number":"1"}}', code)
    assert ("index_empty", "y") not in node.cluster.findings()


def test_a_repeated_build_cannot_fail_an_index_that_is_ready(node):
    """Either index can take the record, but both together exceed the limit on its entries."""
    for key in b"p/1", b"p/2":
        put(node, key, json.dumps({"n": list(range(3000))}).encode())
    create = "index create first --keys p/ --unique --field $.n[*]"
    run(node, create, 1)
    run(node, "del p/2")
    run(node, "index create second --keys p/ --unique --field $.n[*]")
    assert "too many values" in run(node, create, 1)
    assert run(node, "find second 7 --keys-only") == "p/1\n"


def test_a_build_lists_many_conflicts_only_to_readers_and_until_an_erasure(node):
    puts = [
        m.RequestOp(request_put=m.PutRequest(key=b"person/%03d/a" % i, value=b'{"n": %d}' % (i // 2)))
        for i in range(240)
    ]
    for part in puts[:120], puts[120:]:
        send(node, m.TxnRequest(success=part))
    put(node, b"person/000/b", b'{"n": 1,}')
    output = run(node, "index create x --keys person/*/ --field $.n --unique", 1)
    assert "121 conflicts, 100 listed" in output and "person/000/b has malformed" in output
    assert "person/197/a has the same value as person/196/a" in output
    assert "its subject may be hidden" in output
    erase(node.cluster, "person/002/")
    listed = json.loads(run(node, "index list --json"))
    assert (listed["conflict_count"], len(listed["conflicts"])) == (121, 99) and "person/003/" not in str(listed)
    assert listed["conflicts"][1] == {"cause": "duplicate", "key": "person/001/a", "duplicate_key": "person/000/a"}

    for line in "user add root --no-password", "user grant-role root root", "auth enable":
        node.cluster.strongroom(*line.split(), client="root")
    node.cluster.caller = "root"
    with node.channel() as channel:
        policy = m.PolicyGetResponse.FromString(
            channel.unary_unary("/strongroom.v1.Policy/Get")(b"", timeout=WAIT_TIMEOUT_S)
        )
    for (index,) in send(node, m.IndexListRequest()).indexes, policy.state.indexes:
        assert index.is_redacted and index.state == m.IndexStatus.FAILED
        assert not index.conflicts and not index.conflict_count and not index.failure
