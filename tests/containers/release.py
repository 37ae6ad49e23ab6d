# SPDX-License-Identifier: Apache-2.0
"""The release `records` of the chart in the Kubernetes of a Sandbox, and a client that keeps writing to it."""

import contextlib
import json

import yaml

from containers.sandbox import HERE

COMMAND = "kubectl exec deploy/records-cli -- strongroom"
MEMBERS = "-l app.kubernetes.io/component=member"
# The client is outside Kubernetes, so that no change of the chart restarts it. It gets the name server of the pods.
CLIENT = """mkdir -p etc; printf 'nameserver 10.200.0.1\\nsearch cluster.local\\noptions ndots:5\\n' >etc/resolv.conf
            export STRONGROOM_ENDPOINTS=records.$NAMESPACE.svc:2379 STRONGROOM_CACERT=client/ca.crt
            export STRONGROOM_CERT=client/client.crt STRONGROOM_KEY=client/client.key
            as_client() { unshare --mount sh -ec 'mount -t overlay -o lowerdir=etc:/etc none /etc; exec "$@"' sh "$@"; }
         """
# Argo CD removes its finalizer when a user terminates the sync, but its engine does not when it is killed.
END_JOB = """kubectl patch job records-sync --type merge -p '{"metadata": {"finalizers": null}}' || true
             kubectl delete job records-sync --ignore-not-found --cascade=foreground"""
WRITER = """until test -e stop; do
                i=$((i + 1))
                if strongroom put $0$i x --timeout 60; then echo $0$i >>written; else echo $0$i >>failed; fi
                sleep 0.3
            done
            rm stop"""


class Release:
    """Commands run in a directory of the namespace's name, which has `records` as in the guide."""

    def __init__(self, sandbox, namespace):
        self.sandbox, self.namespace = sandbox, namespace
        self.dir = sandbox.dir / namespace
        self.dir.mkdir()
        self.written = set()  # the keys of all acknowledged puts
        self.loads = 0
        manifests = (HERE / "backups.yaml").read_text().replace("$NAMESPACE", namespace)
        (self.dir / "backups.yaml").write_text(manifests)
        self.run("""kubectl create namespace $NAMESPACE
                    kubectl label namespace $NAMESPACE pod-security.kubernetes.io/enforce=restricted
                    kubectl config set-context --current --namespace $NAMESPACE
                    install -d -o 65532 /var/lib/backups-$NAMESPACE
                    kubectl create -f backups.yaml""")

    def close(self):
        self.sandbox.attempt("kubectl delete statefulsets,deployments,jobs,pods --all")  # or their cgroups stay

    def in_directory(self, script):
        return f"cd {self.namespace}; NAMESPACE={self.namespace}\n{script}"

    def run(self, script, **variables):
        return self.sandbox.run(self.in_directory(script), **variables)

    def run_failing(self, script, **variables):
        return self.sandbox.run_failing(self.in_directory(script), **variables)

    def wait(self, script):
        return self.sandbox.wait(self.in_directory(script))

    def interrupt(self, script, after):
        """Ends the script's processes once the command `after` succeeds, and the sync job with them."""
        self.run(END_JOB)
        (self.dir / "interrupted.sh").write_text(script)
        group = self.run("setsid bash -e interrupted.sh >interrupted.log 2>&1 </dev/null & echo $!")
        self.wait(f"{after} || ! kill -0 -- -{group}")  # if the script has exited, the next command fails
        self.run(f"kill -- -{group}; while kill -0 -- -{group}; do sleep 0.2; done; {END_JOB}")

    @contextlib.contextmanager
    def values(self):
        path = self.dir / "records/values.yaml"
        values = yaml.safe_load(path.read_text())
        yield values
        path.write_text(yaml.safe_dump(values))

    def mount_backups(self):
        with self.values() as values:
            values["extraVolumes"] = [{"name": "backups", "persistentVolumeClaim": {"claimName": "backups"}}]
            values["extraVolumeMounts"] = [{"name": "backups", "mountPath": "/backups"}]
            values["resources"] = {"requests": {"cpu": "10m", "memory": "32Mi"}}

    def pods(self):
        found = json.loads(self.run(f"kubectl get pods {MEMBERS} -o json"))["items"]
        return {pod["metadata"]["labels"]["strongroom-member"]: pod for pod in found}

    def processes(self):
        """Returns an ID for each member that changes if it restarts."""
        return {name: pod["status"]["containerStatuses"][0]["containerID"] for name, pod in self.pods().items()}

    def images(self):
        return {pod["spec"]["containers"][0]["image"] for pod in self.pods().values()}

    def host(self, name):
        return f"records-{name}-0.records-members.{self.namespace}.svc"

    def give_client(self, **files):
        """Replaces the client's `ca`, `certificate`, or `key`, each atomically."""
        names = {"ca": "ca.crt", "certificate": "client.crt", "key": "client.key"}
        for kind, path in files.items():
            self.run(f"mkdir -p client; cp {path} client/new; mv client/new client/{names[kind]}")

    def as_client(self, line):
        return f"{CLIENT}\nas_client {line}"

    def assert_serve(self, *names):
        """Asserts that these are the members, and that each has every acknowledged put."""
        status = json.loads(self.run(f"{COMMAND} status --json || test $? = 8"))
        assert sorted(member["name"] for member in status["members"]) == list(names)
        for name in names:
            listed = self.wait(self.as_client(f"strongroom list person/ --endpoints {self.host(name)}:2379"))
            assert self.written <= set(listed.split())

    @contextlib.contextmanager
    def load(self, *members):
        """Keeps writing to these members, or else through the Service, and asserts that no put fails."""
        self.loads += 1
        self.wait(self.as_client("strongroom list person/"))  # a new Service takes a moment to get its routes
        endpoints = ",".join(f"{self.host(name)}:2379" for name in members) or "$STRONGROOM_ENDPOINTS"
        writer = f"env STRONGROOM_ENDPOINTS={endpoints} sh -c '{WRITER}' person/{self.loads}/ >/dev/null 2>load.log &"
        self.run(f": >written; : >failed\n{self.as_client(writer)}")
        try:
            yield
        finally:
            self.run("touch stop")
            self.wait("test ! -e stop")
        written = (self.dir / "written").read_text().split()
        assert written and not (self.dir / "failed").read_text(), (self.dir / "load.log").read_text()
        self.written.update(written)
