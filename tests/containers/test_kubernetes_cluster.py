# SPDX-License-Identifier: Apache-2.0
"""docs/operations/kubernetes.md on a real Kubernetes. The tests share one cluster, and run in order."""

import json
import subprocess

import pytest

from containers.sandbox import HERE
from harness.runbook import blocks
from harness.runner.environment import USER, user_program

KEYS, CERTIFICATES, INSTALL, ROLL, POLICY, ADD, REMOVE, ISSUER = blocks("kubernetes")
STATE, *RUNBOOKS = blocks("kubernetes-recovery")
REBUILD, RECOVER, RESTORE = (f"{STATE}\n{block}" for block in RUNBOOKS)
COMMAND = "kubectl exec deploy/records-console -- strongroom"
UPGRADE = "helm upgrade records $SOURCE/deploy/kubernetes/chart --reuse-values"
MEMBERS = "-l app.kubernetes.io/component=member"
OUTSIDE = "--cacert records/operator/ca.crt --cert records/operator/root.crt --key records/operator/root.key"


@pytest.fixture(scope="module")
def kube(tools, image, sandbox):
    sandbox.run(f"{HERE}/start-kubernetes {image}")
    for step in KEYS, CERTIFICATES, INSTALL:
        sandbox.run(step)
    sandbox.run(f"{COMMAND} put greeting hello")
    yield sandbox
    sandbox.attempt("kubectl delete statefulsets,deployments,pods --all")  # or their cgroups stay


def pods(kube):
    found = json.loads(kube.run(f"kubectl get pods {MEMBERS} -o json"))["items"]
    return {pod["metadata"]["labels"]["strongroom-member"]: pod for pod in found}


def addresses(kube):
    return {pod["status"]["podIP"] for pod in pods(kube).values()}


def host(name):
    return f"records-{name}-0.records-members.strongroom.svc"


def assert_serve(kube, *names):
    for name in names:
        kube.wait(f"kubectl wait --for condition=Ready pod/records-{name}-0")
        assert kube.wait(f"{COMMAND} get greeting --endpoints {host(name)}:2379") == "hello"


def test_each_member_has_its_zone_and_only_its_key(kube):
    assert {name: pod["spec"]["nodeName"] for name, pod in pods(kube).items()} == {
        "n1": "node-a",
        "n2": "node-b",
        "n3": "node-c",
    }
    seen = kube.run("kubectl exec records-n2-0 -- sh -c 'cat /etc/strongroom/*'")
    assert [name for name in pods(kube) if kube.run(f"cat records/{name}/master.key") in seen] == ["n2"]
    assert "failed to lock" not in kube.run("kubectl logs records-n2-0")


def test_clients_and_prometheus_use_the_name_of_the_service(kube):
    assert kube.wait(f"{COMMAND} get greeting --endpoints records.strongroom.svc:2379") == "hello"
    scrape = (
        f"curl -fsS --connect-to ::{addresses(kube).pop()}: --cacert records/operator/ca.crt "
        "https://records.strongroom.svc:2381/metrics --cert records/operator/{0}.crt --key records/operator/{0}.key"
    )
    assert "strongroom_has_leader 1" in kube.run(scrape.format("monitoring/client"))
    assert "unknown ca" in kube.run_failing(scrape.format("root"))  # the admin port has its own CA


def test_a_killed_node_comes_back(kube):
    kube.run("kubectl exec records-n1-0 -- sh -c 'kill -KILL -1' || true")
    kube.wait(
        "kubectl wait --for jsonpath='{.status.containerStatuses[0].lastState.terminated.exitCode}'=137 pod/records-n1-0"
    )
    assert_serve(kube, "n1")


def test_an_upgrade_restarts_no_pod_and_a_roll_fails_no_put(kube):
    before = addresses(kube)
    kube.run(f"{UPGRADE} --set podAnnotations.new=one,config.log.format=json,config.raft.log_retention_bytes=500000000")
    assert addresses(kube) == before
    written = kube.run(f"""
        kubectl exec deploy/records-console -- sh -ec \
            'until test -e stop; do i=$((i+1)); strongroom put n/$i x --timeout 60 >&2; sleep 0.3; done; echo $i' &
        {ROLL} >&2
        kubectl exec deploy/records-console -- mkdir stop
        wait $!""")
    assert kube.run(f"{COMMAND} list n/").count("n/") == int(written) > 0
    assert not addresses(kube) & before
    assert kube.run("kubectl logs records-n3-0").startswith("{")


def test_an_upgrade_and_a_rollback_apply_the_policy(kube):
    def settings():
        return json.loads(kube.run(f"{COMMAND} policy show --json"))["settings"]

    before = settings()
    kube.run(f"{UPGRADE} --set 'policy.cluster.preferred_zones[0]=a'")  # neither direction weakens
    assert settings() == {**before, "cluster.preferred_zones[0]": "a"}
    kube.run("helm rollback records")
    assert settings() == before

    assert "from 128 to 4096" in kube.run_failing(f"{UPGRADE} --set policy.client.max_txn_ops=1")
    assert "max_txn_ops: 4096" in kube.run("kubectl get configmap records -o yaml")

    assert "pending confirm" in kube.run(f"{UPGRADE} --set policy.auth.password_min_length=8 2>&1")
    assert "password_min_length: 12 -> 8" in kube.run(f"{COMMAND} pending list")
    kube.run(f"{UPGRADE} --set policy.auth.password_min_length=12")
    assert "password_min_length" not in kube.run(f"{COMMAND} pending list")

    assert "The policy was NOT applied" in kube.run(f"{UPGRADE} --set console=false --dry-run=server")


def test_the_plain_manifests_take_over_the_volumes_at_new_addresses(kube):
    before = addresses(kube)
    gone = "kubectl wait --for delete pods --all --timeout 5m"
    kube.run(f"helm uninstall records; {gone}; kubectl apply -f $SOURCE/deploy/kubernetes/strongroom.yaml")
    assert_serve(kube, "n1", "n2", "n3")
    assert not addresses(kube) & before
    kube.run("helm install records $SOURCE/deploy/kubernetes/chart --take-ownership --server-side=false")


def test_a_new_certificate_needs_no_restart(kube):
    kube.run(f"""
        strongroom cert create-node n1 --dir records/operator --dns {host("n1")} --dns records.strongroom.svc --dns renewed
        kubectl create secret generic records-n1-tls --from-file records/operator/ca.crt --dry-run=client -o yaml \
            --from-file tls.crt=records/operator/n1.crt --from-file tls.key=records/operator/n1.key | kubectl replace -f -""")
    kube.wait(f"curl -fsS {OUTSIDE} --connect-to ::{pods(kube)['n1']['status']['podIP']}: https://renewed:2379/livez")
    assert pods(kube)["n1"]["status"]["containerStatuses"][0]["restartCount"] == 0


def test_a_lost_volume_is_repaired(kube):
    kube.run("kubectl delete pvc/data-records-n2-0 pod/records-n2-0")
    kube.wait(f"kubectl logs {MEMBERS} --tail 1000 | grep 'a repaired member has passed'")
    assert_serve(kube, "n2")


def test_a_lost_volume_holds_up_drains_until_it_is_rebuilt(kube):
    kube.run(f"{COMMAND} member remove n2 --force")  # so that it cannot repair itself
    kube.run("kubectl delete pvc/data-records-n2-0 pod/records-n2-0")
    kube.wait(f"kubectl logs {MEMBERS} --tail 100 | grep 'but a cluster exists'")
    kube.wait("kubectl wait --for jsonpath='{.status.containerStatuses[0].started}'=true pod/records-n2-0")
    assert "disruption budget" in kube.run_failing(
        "kubectl drain node-a --delete-emptydir-data --dry-run=server --timeout 10s --pod-selector strongroom-member"
    )
    kube.run(REBUILD, NAME="n2")
    assert_serve(kube, "n2")


def test_unsafe_scaling_is_rejected(kube):
    assert "needs join: true" in kube.run_failing(f"{UPGRADE} --set members.n4.zone=d")
    assert "replicas" in kube.run_failing(f"{UPGRADE} --set replicas=5")


def test_a_member_comes_and_another_goes(kube):
    kube.run(ADD, NAME="n4", ZONE="d")
    assert_serve(kube, "n4")
    kube.run(REMOVE, NAME="n3")
    kube.run("kubectl wait --for delete pod/records-n3-0 --timeout 5m")
    kube.run(ROLL)
    assert_serve(kube, "n1", "n2", "n4")


def test_one_volume_of_three_is_enough(kube):
    for name in "n2", "n4":
        kube.run(f"{STATE}\nstate maintenance {name}; kubectl exec records-{name}-0 -- rm -r /var/lib/strongroom/data")
    kube.run(RECOVER, NAME="n1", OTHERS="n2 n4")
    for name in "n2", "n4":
        kube.run(REBUILD, NAME=name)
    assert_serve(kube, "n1", "n2", "n4")


def test_a_backup_is_enough(kube):
    kube.run(f"""install -d -o 65532 /var/lib/backups
                 kubectl label --overwrite namespace strongroom pod-security.kubernetes.io/enforce=privileged
                 {UPGRADE} -f {HERE}/backups.yaml \
                     --set "policy.backup.recovery_keys[0]=$(grep ^strongroom-recovery records/operator/recovery.pub)"
                 kubectl delete pods {MEMBERS}""")
    assert_serve(kube, "n1", "n2", "n4")
    pending = json.loads(kube.run(f"{COMMAND} pending list --json"))["id"]
    assert f"pending confirm {pending}" in kube.run(POLICY)
    # The command after cat keeps the shell's output open. containerd stops passing input once the output is closed.
    kube.run(f"""for file in officer.crt officer.key; do
                     kubectl exec -i deploy/records-console -- \
                         sh -c "umask 077; cat >/tmp/$file && test -s /tmp/$file" <records/operator/$file
                 done
                 {COMMAND} pending confirm {pending} --cert /tmp/officer.crt --key /tmp/officer.key""")
    kube.run(f"{COMMAND} backup create")
    kube.run(f"{STATE}\nstate maintenance n1 n2 n4; rm -r /var/lib/?-?/data")
    kube.run(RESTORE, NAME="n2", OTHERS="n1 n4", FROM="file:///backups")
    kube.run(REBUILD, NAME="n1")
    assert_serve(kube, "n1", "n2")


def test_the_objects_for_cert_manager_fit_its_definitions(kube):
    if user_program("go") is None:
        pytest.skip("the definitions come as a Go module, and Go is not installed")
    module = json.loads(
        subprocess.run(
            ["go", "mod", "download", "-json", "github.com/cert-manager/cert-manager@v1.21.3"],
            capture_output=True,
            env=USER,
        ).stdout
    )
    if "Dir" not in module:
        pytest.skip(f"no Go modules: {module['Error']}")
    kube.run(f"kubectl create -f {module['Dir']}/deploy/crds")
    kube.wait("kubectl wait --for condition=Established crds --all")
    kube.run(ISSUER)
    check = (
        "$SOURCE/deploy/kubernetes/render -s templates/certificates.yaml --set certManager.issuerRef.{}=records-ca"
        "| kubectl create --dry-run=server -f -"
    )
    assert kube.run(check.format("name")).count("created") == 4
    assert "unknown field" in kube.run_failing(check.format("typo"))
