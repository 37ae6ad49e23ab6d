# SPDX-License-Identifier: Apache-2.0
"""The files that deploy/release wrote to dist/, on systems that have none of their dependencies."""

import json
import os
import re
import shlex
import time

import pytest

from harness.cluster import LONG_TIMEOUT_S, ROOT
from harness.runbook import blocks_of
from harness.runner.environment import USER
from systems.machines import sh

DIST = ROOT / "dist"
VERSION = re.search(r"project\(strongroom VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
HOME = "/home/it's mine"


class System:
    """A root directory with a tarball unpacked in HOME. Each script runs unprivileged, in its own namespaces."""

    def __init__(self, root, cpu):
        self.root = root
        self.home = root / HOME[1:]
        for directory in (self.home, root / "proc", root / "dev", root / "tmp"):
            directory.mkdir(parents=True, exist_ok=True)
        sh(
            f"""tar -xf {DIST}/strongroom-{VERSION}-linux-{cpu}.tar.gz --strip-components 1
               chown -R 65534:65534 . {root}/tmp; chmod 755 {root}""",
            cwd=self.home,
        )

    def run(self, script):
        inside = shlex.quote(f"set -e; cd; {script}")
        return sh(
            f"""ip link set lo up; mount -t proc proc proc; mount --bind /dev dev
                      chroot --userspec 65534:65534 . /usr/bin/env -i PATH=/usr/bin:/bin HOME="{HOME}" sh -c {inside}""",
            prefix=["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child"],
            cwd=self.root,
        )


def debian(suite, directory, cpu="x86_64"):
    sh(f'cp -a "$(deploy/packages/root {suite} | tail -n 1)/." {directory}', env=USER)
    return System(directory, cpu)


@pytest.fixture(scope="module")
def debian_11(tmp_path_factory):
    system = debian("bullseye", tmp_path_factory.mktemp("bullseye"))
    assert not list(system.root.glob("usr/lib/*/libssl.so.3")) and not (system.root / "usr/bin/cc").exists()
    return system


def test_three_nodes_serve(debian_11):
    began = time.monotonic()
    assert "Nodes running: 3" in debian_11.run("deploy/quickstart --dir /tmp/timed")
    print(f"three nodes served after {time.monotonic() - began:.1f} s")  # reported, because the machine may be busy


@pytest.mark.parametrize("suite", ["bullseye", "trixie"])
def test_the_tour(suite, tmp_path):
    assert "All checks passed" in debian(suite, tmp_path).run("deploy/quickstart tour")


def test_the_tarball_has_post_quantum_cryptography(tmp_path):
    system = debian("trixie", tmp_path)
    sh(f"chroot {tmp_path} sh -c 'apt-get -qq update; apt-get -qq install --no-install-recommends openssl'")
    output = system.run("""
        deploy/quickstart --dir /tmp/hybrid --nodes 1; cd /tmp/hybrid; cat recovery.pub
        for address in $(grep -o 'listen: .*' n1/strongroom.yaml | tr -d \\" | cut -d' ' -f2); do
            openssl s_client -connect $address -alpn h2,strongroom-peer </dev/null 2>&1 || true
        done""")
    assert "strongroom-recovery-public-2 " in output
    assert output.count("Negotiated TLS1.3 group: X25519MLKEM768") == 2, output  # the client port and the peer port


def test_a_node_re_executes_itself_when_it_is_sealed(debian_11):
    output = debian_11.run("""
        deploy/quickstart --dir /tmp/sealed --nodes 1 --plain; eval "$(deploy/quickstart env --dir /tmp/sealed)"
        read -r pid _ </tmp/sealed/n1/pid
        kill -USR2 $pid
        until strongroom node unseal --config /tmp/sealed/n1/strongroom.yaml; do kill -0 $pid; sleep 0.1; done
        strongroom get quickstart/hello --revision 2 --timeout 60; echo; cat /proc/$pid/comm""")
    assert re.search(r"^written \S+\nstrongroomd$", output, re.M), output


def test_busybox_alone(tmp_path):
    """The static program comes from another root, because on the host it conflicts with the one that the image needs."""
    donor = debian("trixie", tmp_path / "donor").root
    sh(f"chroot {donor} sh -c 'apt-get -qq update; apt-get -qq install --no-install-recommends busybox-static'")
    system = System(tmp_path / "alone", "x86_64")
    sh(
        f"""mkdir -p usr/bin; ln -s usr/bin bin; cp {donor}/usr/bin/busybox bin/
           chroot . /bin/busybox --install -s /usr/bin""",
        cwd=system.root,
    )
    output = system.run("""
        ln -s "$PWD/bin/strongroom" /tmp/link
        /tmp/link dev -- sh -c '/tmp/link put ada penicillin && /tmp/link get ada'""")
    assert "penicillin" in output


def test_arm64_under_qemu(tmp_path):
    """The loader is replaced with a script that emulates it, so that the host needs no binfmt_misc entry."""
    system = debian("bullseye", tmp_path, "aarch64")
    runtime = system.home / "runtime"
    sh(f"cp /usr/bin/qemu-aarch64-static {tmp_path}/usr/bin/; mv ld.so ld.arm64", cwd=runtime)
    (runtime / "ld.so").write_text('#!/bin/sh\nexec qemu-aarch64-static "${0%.so}.arm64" "$@"\n')
    (runtime / "ld.so").chmod(0o755)
    # Each write starts an emulated process, so 100 of them would exceed the tour's timeout.
    sh("sed -i s/^writes_per_phase=.*/writes_per_phase=10/ deploy/quickstart-tour.bash", cwd=system.home)
    # Six emulated nodes can take minutes to start on a busy machine.
    sh(f"sed -i s/^ready_within_s=.*/ready_within_s={LONG_TIMEOUT_S}/ deploy/quickstart", cwd=system.home)
    assert "All checks passed" in system.run("deploy/quickstart tour")


def test_the_library(tmp_path):
    """On a system with a compiler, but without the development packages."""
    system = debian("trixie", tmp_path)
    sh(
        f"chroot {tmp_path} sh -c 'apt-get -qq update; apt-get -qq install --no-install-recommends gcc libc6-dev pkgconf'"
    )
    (system.home / "app.c").write_text(blocks_of(ROOT / "docs/client.md", "c")[0])
    assert "penicillin" in system.run("""
        cc app.c $(PKG_CONFIG_PATH=lib/pkgconfig pkg-config --cflags --libs strongroom)
        bin/strongroom dev -- env LD_LIBRARY_PATH=lib ./a.out""")


@pytest.mark.parametrize("suite", ["bookworm", "trixie"])
def test_the_wheel(suite, tmp_path):
    system = debian(suite, tmp_path)
    sh(f"""chroot {tmp_path} sh -c 'apt-get -qq update; apt-get -qq install --no-install-recommends python3-pip'
           cp dist/*-cp311-abi3-*.whl {tmp_path}/tmp/""")
    assert not list(tmp_path.glob("usr/lib/*/libprotobuf-c.so*"))
    (system.home / "app.py").write_text(
        "import strongroom\nwith strongroom.Client() as client:\n"
        '    client.put("ada", "penicillin")\n    print(client.get("ada").value)\n'
    )
    assert "penicillin" in system.run(
        "pip install --no-index --target site /tmp/*.whl; bin/strongroom dev -- env PYTHONPATH=site python3 app.py"
    )


def test_all_binaries_are_hardened(tmp_path):
    for archive in [*DIST.glob("*strongroom_*.deb"), *DIST.glob("libstrongroom0_*.deb")]:
        sh(f"dpkg-deb -x {archive} {archive.name}", cwd=tmp_path)
    sh(f"for file in {DIST}/*.tar.gz; do tar -xf $file; done", cwd=tmp_path)
    files = sh("ls */usr/{bin,sbin}/* */usr/lib/*/*.so.0 */runtime/bin/* */lib/*.so.0", cwd=tmp_path).split()
    assert len(files) == 15
    sh(f"{ROOT}/tests/lint/hardened {' '.join(files)}", cwd=tmp_path)


def test_the_checksums_and_the_sbom_cover_every_file():
    names = {path.name for path in DIST.iterdir()} - {"SHA256SUMS"}
    assert set(re.findall(r"^(\S+): OK$", sh("sha256sum -c SHA256SUMS", cwd=DIST), re.M)) == names
    sbom = json.loads((DIST / f"strongroom-{VERSION}.cdx.json").read_text())
    contents = {entry["ref"]: " ".join(entry["dependsOn"]) for entry in sbom["dependencies"]}
    assert set(contents.pop("strongroom").split()) == names - {f"strongroom-{VERSION}.cdx.json"}
    for name in names:
        if name.endswith((".tar.gz", ".oci.tar", ".whl")):
            assert "pkg:deb/debian/libssl3" in contents[name]


def test_a_second_build_gives_the_same_tarball():
    name = f"strongroom-{VERSION}-linux-x86_64"
    roots = os.environ.get("STRONGROOM_ROOTS", "/var/cache/strongroom-roots")
    sh(
        f"""export CCACHE_DISABLE=1; deploy/packages/build trixie
           deploy/packages/enter trixie 'deploy/packages/tarball x86_64-linux-gnu {name}'
           cmp dist/{name}.tar.gz {roots}/trixie.build/build/{name}.tar.gz""",
        env=USER,
        timeout_s=10 * LONG_TIMEOUT_S,
    )
