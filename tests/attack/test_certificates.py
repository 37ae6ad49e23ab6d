# SPDX-License-Identifier: Apache-2.0
"""Tests that the client and peer ports reject invalid certificates while the cluster keeps serving."""

import ssl

import pytest

from attack.tools import Issuer, tls_connect
from harness.cluster import Pki
from harness.peer.wire import GREETINGS, exchange, hello, ids


@pytest.fixture(autouse=True)
def keeps_serving(shared):
    yield
    shared.still_serves()


@pytest.fixture(scope="module")
def wrong(shared, tmp_path_factory):
    """Invalid certificates, keyed by their defect."""
    directory = tmp_path_factory.mktemp("wrong")
    issuer = Issuer(shared.pki, directory / "ours")
    other = Issuer(Pki(directory / "other"), directory / "theirs")
    names = {"dns": ("n2", "localhost")}
    return {
        "none": None,
        "another CA": other.make("n2", "n2", **names),
        "expired": issuer.make("old", "n2", ends="20210101000000Z", **names),
        "not yet valid": issuer.make("new", "n2", begins="20390101000000Z", **names),
        "for servers only": issuer.make("server", "n2", usage="serverAuth", **names),
    }


@pytest.mark.parametrize("port", ["client", "peer"])
@pytest.mark.parametrize("what", ["none", "another CA", "expired", "not yet valid", "for servers only"])
def test_invalid_certificates_are_rejected(shared, wrong, port, what):
    try:
        with tls_connect(shared, port, wrong[what]) as stream:
            stream.sendall(GREETINGS[port])
            assert stream.recv(65536) == b""
    except (ssl.SSLError, ConnectionError):
        pass


@pytest.mark.parametrize("port", ["client", "peer"])
def test_a_valid_certificate_is_accepted(shared, port):
    """Positive control for the test above."""
    files = shared.pki.path("n2.crt"), shared.pki.path("n2.key")
    with tls_connect(shared, port, files) as stream:
        stream.sendall(GREETINGS[port])
        assert stream.recv(65536)


@pytest.mark.parametrize("certificate", ["app", "n3"])
def test_a_member_cannot_be_impersonated_with_another_certificate(shared, certificate):
    """Sends a hello that claims to be n2 with the certificate of a client or of another member."""
    cluster, members = ids(shared)
    response = exchange(shared, certificate, hello(cluster, members["n2"], members["n1"]))
    assert b"the certificate is not valid for that name" in response
