# SPDX-License-Identifier: Apache-2.0
"""The image under Podman, and docs/operations/containers.md under Docker Compose."""

import os

import pytest

from harness.runbook import blocks

UP, COPY = blocks("containers")
DOCKER = """export DOCKER_HOST=unix:///run/podman.sock; cd $SOURCE/deploy/container
            docker() { docker-"$@"; }
         """
COMMAND = "podman exec strongroom-cli-1 strongroom"


@pytest.fixture(scope="module")
def engine(image, sandbox):
    # Podman leaves the timing of health checks to systemd. A loop stands in for that.
    sandbox.run(f"""podman load -qi {image}
                    podman system service --time 0 unix:///run/podman.sock >podman.log 2>&1 &
                    while sleep 3; do podman ps -q | xargs -rn1 podman healthcheck run || true; done >health.log 2>&1 &""")
    sandbox.wait("test -S /run/podman.sock")
    yield sandbox
    sandbox.attempt("podman rm --all --force")


def test_the_image_is_small_and_needs_no_privilege(image, engine):
    assert os.path.getsize(image) < 50e6
    engine.run(
        "podman run -d --name dev --network none --read-only --cap-drop all $IMAGE "
        "sh -ec 'ulimit -l 0; exec strongroom dev'"
    )
    engine.wait("podman logs dev | grep STRONGROOM_ENDPOINTS")
    assert "Uid:\t65532" in engine.run("podman exec dev cat /proc/1/status")
    assert engine.run("podman stop -t 60 dev >&2; podman wait dev") == "0"


def test_the_image_has_post_quantum_cryptography(engine):
    output = engine.run("""podman run --rm --network none $IMAGE strongroom dev -- sh -c '
        strongroom key generate recovery --out /tmp/recovery.pub >/dev/null; cat /tmp/recovery.pub
        curl -v --cacert $STRONGROOM_CACERT --cert $STRONGROOM_CERT --key $STRONGROOM_KEY $STRONGROOM_ENDPOINTS/version 2>&1'""")
    assert "strongroom-recovery-public-2 " in output and "TLS_AES_256_GCM_SHA384 / X25519MLKEM768" in output


def test_a_signal_ends_a_program_without_a_handler(engine):
    engine.run("podman run -d --name idle --network none $IMAGE sleep 1d")
    assert engine.run("podman stop -t 60 idle >&2; podman wait idle") == "143"


def test_three_zones_lose_one_and_keep_their_records(tools, engine):
    engine.run(DOCKER + UP)
    engine.run(DOCKER + COPY)
    assert (
        engine.run(
            "cd strongroom-operator; strongroom get greeting --endpoints localhost:23792 "
            "--cacert ca.crt --cert root.crt --key root.key"
        )
        == "hello"
    )
    engine.run(DOCKER + "docker compose kill n1")
    engine.wait(f"{COMMAND} put second record --timeout 60")  # Podman resolves no name just after a kill
    engine.run(DOCKER + "docker compose down; docker compose up --wait")
    assert engine.run(f"{COMMAND} get second --endpoints n1:2379") == "record"
    # The health check has no user.
    assert engine.run(f"{COMMAND} auth status") == "authentication is on"
    engine.run("podman healthcheck run strongroom-n1-1")
