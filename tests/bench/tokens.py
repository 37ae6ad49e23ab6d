# SPDX-License-Identifier: Apache-2.0
"""Compares audited gets that carry an identity token with those that rely on a certificate, on the same cluster."""

import base64
import json
import statistics
import time

from clusters import run
from records import records, records_shape


def encode(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def trust_key(cluster, key):
    """Adds an issuer with a static key, whose group care has the role of the user care."""
    modulus = bytes.fromhex(run("openssl", "rsa", "-in", key, "-noout", "-modulus").partition("=")[2])
    issuer = {
        "name": "bench",
        "issuer": "bench",
        "audience": "strongroom",
        "algorithms": ["RS256"],
        "keys": json.dumps({"keys": [{"kty": "RSA", "e": "AQAB", "n": encode(modulus)}]}),
        "rules": [{"claim": "groups", "value": "care", "roles": ["care"]}],
    }
    policy = cluster.dir / "issuers.yaml"
    policy.write_text(
        cluster.call("policy", "show").replace("\nauth:\n", f"\nauth:\n  issuers: {json.dumps([issuer])}\n")
    )
    cluster.call("policy", "apply", policy)


def write_token(key, path):
    """Its groups make it about 1 KB long, like the token of a pod."""
    now = int(time.time())
    claims = {
        "iss": "bench",
        "aud": "strongroom",
        "sub": "system:serviceaccount:care:records",
        "iat": now,
        "exp": now + 86400,
        "groups": ["care", *(f"department-{number:02}" for number in range(21))],
    }
    text = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256"}, claims))
    path.write_text(text)
    run("openssl", "dgst", "-sha256", "-sign", key, "-out", path.with_suffix(".sig"), path)
    path.write_text(text + "." + encode(path.with_suffix(".sig").read_bytes()))


def token_gets(cluster, options, clients):
    key, token = cluster.dir / "issuer.key", cluster.dir / "identity-token"
    # This certificate has no user, so only the token can authorize the calls.
    with_token = {"user": "bearer", "token_file": token}
    if not cluster.filled:
        records(cluster, options, "get", clients)
        run(cluster.tool, "cert", "create-client", "--dir", cluster.operator, "bearer")
        run("openssl", "genrsa", "-out", key, 2048)
        trust_key(cluster, key)
        write_token(key, token)
        for i in cluster.voters:
            cluster.retry(
                lambda node=i: cluster.load("get", [node], calls=1, **with_token, **records_shape(options)), 0.2
            )
    ratios = cluster.filled.setdefault("ratios", [])
    order = -1 if len(ratios) % 2 else 1  # so that neither always follows the other
    result, baseline = [records(cluster, options, "get", clients, **caller) for caller in (with_token, {})[::order]][
        ::order
    ]
    ratios.append([result[field] / baseline[field] for field in ("value", "cpu_us")])
    rate, cpu = map(statistics.median, zip(*ratios))
    return {**result, "note": f"{rate:.2f} times the rate with a certificate, and {cpu:.2f} times its CPU time"}
