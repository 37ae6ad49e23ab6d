# SPDX-License-Identifier: Apache-2.0
"""Tests the commands `strongroom get`, `put`, `del`, `list`, `txn`, `watch`, `lease`, `export`, and `import`."""

import json
import os
import re
import subprocess
import time

import pytest

from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, free_port, wait_for
from harness.command import (
    Command,
    next_line,
    sr as sr,
)

ALL_BYTES = bytes(range(256))


def lines_of(records):
    return "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in records).encode()


def test_a_pipe_gets_only_the_value(sr, tmp_path):
    [first] = sr.json("put", "one", "blue")
    assert sr("get", "one") == b"blue" and sr.cluster.get("one") == "blue"
    sr("put", "one", stdin=ALL_BYTES)
    for words in (
        ["put", "one"],
        ["blob", "put", "one"],
        ["put", "one", "v", "--on-behalf-of", ""],
        ["find", "n", "1", "--prefix", ""],
    ):  # unset variables
        assert "empty" in sr.fails(2, *words, stdin=b"")
    assert sr("get", "one") == ALL_BYTES
    (tmp_path / "empty").touch()
    sr("put", "one", "--file", tmp_path / "empty", stdin=b"not this")
    assert sr("get", "one", "--stale") == b""
    assert sr.json("get", "one", "--revision", str(first["revision"])) == [
        {
            "key": "one",
            "value": "blue",
            "version": 1,
            "create_revision": first["revision"],
            "mod_revision": first["revision"],
        }
    ]
    assert sr.json("del", "one")[0]["deleted"] == 1
    assert "key not found" in sr.fails(3, "get", "one")
    assert json.loads(sr.run(["get", "one", "--json"], 3, b"", {}).stderr)["exit_code"] == 3


def test_ranges(sr):
    sr("import", "-", stdin=lines_of([("z/a", "1\t\n"), ("z/b", "2"), ("z/c", "3"), ("z0", "4")]))
    assert sr("list", "z/") == b"z/a\t1\\t\\n\nz/b\t2\nz/c\t3\n"
    assert sr("list", "z/", "--limit", "2", "--keys-only") == b"z/a\nz/b\n"
    assert sr("get", "z/", "--prefix") == sr("list", "z/")
    assert sr("list", "z/b", "--end", "z/c") == b"z/b\t2\n"
    assert sr("list", "z/c", "--from-key", "--count") == b"2\n"
    assert sr.json("del", "z/", "--prefix")[0]["deleted"] == 3
    assert sr("list", "z/") == b"" and sr("list").endswith(b"z0\t4\n")


def test_deleting_many_records_needs_confirmation(sr):
    sr("import", "-", stdin=lines_of((f"many/{i}", "") for i in range(101)))
    assert "101 records" in sr.fails(2, "del", "many/", "--prefix")
    assert "101 records" in sr.fails(2, "del", "many/", "--end", "many0")
    for typed, code, left in (("\n", 1, b"101\n"), ("y\n", 0, b"89\n")):
        with sr.terminal("del", "many/1", "--prefix") as terminal:
            terminal.expect("Delete 12 records?")
            terminal.type(typed)
            terminal.finish(code)
        assert sr("list", "many/", "--count") == left
    sr("import", "-", stdin=lines_of((f"many/{i}", "") for i in range(101)))
    assert sr.json("del", "many/", "--prefix", "--yes")[0]["deleted"] == 101


def test_durations_have_units(sr):
    for text, seconds in (("90", 90), ("90s", 90), ("15m", 900), ("1h", 3600), ("7d", 604800)):
        assert sr.json("lease", "grant", text)[0]["ttl_seconds"] == seconds


def test_enabling_authentication_explains_how_to_create_root(sr):
    assert "strongroom user add root" in sr.fails(1, "auth", "enable")


def test_a_terminal_gets_a_table(sr):
    sr("txn", "put", "t/日本", "a", "put", "t/longer", "b" * 500)
    plain = sr.shown("list", "t/", NO_COLOR="1")
    assert [line[:11] for line in plain.replace("日本", "wide").splitlines()] == [
        "KEY       V",
        "t/longer  1",
        "t/wide    1",
    ]
    assert "... (500 bytes)" in plain
    colored = sr.shown("list", "t/")
    assert colored != plain == re.sub(r"\x1b\[\d+m", "", colored) == sr.shown("list", "t/", TERM="dumb")


def test_control_characters_are_escaped_for_a_terminal(sr):
    lease = sr("lease", "grant", "600").strip()
    key = "evil\x9b\u202e"
    [put] = sr.json("put", key, "--lease", lease, stdin=ALL_BYTES + key.encode())
    for words in (
        ["get", key],
        ["list", key],
        ["txn", "get", key],
        ["export", key],
        ["lease", "get", lease],
        ["watch", key, "--limit", "1", "--revision", str(put["revision"])],
    ):
        for form in ("text", "json"):
            shown = re.sub(r"\r +\r", "", sr.shown(*words, "-o", form, NO_COLOR="1"))
            assert "evil" in shown and re.fullmatch(r"[ -~\n\t]*", shown), words


def test_txn(sr):
    words = "if version bed = 0 then put bed else else get bed".split()
    assert sr(*["txn", *words]).startswith(b"succeeded")
    [response] = sr.json("txn", *words, code=4)
    assert not response["succeeded"] and response["responses"][0]["records"][0]["value"] == "else"
    script = (
        b"if value bed != x\nif version bed < 2 if mod_revision bed > 1 if lease bed = 0\n"
        b'put "a bed" "\\u0000\\n" del-prefix be'
    )
    assert sr.json("txn", stdin=script)[0]["responses"] == [
        {"operation": "put"},
        {"operation": "del-prefix", "deleted": 1},
    ]
    assert sr("get", "a bed") == b"\0\n"


def test_only_the_cluster_limits_the_operations_of_a_txn(one_node):
    one_node.start()
    sr = Command(one_node)

    def script(count):
        return " ".join(
            [
                *(f"if version k{i} = 0" for i in range(count)),
                "then",
                *(f"put k{i} {i}" for i in range(count)),
                "else",
                *(f"get k{i}" for i in range(count)),
            ]
        ).encode()

    assert "client.max_txn_ops" in sr.fails(2, "txn", stdin=script(129))
    one_node.apply_policy({"client.max_txn_ops": 4096})
    assert sr.json("txn", stdin=script(4096))[0]["responses"] == [{"operation": "put"}] * 4096
    [reads] = sr.json("txn", stdin=script(4096), code=4)
    assert [response["records"][0]["value"] for response in reads["responses"]] == [str(i) for i in range(4096)]
    assert "too many operations" in sr.fails(2, "txn", stdin=script(4097))
    assert "words" in sr.fails(2, "txn", stdin=script(5000))


@pytest.mark.parametrize(
    "words, message",
    [
        (["get"], "missing argument: KEY"),
        (["get", "a", "--from-key"], "unknown option: --from-key"),
        (["get", "a", "--what"], "--what"),
        (["get", "a", "-o", "xml"], "must be one of text|json"),
        (["get", "a", "--revision", "1x"], "--revision"),
        (["del", "", "--prefix"], "empty"),
        (["del", "a", "--prefix", "--from-key"], "mutually exclusive"),
        (["put", "a", "b", "--request-id", "12"], "--request-id"),
        (["put", "a", "--file", "/dev/zero"], "more than"),
        (["put", "a", "b", "--lease", ""], "--lease"),
        (["lease"], "keep-alive"),
        (["txn", "put", "a", "b", "put", "c"], "word 4, put: too few"),
        (["txn", "put", "a", "b", "if", "value", "a", "=", "b"], "order"),
        (["txn"], "empty"),
        (["import"], "FILE"),
        (["import", "/dev/zero"], "10 MiB"),
        (["stauts"], "did you mean `strongroom status`?"),
        (["ls"], "did you mean `strongroom list`?"),
        (["lease", "revok"], "did you mean `strongroom lease revoke`?"),
        (["del", "a", "--prefx"], "did you mean `--prefix`?"),
        (["lease", "grant", "1w"], "DURATION"),
        (["lease", "grant", "h"], "DURATION"),
        (["get", "a", "--limit", "1"], "--prefix"),
    ],
)
def test_usage_errors(sr, words, message):
    assert message in sr.fails(2, *words)


def test_an_unknown_short_option_is_not_echoed_with_its_value(sr):
    error = sr.fails(2, "get", "a", "-psecret")
    assert "unknown option: -p" in error and "secret" not in error


def test_an_unreachable_endpoint_is_reported(sr):
    dead = f"127.0.0.1:{free_port()}"
    for words in (["put", "a", "b"], ["watch", "a"], ["status"], ["role", "add", "a"]):
        error = sr.fails(1, *words, "--endpoints", dead, "--timeout", "600")
        assert dead in error and "may have happened" not in error


def test_a_full_output_disk_fails_the_command(sr):
    sr("put", "full", "x")
    with open("/dev/full", "wb") as full:
        for command, code in (("get", 7), ("export", 1)):
            assert subprocess.call([STRONGROOM, command, "full"], stdout=full, env=sr.environment({})) == code


def test_watch_outlives_a_restart(sr):
    at = sr.json("put", "w/1", "a")[0]["revision"]
    with sr.start("watch", "w/", "--prefix", "--previous", "--revision", str(at), "--limit", "2") as watch:
        assert next_line(watch) == f"{at}\tput\tw/1\ta"
        sr.nodes[0].kill()
        sr.cluster.start()
        sr("del", "w/1")
        assert next_line(watch) == f"{at + 1}\tdelete\tw/1\t\ta"
        assert watch.wait(WAIT_TIMEOUT_S) == 0
    sr.cluster.etcdctl("compact", str(at + 1))
    assert f"starts at revision {at + 1}" in sr.fails(1, "watch", "w/1", "--revision", str(at))


def test_leases(sr):
    lease = sr("lease", "grant", "600").decode().strip()
    sr("put", "leased", "x", "--lease", lease)
    assert {"lease": lease} in sr.json("lease", "list")
    assert sr.json("lease", "renew", lease) == [{"lease": lease, "ttl_seconds": 600}]
    assert sr.json("lease", "get", lease)[0]["records"] == [{"key": "leased"}]
    exported = sr("export", "leased")
    sr("lease", "revoke", lease)
    sr.fails(3, "lease", "get", lease)
    assert sr.json("import", "-", stdin=exported) == [{"imported": 0, "skipped": 1}]
    sr.fails(3, "get", "leased")
    sr("import", "-", "--with-leased", stdin=exported)
    assert sr("get", "leased") == b"x"
    # Only the next renewal notices a revocation, so a short lease saves time. On a slow machine it can expire first.
    for ttl_s in 5, WAIT_TIMEOUT_S:
        began = time.monotonic()
        lease = sr("lease", "grant", str(ttl_s)).strip()
        with sr.start("lease", "keep-alive", lease) as keep_alive:
            line = next_line(keep_alive)
            revoked = sr.cluster.strongroom("lease", "revoke", lease, check=False)
            code = keep_alive.wait(WAIT_TIMEOUT_S) if revoked.returncode == 0 else None
        if ("renewed" in line and revoked.returncode == 0) or time.monotonic() - began < ttl_s:
            break
    assert "renewed" in line and (revoked.returncode, code) == (0, 6), revoked.stderr


def test_an_unknown_outcome_is_resolved(cluster):
    """The leader accepts a write that it cannot commit, because its followers are down."""
    sr = Command(cluster)

    def lose_a_write():
        cluster.wait_caught_up()
        leader, followers = cluster.wait_leader(), cluster.followers()
        for node in followers:
            node.kill()
        result = cluster.strongroom("put", "once", "x", "--timeout", "1", nodes=[leader], check=False)
        for node in followers:
            node.start()
        cluster.wait_ready()
        return result.returncode == 5 and result.stderr

    repeat = wait_for(lose_a_write, "an unknown outcome").split()[-2:]
    assert repeat[1] in sr.fails(5, "put", "once", "x", *repeat, "--endpoints", f"127.0.0.1:{free_port()}")
    assert sr("put", "once", "x", *repeat) == sr("put", "once", "x", *repeat)
    assert sr.json("get", "once")[0]["version"] == 1


def test_export_and_import(sr, tmp_path):
    def content():
        return [
            {name: value for name, value in record.items() if "revision" not in name}
            for record in sr.json("export", "e/")[1:-1]
        ]

    large = os.urandom(1536 * 1024 - 64 - 11)  # the limit includes the request ID and its digest
    sr("import", "-", stdin=lines_of((f"e/{i:04}", "é" * (i % 200)) for i in range(3000)))
    sr("put", b"e/\xff", stdin=large)
    sr("put", "e/surrogate", stdin=b"\xed\xa0\x80")
    before, file = content(), tmp_path / "records"
    assert re.search(r"% exported \d+ of 3002", sr.shown("export", "e/", "--file", file))
    assert file.stat().st_mode & 0o777 == 0o600 and list(tmp_path.iterdir()) == [file]
    assert "exists" in sr.fails(1, "export", "--file", file)
    with sr.start("export", "e/") as export:  # it blocks on the pipe, and keeps its revision
        first = next_line(export)
        [deleted] = sr.json("del", "e/", "--prefix", "--yes")
        assert f"{first}\n".encode() + export.stdout.read() == file.read_bytes()
    assert re.search(r"% imported \d+ of 3002", sr.shown("import", file))
    assert content() == before and sr("get", b"e/\xff") == large
    assert sr.cluster.revision() - deleted["revision"] < 40


@pytest.mark.parametrize(
    "field, value", [("time", "2019-03-01T10:00:00Z"), ("ttl", 60), ("lease", 7), ("media_type", "text/plain")]
)
def test_import_rejects_a_field_that_it_would_discard(sr, tmp_path, field, value):
    path, key = tmp_path / "in", f"discarded/{field}"
    path.write_bytes(lines_of([(key, "a")]) + b"\n" + json.dumps({"key": key, "value": "b", field: value}).encode())
    assert f'the field "{field}"' in sr.fails(2, "import", path)
    sr.fails(3, "get", key)
    sr("import", path, "--ignore-field", field)
    assert sr("get", key) == b"b"


def test_import_keeps_the_last_line_for_a_key(sr):
    sr("import", "-", stdin=lines_of([("d/0", "a"), *((f"d/{i % 150}", str(i)) for i in range(600))]))
    assert sorted(int(record["value"]) for record in sr.json("list", "d/")) == list(range(450, 600))


def test_options_without_an_effect_are_reported(sr):
    for line, error in {
        "export --no-audit": "requires --subject",
        "export --full-scan": "requires --subject",
        "export --region eu": "requires --subject",
        "export --subject a/ --no-audit --full-scan": "cannot be combined",
        "audit search --credentials-file none": "requires --from",
    }.items():
        assert error in sr.fails(2, *line.split())


def test_import_writes_records_before_its_input_is_complete(sr):
    with sr.start("import", "-") as process:
        process.stdin.write(lines_of([("slow", "x")]))
        wait_for(lambda: sr("list", "slow"), "the first record")
        _, error = process.communicate(b"{", WAIT_TIMEOUT_S)
        assert process.returncode == 1 and b"line 2" in error and b"earlier lines were written" in error


@pytest.mark.parametrize(
    "line, message",
    [
        ('{"key": "secret", "val', "invalid JSON"),
        ('{"key": "secret"}', '"value"'),
        ("[]", '"key"'),
        ('{"key": "", "value": ""}', "1 to 32768"),
        ('{"key": "secret", "value_base64": "*"}', "not base64"),
        ('{"key": "secret", "value": ""} {}', "after the record"),
    ],
)
def test_a_bad_file_changes_nothing(sr, tmp_path, line, message):
    (tmp_path / "file").write_bytes(lines_of((f"bad/{i}", "") for i in range(300)) + line.encode())
    error = sr.fails(2, "import", tmp_path / "file").partition("line 301: ")[2]
    assert message in error and "secret" not in error
    assert sr("list", "bad/") == b""
