# SPDX-License-Identifier: Apache-2.0
"""The start of a life: `cluster init` of the previous release, the first records, and the upgrade."""

from harness.members import LEVEL
from lifetime import scale, storage


def initialize(life):
    """Installs three voters and a standby, but does not start them."""
    machines = [*map(life.new_machine, "abc"), life.new_machine("x", is_standby=True)]
    nodes = " ".join(f"--{'standby' if m.is_standby else 'node'} {m.name},{m.zone},{m.host}" for m in machines)
    # With this retention, the audit entries of the first day are due in the last season.
    life.operator.run(
        f"cluster init --name records --out records {nodes} --subjects person/*/ --audit-reads person/"
        f" --user care=person/ --user scanner=scans/ --audit-days {round(365.25 * life.years)}"
        f" --backup s3://{life.target} --endpoint {storage.ENDPOINT} --region {storage.REGION}"
    )
    life.operator.edit_policy(scale.POLICY)
    for machine in machines:
        life.install(machine)
    life.commands_by_event["installation"] = life.operator.commands


def has_moved(life):
    return life.storage.objects(life.target, "audit/")


def move_in(life):
    """Loads the first records. The scans make the Raft log take many messages, as that of any real cluster is, so a
    new member applies the start of the log before it has received the end."""
    life.application.resend_scans()
    for _ in range(10):
        life.application.admit()
    # So the previous release moves the first entries, and the next one must keep them readable.
    while life.metrics(life.voters[0])["audit_bytes"] < scale.POLICY["audit.budget_bytes"] and not has_moved(life):
        life.application.work(200)
        life.wait_flushed()
    life.wait(lambda: has_moved(life), "audit entries to move to the target")


def upgrade(life):
    for machine in life.random.sample(life.machines, len(life.machines)):
        life.operator.by_hand(f"install the package on {machine.name}, and restart the node", 2)
        machine.stop()
        machine.is_upgraded = True
        machine.start()
        life.operator.run(f"member wait {machine.name}")
        life.wait_healthy()
    life.operator.is_upgraded = True
    life.wait(lambda: life.operator.json("member list")["feature_level"] == LEVEL, f"feature level {LEVEL}")
