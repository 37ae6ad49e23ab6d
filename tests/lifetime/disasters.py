# SPDX-License-Identifier: Apache-2.0
"""Events that move the backups or replace the cluster, as the runbooks in docs/operations describe them.

A disaster strikes when the standby or the target has every acknowledged write, so the model allows no loss, and the
operators accept none.
"""

import shutil

from lifetime import membership, storage

EXIT_FENCED = 3


def move_target(life):
    def settings(name):
        return {"name": name, "url": f"s3://{name}", "endpoint": storage.ENDPOINT, "region": storage.REGION}

    operator, old, new = life.operator, life.target, f"backup-{life.next_number('target')}"
    operator.by_hand("copy audit/ to the new target")
    life.storage.copy(old, new, "audit/")
    operator.apply_policy({"backup.targets": [settings(old), settings(new)]})
    operator.by_hand("copy what audit/ has gained")
    life.storage.copy(old, new, "audit/")
    operator.by_hand("strongroom backup create")
    life.create_backup()
    operator.apply_policy({"backup.targets": [settings(new)]})
    operator.run(f"backup remove-target {old}")
    life.target = new
    operator.by_hand("empty the old bucket")
    for key in life.storage.objects(old):
        life.storage.delete(old, key)
    operator.record_wipes()


def rebuild_as_standby(life, machine):
    machine.start()
    machine.wait_exit(EXIT_FENCED)
    path = f"{machine.name}-{life.next_number('join file')}.join"
    life.operator.run(
        f"member add {machine.name} --zone {machine.zone} --standby --region primary"
        f" --peer-address {machine.host}:2380 --join-file {path}"
    )
    life.operator.by_hand(f"copy the join file to {machine.name}")
    life.operator.run(f"node rebuild --config '{machine.config_path}' --join-file {path}")
    life.operator.by_hand(f"delete the old data of {machine.name}, and start the node", 2)
    for old in machine.disk.glob("data.*"):
        shutil.rmtree(old)
    machine.start()
    membership.wait_joined(life, machine)


def switch_back(life):
    """`member wait` can return before the leader counts the standby as healthy, so the command may need a repeat."""

    def has_switched():
        done = life.operator.query("cluster switchover --region primary", check=False)
        assert done.returncode == 0 or "down, lagging" in done.stderr, done.stderr
        return done.returncode == 0

    life.operator.by_hand("strongroom cluster switchover")
    life.wait(has_switched, "the switchover")


def fail_over_and_back(life):
    [standby] = [machine for machine in life.machines if machine.is_standby]
    with life.application.paused:
        applied = max(life.metrics(machine)["applied_index"] for machine in life.voters)
        life.wait(lambda: life.metrics(standby)["applied_index"] >= applied, "the standby to catch up")
        for machine in life.voters:
            machine.kill()
    life.operator.run("cluster promote", client="failover")
    life.application.wait_progress()
    for machine in life.voters:
        rebuild_as_standby(life, machine)
    switch_back(life)
    life.operator.record_wipes()


def configure_for_restore(life, machine, members):
    """A node that has joined lists only itself, and a founder lists machines that are long gone."""
    entries = [
        {
            "name": member.name,
            "zone": member.zone,
            "peer_address": f"{member.host}:2380",
            "client_urls": [member.endpoint],
            "region": "secondary" if member.is_standby else "primary",
            "role": "standby" if member.is_standby else "voter",
        }
        for member in members
    ]
    machine.config["cluster"].pop("join", None)
    policy = shutil.copy(life.operator.files / "policy.yaml", machine.etc)
    machine.configure({"cluster.members": entries, "cluster.initial_policy": policy})
    machine.mount_disk()


def lose_everything(life):
    first = life.random.choice(life.voters)
    with life.application.paused:
        life.application.admit()  # a backup with this write also has the audit entries of all earlier reads
        life.wait_backed_up()
        cluster = life.cluster_option()
        for machine in life.machines:
            machine.kill()
        for machine in life.machines:
            machine.destroy_disk()
            life.operator.by_hand(f"install {machine.name} again, edit its configuration, and start it", 4)
            configure_for_restore(life, machine, life.machines)
        life.operator.run(f"backup restore {life.from_target()} {cluster} --config '{first.config_path}'")
        for machine in first, *(other for other in life.machines if other is not first):
            machine.start()
            membership.wait_joined(life, machine)
        life.operator.by_hand("restart the application")
        life.application.restart()
        life.model.check(life.application.client)
    life.operator.record_wipes()
