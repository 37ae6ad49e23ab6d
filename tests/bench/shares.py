# SPDX-License-Identifier: Apache-2.0
"""Measures the puts of one user while another runs each attack of attacker.py."""

import subprocess
import sys
import time

from clusters import ROOT, VOTERS, Load, require, run

ATTACKS = (
    "scans",
    "lists",
    "watchers",
    "large-puts",
    "audit",
    "leases",
    "expiry",
)  # the last one outlasts its attacker


def add_user(cluster, name, prefix):
    run(cluster.tool, "cert", "create-client", name, "--dir", cluster.operator)
    cluster.call("user", "add", name, "--no-password")
    cluster.call("role", "add", name)
    cluster.call("role", "grant-permission", name, "readwrite", prefix, "--prefix")
    cluster.call("user", "grant-role", name, name)


def under_attack(cluster, options):
    """The value is the rate during the attack that leaves the least of the rate just before it. No put may fail."""

    def puts(seconds):
        result = cluster.load("put", user="care", clients=64, keys=50_000, milliseconds=seconds * 1000)
        return result["calls"] / result["seconds"]

    def measure(name, alone):
        rate = puts(3 * options.seconds)
        print(f"  {name}: {rate:,.0f}/s, and {alone:,.0f}/s without", file=sys.stderr)
        return rate / alone, rate, alone

    for name, prefix in (("care", "/bench/"), ("flood", "/bench/"), ("jobs", "jobs/")):
        add_user(cluster, name, prefix)
    puts(options.seconds)
    results = {}
    alone = puts(options.seconds)
    with Load(cluster, "put", user="flood", clients=4000, keys=50_000, milliseconds=600_000):
        results["small-puts"] = measure("small-puts", alone)
    for name in ATTACKS:
        command = [
            "/usr/bin/python3",
            "-B",
            ROOT / "tests" / "bench" / "attacker.py",
            name,
            cluster.operator,
            *map(cluster.address, VOTERS),
        ]
        alone = puts(options.seconds)
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as attacker:
            try:
                require(attacker.stdout.readline() == "attacking\n", f"the attack {name} did not start")
                results[name] = measure(name, alone)
                require(attacker.poll() is None, f"the attack {name} ended early")
            finally:
                attacker.kill()
        time.sleep(options.settle / 2)
    _, rate, alone = min(results.values())
    return {
        "value": rate,
        "note": f"{alone:,.0f}/s without it; 0 failed; kept "
        + ", ".join(f"{kept:.0%} ({name})" for name, (kept, _, _) in results.items()),
    }
