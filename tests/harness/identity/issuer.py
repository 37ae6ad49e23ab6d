# SPDX-License-Identifier: Apache-2.0
"""An issuer that a test controls completely. It signs the tokens and has the faults that a real provider would not."""

import base64
import http.server
import json
import secrets
import ssl
import threading
import time

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa, utils

from harness.cluster import WAIT_TIMEOUT_S, Pki

CURVES = {
    "ES256": ("P-256", ec.SECP256R1, 32),
    "ES384": ("P-384", ec.SECP384R1, 48),
    "ES512": ("P-521", ec.SECP521R1, 66),
}
AUDIENCE, END_USER_AUDIENCE = "strongroom", "care-app"


def encode(value):
    """Returns the base64url of bytes, or of a dict without its None values."""
    if isinstance(value, dict):
        value = json.dumps({name: member for name, member in value.items() if member is not None}).encode()
    return base64.urlsafe_b64encode(value).decode().rstrip("=")


class Key:
    """A new signing key. jwk is its public part."""

    def __init__(self, algorithm="RS256", bits=2048):
        self.algorithm, self.id = algorithm, secrets.token_hex(8)
        if algorithm in CURVES:
            name, curve, size = CURVES[algorithm]
            self.private = ec.generate_private_key(curve())
            point = self.private.public_key().public_numbers()
            self.jwk = {
                "kty": "EC",
                "crv": name,
                "x": encode(point.x.to_bytes(size)),
                "y": encode(point.y.to_bytes(size)),
            }
        else:
            self.private = rsa.generate_private_key(65537, bits)
            self.jwk = {
                "kty": "RSA",
                "e": "AQAB",
                "n": encode(self.private.public_key().public_numbers().n.to_bytes(bits // 8)),
            }
        self.jwk["kid"] = self.id

    def sign(self, claims, **header):
        """Returns a token. claims is a dict, or the bytes of the payload."""
        text = encode({"alg": self.algorithm, "kid": self.id, "typ": "JWT", **header}) + "." + encode(claims)
        digest = getattr(hashes, "SHA" + self.algorithm[2:])()
        if self.algorithm in CURVES:
            numbers = utils.decode_dss_signature(self.private.sign(text.encode(), ec.ECDSA(digest)))
            return text + "." + encode(b"".join(number.to_bytes(CURVES[self.algorithm][2]) for number in numbers))
        scheme = (
            padding.PKCS1v15() if self.algorithm[0] == "R" else padding.PSS(padding.MGF1(digest), digest.digest_size)
        )
        return text + "." + encode(self.private.sign(text.encode(), scheme, digest))


class _Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        issuer = self.server.issuer
        issuer.requests.append((self.path, self.headers["Authorization"]))
        issuer.responsive.wait(WAIT_TIMEOUT_S)
        documents = {
            issuer.discovery_path: {"issuer": issuer.name, "jwks_uri": issuer.url + issuer.keys_path},
            issuer.keys_path: issuer.key_set(),
        }
        body = json.dumps(documents.get(self.path)).encode()
        self.send_response(issuer.status if self.path in documents else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Issuer:
    """Serves discovery and keys over HTTPS until it is closed. Set status to 503 for an outage, or clear responsive to
    make it hang. The last of keys signs."""

    def __init__(self, directory):
        self.pki = Pki(directory)
        self.pki.node("issuer")
        self.keys, self.other_jwks, self.requests, self.status = [Key()], [], [], 200
        self.discovery_path, self.keys_path = "/.well-known/openid-configuration", "/keys"
        self.responsive = threading.Event()
        self.responsive.set()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.pki.path("issuer.crt"), self.pki.path("issuer.key"))
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), _Handler)
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True, do_handshake_on_connect=False)
        self.server.issuer, self.server.handle_error = self, lambda *_: None  # nodes are killed during requests
        self.url = self.name = f"https://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def close(self):
        self.responsive.set()
        self.server.shutdown()
        self.server.server_close()

    def key_set(self):
        return {"keys": self.other_jwks + [key.jwk for key in self.keys]}

    def settings(self, **changes):
        """Returns an entry of auth.issuers, without rules. None removes a setting."""
        entry = {
            "name": "corp",
            "issuer": self.name,
            "audience": AUDIENCE,
            "end_user_audiences": [END_USER_AUDIENCE],
            "algorithms": ["RS256"],
            "ca": self.pki.read("ca.crt").decode(),
            **changes,
        }
        return {name: value for name, value in entry.items() if value is not None}

    def token(self, account="billing", groups=("care",), lifetime=3600, key=None, header=None, **claims):
        """Returns a caller's token, which is valid for lifetime seconds. None removes a claim."""
        now = time.time()
        claims = {
            "iss": self.name,
            "aud": AUDIENCE,
            "sub": account,
            "groups": groups,
            "iat": int(now),
            "exp": now + lifetime,
            **claims,
        }
        return (key or self.keys[-1]).sign(claims, **(header or {}))

    def end_user_token(self, account="dr-jones", **options):
        return self.token(account, None, **{"aud": END_USER_AUDIENCE, **options})
