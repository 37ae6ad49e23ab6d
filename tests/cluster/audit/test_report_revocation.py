# SPDX-License-Identifier: Apache-2.0
"""Tests `audit verify-report --crl` with a company's CA, where a root has signed the issuer of the author."""

import datetime
import pathlib

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from harness.cluster import Cluster
from harness.initialized import run

NOW, DAY = datetime.datetime.now(datetime.timezone.utc).replace(tzinfo=None), datetime.timedelta(days=1)
PEM, DER = serialization.Encoding.PEM, serialization.Encoding.DER
ISSUER_SERIAL = 2


class Authority:
    def __init__(self, name, key):
        self.name, self.key = name, key

    def certify(self, other, serial):
        builder = x509.CertificateBuilder(
            self.name, other.name, other.key.public_key(), serial, NOW - 900 * DAY, NOW + 900 * DAY
        ).add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        return builder.sign(self.key, hashes.SHA256()).public_bytes(PEM)

    def list(self, *serials, age=0 * DAY, encoding=PEM):
        """Returns a revocation list that is valid for a week."""
        builder = x509.CertificateRevocationListBuilder(self.name, NOW - age, NOW - age + 7 * DAY)
        for serial in serials:
            builder = builder.add_revoked_certificate(x509.RevokedCertificateBuilder(serial, NOW - age).build())
        return builder.sign(self.key, hashes.SHA256()).public_bytes(encoding)


class SignedReport:
    def __init__(self, directory):
        self.directory, cluster = directory, Cluster(directory, 1)
        ca, ca_key, author = (pathlib.Path(cluster.pki.path(name)) for name in ("ca.crt", "ca.key", "app.crt"))
        self.root = Authority(x509.Name.from_rfc4514_string("CN=Company"), ec.generate_private_key(ec.SECP256R1()))
        self.issuer = Authority(
            x509.load_pem_x509_certificate(ca.read_bytes()).subject,
            serialization.load_pem_private_key(ca_key.read_bytes(), None),
        )
        self.cas = {"root": self.root.certify(self.root, 1), "issuer": self.root.certify(self.issuer, ISSUER_SERIAL)}
        self.author_serial = x509.load_pem_x509_certificate(author.read_bytes()).serial_number
        author.write_bytes(author.read_bytes() + self.cas["issuer"])
        cluster.nodes[0].audit = {"enabled": True}
        cluster.nodes[0].write_config()
        try:
            cluster.start()
            (directory / "report").write_text(cluster.strongroom("audit", "report", check=False).stdout)
        finally:
            cluster.close()

    def error(self, trusted, lists):
        """Returns the message with which the report is rejected, or None."""
        cas, crl = self.directory / "cas", self.directory / "crl"
        cas.write_bytes(b"".join(self.cas[name] for name in trusted.split()))
        crl.write_bytes(lists)
        done = run("audit", "verify-report", self.directory / "report", "--cacert", cas, "--crl", crl)
        return done.stderr if done.returncode != 0 else None


@pytest.fixture(scope="module")
def report(tmp_path_factory):
    return SignedReport(tmp_path_factory.mktemp("revocation"))


@pytest.mark.parametrize("trusted", ["root", "issuer", "root issuer"])
def test_the_issuer_must_have_a_current_list_without_the_author(report, trusted):
    assert report.error(trusted, report.issuer.list()) is None
    assert report.error(trusted, report.issuer.list(encoding=DER)) is None
    assert report.error(trusted, report.issuer.list() + report.root.list()) is None
    assert "certificate revoked" in report.error(trusted, report.issuer.list(report.author_serial))
    assert "unable to get certificate CRL" in report.error(trusted, report.root.list())
    assert "had expired" in report.error(trusted, report.issuer.list(age=700 * DAY))


@pytest.mark.parametrize("trusted", ["root", "root issuer"])
def test_a_revoked_issuer_is_rejected(report, trusted):
    assert "certificate revoked" in report.error(trusted, report.issuer.list() + report.root.list(ISSUER_SERIAL))
