# SPDX-License-Identifier: Apache-2.0
"""Tests that the nodes give the same results before and after audit entries have moved, without a recovery key."""

import contextlib
import json
import shutil

import pytest

from harness.audit.cluster import INCOMPLETE, configure, search, status, verify
from harness.audit.moved import BUDGET, move_all, segments
from harness.audit.report import Report, wait_report
from harness.audit.review import pages
from harness.backup.restore import BackedUpCluster
from harness.cluster import wait_for
from harness.command import cli_json
from harness.erasure.cluster import erase, start_with_subjects
from harness.process import preload

PERSON = "person/1/"
READER = ("--on-behalf-of", "nurse", "--purpose", "care")


@contextlib.contextmanager
def started(directory, size=1, second_target=False):
    site = BackedUpCluster(directory, size)
    site.second = directory / "second"
    if second_target:
        site.second.mkdir()
        site.nodes[0].backup["targets"].append({"name": "second", "url": f"file://{site.second}"})
    site.nodes[0].backup["claim_timeout"] = "1s"
    configure(site.nodes, budget_bytes=BUDGET)
    with contextlib.closing(site.cluster) as cluster:
        start_with_subjects(cluster)
        for person in PERSON, "person/2/":
            cluster.put(person + "notes", "text")
            cluster.strongroom("get", person + "notes", *READER)
        yield site


def found_by(cluster, name, **fields):
    return pages(cluster.nodes, name, query={"on_behalf_of": "nurse", **fields.pop("query", {})}, **fields)


def evidence(cluster):
    """Returns what each interface shows about the nurse's reads. Every result must be complete."""
    exported = cli_json(cluster, "export", "--subject", PERSON)
    searched = found_by(cluster, "SearchAudit", query={"subject": PERSON.encode()})
    assert exported[-1]["audit"] == "complete" and not any(page.unreadable for page in searched)
    return {
        "command": cli_json(cluster, "audit", "search", "--prefix", "person/", "--on-behalf-of", "nurse"),
        "console": [entry for page in searched for entry in page.entries],
        "subjects": [count for page in found_by(cluster, "CountAudit", by_subject=True) for count in page.counts],
        "export": [line for line in exported if line.get("on_behalf_of") == "nurse"],
        "report": [row for row in Report(cluster, "--prefix", PERSON)["Calls"] if row.get("on_behalf_of") == "nurse"],
    }


def test_moved_entries_stay_readable_across_a_rotation_and_a_restore(tmp_path):
    with started(tmp_path, 3) as site:
        cluster = site.cluster
        before = evidence(cluster)
        assert {name: len(found) for name, found in before.items()} == {
            **dict.fromkeys(("console", "export", "report"), 1),
            **dict.fromkeys(("command", "subjects"), 2),
        }
        sections = Report(cluster).not_proved().keys()
        move_all(cluster)
        assert evidence(cluster) == before
        wait_report(cluster, "log", "No moved entry was missing")
        assert Report(cluster).not_proved().keys() <= sections | {"keys", "backups"}

        cluster.strongroom("key", "rotate", "backup")
        move_all(cluster)
        assert evidence(cluster) == before
        cluster.strongroom("audit", "export", tmp_path / "export")
        assert verify(cluster, tmp_path / "export")[0]["first"] == 1

        cluster.put("later", "x")
        site.wait_backed_up()
        section = cluster.nodes[0].backup
        site.end()
        restored = site.restore()
        assert restored.returncode == 0, restored.stderr
        site.start(section)
        assert status(cluster)["log"]["moved"] > 0
        assert search(cluster, "--prefix", "person/", "--on-behalf-of", "nurse") == before["command"]


def test_one_readable_target_suffices_and_without_any_the_results_are_incomplete(tmp_path):
    with started(tmp_path, second_target=True) as site:
        cluster, [node] = site.cluster, site.nodes
        before = evidence(cluster)
        move_all(cluster)
        cluster.apply_policy({"audit.budget_bytes": 1 << 30})
        for index in site.second.glob("audit/*/*.sri"):
            index.unlink()
        first = segments(site.target)[0]
        first.write_bytes(bytes(first.stat().st_size))
        assert evidence(cluster) == before

        assert node.stop() == 0  # it has cached the segment
        site.second.rename(tmp_path / "unmounted")
        cluster.start()
        searched = cluster.strongroom("audit", "search", "--prefix", PERSON, check=False)
        assert searched.returncode == INCOMPLETE and "NOT included" in searched.stderr
        assert any(page.unreadable for page in found_by(cluster, "SearchAudit"))
        assert cli_json(cluster, "export", "--subject", PERSON)[-1]["audit"] == "partial"
        assert cluster.strongroom("audit", "subjects", "--on-behalf-of", "nurse", check=False).returncode == INCOMPLETE
        Report(cluster, "--prefix", PERSON).expect("record", "not verifiable", "NOT included")
        exported = cluster.strongroom("audit", "export", tmp_path / "export", check=False)
        assert exported.returncode == INCOMPLETE and verify(cluster, tmp_path / "export")[0]["first"] > 1

        (tmp_path / "unmounted").rename(site.second)
        wait_for(
            lambda: not any(page.unreadable for page in found_by(cluster, "SearchAudit")), "the target to be read again"
        )
        assert evidence(cluster) == before


def test_a_hung_target_is_avoided(tmp_path):
    with started(tmp_path, second_target=True) as site:
        cluster, [node] = site.cluster, site.nodes
        move_all(cluster)
        assert node.stop() == 0
        node.environment = {**preload("faults"), "STRONGROOM_FAULTS": str(node.dir / "faults")}
        (node.dir / "faults").write_text("read /target/audit/ 0\n")
        cluster.start()
        assert [entry.on_behalf_of for page in found_by(cluster, "SearchAudit") for entry in page.entries] == [
            "nurse"
        ] * 2
        assert "does not respond" in node.log() and len(nurse_reads(cluster)) == 2
        assert node.stop() == 0


def test_an_unreadable_copy_does_not_hide_a_readable_one(tmp_path):
    """A restored cluster finds such a copy if its predecessor has moved the same entries after its last backup."""
    with started(tmp_path) as site:
        cluster, [node] = site.cluster, site.nodes
        move_all(cluster)
        assert node.stop() == 0
        first = segments(site.target)[0]
        # Objects are bound to their names, so these copies cannot be decrypted.
        for other in "0" * 16, "f" * 16:
            shutil.copytree(first.parent, first.parent.with_name(other))
        last, last_hash = first.name.split("-")[:2]
        for after in 0, int(last, 16) - 1:
            first.with_name(f"{last}-{last_hash}-{after:016x}-{0:016x}-{0:016x}.srl").touch()
        cluster.start()
        assert len(nurse_reads(cluster)) == 2


def nurse_reads(cluster):
    def attempt():
        done = cluster.strongroom("audit", "search", "--on-behalf-of", "nurse", "--json", check=False)
        assert done.returncode in (0, INCOMPLETE) or "try again" in done.stderr, done.stderr
        return done.returncode in (0, INCOMPLETE) and done

    found = wait_for(attempt, "a search that no prune interrupts")
    return [json.loads(line)["keys"][0]["key"] for line in found.stdout.splitlines()]


@pytest.mark.parametrize("is_moved", [False, True], ids=["in the database", "moved"])
@pytest.mark.parametrize("reason", ["hold", "retention"])
def test_the_entries_of_a_held_or_retained_person_do_not_expire(tmp_path, reason, is_moved):
    with started(tmp_path) as site:
        cluster, [node] = site.cluster, site.nodes
        if reason == "hold":
            cluster.strongroom("hold", "place", "person/2/", "--case", "inquest", "--reason", "order")
        else:
            cluster.strongroom("retention", "set", "person/2/", "--until", "2151-03-14", "--reason", "child")
        if is_moved:
            move_all(cluster)
        site.wait_backed_up()
        cluster.apply_policy({"audit.retention": "1s"})
        wait_for(lambda: "kept beyond its retention" in node.log(), "the node to find the person's first entry")
        if not is_moved:  # moved entries expire only in groups
            wait_for(lambda: PERSON + "notes" not in nurse_reads(cluster), "the other person's entries to expire")
        assert node.stop() == 0
        cluster.start()
        wait_for(lambda: node.log().count("kept beyond its retention") > 1, "the node to find it again")
        report = wait_report(cluster, "retention", "The audit log is kept beyond its retention")
        assert "are kept beyond that" in report.conclusion("retention")
        assert "person/2/notes" in nurse_reads(cluster)

        if reason == "hold":
            cluster.strongroom("hold", "release", "person/2/", "--case", "inquest", "--reason", "closed")
        else:
            cluster.strongroom("retention", "remove", "person/2/", "--reason", "mistake")
        wait_for(lambda: not nurse_reads(cluster), "the entries to expire")


def test_a_person_who_is_due_keeps_their_entries_until_they_are_erased(tmp_path):
    with started(tmp_path) as site:
        cluster, [node] = site.cluster, site.nodes
        site.wait_backed_up()
        cluster.apply_policy({"storage.retention": [{"keys": "person/2/", "period": "1s"}]})
        wait_for(lambda: "person/2/" in cluster.strongroom("erase", "due").stdout, "the period to pass")
        cluster.apply_policy({"audit.retention": "1s"})
        wait_for(lambda: PERSON + "notes" not in nurse_reads(cluster), "the other person's entries to expire")
        wait_for(lambda: "kept beyond its retention" in node.log(), "the node to find the person's first entry")
        assert "person/2/notes" in nurse_reads(cluster)
        erase(cluster, "person/2/")
        wait_for(lambda: not nurse_reads(cluster), "the entries to expire")


def test_unreadable_entries_do_not_expire_and_are_examined_again(tmp_path):
    with started(tmp_path) as site:
        cluster, [node] = site.cluster, site.nodes
        move_all(cluster)
        move_all(cluster)
        site.wait_backed_up()
        second = segments(site.target)[1]
        second.rename(tmp_path / "aside")
        cluster.apply_policy({"audit.retention": "1s"})
        wait_for(lambda: node.log().count("do not expire, because they cannot be read") > 1, "a second attempt")
        assert len(nurse_reads(cluster)) == 2
        # The node has already found that nothing keeps this person's entries.
        cluster.strongroom("retention", "set", "person/2/", "--until", "2151-03-14", "--reason", "child")
        (tmp_path / "aside").rename(second)
        wait_for(lambda: "kept beyond its retention" in node.log(), "the node to find the person's first entry")
        assert "person/2/notes" in nurse_reads(cluster)
