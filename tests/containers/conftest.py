# SPDX-License-Identifier: Apache-2.0
"""The image and the tools. Both are kept in STRONGROOM_ROOTS."""

import contextlib
import os
import subprocess

import pytest

from containers.sandbox import TOOLS, Sandbox
from harness.cluster import ROOT
from harness.runner.environment import USER, user_program

PACKAGES = [
    "kubernetes-server=1.34",
    "kubernetes-node=1.34",
    "kubernetes-client=1.34",
    "kubernetes-helm=4",
    "coredns",
    "docker-compose",
]


@pytest.fixture(scope="session")
def tools():
    """Tools that Debian does not package."""
    if (TOOLS / "bin" / "kubelet").exists():
        return
    if user_program("micromamba") is None:
        pytest.skip("Kubernetes, Helm and Compose come from conda-forge, which needs micromamba")
    subprocess.run(["micromamba", "create", "-qy", "-p", TOOLS, "-c", "conda-forge", *PACKAGES], check=True, env=USER)


@pytest.fixture(scope="session")
def image(tmp_path_factory):
    """An archive of the image. STRONGROOM_IMAGE_ARCHIVE names one that was built before."""
    archive = os.environ.get("STRONGROOM_IMAGE_ARCHIVE")
    if archive is None:
        archive = tmp_path_factory.mktemp("image") / "image.tar"
        subprocess.run([ROOT / "deploy/container/build", archive], check=True, env=USER)
    return archive


@pytest.fixture(scope="module")
def sandbox(tmp_path_factory):
    with contextlib.closing(Sandbox(tmp_path_factory.mktemp("sandbox"))) as made:
        yield made
