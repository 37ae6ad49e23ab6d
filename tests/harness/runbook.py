# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of a runbook exactly as they appear in docs/operations."""

import re
import subprocess

from harness.cluster import ROOT, WAIT_TIMEOUT_S

SYSTEMCTL = re.compile(r"systemctl (start|stop) strongroom")


def blocks_of(path, language):
    """Returns the file's fenced code blocks in that language, in order."""
    found = re.findall(rf"^( *)```{language}\n(.*?)^ *```$", path.read_text(), re.M | re.S)
    assert found, f"{path} has no block of {language}"
    return ["\n".join(line[len(indent) :] for line in body.splitlines()) for indent, body in found]


def blocks(name):
    """The commands of a runbook."""
    return blocks_of(ROOT / "docs" / "operations" / f"{name}.md", "sh")


class Runbook:
    """One run of a runbook with these variables. Its systemctl commands act on node."""

    def __init__(self, cluster, name, node, **variables):
        self.cluster = cluster
        self.name = name
        self.node = node
        self.variables = {key: str(value) for key, value in variables.items()}
        self.output = ""

    def systemctl(self, verb):
        node = self.node
        if verb == "start":
            node.start()
        elif node.process is not None and node.process.poll() is None:
            assert node.stop() == 0, node.log()
        elif node.process is not None:
            node.wait_exit()  # it has already exited

    def shell(self, script):
        result = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", script],
            check=False,
            capture_output=True,
            text=True,
            timeout=2 * WAIT_TIMEOUT_S,
            env={**self.cluster.environment(), **self.variables},
        )
        self.output += result.stdout
        assert result.returncode == 0, f"{self.name}: {script}\n{result.stdout}{result.stderr}"

    def run_block(self, block):
        script = ""
        for line in block.splitlines():
            match = SYSTEMCTL.fullmatch(line.strip())
            if match is None:
                script += line + "\n"
                continue
            if script:
                self.shell(script)
            script = ""
            self.systemctl(match.group(1))
        if script:
            self.shell(script)

    def run(self, between=None):
        """between(number) is called before each block, counting from 0, to perform manual steps."""
        for number, block in enumerate(blocks(self.name)):
            if between is not None:
                between(number)
            self.run_block(block)
        return self.output
