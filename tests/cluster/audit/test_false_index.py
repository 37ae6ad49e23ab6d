# SPDX-License-Identifier: Apache-2.0
"""Tests searches of the audit log against a compromised member or backup target."""

import contextlib

from harness import messages as m
from harness.audit.cluster import configure, flush, now, pad, status
from harness.audit.report import Report
from harness.backup.restore import BackedUpCluster
from harness.cluster import BUILD, Cluster, wait_for
from harness.erasure.cluster import call
from harness.faults.inject import give_clocks, set_clock
from harness.library.interceptor import Interceptor

COMPROMISED = BUILD / "tests/harness/programs/strongroomd_false_index"


def fails(cluster, text, *words, **options):
    done = cluster.strongroom("audit", *words, check=False, **options)
    assert done.returncode == 1 and text in done.stderr, done.stderr
    return done.stdout


def move(site):
    """Moves at least three segments, and then restarts the node as an honest one. Returns the options that read them."""
    pad(site.cluster, 0.6)
    site.nodes[0].backup["claim_timeout"] = "1s"
    configure(site.nodes, budget_bytes=512 << 10)
    flush(site.cluster)
    wait_for(
        lambda: (
            len(found := sorted(site.target.glob("audit/*/*.srl"))) > 2
            and int(found[2].name[:16], 16) < status(site.cluster)["log"]["first"]
        ),
        "three moves",
    )
    site.nodes[0].program = None
    configure(site.nodes)
    flush(site.cluster)
    return "--from", site.url, "--recovery-key", site.key


def test_one_honest_member_completes_the_report(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3)) as cluster:
        configure(cluster.nodes)
        cluster.start()
        honest = Report(cluster)["Copies"][1]["source"]
        compromised = [node for node in cluster.nodes if str(node.client_port) not in honest]
        for node in compromised:
            node.program = COMPROMISED
        flush(cluster)
        keys = ["person/1/a", "person/1/mallory", "person/1/b", "person/1/mallory", "person/1/c"]
        for key in keys[:-1]:
            pad(cluster, 0.1)
            cluster.put(key, "x")
        cluster.put("person/2/mallory", "x")  # is returned only for its hash
        cluster.put("person/2/a", "x")
        cluster.put(keys[-1], "x")
        pad(cluster, 1)
        flush(cluster)
        assert [row["keys"][0]["key"] for row in Report(cluster, "--prefix", "person/1/")["Calls"]] == keys
        assert fails(cluster, "false index", "search", "--prefix", "person/2/", nodes=compromised) == ""


def test_false_indexes_of_segments_are_detected(tmp_path):
    site = BackedUpCluster(tmp_path, 1)
    site.nodes[0].program = COMPROMISED
    configure(site.nodes)
    with contextlib.closing(site.cluster) as cluster:
        cluster.start()
        with site.nodes[0].channel() as channel:
            for _ in range(8):  # one of them ends a segment, and so is in its excerpt
                call(channel, m.DeleteRangeRequest(key=b"person/1/" + b"mallory" * 2000))
        source = move(site)
        assert "audit log is intact" not in fails(cluster, "differ from their segments", "verify", *source)
        words = ("search", "--prefix", "person/1/", *source)
        assert fails(cluster, "false index", *words) == ""
        assert len(cluster.strongroom("audit", *words, "--full-scan").stdout.splitlines()) == 8


def test_a_segment_that_returns_during_a_search_is_still_a_gap(tmp_path):
    site = BackedUpCluster(tmp_path, 1)
    [node] = site.nodes
    give_clocks(site.cluster)
    configure(site.nodes)
    with contextlib.closing(site.cluster) as cluster:
        cluster.start()
        with node.channel() as channel:
            for _ in range(100):  # small blocks, so that excerpts omit some
                call(channel, m.DeleteRangeRequest(key=b"x" * 2000))
        source = move(site)
        for shift_s in (7200, 0):  # a search then reads the log twice
            set_clock(node, shift_s)
            cluster.put("other", "x")
        oldest = min(site.target.glob("audit/*/*.srl"))
        content = oldest.read_bytes()
        oldest.unlink()
        with Interceptor(node) as proxy:
            proxy.on_request = lambda request: request.path.endswith("/Read") and oldest.write_bytes(content)
            fails(
                cluster,
                "could not be read",
                "search",
                "--key",
                "person/1/a",
                "--until",
                now(),
                *source,
                "--endpoints",
                proxy.tls_endpoint,
            )
        assert oldest.exists()
