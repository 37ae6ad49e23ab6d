# SPDX-License-Identifier: Apache-2.0
"""Formats benchmark results as Markdown."""

import os
import pathlib
import platform
import time


def machine(directory):
    model = "unknown processor"
    for line in pathlib.Path("/proc/cpuinfo").read_text().splitlines():
        if line.startswith("model name"):
            model = line.split(":", 1)[1].strip()
            break
    memory_kib = int(pathlib.Path("/proc/meminfo").read_text().split()[1])
    return (f"{os.cpu_count()} × {model}, {memory_kib / 1024 / 1024:.0f} GiB, "
            f"Linux {platform.release()}; a write of 4 KiB with fdatasync takes "
            f"{sync_ms(directory):.2f} ms at the median; load average before the run "
            f"{os.getloadavg()[0]:.1f}")


def available_bytes():
    """Returns the memory available to the page cache."""
    return int(pathlib.Path("/proc/meminfo").read_text().split("MemAvailable:")[1].split()[0]) * 1024


def processor_times():
    """Jiffies so far: all, and those that the hypervisor gave to others."""
    fields = [int(field) for field in
              pathlib.Path("/proc/stat").read_text().splitlines()[0].split()[1:9]]
    return sum(fields), fields[7]


def stolen_percent(before, after):
    return (after[1] - before[1]) / max(after[0] - before[0], 1) * 100


def sync_ms(directory, rounds=200):
    path = pathlib.Path(directory) / "sync-probe"
    times = []
    with open(path, "wb", buffering=0) as probe:
        probe.write(bytes(4096 * rounds))
        os.fsync(probe.fileno())
        probe.seek(0)
        for _ in range(rounds):
            started = time.perf_counter()
            probe.write(os.urandom(4096))
            os.fdatasync(probe.fileno())
            times.append(time.perf_counter() - started)
    path.unlink()
    return sorted(times)[rounds // 2] * 1000


def number(value):
    if value >= 1000:
        return f"{value:,.0f}"
    return f"{value:.3g}" if value < 100 else f"{value:.0f}"


def table_line(cells):
    return "| " + " | ".join(cells) + " |"


def table_head(cells):
    return table_line(cells) + "\n|---|" + "--:|" * (len(cells) - 1)


def write_section(path, group, name, text):
    """Replaces the text between the markers of @name, adding them at the end of @group if necessary."""
    begin, end, last = f"<!-- {group} {name} -->", f"<!-- /{group} {name} -->", f"<!-- /{group} -->"
    old = path.read_text()
    if begin not in old:
        path.write_text(old.replace(last, f"{begin}\n{end}\n\n{last}"))
    write_between(path, begin, end, text)


def write_between(path, begin, end, text):
    """Replaces the text between two existing markers."""
    before, _, rest = path.read_text().partition(begin)
    _, mark, after = rest.partition(end)
    if not mark:
        raise RuntimeError(f"{path} has no place for it: {begin} {end}")
    path.write_text(f"{before}{begin}\n{text}\n{end}{after}")
