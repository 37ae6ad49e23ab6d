# SPDX-License-Identifier: Apache-2.0
"""What the admin port tells a kubelet, which has no certificate."""

import contextlib
import subprocess

from harness.cluster import Cluster, wait_for


def ask(node, path, *options, scheme="https"):
    """The body, followed by the status code."""
    return subprocess.run(["curl", "-sk", "-w", "%{http_code}", *options, f"{scheme}://127.0.0.1:{node.admin_port}{path}"],
                          capture_output=True, text=True).stdout


def test_strangers_get_status_codes_and_a_learner_is_no_voter(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1)) as cluster:
        node, = cluster.nodes
        config = node.config()
        config["admin"].update(tls=config["client"]["tls"], unauthenticated_probes=True)
        node.config = config.copy
        node.write_config()
        cluster.start()
        wait_for(lambda: ask(node, "/readyz?voter=true&verbose") == "200", "a voter")
        assert ask(node, "/livez?verbose") == "200"
        for path in "/", "/metrics", "/status", "/history", "/health":
            assert ask(node, path).endswith("required\n403")
        assert ask(node, "/livez", "--cert", cluster.pki.path("app.crt"), "--key", cluster.pki.path("app.key")) == "ok\n200"

        learner = cluster.new_node("n2", "b", str(tmp_path / "token"))
        cluster.strongroom("member", "add", "n2", "--zone=b", "--learner", "--peer-address", learner.peer_address,
                           "--token-file", str(tmp_path / "token"), nodes=[node])
        learner.start()
        cluster.strongroom("member", "wait", "n2")
        assert ask(learner, "/readyz", scheme="http") == "ok\n200"
        assert ask(learner, "/readyz?voter=true", scheme="http").endswith("not caught up\n503")
