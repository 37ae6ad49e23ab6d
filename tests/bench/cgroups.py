# SPDX-License-Identifier: Apache-2.0
"""Limits the memory of commands with a cgroup, and reports what they have used. Needs root.

The limit includes the page cache. The counters include processes that have exited, and nothing of other programs, so
they are meaningful on a busy machine too. Version 1 of cgroups does not count the pages that the kernel writes back in
the background, but only those that a process writes or syncs itself.
"""

import contextlib
import dataclasses
import os
import pathlib
import re
import subprocess

ROOT = pathlib.Path("/sys/fs/cgroup")


@dataclasses.dataclass
class Usage:
    cpu_s: float
    read_bytes: int
    written_bytes: int

    def __sub__(self, earlier):
        return Usage(*(now - then for now, then in zip(dataclasses.astuple(self), dataclasses.astuple(earlier))))


def total(path, pattern):
    return sum(map(int, re.findall(pattern, path.read_text()))) if path.exists() else 0


def own_group(controller):
    """Returns the directory of this process's group in version 1, or None in version 2."""
    own = re.search(rf"(?m)^\d+:[^:]*\b{controller}\b[^:]*:(.*)", pathlib.Path("/proc/self/cgroup").read_text())
    return own and pathlib.Path(f"{ROOT}/{controller}{own[1]}")


class Version1:
    def __init__(self, stack, mib, name):
        groups = self.memory, self.cpu, self.io = [own_group(one) / name for one in ("memory", "cpuacct", "blkio")]
        for group in groups:
            group.mkdir()
            stack.callback(group.rmdir)
        (self.memory / "memory.limit_in_bytes").write_text(f"{mib}M")
        (self.memory / "memory.swappiness").write_text("0")
        for device in pathlib.Path("/sys/block").glob("*/dev"):
            # Linux counts the bytes of a device only once it has had a limit. 0 means none.
            with contextlib.suppress(OSError):
                (self.io / "blkio.throttle.read_bps_device").write_text(f"{device.read_text().strip()} 0")
        script = 'for group in "$0" "$1" "$2"; do echo $$ > "$group/cgroup.procs" || exit; done; shift 2; exec "$@"'
        self.words = ["sh", "-c", script, *groups]

    def usage(self):
        io = self.io / "blkio.throttle.io_service_bytes"
        return Usage(
            total(self.cpu / "cpuacct.usage", r"\d+") / 1e9, total(io, r"Read (\d+)"), total(io, r"Write (\d+)")
        )


class Version2:
    """The tree belongs to systemd. Each command gets a scope, and their slice keeps the sums."""

    def __init__(self, stack, mib, name):
        unit = name.replace("-", "_") + ".slice"  # a dash would name a parent
        stack.callback(subprocess.run, ["systemctl", "stop", unit], check=False)
        self.slice = ROOT / unit
        properties = f"MemoryMax={mib}M", "MemorySwapMax=0", "IOAccounting=yes"
        self.words = [
            "systemd-run",
            "--quiet",
            "--scope",
            f"--slice={unit}",
            *(f"--property={one}" for one in properties),
        ]

    def usage(self):
        cpu, io = self.slice / "cpu.stat", self.slice / "io.stat"
        return Usage(total(cpu, r"usage_usec (\d+)") / 1e6, total(io, r"rbytes=(\d+)"), total(io, r"wbytes=(\d+)"))


@contextlib.contextmanager
def limited(mib, name="node"):
    """Yields a group with @mib of memory. Its `words` run a command in it, and `usage()` returns the sums so far."""
    with contextlib.ExitStack() as stack:
        yield (Version1 if own_group("memory") else Version2)(stack, mib, f"strongroom-bench-{os.getpid()}-{name}")
