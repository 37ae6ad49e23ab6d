# SPDX-License-Identifier: Apache-2.0
"""Tests `strongroom console`, and the same relays in `strongroom dev`."""

import contextlib
import os
import pathlib
import re
import socket
import urllib.parse

import pytest

from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, free_port
from harness.dev_node import caller_at, dev_node, run, running

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can create a socket of another user")


@pytest.fixture
def dev(tmp_path):
    with dev_node(tmp_path) as (_, info):
        yield info


@contextlib.contextmanager
def relay(dev, *options):
    """Yields the URL of a relay whose first node is down."""
    address = re.search("console: {listen: '(.*)'}", pathlib.Path(dev["directory"], "strongroom.yaml").read_text())[1]
    with running(
        STRONGROOM,
        "console",
        "--url",
        f"https://127.0.0.1:{free_port()},https://{address}",
        *options,
        env=dev["environment"],
    ) as process:
        yield process.stdout.readline().strip()
        process.terminate()
        assert process.wait() == 0


def is_served(url, user):
    address = urllib.parse.urlparse(url)
    with socket.socket() as client, contextlib.suppress(ConnectionError):
        os.fchown(client.fileno(), user, -1)
        client.settimeout(WAIT_TIMEOUT_S)
        client.connect((address.hostname, address.port))
        client.sendall(f"GET / HTTP/1.1\r\nHost: {address.netloc}\r\n\r\n".encode())
        return client.recv(1) != b""
    return False


def test_each_address_acts_with_its_certificate(dev):
    with relay(dev) as url:
        assert re.fullmatch(r"http://127\.[\d.]+:\d+/", url)
        for address, name in (url, "root"), (dev["console_url"], "root"), (dev["officer_console_url"], "officer"):
            assert name in caller_at(address).values()


def test_the_default_address_is_not_predictable(dev, capfd):
    with relay(dev) as first, relay(dev) as second:
        assert len({"127.0.0.1", *(urllib.parse.urlparse(url).hostname for url in (first, second))}) == 3
        assert caller_at(first).keys() == caller_at(second).keys()
    assert "omit --listen" not in capfd.readouterr().err
    with relay(dev, "--listen", "127.0.0.1:0") as url:
        assert "root" in caller_at(url).values() and "omit --listen" in capfd.readouterr().err


@needs_root
def test_another_unix_user_is_rejected(dev):
    with relay(dev) as url:
        for address in url, dev["console_url"], dev["officer_console_url"]:
            assert [is_served(address, user) for user in (0, 12345, 0)] == [True, False, True]


def test_bad_addresses_are_rejected(dev):
    for options, text in (
        (["--url=https://n1"], "HOST:PORT"),
        (["--url=https://n1:1", "--listen=0.0.0.0:0"], "loopback"),
        (["--url=https://n1:1", "--listen=unix:socket"], "loopback"),
    ):
        assert text in run(STRONGROOM, "console", *options, env=dev["environment"], code=2).stderr
