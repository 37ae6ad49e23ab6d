# SPDX-License-Identifier: Apache-2.0
"""The interface that the models and the emulators share."""

import itertools
import json
import pathlib

from harness.backup.target import PREFIX

TOKEN = "test-access-token"
TOKEN_CREDENTIALS = json.dumps({"access_token": TOKEN})


class Server:
    """Subclasses provide start(), close(), make_bucket(), and the attribute endpoint."""

    ca = None  # the path of the CA certificate, if the server uses TLS

    def __init__(self, directory):
        self.dir = pathlib.Path(directory)
        self.dir.mkdir(parents=True, exist_ok=True)
        self.numbers = itertools.count(1)

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_):
        self.close()

    def credentials_file(self, text):
        """Writes @text to a new private file, and returns its path."""
        path = self.dir / f"credentials-{self.port}-{next(self.numbers)}"
        path.touch(0o600)
        path.write_text(text)
        return str(path)


class Bucket:
    """A bucket or a container.

    url: a target in it, with the prefix PREFIX. root_url has no prefix.
    policy_settings: the other settings of the target that belong in a backup policy.
    node_settings: those that belong in a node's configuration.

    Subclasses provide read(name), write(name, content), and delete(name), which do not use Strongroom's code. Names are
    relative to url, and keys to root_url.
    """

    def __init__(self, server, name, root_url, region, credentials):
        self.server, self.name, self.root_url = server, name, root_url
        self.url = f"{root_url}/{PREFIX}"
        self.policy_settings = {"endpoint": server.endpoint, "region": region}
        self.node_settings = {"credentials_file": server.credentials_file(credentials)}
        if server.ca:
            self.node_settings["ca_file"] = str(server.ca)

    @staticmethod
    def key(name):
        return f"{PREFIX}/{name}"
