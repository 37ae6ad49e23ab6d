# SPDX-License-Identifier: Apache-2.0
"""`strongroom proxy` and `strongroom dev --plaintext`, with clients that speak no TLS."""

import contextlib
import json
import os
import shutil
import socket
import urllib.parse

import etcd3
import pytest

from harness.cluster import LONG_TIMEOUT_S, STRONGROOM, WAIT_TIMEOUT_S, free_port, wait_for
from harness.dev_node import run, running


@pytest.fixture(scope="module")
def dev(tmp_path_factory):
    """The environment of a node whose user nurse may use care/."""
    with running(
        STRONGROOM,
        "dev",
        "--plaintext",
        "--port=0",
        "--user=nurse=care/",
        "--json",
        limit_s=LONG_TIMEOUT_S,
        env={"TMPDIR": tmp_path_factory.mktemp("dev")},
    ) as process:
        yield json.loads(process.stdout.readline())["environment"]


@contextlib.contextmanager
def proxy(dev, *options):
    with running(STRONGROOM, "proxy", *options, env=dev) as process:
        yield process.stdout.readline().strip()
        process.terminate()
        assert process.wait() == 0


def port_of(url):
    return urllib.parse.urlparse(url).port


def curl_put(*words):
    return run("curl", "-sS", "--noproxy", "*", "-d", '{"key": "eA=="}', *words).stdout


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")  # etcd3's watch thread, at close
def test_clients_without_tls_use_a_development_node(dev):
    port = port_of(dev["ETCDCTL_ENDPOINTS"])
    assert dev["ETCDCTL_ENDPOINTS"].startswith("http://") and "ETCDCTL_CERT" not in dev
    run("etcdctl", "put", "a", "1", env=dev)
    with etcd3.client(host="127.0.0.1", port=port, timeout=WAIT_TIMEOUT_S) as client:
        events, cancel = client.watch("large")
        value = os.urandom(1 << 20)  # many times the proxy's buffers
        client.put("large", value)
        assert next(events).value == client.get("large")[0] == value
        cancel()


def test_etcd3gw_uses_a_development_node(dev):
    etcd3gw = pytest.importorskip("etcd3gw.client")
    client = etcd3gw.Etcd3Client(host="127.0.0.1", port=port_of(dev["ETCDCTL_ENDPOINTS"]), api_path="/v3/")
    client.put("b", "2")
    assert client.get("b") == [b"2"]


def test_the_development_proxy_ends_with_its_command():
    url = run(
        STRONGROOM, "dev", "--plaintext", "--", "sh", "-ec", 'etcdctl put a 1 >&2; echo "$ETCDCTL_ENDPOINTS"'
    ).stdout
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", port_of(url.strip())))


@pytest.mark.parametrize("address", ["0.0.0.0:0", "[::]:0", "192.0.2.1:2379", "localhost:2379", "unix:"])
def test_it_listens_on_this_machine_only(dev, address):
    run(STRONGROOM, "proxy", "--listen", address, env=dev, code=2)


def test_it_skips_an_endpoint_that_is_down(dev):
    endpoints = f"https://127.0.0.1:{free_port()},{dev['STRONGROOM_ENDPOINTS']}"
    with proxy(dev, "--listen=127.0.0.1:0", "--endpoints", endpoints) as url:
        for _ in range(3):
            assert "revision" in curl_put(f"{url}/v3/kv/put")


def test_it_drops_the_request_of_a_client_that_left_while_it_connected(dev):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        endpoints = f"https://127.0.0.1:{silent.getsockname()[1]},{dev['STRONGROOM_ENDPOINTS']}"
        with proxy(dev, "--listen=127.0.0.1:0", "--endpoints", endpoints) as url:
            with socket.create_connection(("127.0.0.1", port_of(url)), WAIT_TIMEOUT_S) as client:
                client.sendall(b'POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 18\r\n\r\n{"key":"bGF0ZQ=="}')
                client.shutdown(socket.SHUT_WR)
                silent.accept()[0].close()
                with contextlib.suppress(ConnectionResetError):
                    client.recv(1)
            assert "revision" in curl_put(f"{url}/v3/kv/put")
    assert run("etcdctl", "get", "late", env=dev).stdout == ""


def test_it_verifies_the_node(dev, tmp_path):
    run(STRONGROOM, "cert", "create-ca", "--dir", tmp_path / "pki")
    with proxy(dev, "--listen=127.0.0.1:0", "--cacert", tmp_path / "pki/ca.crt") as url:
        with pytest.raises(AssertionError, match="curl: "):
            curl_put(f"{url}/v3/kv/put")


def test_it_limits_connections(dev):
    with proxy(dev, "--listen=127.0.0.1:0", "--max-connections=1") as url:
        address = ("127.0.0.1", port_of(url))
        with (
            socket.create_connection(address, WAIT_TIMEOUT_S) as first,
            socket.create_connection(address, WAIT_TIMEOUT_S) as second,
        ):
            first.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
            assert second.recv(1) == b""
            assert first.recv(12) == b"HTTP/1.1 200"


def test_a_unix_socket_uses_a_renewed_certificate(dev, tmp_path):
    def install(certificate, key):
        shutil.copy(certificate, tmp_path / "crt")
        shutil.copy(key, tmp_path / "key")

    def put():
        return curl_put("--unix-socket", tmp_path / "s", "http://localhost/v3/kv/put")

    install(*(f"{dev['STRONGROOM_DEV_DIR']}/nurse.{kind}" for kind in ("crt", "key")))
    with socket.socket(socket.AF_UNIX) as stale:
        stale.bind(str(tmp_path / "s"))
    with proxy(dev, f"--listen=unix:{tmp_path}/s", "--cert", tmp_path / "crt", "--key", tmp_path / "key"):
        assert (tmp_path / "s").stat().st_mode & 0o777 == 0o660
        assert "permission denied" in put()
        install(dev["STRONGROOM_CERT"], dev["STRONGROOM_KEY"])
        wait_for(lambda: "revision" in put(), "the new certificate to be used")
