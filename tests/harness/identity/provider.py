# SPDX-License-Identifier: Apache-2.0
"""What the real identity providers have in common: a process that serves HTTPS with a CA of its own."""

import base64
import contextlib
import json
import os
import pathlib
import signal
import ssl
import subprocess
import urllib.error
import urllib.parse
import urllib.request

from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S, Pki, free_port, wait_for
from harness.identity.issuer import AUDIENCE, END_USER_AUDIENCE

DISCOVERY = "/.well-known/openid-configuration"
DEVICE_GRANT = "urn:ietf:params:oauth:grant-type:device_code"


def header_of(token):
    return json.loads(base64.urlsafe_b64decode(token.split(".")[0] + "=="))


def claims_of(token):
    return json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))


def final_outcome(cluster, token):
    """Returns cluster.outcome(token). Like a client, it retries only while the cluster fetches the token's key."""
    return wait_for(
        lambda: "ISSUER_KEY_UNAVAILABLE" not in (outcome := cluster.outcome(token)) and outcome, "the token's key"
    )


class Rejected(OSError):
    """The provider has responded with an error. Its text is "STATUS: body"."""


class Provider:
    """A subclass defines start(). `with` starts and stops it. issuer is the claim iss of its tokens."""

    def __init__(self, directory):
        self.dir = pathlib.Path(directory)
        self.dir.mkdir(parents=True, exist_ok=True)
        self.pki = Pki(self.dir / "pki")
        self.pki.node("provider")
        self.ca_file, self.certificate_file, self.key_file = map(
            self.pki.path, ("ca.crt", "provider.crt", "provider.key")
        )
        self.tls = ssl.create_default_context(cafile=self.ca_file)
        self.port, self.process = free_port(), None
        self.url = self.issuer = f"https://127.0.0.1:{self.port}"

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            stack.callback(self.close)
            self.start()
            stack.pop_all()
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        if self.process is not None:
            self.signal(signal.SIGKILL)
            self.process.wait()
            self.process = None

    def signal(self, number):
        """Signals its process group, because Keycloak is the child of a script."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    def spawn(self, command, probe, **environment):
        """Starts the process, and waits until probe() raises no OSError."""
        with open(self.dir / "log", "ab") as log:
            self.process = subprocess.Popen(
                command,
                cwd=self.dir,
                env={**os.environ, **environment},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                process_group=0,
            )

        def is_ready():
            assert self.process.poll() is None, (self.dir / "log").read_text()[-4000:]
            with contextlib.suppress(OSError):
                probe()
                return True

        wait_for(is_ready, f"{command[0]} to start", LONG_TIMEOUT_S)

    def request(self, path, body=None, form=None, token=None, headers=None, method=None):
        """Sends body as JSON, or form, to a path or a URL. Returns the response if it is JSON, or raises Rejected."""
        request = urllib.request.Request(urllib.parse.urljoin(self.url, path), headers=headers or {}, method=method)
        if body is not None:
            request.data = json.dumps(body).encode()
            request.add_header("Content-Type", "application/json")
        if form is not None:
            request.data = urllib.parse.urlencode(form).encode()
        if token is not None:
            request.add_header("Authorization", "Bearer " + token)
        try:
            with urllib.request.urlopen(request, context=self.tls, timeout=WAIT_TIMEOUT_S) as response:
                return json.loads(response.read() or "null") if "json" in response.headers.get_content_type() else None
        except urllib.error.HTTPError as error:
            raise Rejected(f"{error.code}: {error.read().decode()}") from None

    def settings(self, **changes):
        """Returns an entry of auth.issuers, without rules. None removes a setting."""
        entry = {
            "name": "corp",
            "issuer": self.issuer,
            "audience": AUDIENCE,
            "end_user_audiences": [END_USER_AUDIENCE],
            "algorithms": ["RS256"],
            "ca": self.pki.read("ca.crt").decode(),
            **changes,
        }
        return {name: value for name, value in entry.items() if value is not None}
