# SPDX-License-Identifier: Apache-2.0
"""The checks at the end of each year: the records and their history, a restore, and the evidence about earlier years."""

import shutil

from harness.cluster import EXIT_UNKNOWN
from lifetime import disasters, growth
from lifetime.operations import json_lines
from lifetime.scale import YEAR_DAYS

CERTIFIED = "state", "request", "destruction", "records", "completed", "locations", "record"


def check_restore(life):
    """Rehearses a restore on a spare machine, and compares its records and their history with the model."""
    spare, voter = life.new_machine("a"), life.voters[0]
    spare.install(life.dir / "records" / voter.name)
    life.operator.query(f"cert create-node {spare.name} --dir records/operator --ip {spare.host}")
    for suffix in "crt", "key":
        shutil.move(life.operator.files / f"{spare.name}.{suffix}", spare.etc / f"tls/node.{suffix}")
    spare.configure({"name": spare.name})
    disasters.configure_for_restore(life, spare, [spare])
    life.wait_backed_up()
    source = f"{life.from_target()} {life.cluster_option()}"
    life.operator.query(f"backup restore --rehearsal {source} --config '{spare.config_path}'")
    spare.start()
    with life.application.connect(endpoints=[spare.endpoint]) as client:
        life.model.check(client)
    spare.destroy_disk()


def check_accesses(life):
    """The audit log must be intact, and have each call of the application."""
    life.operator.query(f"audit verify {life.from_target()}")
    search = "audit search --user care --prefix person/ --json"
    wanted = {(key, end_user) for _, key, end_user in life.model.accesses}

    def check(options):
        # After a takeover, the command warns of a possible gap. The model shows whether there is one.
        done = life.operator.query(f"{search} {options}", check=False)
        assert done.returncode in (0, EXIT_UNKNOWN), done.stderr
        entries = json_lines(done)
        found = {(key["key"], one["on_behalf_of"]) for one in entries if one.get("on_behalf_of") for key in one["keys"]}
        assert found <= wanted, f"the audit log has calls that were not made: {sorted(found - wanted)}"
        assert found == wanted, f"the audit log lacks calls, such as {min(wanted - found)}: {done.stderr}"

    check(life.from_target())
    check("")  # the nodes read the moved entries themselves


def check_audit_expiry(life):
    """In the last season, the first day's entries are due, but their people are still retained."""
    if life.day >= life.years * YEAR_DAYS:
        life.wait(
            lambda: any("kept beyond its retention" in voter.log() for voter in life.voters),
            "a node to examine the first audit entries",
        )


def check_people(life):
    operator = life.operator
    for subject in life.model.held:
        rejected = operator.query(f"erase {subject} --reason request --yes", check=False)
        assert rejected.returncode != 0 and "hold" in rejected.stderr, f"{subject} is not held: {rejected}"
    for subject, certificate in life.model.erased.items():
        now = operator.json(f"erase certificate {subject}", check=False)
        changed = {name: now.get(name) for name in CERTIFIED if now.get(name) != certificate[name]}
        assert not changed, f"the certificate of {subject} has changed: {changed}"
    revoked = operator.query("identity list").stdout.split()
    for name in life.model.revoked:
        assert name in revoked, f"{name} is no longer revoked"
        assert operator.query("whoami --timeout 2", client=name, check=False).returncode != 0, (
            f"{name} still has access"
        )


def review(life):
    with life.application.paused:
        growth.measure(life)
        life.model.check(life.application.client)
        check_restore(life)
        check_audit_expiry(life)
        check_accesses(life)
        check_people(life)
        growth.check_pruned(life)
        growth.check_trends(life)
