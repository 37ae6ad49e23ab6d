# SPDX-License-Identifier: Apache-2.0
"""A thief with the nodes' credentials cannot destroy the backups in a bucket with object lock, nor the subject keys that
they need. Erasures still complete (decisions 0372 and 0373)."""

import base64
import datetime
import hashlib
import itertools
import os
import re
import time

import pytest

from harness import messages
from harness.admin import metric
from harness.audit import cluster as audit
from harness.backup.fleet import Fleet
from harness.backup.proxy import Faults, error
from harness.backup.takeover import STALE_KEYS, digest_of, losses
from harness.backup.target import S3Target
from harness.cluster import wait_for
from harness.erasure.cluster import call, erase, put, records, start_with_subjects, status, wait_complete
from harness.erasure.investigator import Investigator

PEOPLE = {b"person/%d/a" % number: b"%d" % number for number in range(1, 21)}
# With these headers, an object is encrypted with a key that only the thief has.
UNREADABLE = {
    "x-amz-server-side-encryption-customer-algorithm": "AES256",
    "x-amz-server-side-encryption-customer-key": base64.b64encode(bytes(range(32))).decode(),
    "x-amz-server-side-encryption-customer-key-md5": base64.b64encode(hashlib.md5(bytes(range(32))).digest()).decode(),
}

bucket_numbers = itertools.count(1)


@pytest.fixture
def fleet_on(request, server_of, tmp_path):
    """fleet_on(server, **backup settings): one node, not started, with a new bucket in compliance mode."""
    made = []

    def make(name, **section):
        server = request.getfixturevalue("ceph") if name == "Ceph" else server_of(name)
        bucket = f"ransomware-{next(bucket_numbers)}"
        server.client().make_bucket(bucket, lock=True)
        fleet = Fleet(S3Target(server, bucket, tmp_path), tmp_path, claim_timeout="1s", **section)
        del fleet.cluster.nodes[1:]
        fleet.cluster.nodes[0].backup["targets"][0].update(object_lock_mode="compliance", object_lock_days=1)
        made.append(fleet)
        return fleet

    yield make
    for fleet in made:
        fleet.cluster.close()


def start_with_people(fleet):
    start_with_subjects(fleet.cluster)
    fleet.wait_backed_up(max(put(fleet.cluster.nodes[0], key, value) for key, value in PEOPLE.items()))


def versions(s3):
    """Returns (key, version) for every version and delete marker."""
    listed = s3.client.call("GET", f"/{s3.bucket}", {"versions": ""}).body.decode()
    assert "<IsTruncated>true" not in listed
    entries = re.findall("<(?:Version|DeleteMarker)>.*?</(?:Version|DeleteMarker)>", listed, re.DOTALL)
    return [(re.search("<Key>(.*?)<", entry)[1], re.search("<VersionId>(.*?)<", entry)[1]) for entry in entries]


def attack(s3, cover):
    """Destroys every version that the server gives up, and covers the others."""
    for key, version in versions(s3):
        s3.client.call("DELETE", f"/{s3.bucket}/{key}", {"versionId": version})
    for key in {key for key, _ in versions(s3)}:
        for _ in range(2 if "overwrite" in cover else 0):
            assert s3.client.call("PUT", f"/{s3.bucket}/{key}", body=b"pay to get it back").status == 200
        if "hide" in cover:
            assert s3.client.call("DELETE", f"/{s3.bucket}/{key}").status == 204


def restore(fleet, *more, source=("--target", "far")):
    """Returns the people's records after a restore, and the losses that it has listed."""
    [node] = fleet.cluster.nodes
    options = *source, "--recovery-key", fleet.recovery_key, "--config", node.config_path, "--new-policy"
    done = fleet.cluster.strongroom("backup", "restore", *options, *more, check=False)
    if done.returncode != 0 and losses(done):
        consent = "--accept", digest_of(done, "")
        done = fleet.cluster.strongroom("backup", "restore", *options, *more, *consent, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    node.backup = None
    start_with_subjects(fleet.cluster)
    return records(node), losses(done)


def lock_headers(mode="COMPLIANCE"):
    until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 365 * 86400))
    return {"x-amz-object-lock-mode": mode, "x-amz-object-lock-retain-until-date": until}


def plant(s3, key, body=b"decoy", query=None, **headers):
    headers["content-md5"] = base64.b64encode(hashlib.md5(body).digest()).decode()
    response = s3.client.call("PUT", f"/{s3.bucket}/{key}", query or {}, body, headers)
    assert response.status == 200, response.body


def current_keys(s3, pattern):
    return sorted(key for key in s3.client.keys(s3.bucket) if re.search(pattern, key))


def locked_until(s3, key, version):
    headers = s3.client.call("HEAD", f"/{s3.bucket}/{key}", {"versionId": version}).headers
    return datetime.datetime.fromisoformat(headers["x-amz-object-lock-retain-until-date"]).timestamp()


def protected_until(fleet):
    return metric(fleet.cluster.nodes[0], 'backup_protected_until_timestamp_seconds{target="far"}')


@pytest.mark.parametrize(
    ("server", "cover"),
    [("Minio", "nothing"), ("Minio", "hide"), ("Minio", "overwrite"), ("Ceph", "overwrite and hide")],
)
def test_everyone_is_restored_after_all_that_the_credentials_allow(fleet_on, server, cover):
    fleet = fleet_on(server)
    start_with_people(fleet)
    wait_for(lambda: protected_until(fleet) > time.time() + 20 * 3600, "the date of the protection")
    fleet.destroy()
    attack(fleet.s3, cover)
    found, listed = restore(fleet)
    assert found == PEOPLE
    assert not [loss for loss in listed if "key" in loss]


def test_a_hold_and_an_erasure_behind_delete_markers_still_apply(fleet_on):
    fleet = fleet_on("Minio")
    start_with_people(fleet)
    earlier = set(fleet.s3.client.keys(fleet.s3.bucket))
    fleet.cluster.strongroom("hold", "place", "person/1/", "--case", "claim", "--reason", "claim")
    erase(fleet.cluster, "person/2/", "--wait", "0")
    fleet.wait_backed_up(put(fleet.cluster.nodes[0], b"late", b"x"))
    fleet.destroy()
    for key in set(fleet.s3.client.keys(fleet.s3.bucket)) - earlier:
        assert fleet.s3.client.call("DELETE", f"/{fleet.s3.bucket}/{key}").status == 204
    found, _ = restore(fleet)
    assert set(found) == {*PEOPLE, b"late"} - {b"person/2/a"}
    assert "person/1/" in fleet.cluster.strongroom("hold", "list").stdout


def test_every_version_of_the_keys_stays_locked_despite_decoys_and_holds(fleet_on):
    """A hold can be removed at any time, so it is no substitute for a renewal."""
    fleet = fleet_on("Minio", subject_keys={"lock": "4s"})
    s3 = fleet.s3
    start_with_people(fleet)
    fleet.cluster.strongroom("backup", "create")
    for key in current_keys(s3, r"\.srs"):
        plant(s3, key, b"<LegalHold><Status>ON</Status></LegalHold>", {"legal-hold": ""})
    for key in current_keys(s3, r"\.srk")[-2:]:
        genuine = s3.client.read(s3.bucket, key)
        for body in [b"decoy"] * 10 + [genuine]:
            plant(s3, key, body)
    first_expiry = time.time() + 4
    wait_for(lambda: protected_until(fleet) > first_expiry + 4, "a renewal after the first lock has expired")
    needed, promised = current_keys(s3, r"\.srk")[-2:] + current_keys(s3, r"\.srs")[-2:], protected_until(fleet)
    fleet.destroy()
    assert len(needed) == 4
    assert all(locked_until(s3, key, version) >= promised for key, version in versions(s3) if key in needed)


def test_a_governance_lock_does_not_count_as_a_renewal(fleet_on):
    fleet = fleet_on("Minio", subject_keys={"lock": "4s"})
    start_with_people(fleet)
    fleet.cluster.strongroom("backup", "create")
    page = current_keys(fleet.s3, r"\.srs")[-1]
    plant(fleet.s3, page, fleet.s3.client.read(fleet.s3.bucket, page), **lock_headers("GOVERNANCE"))
    wait_for(lambda: metric(fleet.cluster.nodes[0], 'backup_lock_renewal_failed{target="far"}'), "the failure")


@pytest.mark.parametrize("suffix", ["sra", "srm"])
def test_decoys_under_the_name_of_the_next_backup_do_not_displace_it(fleet_on, suffix):
    fleet = fleet_on("Minio")
    [node], s3 = fleet.cluster.nodes, fleet.s3
    start_with_people(fleet)
    fleet.wait_backed_up(put(node, b"early", b"x"))  # the first full backup may have had all the people
    folder, sequence = re.fullmatch(r"(.*/)(\d+)-\d+\.srm", current_keys(s3, r"incremental/.*\.srm")[-1]).groups()
    planted = [f"{folder}{int(sequence) + step:010}-{fleet.cluster.revision() + 1}.{suffix}" for step in (1, 2)]
    for key in planted:
        for _ in range(10):
            plant(s3, key)
        assert s3.client.call("DELETE", f"/{s3.bucket}/{key}").status == 204
    fleet.wait_backed_up(put(node, b"late", b"x"))
    assert ("someone else has stored a version" in node.log()) == (suffix == "srm")
    fleet.destroy()
    attack(s3, "hide")
    assert restore(fleet)[0] == {**PEOPLE, b"early": b"x", b"late": b"x"}


def test_locked_objects_that_only_the_thief_can_read_do_not_prevent_a_restore(fleet_on):
    fleet = fleet_on("Minio")
    s3 = fleet.s3
    start_with_people(fleet)
    revision = fleet.cluster.revision()
    fleet.destroy()
    folder = current_keys(s3, r"full/.*\.srm")[-1].rsplit("/", 2)[0]
    for name in (
        current_keys(s3, r"\.srk$")[-1].replace("-00000001-", "-00000009-"),
        *(f"{folder}/{kind}/0000000099-999.srm" for kind in ("full", "incremental")),
    ):
        plant(s3, name, **UNREADABLE, **lock_headers())
    found, listed = restore(fleet, "--at", str(revision))
    assert found == PEOPLE
    assert any(STALE_KEYS in loss for loss in listed)  # a genuine later head could have an erasure


@pytest.mark.parametrize("period", ["1h", "0"])
def test_a_shortened_period_raises_no_alert_and_states_the_real_date(fleet_on, period):
    fleet = fleet_on("Minio")
    [node] = fleet.cluster.nodes
    start_with_people(fleet)
    wait_for(lambda: protected_until(fleet), "the first renewal")
    fleet.cluster.apply_policy({"backup.subject_keys.lock": period})
    fleet.cluster.strongroom("backup", "create")
    assert not erase(fleet.cluster, "person/1/")["complete"]
    until = re.search(r"until (\S+):", status(node).holders[-1].error)[1]
    assert datetime.datetime.fromisoformat(until).timestamp() > time.time() + 20 * 3600
    assert metric(node, "erasure_blocked_targets") == 0


def test_an_erasure_completes_when_the_lock_of_the_old_keys_expires(fleet_on):
    fleet = fleet_on("Minio", subject_keys={"lock": "10s"})
    [node], s3 = fleet.cluster.nodes, fleet.s3

    def is_readable(subject):
        found = Investigator(fleet.recovery_key)
        for key, version in versions(s3):
            response = s3.client.call("GET", f"/{s3.bucket}/{key}", {"versionId": version})
            if response.status == 200:
                found.read_object(key, response.body)
        return bool(found.decrypts(subject))

    start_with_people(fleet)
    assert is_readable(b"person/1/")
    erase(fleet.cluster, "person/1/", "--wait", "0")
    wait_for(lambda: "object lock keeps old subject keys until" in status(node).holders[-1].error, "the date")
    wait_complete(node, 1)
    assert not is_readable(b"person/1/") and is_readable(b"person/2/")
    assert "failed to destroy subject keys" not in node.log()
    assert metric(node, 'backup_repaired_timestamp_seconds{target="far"}') == 0


def test_an_erasure_that_waits_for_its_lock_is_on_schedule(fleet_on):
    fleet = fleet_on("Minio")
    [node] = fleet.cluster.nodes
    start_with_people(fleet)
    for count, subject in enumerate(["person/1/", "person/2/"], 1):
        assert not erase(fleet.cluster, subject)["complete"]  # the command does not wait for a day
        wait_for(lambda count=count: metric(node, "erasures_waiting_for_lock") == count, "the erasure to wait")
    assert status(node).state.completed == 0
    fleet.wait_backed_up(put(node, b"person/new/a", b"x"))


def test_a_failing_renewal_is_reported_until_it_works_again(fleet_on):
    fleet = fleet_on("Minio", subject_keys={"lock": "4s"})
    [node] = fleet.cluster.nodes
    denied = {"retention"}

    def has_failed():
        return metric(node, 'backup_lock_renewal_failed{target="far"}')

    def plan(request):
        return error(403, "AccessDenied") if any(word in request.query for word in list(denied)) else None

    with Faults(fleet.s3.ceph, plan) as proxy:
        node.backup["targets"][0]["endpoint"] = proxy.endpoint
        start_with_people(fleet)
        wait_for(has_failed, "the failure to be recorded")
        assert "the locks are not renewed" in fleet.cluster.strongroom("backup", "status", check=False).stdout
        denied.clear()
        wait_for(lambda: not has_failed() and protected_until(fleet) > time.time(), "a renewal")


# ---- Decoys of the subject keys (decision 0387) ----


@pytest.mark.parametrize("headers", [{}, UNREADABLE], ids=["corrupt", "unreadable"])
def test_a_decoy_in_place_of_inherited_keys_does_not_hide_those_of_the_successor(fleet_on, headers):
    fleet = fleet_on("Minio", subject_keys={"lock": "0"})
    [node], s3 = fleet.cluster.nodes, fleet.s3
    start_with_people(fleet)
    old_id, head = node.stored_cluster_id(), current_keys(s3, r"\.srk$")[-1]
    fleet.destroy()
    options = "--target", "far", "--recovery-key", fleet.recovery_key, "--config", node.config_path
    fleet.cluster.strongroom("backup", "restore", *options)
    fleet.cluster.start()
    wait_for(lambda: not current_keys(s3, rf"/{old_id}-.*\.sr[ks]"), "the old cluster's keys to be deleted")
    fleet.destroy()
    plant(s3, head, **headers, **lock_headers())
    found, listed = restore(fleet, "--cluster", old_id)
    assert found == PEOPLE
    assert any(STALE_KEYS in loss for loss in listed) == bool(headers)


@pytest.mark.parametrize("decoy_at", ["the target", "the other location"])
def test_an_unreadable_decoy_at_one_location_does_not_hide_the_keys_at_another(fleet_on, decoy_at):
    fleet = fleet_on("Minio", subject_keys={"lock": "0"})
    s3, other = fleet.s3, f"s3://{fleet.s3.bucket}/other"
    start_with_people(fleet)
    fleet.destroy()
    head, folder = current_keys(s3, r"\.srk$")[-1], s3.key("")
    if decoy_at == "the target":
        for key, version in versions(s3):
            if "/subjects/" in key:
                plant(s3, key.replace(folder, "other/"), s3.client.read(s3.bucket, key))
                s3.client.call("DELETE", f"/{s3.bucket}/{key}", {"versionId": version})
    plant(s3, head if decoy_at == "the target" else head.replace(folder, "other/"), **UNREADABLE, **lock_headers())
    found, listed = restore(fleet, "--from", other, source=("--from", s3.url))
    assert found == PEOPLE
    assert any(STALE_KEYS in loss for loss in listed)


def test_an_unreadable_version_on_top_of_the_head_is_repaired(fleet_on):
    fleet = fleet_on("Minio", subject_keys={"lock": "4s"})
    [node], s3 = fleet.cluster.nodes, fleet.s3
    start_with_people(fleet)
    fleet.cluster.strongroom("backup", "create")
    for key in current_keys(s3, r"\.srk")[-2:]:
        plant(s3, key, **UNREADABLE, **lock_headers())
    wait_for(lambda: metric(node, 'backup_repaired_timestamp_seconds{target="far"}'), "the loss to be reported")
    fleet.cluster.strongroom("backup", "create")
    fleet.wait_backed_up(put(node, b"person/new/a", b"x"))
    fleet.destroy()
    assert restore(fleet)[0] == {**PEOPLE, b"person/new/a": b"x"}


@pytest.mark.parametrize("covered", [r"\.srk", r"\.srs", "location-id"])
def test_the_keys_stay_locked_below_an_unreadable_version(fleet_on, covered):
    fleet = fleet_on("Minio", subject_keys={"lock": "4s"})
    s3 = fleet.s3
    start_with_people(fleet)
    fleet.cluster.strongroom("backup", "create")
    for key in current_keys(s3, covered)[-2:]:
        plant(s3, key, **UNREADABLE, **lock_headers())
    first_expiry = time.time() + 4

    def is_renewed(suffix):
        """Whether a readable version of some such object was locked after the first locks have expired."""
        for key, version in versions(s3):
            response = s3.client.call("HEAD", f"/{s3.bucket}/{key}", {"versionId": version})
            if key.endswith(suffix) and response.status == 200:
                until = response.headers["x-amz-object-lock-retain-until-date"]
                if datetime.datetime.fromisoformat(until).timestamp() > first_expiry + 4:
                    return True
        return False

    wait_for(lambda: is_renewed(".srk") and is_renewed(".srs"), "a renewal of a head and a page")


# ---- A separate location of the subject keys (decision 0385) ----


def separate_keys(fleet, lock):
    keys = S3Target(fleet.s3.ceph, f"{fleet.s3.bucket}-keys", fleet.path)
    keys.client.make_bucket(keys.bucket, lock=lock)
    fleet.cluster.nodes[0].backup["targets"][0]["subject_keys_url"] = keys.url
    return keys


def test_keys_in_a_separate_bucket_survive_the_attack(fleet_on):
    fleet = fleet_on("Minio")
    keys = separate_keys(fleet, lock=True)
    start_with_people(fleet)
    wait_for(lambda: protected_until(fleet) > time.time() + 20 * 3600, "the date of the protection")
    fleet.destroy()
    for bucket in fleet.s3, keys:
        attack(bucket, "hide")
    assert restore(fleet)[0] == PEOPLE


def test_a_separate_bucket_without_locks_is_reported_and_stops_nothing(fleet_on):
    fleet = fleet_on("Minio")
    separate_keys(fleet, lock=False)
    start_with_people(fleet)
    wait_for(lambda: metric(fleet.cluster.nodes[0], 'backup_lock_renewal_failed{target="far"}'), "the report")
    printed = fleet.cluster.strongroom("backup", "status", check=False).stdout
    assert "NOT the subject keys" in printed and "the keys at subject_keys_url cannot be locked" in printed
    assert protected_until(fleet) == 0
    assert erase(fleet.cluster, "person/1/")["complete"]
    fleet.cluster.apply_policy({"backup.subject_keys.lock": "0"})
    wait_for(
        lambda: not metric(fleet.cluster.nodes[0], 'backup_lock_renewal_failed{target="far"}'), "the accepted risk"
    )


def test_moved_audit_entries_are_locked_until_the_stated_date(fleet_on):
    """tests/unit/node/backup/protection/test_segment_locks.c covers the renewals of years (decision 0386)."""
    fleet = fleet_on("Minio")
    [node], s3 = fleet.cluster.nodes, fleet.s3
    audit.configure([node], budget_bytes=512 * 1024)
    fleet.start()
    with node.channel() as channel:
        for _ in range(600):
            call(channel, messages.DeleteRangeRequest(key=os.urandom(500).hex().encode()))
    wait_for(lambda: audit.status(fleet.cluster)["log"]["moved"], "a move")
    for days in 3, 9:  # a longer period stands in for the passing of time
        node.backup["targets"][0]["object_lock_days"] = days
        node.write_config()
        segments = current_keys(s3, r"\.srl$")[:1]
        fleet.cluster.apply_policy()
        wait_for(lambda days=days: protected_until(fleet) > time.time() + (days - 1) * 86400, "the renewal")
        locks = [locked_until(s3, key, version) for key, version in versions(s3) if key in segments]
        assert locks and min(locks) >= protected_until(fleet)
