# SPDX-License-Identifier: Apache-2.0
"""Runs the Java example, which sends request IDs and the end user through jetcd."""

import shutil
import subprocess

import pytest

from harness.audit import cluster as audited
from harness.cluster import LONG_TIMEOUT_S, ROOT, Cluster
from harness.dev_node import run
from harness.runner.environment import USER, user_program


@pytest.fixture
def project(tmp_path):
    """The compiled example, with its class path in the file `classpath`."""
    if user_program("mvn") is None:
        pytest.skip("needs Maven")
    path = shutil.copytree(ROOT / "client" / "examples" / "java", tmp_path / "java")
    built = subprocess.run(["mvn", "-B", "-q", "compile", "dependency:build-classpath", "-Dmdep.outputFile=classpath"],
                           cwd=path, capture_output=True, text=True, timeout=LONG_TIMEOUT_S, check=False, env=USER)
    if "could not be resolved" in built.stdout or "Could not transfer" in built.stdout:
        pytest.skip("Maven Central is unavailable")
    assert built.returncode == 0, built.stdout
    return path


def test_a_retried_write_is_applied_once_and_names_its_end_user(project, tmp_path):
    cluster = Cluster(tmp_path, 1)
    try:
        audited.configure(cluster.nodes)
        cluster.start()
        output = run(user_program("java"), "-cp", f"target/classes:{(project / 'classpath').read_text()}", "Example", "plan", "rest",
                     "dr-7", cwd=project, env=cluster.environment()).stdout
        assert output == f"written at revision {cluster.revision()}\n" * 2 and cluster.revision() == 2
        [entry] = audited.search(cluster, "--operation", "put")
        assert (entry["on_behalf_of"], entry["purpose"]) == ("dr-7", "direct-care")
    finally:
        cluster.close()
