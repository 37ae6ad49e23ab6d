# SPDX-License-Identifier: Apache-2.0
"""Events that change the members, as the runbooks in docs/operations describe them."""

import time

EXIT_REMOVED = 3
# The library lists the members every 5 s (client/lib/cluster/probe.c). Only a compressed life replaces all of
# them sooner.
DISCOVERY_S = 7


def member_of(life, machine):
    return next((one for one in life.operator.json("member list")["members"] if one["name"] == machine.name), {})


def wait_joined(life, machine):
    def has_joined():
        return life.operator.query(f"member wait {machine.name} --wait-timeout 3s", check=False).returncode == 0

    life.operator.by_hand(f"strongroom member wait {machine.name}")
    life.wait(has_joined, lambda: f"{machine.name} to join: {machine.log()[-8000:]}")


def start_replacement(life, old):
    """Destroys a machine, and returns the one that replaces it."""
    old.destroy_disk()
    life.machines.remove(old)
    life.wait(lambda: member_of(life, old).get("up") is False, f"the leader to miss {old.name}")
    new = life.new_machine(old.zone, old.is_standby)
    life.operator.run(f"member replace {old.name} {new.name} --host {new.host} --out records")
    life.install(new)
    new.start()
    return new


def replace_machines(life):
    """Every machine dies in turn, and one with a new name and address replaces it."""
    *first, last = life.random.sample(life.machines, len(life.machines))
    discovered_at = None
    for old in *first, last:
        if old is last:
            time.sleep(max(0, discovered_at - time.monotonic()))
        wait_joined(life, start_replacement(life, old))
        life.wait_healthy()
        discovered_at = discovered_at or time.monotonic() + DISCOVERY_S
    life.operator.record_wipes()


def wipe_disk(life):
    """A voter starts with an empty disk, and must rejoin without a command. Only the old disk needs a person."""
    machine = life.random.choice(life.voters)
    old_id = member_of(life, machine)["id"]
    machine.destroy_disk()
    machine.start()

    def is_repaired():
        member = member_of(life, machine)
        return member.get("id", old_id) != old_id and member["role"] == "voter" and member["caught_up"]

    life.wait(is_repaired, lambda: f"{machine.name} to repair itself: {machine.log()[-2000:]}")
    life.wait_healthy()
    life.operator.record_wipes()


def grow(life):
    for zone in life.random.sample("abc", 2):
        new = life.new_machine(zone)
        life.operator.run(f"member add {new.name} --zone {zone} --region primary --host {new.host} --out records")
        life.install(new)
        new.start()
        wait_joined(life, new)


def shrink(life):
    """Leaves one voter in each zone."""
    zones = [[machine for machine in life.voters if machine.zone == zone] for zone in "abc"]
    leaving = [life.random.choice(machines) for machines in zones if len(machines) > 1]
    for machine, option in zip(leaving, ["--force", ""], strict=True):
        life.machines.remove(machine)
        life.operator.run(f"member remove {machine.name} --out records {option}")
        machine.wait_exit(EXIT_REMOVED)
        machine.destroy_disk()
    life.operator.record_wipes()
