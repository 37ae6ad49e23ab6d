# SPDX-License-Identifier: Apache-2.0
"""Tests how a recovery from an old disk combines the erasures, holds, and requests of later clusters (decision 0399)."""

import contextlib
import re
import shutil

import pytest

from harness.audit.report import Report
from harness.backup.access import back_up_changes, run
from harness.backup.recover import backdate, recover
from harness.backup.site import Site, unreachable
from harness.backup.takeover import accept_losses
from harness.cluster import wait_for
from harness.command import cli_json
from harness.erasure.cluster import PATTERN, record_wipes

HOLD = "hold place person/ --prefix --case inquiry --reason order"
ERASE = "erase person/2/ --reason request --yes"
LOST = object()  # the result of a change for `diverge` that has killed its cluster itself
PEOPLE = "put person/1/notes stays", "put person/2/notes goes"


@pytest.fixture
def site(tmp_path):
    with contextlib.closing(Site(tmp_path, claim_timeout="1s")) as made:
        made.first.subjects = [PATTERN]
        yield made


def copy_disk(site):
    back_up_changes(site.cluster)
    assert site.first.stop() == 0
    copy = shutil.copytree(site.first.data_dir, site.path / "disk")
    site.cluster.start()
    return copy


def lose(cluster):
    back_up_changes(cluster)
    cluster.nodes[0].kill()


def recover_from(site, disk):
    site.first.data_dir = disk
    backdate(disk)
    new = site.spare()
    done = accept_losses(recover(new, new.nodes[0], [site.first], "--takeover-key", site.key), "")
    assert done.returncode == 0, done.stderr
    new.start()
    return new


def keys(cluster):
    return cluster.strongroom("get", "person/", "--prefix", "--keys-only").stdout.split()


@pytest.mark.parametrize("erasure_is_merged", [False, True])
def test_a_later_hold_on_a_prefix_does_not_revive_an_erased_person(site, erasure_is_merged):
    site.run()
    run(site.cluster, *PEOPLE)
    disk = copy_disk(site)
    run(site.cluster, ERASE)
    lose(site.cluster)
    second = recover_from(site, shutil.copytree(disk, site.path / "copy")) if erasure_is_merged else site.restored()
    run(second, HOLD)
    lose(second)
    new = recover_from(site, disk)
    assert keys(new) == ["person/1/notes"] and len(cli_json(new, "hold", "list")) == 1


def test_the_renewal_of_a_hold_on_a_prefix_does_not_revive_an_erased_person(site):
    site.run()
    run(site.cluster, *PEOPLE)
    disk = copy_disk(site)
    run(site.cluster, ERASE, HOLD)
    lose(site.cluster)
    second = site.restored()
    run(second, HOLD + "-renewed")
    lose(second)
    assert keys(recover_from(site, disk)) == ["person/1/notes"]


def lose_backups_since(site, earlier):
    """Leaves the target as if only the subject keys had arrived since its copy `earlier` was made."""
    for path in list(site.target.rglob("*")):
        name = path.relative_to(site.target)
        if path.is_file() and "subjects" not in name.parts and not (earlier / name).exists():
            path.unlink()


@pytest.mark.parametrize("erasure_is_merged", [False, True])
def test_a_hold_on_a_prefix_does_not_revive_a_person_whose_erasure_was_only_in_the_keys(site, erasure_is_merged):
    site.run()
    run(site.cluster, *PEOPLE)
    disk = copy_disk(site)
    back_up_changes(site.cluster)
    earlier = site.copy_target("earlier")
    run(site.cluster, ERASE)
    site.first.kill()
    lose_backups_since(site, earlier)
    holder = site.restored()
    if erasure_is_merged:
        lose(holder)
        holder = recover_from(site, shutil.copytree(disk, site.path / "copy"))
    assert keys(holder) == ["person/1/notes"]
    run(holder, HOLD)
    lose(holder)
    assert keys(recover_from(site, disk)) == ["person/1/notes"]


@pytest.mark.parametrize("held, options", [("person/", "--prefix"), ("person/2/", "--allow-empty")])
def test_a_released_hold_revives_no_one_when_its_case_is_opened_again(site, held, options):
    hold = f"hold place {held} {options} --case inquiry --reason order"
    site.run()
    run(site.cluster, *PEOPLE, hold)
    disk = copy_disk(site)
    lose(site.cluster)
    second = site.restored()
    record_wipes(second)
    run(second, f"hold release {held} --case inquiry --reason over", ERASE, hold)
    lose(second)
    assert keys(recover_from(site, disk)) == ["person/1/notes"]


def diverge(site, change):
    """The first cluster makes `change`, which the returned second one has missed. Also returns an earlier disk."""
    site.add_target("second")
    site.run()
    run(site.cluster, *PEOPLE)
    disk = copy_disk(site)
    back_up_changes(site.cluster)
    stale = site.copy_target("stale")
    if change(site.cluster) is not LOST:
        lose(site.cluster)
    shutil.rmtree(site.target)
    stale.rename(site.target)
    second = site.spare()
    with unreachable(site.path / "second"):
        assert accept_losses(site.restore_on(second), "").returncode == 0
    second.start()
    back_up_changes(second)
    return second, disk


def test_a_hold_on_a_prefix_keeps_a_person_whose_erasure_its_cluster_has_missed(site):
    second, disk = diverge(site, lambda first: run(first, ERASE))
    run(second, HOLD)
    lose(second)
    new = recover_from(site, disk)
    assert keys(new) == ["person/1/notes", "person/2/notes"]
    assert cli_json(new, "erase", "status", "person/2/")[0]["record"]["state"] == "suspended"


def test_a_date_of_a_diverged_cluster_returns_a_hidden_person_for_a_decision(site):
    def hide(first):
        first.apply_policy({"erasure.grace_period": "7d"})
        run(first, ERASE + " --wait 0")

    second, disk = diverge(site, hide)
    run(second, "retention set person/2/ --until 2099-01-01 --reason child")
    lose(second)
    new = recover_from(site, disk)
    wait_for(lambda: "person/2/notes" in keys(new), "the suspension of the request")


def test_the_canceled_requests_of_both_clusters_stay_and_name_no_erased_person(site):
    def request_and_cancel(cluster, reference, *numbers):
        cluster.apply_policy({"erasure.grace_period": "7d"})
        for number in numbers:
            run(cluster, f"erase person/{number}/ --reason r --reference {reference} --yes --wait 0")
            run(cluster, f"pending cancel person/{number}/ --reason mistake --wait 0")

    def change(first):
        run(first, ERASE)
        request_and_cancel(first, "first", 1)

    second, _ = diverge(site, change)
    request_and_cancel(second, "second", 1, 2)
    lose(second)
    closed = cli_json(recover_from(site, site.first.data_dir), "erase", "closed")
    assert sorted((one["state"], one["reference"], one.get("subject", "")) for one in closed) == [
        ("canceled", "first", ""),
        ("canceled", "second", ""),
        ("canceled", "second", "person/1/"),
        ("complete", "", ""),
    ]


REQUESTS = {
    "hidden": [ERASE + " --wait 0"],
    "canceled": [ERASE + " --wait 0", "pending cancel person/2/ --reason mistake --wait 0"],
    "undecided": ["retention set person/2/ --until 2099-01-01 --reason child", ERASE + " --wait 0"],
    "suspended": [ERASE + " --wait 0", HOLD],
}


def certificate(cluster):
    lines = cluster.strongroom("erase", "certificate", "person/2/").stdout.splitlines()
    return [line for line in lines if not line.startswith(("as of", "signed by"))]


@pytest.mark.parametrize("state", REQUESTS)
def test_the_request_of_a_diverged_cluster_does_not_replace_a_certificate(site, state):
    issued = []

    def erase(first):
        run(first, ERASE)
        issued.append(certificate(first))

    second, _ = diverge(site, erase)
    second.apply_policy({"erasure.grace_period": "7d"})
    for command in REQUESTS[state]:
        done = second.strongroom(*command.split(), check=False)
        assert done.returncode in (0, 9), done.stderr  # 9: it awaits an approval
    lose(second)
    new = recover_from(site, site.first.data_dir)
    assert cli_json(new, "pending", "list") == []
    assert "the erasure is complete" in new.strongroom("erase", "status", "person/2/").stdout
    assert [certificate(new)] == issued
    assert [one["state"] for one in cli_json(new, "erase", "closed")].count("complete") == 1


def test_the_keys_of_a_cluster_that_has_missed_an_erasure_are_reported(site):
    second, _ = diverge(site, lambda first: run(first, ERASE))
    lose(second)
    new = recover_from(site, site.first.data_dir)
    warning = "has the subject keys of a superseded cluster"
    wait_for(lambda: warning in new.strongroom("erase", "status", "person/2/").stderr, "the survey")
    findings = Report(new).sections["erasure"]["findings"]
    assert {one["result"] for one in findings if warning in one["text"]} == {"not verifiable"}
    assert not any("no longer has the keys" in one["text"] for one in findings)


def finish_takeover(cluster):
    """Discards the remainders and records the wipes, until the erasure of person 2 has its certificate."""

    def attempt():
        finish = "takeover", "finish", "--reason", "shredded"
        if digest := re.search(r"--accept ([0-9a-f]+)", cluster.strongroom(*finish, check=False).stderr):
            cluster.strongroom(*finish, "--accept", digest[1], check=False)
        return any(one["state"] == "complete" for one in cli_json(cluster, "erase", "closed"))

    wait_for(attempt, "the certificate")


def test_a_diverged_cancellation_does_not_leave_an_erasure_without_a_certificate(site):
    def erase_incompletely(first):
        with unreachable(site.target):
            first.strongroom(*ERASE.split(), "--wait", "0", check=False)
            back_up_changes(first, slice(1, 2))
            first.nodes[0].kill()
        return LOST

    second, disk = diverge(site, erase_incompletely)
    second.apply_policy({"erasure.grace_period": "7d"})
    run(second, *REQUESTS["canceled"])
    second.apply_policy({"erasure.grace_period": "0s"})
    lose(second)
    new = recover_from(site, disk)
    finish_takeover(new)
    assert keys(new) == ["person/1/notes"] and "erasure    complete" in certificate(new)


def test_the_certificates_of_both_clusters_stay(site):
    second, _ = diverge(site, lambda first: run(first, ERASE + " --reference first"))
    wait_for(lambda: "takeover merge" in second.strongroom("takeover", "status", check=False).stdout, "the survey")
    discard = "backup", "discard", site.first.stored_cluster_id()
    digest = re.search(r"--accept ([0-9a-f]+)", second.strongroom(*discard, check=False).stderr)
    second.strongroom(*discard, "--accept", digest[1])
    erase = *ERASE.split(), "--reference", "second", "--wait", "0"
    results = []
    wait_for(
        lambda: results.append(second.strongroom(*erase, check=False).stderr) or len(keys(second)) == 1,
        lambda: f"the survey of both targets: {results[-1]}",
    )
    finish_takeover(second)
    lose(second)
    closed = cli_json(recover_from(site, site.first.data_dir), "erase", "closed")
    assert sorted(one["reference"] for one in closed) == ["first", "second"]
