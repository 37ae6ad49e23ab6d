# SPDX-License-Identifier: Apache-2.0
"""kube-apiserver and Vault on a cluster from `strongroom cluster init`, through the loss of its leader, and
kube-apiserver through the loss of its region."""

import contextlib
import json
import os
import pathlib
import ssl
import subprocess
import urllib.error
import urllib.request

from harness.cluster import WAIT_TIMEOUT_S, free_port, wait_for
from harness.external.conda import install
from harness.initialized import (
    Initialized,
    openssl,
    run,
    stack as stack,
)
from harness.runbook import blocks

# The programs have a loopback port with a certificate of their own making.
UNVERIFIED = ssl._create_unverified_context()  # pylint: disable=protected-access


class Store(Initialized):
    def __init__(self, exit_stack, has_standby=False):
        super().__init__(exit_stack, *["--standby=n4,z4,127.0.0.4"] * has_standby)
        if has_standby:
            self.page_ports[4] = free_port()
            self.permit_bootstrap(4)
            self.start(4)
        self.start_all()
        self.endpoints = ",".join(
            f"https://127.0.0.{i}:{self.ports['2379']}" for i in range(1, len(self.processes) + 1)
        )

    def do(self, line):
        words = line.replace("records/", "r/").split()[1:]
        result = run(*words) if words[0] == "cert" else self.root(*words)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def spawn(self, name, *command):
        with open(f"{name}.log", "w") as log:
            process = self.stack.enter_context(
                subprocess.Popen(command, stdout=log, stderr=log, env={**os.environ, "HOME": os.getcwd()})
            )
        self.stack.callback(process.kill)
        return process

    def kill_leader(self):
        def leader():
            status = json.loads(self.root("member", "list", "--json").stdout or "{}")
            members = status.get("members", [])
            ready = len(members) == 3 and all(member["caught_up"] for member in members)
            return ready and next((member["name"] for member in members if member["id"] == status["leader"]), None)

        self.processes[wait_for(leader, "a leader that all members follow")].kill()


def request(url, body=None, headers=None, accepted=()):
    """The JSON of a successful response, or None. An HTTP status in `accepted` counts as success."""
    call = urllib.request.Request(
        url, body and json.dumps(body).encode(), {"Content-Type": "application/json", **(headers or {})}
    )
    try:
        with urllib.request.urlopen(call, timeout=10, context=UNVERIFIED) as response:
            return json.loads(response.read() or '{"empty": true}')
    except urllib.error.HTTPError as error:
        return {"status": error.code} if error.code in accepted else None
    except OSError:
        return None


KUBERNETES_ADMIN = {"Authorization": "Bearer only-for-tests"}


def start_kube_apiserver(program, store):
    """Returns the URL of the config maps."""
    port = free_port()
    for line in blocks("kube-apiserver")[0].splitlines():
        store.do(line)
    openssl("ecparam -genkey -name prime256v1 -noout -out accounts.key")
    pathlib.Path("tokens").write_text("only-for-tests,admin,1,system:masters\n")
    store.spawn(
        "apiserver",
        program,
        f"--etcd-servers={store.endpoints}",
        "--etcd-cafile=r/operator/ca.crt",
        "--etcd-certfile=r/operator/kube-apiserver.crt",
        "--etcd-keyfile=r/operator/kube-apiserver.key",
        "--etcd-compaction-interval=2s",
        "--bind-address=127.0.0.1",
        "--advertise-address=192.0.2.1",
        f"--secure-port={port}",
        "--cert-dir=certs",
        "--token-auth-file=tokens",
        "--service-account-issuer=https://test",
        "--service-account-key-file=accounts.key",
        "--service-account-signing-key-file=accounts.key",
        "--service-cluster-ip-range=10.201.0.0/24",
    )
    # It exits if a startup hook loses its connection to the store, so wait until they have finished.
    ready = urllib.request.Request(f"https://127.0.0.1:{port}/readyz", headers=KUBERNETES_ADMIN)

    def is_ready():
        with contextlib.suppress(OSError), urllib.request.urlopen(ready, timeout=10, context=UNVERIFIED):
            return True

    wait_for(is_ready, "kube-apiserver", 2 * WAIT_TIMEOUT_S)
    return f"https://127.0.0.1:{port}/api/v1/namespaces/default/configmaps"


def create(url, name):  # 409: an earlier attempt has succeeded
    wait_for(
        lambda: request(url, {"metadata": {"name": name}}, KUBERNETES_ADMIN, accepted=[409]),
        f"{name} to be created",
        2 * WAIT_TIMEOUT_S,
    )


def open_watch(url, query=""):
    return urllib.request.urlopen(
        urllib.request.Request(f"{url}?watch=1{query}", headers=KUBERNETES_ADMIN),
        timeout=WAIT_TIMEOUT_S,
        context=UNVERIFIED,
    )


def test_kube_apiserver(stack):
    program = install("kubernetes-server=1.34", "kube-apiserver")
    store = Store(stack)
    url = start_kube_apiserver(program, store)
    create(url, "before")
    watch = stack.enter_context(open_watch(url))
    store.kill_leader()
    create(url, "after")
    assert [json.loads(watch.readline())["object"]["metadata"]["name"] for _ in range(2)] == ["before", "after"]
    wait_for(lambda: "compacted" in store.root("get", "compact_rev_key", "--revision", "1").stderr, "a compaction")


def test_kube_apiserver_survives_a_promotion(stack):
    program = install("kubernetes-server=1.34", "kube-apiserver")
    store = Store(stack, has_standby=True)
    url, standby = start_kube_apiserver(program, store), ("--endpoints", store.endpoints.split(",")[3])

    def cached():
        """Returns the names in the API server's watch cache, and its revision."""
        found = wait_for(lambda: request(url + "?resourceVersion=0", headers=KUBERNETES_ADMIN), "a list")
        return [item["metadata"]["name"] for item in found["items"]], found["metadata"]["resourceVersion"]

    create(url, "before")
    wait_for(
        lambda: (
            store.root(
                "get", "/registry/configmaps/default/before", "--stale", "--json", *standby, REGION="secondary"
            ).returncode
            == 0
        ),
        "replication",
    )
    store.processes["n4"].kill()
    create(url, "lost")
    wait_for(lambda: cached()[0] == ["before", "lost"], "the cache")
    old_version = cached()[1]
    watch = stack.enter_context(open_watch(url, f"&resourceVersion={old_version}"))
    for name in "n1", "n2", "n3":
        store.processes[name].kill()
    store.start(4)
    wait_for(lambda: store.root("member", "list", *standby).stdout, "the standby")
    promoted = store.call("r/operator/failover", "cluster", "promote", *standby)
    assert promoted.returncode == 0, promoted.stderr

    create(url, "after")
    wait_for(lambda: cached()[0] == ["after", "before"], "the API server to relist")
    assert int(cached()[1]) > int(old_version)
    # Its own watchers must relist too: their watch ends, and cannot be resumed.
    assert all(json.loads(line)["type"] == "ERROR" for line in watch)
    with open_watch(url, f"&resourceVersion={old_version}") as resumed:
        assert json.loads(resumed.readline())["object"]["code"] == 410


def test_vault_in_ha_mode(stack):
    program = install("vault=2.0.1", "vault")
    store = Store(stack)
    for line in (
        "cert create-client vault --dir r/operator",
        "user add vault --no-password",
        "role add vault",
        "role grant-permission vault readwrite /vault/ --prefix",
        "user grant-role vault vault",
    ):
        store.do(f"strongroom {line}")
    servers = {}
    for name in "ab":
        address, cluster_address = (f"127.0.0.1:{free_port()}" for _ in range(2))
        pathlib.Path(f"{name}.json").write_text(
            json.dumps(
                {
                    "storage": {
                        "etcd": {
                            "address": store.endpoints,
                            "ha_enabled": "true",
                            "lock_timeout": "3s",
                            "tls_ca_file": "r/operator/ca.crt",
                            "tls_cert_file": "r/operator/vault.crt",
                            "tls_key_file": "r/operator/vault.key",
                        }
                    },
                    "listener": {"tcp": {"address": address, "cluster_address": cluster_address, "tls_disable": True}},
                    "api_addr": f"http://{address}",
                    "cluster_addr": f"https://{cluster_address}",
                    "disable_mlock": True,
                }
            )
        )
        servers[f"http://{address}/v1/"] = store.spawn(name, program, "server", "-config", f"{name}.json")
    first = next(iter(servers))
    wait_for(lambda: request(first + "sys/seal-status"), "Vault to start")
    secrets = wait_for(
        lambda: request(first + "sys/init", {"secret_shares": 1, "secret_threshold": 1}), "Vault's initialization"
    )
    for url in servers:
        wait_for(lambda url=url: request(url + "sys/unseal", {"key": secrets["keys"][0]}), "Vault to be unsealed")

    def active():
        return next((url for url in servers if (request(url + "sys/leader") or {}).get("is_self")), None)

    def call(path, body=None):
        token = {"X-Vault-Token": secrets["root_token"]}
        return wait_for(lambda: (url := active()) and request(url + path, body, token), f"Vault to serve {path}")

    call("sys/mounts/secret", {"type": "kv", "options": {"version": "2"}})
    deep = "secret/data/production/eu-central-1/platform-team/payments-service/postgres/primary/"
    call(deep + "before", {"data": {"value": "1"}})
    store.kill_leader()
    call(deep + "after", {"data": {"value": "2"}})
    servers.pop(wait_for(active, "an active Vault")).kill()
    assert [call(deep + name)["data"]["data"]["value"] for name in ("before", "after")] == ["1", "2"]
