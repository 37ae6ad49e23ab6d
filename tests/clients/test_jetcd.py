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
                     "李明", cwd=project, env={**cluster.environment(), "LC_ALL": "C.UTF-8"}).stdout
        assert output == f"written at revision {cluster.revision()}\n" * 2 and cluster.revision() == 2
        [entry] = audited.search(cluster, "--operation", "put")
        assert (entry["on_behalf_of"], entry["purpose"]) == ("李明", "direct-care")
    finally:
        cluster.close()


ABANDONED = """
class Abandoned {
    public static void main(String[] args) throws Exception {
        var attempts = new java.util.ArrayList<io.grpc.Context>();
        Example.write("id", "user", () -> {
            attempts.add(io.grpc.Context.current());
            if (attempts.size() == 1) {
                throw new java.util.concurrent.TimeoutException();
            }
            System.out.print(attempts.get(0).isCancelled() + " " + attempts.get(1).isCancelled());
            return java.util.concurrent.CompletableFuture.completedFuture(null);
        });
    }
}
"""


def test_an_attempt_that_times_out_is_canceled(project):
    path = f"target/classes:{(project / 'classpath').read_text()}"
    (project / "Abandoned.java").write_text(ABANDONED)
    run(user_program("javac"), "-cp", path, "-d", "target/classes", "Abandoned.java", cwd=project)
    assert run(user_program("java"), "-cp", path, "Abandoned", cwd=project).stdout == "true false"
