# SPDX-License-Identifier: Apache-2.0
"""Tests peer.certificate_names, with a CA that also certifies unrelated hosts."""

import contextlib
import json
import shutil
import socket
import ssl

import pytest

from harness import failover
from harness.auth.issuing import issue
from harness.auth.tls import is_served
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.stock import Load

PATTERN = "{name}.records.corp.example"


def certify(node, *names):
    issue(node.cluster.pki.dir, node.cluster.pki.path(f"{node.name}.crt"), names=[*names, node.address])


def set_rules(nodes, *rules):
    for node in nodes:
        node.certificate_names = rules
        node.write_config()


@pytest.fixture
def unstarted(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3)) as made:
        yield made


@pytest.fixture
def company(unstarted):
    """Each member has another form of name."""
    n1, n2, n3 = unstarted.nodes
    certify(n1, "N1.records.corp.example")
    certify(n2, "spiffe://corp.example/records/n2")
    certify(n3, "db17.corp.example")
    set_rules(unstarted.nodes, PATTERN, "spiffe://corp.example/records/{name}", "n3=db17.corp.example")
    unstarted.start()
    return unstarted


def passes_handshake(node, *names):
    """Whether the peer port of node accepts a certificate of its CA with these names."""
    pki = node.cluster.pki
    issue(pki.dir, pki.path("n1.crt"), pki.path("other.crt"), names)
    context = ssl.create_default_context(cafile=pki.path("ca.crt"))
    context.load_cert_chain(pki.path("other.crt"), pki.path("n1.key"))
    context.set_alpn_protocols(["strongroom-peer"])
    plain = socket.create_connection((node.address, node.peer_port), WAIT_TIMEOUT_S)
    with context.wrap_socket(plain, server_hostname=node.address) as tls:
        try:
            # In TLS 1.3, a client learns of its rejection only when it reads. An accepted one gets no alert.
            socket.socket.shutdown(tls, socket.SHUT_WR)
        except OSError:
            pass  # the node has already closed the connection
        try:
            tls.recv(1)
        except OSError as error:
            return "ALERT_HANDSHAKE_FAILURE" not in str(error)
    return True


def test_members_have_full_names_and_uris_and_other_certificates_gain_nothing(company):
    n1, _, n3 = company.nodes
    company.put("a", "b")
    assert passes_handshake(n1, "n9.records.corp.example")
    for name in (
        "n2",
        "laptop.corp.example",
        "n2.corp.example",
        "*.records.corp.example",
        "a.n2.records.corp.example",
        "n2.records.corp.example.org",
        "spiffe://corp.example/records/n2/sidecar",
        "spiffe://corp.example/RECORDS/n2",
    ):
        assert not passes_handshake(n1, name), name
    wait_for(  # that line has a rate limit
        lambda: not passes_handshake(n1, "n2") and "matches no rule of peer.certificate_names" in n1.log(), "the reason"
    )

    # A certificate that could be a member's is still not that of n3.
    n3.stop()
    certify(n3, "n9.records.corp.example")
    n3.start()
    wait_for(lambda: "is n3, but the certificate is not valid for that name" in n1.log(), "the rejection of its link")
    wait_for(lambda: "certificate is not valid for the name n3" in n1.log(), "the rejection of its port")


def add(cluster, name, certificate_name):
    token = cluster.dir / f"{name}.token"
    node = cluster.new_node(name, "a", token_file=token)
    certify(node, certificate_name)
    set_rules([node], PATTERN, "spiffe://corp.example/records/{name}", "{name}.corp.example", "n3=db17.corp.example")
    words = ["member", "add", name, "--zone=a", f"--peer-address={node.peer_address}", "--learner", "--json"]
    token.write_text(json.loads(cluster.strongroom(*words).stdout)["token"])
    token.chmod(0o600)
    node.start()
    return node


def test_an_administrator_cannot_add_a_member_with_the_certificate_of_an_unrelated_host(company):
    laptop = add(company, "laptop", "laptop.corp.example")
    wait_for(lambda: "rejected by the peer" in laptop.log(), "the rejection")
    assert not company.members(company.nodes[:3])["members"]["laptop"]["started"]
    laptop.kill()
    company.untrack(laptop)
    company.strongroom("member", "remove", "laptop")
    add(company, "n4", "n4.records.corp.example")
    company.wait_member("n4", up=True)


def test_a_reload_cannot_drop_the_rule_of_a_member(unstarted):
    rules = [f"{node.name}=db{number}.corp.example" for number, node in enumerate(unstarted.nodes)]
    for node, rule in zip(unstarted.nodes, rules):
        certify(node, rule.partition("=")[2])
    set_rules(unstarted.nodes, *rules)
    unstarted.start()
    for node, rule in zip(unstarted.nodes, rules):
        set_rules([node], rule)
    assert "no rule applies to the member" in reload_failure(unstarted)
    unstarted.put("a", "b")


def test_the_bare_rule_does_not_accept_the_names_that_vault_issues_to_everyone(unstarted):
    set_rules(unstarted.nodes, PATTERN, "{name}")
    unstarted.start()
    for name in "localhost", "localdomain":
        assert not passes_handshake(unstarted.nodes[0], "laptop.corp.example", name)


def test_without_rules_localhost_is_no_member_either(unstarted):
    unstarted.start()
    token = unstarted.dir / "localhost.token"
    node = unstarted.new_node("localhost", "a", token_file=token)
    certify(node, "laptop.corp.example", "localhost")
    words = ["member", "add", "localhost", "--zone=a", f"--peer-address={node.peer_address}", "--learner", "--json"]
    token.write_text(json.loads(unstarted.strongroom(*words).stdout)["token"])
    token.chmod(0o600)
    node.start()

    def has_joined():
        return unstarted.members(unstarted.nodes[:3])["members"]["localhost"]["started"]

    wait_for(lambda: has_joined() or "rejected by the member" in node.log(), "a response to the node")
    assert not has_joined()
    node.kill()
    unstarted.untrack(node)


def test_unknown_certificates_leave_connections_for_users(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1, client={"max_connections": 16})) as cluster:
        cluster.start()
        cluster.pki.client("root")
        cluster.etcdctl("user", "add", "root:a-long-password-1")
        cluster.etcdctl("user", "grant-role", "root", "root")
        cluster.etcdctl("auth", "enable")
        with contextlib.ExitStack() as stack:
            served = 0
            for number in range(18):  # two names on two hosts, because each has a limit of its own
                name, source = f"laptop{number % 2}", f"127.0.8.{number % 2 + 1}"
                if number < 2:
                    cluster.pki.client(name)
                address = ("127.0.0.1", cluster.nodes[0].client_port)
                with contextlib.suppress(OSError):
                    plain = stack.enter_context(socket.create_connection(address, WAIT_TIMEOUT_S, (source, 0)))
                    tls = cluster.tls_context(name, alpn=None).wrap_socket(plain, server_hostname="127.0.0.1")
                    served += is_served(stack.enter_context(tls))
            assert 0 < served <= 14
            cluster.strongroom("member", "list", client="root")


def test_a_member_with_a_full_name_repairs_itself(company):
    n3 = company.nodes[2]
    company.put("a", "b")
    company.wait_caught_up()
    n3.stop()
    shutil.rmtree(n3.data_dir)
    company.permits_bootstrap = False
    n3.start()
    wait_for(lambda: "rejoined the cluster for a repair" in n3.log(), n3.log)
    company.wait_member("n3", up=True)


def test_standbys_with_full_names_verify_each_other_in_a_promotion(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1, standbys=3)) as cluster:
        for node in cluster.nodes:
            certify(node, f"{node.name}.records.corp.example")
        set_rules(cluster.nodes, PATTERN)
        cluster.start()
        cluster.put("a", "b")
        failover.replicate(cluster)
        failover.lose(cluster.primary)
        failover.wait_leaderless(cluster.secondary)
        failover.promote(cluster)
        assert cluster.strongroom("get", "a", nodes=cluster.secondary).stdout.strip() == "b"


def test_a_cluster_moves_from_bare_names_without_a_failed_call(unstarted):
    cluster, nodes = unstarted, unstarted.nodes
    cluster.start()
    with Load(nodes, writers=2, readers=1, pause_s=0.02) as load:
        set_rules(nodes[:1], PATTERN)
        assert "not valid for this node's name" in reload_failure(cluster)
        certify(nodes[0], "n1.records.corp.example")
        assert "change together" in reload_failure(cluster)
        set_rules(nodes, PATTERN, "n1=n1", "n2=n2", "n3=n3")
        cluster.strongroom("cluster", "reload")
        for node in nodes[1:]:
            certify(node, f"{node.name}.records.corp.example")
            cluster.strongroom("cluster", "reload")
        assert passes_handshake(nodes[0], "n2")
        set_rules(nodes, PATTERN)
        cluster.strongroom("cluster", "reload")
        assert not passes_handshake(nodes[0], "n2")
        written = len(load.written)
        wait_for(lambda: len(load.written) > written + 200, "more writes")
    assert load.failures == [] and load.retries == 0
    nodes[0].stop()
    nodes[0].start()
    cluster.wait_ready()


def reload_failure(cluster):
    done = cluster.strongroom("cluster", "reload", check=False)
    assert done.returncode != 0
    return done.stdout + done.stderr


def test_removing_a_rule_closes_the_links_that_depend_on_it(company):
    n1, n2, _ = company.nodes
    set_rules([n1, n2], PATTERN, "spiffe://corp.example/records/{name}")
    company.strongroom("cluster", "reload", check=False)
    for node in n1, n2:
        wait_for(lambda node=node: "its certificate is no longer trusted" in node.log(), "the link from n3 to close")


@pytest.mark.parametrize(
    "rule",
    ["db.corp.example", "*.{name}.example", "{name}.{name}.example", "n1={name}", "{name}.Example", "-=a.example"],
)
def test_an_invalid_rule_is_rejected(unstarted, rule):
    set_rules(unstarted.nodes, rule)
    done = unstarted.nodes[0].run_once("--check")
    assert done.returncode != 0 and "peer.certificate_names[0]" in done.stdout + done.stderr
