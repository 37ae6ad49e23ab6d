# SPDX-License-Identifier: Apache-2.0
"""Runs the tests of client/go on a node, and exchanges blobs and indexes with libstrongroom through Python."""

import sys

from harness.cluster import ROOT, STRONGROOM
from harness.dev_node import run
from harness.external import go
from harness.library import python

PROGRAM = """
import subprocess, sys, strongroom

client, index = strongroom.Client(), strongroom.Index("index/number", "s" * 32)
data = (bytes(range(251)) * 10000)[:(2 << 20) + 1000]
with client.create_blob("from-c/blob") as writer:
    writer.write(data)
client.put_indexed("from-c/record", "original", [(index, "c")])

subprocess.run([sys.argv[1], "-test.v"], check=True)

with client.open_blob("from-go/blob") as reader:
    assert (reader.read(), reader.info.digest) == (data, writer.info.digest)
assert [record.value for record in client.lookup(index, "go")] == [b"changed"]
assert client.count("from-c/record/.sr-index/") == 1 and not list(client.lookup(index, "c"))
"""


def test_go_module():
    output = run(STRONGROOM, "dev", "--audit", "--subjects", "person/*/", "--", sys.executable, "-c", PROGRAM,
                 go.program("go-tests"), cwd=ROOT / "client" / "go",
                 env={"PYTHONPATH": python.package(), "STRONGROOM_ACROSS_LANGUAGES": "yes"}).stdout
    assert "--- SKIP" not in output
