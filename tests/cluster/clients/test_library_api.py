# SPDX-License-Identifier: Apache-2.0
"""Runs the programs in tests/library against a Strongroom node and against etcd.

STRONGROOM_LIBRARY_BUILD selects another build, such as a sanitized one, for these programs only.
"""

import os
import pathlib
import re
import subprocess
import urllib.request

import pytest

from harness.cluster import BUILD, LONG_TIMEOUT_S
from harness.etcd import Etcd
from harness.runner.report import reason_in

PROGRAMS = pathlib.Path(os.environ.get("STRONGROOM_LIBRARY_BUILD", BUILD)) / "tests" / "library"


def run(name, environment):
    done = subprocess.run(
        [PROGRAMS / f"api_{name}"],
        env=environment,
        timeout=LONG_TIMEOUT_S,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        errors="replace",
    )
    print(done.stdout)
    assert done.returncode == 0, f"exit code {done.returncode}: {reason_in(done.stdout)}"


@pytest.mark.parametrize("name", ["keys", "records", "blobs", "indexes", "loops", "memory"])
def test_library_on_a_node(one_node, name):
    one_node.start()
    one_node.strongroom(*"index create n --keys p/ --field $.n --unique".split())
    one_node.strongroom(*"index create coded --keys o/ --field $.code --time-field $.at".split())
    run(name, one_node.environment())
    if name == "records":  # unqueued, its 100 concurrent appends would take several thousand transactions
        with urllib.request.urlopen(f"http://127.0.0.1:{one_node.nodes[0].admin_port}/metrics") as page:
            assert int(re.search(rb'KV/Txn",code="OK"} (\d+)', page.read())[1]) < 2000


@pytest.mark.parametrize("name", ["keys", "records"])
def test_library_on_an_etcd(tmp_path, name):
    with Etcd(tmp_path) as etcd:
        run(name, {**os.environ, "STRONGROOM_ENDPOINTS": f"http://127.0.0.1:{etcd.port}", "SERVER_IS_ETCD": "yes"})
