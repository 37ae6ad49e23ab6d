# SPDX-License-Identifier: Apache-2.0
"""The guides for Kubernetes, on a real one. The tests of each class share one cluster, and run in order."""

import contextlib
import json
import re
import subprocess

import pytest

from containers.release import COMMAND, MEMBERS, Release
from containers.sandbox import HERE, IMAGE
from harness.cluster import ROOT
from harness.external import go
from harness.runbook import blocks, blocks_of
from harness.runner.environment import USER, user_program
from upgrade import previous_release
from upgrade.version import PREVIOUS, previous_commit

INIT, INSTALL, APPLY, NEW_SECRETS, RENEW, TRUST, SWITCH, TEMPLATE, ISSUER = blocks("kubernetes")
REPLACE, RESTORE, STATE, *RUNBOOKS = blocks("kubernetes-recovery")
REBUILD, RECOVER = (f"{STATE}\n{block}" for block in RUNBOOKS)
[MIGRATE] = [block for block in blocks_of(ROOT / "CHANGELOG.md", "sh") if "--cascade=orphan" in block]
SECRETS = "strongroom cluster secrets records | kubectl apply --server-side -f -"
CHANGE_CA = "$SOURCE/deploy/kubernetes/change-ca"
THREE, FIVE = ("n1", "n2", "n3"), ("n1", "n2", "n3", "n4", "n5")


@pytest.fixture(scope="module")
def kubernetes(tools, image, sandbox):
    sandbox.run(f"{HERE}/start-kubernetes {image}")
    return sandbox


def logged(text):
    return f"kubectl logs job/records-sync | grep '{text}'"


def use_client(kube, name):
    path = f"records/operator/{name}"
    kube.give_client(ca="records/operator/ca.crt", certificate=f"{path}.crt", key=f"{path}.key")


def lose_all_volumes(kube):
    """Leaves only the backups. Returns the fingerprint of their signer."""
    kube.run(f"{COMMAND} backup create")
    signer = re.search(r"signed by: (\S+)", kube.run(f"{COMMAND} backup status"))[1]
    kube.run(f"kubectl delete statefulsets,pods,pvc {MEMBERS}")
    return signer


class TestHelm:
    @pytest.fixture(scope="class")
    def kube(self, kubernetes):
        with contextlib.closing(Release(kubernetes, "strongroom")) as kube:
            kube.run(INIT, BACKUP="file:///backups")
            kube.mount_backups()
            use_client(kube, "care")
            yield kube

    def test_an_installation_succeeds_only_with_a_healthy_cluster(self, kube):
        kube.run(SECRETS)
        output = kube.run_failing(
            "helm install records $CHART -f records/values.yaml --wait --set sync.timeoutSeconds=5"
        )
        assert "create the ConfigMap records-bootstrap" in output and "stopped waiting for a cluster" in output

        assert re.search(r"health +healthy", kube.run(f"exec 2>&1\n{INSTALL}"))
        kube.run(f"{COMMAND} status; kubectl wait --timeout 0 --for condition=Ready pods {MEMBERS}")
        assert "NotFound" in kube.run_failing("kubectl get configmap records-bootstrap")
        with kube.load():
            settings = json.loads(kube.run(f"{COMMAND} policy show --json"))["settings"]
        assert {"person/", "person/*/", "file:///backups"} <= set(settings.values())

    def test_each_member_has_its_zone_and_only_its_key(self, kube):
        zones = {"node-a": "a", "node-b": "b", "node-c": "c", "node-d": "a", "node-e": "b"}
        assert [zones[pod["spec"]["nodeName"]] for pod in kube.pods().values()] == ["a", "b", "c"]
        seen = kube.run("kubectl exec records-n2-0 -- sh -c 'cat /etc/strongroom/*'")
        assert [name for name in THREE if kube.run(f"cat records/{name}/master.key") in seen] == ["n2"]
        assert "failed to lock" not in kube.run("kubectl logs records-n2-0")
        as_job = "kubectl auth can-i --as system:serviceaccount:strongroom:records-sync"
        for request in "get secret/records-n1", "create pods", "create pods/records-n1-0 --subresource exec":
            assert kube.run_failing(f"{as_job} {request}").strip() == "no"

    def test_prometheus_uses_the_name_of_the_service(self, kube):
        scrape = (
            f"curl -fsS --connect-to ::{kube.pods()['n1']['status']['podIP']}: --cacert records/operator/ca.crt "
            "https://records.strongroom.svc:2381/metrics --cert records/operator/{0}.crt --key records/operator/{0}.key"
        )
        assert "strongroom_has_leader 1" in kube.run(scrape.format("monitoring/client"))
        assert "unknown ca" in kube.run_failing(scrape.format("root"))  # the admin port has its own CA

    def test_a_killed_node_comes_back(self, kube):
        kube.run("kubectl exec records-n1-0 -- sh -c 'kill -KILL -1' || true")
        kube.wait(
            "kubectl wait --for jsonpath='{.status.containerStatuses[0].lastState.terminated.exitCode}'=137 pod/records-n1-0"
        )
        kube.assert_serve(*THREE)

    def test_a_member_that_does_not_start_ends_the_upgrade(self, kube):
        before = kube.processes()
        with kube.load():
            output = kube.run_failing(f"{APPLY} --set config.log.format=none,sync.timeoutSeconds=45")
            assert "log.format" in output and len(before.items() & kube.processes().items()) == 2
            kube.run("helm rollback records --timeout 30m")
        assert len(before.items() & kube.processes().items()) == 2
        kube.assert_serve(*THREE)

    def test_an_upgrade(self, kube):
        with kube.values() as values:
            values["image"] = f"{IMAGE}-next"
            values["config"]["log"] = {"format": "json"}
        with kube.load():
            kube.interrupt(APPLY, after=logged("restarting"))
            assert IMAGE in kube.images()
            kube.run(APPLY)
        assert kube.images() == {f"{IMAGE}-next"} and kube.run("kubectl logs records-n3-0").startswith("{")
        kube.assert_serve(*THREE)

    def test_an_upgrade_and_a_rollback_apply_the_policy(self, kube):
        def settings():
            return json.loads(kube.run(f"{COMMAND} policy show --json"))["settings"]

        before, processes = settings(), kube.processes()
        kube.run(f"{APPLY} --set 'policy.cluster.preferred_zones[0]=a'")  # neither direction weakens
        assert settings() == {**before, "cluster.preferred_zones[0]": "a"}
        kube.run("helm rollback records")
        assert settings() == before

        assert "from 128 to 4096" in kube.run_failing(f"{APPLY} --set policy.client.max_txn_ops=1,podAnnotations.a=b")
        assert "pending confirm" in kube.run(f"{APPLY} --set policy.auth.password_min_length=8 2>&1")
        assert "password_min_length: 12 -> 8" in kube.run(f"{COMMAND} pending list")
        kube.run(APPLY)
        assert "password_min_length" not in kube.run(f"{COMMAND} pending list")
        assert (settings(), kube.processes()) == (before, processes)
        assert "the policy was NOT applied" in kube.run(f"{APPLY} --set sync.enabled=false --dry-run=server")

    def test_unchanged_values_apply_while_a_target_is_down(self, kube):
        before = kube.processes()
        kube.run("chmod 0 /var/lib/backups-strongroom")
        try:
            # This change of access cannot reach the target.
            kube.run(f"{COMMAND} hold place person/1/ --case inquiry --reason inquiry || test $? = 5")
            kube.wait(f"{{ {COMMAND} status --json || true; }} | grep backup_failing")
            assert "no changes" in kube.run(f"{APPLY} 2>&1")
            output = kube.run_failing(f"{APPLY} --set podAnnotations.a=b,sync.timeoutSeconds=5")
            assert "stopped waiting for a healthy cluster" in output and kube.processes() == before
        finally:
            kube.run("chmod 755 /var/lib/backups-strongroom")
        kube.wait(f"{COMMAND} backup create")

    def test_larger_volumes(self, kube):
        before = kube.processes()
        with kube.values() as values:
            values["storage"] = {"size": "40Gi"}
        sizes = f"kubectl get pvc {MEMBERS} -o jsonpath='{{.items[*].spec.resources.requests.storage}}'"
        with kube.load():
            kube.interrupt(APPLY, after=f"{sizes} | grep 40Gi")
            kube.run(APPLY)
        assert kube.run(sizes) == "40Gi 40Gi 40Gi" and kube.processes() == before

    def test_unsafe_scaling_is_rejected(self, kube):
        assert "needs join: true" in kube.run_failing(f"{APPLY} --set members.n4.zone=a")
        assert "replicas" in kube.run_failing(f"{APPLY} --set replicas=5")

    def test_three_members_become_five(self, kube):
        before = kube.processes()
        with kube.values() as values:
            values["members"].update(n4={"zone": "a", "join": True}, n5={"zone": "b", "join": True})
        with kube.load():
            kube.run(NEW_SECRETS)
            kube.interrupt(APPLY, after=logged("added"))
            kube.run(NEW_SECRETS)
            kube.run(APPLY)
        assert before.items() <= kube.processes().items()
        assert kube.run("kubectl get secret records-admission -o jsonpath={.data}") == ""
        kube.assert_serve(*FIVE)

    def test_a_renewal_needs_no_restart(self, kube):
        before = kube.processes()
        with kube.load():
            kube.run(RENEW)
            served = f"openssl s_client -connect {kube.pods()['n5']['status']['podIP']}:2379 </dev/null || true"
            kube.wait(f"{{ {served}; }} | openssl x509 | cmp - records/n5/tls/node.crt")
        assert kube.processes() == before

    def test_a_new_ca_neither_widens_nor_narrows_the_trust(self, kube):
        trust, trusted = f"{CHANGE_CA} trust records other", "records/n1/tls/ca.crt"
        kube.run("strongroom cert create-ca --dir other; cp other/ca.crt one.crt; cat one.crt >>other/ca.crt")
        assert "without its root" in kube.run_failing(trust)
        kube.run(f"cp one.crt other/ca.crt; mv {trusted} saved.crt; cat saved.crt saved.crt >{trusted}")
        assert "have different CAs" in kube.run_failing(trust)
        kube.run(f"mv saved.crt {trusted}; rm other/ca.key")
        assert "first set config.peer.certificate_names" in kube.run_failing(trust)

    def test_a_new_ca(self, kube):
        before = kube.processes()
        kube.run("cp -r records old")
        with kube.load():
            kube.interrupt(TRUST, after="grep waiting interrupted.log")
            kube.run(TRUST.splitlines()[-1])
            kube.give_client(ca="records/operator/ca.crt", certificate="new-ca/care.crt")
            kube.interrupt(SWITCH, after="grep waiting interrupted.log")
            kube.run(SWITCH)
            kube.give_client(ca="new-ca/ca.crt")
        assert kube.processes() == before
        kube.assert_serve(*FIVE)
        kube.run_failing(kube.as_client("strongroom list person/ --timeout 3 --cert old/operator/care.crt"))
        assert "other CA" not in kube.run("strongroom cert list --dir records")
        assert "may be an old copy" in kube.run_failing(
            f"strongroom cert create-ca --dir third; {CHANGE_CA} trust old third"
        )

    def test_a_lost_volume_is_repaired(self, kube):
        with kube.load():
            kube.run(REPLACE, NAME="n4")
        kube.assert_serve(*FIVE)

    def test_all_volumes_are_restored_with_consent_to_a_loss(self, kube):
        signer = lose_all_volumes(kube)
        with kube.values() as values:
            values["restore"] = {"from": "backup", "signedBy": signer, "options": ["--new-policy"]}
            values["policy"]["audit"]["read_prefixes"] = []  # this is a loss
        output = kube.run_failing(RESTORE)
        assert "LOSS" in output and "the restore has not succeeded" in output
        kube.run_failing(f"{COMMAND} status --timeout 3")

        with kube.values() as values:
            values["restore"]["accept"] = re.search(r"add --accept ([0-9a-f]+)", output)[1]
        kube.interrupt(APPLY, after=logged("restoring on"))
        kube.run(APPLY)
        kube.assert_serve(*FIVE)
        assert "NotFound" in kube.run_failing("kubectl get secret records-recovery")

    def test_a_restore_that_stays_in_the_values_is_not_repeated(self, kube):
        with kube.load():
            kube.run("kubectl create secret generic records-recovery --from-file records/operator/recovery.key")
            assert "the value restore has no effect" in kube.run(f"exec 2>&1\n{REPLACE}", NAME="n1")
        kube.assert_serve(*FIVE)

    def test_five_members_become_three(self, kube):
        with kube.values() as values:
            del values["restore"]
            values["members"]["n4"]["state"] = values["members"]["n5"]["state"] = "removed"
        with kube.load():
            assert "would lose quorum" in kube.run_failing(APPLY)
            kube.run(f"{COMMAND} member wait n4")
            kube.wait("kubectl wait --for condition=Ready pod/records-n4-0")
            with kube.values() as values:
                values["members"]["n5"]["force"] = True
            kube.run(APPLY)
        kube.run("kubectl wait --for delete pod/records-n{4,5}-0 --timeout 5m")
        kube.assert_serve(*THREE)

    def test_a_lost_volume_holds_up_drains_until_it_is_rebuilt(self, kube):
        # With another master key, it cannot repair itself.
        kube.run(f"rm -r records/n2; {NEW_SECRETS.replace('n4 n5', 'n2')}")
        kube.run("kubectl delete pvc/data-records-n2-0 pod/records-n2-0")
        kube.run(f"{APPLY} --no-hooks")
        kube.wait(f"kubectl logs {MEMBERS} --tail 100 | grep 'but a cluster exists'")
        kube.wait("kubectl wait --for jsonpath='{.status.containerStatuses[0].started}'=true pod/records-n2-0")
        assert "disruption budget" in kube.run_failing(
            "kubectl drain node-c --delete-emptydir-data --dry-run=server --timeout 10s --pod-selector strongroom-member"
        )
        kube.run(REBUILD, NAME="n2")
        kube.assert_serve(*THREE)

    def test_one_volume_of_three_is_enough(self, kube):
        for name in "n2", "n3":
            kube.run(
                f"{STATE}\nstate maintenance {name}; kubectl exec records-{name}-0 -- rm -r /var/lib/strongroom/data"
            )
        kube.run(RECOVER, NAME="n1", OTHERS="n2 n3")
        for name in "n2", "n3":
            kube.run(REBUILD, NAME=name)
        kube.assert_serve(*THREE)

    def test_the_objects_for_cert_manager_fit_its_definitions(self, kube):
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
            "helm template records $CHART -s templates/certificates.yaml --set certManager.issuerRef.{}=records-ca"
            "| kubectl create --dry-run=server -f -"
        )
        assert kube.run(check.format("name")).count("created") == 4
        assert "unknown field" in kube.run_failing(check.format("typo"))


class TestArgoWithACompanyCa:
    """The CA certifies no bare name, and the commands never get its key."""

    @staticmethod
    def create_ca(kube, name):
        kube.run(f"""openssl req -x509 -newkey ed25519 -nodes -keyout {name}.key -out {name}.crt -subj /CN={name} \
                         -addext basicConstraints=critical,CA:TRUE \
                         -addext keyUsage=keyCertSign -addext nameConstraints=permitted\\;DNS:corp.example,permitted\\;DNS:svc""")

    @staticmethod
    def sign(kube, ca, directory):
        kube.run(f"""for request in $(find {directory} -name '*.csr'); do
                         openssl x509 -req -in $request -CA {ca}.crt -CAkey {ca}.key -copy_extensions copy -out ${{request%.csr}}.crt
                     done""")

    @pytest.fixture(scope="class")
    def sync(self):
        return f"helm template records $CHART -n gitops -f records/values.yaml | {go.program('argo')} gitops"

    @pytest.fixture(scope="class")
    def kube(self, kubernetes):
        with contextlib.closing(Release(kubernetes, "gitops")) as kube:
            self.create_ca(kube, "corp")
            kube.run(
                INIT.replace("--kubernetes strongroom", "--kubernetes gitops")
                + " --csr --ca-cert corp.crt --certificate-name '{name}.records.corp.example'",
                BACKUP="file:///backups",
            )
            self.sign(kube, "corp", "records")
            kube.mount_backups()
            use_client(kube, "care")
            yield kube

    def test_the_first_sync_installs_and_later_ones_change_nothing(self, kube, sync):
        kube.run(f"{SECRETS}; kubectl create configmap records-bootstrap")
        kube.interrupt(sync, after=logged("permitted the bootstrap"))
        kube.run(sync)
        kube.run(f"{COMMAND} status")
        before = kube.processes()
        with kube.load():
            for _ in range(2):
                # The creation fails unless the previous sync has run the job, which deletes this.
                kube.run("kubectl create secret generic records-recovery")  # and this, without the value restore
                kube.run(f"kubectl create configmap records-bootstrap; {sync}")
        assert kube.processes() == before

    def test_one_sync_changes_the_image_the_members_and_the_volumes(self, kube, sync):
        kube.run_failing("strongroom cluster secrets records n4 n5 --csr")
        self.sign(kube, "corp", "records/n[45]")
        kube.run(NEW_SECRETS)
        with kube.values() as values:
            values.update(image=f"{IMAGE}-next", storage={"size": "40Gi"})
            values["members"].update(n4={"zone": "a", "join": True}, n5={"zone": "b", "join": True})
        with kube.load():
            kube.run(sync)
        assert kube.images() == {f"{IMAGE}-next"}
        kube.assert_serve(*FIVE)

    def test_a_new_ca_without_its_key(self, kube):
        self.create_ca(kube, "next")
        with kube.load():
            kube.run("mkdir -p new-ca; cp next.crt new-ca/ca.crt")
            assert "first run change-ca trust" in kube.run_failing(SWITCH)
            kube.run(TRUST.splitlines()[-1])
            assert "is missing, expired, or from another CA" in kube.run_failing(SWITCH)
            self.sign(kube, "next", "new-ca")
            kube.run("mv new-ca/officer.crt good.crt; cp new-ca/care.crt new-ca/officer.crt")
            assert "has another common name" in kube.run_failing(SWITCH)
            kube.run("mv good.crt new-ca/officer.crt")
            kube.give_client(ca="records/operator/ca.crt", certificate="new-ca/care.crt")
            kube.run(SWITCH)
            kube.give_client(ca="next.crt")
        kube.assert_serve(*FIVE)

    def test_a_sync_after_a_total_loss_forms_no_empty_cluster_and_can_restore(self, kube, sync):
        signer = lose_all_volumes(kube)
        with kube.values() as values:
            values["sync"] = {"timeoutSeconds": 20}
        kube.run_failing(sync)
        kube.run(logged("stopped waiting for a cluster with a leader"))
        with kube.values() as values:
            del values["sync"]
            values["restore"] = {"from": "backup", "signedBy": signer}
        kube.run("kubectl create secret generic records-recovery --from-file records/operator/recovery.key")
        kube.run(sync)
        kube.assert_serve(*FIVE)

    def test_kubectl_applies_the_same_manifests(self, kube):
        before = kube.processes()
        kube.run(TEMPLATE)
        assert kube.processes() == before


def test_the_changelog_upgrades_the_previous_release(kubernetes):
    """The old chart and its guide come from the repository's history."""
    old_build, old_image = previous_release.build(), f"localhost/strongroom:{PREVIOUS}"
    with contextlib.closing(Release(kubernetes, "previous")) as kube:
        subprocess.run(["deploy/container/gather", old_build, kube.dir / "image"], cwd=ROOT, check=True)
        kube.run(f"""git -C $SOURCE archive {previous_commit()} deploy/kubernetes docs/operations/kubernetes.md | tar -x
                     tar -C image -c . | podman import -q -c 'ENTRYPOINT ["tini", "--"]' -c 'ENV PATH=/usr/bin' - {old_image}
                     podman save -qo old.tar {old_image}
                     for node in $(pgrep -x containerd); do nsenter --mount --target $node ctr -n k8s.io images import $PWD/old.tar; done""")
        guide = "\n".join(blocks_of(kube.dir / "docs/operations/kubernetes.md", "sh")[:3])
        guide = re.sub(r"kubectl create namespace .*|kubectl label .*", "", guide)
        guide = re.sub(r"(\.|namespace )strongroom\b", r"\1previous", guide)
        guide = guide.replace("helm install", "helm install --set resources.requests.cpu=10m,console=true")
        kube.run(f"PATH={old_build}/cli:$PATH\n{guide}", SOURCE=str(kube.dir), IMAGE=old_image)
        use_client(kube, "root")

        kube.run(
            f"helm get values records -o yaml >values.yaml; sed -i 's,{old_image},{IMAGE},; s/^console:/cli:/' values.yaml"
        )
        with kube.load(*THREE):  # an old pod stops before the Service has dropped it
            kube.run(MIGRATE)
        assert kube.images() == {IMAGE} and re.search("feature level +2", kube.run(f"{COMMAND} status"))
        kube.assert_serve(*THREE)

        kube.run(f"""{MIGRATE.splitlines()[-1]} --set storage.size=40Gi --force-conflicts
                     jq '.namespace = "previous"' records/operator/init.json >init.json; mv init.json records/operator
                     {SECRETS} --force-conflicts""")
