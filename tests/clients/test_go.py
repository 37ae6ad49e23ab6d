# SPDX-License-Identifier: Apache-2.0
"""Runs the tests of client/go on a node, and exchanges blobs with libstrongroom through Python."""

import re
import subprocess
import sys
import zipfile
import zlib

from harness.cluster import ROOT, STRONGROOM
from harness.dev_node import run
from harness.external import go
from harness.library import python
from harness.runner.environment import USER

PROGRAM = """
import subprocess, sys, strongroom

client = strongroom.Client()
data = (bytes(range(251)) * 10000)[:(2 << 20) + 1000]
with client.create_blob("from-c/blob") as writer:
    writer.write(data)
subprocess.run([sys.argv[2], *"index create n --keys person/*/ --field $.n --unique --allow-empty".split()], check=True)
subprocess.run([sys.argv[2], *"index create coded --keys coded/ --field $.code --time-field $.at --allow-empty".split()], check=True)

subprocess.run([sys.argv[1], "-test.v"], check=True)

with client.open_blob("from-go/blob") as reader:
    assert reader.read() == data
"""


def test_go_module(tmp_path):
    run(STRONGROOM, "dev", "--", STRONGROOM, "changes", "person/*/", "--cursor", tmp_path / "cursor")
    output = run(
        STRONGROOM,
        "dev",
        "--audit",
        "--subjects",
        "person/*/",
        "--retention-years=0",
        "--",
        sys.executable,
        "-c",
        PROGRAM,
        go.program("go-tests"),
        STRONGROOM,
        cwd=ROOT / "client" / "go",
        env={
            "PYTHONPATH": python.package(),
            "STRONGROOM_ACROSS_LANGUAGES": "yes",
            "STRONGROOM_OTHER_POSITION": (tmp_path / "cursor").read_text(),
        },
    ).stdout
    assert "--- SKIP" not in output


def test_the_messages_are_up_to_date():
    go.program("go-tests")  # skips this without Go
    flags = '"' + go.QUICKLY[0] + '"'  # so that the generator shares the compiled packages of the tests
    subprocess.run([ROOT / "client/go/make-messages", "--check"], env={**USER, "GOFLAGS": flags}, check=True)


def test_go_get_needs_only_the_path_in_go_mod(tmp_path):
    """Publishes the module to a proxy in a directory. The version is a digest, because Go caches it forever."""
    go.program("go-tests")
    path, files = (
        "example.org/strongroom/client/go",
        {file.name: file.read_text() for file in (ROOT / "client/go").glob("*.*")},
    )
    files["go.mod"] = re.sub(r"(?m)^module .*", f"module {path}", files["go.mod"])
    version = f"v0.0.{zlib.crc32(repr(sorted(files.items())).encode())}"
    (versions := tmp_path / "proxy" / path / "@v").mkdir(parents=True)
    (versions / f"{version}.info").write_text(f'{{"Version": "{version}"}}')
    (versions / f"{version}.mod").write_text(files["go.mod"])
    (versions / "list").write_text(version)
    with zipfile.ZipFile(versions / f"{version}.zip", "w") as archive:
        for name, text in files.items():
            archive.writestr(f"{path}@{version}/{name}", text)
    (app := tmp_path / "app").mkdir()
    (app / "app.go").write_text(f'package app\nimport "{path}"\nvar New = strongroom.New\n')
    cache, root = subprocess.check_output(
        ["go", "env", "GOMODCACHE", "GOROOT"], cwd=ROOT / "client/go", env=USER, text=True
    ).splitlines()
    env = {**USER, "GOPROXY": f"file://{tmp_path}/proxy,file://{cache}/cache/download", "GOSUMDB": "off"}
    for words in (["mod", "init", "app"], ["get", path], ["build", *go.QUICKLY]):
        subprocess.run([f"{root}/bin/go", *words], cwd=app, env=env, check=True)
