# SPDX-License-Identifier: Apache-2.0
"""Tests that an audit log near its size budget moves to the backup targets and stays searchable."""

import contextlib
import fcntl
import os
import pathlib
import shutil
import subprocess

import pytest

from harness.admin import metric, page
from harness.audit.cluster import configure, now, search, status, verify
from harness.audit.moved import BUDGET, fill, segments
from harness.audit.report import Report, wait_report
from harness.backup.restore import BackedUpCluster, listing
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, wait_for
from harness.command import Command, cli_json

FIRST = "person/the-first-entry"


@pytest.fixture
def deployment(tmp_path):
    """Three nodes with two targets."""
    site = BackedUpCluster(tmp_path)
    site.second = tmp_path / "second"
    site.second.mkdir()
    site.nodes[0].backup["targets"].append({"name": "second", "url": f"file://{site.second}"})
    site.nodes[0].backup["claim_timeout"] = "2s"
    site.source = ("--from", site.url, "--recovery-key", site.key)
    configure(site.nodes, budget_bytes=BUDGET)
    try:
        site.cluster.start()
        site.cluster.put(FIRST, "x")
        yield site
    finally:
        site.cluster.close()


def wait_shrunk(cluster):
    wait_for(lambda: status(cluster)["log"]["moved"] > 0, "a move")
    wait_for(
        lambda: all(metric(node, "audit_bytes") <= BUDGET * 3 // 4 for node in cluster.nodes), "the audit log to shrink"
    )


def audit(cluster, *words, code=0):
    """Runs an audit command, and retries if a concurrent move interrupts it."""

    def attempt():
        result = cluster.strongroom("audit", *words, check=False)
        assert result.returncode == code or "hint: try again" in result.stderr, result.stderr
        return result if result.returncode == code else None

    return wait_for(attempt, "a pause between two moves")


def assert_complete(deployment, *source):
    entries = search(deployment.cluster, *(source or deployment.source))
    assert [entry["entry"] for entry in entries] == list(range(1, len(entries) + 1))
    assert sum(FIRST in str(entry["keys"]) for entry in entries if entry["operation"] == "put") == 1
    indexed, scanned = (
        deployment.cluster.strongroom(
            "audit", "search", "--key", FIRST, *(source or deployment.source), *more, check=False
        )
        for more in ((), ("--full-scan",))
    )
    assert FIRST in indexed.stdout and (indexed.stdout, indexed.stderr) == (scanned.stdout, scanned.stderr)


def test_moved_entries_are_searched_verified_and_restored(deployment):
    cluster, sr = deployment.cluster, Command(deployment.cluster)
    fill(cluster)
    wait_shrunk(cluster)
    assert_complete(deployment)
    audit(cluster, "verify", *deployment.source, "--manifests", deployment.target)

    with sr.start("audit", "search", *deployment.source) as slow:  # it blocks on its output, and a move overtakes it
        shown = slow.stdout.read(1)
        log = status(cluster)["log"]
        fill(cluster)
        wait_for(lambda: status(cluster)["log"]["first"] > log["first"] + 5, "further moves")
        rest, error = slow.communicate(timeout=WAIT_TIMEOUT_S)
        numbers = [int(line.split()[0]) for line in (shown + rest).splitlines()]
        assert slow.returncode == 0 and numbers == list(range(1, len(numbers) + 1)), error
    wait_shrunk(cluster)

    for name, source in (("from-a-target", deployment.source), ("from-a-node", ())):
        audit(cluster, "export", deployment.path / name, *source)
        found = audit(cluster, "search", deployment.path / name, "--key", FIRST, "--operation", "put")
        assert FIRST in found.stdout and "NOT included" not in found.stderr

    wait_for(lambda: len(segments(deployment.target)) > 1, "a second segment")
    oldest, other = segments(deployment.target)[:2]
    intact = oldest.read_bytes()
    assert FIRST.encode() not in intact
    oldest.unlink()
    swapped = oldest.with_name(oldest.name[:-20] + other.name[-20:])  # the name ends with the size
    swapped.write_bytes(other.read_bytes())
    assert "swapped" in audit(cluster, "search", *deployment.source, code=1).stderr
    swapped.unlink()
    oldest.write_bytes(bytes([intact[0] ^ 1]) + intact[1:])
    assert "edited" in audit(cluster, "search", *deployment.source, code=1).stderr
    assert_complete(deployment, *deployment.source, "--from", f"file://{deployment.second}")
    oldest.unlink()
    assert "deleted" in sr.fails(1, "audit", "verify", *deployment.source)
    oldest.write_bytes(intact)

    cluster.put("later", "x")
    deployment.wait_backed_up()
    deployment.end()
    restored = deployment.restore()
    assert restored.returncode == 0, restored.stderr
    deployment.start()
    assert status(cluster)["log"]["moved"] > 0
    assert_complete(deployment, "--from", f"file://{deployment.second}", "--recovery-key", deployment.key)
    assert verify(cluster, "--from", f"file://{deployment.second}", "--recovery-key", deployment.key)[0]["first"] == 1


def test_moves_do_not_interrupt_the_verification_of_segments(deployment):
    cluster = deployment.cluster
    fill(cluster)
    wait_shrunk(cluster)
    cluster.apply_policy({"audit.budget_bytes": 1 << 30})
    for index in deployment.target.glob("audit/*/*.sri"):  # the warning about them blocks on a full pipe
        index.unlink()
    reader, writer = os.pipe()
    os.write(writer, b" " * fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ))
    with (
        subprocess.Popen(
            [STRONGROOM, "audit", "verify", *deployment.source], env=cluster.environment(), stderr=writer
        ) as slow,
        open(reader) as errors,
    ):
        os.close(writer)
        wait_for(lambda: "pipe_w" in pathlib.Path(f"/proc/{slow.pid}/wchan").read_text(), "the command to block")
        first = status(cluster)["log"]["first"]
        cluster.apply_policy({"audit.budget_bytes": BUDGET})
        fill(cluster)
        wait_for(lambda: status(cluster)["log"]["first"] > first, "another move")
        error = errors.read().strip()
    assert slow.returncode == 0, error


def test_a_move_waits_for_every_target_and_segments_expire(deployment):
    cluster = deployment.cluster
    obstacle = deployment.second / "audit"
    obstacle.touch()
    fill(cluster)
    leader = cluster.wait_leader()
    wait_for(lambda: segments(deployment.target), "a segment at the first target")

    def failures(node):
        return sum(
            "failed to move audit entries" in line and str(deployment.second) in line
            for line in node.log().splitlines()
        )

    wait_for(lambda: all(map(failures, cluster.nodes)), "the failures at the second")
    uploaded, count = listing(deployment.target / "audit"), failures(leader)
    wait_for(lambda: failures(leader) > count + 1, "a retry")
    assert listing(deployment.target / "audit") == uploaded  # a bucket would keep every version
    assert status(cluster)["log"]["first"] == 1

    leader.kill()
    obstacle.unlink()
    cluster.untrack(leader)
    cluster.wait_ready()
    wait_shrunk(cluster)
    signer = status(cluster)["log"]["signed_by"]
    cluster.strongroom("member", "remove", leader.name, "--force")
    wait_for(lambda: status(cluster)["log"]["signed_by"] != signer, "the rotation of the backup secret")
    assert_complete(deployment, *deployment.source, *("--recovery-key", deployment.key) * 24)  # 6 years of keys

    cluster.nodes.append(leader)  # the configuration files must still list all initial members
    configure(cluster.nodes, budget_bytes=1 << 30, retention="1s")
    cluster.untrack(leader)
    cluster.strongroom("cluster", "reload", "--endpoints-only")
    wait_for(lambda: not segments(deployment.target) and not segments(deployment.second), "the segments to expire")
    assert not list(deployment.target.glob("audit/*/*.sri"))
    cluster.strongroom("backup", "verify", *deployment.source)
    wait_for(lambda: status(cluster)["log"]["moved"] == 0, "the status to show no moved entries")


@pytest.fixture(scope="module")
def moved(tmp_path_factory):
    """One node with at least three segments, which makes no further moves."""
    site = BackedUpCluster(tmp_path_factory.mktemp("moved"), 1)
    site.nodes[0].backup["claim_timeout"] = "1s"
    site.source = ("--from", site.url, "--recovery-key", site.key)
    configure(site.nodes, budget_bytes=BUDGET)
    with contextlib.closing(site.cluster) as cluster:
        cluster.start()
        cluster.put("person/1/a", "x")
        fill(cluster)
        wait_for(
            lambda: (
                len(segments(site.target)) > 2 and last_of(segments(site.target)[2]) < status(cluster)["log"]["first"]
            ),
            "three moves",
        )
        assert site.nodes[0].stop() == 0
        configure(site.nodes)
        cluster.start()
        site.segments = [path for path in segments(site.target) if last_of(path) < status(cluster)["log"]["first"]]
        shutil.copytree(site.target / "audit", site.path / "intact")
        yield site


def test_a_version_keeps_its_author_after_its_entry_has_moved(moved):
    assert [one["author"] for one in cli_json(moved.cluster, "history", "person/1/a")] == ["app"]


def test_a_feed_includes_moved_entries_and_skips_lost_ones_only_on_request(intact, tmp_path):
    cluster, cursor = intact.cluster, tmp_path / "cursor"
    numbers = [entry["entry"] for entry in search(cluster, "--cursor", tmp_path / "first")]
    assert numbers == list(range(1, len(numbers) + 1)) and len(numbers) > last_of(intact.segments[-1])
    intact.segments[0].unlink()
    base = last_of(intact.segments[0])
    assert f"entries 1 to {base} " in audit(cluster, "search", "--cursor", cursor, code=1).stderr
    assert search(cluster, "--cursor", cursor, "--after", str(base))[0]["entry"] == base + 1
    with Command(cluster).start("audit", "search", "--follow") as follower:
        follower.stdout.read(1)
        follower.terminate()
        assert b"NOT included" in follower.communicate(timeout=WAIT_TIMEOUT_S)[1]


def last_of(segment):
    return int(segment.name[:16], 16)


def gauge(site, name):
    [line] = [line for line in page(site.nodes[0], "metrics").splitlines() if line.startswith(f"strongroom_{name}{{")]
    return float(line.split()[-1])


def check_now(site):
    wait_for(lambda: site.cluster.strongroom("backup", "create", check=False).returncode == 0, "a full backup")


@pytest.fixture
def intact(moved):
    shutil.copytree(moved.path / "intact", moved.target / "audit", dirs_exist_ok=True)
    check_now(moved)
    wait_for(lambda: moved.cluster.strongroom("audit", "verify", check=False).returncode == 0, "a check that passes")
    moved.cluster.strongroom("backup", "verify", *moved.source)
    Report(moved.cluster, "--since", now()).expect("log", "proved", "No moved entry was missing")
    assert "audit entries" not in moved.cluster.status()
    return moved


@pytest.mark.parametrize(
    "which, corrupt",
    [
        pytest.param(slice(None), None, id="all deleted"),
        pytest.param(slice(0, 1), lambda data: b"", id="first emptied"),
        pytest.param(slice(1, 2), lambda data: bytes([data[0] ^ 1]) + data[1:], id="middle edited"),
        pytest.param(slice(-1, None), lambda data: data[:-1], id="last truncated"),
    ],
)
def test_lost_segments_are_reported_and_skipped(intact, which, corrupt):
    cluster, lost = intact.cluster, set()
    for path in intact.segments[which]:
        lost.update(range(int(path.name.split("-")[2], 16) + 1, last_of(path) + 1))
        path.write_bytes(corrupt(path.read_bytes())) if corrupt else path.unlink()
    gap = f"audit entries {min(lost)} to {max(lost)}"
    verified = cluster.strongroom("backup", "verify", "--from", intact.url, check=False)
    assert verified.returncode == 1 and gap in verified.stdout + verified.stderr
    found = audit(cluster, "search", *intact.source, "--manifests", intact.target, code=1)
    numbers = [int(line.split()[0]) for line in found.stdout.splitlines()]
    assert gap in found.stderr and f"{len(lost)} moved entries could not be read" in found.stderr
    assert numbers == sorted(set(range(1, numbers[-1] + 1)) - lost) and numbers[-1] > max(lost)
    assert gap in audit(cluster, "export", intact.path / "export", *intact.source, code=1).stderr

    if corrupt:  # otherwise the periodic check must find it
        check_now(intact)
    wait_for(
        lambda: gauge(intact, "audit_missing_entries") == len(lost) and gap in intact.nodes[0].log(),
        "the node to notice",
    )
    assert "missing or corrupt at target far" in audit(cluster, "verify", code=1).stderr
    assert "missing or corrupt at target far" in audit(cluster, "status").stderr
    assert f"{len(lost)} moved audit entries are missing or corrupt at target far" in cluster.status()
    Report(cluster, "--since", now()).expect("log", "not met", f"{len(lost)} moved entries are missing")


@pytest.mark.parametrize("offset", [0, 9000, -1])
def test_the_report_finds_an_edited_segment_before_the_members_do(intact, offset):
    path = intact.segments[1]
    content = bytearray(path.read_bytes())
    content[offset] ^= 1
    path.write_bytes(content)
    assert intact.nodes[0].stop() == 0  # it may have cached the segment
    intact.cluster.start()
    for period in (), ("--since", now()):
        report = Report(intact.cluster, "--full-scan", *period)
        report.expect("log", "not met", f"audit entries {last_of(intact.segments[0]) + 1} to {last_of(path)}")
        assert report.conclusion("log") == "No." and not report.results("log", "is intact")
        report.expect_no("log", "No moved entry was missing")


def test_only_matching_segments_are_fetched(intact):
    cluster, other = intact.cluster, intact.segments[1]
    words = ("search", "--prefix", "person/1/", "--writes", *intact.source)
    content = other.read_bytes()
    other.write_bytes(bytes(len(content)))
    found = audit(cluster, *words)
    assert "put person/1/a" in found.stdout and found.stderr == ""
    assert "could not be read" in audit(cluster, *words, "--full-scan", code=1).stderr
    for source in intact.source, ():
        lines = cli_json(cluster, "export", "--subject", "person/1/", *source)
        assert lines[-1]["audit"] == "complete"
        assert any(line["type"] == "access" and line["operation"] == "put" for line in lines)

    other.write_bytes(content)
    index = intact.segments[0].with_suffix(".sri")
    assert b"audit.replace" not in index.read_bytes()
    for corrupt in (lambda: shutil.copy(other.with_suffix(".sri"), index), other.with_suffix(".sri").unlink):
        corrupt()
        slow = audit(cluster, *words)
        assert slow.stdout == found.stdout and "without their indexes" in slow.stderr


def test_what_cannot_be_checked_is_unknown(intact):
    cluster = intact.cluster
    intact.target.rename(intact.path / "unmounted")
    assert intact.nodes[0].stop() == 0
    cluster.start()
    report = Report(cluster)
    report.expect("logins", "not verifiable", "NOT included")
    assert report.results("log", "The hash chain was not verified up to entry") == ["note"]
    report.expect_no("log", "No target has an intact copy")
    Report(cluster, "--since", now(), "--record", FIRST).expect(
        "record", "not verifiable", "Watchers that were created"
    )
    wait_report(cluster, "log", "cannot read them", "--since", now()).expect(
        "log", "not verifiable", "cannot read them at target far"
    )
    assert (
        gauge(intact, "audit_segment_check_failed") == 1 and "not verified" in audit(cluster, "verify", code=1).stderr
    )
    assert intact.nodes[0].stop() == 0
    intact.nodes[0].backup = None
    configure(intact.nodes)
    cluster.start()
    Report(cluster, "--since", now()).expect("log", "not verifiable", "no member has checked them")
