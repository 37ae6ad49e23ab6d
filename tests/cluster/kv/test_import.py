# SPDX-License-Identifier: Apache-2.0
"""Tests the import from other systems: documents with templates for their keys, and the origins of versions."""

import json

import pytest

from harness import messages as m
from harness.auth.protected import ProtectedCluster
from harness.command import Command, sr as sr
from harness.erasure.cluster import (
    deployment as deployment,
    erase,
    put,
    rejection,
    restore_new_cluster,
    start_with_subjects,
)
from harness.runbook import Runbook, blocks

BY_PATIENT = [
    f"--key-template=person/{{$.{field}.reference#Patient/}}/{{$.resourceType}}/{{$.id}}"
    for field in ("subject", "patient")
]
PLAN = "person/1/plan"
PLANS = [
    {"key": PLAN, "value": value, "time": f"{year}-03-01T10:00:00Z", "author": "old", "on_behalf_of": nurse}
    for value, year, nurse in [("rest", 2001, "ames"), ("walk", 2003, "bird"), ("swim", 2005, "cole")]
]
ORIGINS = [{name: plan[name] for name in ("time", "author", "on_behalf_of")} for plan in PLANS]


def write(path, lines):
    path.write_text("".join(f"{line if isinstance(line, str) else json.dumps(line)}\n" for line in lines))
    return path


def resource(name, reference="Patient/1", **fields):
    return {"resourceType": "Observation", "id": name, "subject": {"reference": reference}, **fields}


def all_keys(sr):
    return set(sr("get", "", "--prefix", "--keys-only").decode().split())


def origins(sr, key=PLAN):
    return [version.get("origin") for version in sr.json("history", key, "--oldest-first")]


def test_documents_are_stored_as_they_are(sr, tmp_path):
    claim = '{"resourceType": "Claim", "id": 7, "patient": {"reference": "Patient/b"}, "total": 1.50, "type": "x"}'
    lines = [*(resource(str(number), "Patient/a") for number in range(300)), claim, claim]
    assert sr.json("import", write(tmp_path / "in", lines), *BY_PATIENT) == [{"imported": 301, "skipped": 1}]
    assert sr("get", "person/b/Claim/7").decode() == claim
    assert len(sr.json("list", "person/a/Observation/")) == 300


@pytest.mark.parametrize(
    "line, error",
    [
        (resource("2", "Group/1"), "no --key-template"),
        (resource("2", "Patient/1/_history/2"), "has a slash"),
        (resource("../2"), "has a slash"),
        (resource("2", "Patient/"), "is empty"),
        (resource(["2"]), "neither a string"),
        (resource("1", status="other"), "it has the key of line 1"),
        ('{"id": "2", "id": "3"}', "ambiguous"),
        ("[]", "not a JSON object"),
    ],
)
def test_a_doubtful_document_stops_the_import_before_any_write(sr, tmp_path, line, error):
    text = sr.fails(2, "import", write(tmp_path / "in", [resource("1"), line]), *BY_PATIENT)
    assert "line 2: " in text and error in text
    sr.fails(3, "get", "person/1/Observation/1")


def test_a_repeated_import_keeps_corrections(sr, tmp_path):
    lines = [resource(str(number), "Patient/again") for number in range(400)]
    sr("import", write(tmp_path / "in", lines[:200]), *BY_PATIENT)
    corrected = "person/again/Observation/150"
    sr("put", corrected, "corrected")
    done = sr.run(["import", write(tmp_path / "in", lines), *BY_PATIENT, "--json"], 1, b"", {})
    assert json.loads(done.stdout.splitlines()[0]) == {"imported": 200, "skipped": 200}
    assert f"line 151: {corrected} has another value".encode() in done.stderr and b"--replace" in done.stderr
    records = sr.json("list", "person/again/")
    assert len(records) == 400 and [one["value"] for one in records if one["version"] > 1] == ["corrected"]
    sr("import", tmp_path / "in", *BY_PATIENT, "--replace")
    assert json.loads(sr("get", corrected)) == lines[150]
    assert sr.json("import", tmp_path / "in", *BY_PATIENT) == [{"imported": 0, "skipped": 400}]


def test_a_rejection_names_its_first_line(one_node, tmp_path):
    one_node.nodes[0].grace_period_ms = 0
    start_with_subjects(one_node)
    sr = Command(one_node)
    sr("put", "person/gone/Patient", "{}")
    erase(one_node, "person/gone/")
    lines = [
        resource(str(number), "Patient/gone" if number in (299, 310, 500) else "Patient/1") for number in range(600)
    ]
    for options in [], ["--replace"]:
        error = sr.fails(1, "import", write(tmp_path / "in", lines), *BY_PATIENT, *options)
        assert f"{tmp_path / 'in'}: line 300: " in error and "erased" in error
    sr("get", "person/1/Observation/298")
    lines = [PLANS[0], "", {**PLANS[0], "key": "person/gone/plan"}]
    assert "line 3: " in sr.fails(1, "import", write(tmp_path / "in", lines), "--keep-origin")


def test_an_export_carries_origins_to_its_import(sr, tmp_path):
    sr("import", write(tmp_path / "in", [{**PLANS[0], "key": f"moved/{name}"} for name in "bd"]), "--keep-origin")
    sr("txn", "put", "moved/a", "plain", "put", "moved/c", "plain")
    sr("blob", "put", "moved/e", stdin=b"scan")
    header, *lines = map(json.loads, sr("export", "moved/").replace(b'"moved/', b'"arrived/').splitlines())
    assert [line.get("origin") for line in lines[:4]] == [None, ORIGINS[0], None, ORIGINS[0]]
    assert header["origin"].keys() > ORIGINS[0].keys()
    assert ORIGINS[0] in [line.get("origin") for line in sr.json("changes", "moved/")]

    assert "add --keep-origin" in sr.fails(2, "import", write(tmp_path / "in", [header, *lines]))
    assert "truncated" in sr.fails(2, "import", write(tmp_path / "cut", [header, *lines[:2]]), "--keep-origin")
    sr("import", tmp_path / "cut", "--keep-origin", "--partial")
    assert sr.json("import", tmp_path / "in", "--keep-origin", "--resume") == [{"imported": 4, "skipped": 1}]
    assert [origins(sr, f"arrived/{name}") for name in "bcd"] == [ORIGINS[:1], [None], ORIGINS[:1]]
    assert sr("blob", "get", "arrived/e") == b"scan"
    sr("import", tmp_path / "in", "--ignore-field", "origin")
    assert origins(sr, "arrived/b") == [ORIGINS[0], None]


def test_invalid_options_are_rejected(sr):
    for options in (
        "--key-template=constant",
        "--key-template={$.id",
        "--key-template={id}",
        "--key-template={$.id} --keep-origin",
        "--key-template={$.id} --origin-author=$.a",
        "--origin-time=$.t",
        "--resume",
        "--replace",
        "--key-template={$.id} --origin-time=$.t --replace",
    ):
        sr.fails(2, "import", "-", *options.split())


def test_the_guide_loads_a_bulk_export(sr, tmp_path):
    types = ["Encounter", "Condition", "Procedure", "Immunization", "AllergyIntolerance", "Claim"]
    for number, kind in enumerate(types):
        patient = {"subject" if number < 3 else "patient": {"reference": "Patient/7"}}
        write(tmp_path / f"{kind}.ndjson", [{"resourceType": kind, "id": "1", **patient}])
    write(tmp_path / "Organization.ndjson", [{"resourceType": "Organization", "id": "1"}])
    [commands] = blocks("import")
    of_other_tests = all_keys(sr)
    Runbook(sr.cluster, "import", None, EXPORT=tmp_path).shell('cd "$EXPORT"\n' + commands)
    assert all_keys(sr) - of_other_tests == {"directory/Organization/1", *(f"person/7/{kind}/1" for kind in types)}


def test_versions_keep_their_order_and_are_imported_once(sr, tmp_path):
    assert "--keep-origin" in sr.fails(2, "import", write(tmp_path / "in", PLANS))
    for lines, error in [
        (PLANS[::-1], "not later"),
        ([PLANS[0], {**PLANS[1], "time": "2999-01-01T00:00:00Z"}], "in the future"),
        ([PLANS[0], {"key": "other", "value": "v"}], "needs a time"),
        ([PLANS[0], {**PLANS[1], "author": "a\nb"}], "author: must be"),
    ]:
        assert error in sr.fails(2, "import", write(tmp_path / "in", lines), "--keep-origin")
    sr("import", write(tmp_path / "in", PLANS[:2]), "--keep-origin")
    assert "--resume" in sr.fails(1, "import", write(tmp_path / "in", PLANS), "--keep-origin")
    assert sr.json("import", tmp_path / "in", "--keep-origin", "--resume") == [{"imported": 1, "skipped": 2}]
    assert origins(sr) == ORIGINS and b"2005-03-01T10:00:00Z" in sr("history", PLAN)

    # The history of one cluster can move to another. A version that was not imported gets its first origin then.
    sr("put", PLAN, "run")
    assert sr.json("import", tmp_path / "in", "--keep-origin", "--resume") == [{"imported": 0, "skipped": 3}]
    history = sr("history", PLAN, "--values", "--oldest-first", "--json")
    sr("import", "-", "--keep-origin", stdin=history.replace(PLAN.encode(), b"copy"))
    assert origins(sr) == [*ORIGINS, None] and origins(sr, "copy")[:3] == ORIGINS
    assert origins(sr, "copy")[3]["time"] == sr.json("history", PLAN)[0]["time"]

    document = resource("9", "Patient/9", meta={"lastUpdated": "2019-03-01T11:00:00.123456+01:00"}, by="dr-jones")
    paths = "--origin-time=$.meta.lastUpdated", "--origin-author=$.by"
    assert "no line has" in sr.fails(
        2, "import", write(tmp_path / "in", [document]), *BY_PATIENT, paths[0], paths[1] + "x"
    )
    sr("import", write(tmp_path / "in", [document]), *BY_PATIENT, *paths)
    assert origins(sr, "person/9/Observation/9") == [{"time": "2019-03-01T10:00:00.123Z", "author": "dr-jones"}]


def test_a_resumed_import_skips_only_what_the_history_has(sr, tmp_path):
    versions = [{"key": "long", "value": str(year), "time": f"{year}-03-01T10:00:00Z"} for year in range(1980, 2020, 2)]
    sr("import", write(tmp_path / "in", versions), "--keep-origin")
    for present in versions, versions[-1:]:
        counts = sr.json("import", write(tmp_path / "in", present), "--keep-origin", "--resume")
        assert counts == [{"imported": 0, "skipped": len(present)}]
    sr("put", "written", "now")
    for missing in (
        {**versions[0], "time": "1970-03-01T10:00:00Z"},
        {**versions[10], "time": "2001-03-01T10:00:00Z"},
        {**versions[-1], "value": "corrected"},
        {**versions[0], "key": "written"},
    ):
        error = sr.fails(1, "import", write(tmp_path / "in", [missing]), "--keep-origin", "--resume")
        assert missing["key"] + " may be missing" in error


def test_the_cluster_checks_an_origin(sr):
    node = sr.nodes[0]
    put(node, b"checked", b"v")
    for fields in {"time_ms": 0}, {"time_ms": 1 << 60}, {"time_ms": 1, "purpose": "\n"}:
        assert "needs a time" in rejection(node, m.PutRequest(key=b"unwritten", origin=fields))
    old = m.PutRequest(key=b"checked", origin={"time_ms": 1})
    assert "at that time or later" in rejection(node, old)
    sr("del", "checked")
    assert "at that time or later" in rejection(node, m.TxnRequest(success=[m.RequestOp(request_put=old)]))


def test_an_origin_needs_its_role_and_starts_the_retention(tmp_path):
    cluster = ProtectedCluster(tmp_path)
    cluster.storage["retention"] = [{"keys": "person/*/", "period": "8y"}]
    cluster.nodes[0].write_config()
    try:
        cluster.start()
        cluster.run("app", "put person/2/plan current")
        path = write(tmp_path / "in", [*PLANS, {**PLANS[0], "key": "person/2/letter"}])
        assert "import-history" in cluster.error("app", f"import {path} --keep-origin")
        cluster.run("root", "role add import-history")
        cluster.agree("user grant-role app import-history")
        cluster.agree("user grant-role rota import-history")
        assert "permission denied" in cluster.error("rota", f"import {path} --keep-origin")
        cluster.run("app", f"import {path} --keep-origin")

        # Neither an old letter nor an old version of the plan makes the current patient due.
        write(path, [{**PLANS[0], "key": "person/2/plan"}])
        assert "at that time or later" in cluster.error("app", f"import {path} --keep-origin")
        assert cluster.strongroom("erase", "due", client="root").stdout == "person/1/\t2005-03-01T10:00:00Z\n"

        now = cluster.run("app", "history person/2/plan")[0]["time"][:19]
        versions = cluster.run("app", f"history {PLAN}")
        assert all(one["author"] == "app" and one["time"][:19] >= now for one in versions)
        exported = cluster.strongroom("export", "--subject", "person/1/", "--no-audit", client="app").stdout
        assert [json.loads(line).get("origin") for line in exported.splitlines()][:-1] == ORIGINS[::-1]
        entries = cluster.run("root", "audit search --operation put,txn")
        entries = [entry for entry in entries if entry["outcome"] == "ok" and "origins" in entry["detail"]]
        assert len(entries) == 3 and all(one["time"][:19] >= now for one in entries)

        # The review of an erasure counts from the same time.
        cluster.strongroom("erase", "person/1/", "--reason", "due", "--yes", client="root")
        review = cluster.strongroom("pending", "list", client="root").stdout
        assert "person/1/" in review and "NOT EXPIRED" not in review, review
    finally:
        cluster.close()


def test_origins_survive_a_restart_and_a_restore(deployment, tmp_path):
    cluster, node = deployment.cluster, deployment.nodes[0]
    cluster.nodes = [node]
    start_with_subjects(cluster)
    sr = Command(cluster)
    deployment.wait_backed_up()
    sr("import", write(tmp_path / "in", PLANS), "--keep-origin")
    deployment.wait_backed_up()
    node.stop()
    node.start()
    cluster.wait_ready()
    assert origins(sr) == ORIGINS
    assert restore_new_cluster(deployment).returncode == 0
    deployment.start()
    assert origins(Command(deployment.cluster)) == ORIGINS


def test_an_origin_needs_feature_level_2(one_node, tmp_path):
    node = one_node.nodes[0]
    node.max_feature_level = 1
    node.write_config()
    one_node.start()
    assert "feature level" in rejection(node, m.PutRequest(key=b"a", origin={"time_ms": 1}))
    assert "feature level" in Command(one_node).fails(1, "import", write(tmp_path / "in", PLANS), "--keep-origin")
