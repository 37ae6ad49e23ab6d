# SPDX-License-Identifier: Apache-2.0
"""Tests the commands `strongroom user`, `role`, `auth`, and `profile`."""

import os
import signal
import termios

from harness.command import sr as sr


def test_permissions(sr):
    sr("role", "add", "ward")
    for words in (
        ["read", "a"],
        ["write", "b", "--prefix"],
        ["readwrite", "c", "--end", "x"],
        ["read", "y", "--from-key"],
        ["read", "", "--prefix"],
    ):
        sr("role", "grant-permission", "ward", *words)
    sr("role", "revoke-permission", "ward", "", "--prefix")
    assert [list(row.values()) for row in sr.json("role", "get", "ward")] == [
        ["read", "key", "a"],
        ["write", "prefix", "b"],
        ["readwrite", "end", "c", "x"],
        ["read", "from-key", "y"],
    ]
    assert "(prefix b)" in sr.cluster.etcdctl("role", "get", "ward").stdout
    assert b"c    readwrite  up to x\n" in sr("role", "get", "ward")
    assert b"ward\n" in sr("role", "list")
    sr("role", "delete", "ward")
    assert "not found" in sr.fails(1, "role", "get", "ward")


def test_passwords_stay_hidden(sr):
    for words in (
        ["user", "add", "bob:hunter2"],
        ["user", "add", "bob", "hunter2"],
        ["user", "add", "bob"],
        ["get", "a", "--user", "bob:hunter2"],
        ["status", "--user", "bob", "--password=hunter2"],
    ):
        assert "hunter2" not in sr.fails(2, *words)
    for again, code in (("hunter3\n", 2), ("\x03", -signal.SIGINT)):
        with sr.terminal("user", "add", "bob") as terminal:
            terminal.expect("New password: ")
            terminal.type("hunter2\n")
            terminal.expect("Repeat the password: ")
            terminal.type(again)
            assert "hunter" not in terminal.finish(code)
            assert termios.tcgetattr(terminal.fd)[3] & termios.ECHO
    assert b"bob" not in sr("user", "list")


def test_users(sr, tmp_path):
    (tmp_path / "root").write_text("of all\n")
    root = ("--user", "root", "--password-file", tmp_path / "root")
    sr("user", "add", "root", "--new-password-file", tmp_path / "root")
    sr("user", "grant-role", "root", "root")
    sr("user", "add", "app", "--no-password")
    sr("user", "add", "ann", STRONGROOM_NEW_PASSWORD="first")
    sr("role", "add", "carer")
    sr("role", "grant-permission", "carer", "readwrite", "care/", "--prefix")
    sr("user", "grant-role", "ann", "carer")
    assert sr.json("user", "get", "ann") == [{"roles": ["carer"]}]
    sr("auth", "enable")
    try:
        assert sr.json("auth", "status") == [{"enabled": True}]
        assert "permission denied" in sr.fails(1, "put", "care/1", "note")
        sr("put", "care/1", "note", STRONGROOM_USER="ann", STRONGROOM_PASSWORD="first")
        sr("user", "passwd", "ann", *root, STRONGROOM_NEW_PASSWORD="second")
        assert "check --user" in sr.fails(1, "member", "wait", "n1", "--user", "ann", STRONGROOM_PASSWORD="first")
        with sr.terminal("member", "wait", "n1", "--user", "ann") as terminal:
            terminal.expect("Password for ann: ")
            terminal.type("second\n")
            assert terminal.finish() == "Password for ann: \nn1 is ready\n"
    finally:
        sr("auth", "disable", *root)
    sr("user", "revoke-role", "ann", "carer")
    assert sr("user", "get", "ann") == b""
    sr("user", "delete", "ann")
    assert sr.json("user", "list") == [{"users": ["app", "root"]}]


def test_profiles(sr, tmp_path):
    bare = {name: None for name in sr.environment({}) if name.startswith(("STRONGROOM_", "XDG_"))}
    bare["HOME"] = tmp_path
    pki, live, dead = sr.cluster.pki, sr.cluster.endpoints(), "127.0.0.1:1"
    sr("profile", "set", "staging", "--endpoints", live, "--cacert", os.path.relpath(pki.path("ca.crt")), **bare)
    sr("profile", "set", "staging", "--cert", pki.path("app.crt"), "--key", pki.path("app.key"), **bare)
    sr("member", "list", **bare)  # the only profile is the current one
    sr("profile", "set", "second", "--endpoints", dead, **bare)
    sr("member", "list", **bare)
    sr("profile", "delete", "second", **bare)
    sr("member", "list", STRONGROOM_PROFILE="staging", **bare)
    sr.fails(3, "profile", "use", "other", **bare)
    sr("profile", "use", "staging", **bare)
    assert sr("profile", "list", **bare).decode().split()[3:] == ["staging", "yes", live]
    assert sr.json("profile", "show", **bare)[0]["cacert"].startswith("/")
    dead_endpoint = {**bare, "STRONGROOM_ENDPOINTS": dead}
    for words in (["list"], ["member", "list"], ["cluster", "move-leader", "n1"]):
        sr.json(*words, **bare)
        assert dead in sr.fails(1, *words, **dead_endpoint)
        sr(*words, "--endpoints", live, **dead_endpoint)
        sr(*words, "--profile", "staging", **dead_endpoint)
    sr("profile", "delete", "staging", **bare)
    assert "no profile staging" in sr.fails(2, "list", "--profile", "staging", **bare)
    (tmp_path / ".config/strongroom/profiles.json").write_text('{"profiles": {"a": {"endpoint": "x"}}}')
    assert "profile a: endpoint: there is no such setting" in sr.fails(2, "list", **bare)
