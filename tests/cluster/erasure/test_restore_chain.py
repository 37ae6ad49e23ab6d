# SPDX-License-Identifier: Apache-2.0
"""Tests that a chain of restores neither revives an erased person, nor loses another one without reporting it.

Subjects are independent, so one chain has a person for every sequence of actions, with one action in each phase:

    cluster  restored from       subject keys of  phases
    A                                             0, 1, and 2, each of which ends at a point that can be restored
    B        A                   A                3
    C        A, after phase 0    B                4
    D        A, after phase 1    C
    E        B                   B
    F        A, after phase 1    E

C lacks the keys of the people who were first written in phase 1, so D must report them as lost. E and F get them back, as in
"Restoring a later point after an earlier one" in docs/reference/takeovers.md.
"""

import itertools
import re

import pytest

from harness import messages
from harness.backup.access import run, stop_with_keys_backed_up
from harness.backup.site import Site
from harness.backup.takeover import KEYLESS, SERVED_SINCE, digest_of, wait_announced
from harness.erasure.cluster import PATTERN, RETURNS_LEVEL, records, send, status

# A person's name is their actions: nothing, put, erase, or return, which is an erasure and then a put.
PEOPLE = ["".join(actions) for actions in itertools.product("nper", repeat=5)]
PUTS, ERASES = "pr", "er"
PUTS_PER_TRANSACTION = 128


@pytest.fixture(params=[RETURNS_LEVEL, None], ids=["with returns", "with final erasures"])
def site(tmp_path, request):
    made = Site(tmp_path)
    made.level = made.first.max_feature_level = request.param
    made.people = [person for person in PEOPLE if made.level or not re.search("r|e.*p", person)]
    made.first.subjects, made.first.grace_period_ms, made.first.administrators = [PATTERN], None, ["root", "app"]
    made.cluster.pki.client("root")
    yield made
    made.close()


def record(person, phase):
    """Returns the key of a put, which is also its value."""
    return f"person/{person}/{phase}".encode()


def expected(site, written, done):
    """Returns the records of the phases up to `written` that no erasure has followed in the phases up to `done`."""
    return {
        record(person, phase)
        for person in site.people
        for phase in range(written + 1)
        if person[phase] in PUTS and not any(action in ERASES for action in person[phase + 1 : done + 1])
    }


def readable(cluster, **options):
    found = {key: value for key, value in records(cluster.nodes[0], **options).items() if key.startswith(b"person/")}
    assert all(key == value for key, value in found.items())
    return set(found)


def run_phase(site, cluster, phase):
    """Returns the revision at the end of the phase."""
    node, listed = cluster.nodes[0], site.path / "subjects.txt"
    listed.write_text("".join(f"person/{person}/\n" for person in site.people if person[phase] in ERASES))
    run(cluster, f"erase --from {listed} --reason request --yes --wait 0")
    run(cluster, f"pending confirm --from {listed} --reason checked --yes --wait 0", client="root")
    assert not status(node).hidden
    keys = [record(person, phase) for person in site.people if person[phase] in PUTS]
    for start in range(0, len(keys), PUTS_PER_TRANSACTION):
        puts = [{"request_put": {"key": key, "value": key}} for key in keys[start : start + PUTS_PER_TRANSACTION]]
        revision = send(node, messages.TxnRequest(success=puts)).header.revision
    return revision


def end(site, cluster):
    """Stops the cluster once the target has all of its changes, and returns its ID."""
    node = cluster.nodes[0]
    wait_announced(site.target, node.stored_cluster_id())
    stop_with_keys_backed_up(cluster, site.target)
    return node.stored_cluster_id()


def delete_keys(site, cluster_id):
    """Does what a successor does at a later survey of the target, once it has a tested backup."""
    for keys in list(site.target.glob(f"subjects/*/{cluster_id}-*")):
        keys.unlink()


def restore(site, *options):
    """Returns the new cluster, and the number of records whose loss had to be accepted."""
    new = site.spare()
    new.nodes[0].max_feature_level = site.level
    new.nodes[0].write_config()
    done = site.restore_on(new, *options)
    if done.returncode != 0:
        done = site.restore_on(new, *options, "--accept", digest_of(done, SERVED_SINCE, KEYLESS))
    assert done.returncode == 0 and "may lack a second erasure" not in done.stderr, done.stdout + done.stderr
    new.pki.client("root")
    new.start()
    lost = re.search(rf"(\d+) {KEYLESS}", done.stdout)
    return new, int(lost[1]) if lost else 0


def test_every_sequence_of_puts_and_erasures_survives_a_chain_of_restores(site):
    site.run()
    if site.level is None:
        site.cluster.apply_policy({"approval.unapproved_erasures_per_day": len(PEOPLE)})
    points = [run_phase(site, site.cluster, phase) for phase in range(3)]
    a_id = end(site, site.cluster)

    def check(cluster, lost, written, done):
        assert (readable(cluster) ^ expected(site, written, done), lost) == (set(), 0)
        for phase, point in enumerate(points[: written + 1]):
            assert readable(cluster, revision=point) ^ expected(site, phase, done) == set()

    b, lost = restore(site)
    check(b, lost, written=2, done=2)
    run_phase(site, b, 3)
    b_id = end(site, b)
    delete_keys(site, a_id)

    c, lost = restore(site, "--cluster", a_id, "--at", str(points[0]))
    check(c, lost, written=0, done=3)
    run_phase(site, c, 4)
    end(site, c)

    d, lost = restore(site, "--cluster", a_id, "--at", str(points[1]))
    missing = expected(site, 1, 4) - readable(d)
    assert readable(d) - expected(site, 1, 4) == set()
    assert len(missing) == lost and all(key.startswith(b"person/np") for key in missing)
    end(site, d)

    e, lost = restore(site, "--cluster", b_id)
    check(e, lost, written=3, done=4)
    end(site, e)
    f, lost = restore(site, "--cluster", a_id, "--at", str(points[1]))
    check(f, lost, written=1, done=4)
