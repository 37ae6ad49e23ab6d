# SPDX-License-Identifier: Apache-2.0
"""Compares two clusters whose performance differs by a few percent.

The speed of a shared machine varies by more than that from second to second, so the clusters alternate every 0.1
s, each with its own load generator, while the other is paused. The remaining variation is between node starts, so
each round restarts the nodes, and the spread of the rounds gives the error.
"""

import json
import math
import os
import signal
import statistics
import subprocess
import time

TURN_S = 0.1
SETTINGS = {"election_timeout": "1s"}  # for both clusters: a pause must not cause an election
SETTLE_S = 3  # for the last flush


def signal_all(pids, number):
    for pid in pids:
        os.kill(pid, number)


def take_turns(clusters, op, clients, keys, seconds, *more):
    """Calls, and the processor time of its nodes in seconds, for each of @clusters."""
    work = "--op", op, "--clients", clients, "--keys", keys, "--seconds", seconds, "--seed", time.monotonic_ns()
    commands = [each.load_command(*work, *more, endpoints=each.leader_first()) for each in clusters]
    nodes = [each.pids() for each in clusters]
    before = [each.usage() for each in clusters]
    loads = [subprocess.Popen(command, stdout=subprocess.PIPE) for command in commands]
    running, frozen = ([*pids, load.pid] for pids, load in zip(nodes, loads))
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        running, frozen = frozen, running
        signal_all(frozen, signal.SIGSTOP)
        signal_all(running, signal.SIGCONT)
        time.sleep(TURN_S)
    signal_all(frozen, signal.SIGCONT)
    results = [json.loads(load.communicate()[0]) for load in loads]
    if any(result["errors"] for result in results):
        raise RuntimeError(f"{op} with {clients} clients: calls have failed")
    time.sleep(SETTLE_S)
    return [(result["calls"], (each.usage() - earlier).cpu_s)
            for result, each, earlier in zip(results, clusters, before)]


def change(ratios):
    """The mean change and its standard error, as text."""
    error = f" ± {statistics.stdev(ratios) / math.sqrt(len(ratios)):.1%}" if len(ratios) > 1 else ""
    return f"{statistics.mean(ratios) - 1:+.1%}{error}"


class Cost:
    """Measures the extra cost per call of the second cluster over the first."""

    def __init__(self, clusters, op, clients, keys, rounds, seconds, *more):
        self.name = f"{op}, {clients} clients"
        self.plain_us, self.rates, self.times = [], [], []
        for number in range(rounds):
            order = (1, -1)[number % 2]
            for each in clusters[::order]:
                each.reconfigure(lambda text: text)
                each.warm()
            self.add(*take_turns(clusters[::order], op, clients, keys, seconds, *more)[::order])

    def add(self, plain, other):
        self.plain_us.append(plain[1] / plain[0] * 1e6)
        self.rates.append(other[0] / plain[0])
        self.times.append(other[1] / other[0] * 1e6 / self.plain_us[-1])

    def is_within(self, share):
        return statistics.mean(self.times) <= 1 + share and statistics.mean(self.rates) >= 1 - share

    def __str__(self):
        return (f"{self.name}: {statistics.mean(self.plain_us):.1f} µs of processor time, {change(self.times)} "
                f"({min(self.times) - 1:+.1%} to {max(self.times) - 1:+.1%}); calls a second {change(self.rates)}")
