# SPDX-License-Identifier: Apache-2.0
"""Tests blobs through plain HTTP, JSON, and the command."""

import base64
import contextlib
import hashlib
import http.client
import json
import pathlib
import random
import shutil
import subprocess

import pytest

from harness.admin import metric
from harness.audit.cluster import configure, search
from harness.auth.users import grant_all_keys, setup_users
from harness.clients.web import Web
from harness.cluster import Cluster, wait_for
from harness.command import Command, cli_json
from harness.encryption.rotation import wait_destroyed
from harness.erasure.cluster import (
    deployment as deployment,
    erase,
    records,
    restore_new_cluster,
    start_with_subjects,
    wait_complete,
)
from harness.faults.clock import DAY_S
from harness.faults.inject import give_clocks, set_clock

MIB = 1 << 20
DATA = random.Random(1).randbytes(MIB) + b"compressible" * 100_000


def digest(data):
    return hashlib.sha256(
        b"".join(hashlib.sha256(data[at : at + MIB]).digest() for at in range(0, len(data), MIB))
    ).hexdigest()


def descriptor(data):
    return f"strongroom-blob:1 size={len(data)} digest={digest(data)}".encode()


@pytest.fixture
def web(one_node):
    configure(one_node.nodes, read_prefixes=["care/"])
    one_node.start()
    return Web(one_node.nodes[0])


def test_http(web):
    first = web.put("a%2Fb%00", DATA)
    for data in (b"", b"x", DATA[:MIB]):
        web.put("a/b%00", iter([data]))  # chunked
        assert web.get("a/b%00") == data
    path, size, tag = f"blobs/a/b%00?revision={first}", len(DATA), f'"{len(DATA)}-{digest(DATA)}"'
    status, body, headers = web.send("HEAD", path)
    assert (status, body, headers["etag"], headers["content-length"]) == (200, b"", tag, str(size))
    for text, start, end in (
        ("0-0", 0, 1),
        (f"{MIB - 1}-{MIB}", MIB - 1, MIB + 1),
        ("-7", size - 7, size),
        ("5-", 5, size),
        ("5-" + "9" * 30, 5, size),
        ("-" + "9" * 30, 0, size),
    ):
        status, body, headers = web.send("GET", path, None, {"Range": "bytes=" + text, "If-Range": tag})
        assert (status, headers["content-range"], body) == (206, f"bytes {start}-{end - 1}/{size}", DATA[start:end])
    for text, status in ((f"{size}-", 416), ("-0", 416), ("2-1", 200), ("0-1,3-4", 200), ("", 200), ("-", 200)):
        assert web.send("GET", path, None, {"Range": "bytes=" + text})[0] == status
    assert web.send("GET", path, None, {"Range": "bytes=0-0", "If-Range": '"other"'})[:2] == (200, DATA)
    assert [web.get(key) for key in ("none", "", "a%", "a%0", "a?x=1", "a?revision=")] == [404] + [400] * 5
    assert web.send("PATCH", path)[0] == 405 and web.send("PUT", "blobs/a", b"", {"Content-Encoding": "gzip"})[0] == 400
    for name in ("Origin", "Sec-Fetch-Site", "Host"):
        assert web.send("GET", path, None, {name: "pages.example"})[0] == 403

    pki = web.node.cluster.pki
    curl = [
        "curl",
        "-sSf",
        "--http2",
        "--cacert",
        pki.path("ca.crt"),
        "--cert",
        pki.path("app.crt"),
        "--key",
        pki.path("app.key"),
        web.node.endpoint + "/v3/blobs/h2",
    ]
    subprocess.run([*curl, "-T-"], input=DATA, check=True)
    assert subprocess.run([*curl, "-T-", "-H", "Content-Length: 9"], input=b"short", check=False).returncode != 0
    assert subprocess.check_output(curl) == DATA


def test_a_waiting_transfer_lets_its_event_loop_sleep(web):
    def all_sleep():
        threads = [path.read_text() for path in pathlib.Path(f"/proc/{web.node.process.pid}/task").glob("*/stat")]
        return {stat.split()[2] for stat in threads if "(sr-client-loop)" in stat} == {"S"}

    with web.connect() as connection:
        before = web.node.cluster.revision()
        connection.putrequest("PUT", "/v3/blobs/a")
        connection.putheader("Content-Length", MIB + 1)
        connection.endheaders(bytes(MIB))
        wait_for(lambda: web.node.cluster.revision() >= before + 2, "the upload and its first chunk")
        for _ in range(20):
            wait_for(all_sleep, "the event loops to sleep")
        connection.send(b"x")
        assert connection.getresponse().status == 200


def test_a_put_with_unclear_framing_keeps_the_blob(web):
    web.put("a", b"letter")
    with web.connect() as connection:
        connection.putrequest("PUT", "/v3/blobs/a")
        connection.endheaders()
        assert b"Content-Length" in connection.getresponse().read()
    assert web.send("PUT", "blobs/a", b"0\r\n\r\n", {"Transfer-Encoding": "gzip, chunked"})[0] == 400
    assert web.get("a") == b"letter"


def test_http_conditions_and_retries_lose_no_correction(one_node):
    start_with_subjects(one_node)
    web, key = Web(one_node.nodes[0]), "person/1/a"

    def put(data, headers, name=key):
        return web.send("PUT", "blobs/" + name, data, headers)[:2]

    once = {"strongroom-request-id": "1" * 32}
    assert put(b"x", {"If-Match": "*"})[0] == 412
    first = put(DATA, once)
    tag = web.send("HEAD", "blobs/" + key)[2]["etag"]
    resume = "GET", "blobs/" + key, None, {"Range": "bytes=2-", "If-Match": tag}
    assert web.send(*resume)[:2] == (206, DATA[2:])
    assert [put(data, {"If-Match": tag})[0] for data in (b"corrected", b"stale")] == [200, 412]
    assert web.send(*resume)[:2] == (412, b"")
    assert put(DATA, once) == first
    assert b"already used" in put(b"x" + DATA[1:], once)[1] and b"already used" in put(DATA, once, "b")[1]
    for headers in ({**once, "strongroom-request-cancel": "true"}, {"If-Match": tag[:-1]}, {"If-None-Match": tag}):
        assert put(b"", headers)[0] == 400
    assert [put(b"x", {"If-None-Match": "*"}, name)[0] for name in (key, "b")] == [412, 200]
    assert web.get(key) == b"corrected" and put(b"x", {"If-Match": "*"})[0] == 200


def test_an_upload_that_cannot_fit_leaves_space_for_records(one_node):
    node = one_node.nodes[0]
    one_node.storage = {"quota_bytes": 100 * MIB, "memtable_bytes": MIB}
    node.write_config()
    one_node.start()
    web = Web(node)
    wait_for(lambda: metric(node, "db_limit_bytes"), "the limit")
    before = one_node.revision()
    for data in DATA[:MIB] * 110, iter([DATA[:MIB]] * 110):
        assert one_node.revision() == before  # with a Content-Length, nothing was written
        status, body, _ = web.send("PUT", "blobs/a", data)
        assert status == 429 and b"space exceeded" in body
    web.put("letter", b"x")
    assert metric(node, "db_in_use_bytes") < metric(node, "db_limit_bytes")
    wait_for(lambda: web.compact() or metric(node, "db_in_use_bytes") < 10 * MIB, "the space")
    web.put("a", DATA)


def test_an_upload_has_its_declared_size(web):
    for size in -1, 32768 * MIB + 1:
        web.blob("create", "invalid offset, size", key=b"a", size=size)
    upload = web.blob("create", key=b"a", size=MIB + 2)["upload"]
    for offset, data in (0, b"short"), (MIB, b"x"), (MIB, b"xyz"), (2 * MIB, b"xy"):
        web.blob("write", "has declared", key=b"a", upload=upload, offset=offset, data=data)
    web.blob("write", key=b"a", upload=upload, data=DATA[:MIB])
    web.call("kv/put", "do not match", key=b"a", blob={"upload": upload, "size": MIB})
    web.blob("write", key=b"a", upload=upload, offset=MIB, data=b"xy")
    web.call("kv/put", key=b"a", blob={"upload": upload, "size": MIB + 2})
    for data in b"", b"cut", b"too long":
        assert "declared" in Command(web.node.cluster).fails(2, "blob", "put", "a", "--size", "5", stdin=data)
    assert web.get("a") == DATA[:MIB] + b"xy"


def test_a_blob_keeps_its_media_type(one_node):
    start_with_subjects(one_node)
    web, command = Web(one_node.nodes[0]), Command(one_node)
    for kind in None, "application/json", "application/grpc", "a/" + "b" * 253, 'text/html; name="a type=b"':
        assert web.send("PUT", "blobs/person/1/a", b"<script>", kind and {"Content-Type": kind})[0] == 200
        status, body, headers = web.send("GET", "blobs/person/1/a", None, {"Range": "bytes=1-6"})
        assert (status, body, headers["content-type"]) == (206, b"script", kind or "application/octet-stream")
        assert (headers["content-disposition"], headers["x-content-type-options"]) == ("attachment", "nosniff")
        assert "sandbox" in headers["content-security-policy"] and headers["etag"]
    for kind in "pdf", "a/", "/b", "a/b c", "a/b; ", "a/b;\r\nSet-Cookie: c", "a/b; é", "a/" + "b" * 254:
        web.blob("create", "media type", key=b"a", media_type=kind)
    assert web.send("PUT", "blobs/a", b"", {"Content-Type": "pdf"})[0] == 400

    command("blob", "put", "a", "--media-type", "image/png", stdin=b"x")
    command("blob", "copy", "a", "b")
    command("blob", "move", "b", "c")
    exported = command("export", "c")
    command("del", "c")
    assert "media type" in command.fails(1, "import", "-", stdin=exported.replace(b"image/", b""))
    command("import", "-", stdin=exported)
    assert (
        command.json("blob", "get", "c", "--info")[0]["media_type"]
        == web.blob("read", key=b"c")["media_type"]
        == "image/png"
    )
    assert command("get", "c") == descriptor(b"x") + b" type=image/png"


def test_http_delete(one_node):
    def delete(headers=None, query=""):
        return web.send("DELETE", "blobs/person/1/a" + query, None, headers)[0]

    start_with_subjects(one_node)
    web, number = Web(one_node.nodes[0]), int(digest(b"x"), 16)
    for headers in {}, {"Content-Type": "text/plain"}:
        web.send("PUT", "blobs/person/1/a", b"x", headers)
        for other in f"1-{number - 1:064x}", f"1-{number + 1:064x}", f"1-{number // 16:063x}", f"11-{number:064x}":
            assert delete({"If-Match": f'"{other}"'}) == 412
        assert [delete({"If-Match": "x"}), delete(query="?revision=2"), delete({"Origin": "pages.example"})] == [
            400,
            400,
            403,
        ]
        assert web.get("person/1/a") == b"x"
        assert delete({"If-Match": f'"1-{number:064x}"'}) == 200
        assert [web.get("person/1/a"), delete(), delete({"If-Match": "*"})] == [404, 404, 412]
    for left in 404, b"new":  # the retry must not delete the newer blob
        web.put("person/1/a", b"new")
        assert (delete({"strongroom-request-id": "1" * 32}), web.get("person/1/a")) == (200, left)


def test_an_import_rejects_history_and_altered_blobs(web):
    cluster, command = web.node.cluster, Command(web.node.cluster)
    for dose in ("90 mg", "10 mg"):
        web.put("p/letter", dose.encode())
        cluster.strongroom("put", "p/dose", dose)
    for words in (("export", "--subject", "p/"), ("history", "p/dose", "--json")):
        assert "history" in command.fails(1, "import", "-", stdin=cluster.strongroom(*words).stdout.encode())
    altered = cluster.strongroom("export", "p/letter").stdout.replace("10 mg", "90 mg")
    assert "digest" in command.fails(1, "import", "-", stdin=altered.encode())
    assert web.get("p/letter") == records(web.node)[b"p/dose"] == b"10 mg"


def test_a_blob_is_one_record_that_cannot_be_forged(web):
    everything = {"key": b"\0", "range_end": b"\0"}
    revision = web.put("a", DATA)
    web.call("kv/put", key=b"\xff\xff\xff")
    for value in (descriptor(DATA), descriptor(DATA) + bytes(100_000)):
        web.call("kv/put", "descriptor", key=b"b", value=value)
        web.call(
            "kv/txn",
            "descriptor",
            success=[{"request_txn": {"success": [{"request_put": {"key": b"b", "value": value}}]}}],
        )
        web.call("kv/put", "value is provided", key=b"a", value=value, ignore_value=True)
        web.call("kv/put", "needs either", key=b"b", value=value, blob={"copy": b"a"})
    web.call("kv/put", "needs either", key=b"b", blob={"id": bytes(16), "revision": revision})
    web.call("kv/put", "needs either", key=b"a", blob={"copy": b"a"}, ignore_value=True)
    assert records(web.node) == {b"a": descriptor(DATA), b"\xff\xff\xff": b""}
    assert web.call("kv/range", count_only=True, **everything)["count"] == "2"
    assert web.call(
        "kv/txn",
        compare=[
            {"target": "MOD", "result": "GREATER", "mod_revision": revision - 1, **everything},
            {"target": "VALUE", "key": b"a", "value": descriptor(DATA)},
        ],
    )["succeeded"]
    assert web.call("kv/deleterange", **everything)["deleted"] == "2"
    assert len(web.call("strongroom/history/list", **everything)["versions"]) == 4
    with web.connect() as connection:
        connection.request(
            "POST",
            "/v3/watch",
            json.dumps({"create_request": {"key": "AA==", "range_end": "AA==", "start_revision": 1, "prev_kv": True}}),
        )
        events = next(filter(None, (json.loads(line)["result"].get("events") for line in connection.getresponse())))
    assert len(events) == 4 and events[2]["prev_kv"] == events[0]["kv"]
    assert base64.b64decode(events[0]["kv"]["value"]) == descriptor(DATA)


def test_uploads_are_checked_authorized_and_audited(web):
    cluster = web.node.cluster
    web.put("secret", b"x")
    for words in ("user add app --no-password", "user grant-role app root"):
        cluster.strongroom(*words.split())
    grant_all_keys(cluster, "app")
    setup_users(cluster)
    writer, reader, key = Web(web.node, "writer", "www"), Web(web.node, "reader", "rrr"), b"care/a"
    upload = writer.blob("create", key=key)["upload"]
    source = {"upload": upload, "size": MIB + 1}
    for _ in range(2):
        writer.blob("write", key=key, upload=upload, offset=MIB, data=b"z")
    writer.blob("write", "other data", key=key, upload=upload, offset=MIB, data=b"y")
    for offset in (1, -MIB, 32768 * MIB):
        writer.blob("write", "invalid offset", key=key, upload=upload, offset=offset, data=b"y")
    for size in (0, 1, MIB + 1):
        writer.call("kv/put", "do not match", key=key, blob={**source, "size": size})
    writer.blob("write", key=key, upload=upload, data=DATA[:MIB])
    writer.call("kv/put", "do not match", key=key, blob={**source, "size": MIB + 2})
    for caller, other in ((web, key), (writer, b"care/b")):
        caller.blob("write", "another user or key", key=other, upload=upload, offset=2 * MIB, data=b"y")
        caller.call("kv/put", "another user or key", key=other, blob=source)
        caller.blob("abort", key=other, upload=upload)
    first, again = (
        writer.call("kv/put", None, {"strongroom-request-id": "1" * 32}, key=key, blob=source) for _ in range(2)
    )
    writer.blob("write", "is closed", key=key, upload=upload, offset=2 * MIB, data=b"y")
    assert first == again and reader.get("care/a") == DATA[:MIB] + b"z"
    assert (
        reader.get("secret")
        == reader.send("PUT", "blobs/care/a", DATA)[0]
        == reader.send("DELETE", "blobs/care/a")[0]
        == 403
    )
    writer.call("kv/put", "permission denied", key=key, blob={"copy": b"secret"})
    writer.call(
        "kv/txn",
        success=[{"request_put": {"key": b"care/b", "blob": {"copy": key}}}],
        failure=[{"request_put": {"key": b"care/b", "blob": {"copy": b"care/none"}}}],
    )
    assert {(entry["user"], entry["operation"]) for entry in search(cluster, "--key", "care/a", "--reads")} == {
        ("reader", "blob.read"),
        ("writer", "txn"),
    }


def test_a_blob_has_no_index_entry(web):
    web.node.cluster.strongroom("index", "create", "n", "--keys", "p/*", "--field", "$.n", "--unique", "--allow-empty")
    for key in ("p/1", "p/2"):
        web.call("kv/put", key=key.encode(), value=b'{"n": 1}')
        web.put(key, b'{"n": 1}')
    assert not web.node.cluster.strongroom("find", "n", "1", check=False).stdout


def test_a_slow_download_keeps_its_version_in_bounded_memory(web):
    data = DATA * 61  # more than one group of 128 chunks
    web.put("a", data)
    with web.connect() as one, web.connect() as other:
        for connection in (one, other):
            connection.request("GET", "/v3/blobs/a")
        finished, interrupted = one.getresponse(), other.getresponse()
        web.compact()
        web.put("a", b"new")
        assert metric(web.node, "client_response_bytes") < 8 * MIB
        assert finished.read() == data
        web.compact()
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            interrupted.read()


def test_space_returns(web):
    data, cluster = DATA[:MIB] * 4, web.node.cluster
    for key in "abc":
        web.put(key, data)
    web.call("kv/put", key=b"a")
    web.call("kv/deleterange", key=b"b")
    web.call("kv/put", key=b"c", ignore_value=True, lease=web.call("lease/grant", TTL=600, ID=1)["ID"])
    web.call("lease/revoke", ID=1)
    with web.connect() as connection:
        before = cluster.revision()
        connection.request("PUT", "/v3/blobs/d", data, {"Content-Length": str(len(data) + 1)})
        wait_for(lambda: cluster.revision() == before + 5, "four chunks")
    upload = web.blob("create", key=b"e", ttl=1)["upload"]
    wait_for(
        lambda: "expired" in web.call("kv/put", "upload", key=b"e", blob={"upload": upload, "size": 1})["message"],
        "the expiry",
    )

    def used():
        return int(web.call("maintenance/status")["dbSizeInUse"])

    wait_for(lambda: used() > 16 * MIB, "a flush")
    wait_for(lambda: web.compact() or used() < 3 * MIB, "the space")
    assert web.get("d") == 404


def test_uploads_last_while_the_leaders_clock_is_ahead(one_node):
    give_clocks(one_node)
    one_node.start()
    web = Web(one_node.nodes[0])
    set_clock(web.node, DAY_S)
    wait_for(lambda: metric(web.node, "clock_jumped") == 1, "the jump")
    long, short = (web.blob("create", key=b"a", ttl=ttl)["upload"] for ttl in (600, 1))
    wait_for(
        lambda: "expired" in web.call("kv/put", "upload", key=b"a", blob={"upload": short, "size": 1})["message"],
        "the expiry",
    )
    web.blob("write", key=b"a", upload=long, data=b"x")


def test_a_retained_version_keeps_its_chunks(web):
    cluster = web.node.cluster
    cluster.apply_policy({"storage.retention": [{"keys": "care/", "period": "8y"}]})
    web.put("inbox", DATA)
    cluster.strongroom("blob", "move", "inbox", "care/a")
    revision = web.put("care/a", b"new") - 1
    web.compact()
    wait_for(lambda: search(cluster, "--operation", "blob.collect"), "the inbox's reference to be deleted")
    web.compact()
    compacted = cluster.revision()
    wait_for(lambda: metric(web.node, "compaction_progress_revision") >= compacted, "the compaction")
    assert (web.get(f"care/a?revision={revision}"), web.get(f"inbox?revision={revision}")) == (DATA, 400)


def test_the_end_of_a_retention_deletes_chunks_without_a_new_compaction(web):
    cluster = web.node.cluster
    cluster.apply_policy({"storage.retention": [{"keys": "care/", "period": "8y"}]})
    for key in "care/a", "inbox":
        web.put(key, b"letter")
        web.call("kv/deleterange", key=key.encode())
    web.compact()
    collected = wait_for(lambda: search(cluster, "--operation", "blob.collect"), "the inbox's chunk to be deleted")
    cluster.apply_policy({"storage.retention": None})
    wait_for(
        lambda: len(search(cluster, "--operation", "blob.collect")) > len(collected), "the other chunk to be deleted"
    )


def test_an_upload_survives_the_loss_of_the_leader(tmp_path):
    def parts():
        yield DATA
        wait_for(lambda: cluster.revision() > 2, "a chunk")
        leader.kill()
        yield DATA

    with contextlib.closing(Cluster(tmp_path, 3)) as cluster:
        cluster.start()
        leader = cluster.wait_leader()
        Web(cluster.followers()[0]).put("a", parts())
        leader.start()
        cluster.wait_ready()
        assert Web(leader).get("a") == 2 * DATA

        # Each call of an upload may go to another node.
        first, second, third = map(Web, cluster.nodes)
        upload = first.blob("create", key=b"b")["upload"]
        second.blob("write", key=b"b", upload=upload, data=b"x")
        third.call("kv/put", key=b"b", blob={"upload": upload, "size": 1})
        assert first.get("b") == b"x"


def test_an_erasure_covers_each_key_of_a_moved_blob_also_in_backups(deployment):
    cluster = deployment.cluster
    del cluster.nodes[1:]
    start_with_subjects(cluster)
    web = Web(cluster.nodes[0])
    deployment.wait_backed_up()
    first = web.put("person/1/a", DATA)
    web.put("person/2/a", DATA)
    web.put("inbox", DATA)
    for source, key in ("inbox", "person/1/b"), ("person/1/a", "outbox"), ("person/1/a", "person/10/a"):
        for verb in "move", "copy":
            assert "into or out of a subject" in cluster.strongroom("blob", verb, source, key, check=False).stderr
        web.call("kv/put", "into or out of a subject", key=key.encode(), blob={"copy": source.encode()})
        assert (web.get(source), web.get(key)) == (DATA, 404)
    upload = web.blob("create", key=b"inbox")["upload"]
    web.blob("write", key=b"inbox", upload=upload, data=b"x")
    web.call("kv/put", "another user or key", key=b"person/1/b", blob={"upload": upload, "size": 1})
    cluster.strongroom("blob", "move", "person/1/a", "person/1/b")
    revision = cluster.revision()
    deployment.wait_backed_up()
    erase(cluster, "person/1/")
    wait_complete(web.node, 1)
    keys = f"person/1/a?revision={first}", "person/2/a", f"person/1/b?revision={revision}"
    cluster.strongroom("key", "rotate", "data")
    wait_destroyed(cluster)
    cluster.wait_ready()
    assert list(map(web.get, keys)) == [404, DATA, 404]
    assert restore_new_cluster(deployment, "--at", str(revision)).returncode == 0
    assert list(map(Web(deployment.start()).get, keys)) == [404, DATA, 404]


def test_an_erasure_ends_the_uploads_of_its_subject(one_node):
    start_with_subjects(one_node)
    web = Web(one_node.nodes[0])
    uploads = {key: web.blob("create", key=key)["upload"] for key in (b"person/1/a", b"person/2/a")}
    for key, upload in uploads.items():
        web.blob("write", key=key, upload=upload, data=b"x")
    erase(one_node, "person/1/")
    for (key, upload), errors in zip(uploads.items(), (("is closed", "is erased"), (None, None))):
        web.blob("write", errors[0], key=key, upload=upload, data=b"x")
        web.call("kv/put", errors[1], key=key, blob={"upload": upload, "size": 1})
    web.blob("create", "is erased", key=b"person/1/a")


def test_the_audit_log_distinguishes_head_from_get(web):
    web.headers["on-behalf-of"] = "nurse"
    web.put("care/a", b"x")
    for method, count in ("HEAD", 0), ("GET", 1):
        web.send(method, "blobs/care/a")
        entries = search(web.node.cluster, "--operation", "blob.read")
        assert [entry["on_behalf_of"] for entry in entries if "no_data" not in entry["detail"]] == ["nurse"] * count


def test_exports_and_etcd_snapshots_have_the_data(web, tmp_path):
    cluster, command = web.node.cluster, Command(web.node.cluster)
    (tmp_path / "data").write_bytes(DATA)
    cluster.strongroom("txn", "put-blob", "a", tmp_path / "data", "put-blob", "b", "/dev/null", "put", "c", "plain")
    before = records(web.node)
    cluster.strongroom("export", "--file", tmp_path / "export")
    lines = (tmp_path / "export").read_bytes().splitlines(True)[1:]
    cluster.strongroom("txn", "move-blob", "a", "d", "del", "b", "del", "c")
    for broken in (lines[:2], lines[:1] + lines[2:], lines[:2] + lines[4:]):
        assert "incomplete" in command.fails(1, "import", "-", stdin=b"".join(broken))
    assert "descriptor" in command.fails(1, "import", "-", stdin=b'{"key": "a", "value": "%s"}' % descriptor(DATA))
    assert web.get("a") == 404
    cluster.strongroom("import", tmp_path / "export")
    cluster.etcdctl("snapshot", "save", str(tmp_path / "snapshot"))
    web.node.kill()
    shutil.rmtree(web.node.data_dir)
    cli_json(cluster, "cluster", "import-etcd", "--from", tmp_path / "snapshot", "--config", web.node.config_path)
    cluster.start()
    assert records(web.node) == {**before, b"d": descriptor(DATA)} and list(map(web.get, "abd")) == [DATA, b"", DATA]
