# SPDX-License-Identifier: Apache-2.0
"""Parses the command line, and starts main.py in its own namespaces and on the shifted clock.

The network namespace lets each machine have the default ports at its own address. The mount namespace holds the small
disks. The PID namespace ends all nodes when the test ends, even if it is killed.
"""

import argparse
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import pytest

from harness.library import python
from harness.process import preload
from harness.runner import environment
from lifetime.schedule import EVENTS
from upgrade import previous_release

EXIT_SKIPPED = 77


def parse():
    parser = argparse.ArgumentParser("tests/lifetime/run", description="Runs one cluster through compressed years.")
    add = parser.add_argument
    add("--seed", type=int, default=1, help="selects the order of the events (default: 1)")
    add(
        "--years",
        type=int,
        default=8,
        choices=range(1, 10),
        metavar="N",
        help="the length of the life, 1 to 9 (default: 8)",
    )
    add("--keep", type=pathlib.Path, metavar="DIR", help="leave the cluster in DIR; if DIR has one, continue its life")
    add("--events", nargs="+", choices=EVENTS, metavar="EVENT", help=f"run only these, out of: {', '.join(EVENTS)}")
    add("--shell", action="store_true", help="run an administrator's shell instead of the remaining life")
    return parser.parse_args()


def launch():
    options = parse()
    unshare = ["unshare", "--net", "--mount-proc", "--pid", "--kill-child", *["--map-root-user"] * (os.geteuid() != 0)]
    try:
        if subprocess.run([*unshare, "true"]).returncode != 0:
            pytest.skip("the lifetime test needs root or user namespaces")
        previous = previous_release.build()
    except pytest.skip.Exception as reason:
        print(reason)
        return EXIT_SKIPPED
    directory = (options.keep or pathlib.Path(tempfile.mkdtemp(prefix="lifetime-"))).resolve()
    directory.mkdir(parents=True, exist_ok=True)
    if not (directory / "life.pickle").exists():
        if any(directory.iterdir()):
            return f"{directory} is not empty, and has no cluster to continue"
        (directory / "clock").write_bytes(bytes(8))
    variables = {
        **preload("clock_shift"),
        "STRONGROOM_CLOCK_SHIFT": str(directory / "clock"),
        "STRONGROOM_PREVIOUS_BUILD": str(previous),
        "PYTHONPATH": f"{os.environ['PYTHONPATH']}:{python.package()}",
    }
    environment.isolate()
    words = [sys.executable, "-u", "-P", "-m", "lifetime.main", *sys.argv[1:], "--keep", directory]
    code = subprocess.call(["setpriv", "--pdeathsig", "KILL", *unshare, *words], env=os.environ | variables)
    if code == 0 and not options.keep:
        shutil.rmtree(directory)
    return code


if __name__ == "__main__":
    sys.exit(launch())
