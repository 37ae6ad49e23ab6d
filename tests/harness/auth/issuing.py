# SPDX-License-Identifier: Apache-2.0
"""Issues certificates with any names and lifetime, as the CA product of a company would."""

import datetime
import ipaddress
import pathlib

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec


def from_now(seconds):
    return (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=seconds)).replace(tzinfo=None)


def names_of(*texts):
    """Each text is a URI, an IPv4 address, or a DNS name."""

    def name_of(text):
        if "://" in text:
            return x509.UniformResourceIdentifier(text)
        return x509.IPAddress(ipaddress.ip_address(text)) if text[-1].isdigit() and "." in text else x509.DNSName(text)

    return x509.SubjectAlternativeName(map(name_of, texts))


def issue(ca_dir, source, target=None, names=None, age_s=60, left_s=86400):
    """Certifies the subject, key, and extensions of source, which is a certificate or a signing request. names replaces
    its alternative names. Replaces the file target, which by default is source with the suffix .crt."""
    ca_dir, source = pathlib.Path(ca_dir), pathlib.Path(source)
    ca = x509.load_pem_x509_certificate((ca_dir / "ca.crt").read_bytes())
    key = serialization.load_pem_private_key((ca_dir / "ca.key").read_bytes(), None)
    if source.suffix == ".csr":
        old = x509.load_pem_x509_csr(source.read_bytes())
        assert old.is_signature_valid
    else:
        old = x509.load_pem_x509_certificate(source.read_bytes())
    new = x509.CertificateBuilder(
        ca.subject, old.subject, old.public_key(), x509.random_serial_number(), from_now(-age_s), from_now(left_s)
    )
    for extension in old.extensions:
        if isinstance(extension.value, x509.AuthorityKeyIdentifier) and old.issuer != ca.subject:
            continue
        is_replaced = names is not None and isinstance(extension.value, x509.SubjectAlternativeName)
        new = new.add_extension(names_of(*names) if is_replaced else extension.value, extension.critical)
    staged = source.with_suffix(".staged")
    staged.write_bytes(new.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))
    staged.replace(target or source.with_suffix(".crt"))


def create_intermediate(ca_dir, directory, age_s, left_s):
    """Creates ca.crt and ca.key in directory, for a CA under the one in ca_dir, whose certificate is replaced by one
    that permits that."""
    ca_dir, directory = pathlib.Path(ca_dir), pathlib.Path(directory)
    root = x509.load_pem_x509_certificate((ca_dir / "ca.crt").read_bytes())
    root_key = serialization.load_pem_private_key((ca_dir / "ca.key").read_bytes(), None)
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(x509.OID_COMMON_NAME, "Issuing CA")])
    new = x509.CertificateBuilder(
        root.subject, subject, key.public_key(), x509.random_serial_number(), from_now(-age_s), from_now(left_s)
    ).add_extension(x509.BasicConstraints(True, 0), True)
    pem = serialization.Encoding.PEM
    permitting = x509.CertificateBuilder(
        root.subject, root.subject, root.public_key(), root.serial_number, from_now(-60), from_now(3650 * 86400)
    ).add_extension(x509.BasicConstraints(True, 1), True)
    (ca_dir / "ca.crt").write_bytes(permitting.sign(root_key, hashes.SHA256()).public_bytes(pem))
    directory.mkdir()
    (directory / "ca.crt").write_bytes(new.sign(root_key, hashes.SHA256()).public_bytes(pem))
    (directory / "ca.key").write_bytes(
        key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )


def empty_crl(ca_dir, age_s, left_s):
    """Returns a revocation list of the CA in ca_dir, in PEM."""
    ca = x509.load_pem_x509_certificate((ca_dir / "ca.crt").read_bytes())
    key = serialization.load_pem_private_key((ca_dir / "ca.key").read_bytes(), None)
    new = x509.CertificateRevocationListBuilder(ca.subject, from_now(-age_s), from_now(left_s))
    return new.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
