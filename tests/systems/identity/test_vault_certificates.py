# SPDX-License-Identifier: Apache-2.0
"""A cluster runs on certificates of a real Vault with allowed_domains, while Vault Agent renews them and Prometheus
evaluates deploy/alerts.yaml.

Certificates live for 30 s. The agent renews them early, because its default would leave a busy machine only two
seconds. tests/cluster/auth/test_renewal_warnings.py covers that default, with real lifetimes."""

import json
import pathlib
import subprocess
import urllib.parse
import urllib.request

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.alerts import RULES
from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S, free_port, wait_for
from harness.identity.provider import Rejected
from harness.identity.vault_pki import DOMAIN, VaultPki
from harness.initialized import Initialized, run, stack

__all__ = ["stack"]  # a fixture

RENEWALS = 10


def node_template(cluster, i):
    """The template of docs/operations/company-ca.md. The signal saves the seconds until the node would notice."""
    tls = pathlib.Path(f"r/n{i}/tls").resolve()
    return {
        "contents": f'{{{{ with pkiCert "pki/issue/node" "common_name=n{i}.{DOMAIN}" "ip_sans=127.0.0.{i}" "ttl=30s" }}}}'
        "{{ .Cert }}{{ .Key }}{{ end }}",
        "destination": f"{tls}/node.pem",
        "perms": "0600",
        "command": f"kill -HUP {cluster.processes[f'n{i}'].pid}",
    }


def application_template():
    return {
        "contents": '{{ with pkiCert "pki/issue/client" "common_name=care" "ttl=30s" }}{{ .Cert }}{{ .Key }}{{ end }}',
        "destination": str(pathlib.Path("care.pem").resolve()),
        "perms": "0600",
    }


def start_prometheus(stack, cluster):
    """Returns a function that evaluates a query."""
    targets = [f"127.0.0.1:{port}" for port in cluster.page_ports.values()]
    config = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [str(RULES)],
        "scrape_configs": [{"job_name": "strongroom", "static_configs": [{"targets": targets}]}],
    }
    pathlib.Path("prometheus.yml").write_text(json.dumps(config))
    address = f"127.0.0.1:{free_port()}"
    command = [
        "prometheus",
        "--config.file=prometheus.yml",
        "--storage.tsdb.path=tsdb",
        f"--web.listen-address={address}",
    ]
    process = stack.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL))
    stack.callback(process.kill)

    def query(text):
        url = f"http://{address}/api/v1/query?{urllib.parse.urlencode({'query': text})}"
        with urllib.request.urlopen(url, timeout=WAIT_TIMEOUT_S) as response:
            return json.load(response)["data"]["result"]

    def has_all_targets():
        try:
            return len(query("strongroom_node_info")) == len(targets)
        except OSError:
            return False

    wait_for(has_all_targets, "the first scrapes", LONG_TIMEOUT_S)
    return query


def connect(stack, cluster, i):
    """Returns a stub whose connection stays open, and which retries nothing."""
    files = (pathlib.Path(f"r/operator/{name}").read_bytes() for name in ("ca.crt", "root.key", "root.crt"))
    address = f"127.0.0.{i}:{cluster.ports['2379']}"
    channel = grpc.secure_channel(address, grpc.ssl_channel_credentials(*files), [("grpc.enable_retries", 0)])
    return rpc_pb2_grpc.KVStub(stack.enter_context(channel))


def test_ten_renewals_cause_no_alert_and_no_failed_call(stack, tmp_path):
    vault = stack.enter_context(VaultPki(tmp_path / "vault"))
    run("cert", "create-node", "node", "--dir=bare", "--csr", check=True)
    with pytest.raises(Rejected, match="not allowed by this role"):
        vault.sign("bare/node.csr")

    options = ["--csr", f"--ca-cert={vault.root_file}", f"--certificate-name={{name}}.{DOMAIN}", "--user=care=care/"]
    cluster = Initialized(stack, *options, "--json")
    for request in json.loads(cluster.made.stdout)["requests"]:
        vault.sign(request)
    for path in pathlib.Path("r").glob("n*/strongroom.yaml"):  # a busy machine must cause no election
        path.write_text(path.read_text().replace("election_timeout: 500ms", "election_timeout: 3s"))
    cluster.start_all()
    for name in cluster.processes:
        assert cluster.root("member", "wait", name).returncode == 0
    query = start_prometheus(stack, cluster)
    stubs = [connect(stack, cluster, i) for i in (1, 2, 3)]
    agent = vault.start_agent(stack, [*(node_template(cluster, i) for i in (1, 2, 3)), application_template()], 0.2)
    for path in "care.pem", *(f"r/{name}/tls/node.pem" for name in cluster.processes):
        wait_for(pathlib.Path(path).exists, (vault.dir / "agent.log").read_text)
    for path in pathlib.Path("r").glob("n*/here"):
        staged = path.with_suffix(".new")  # the agent may cause a reload at any time
        staged.write_text(path.read_text().replace("node.crt", "node.pem").replace("node.key", "node.pem"))
        staged.replace(path)
    issued = set()

    def has_renewed():
        assert agent.poll() is None
        for stub in stubs:
            stub.Put(rpc_pb2.PutRequest(key=b"k", value=b"v"), timeout=WAIT_TIMEOUT_S)
        issued.add(pem := pathlib.Path("care.pem").read_text())
        for name in "copy.crt", "copy.key":  # the agent may replace its file between the command's two reads
            pathlib.Path(name).touch(0o600)
            pathlib.Path(name).write_text(pem)
        written = cluster.call("copy", "put", "care/a", "b")
        assert written.returncode == 0, written.stderr
        findings = json.loads(cluster.root("status", "--json").stdout)["findings"]
        assert not [one for one in findings if one["name"].startswith(("certificate", "member", "reload"))]
        logs = [pathlib.Path(f"r/{name}/log").read_text() for name in cluster.processes]
        return len(issued) > RENEWALS and all(log.count('TLS files" port=peer') > RENEWALS for log in logs)

    wait_for(has_renewed, "ten renewals of each certificate", 3 * LONG_TIMEOUT_S)
    changes = query('changes(strongroom_certificate_expiration_timestamp_seconds{port="peer",certificate="own"}[1h])')
    assert len(changes) == 3 and all(int(one["value"][1]) > 1 for one in changes)  # so the rules had their input
    assert query('max_over_time(ALERTS{alertname=~"Strongroom(Certificate|Restart).*"}[1h])') == []  # not even pending
    assert query('max_over_time(ALERTS{alertstate="firing"}[1h])') == []
