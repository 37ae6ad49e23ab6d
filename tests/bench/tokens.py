# SPDX-License-Identifier: Apache-2.0
"""Compares audited gets that carry an identity token with those that rely on a certificate, on the same cluster. The token is
the caller's, or that of an end user whose caseload must have the person."""

import base64
import json
import statistics
import time
import uuid

from clusters import run
from records import records, records_shape
from shares import add_user

CASELOAD = 50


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
        "end_user_audiences": ["care-app"],
        "rules": [{"claim": "groups", "value": role, "roles": [role]} for role in ("care", "carer", "manager")],
    }
    policy = cluster.dir / "issuers.yaml"
    policy.write_text(
        cluster.call("policy", "show").replace("\nauth:\n", f"\nauth:\n  issuers: {json.dumps([issuer])}\n")
    )
    cluster.call("policy", "apply", policy)


def write_token(key, path, **changes):
    """Without changes, its groups make it about 1 KB long, like the token of a pod."""
    now = int(time.time())
    claims = {
        "iss": "bench",
        "aud": "strongroom",
        "sub": "system:serviceaccount:care:records",
        "iat": now,
        "exp": now + 86400,
        "groups": ["care", *(f"department-{number:02}" for number in range(21))],
        **changes,
    }
    text = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256"}, claims))
    path.write_text(text)
    run("openssl", "dgst", "-sha256", "-sign", key, "-out", path.with_suffix(".sig"), path)
    path.write_text(text + "." + encode(path.with_suffix(".sig").read_bytes()))


def person_id(number):
    """As load_uuid."""
    halves = [(number + 1) * factor % 2**64 for factor in (0x9E3779B97F4A7C15, 0xBF58476D1CE4E5B9)]
    return str(uuid.UUID(int=halves[0] << 64 | halves[1]))


def set_up(cluster, options, clients):
    """Returns the options of the load for each kind of token."""
    key = cluster.dir / "issuer.key"
    callers = {
        # This certificate has no user, so only the token can authorize the calls.
        "caller": {"user": "bearer", "token_file": cluster.dir / "identity-token"},
        "end user": {"user": "portal", "token_file": cluster.dir / "end-user-token", "of_end_user": 1},
    }
    if cluster.filled:
        return callers
    records(cluster, options, "get", clients)
    run(cluster.tool, "cert", "create-client", "--dir", cluster.operator, "bearer")
    add_user(cluster, "portal", "person/")
    cluster.call("role", "require-permitted-end-user", "portal", "person/", "--prefix")
    # The first segment stands for the tenant. Other tenants would not add to the policy, or to a check.
    for role, pattern in ("manager", "{org}/"), ("carer", "{org}/{caseload}/"):
        cluster.call("role", "add", role)
        cluster.call("role", "grant-permission", role, "readwrite", pattern, "--prefix")
    run("openssl", "genrsa", "-out", key, 2048)
    trust_key(cluster, key)
    write_token(key, callers["caller"]["token_file"])
    caseload = [person_id(number) for number in range(CASELOAD)]
    write_token(key, callers["end user"]["token_file"], aud="care-app", groups="carer", org="person", caseload=caseload)
    for i in cluster.voters:
        cluster.retry(
            lambda node=i: cluster.load("get", [node], calls=1, **callers["caller"], **records_shape(options)), 0.2
        )
    return callers


def token_gets(cluster, options, clients, holder):
    with_token = set_up(cluster, options, clients)[holder]
    people = CASELOAD if holder == "end user" else None
    ratios = cluster.filled.setdefault(f"ratios of the {holder}", [])
    order = -1 if len(ratios) % 2 else 1  # so that neither always follows the other
    result, baseline = [
        records(cluster, options, "get", clients, people, **caller) for caller in (with_token, {})[::order]
    ][::order]
    ratios.append([result[field] / baseline[field] for field in ("value", "cpu_us")])
    rate, cpu = map(statistics.median, zip(*ratios))
    return {**result, "note": f"{rate:.2f} times the rate with a certificate, and {cpu:.2f} times its CPU time"}
