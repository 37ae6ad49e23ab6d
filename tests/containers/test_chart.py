# SPDX-License-Identifier: Apache-2.0
"""Tests the manifests that the Helm chart renders."""

import pytest
import yaml

from harness.cluster import ROOT, STRONGROOMD
from harness.runbook import blocks_of

RENDER = "helm template records $CHART --namespace strongroom"
[TOKEN_VALUES], [_, APPLICATION] = map(yaml.safe_load_all, blocks_of(ROOT / "docs/operations/kubernetes.md", "yaml"))


def rendered(sandbox, template, values):
    (sandbox.dir / "values.yaml").write_text(yaml.safe_dump(values))
    return yaml.safe_load(sandbox.run(f"{RENDER} -f values.yaml -s templates/{template}.yaml"))


def member_pods(sandbox, values):
    """Returns the template of each member's pod, by name."""
    (sandbox.dir / "values.yaml").write_text(yaml.safe_dump(values))
    sets = yaml.safe_load_all(sandbox.run(f"{RENDER} -f values.yaml -s templates/members.yaml"))
    return {made["metadata"]["name"].removeprefix("records-"): made["spec"]["template"] for made in sets}


def configuration(pod):
    return pod["metadata"]["annotations"]["strongroom/config"]


def test_the_chart_renders_the_same_objects_each_time(tools, sandbox):
    sandbox.run("helm lint --strict $CHART")
    assert sandbox.run(RENDER) == sandbox.run(f"{RENDER} --is-upgrade")


def test_only_a_change_of_its_pod_or_its_settings_restarts_a_member(tools, sandbox):
    def revision(**values):
        return member_pods(sandbox, values)["n2"]["metadata"]["annotations"]["strongroom/revision"]

    plain = revision()
    assert plain == revision(
        members={"n4": {"zone": "a", "join": True}},
        storage={"size": "40Gi"},
        policy={"client": {"max_txn_ops": 1000}},
        restore={"from": "backup"},
    )
    assert plain not in {
        revision(image="other"),
        revision(config={"log": {"format": "json"}}),
        revision(podAnnotations={"any": "thing"}),
    }
    # AKS gives a pod its client ID when it is created.
    first, second = ({"azureClientId": digit * 36} for digit in "12")
    assert revision(backupAccess=first) != revision(backupAccess=second)


def test_no_tool_prunes_a_member_that_older_values_lack(tools, sandbox):
    manifests = sandbox.run(f"{RENDER} --set members.n4.zone=a,members.n4.join=true -s templates/members.yaml")
    annotations = list(yaml.safe_load_all(manifests))[-1]["metadata"]["annotations"]
    assert annotations["helm.sh/resource-policy"] == "keep"
    assert annotations["argocd.argoproj.io/sync-options"] == "Prune=false"


def test_a_member_that_is_to_be_removed_allows_no_further_eviction(tools, sandbox):
    removal = "members.n4.zone=a,members.n4.join=true,members.n4.state=removed"
    budgets = yaml.safe_load_all(sandbox.run(f"{RENDER} --set {removal} -s templates/disruption-budget.yaml"))
    staying = {"key": "strongroom-member", "values": ["n1", "n2", "n3"]}
    assert [(made["spec"]["minAvailable"], made["spec"]["selector"].get("matchExpressions")) for made in budgets] == [
        (2, [{**staying, "operator": "In"}]),
        ("100%", [{**staying, "operator": "NotIn"}]),
    ]


def test_a_change_of_the_initial_members_fails_under_argo_cd(tools, sandbox):
    """It renders without access to Kubernetes, so only the API server can reject the change."""
    made = rendered(sandbox, "founders", {"members": {"n4": {"zone": "a", "join": True}, "n1": {"state": "removed"}}})
    assert made["immutable"] and made["data"] == {"founders": "n1,n2,n3"}


def test_nothing_is_restored_while_a_member_is_in_maintenance(tools, sandbox):
    values = {"restore": {"from": "backup"}}
    assert "initContainers" in member_pods(sandbox, values)["n1"]["spec"]
    values["members"] = {"n3": {"state": "maintenance"}}
    assert "initContainers" not in member_pods(sandbox, values)["n1"]["spec"]


@pytest.mark.parametrize("change", ["members.n3.force=true", "sync.ignoredFindings={backup_failing}"])
def test_a_value_of_the_job_changes_more_than_the_hook(tools, sandbox, change):
    """Argo CD would otherwise start no sync."""
    assert sandbox.run(f"{RENDER} --no-hooks") != sandbox.run(f"{RENDER} --no-hooks --set '{change}'")


def test_an_empty_list_opens_no_port(tools, sandbox):
    """In a NetworkPolicy, an empty `from` allows all sources."""
    policy = rendered(sandbox, "network-policy", {"networkPolicy": {"clients": [], "monitoring": []}})
    assert {rule["ports"][0]["port"]: len(rule["from"]) for rule in policy["spec"]["ingress"]} == {2379: 1, 2380: 1}


def test_the_web_console_of_the_guide(tools, sandbox):
    values = yaml.safe_load(blocks_of(ROOT / "docs/operations/console-setup.md", "yaml")[-1])
    assert yaml.safe_load(configuration(member_pods(sandbox, values)["n1"]))["console"] == {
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
    pods = member_pods(sandbox, {"config": {"unstable": {"max_db_bytes": 1 << 40}}})
    assert f"max_db_bytes: {1 << 40}" in configuration(pods["n1"])


@pytest.mark.parametrize(
    "values", [{"policy": {"client": {"max_txn_ops": 1000}}}, TOKEN_VALUES], ids=["plain", "tokens"]
)
def test_the_rendered_files_pass_the_check(tools, sandbox, values):
    """Places the files as the projected volume does."""
    sandbox.run("""rm -rf records n1 n2 n3
                   strongroom cluster init --name records --out records --kubernetes strongroom --node=n{1,2,3},a""")
    for name, pod in member_pods(sandbox, values).items():
        files = sandbox.dir / name / "strongroom"
        files.mkdir(parents=True)
        (files / "node.yaml").write_text(configuration(pod))
        (files / "policy.yaml").write_text(pod["metadata"]["annotations"]["strongroom/policy"])
        sandbox.run(f"""
            mkdir -p /var/lib/strongroom
            cp records/{name}/{{master.key,tls/ca.crt,tls/monitoring-ca.crt}} {files}
            for kind in crt key; do cp records/{name}/tls/node.$kind {files}/tls.$kind; done
            unshare --mount sh -ec 'mount -t overlay -o lowerdir={name}:/etc none /etc
                                    {STRONGROOMD} --config /etc/strongroom/node.yaml --check'""")


def test_without_the_job_and_the_cli_no_pod_gets_the_administrators_certificate(tools, sandbox):
    assert "records-operator" in sandbox.run(RENDER)
    assert "records-operator" not in sandbox.run(f"{RENDER} --set cli=false,sync.enabled=false")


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
    plain = str(member_pods(sandbox, {}))
    assert "serviceAccountToken" not in plain and "identity_providers" not in plain
    assert "needs an entry in policy.auth.issuers" in sandbox.run_failing(f"{RENDER} --set serviceAccountTokens=true")

    other = {"url": "https://login.example/", "proxy": "http://proxy.example"}
    values = {**TOKEN_VALUES, "config": {"identity_providers": [other]}}
    pod = member_pods(sandbox, values)["n1"]
    first, server = yaml.safe_load(configuration(pod))["identity_providers"]
    files = projected_files(pod)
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


def test_the_members_and_the_cli_get_access_to_backup_targets(tools, sandbox):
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
    template = f"{RENDER} -f values.yaml"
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
    assert by_kind["Job"]["spec"]["template"]["spec"]["serviceAccountName"] == "records-sync"  # it contacts no target
    assert by_kind["NetworkPolicy"]["spec"]["policyTypes"] == ["Ingress"]  # the metadata services stay reachable
    own = sandbox.run(f"{template} --set serviceAccountName=own")
    assert own.count("kind: ServiceAccount\n") == 1 and own.count('serviceAccountName: "own"') == 4
