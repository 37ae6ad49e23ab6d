# SPDX-License-Identifier: Apache-2.0
"""The tokens that a real kube-apiserver issues to service accounts."""

import contextlib
import json

import pytest

from harness.cluster import Cluster, wait_for
from harness.identity.cluster import TokenCluster
from harness.identity.kubernetes import ADMIN_TOKEN, KEYS_PATH, Kubernetes
from harness.identity.provider import DISCOVERY, Rejected, claims_of, final_outcome, header_of


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory):
    with contextlib.closing(Cluster(tmp_path_factory.mktemp("store"), 1)) as store:
        store.start()
        with Kubernetes(tmp_path_factory.mktemp("kubernetes"), store) as started:
            started.add_account("strongroom")
            started.add_account("billing")
            yield started


def entry(kubernetes, **changes):
    """The issuer's name does not resolve here, as it does not outside a Kubernetes cluster."""
    return kubernetes.settings(
        **{
            "discovery_url": kubernetes.url + DISCOVERY,
            "ca": None,
            "algorithms": ["RS256", "ES256"],
            "refresh_interval": "1s",
            "rules": [{"claim": "/kubernetes.io/namespace", "value": "default", "roles": ["care"]}],
            **changes,
        }
    )


def new_cluster(kubernetes, directory):
    """Its node has what a pod has: the CA, and a token for the API server in the file directory/token."""
    cluster = TokenCluster(directory, issuers=[entry(kubernetes)])
    (directory / "token").write_text(kubernetes.token("strongroom", audiences=[]))
    cluster.top_level["identity_providers"] = [
        {"url": f"https://{host}:{kubernetes.port}/", "token_file": directory / "token", "ca_file": kubernetes.ca_file}
        for host in ("127.0.0.1", "localhost")
    ]
    cluster.nodes[0].write_config()
    return cluster


@pytest.fixture
def trusting(kubernetes, tmp_path):
    with new_cluster(kubernetes, tmp_path) as started:
        yield started


def test_the_token_of_a_pod_works_even_after_the_pod_is_deleted(kubernetes, trusting):
    kubernetes.admin(
        "pods",
        {
            "metadata": {"name": "web"},
            "spec": {"serviceAccountName": "billing", "containers": [{"name": "web", "image": "none"}]},
        },
    )
    token = kubernetes.token("billing", boundObjectRef={"apiVersion": "v1", "kind": "Pod", "name": "web"})
    assert claims_of(token)["aud"] == ["strongroom"]
    assert trusting.describe(token)["user"] == "oidc:corp:system:serviceaccount:default:billing"
    kubernetes.admin("pods/web", method="DELETE")
    assert trusting.outcome(token, "kv/put", key=b"notes/a") == "ok"
    trusting.run("root", "identity revoke oidc:corp:system:serviceaccount:default:billing")
    wait_for(lambda: "revoked" in trusting.outcome(token), "the denial")


def test_another_audience_lifetime_or_namespace_is_rejected(kubernetes, trusting):
    assert f"its audience ({kubernetes.issuer})" in trusting.outcome(kubernetes.token("billing", audiences=[]))
    assert "exceeds max_token_lifetime" in trusting.outcome(kubernetes.token("billing", expirationSeconds=365 * 86400))
    kubernetes.add_account("billing", "kube-public")
    assert "match no rule" in trusting.outcome(kubernetes.token("billing", "kube-public"))


def test_discovery_needs_a_token_for_the_api_server(kubernetes, tmp_path):
    with pytest.raises(Rejected, match="^403"):
        kubernetes.request(DISCOVERY)
    with pytest.raises(Rejected, match="^406"):  # so a node must not send this header
        kubernetes.request(KEYS_PATH, token=ADMIN_TOKEN, headers={"Accept": "application/json"})
    cluster, token = new_cluster(kubernetes, tmp_path), kubernetes.token("billing")
    (tmp_path / "token").write_text(kubernetes.token("strongroom"))
    with cluster:
        assert "status 401" in cluster.issuer_keys()["error"]
        assert "ISSUER_KEY_UNAVAILABLE" in cluster.outcome(token)
        (tmp_path / "token").write_text(kubernetes.token("strongroom", audiences=[]))
        assert final_outcome(cluster, token) == "ok"


def test_only_the_uid_distinguishes_a_recreated_account(kubernetes, trusting):
    uid, old = kubernetes.add_account("batch"), kubernetes.token("batch")
    kubernetes.admin("serviceaccounts/batch", method="DELETE")
    kubernetes.add_account("batch")
    new = kubernetes.token("batch")
    assert trusting.describe(old)["user"] == trusting.describe(new)["user"]
    trusting.set_issuers(
        entry(kubernetes, rules=[{"claim": "/kubernetes.io/serviceaccount/uid", "value": uid, "roles": ["care"]}])
    )
    assert trusting.outcome(old) == "ok" and "match no rule" in trusting.outcome(new)


def test_a_restart_replaces_the_key_and_its_url(kubernetes, trusting):
    old = kubernetes.token("billing")
    assert trusting.outcome(old) == "ok"
    kubernetes.key_files, kubernetes.keys_url = [], f"https://localhost:{kubernetes.port}{KEYS_PATH}"
    kubernetes.add_key("ES256")
    kubernetes.restart()
    (trusting.dir / "token").write_text(kubernetes.token("strongroom", audiences=[]))  # as the kubelet does
    new = kubernetes.token("billing")
    assert header_of(new)["alg"] == "ES256" and final_outcome(trusting, new) == "ok"
    assert trusting.outcome(old) != "ok"


def test_an_issuer_may_end_in_a_slash(kubernetes, tmp_path):
    kubernetes.issuer = kubernetes.url + "/"
    kubernetes.restart()
    with new_cluster(kubernetes, tmp_path) as cluster:
        cluster.set_issuers(entry(kubernetes, name="slash", discovery_url=None))
        assert cluster.outcome(kubernetes.token("billing")) == "ok"
        cluster.set_issuers(entry(kubernetes, issuer=kubernetes.url, discovery_url=None))
        assert "issuer" in cluster.issuer_keys()["error"]
        assert f"its issuer ({kubernetes.url}/)" in cluster.outcome(kubernetes.token("billing"))


def test_an_issuer_that_is_no_url_needs_static_keys(kubernetes, tmp_path):
    """This must be the last test, because the API server then publishes no keys."""
    keys = json.dumps(kubernetes.request(KEYS_PATH, token=ADMIN_TOKEN))
    kubernetes.issuer = "kubernetes.default.svc"
    kubernetes.restart()
    with pytest.raises(Rejected, match="^404"):
        kubernetes.request(KEYS_PATH, token=ADMIN_TOKEN)
    with TokenCluster(tmp_path, issuers=[entry(kubernetes, discovery_url=None, keys=keys)]) as cluster:
        assert cluster.outcome(kubernetes.token("billing")) == "ok"
