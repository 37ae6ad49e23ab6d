# SPDX-License-Identifier: Apache-2.0
"""A cluster with protected keys that accepts identity tokens, also from clients without a certificate."""

import base64
import contextlib
import http.client
import json

import grpc

from harness.auth.protected import ACCESS, ProtectedCluster
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.command import cli_json
from harness.identity.issuer import Issuer
from harness.policy import parse

ROLES = [*ACCESS["roles"], {"name": "strict", "require_verified_end_user": ["person/"]}]
# Each group gives the role of its name, and the group ops makes an administrator.
RULES = [
    *({"claim": "groups", "value": role, "roles": [role]} for role in ("care", "rota", "strict", "privacy-officer")),
    {"claim": "groups", "value": "ops", "administrator": True},
]
# The administrator deputy is not listed.
PEOPLE = [{"certificate": "root", "accounts": ["ruth"]}, {"certificate": "officer"}]


class Denied(Exception):
    """A call has failed. Its text is "REASON: message"."""


class TokenCluster(ProtectedCluster):
    """Initially trusts self.issuer under the name corp, with RULES and PEOPLE. settings changes that entry, and issuers
    replaces the whole list. `with` starts and closes it."""

    def __init__(self, directory, size=1, settings=None, issuers=None, **options):
        super().__init__(directory, size, **options)
        self.issuer = Issuer(self.dir / "issuer")
        self.entry = self.issuer.settings(**{"rules": RULES, "people": PEOPLE, **(settings or {})})
        self.auth.update(client_certificates="optional", issuers=issuers or [self.entry])
        self.top_level["access"] = {**ACCESS, "roles": ROLES}
        for node in self.nodes:
            node.write_config()

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            stack.callback(self.close)
            self.start()
            self.wait_fetched(*(entry["name"] for entry in self.auth["issuers"]))
            stack.pop_all()
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        super().close()
        self.issuer.close()

    def connect(self, node=None, client=None):
        """Returns an HTTPS connection, with the certificate client or without one."""
        node = node or next(node for node in self.nodes if node.is_running())
        context = self.tls_context(client or "app", alpn=None, certificate=client is not None)
        return contextlib.closing(
            http.client.HTTPSConnection("127.0.0.1", node.client_port, context=context, timeout=WAIT_TIMEOUT_S)
        )

    def anonymous_channel(self, node):
        return grpc.secure_channel(
            f"ipv4:127.0.0.1:{node.client_port}", grpc.ssl_channel_credentials(self.pki.read("ca.crt"))
        )

    def call(self, token, path, node=None, client=None, headers=None, connection=None, **request):
        """Calls the JSON API, such as "kv/put", once. Returns the response, or raises Denied."""
        headers = {**({"Authorization": "Bearer " + token} if token else {}), **(headers or {})}
        with contextlib.nullcontext(connection) if connection else self.connect(node, client) as web:
            web.request(
                "POST",
                "/v3/" + path,
                json.dumps(request, default=lambda data: base64.b64encode(data).decode()),
                headers,
            )
            response = web.getresponse()
            body = json.loads(response.read())
        if response.status != 200:
            raise Denied(f"{body['details'][0]['reason']}: {body['message']}")
        return body

    def describe(self, token, **options):
        return self.call(token, "strongroom/auth/describe-caller", **options)

    def outcome(self, token, path="strongroom/auth/describe-caller", **options):
        """Returns "ok", or the text of the denial."""
        try:
            self.call(token, path, **options)
        except Denied as denial:
            return str(denial)
        return "ok"

    def issuer_keys(self, name="corp"):
        """Returns the replicated IssuerKeys, or {}."""
        state = self.call(None, "strongroom/policy/get", client="root")["state"]
        return next((keys for keys in state.get("issuer_keys", []) if keys["name"] == name), {})

    def wait_fetched(self, *names):
        """Waits until the leader has tried to fetch the keys of these issuers."""
        wait_for(lambda: all(map(self.issuer_keys, names)), "the first fetch of the keys")

    def request_issuers(self, *entries):
        """Applies the current policy with these issuers as root. Returns the ID of the pending action, or None."""
        policy = parse(self.strongroom("policy", "show", client="root").stdout)
        policy["auth"]["issuers"] = entries
        (self.dir / "issuers.yaml").write_text(json.dumps(policy))
        return cli_json(self, "policy", "apply", self.dir / "issuers.yaml", client="root")[0].get("pending_id") or None

    def set_issuers(self, *entries):
        """The same, with the confirmation of officer if that is needed."""
        if pending := self.request_issuers(*entries):
            self.run("officer", f"pending confirm {pending}")
        self.wait_fetched(*(entry["name"] for entry in entries))
