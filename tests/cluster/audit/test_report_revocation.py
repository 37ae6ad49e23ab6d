# SPDX-License-Identifier: Apache-2.0
"""Tests `audit verify-report --crl` with a company's CA, where a root has signed the issuer of the author."""

import base64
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

    def certify(self, other, serial, expiry=NOW + 900 * DAY):
        builder = x509.CertificateBuilder(
            self.name, other.name, other.key.public_key(), serial, NOW - 900 * DAY, expiry
        ).add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        return builder.sign(self.key, hashes.SHA256()).public_bytes(PEM)

    def list(self, *serials, age=0 * DAY, encoding=PEM, is_delta=False):
        """Returns a revocation list that is valid for a week."""
        builder = x509.CertificateRevocationListBuilder(self.name, NOW - age, NOW - age + 7 * DAY)
        for serial in serials:
            builder = builder.add_revoked_certificate(x509.RevokedCertificateBuilder(serial, NOW - age).build())
        if is_delta:
            builder = builder.add_extension(x509.DeltaCRLIndicator(1), critical=True)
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
        certificate = x509.load_pem_x509_certificate(author.read_bytes())
        self.author_serial, self.author_expiry = certificate.serial_number, certificate.not_valid_after
        author.write_bytes(author.read_bytes() + self.cas["issuer"])
        cluster.nodes[0].audit = {"enabled": True}
        cluster.nodes[0].write_config()
        try:
            cluster.start()
            (directory / "report").write_text(cluster.strongroom("audit", "report", check=False).stdout)
        finally:
            cluster.close()

    def verify(self, trusted, lists, name="report"):
        cas, crl = self.directory / "cas", self.directory / "crl"
        cas.write_bytes(b"".join(self.cas[name] for name in trusted.split()))
        crl.write_bytes(lists)
        return run("audit", "verify-report", self.directory / name, "--cacert", cas, "--crl", crl)

    def error(self, trusted, lists, name="report"):
        """Returns the message with which the report is rejected, or None."""
        done = self.verify(trusted, lists, name)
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


@pytest.mark.parametrize("trusted", ["root", "issuer", "root issuer"])
def test_a_revoked_issuer_is_rejected(report, trusted):
    assert "certificate revoked" in report.error(trusted, report.issuer.list() + report.root.list(ISSUER_SERIAL))


def test_every_list_in_the_file_counts(report):
    issuer, revoking = report.issuer, report.root.list(ISSUER_SERIAL, encoding=DER)
    assert "certificate revoked" in report.error("root", issuer.list(encoding=DER) + revoking)
    assert "certificate revoked" in report.error("root", issuer.list() + issuer.list(report.author_serial))
    assert "delta list" in report.error("root", issuer.list(is_delta=True))
    for unreadable in issuer.list() + revoking, issuer.list() + report.root.list()[:-60], b"":
        assert "all in PEM or all in DER" in report.error("root", unreadable)


def der_bounds(element):
    """Returns the offsets at which the content of the first element starts and ends."""
    start = 2 + (element[1] - 128 if element[1] > 128 else 0)
    return start, start + (int.from_bytes(element[2:start], "big") if start > 2 else element[1])


def der_children(element):
    rest, children = element[slice(*der_bounds(element))], []
    while rest:
        children.append(rest[: der_bounds(rest)[1]])
        rest = rest[len(children[-1]) :]
    return children


def der(tag, *children):
    content = b"".join(children)
    return bytes([tag, 128 + 2]) + len(content).to_bytes(2, "big") + content


def test_another_certificate_in_the_signature_does_not_hide_a_revoked_issuer(report):
    """The decoy has the issuer's name and key, but it has expired, and no trusted CA has signed it."""
    text, label, encoded = (report.directory / "report").read_text().rpartition("signature: ")
    content_type, content = der_children(base64.b64decode(encoded))
    *fields, certificates, signers = der_children(der_children(content)[0])
    unrelated = Authority(x509.Name.from_rfc4514_string("CN=Unrelated"), ec.generate_private_key(ec.SECP256R1()))
    decoy = x509.load_pem_x509_certificate(unrelated.certify(report.issuer, 99, NOW - DAY)).public_bytes(DER)
    certificates = der(0xA0, decoy, *der_children(certificates))
    signature = der(0x30, content_type, der(0xA0, der(0x30, *fields, certificates, signers)))
    (report.directory / "with-decoy").write_text(f"{text}{label}{base64.b64encode(signature).decode()}\n")
    lists = report.issuer.list() + report.root.list(ISSUER_SERIAL)
    assert "certificate revoked" in report.error("root", lists, "with-decoy")


def test_a_list_from_after_the_expiry_of_the_author_gets_a_warning(report):
    later = report.issuer.list(age=NOW - report.author_expiry - DAY)
    for lists, has_warning in (later, True), (later + report.issuer.list(), False):
        done = report.verify("root", lists)
        assert done.returncode == 0 and ("may omit it" in done.stderr) == has_warning, done.stderr


def test_only_the_lists_of_the_verifier_count(report):
    """A signature can carry revocation lists, which it does not cover."""
    text, label, encoded = (report.directory / "report").read_text().rpartition("signature: ")
    content_type, content = der_children(base64.b64decode(encoded))
    *fields, signers = der_children(der_children(content)[0])  # SignedData (RFC 5652, section 5.1)
    lists = der(0xA1, report.issuer.list(age=DAY, encoding=DER))
    signature = der(0x30, content_type, der(0xA0, der(0x30, *fields, lists, signers)))
    (report.directory / "with-list").write_text(f"{text}{label}{base64.b64encode(signature).decode()}\n")
    assert report.error("root", report.issuer.list(), "with-list") is None
    assert "certificate revoked" in report.error("root", report.issuer.list(report.author_serial), "with-list")
