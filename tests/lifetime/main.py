# SPDX-License-Identifier: Apache-2.0
"""Runs the events of a life, and saves the cluster afterward, also if one has failed. launch.py starts this module."""

import contextlib
import pickle
import resource
import subprocess
import time

from lifetime import founding, growth, schedule
from lifetime.application import Application
from lifetime.launch import parse
from lifetime.life import Life


def run_event(life, name):
    started, commands = time.monotonic(), life.operator.commands
    print(f"day {life.day:4}  {name:22}", end=" ")
    schedule.EVENTS[name](life)
    life.wait_healthy()
    life.application.wait_progress()
    life.commands_by_event[name] += life.operator.commands - commands
    print(f"{time.monotonic() - started:4.0f} s {life.operator.commands - commands:3} commands")


def live(life, options):
    for name in options.events or []:
        run_event(life, name)
    if options.shell:
        subprocess.run(["bash"], cwd=life.dir, env=life.operator.environment())
    while life.remaining and not options.events and not options.shell:
        run_event(life, life.remaining[0])
        del life.remaining[0]


def save(life):
    for machine in life.machines:
        machine.save_disk()
    life.application = None
    (life.dir / "life.pickle").write_bytes(pickle.dumps(life))


def report(life):
    print()
    growth.print_table(life)
    counts = ", ".join(f"{name} {count}" for name, count in life.commands_by_event.most_common() if count)
    print(f"commands of a person: {life.operator.commands} ({counts})")
    seconds = sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    print(f"{life.model.calls} calls of the application; {seconds:.0f} s of CPU time")


def main(options):
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    if (saved := options.keep / "life.pickle").exists():
        life = pickle.loads(saved.read_bytes())
    else:
        life = Life(options.keep, options.seed, options.years)
        life.remaining = schedule.make(life.random, life.years, is_large=life.years > 1 and life.seed % 2 == 0)
        founding.initialize(life)
    print(f"tests/lifetime/run --seed {life.seed} --years {life.years} --keep {life.dir}")
    with contextlib.ExitStack() as stack:
        stack.enter_context(life.storage.serving())
        stack.callback(report, life)
        stack.callback(save, life)
        for machine in life.machines:
            machine.confirm_clock()  # a kept cluster may have been off for days
            machine.start()
        if options.events or not options.shell:  # a shell is most useful if the cluster is broken
            life.wait_healthy()
        life.application = stack.enter_context(contextlib.closing(Application(life)))
        live(life, options)


if __name__ == "__main__":
    main(parse())
