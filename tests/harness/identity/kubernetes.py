# SPDX-License-Identifier: Apache-2.0
"""Runs kube-apiserver from conda-forge, which issues the tokens of service accounts without the rest of Kubernetes."""

from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from harness.external import conda
from harness.identity.issuer import AUDIENCE, Key
from harness.identity.provider import Provider

ADMIN_TOKEN = "only-for-tests"
KEYS_PATH = "/openid/v1/jwks"


class Kubernetes(Provider):
    """store is the running Cluster that has its data. Changes of issuer, keys_url, and key_files apply at the next start."""

    def __init__(self, directory, store):
        super().__init__(directory)
        self.store, self.key_files = store, []
        self.issuer, self.keys_url = "https://kubernetes.default.svc.cluster.local", self.url + KEYS_PATH
        (self.dir / "tokens").write_text(f"{ADMIN_TOKEN},admin,1,system:masters\n")
        self.add_key("RS256")

    def add_key(self, algorithm):
        """The last key signs."""
        key = Key(algorithm)
        self.key_files.append(self.dir / f"{key.id}.key")
        self.key_files[-1].write_bytes(
            key.private.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption())
        )

    def start(self):
        path = self.store.pki.path
        self.spawn(
            [
                conda.install("kubernetes-server=1.34", "kube-apiserver"),
                f"--etcd-servers={self.store.endpoints()}",
                f"--etcd-cafile={path('ca.crt')}",
                f"--etcd-certfile={path('app.crt')}",
                f"--etcd-keyfile={path('app.key')}",
                "--bind-address=127.0.0.1",
                "--advertise-address=192.0.2.1",
                f"--secure-port={self.port}",
                f"--tls-cert-file={self.certificate_file}",
                f"--tls-private-key-file={self.key_file}",
                "--token-auth-file=tokens",
                "--authorization-mode=RBAC",
                "--service-cluster-ip-range=10.201.0.0/24",
                f"--service-account-issuer={self.issuer}",
                f"--service-account-jwks-uri={self.keys_url}",
                f"--service-account-signing-key-file={self.key_files[-1]}",
                *(f"--service-account-key-file={file}" for file in self.key_files),
            ],
            lambda: (self.request("/readyz", token=ADMIN_TOKEN), self.admin("")),
        )

    def restart(self):
        self.close()
        self.start()

    def admin(self, path, body=None, namespace="default", **options):
        return self.request(f"/api/v1/namespaces/{namespace}/{path}", body, token=ADMIN_TOKEN, **options)

    def add_account(self, name, namespace="default"):
        """Returns its UID."""
        return self.admin("serviceaccounts", {"metadata": {"name": name}}, namespace)["metadata"]["uid"]

    def token(self, account, namespace="default", audiences=(AUDIENCE,), **spec):
        """Requests a token, as the kubelet does for a projected volume. Without audiences, it is for the API server."""
        return self.admin(f"serviceaccounts/{account}/token", {"spec": {"audiences": audiences, **spec}}, namespace)[
            "status"
        ]["token"]
