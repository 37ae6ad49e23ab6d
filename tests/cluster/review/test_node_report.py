# SPDX-License-Identifier: Apache-2.0
"""Review/Report and Review/ListAccess: a node builds what the command does, from its own state and that of its peers."""

import concurrent.futures
import contextlib
import json
import socket
import ssl
import struct
import time

import grpc
import pytest

from harness import messages as m
from harness.cluster import WAIT_TIMEOUT_S, free_port, wait_for
from harness.identity.cluster import Denied, TokenCluster
from harness.peer import wire

REPORT = "strongroom/review/report"
LIST_ACCESS = "strongroom/review/list-access"
MARKUP = "<script>alert(1)</script>"
SESSION, PURPOSE, QUERY = 7, 8, 4  # two fields of Hello, and a value of the second


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with TokenCluster(tmp_path_factory.mktemp("report"), 3) as made:
        for number in range(3):
            made.call(None, "kv/put", client="app", key=b"person/%d/name" % number, value=b"Ada")
        made.run("root", f"emergency open person/1/ --reason {MARKUP}")
        made.wait_caught_up()
        yield made


@contextlib.contextmanager
def without_n3(directory):
    """Yields a cluster whose member n3 is dead."""
    with TokenCluster(directory, 3) as made:
        made.wait_caught_up()
        made.nodes[2].stop()
        made.wait_member("n3", up=False)
        yield made


@pytest.fixture(scope="module")
def degraded(tmp_path_factory):
    with without_n3(tmp_path_factory.mktemp("degraded")) as made:
        yield made


def officer(cluster, account="pat"):
    return cluster.issuer.token(account, ["privacy-officer"])


def by_id(document):
    return {section["id"]: section for section in document["sections"]}


def of_node(cluster, account="pat", **options):
    return json.loads(cluster.call(officer(cluster, account), REPORT, **options)["json"])


def of_command(cluster, *options):
    return json.loads(
        cluster.strongroom("audit", "report", "--unsigned", "-o", "json", *options, client="root", check=False).stdout
    )


def results(document):
    return {name: section["result"] for name, section in by_id(document).items()}


def rows(document, title):
    return next(
        table["rows"] for section in document["sections"] for table in section["tables"] if table["title"] == title
    )


def findings(document, section):
    return " ".join(finding["text"] for finding in by_id(document)[section]["findings"])


# ---- A healthy cluster ----


def test_access_is_listed_as_by_the_command(site):
    site.call(site.issuer.token("few"), "kv/range", key=b"person/1/name")
    site.call(site.issuer.token("many"), "kv/range", key=b"person/", range_end=b"person0")
    listed = site.call(officer(site), LIST_ACCESS)
    assert json.loads(listed["tables"]) == site.run("root", "auth describe")[0]
    assert (
        listed["auth_enabled"]
        and listed["node"] == "n1"
        and "more_rows" not in listed
        and int(listed["max_subjects_per_hour"]) > 0
    )
    assert [emergency["reason"] for emergency in listed["emergencies"]] == [MARKUP]
    assert [volume["identity"] for volume in listed["read_volumes"]] == ["oidc:corp:many", "oidc:corp:few"]


def test_each_node_reports_what_the_command_does(site):
    expected = of_command(site)
    assert "built_by" not in expected and results(expected)["log"] == "proved"
    for node in site.nodes:
        built = of_node(site, node=node)
        assert (built["built_by"], built["signed_by"]) == (node.name, "(not signed)")
        assert results(built) == results(expected)
        for section in ("access", "emergency", "privileges", "tls", "encryption", "retention"):
            assert by_id(built)[section] == by_id(expected)[section]
        assert sorted(row["source"] for row in rows(built, "Copies")) == ["n1", "n2", "n3"]
    assert [row["console"] for row in rows(built, "Issuers")] == [False]


def test_the_page_escapes_text_and_states_its_origin(site):
    assert site.outcome(site.issuer.token(), "strongroom/erasure/erase", subject=b"person/\xff\0<script>/") != "ok"
    page = site.call(officer(site, "quinn"), REPORT)["html"]
    assert "<script" not in page and "&#60;script&#62;alert(1)" in page
    assert "<dt>built by<dd>n1" in page and "it is not signed" in page
    assert [entry["operation"] for entry in site.run("root", "audit search --user oidc:corp:quinn")] == [
        "review.report"
    ]


def test_the_period_selects_events(site):
    title = "Emergency accesses, including denied requests"
    now_ms = int(time.time() * 1000)
    assert len(rows(of_node(site, until_ms=now_ms), title)) == 1
    assert rows(of_node(site, since_ms=now_ms), title) == []
    assert results(of_node(site, since_ms=str(2**64 - 1)))["logins"] == "not verifiable"
    assert site.outcome(officer(site), REPORT, since_ms=2, until_ms=1).startswith("AUDIT_QUERY_INVALID")


def test_tables_are_cut_and_the_report_states_it(tmp_path):
    with TokenCluster(tmp_path) as cluster, cluster.connect(client="root") as web:
        for number in range(300):  # more than one page
            cluster.call(
                None,
                "strongroom/policy/hold",
                connection=web,
                subject=b"person/%04000d/" % number,
                reason="inquest",
                case_name="inquest-17",
                allow_empty=True,
            )
        cluster.call(None, "auth/role/grant", connection=web, name="rota", perm={"key": b"rota/" + b"x" * 30000})
        for number in range(40):
            cluster.call(None, "auth/user/add", connection=web, name=f"user{number}", options={"no_password": True})
            cluster.call(None, "auth/user/grant", connection=web, user=f"user{number}", role="rota")
        built, complete = of_node(cluster), of_command(cluster)
        for section, title, words in (
            ("erasure", "Legal holds", "the first {} of 300"),
            ("access", "Permissions", "only the first {}"),
            ("log", "Changes of the policy, and pending actions", "the newest {} of"),
        ):
            count = len(rows(built, title))
            assert 0 < count < len(rows(complete, title))
            assert f"{title}: these are {words.format(count)}" in findings(built, section)
        assert cluster.call(officer(cluster), LIST_ACCESS)["more_rows"]


# ---- The peer port ----


def send(stream, message):
    stream.sendall(struct.pack(">I", len(message)) + message)


def receive(stream):
    def exactly(size):
        data = b""
        while len(data) < size:
            if not (more := stream.recv(size - len(data))):
                raise ConnectionError
            data += more
        return data

    return exactly(struct.unpack(">I", exactly(4))[0])


def hello_fields(frame):
    """Returns the leading fields of a Hello, which are all numbers."""
    numbers, value, shift = [], 0, 0
    for byte in frame[4:]:
        value, shift = value | (byte & 0x7F) << shift, shift + 7
        if byte < 0x80:
            numbers.append(value)
            value = shift = 0
    return {tag >> 3: number for tag, number in zip(numbers[2:16:2], numbers[3:16:2])}


@contextlib.contextmanager
def query_as(cluster, certificate, name):
    """Connects to n1 as a member. Yields the stream and the response to the hello."""
    cluster_id, ids = wire.ids(cluster)
    connection = socket.create_connection(("127.0.0.1", cluster.nodes[0].peer_port), timeout=WAIT_TIMEOUT_S)
    with cluster.tls_context(certificate, alpn=wire.ALPN).wrap_socket(
        connection, server_hostname="localhost"
    ) as stream:
        stream.sendall(wire.hello(cluster_id, ids.get(name, 0), ids["n1"], purpose=QUERY))
        yield stream, receive(stream)


def test_a_member_may_query_only_what_the_report_needs(site):
    with query_as(site, "n2", "n2") as (stream, _):
        for request in (
            b"/etcdserverpb.KV/Range\0",
            b"/strongroom.v1.Policy/Get\0",
            b"/strongroom.v1.Node/TlsStatus",
            b"\0",
        ):
            send(stream, request)
            assert receive(stream) == b"\x07members may not query this method"
        send(stream, b"/strongroom.v1.Audit/Read\0\xff")
        assert receive(stream)[0] == grpc.StatusCode.INTERNAL.value[0]
        send(stream, b"/strongroom.v1.Encryption/List\0")
        assert m.KeyListResponse.FromString(receive(stream)[1:]).node == "n1"


@pytest.mark.parametrize("name", ["n2", "outsider"])
def test_a_certificate_of_no_member_may_not_query(site, name):
    site.pki.node(f"not-{name}")
    with query_as(site, f"not-{name}", name) as (stream, _), pytest.raises(OSError):
        send(stream, b"/strongroom.v1.Encryption/List\0")
        receive(stream)


# ---- A member that is dead, slow, or hostile ----


@contextlib.contextmanager
def impersonate_n3(cluster):
    """Yields a function that waits until n1 queries n3, and returns the stream. The report then waits for the test."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(cluster.pki.path("n3.crt"), cluster.pki.path("n3.key"))
    context.set_alpn_protocols(wire.ALPN)

    def accept():
        connection = listener.accept()[0]
        connection.settimeout(WAIT_TIMEOUT_S)
        with contextlib.suppress(OSError):
            stream = context.wrap_socket(connection, server_side=True)
            hello = hello_fields(receive(stream))
            if hello.get(PURPOSE) == QUERY:
                stream.sendall(wire.hello(hello[1], hello[3], hello[2], session=hello[SESSION], purpose=QUERY))
                assert receive(stream).startswith(b"/strongroom.v1.Audit/Status")
                return stream
            stream.close()
        return None

    with socket.create_server(("127.0.0.1", cluster.nodes[2].peer_port)) as listener:
        listener.settimeout(WAIT_TIMEOUT_S)
        yield lambda: wait_for(accept, "a query of n3")


@contextlib.contextmanager
def stalled_report(cluster, account="pat"):
    """Yields the future of a report, and the stream on which that awaits the audit status of n3."""
    with impersonate_n3(cluster) as accept, concurrent.futures.ThreadPoolExecutor() as pool:
        future = pool.submit(of_node, cluster, account)
        with accept() as stream:
            yield future, stream


def test_a_dead_member_is_not_verifiable(degraded):
    built = of_node(degraded)
    assert results(built) == results(of_command(degraded)) and results(built)["log"] == "not verifiable"
    assert "Not verified: n3" in findings(built, "log") and "Member n3 did not respond" in findings(built, "tls")


def test_hostile_responses_are_not_verifiable(degraded):
    with stalled_report(degraded) as (future, stream):
        send(stream, b"\xee\xff%n" + MARKUP.encode())
        assert b"TlsStatus" in receive(stream)
        send(stream, b"\0" + m.TlsStatusResponse(ports=[{}] * 100000).SerializeToString())
        built = future.result()
    assert "Not verified: n3: ?%n" + MARKUP in findings(built, "log")
    assert "the response lists too many items" in findings(built, "privileges")


@pytest.mark.parametrize(
    "failure, result, text",
    [
        (b"\x0ebusy", "not verifiable", "Not verified: n3: busy"),
        (b"\x0amoved", "not verifiable", "Not verified: n3: moved"),
        (None, "not verifiable", "Not verified: n3: it responds too slowly"),
        (b"\0", "not met", "corrupt"),
    ],
    ids=["fails", "aborts", "drips", "truncates"],
)
def test_one_member_cannot_withhold_the_audit_log(degraded, failure, result, text):
    for _ in range(30):
        degraded.call(None, "kv/put", client="app", key=b"person/1/name")
    with (
        query_as(degraded, "n3", "n3") as (honest, _),
        stalled_report(degraded) as (future, stream),
        contextlib.suppress(OSError),
    ):
        request = b"/strongroom.v1.Audit/Status\0"
        while True:
            path, _, body = request.partition(b"\0")
            is_read = path.endswith(b"Audit/Read")
            if is_read and not failure:
                after = m.AuditReadRequest.FromString(body).after
                body = m.AuditReadRequest(after=after, until=after + 1).SerializeToString()
                time.sleep(2)
            send(honest, path + b"\0" + body)
            response = receive(honest)
            send(stream, failure if is_read and failure else response)
            request = receive(stream)
    built = future.result()
    assert results(built)["log"] == result and text in findings(built, "log")
    if result != "not met":
        assert sorted(row["source"] for row in rows(built, "Copies")) == ["n1", "n2"]


def test_one_report_at_a_time_until_it_is_canceled(degraded):
    with impersonate_n3(degraded) as accept, degraded.nodes[0].channel() as channel:
        call = channel.unary_unary("/strongroom.v1.Review/Report").future(b"")
        with accept() as stream:
            assert "building another report" in degraded.outcome(officer(degraded), REPORT)
            assert call.cancel()
            stream.settimeout(8)  # the node would wait for 10 s
            with pytest.raises((ConnectionError, ssl.SSLError)):
                receive(stream)
    wait_for(lambda: degraded.outcome(officer(degraded), REPORT) == "ok", "the next report")


def test_a_caller_that_is_revoked_meanwhile_gets_nothing(degraded):
    with stalled_report(degraded, "leaver") as (future, _):
        degraded.call(
            None, "strongroom/policy/revoke-identity", client="root", name="oidc:corp:leaver", reason="has left"
        )
    with pytest.raises(Denied, match="IDENTITY_REVOKED"):
        future.result()


def test_a_node_stops_during_a_report(tmp_path):
    with without_n3(tmp_path) as cluster, stalled_report(cluster) as (future, _):
        assert cluster.nodes[0].stop() == 0
        with pytest.raises(Denied, match="STOPPED"):
            future.result()


def test_a_member_is_reached_at_its_overridden_address(tmp_path):
    with TokenCluster(tmp_path, 3) as cluster:
        cluster.wait_caught_up()
        for node in cluster.nodes:
            node.stop()
        moved = cluster.nodes[2]
        moved.peer_port = free_port()
        for node in cluster.nodes:
            node.address_overrides = (
                None if node is moved else [{"name": moved.name, "peer_address": moved.peer_address}]
            )
            node.write_config()
        cluster.start()
        assert "3 of 3 members have the same hash chain" in cluster.call(None, REPORT, client="root")["json"]
