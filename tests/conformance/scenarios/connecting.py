# SPDX-License-Identifier: Apache-2.0
"""A client reads the usual key files, notices a renewed certificate, and ends its calls when it is closed."""

import contextlib
import datetime
import shutil

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from conformance.driver import Client
from conformance.proxy import faults
from harness.cluster import wait_for


def issue(pki, directory, key):
    """Writes the files of the client app to @directory, with @key in OpenSSL's traditional form, as cert-manager does.
    Returns the certificate's serial number."""
    model = x509.load_pem_x509_certificate(pki.read("app.crt"))
    now = datetime.datetime.now(datetime.timezone.utc).replace(tzinfo=None)
    hour = datetime.timedelta(hours=1)
    builder = x509.CertificateBuilder(
        model.issuer, model.subject, key.public_key(), x509.random_serial_number(), now - hour, now + hour
    ).add_extension(x509.ExtendedKeyUsage([x509.ExtendedKeyUsageOID.CLIENT_AUTH]), critical=False)
    certificate = builder.sign(serialization.load_pem_private_key(pki.read("ca.key"), None), hashes.SHA256())
    pem, traditional = serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL
    shutil.copy(pki.path("ca.crt"), directory)
    for name, content in (
        ("app.key", key.private_bytes(pem, traditional, serialization.NoEncryption())),
        ("app.crt", certificate.public_bytes(pem)),
    ):
        (directory / "next").touch(mode=0o600)
        (directory / "next").write_bytes(content)
        (directory / "next").replace(directory / name)
    return certificate.serial_number


class Connecting:
    @pytest.mark.parametrize("label", ["EC", "RSA"])
    def test_a_key_that_is_not_in_pkcs8(self, driver, store, subject, tmp_path, label):
        key = ec.generate_private_key(ec.SECP256R1()) if label == "EC" else rsa.generate_private_key(65537, 2048)
        issue(store.cluster.pki, tmp_path, key)
        assert f"BEGIN {label} PRIVATE KEY" in (tmp_path / "app.key").read_text()
        with contextlib.closing(Client(driver, [store.nodes[0].endpoint], tmp_path, "app")) as client:
            assert client.get(key=subject) == {"record": None}

    def test_a_renewed_certificate(self, driver, store, proxy, subject, tmp_path):
        key = ec.generate_private_key(ec.SECP256R1())
        issue(store.cluster.pki, tmp_path, key)
        with contextlib.closing(Client(driver, proxy.endpoints[:1], tmp_path, "app")) as client:
            client.get(key=subject)
            renewed = issue(store.cluster.pki, tmp_path, key)

            def reconnects_with_it():
                for connection in list(proxy.connections):
                    proxy.loop.call_soon_threadsafe(connection.abort)
                client.get(key=subject)
                return any(connection.serial_number == renewed for connection in list(proxy.connections))

            wait_for(reconnects_with_it, "a connection with the renewed certificate")

    def test_closing_ends_the_open_calls(self, proxy, client, subject):
        faults.swallow(proxy, ["put", "range"])
        put, get = client.start("put", key=f"{subject}plan", value=b""), client.start("get", key=subject)
        wait_for(lambda: {"put", "range"} <= {request.method for request in proxy.requests}, "both requests")
        client.close()
        assert get.error()["kind"] != "timeout"
        assert "deadline" not in put.error(outcome="unknown")["message"]
