# SPDX-License-Identifier: Apache-2.0
"""Tests the manifests that the Helm chart renders."""

import yaml

from harness.cluster import STRONGROOMD

RENDER = "$SOURCE/deploy/kubernetes/render"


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


def test_large_numbers_get_no_exponent(tools, sandbox):
    made = rendered(sandbox, "config", {"config": {"unstable": {"max_db_bytes": 1 << 40}}})
    assert f"max_db_bytes: {1 << 40}" in made["data"]["n1.yaml"]


def test_the_rendered_files_pass_the_check(tools, sandbox):
    """Places the files as the projected volume does."""
    files = rendered(sandbox, "config", {"policy": {"client": {"max_txn_ops": 1000}}})["data"]
    for name, text in files.items():
        (sandbox.dir / name).write_text(text)
    nodes = " ".join(f"--node {name},{zone},records-{name}-0.records-members.strongroom.svc"
                     for name, zone in zip(("n1", "n2", "n3"), "abc"))
    sandbox.run(f"strongroom cluster init --name records --out records {nodes}")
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
