# SPDX-License-Identifier: Apache-2.0
"""Tests the programs in client/examples."""

import concurrent.futures
import contextlib
import json
import signal
import time
import urllib.error
import urllib.request

import pytest

from harness.cluster import BUILD, LONG_TIMEOUT_S, STRONGROOM, wait_for
from harness.dev_node import dev_node, run, running

EXAMPLES = BUILD / "client" / "examples"
NOTE = {"carer": "Bo", "text": "Ate well.\nÇa va."}


@pytest.fixture(scope="module")
def env(tmp_path_factory):
    with dev_node(tmp_path_factory.mktemp("dev"), 0, "--subjects=care/*/", "--audit",
                  limit_s=LONG_TIMEOUT_S) as (_, info):
        yield info["environment"]


@contextlib.contextmanager
def care_service(env):
    with running(EXAMPLES / "care-service", "0", env=env) as process:
        yield process.stdout.readline().strip() + "/people"
        process.terminate()
        assert process.wait() == 0


@pytest.fixture
def people(env):
    with care_service(env) as url:
        yield url


def http_request(url, method="GET", body=None):
    data = body if isinstance(body, bytes) else body and json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"X-User": "bo"}, method=method)
    try:
        with urllib.request.urlopen(request) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as rejection:
        return rejection.code, json.load(rejection)


def at_once(url, method, count):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        return list(pool.map(lambda i: http_request(url, method, {**NOTE, "carer": str(i)}), range(count)))


def next_event(stream):
    fields = {}
    while "data" not in fields:
        line = stream.readline().decode()
        assert line, "the events have ended"
        name, _, fields[name] = line.strip().partition(": ")
    return fields


def test_notes_of_many_carers_are_all_kept(people):
    responses = at_once(f"{people}/ada/notes", "POST", 24)
    http_request(f"{people}/adam/notes", "POST", NOTE)
    notes = http_request(f"{people}/ada")[1]["notes"]
    assert [note["number"] for note in notes] == list(range(1, 25))
    for note in notes:
        assert responses[int(note["carer"])] == (201, {"number": note["number"]})


def test_of_carers_who_edit_at_once_one_wins(people):
    for version in (1, 2):
        codes = [code for code, _ in at_once(f"{people}/bea/plan/{version}", "PUT", 8)]
        assert sorted(codes) == [201] + 7 * [409]
        plan = http_request(f"{people}/bea")[1]["plan"]
        assert (plan["number"], plan["carer"]) == (version, str(codes.index(201)))
    assert http_request(f"{people}/bea/plan/4", "PUT", NOTE)[0] == 409


def test_the_past_is_readable_after_a_compaction(people, env):
    records = []
    for version in (1, 2):
        http_request(f"{people}/cy/notes", "POST", NOTE)
        http_request(f"{people}/cy/plan/{version}", "PUT", NOTE)
        records.append(http_request(f"{people}/cy")[1])
        versions = http_request(f"{people}/cy/plan")[1]
        wait_for(lambda: time.time() * 1000 > versions[0]["at"] + 100, "a later commit time")
    then, now = records
    assert (len(then["notes"]), len(now["notes"])) == (1, 2)
    assert [version["number"] for version in versions] == [2, 1]
    assert http_request(f"{people}/cy?at={versions[1]['at']}") == (200, then)
    run("etcdctl", "compact", str(now["revision"]), env=env)
    assert http_request(f"{people}/cy?at={versions[1]['at']}") == (200, then)
    assert http_request(f"{people}/cy") == (200, now)
    with urllib.request.urlopen(f"{people}/cy/changes?after=1") as changes:
        assert next_event(changes)["event"] == "compacted"


def test_a_compacted_past_without_retention_is_gone(tmp_path):
    with dev_node(tmp_path, 0, limit_s=LONG_TIMEOUT_S) as (_, info), care_service(info["environment"]) as people:
        http_request(f"{people}/cy/notes", "POST", NOTE)
        run("etcdctl", "compact", str(http_request(f"{people}/cy")[1]["revision"]), env=info["environment"])
        assert http_request(f"{people}/cy?at=1000")[0] == 410


def test_changes_are_pushed_and_go_on_at_another_instance(people, env):
    path = f"dee/changes?after={http_request(f'{people}/dee')[1]['revision']}"
    with care_service(env) as other:
        changes = urllib.request.urlopen(f"{other}/{path}")
        http_request(f"{people}/dee/notes", "POST", NOTE)
        first = next_event(changes)
        assert json.loads(first["data"])["text"] == NOTE["text"]
    changes.close()
    http_request(f"{people}/dee/plan/1", "PUT", {**NOTE, "text": 10000 * "x"})
    again = urllib.request.Request(f"{people}/{path}", headers={"Last-Event-ID": first["id"]})
    with urllib.request.urlopen(again) as changes:
        assert json.loads(next_event(changes)["data"]) == http_request(f"{people}/dee")[1]["plan"]


def test_a_person_is_found_by_number_until_erased(people, env):
    search, letter = people.replace("/people", "/search"), bytes(range(256)) * 16000
    assert http_request(f"{people}/flo/letters/scan-1", "PUT", letter)[0] == 201
    with urllib.request.urlopen(f"{people}/flo/letters/scan-1") as response:
        assert response.read() == letter
    run(STRONGROOM, *"index create care-number --keys care/ --field number --unique".split(), env=env)
    for number in (b"111", b"943"):
        assert http_request(f"{people}/flo/number", "PUT", number)[0] == 200
    assert [http_request(search, "POST", number)[1]["people"] for number in (b"111", b"943")] == [[], ["flo"]]
    assert [http_request(f"{people}/gus/number", "PUT", number)[0] for number in (b"943", b"x")] == [409, 400]
    assert http_request(f"{people}/flo", "DELETE")[0] == 202
    assert http_request(search, "POST", b"943")[1]["people"] == []
    assert http_request(f"{people}/flo/letters/scan-1")[0] == 404
    found = run(STRONGROOM, "audit", "search", "--prefix", "care/flo/", "--writes", "-o", "json", env=env).stdout
    assert {json.loads(line)["on_behalf_of"] for line in found.splitlines()} == {"bo"}


def test_bad_requests_change_nothing(people):
    before = http_request(f"{people}/eve")
    for path, method, body, code in (
            ("eve/notes", "POST", None, 400), ("eve/notes", "POST", {"carer": "Bo"}, 400),
            ("eve/notes", "POST", {**NOTE, "at": 1}, 400), ("eve/plan/0", "PUT", NOTE, 404),
            ("eve/notes", "POST", {**NOTE, "text": 70000 * "x"}, 413), ("eve?at=noon", "GET", None, 400),
            (65 * "e" + "/notes", "POST", NOTE, 404), ("eve/changes?after=-1", "GET", None, 400)):
        assert http_request(f"{people}/{path}", method, body)[0] == code, path
    assert http_request(f"{people}/eve") == before


def test_a_paused_leader_is_replaced_and_fenced(env):
    def until(process, word):
        """Returns the last word of the next line that contains the given word."""
        return next(line for line in process.stdout if word in line).split()[-1]

    with running(EXAMPLES / "election", "a", env=env) as a:
        first = int(until(a, "leads"))
        until(a, "round")
        a.send_signal(signal.SIGSTOP)
        with running(EXAMPLES / "election", "b", env=env) as b:
            second = int(until(b, "leads"))
            taken_over = int(until(b, "round"))
            a.send_signal(signal.SIGCONT)
            for line in iter(a.stdout.readline, "a waits\n"):
                assert int(line.split()[-1]) < taken_over
            b.terminate()
            assert b.wait() == 0
        assert first < second < int(until(a, "leads"))


def test_bulk_import(env, tmp_path):
    records = [(f"bulk/{i:04}", f"value\t{i}") for i in range(2500)]
    (tmp_path / "file").write_text("\n".join(map("\t".join, records)))
    done = run(EXAMPLES / "bulk-import", tmp_path / "file", env=env)
    assert (done.stdout, done.stderr) == ("2500 records imported\n", "1000 so far\n2000 so far\n")
    stored = run("etcdctl", "get", "--prefix", "bulk/", env=env).stdout.splitlines()
    assert list(zip(stored[::2], stored[1::2])) == records


@pytest.mark.parametrize("line", ["missing tab", "\tno key", pytest.param(40000 * "k" + "\tv", id="long key")])
def test_bulk_import_names_a_bad_line(env, line):
    done = run(EXAMPLES / "bulk-import", "/dev/stdin", input=f"good\t1\n{line}\n", env=env, code=1)
    assert "line 2: " in done.stderr and done.stdout == "1 records imported\n"
