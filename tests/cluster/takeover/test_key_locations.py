# SPDX-License-Identifier: Apache-2.0
"""Tests the choice between the subject keys at different locations (decision 0521)."""

import itertools
import json
import shutil

import pytest

from harness import messages
from harness.backup.access import stop_with_keys_backed_up
from harness.backup.recover import RecoverySource, backdate, copy_disk, move, recover
from harness.backup.site import Site
from harness.backup.takeover import accept_losses
from harness.cluster import wait_for
from harness.erasure.cluster import PATTERN, cancel_erasure, erase, put, records, send, status
from harness.failover import lose, promote

UNREPEATED = "erasures that only later subject keys show are not repeated"


@pytest.fixture
def site(tmp_path, request):
    made = Site(tmp_path, standbys=getattr(request, "param", 0), claim_timeout="1s")
    for node in made.nodes:
        node.subjects = [PATTERN]
    yield made
    made.close()


def heads(location, cluster_id):
    return list(location.glob(f"subjects/*/{cluster_id}-*.srk"))


def sources(*locations):
    return [word for location in locations for word in ("--from", f"file://{location}")]


def people(cluster):
    return sorted(key.split(b"/")[1] for key in records(cluster.nodes[0]) if key.startswith(b"person/"))


def restore(site, *options):
    """Returns the output of the first run, and the restored cluster. It is not started."""
    spare = site.spare()
    first = site.restore_on(spare, *options)
    done = accept_losses(first, "") if first.returncode != 0 else first
    assert done.returncode == 0, done.stdout + done.stderr
    return first.stdout, spare


def supersede_at_an_earlier_point(site, keys):
    """Leaves the keys of the persons 1 to 3 at `keys`. The target gets those of a successor that has never had person 3,
    and has erased person 2. The copy `before-erasure` has its earlier backups. Returns the ID of the first cluster."""
    keys.mkdir()
    site.first.backup["targets"][0]["subject_keys_url"] = f"file://{keys}"
    site.first.write_config()
    site.cluster.start()
    wait_for(site.first.policy_version, "the policy")
    put(site.first, b"person/1/notes", b"gout")
    early = put(site.first, b"person/2/notes", b"asthma")
    site.back_up(site.cluster)
    put(site.first, b"person/3/notes", b"angina")
    site.cluster.strongroom("backup", "create")
    wait_for(
        lambda: json.loads(site.cluster.strongroom("backup", "list", "--json").stdout)[-1]["test_passed"],
        "the restore test",
    )
    site.first.kill()

    _, new = restore(site, *sources(keys), "--at", str(early))
    new.start()
    site.back_up(new)
    new_id = new.nodes[0].stored_cluster_id()
    wait_for(lambda: any(site.target.glob(f"generations/*-{new_id}")), "the announcement")
    new.apply_policy({"backup.targets": [{"name": "far", "url": site.url}]})
    new.strongroom("backup", "create")
    site.copy_target("before-erasure")
    erase(new, "person/2/", "--wait", "0")
    new.strongroom("backup", "create")
    wait_for(lambda: heads(site.target, new_id), "the successor's keys at the target")
    new.nodes[0].kill()
    return site.first.stored_cluster_id()


def test_a_restore_test_does_not_blame_a_backup_for_the_keys_of_a_successor(site):
    keys = site.path / "keys"
    old = supersede_at_an_earlier_point(site, keys)

    def results():
        return {path: path.read_bytes() for path in (site.target / old).glob("restore-tests/*")}

    def run_test(*words):
        options = "--from", site.url, *words, "--cluster", old, "--recovery-key", site.key, "--work", site.path
        return site.cluster.strongroom("backup", "test", *options, check=False)

    passed = results()
    done = run_test()
    assert done.returncode == 1 and "no result" in done.stderr and "do not decrypt" in done.stderr, done.stderr
    assert passed and results() == passed
    done = run_test(*sources(keys))
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("is_named", [True, False], ids=["named", "in the policy"])
def test_a_restore_prefers_the_own_keys_to_those_of_a_restored_successor(site, is_named):
    keys = site.path / "keys"
    old = supersede_at_an_earlier_point(site, keys)
    output, restored = restore(site, "--cluster", old, *(sources(keys) if is_named else ()))
    assert "have no key" not in output
    restored.start()
    assert people(restored) == [b"1", b"3"]  # the old keys must not revive person 2


def lose_last_backups(site, old):
    """Rolls the successor's backups back to before its erasure. Returns its ID."""
    [new] = [path.parent.name for path in site.target.glob("*/full") if path.parent.name != old]
    shutil.rmtree(site.target / new)
    (site.path / "before-erasure" / new).rename(site.target / new)
    return new


@pytest.mark.parametrize("case", ["named", "in the policy", "one location", "no backups"])
def test_an_erasure_that_only_the_keys_of_a_restored_successor_show_is_repeated(site, case):
    keys = site.path / "keys"
    old = supersede_at_an_earlier_point(site, keys)
    new = lose_last_backups(site, old)
    if case == "one location":
        shutil.copytree(keys / "subjects", site.target / "subjects", dirs_exist_ok=True)
    if case == "no backups":
        shutil.rmtree(site.target / new)
    assert rehearsed_people(site, "--cluster", old, *(sources(keys) if case == "named" else ())) == [b"1", b"3"]


def test_the_keys_of_a_distrusted_successor_erase_no_one(site):
    old = supersede_at_an_earlier_point(site, site.path / "keys")
    new = lose_last_backups(site, old)
    assert rehearsed_people(site, "--cluster", old, "--distrust", new) == [b"1", b"2", b"3"]


def test_a_request_that_only_the_keys_of_a_successor_show_is_repeated_and_can_be_canceled(site):
    site.first.grace_period_ms = None
    old = supersede_at_an_earlier_point(site, site.path / "keys")
    lose_last_backups(site, old)
    _, restored = restore(site, "--cluster", old)
    restored.start()
    assert people(restored) == [b"1", b"3"]
    cancel_erasure(restored, "person/2/")
    assert people(restored) == [b"1", b"2", b"3"]


def test_the_erasures_in_the_keys_of_both_clusters_are_kept(site):
    """Each cluster has erased a person after its last surviving backup, and the successor has missed the first erasure."""
    site.run()
    for person in b"1", b"2", b"3":
        put(site.first, b"person/%s/notes" % person, b"gout")
    old, old_keys = site.first.stored_cluster_id(), site.path / "old-keys"
    site.cluster.strongroom("backup", "create")
    before = site.copy_target("before")
    erase(site.cluster, "person/1/")
    site.first.kill()
    shutil.move(site.target / "subjects", old_keys / "subjects")
    shutil.rmtree(site.target)
    before.rename(site.target)

    _, new = restore(site)
    new.start()
    new.strongroom("backup", "create")
    site.copy_target("before-erasure")
    erase(new, "person/2/", "--wait", "0")
    new.strongroom("backup", "create")
    new.nodes[0].kill()
    lose_last_backups(site, old)
    assert rehearsed_people(site, "--cluster", old, *sources(old_keys)) == [b"3"]


@pytest.mark.parametrize("doubt", ["returned", "pattern", "first pattern", "distrust"])
def test_an_ambiguous_erasure_in_later_keys_is_a_loss(site, doubt):
    if doubt == "returned":
        site.first.max_feature_level = 1
    if doubt == "first pattern":
        site.first.subjects = []
    site.run()
    put(site.first, b"person/1/notes", b"gout")
    last = put(site.first, b"staff/1/notes", b"nights")
    site.cluster.strongroom("backup", "create")
    site.first.kill()
    old, old_keys = site.first.stored_cluster_id(), site.path / "old-keys"
    old_keys.mkdir()
    if site.first.subjects:
        shutil.copytree(site.target / "subjects", old_keys / "subjects")

    spare = site.spare()
    spare.nodes[0].max_feature_level = site.first.max_feature_level
    spare.nodes[0].write_config()
    new = site.restored(spare=spare)
    if doubt in ("pattern", "first pattern"):
        new.apply_policy({"erasure.subjects": [PATTERN, "staff/*/"]})
    new.strongroom("backup", "create")
    site.copy_target("before-erasure")
    erase(new, "staff/1/" if doubt == "pattern" else "person/1/", "--wait", "0")
    if doubt == "returned":
        put(new.nodes[0], b"person/1/notes", b"asthma")
    new.strongroom("backup", "create")
    new.nodes[0].kill()
    lose_last_backups(site, old)

    distrust = ("--distrust", old, "--at", str(last)) if doubt == "distrust" else ()
    output, restored = restore(site, "--rehearsal", "--cluster", old, *sources(old_keys), *distrust)
    assert f"up to 1 {UNREPEATED}" in output
    restored.start()
    assert records(restored.nodes[0])[b"person/1/notes"] == b"gout"


def test_later_keys_are_no_loss_if_the_backups_of_their_cluster_are_complete(site):
    """At feature level 1, the last cluster's keys show person 1 as erased, who has returned in the restored one."""

    def restore_at_level_1(*options):
        spare = site.spare()
        spare.nodes[0].max_feature_level = 1
        spare.nodes[0].write_config()
        done = site.restore_on(spare, *options)
        assert done.returncode == 0 or accept_losses(done, "").returncode == 0
        spare.start()
        return spare

    site.first.max_feature_level = 1
    site.run()
    put(site.first, b"person/1/notes", b"gout")
    site.cluster.strongroom("backup", "create")
    site.first.kill()
    old_keys = site.path / "old-keys"
    shutil.copytree(site.target / "subjects", old_keys / "subjects")
    second = restore_at_level_1()
    erase(second, "person/1/", "--wait", "0")
    put(second.nodes[0], b"person/1/notes", b"asthma")
    second.strongroom("backup", "create")
    second.nodes[0].kill()
    third = restore_at_level_1("--cluster", site.first.stored_cluster_id(), *sources(old_keys))
    third.strongroom("backup", "create")
    stop_with_keys_backed_up(third, site.target)

    output, restored = restore(site, "--rehearsal", "--cluster", second.nodes[0].stored_cluster_id())
    assert "LOSS" not in output
    restored.start()
    assert records(restored.nodes[0])[b"person/1/notes"] == b"asthma"


@pytest.mark.parametrize("forger", ["restored", "successor"])
def test_a_cluster_that_has_inherited_a_distrusted_erasure_is_a_loss(site, forger):
    site.run()
    point = put(site.first, b"person/1/notes", b"gout")
    site.cluster.strongroom("backup", "create")
    old, old_keys = site.first.stored_cluster_id(), site.path / "old-keys"
    shutil.copytree(site.target / "subjects", old_keys / "subjects")
    compromised = site.cluster
    if forger == "successor":
        site.first.kill()
        compromised = site.restored()
    put(compromised.nodes[0], b"ward/1", b"")  # so that no later backup has the revision of the point
    erase(compromised, "person/1/", "--wait", "0")
    compromised.strongroom("backup", "create")
    compromised.nodes[0].kill()
    heir = site.restored()
    heir.nodes[0].kill()
    heir_id = heir.nodes[0].stored_cluster_id()

    options = "--cluster", old, "--at", str(point), *sources(old_keys)
    options += "--distrust", compromised.nodes[0].stored_cluster_id()
    inherited = f"cluster {heir_id} has taken over after a distrusted one"
    assert inherited in site.restore_on(site.spare(), *options).stdout
    output, restored = restore(site, *options, "--distrust", heir_id)
    assert "after a distrusted one" not in output
    restored.start()
    # The restored cluster's own later keys have the forged erasure, and a restore does not use older ones.
    assert people(restored) == ([b"1"] if forger == "successor" else [])


def erase_and_lose_its_backups(site, cluster):
    """Leaves the stopped cluster's keys as the only evidence that it has erased person 2."""
    cluster.strongroom("backup", "create")
    before = site.copy_target("before-erasure")
    erase(cluster, "person/2/", "--wait", "0")
    cluster.strongroom("backup", "create")
    cluster.nodes[0].kill()
    cluster_id = cluster.nodes[0].stored_cluster_id()
    shutil.rmtree(site.target / cluster_id)
    (before / cluster_id).rename(site.target / cluster_id)


def recover_and_start(site, disk):
    """Returns the output of the first run, which has any losses."""
    move(site.first, "recovered")
    first = recover(site.cluster, site.first, [disk], "--takeover-key", site.key)
    done = accept_losses(first, "") if first.returncode != 0 else first
    assert done.returncode == 0, done.stdout + done.stderr
    site.cluster.start()
    return first.stdout


@pytest.mark.parametrize(("eraser", "level"), [("own", 2), ("successor", 2), ("successor", 1)])
def test_a_recovery_does_not_silently_undo_an_erasure_that_only_later_keys_show(site, eraser, level):
    site.first.max_feature_level = level
    site.run()
    put(site.first, b"person/1/notes", b"gout")
    put(site.first, b"person/2/notes", b"asthma")
    site.cluster.strongroom("backup", "create")
    stale = copy_disk(site)
    cluster = site.cluster
    if eraser == "successor":
        site.first.kill()
        cluster = site.spare()
        cluster.nodes[0].max_feature_level = level
        cluster.nodes[0].write_config()
        site.restored(spare=cluster)
    erase_and_lose_its_backups(site, cluster)
    assert (UNREPEATED in recover_and_start(site, stale)) == (level == 1)
    assert people(site.cluster) == ([b"1"] if level == 2 else [b"1", b"2"])


def test_a_recovery_from_before_the_first_pattern_lists_an_erasure_that_only_later_keys_show(site):
    site.first.subjects = []
    site.run()
    put(site.first, b"person/2/notes", b"asthma")
    stale = copy_disk(site)
    site.cluster.apply_policy({"erasure.subjects": [PATTERN]})
    erase_and_lose_its_backups(site, site.cluster)
    assert UNREPEATED in recover_and_start(site, stale)


def test_a_recovery_reads_the_keys_of_a_successor_that_has_its_own_folder(site):
    """The successor starts from before the first pattern."""
    site.first.subjects = []
    site.run()
    put(site.first, b"person/2/notes", b"asthma")
    early = copy_disk(site)
    site.cluster.apply_policy({"erasure.subjects": [PATTERN]})
    put(site.first, b"person/2/letter", b"referral")
    site.cluster.strongroom("backup", "create")
    site.first.kill()
    late = RecoverySource(site.first)
    backdate(late.data_dir)
    recover_and_start(site, early)
    erase_and_lose_its_backups(site, site.cluster)
    site.first.data_dir.rename(site.path / "successor")
    assert len({head.parent for head in site.target.glob("subjects/*/*.srk")}) == 2
    recover_and_start(site, late)
    assert people(site.cluster) == []


@pytest.mark.parametrize("is_held", [False, True], ids=["not held", "held"])
def test_a_recovery_repeats_an_erasure_of_a_shorter_history_unless_its_disk_has_a_hold(site, is_held):
    site.run()
    put(site.first, b"person/1/notes", b"gout")
    put(site.first, b"person/2/notes", b"asthma")
    assert site.first.stop() == 0
    earlier_disk, earlier_target = shutil.copytree(site.first.data_dir, site.path / "disk"), site.copy_target("earlier")
    site.cluster.start()
    for bed in range(100):
        put(site.first, b"bed/%d" % bed, b"free")
    if is_held:  # at a higher log index than the other history's erasure
        site.cluster.strongroom("hold", "place", "person/2/", "--case", "claim", "--reason", "litigation")
    site.first.kill()
    longer = RecoverySource(site.first)
    backdate(longer.data_dir)

    shutil.rmtree(site.target)
    earlier_target.rename(site.target)
    site.first.data_dir = earlier_disk
    site.first.write_config()
    site.cluster.start()
    erase_and_lose_its_backups(site, site.cluster)
    recover_and_start(site, longer)
    assert people(site.cluster) == ([b"1", b"2"] if is_held else [b"1"])


def test_a_later_hold_on_a_prefix_does_not_undo_an_erasure_that_a_successor_has_derived_from_keys(site):
    """The derived row has a stamp between those of the real erasure and of the hold, which are of one history."""
    cluster = site.cluster

    def replace(name, copy):
        shutil.rmtree(site.target / name)
        shutil.copytree(copy / name, site.target / name)

    site.run()
    old = site.first.stored_cluster_id()
    put(site.first, b"person/2/notes", b"asthma")
    cluster.strongroom("backup", "create")
    stale, before = copy_disk(site), site.copy_target("before-erasure")
    erase(cluster, "person/2/")
    put(site.first, b"person/3/notes", b"angina")  # which makes the node store its keys again
    cluster.strongroom("backup", "create")
    before_hold = site.copy_target("before-hold")
    cluster.strongroom("hold", "place", "person/", "--prefix", "--case", "inquiry", "--reason", "court order")
    cluster.strongroom("backup", "create")
    site.first.kill()
    complete = site.copy_target("complete")

    replace("subjects", before_hold)
    replace(old, before)
    recover_and_start(site, stale)
    cluster.strongroom("backup", "create")
    site.first.kill()

    replace("subjects", before)
    replace(old, complete)
    _, restored = restore(site, "--cluster", old)
    restored.start()
    assert "erased" in restored.strongroom("put", "person/2/notes", "again", check=False).stderr


def promote_and_erase(site):
    """The promoted standby erases person 2, and deletes the old keys. Returns the IDs of both clusters, and a copy of the
    target from before the promotion."""
    cluster, [standby] = site.cluster, site.cluster.secondary
    site.run()
    put(site.first, b"person/1/notes", b"gout")
    put(site.first, b"person/2/notes", b"asthma")
    cluster.strongroom("backup", "create")
    old = site.first.stored_cluster_id()
    applied = site.first.status().raftIndex
    wait_for(lambda: standby.status().raftIndex >= applied, "the standby to catch up")
    lose([site.first])
    before = site.copy_target("before")

    promote(cluster, "--i-know-they-are-gone")
    cluster.nodes = [standby]
    new = f"{standby.status().header.cluster_id:016x}"
    erase(cluster, "person/2/", "--wait", "0")
    cluster.strongroom("backup", "create")
    wait_for(lambda: not heads(site.target, old), "the successor to delete the old keys")
    standby.kill()
    return old, new, before


def rehearsed_people(site, *options):
    _, restored = restore(site, "--rehearsal", *options)
    restored.start()
    found = people(restored)
    restored.nodes[0].kill()
    return found


@pytest.mark.parametrize("site", [1], indirect=True)
def test_old_keys_do_not_undo_an_erasure_that_only_the_keys_of_a_promoted_successor_show(site):
    _, _, before = promote_and_erase(site)
    old_keys, new_keys = site.path / "old-keys", site.path / "new-keys"
    shutil.move(before / "subjects", old_keys / "subjects")
    for name in "subjects", "generations":
        shutil.copytree(site.target / name, new_keys / name)
    shutil.rmtree(site.target)
    before.rename(site.target)
    for locations in itertools.permutations((old_keys, new_keys)):
        assert rehearsed_people(site, *sources(*locations)) == [b"1"], locations


@pytest.mark.parametrize("site", [1], indirect=True)
def test_old_keys_undo_the_erasure_of_a_promoted_successor_only_if_that_is_distrusted(site):
    old, new, before = promote_and_erase(site)
    options = "--cluster", old, *sources(before)
    assert rehearsed_people(site, *options) == [b"1"]
    assert rehearsed_people(site, *options, "--distrust", new) == [b"1", b"2"]


def test_a_restore_test_does_not_blame_an_expired_backup_for_a_swept_key(site):
    cluster, node = site.cluster, site.first
    cluster.storage["sweep_min_subjects"] = 1
    node.backup["retention"] = {"last": 2, "daily": 0, "monthly": 0, "yearly": 0, "incremental_days": 0}
    site.run()
    put(node, b"person/1/notes", b"gout")
    put(node, b"person/2/notes", b"asthma")
    cluster.strongroom("backup", "create")
    archive = site.copy_target("archive")
    send(node, messages.DeleteRangeRequest(key=b"person/2/notes"))

    def is_swept():
        cluster.etcdctl("compact", str(put(node, b"ward/1", b"")))
        cluster.strongroom("backup", "create")
        return status(node).subjects == 1

    wait_for(is_swept, "the sweep")
    # The key can be derived from the epoch key until an erasure replaces that.
    put(node, b"person/9/notes", b"angina")
    erase(cluster, "person/9/")
    node.kill()

    def run_test(*locations):
        options = *sources(*locations), "--recovery-key", site.key, "--work", site.path, "--no-upload"
        return cluster.strongroom("backup", "test", *options, check=False)

    assert run_test(archive).returncode == 0
    done = run_test(archive, site.target)
    assert done.returncode == 1 and "no result" in done.stderr and "do not decrypt" in done.stderr, done.stderr
