# SPDX-License-Identifier: Apache-2.0
"""Tests the manifests that the Helm chart renders."""

import yaml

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
    made = rendered(sandbox, "config", {"config": {"storage": {"max_db_bytes": 1 << 40}}})
    assert f"max_db_bytes: {1 << 40}" in made["data"]["n1.yaml"]
