# SPDX-License-Identifier: Apache-2.0
"""Issues the certificates and revocation lists that real CAs issue, and `strongroom cert` does not."""

import datetime
import ipaddress
import pathlib

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

SERVER, CLIENT = ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH
PEM = serialization.Encoding.PEM


def in_days(days):
    return datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=days)


def key_usage(*allowed):
    names = (
        "digital_signature content_commitment key_encipherment data_encipherment key_agreement key_cert_sign "
        "crl_sign encipher_only decipher_only"
    )
    return x509.KeyUsage(**{name: name in allowed for name in names.split()})


class Certificate:
    """A certificate with its key. Without an issuer, it is self-signed."""

    def __init__(self, common_names, issuer, extensions, days=90, curve=ec.SECP256R1):
        self.key = ec.generate_private_key(curve())
        self.issuer = issuer
        self.subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name) for name in common_names])
        signer = issuer or self
        builder = x509.CertificateBuilder(
            signer.subject, self.subject, self.key.public_key(), x509.random_serial_number(), in_days(-2), in_days(days)
        )
        for extension in (
            *extensions,
            x509.SubjectKeyIdentifier.from_public_key(self.key.public_key()),
            x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.key.public_key()),
        ):
            is_critical = isinstance(extension, x509.BasicConstraints) or (
                isinstance(extension, x509.SubjectAlternativeName) and not common_names
            )
            builder = builder.add_extension(extension, is_critical)
        self.x509 = builder.sign(signer.key, hashes.SHA256())
        self.pem = self.x509.public_bytes(PEM)

    def chain(self):
        """Returns the PEM chain, with intermediates but without the root."""
        return self.pem + self.issuer.chain() if self.issuer else b""

    def write(self, stem):
        """Writes STEM.crt and STEM.key."""
        pathlib.Path(f"{stem}.crt").write_bytes(self.chain())
        key = pathlib.Path(f"{stem}.key")
        key.touch(mode=0o600)
        key.write_bytes(self.key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))


class Authority(Certificate):
    def __init__(self, name, issuer=None, usages=None, **options):
        extensions = [x509.BasicConstraints(True, None), key_usage("key_cert_sign", "crl_sign")]
        super().__init__([name], issuer, extensions + ([x509.ExtendedKeyUsage(usages)] if usages else []), **options)

    def node(self, name, usages=(SERVER, CLIENT), address="127.0.0.1", key_use="digital_signature", **options):
        names = x509.SubjectAlternativeName([x509.DNSName(name), x509.IPAddress(ipaddress.ip_address(address))])
        return Certificate([name], self, [names, x509.ExtendedKeyUsage(usages), key_usage(key_use)], **options)

    def client(self, *common_names, uris=()):
        names = [x509.SubjectAlternativeName(map(x509.UniformResourceIdentifier, uris))] if uris else []
        return Certificate(common_names, self, [*names, x509.ExtendedKeyUsage([CLIENT])])

    def crl(self, *revoked, extension=None, entry_extension=None, critical=True):
        builder = x509.CertificateRevocationListBuilder(self.subject, in_days(-1), in_days(30))
        if extension is not None:
            builder = builder.add_extension(extension, critical)
        for certificate in revoked:
            entry = x509.RevokedCertificateBuilder(certificate.x509.serial_number, in_days(-1))
            if entry_extension is not None:
                entry = entry.add_extension(entry_extension, critical)
            builder = builder.add_revoked_certificate(entry.build())
        return builder.sign(self.key, hashes.SHA256()).public_bytes(PEM)


def install(cluster, ca):
    """Makes ca the only trust anchor of a cluster that has not started, and reissues its certificates."""
    (cluster.pki.dir / "ca.crt").write_bytes(ca.pem)
    ca.client("app").write(cluster.pki.path("app"))
    for node in cluster.nodes:
        ca.node(node.name).write(cluster.pki.path(node.name))
