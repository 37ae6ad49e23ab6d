# SPDX-License-Identifier: Apache-2.0
"""Tests the manifests that the Helm chart renders."""

import pytest
import yaml

from harness.cluster import ROOT, STRONGROOMD
from harness.runbook import blocks_of

RENDER = "$SOURCE/deploy/kubernetes/render"
[TOKEN_VALUES], [_, APPLICATION] = map(yaml.safe_load_all, blocks_of(ROOT / "docs/operations/kubernetes.md", "yaml"))


def rendered(sandbox, template, values):
    (sandbox.dir / "values.yaml").write_text(yaml.safe_dump(values))
    return yaml.safe_load(sandbox.run(f"{RENDER} -f values.yaml -s templates/{template}.yaml"))


def test_the_plain_manifests_are_the_chart(tools, sandbox):
    sandbox.run("helm lint --strict $SOURCE/deploy/kubernetes/chart")
    sandbox.run(f"{RENDER} | diff - $SOURCE/deploy/kubernetes/strongroom.yaml")


def test_an_empty_list_opens_no_port(tools, sandbox):
    """In a NetworkPolicy, an empty `from` allows all sources."""
    policy = rendered(sandbox, "network-policy", {"networkPolicy": {"clients": [], "monitoring": []}})
    assert {rule["ports"][0]["port"]: len(rule["from"]) for rule in policy["spec"]["ingress"]} == {2379: 1, 2380: 1}


def test_the_web_console_of_the_guide(tools, sandbox):
    values = yaml.safe_load(blocks_of(ROOT / "docs/operations/console-setup.md", "yaml")[-1])
    assert yaml.safe_load(rendered(sandbox, "config", values)["data"]["n1.yaml"])["console"] == {
        "listen": "0.0.0.0:2383",
        "urls": values["webConsole"]["urls"],
        "certificate": "/etc/strongroom/console.crt",
        "private_key": "/etc/strongroom/console.key",
    }
    assert "path: console.key" in sandbox.run(f"{RENDER} -f values.yaml -s templates/members.yaml")
    assert rendered(sandbox, "web-console", values)["spec"]["ports"] == [
        {"name": "web-console", "port": 443, "targetPort": "web-console"}
    ]
    rule = {"ports": [{"port": 2383}], "from": values["networkPolicy"]["webConsole"]}
    assert rule in rendered(sandbox, "network-policy", values)["spec"]["ingress"]
    assert "2383" not in str(rendered(sandbox, "network-policy", {"webConsole": {"enabled": True}}))


def test_large_numbers_get_no_exponent(tools, sandbox):
    made = rendered(sandbox, "config", {"config": {"unstable": {"max_db_bytes": 1 << 40}}})
    assert f"max_db_bytes: {1 << 40}" in made["data"]["n1.yaml"]


@pytest.mark.parametrize(
    "values", [{"policy": {"client": {"max_txn_ops": 1000}}}, TOKEN_VALUES], ids=["plain", "tokens"]
)
def test_the_rendered_files_pass_the_check(tools, sandbox, values):
    """Places the files as the projected volume does."""
    files = rendered(sandbox, "config", values)["data"]
    for name, text in files.items():
        (sandbox.dir / name).write_text(text)
    nodes = " ".join(
        f"--node {name},{zone},records-{name}-0.records-members.strongroom.svc"
        for name, zone in zip(("n1", "n2", "n3"), "abc")
    )
    sandbox.run(f"rm -rf records n1 n2 n3; strongroom cluster init --name records --out records {nodes}")
    for name in "n1", "n2", "n3":
        sandbox.run(f"""
            mkdir -p {name}/strongroom /var/lib/strongroom
            cp {name}.yaml policy.yaml records/{name}/{{master.key,tls/ca.crt,tls/monitoring-ca.crt}} {name}/strongroom
            for kind in crt key; do cp records/{name}/tls/node.$kind {name}/strongroom/tls.$kind; done
            unshare --mount sh -ec 'mount -t overlay -o lowerdir={name}:/etc none /etc
                                    {STRONGROOMD} --config /etc/strongroom/{name}.yaml --check'""")


def test_without_the_console_no_pod_gets_the_administrators_certificate(tools, sandbox):
    chart = "records $SOURCE/deploy/kubernetes/chart --is-upgrade"
    assert "kind: Job" in sandbox.run(f"helm template {chart}")
    assert "records-operator" not in sandbox.run(f"helm template {chart} --set console=false")


def projected_files(pod):
    """Returns the source of each token and each listed item that the pod's container sees, by path."""
    volumes = {volume["name"]: volume.get("projected", {}).get("sources", []) for volume in pod["spec"]["volumes"]}
    return {
        f"{mount['mountPath']}/{item['path']}": source
        for mount in pod["spec"]["containers"][0]["volumeMounts"]
        for entry in volumes.get(mount["name"], [])
        for source in entry.values()
        for item in source.get("items", [source])
        if "path" in item
    }


def test_the_members_get_a_token_for_the_api_server_only_on_request(tools, sandbox):
    plain = sandbox.run(RENDER)
    assert "serviceAccountToken:" not in plain and "identity_providers" not in plain
    assert "needs an entry in policy.auth.issuers" in sandbox.run_failing(f"{RENDER} --set serviceAccountTokens=true")

    other = {"url": "https://login.example/", "proxy": "http://proxy.example"}
    values = {**TOKEN_VALUES, "config": {"identity_providers": [other]}, "members": {"n2": None, "n3": None}}
    first, server = yaml.safe_load(rendered(sandbox, "config", values)["data"]["n1.yaml"])["identity_providers"]
    files = projected_files(rendered(sandbox, "members", values)["spec"]["template"])
    assert first == other and values["policy"]["auth"]["issuers"][0]["keys_url"].startswith(server["url"])
    assert "audience" not in files[server["token_file"]] and files[server["ca_file"]]["name"] == "kube-root-ca.crt"


def test_the_example_application_matches_the_issuer_and_the_network_policy(tools, sandbox):
    [issuer] = yaml.safe_load(rendered(sandbox, "config", TOKEN_VALUES)["data"]["policy.yaml"])["auth"]["issuers"]
    metadata, spec = APPLICATION["metadata"], APPLICATION["spec"]
    env = {each["name"]: each["value"] for each in spec["containers"][0]["env"]}
    assert projected_files(APPLICATION)[env["STRONGROOM_TOKEN_FILE"]]["audience"] == issuer["audience"]
    assert issuer["rules"][0]["value"] == f"system:serviceaccount:{metadata['namespace']}:{spec['serviceAccountName']}"
    sources = {
        rule["ports"][0]["port"]: rule["from"]
        for rule in rendered(sandbox, "network-policy", TOKEN_VALUES)["spec"]["ingress"]
    }
    assert {
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": metadata["namespace"]}},
        "podSelector": {"matchLabels": metadata["labels"]},
    } in sources[2379]


def test_the_members_and_the_console_get_access_to_backup_targets(tools, sandbox):
    access = {
        "azureClientId": "00000000-0000-0000-0000-000000000002",
        "secretName": "keys",
        "googleServiceAccount": "records@project.iam.gserviceaccount.com",
    }
    account = rendered(
        sandbox, "service-account", {"backupAccess": access, "members": {"n1": {"state": "maintenance"}}}
    )["metadata"]
    assert account["annotations"] == {
        "azure.workload.identity/client-id": access["azureClientId"],
        "iam.gke.io/gcp-service-account": access["googleServiceAccount"],
    }
    template = "helm template records $SOURCE/deploy/kubernetes/chart --is-upgrade -f values.yaml"
    objects = list(yaml.safe_load_all(sandbox.run(template)))
    pods = [made["spec"]["template"] for made in objects if made["kind"] in ("StatefulSet", "Deployment")]
    assert len(pods) == 4
    for pod in pods:
        assert pod["metadata"]["labels"]["azure.workload.identity/use"] == "true"
        assert pod["spec"]["serviceAccountName"] == account["name"]
        assert {"name": "backup-credentials", "secret": {"secretName": "keys", "defaultMode": 0o440}} in pod["spec"][
            "volumes"
        ]
        assert "/etc/backup-credentials" in [
            mount["mountPath"] for mount in pod["spec"]["containers"][0]["volumeMounts"]
        ]
    by_kind = {made["kind"]: made for made in objects}
    assert "serviceAccountName" not in by_kind["Job"]["spec"]["template"]["spec"]  # it runs before the account exists
    assert by_kind["NetworkPolicy"]["spec"]["policyTypes"] == ["Ingress"]  # the metadata services stay reachable
    own = sandbox.run(f"{template} --set serviceAccountName=own")
    assert (
        "kind: ServiceAccount" not in own
        and own.count("serviceAccountName") == own.count('serviceAccountName: "own"') == 5
    )
