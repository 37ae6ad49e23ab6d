# SPDX-License-Identifier: Apache-2.0
"""Formats benchmark results as a table in Markdown or CSV, and an SVG chart.

The results map a row's name to {"about": text, "passes": {system: [pass]}, "failures": {system: text}}.
"""

import csv
import html
import math
import os
import pathlib
import re
import statistics
import sys
import textwrap

from rows import OWN_TABLES, ROWS, SCALE_GROUPS

OURS, PEERS = "Strongroom", ("PostgreSQL", "etcd")
# The chart has no background: these colors are legible on white and on black.
INK, BETTER, WORSE = "#777f89", "#169c78", "#d9730d"


def machine():
    model = re.search(r"model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text())
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    return f"{os.cpu_count()} × {model[1] if model else 'unknown CPU'}, {memory / 2**30:.0f} GiB"


def number(value):
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def ratios(name, result, other, field="value"):
    """Returns, for each pass, how many times better we are than @other."""
    pairs = zip(result["passes"].get(OURS, []), result["passes"].get(other, []))
    is_rate = field == "value" and ROWS[name].unit.endswith("/s")
    return [
        (ours[field] / theirs[field]) ** (1 if is_rate else -1)
        for ours, theirs in pairs
        if ours.get(field) and theirs.get(field)
    ]


def figure_cell(name, result, system):
    passes, unit = result["passes"].get(system), ROWS[name].unit
    if not passes:
        return "failed" if system in result["failures"] else ""
    text = number(statistics.median(one["value"] for one in passes)) + (unit if unit == "/s" else f" {unit}")
    return f"{text}<br>{passes[-1]['note']}" if passes[-1].get("note") else text


def ratio_cell(values):
    if not values:
        return ""
    spread = f" ({min(values):.2f}–{max(values):.2f})" if len(values) > 1 else ""
    return f"**{statistics.median(values):.2f}**{spread}"


def cpu_cell(result, systems):
    passes = [[one["cpu_us"] for one in result["passes"].get(system, []) if "cpu_us" in one] for system in systems]
    if not any(passes):
        return ""
    times = [statistics.median(each or [0]) for each in passes]
    divisor, unit = next(pair for pair in ((1e6, "s"), (1e3, "ms"), (1, "µs")) if max(times) >= pair[0] or pair[0] == 1)
    return " / ".join(number(time / divisor) if time else "–" for time in times) + f" {unit}"


def table_cells(results, compared):
    """Returns the descriptions of the runs, and the rows of cells, starting with the header."""
    others = [system for system in compared if any(system in each["passes"] for each in results.values())]
    systems = [*others, OURS]
    timed = [
        system
        for system in systems
        if any("cpu_us" in one for each in results.values() for one in each["passes"].get(system, []))
    ]
    head = ["work", *systems, *(f"advantage over {other}" for other in others), f"CPU time: {' / '.join(timed)}"]
    lines = [head + ["CPU advantage over before"] * ("before" in others)]
    for name in filter(results.get, ROWS):
        result = results[name]
        lines.append(
            [
                f"{ROWS[name].title} (`{name}`)",
                *(figure_cell(name, result, system) for system in systems),
                *(ratio_cell(ratios(name, result, other)) for other in others),
                cpu_cell(result, timed),
            ]
            + [ratio_cell(ratios(name, result, "before", "cpu_us"))] * ("before" in others)
        )
    lines = lines if timed else [cells[: len(head) - 1] for cells in lines]
    runs = dict.fromkeys(result["about"] for result in results.values())
    about = [run for run in runs if not any(other.endswith(", " + run) for other in runs)]  # some rows have no etcd
    return about, lines


def table(results, compared=(*PEERS, "before")):
    about, lines = table_cells(results, compared)
    lines.insert(1, ["---"] + ["--:"] * (len(lines[0]) - 1))
    return "\n".join([*about, "", *("| " + " | ".join(cells) + " |" for cells in lines)])


def advantages(results, peer):
    """Returns the median advantage over @peer, by the name of the row."""
    return {
        name: statistics.median(values)
        for name in filter(results.get, ROWS)
        if (values := ratios(name, results[name], peer))
    }


def chart(results):
    """Draws each row's advantage over each peer as a bar from 1, on a logarithmic axis."""
    bars = []
    for peer in PEERS:
        rows = sorted(((ratio, ROWS[name].title) for name, ratio in advantages(results, peer).items()), reverse=True)
        bars += [(None, f"over {peer}"), *rows] if rows else []
    values = [1, 2, *(ratio for ratio, _ in bars if ratio)]
    low, high = min(values) / 1.8, max(values) * 1.8
    left, right, top, step = 330, 860, 56, 22
    bottom = top + step * len(bars)

    def x_of(ratio):
        return left + (right - left) * math.log(ratio / low, high / low)

    def text(x, y, words, anchor):
        return f'<text x="{x:.1f}" y="{y}" text-anchor="{anchor}">{html.escape(words)}</text>'

    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="880" height="{bottom + 10}" viewBox="0 0 880 {bottom + 10}" '
        f'font-family="DejaVu Sans, sans-serif" font-size="13" fill="{INK}">',
        text((left + right) / 2, 20, "Strongroom's advantage (logarithmic; below 1, the other system wins)", "middle"),
    ]
    for mark in (0.01, 0.03, 0.1, 0.3, 1, 3, 10, 30, 100, 300, 1000):
        if low <= mark <= high:
            parts += [
                f'<path d="M{x_of(mark):.1f} {top - 4}V{bottom}" stroke="{INK}" '
                f'stroke-opacity="{1 if mark == 1 else 0.25}"/>',
                text(x_of(mark), top - 10, f"{mark:g}×", "middle"),
            ]
    for i, (ratio, title) in enumerate(bars):
        if ratio is None:
            parts.append(f'<g font-weight="bold">{text(left - 10, top + step * i + 15, title, "end")}</g>')
            continue
        y, (begin, end) = top + step * i, sorted((x_of(1), x_of(ratio)))
        parts += [
            text(left - 10, y + 15, title, "end"),
            f'<rect x="{begin:.1f}" y="{y + 3}" width="{end - begin:.1f}" height="15" '
            f'fill="{BETTER if ratio >= 1 else WORSE}"/>',
            text(end + 6, y + 15, f"{ratio:.2f}" if ratio < 2 else f"{ratio:.{ratio < 20:d}f}", "start"),
        ]
    return "\n".join([*parts, "</svg>\n"])


def summary(results, peer):
    """States the range of the advantage in the records workload, and names each row that @peer wins."""
    found = advantages(results, peer)
    many, one = (
        [ratio for name, ratio in found.items() if ROWS[name].arguments["clients"] == count] for count in (64, 1)
    )
    lost = "; ".join(f"{ROWS[name].title} ({1 / ratio:.2f} times)" for name, ratio in found.items() if ratio < 1)
    return textwrap.fill(
        f"- Strongroom serves {min(many):.1f} to {max(many):.1f} times the rate of {peer} with 64 clients, and "
        f"{min(one):.1f} to {max(one):.1f} times with one. "
        + (f"**{peer} is faster** for: {lost}." if lost else f"{peer} wins no row."),
        140,
        subsequent_indent="  ",
        break_on_hyphens=False,
    )


def replace(path, marker, text):
    """Replaces the text between two markers, unless that would lose a row. Returns whether it did."""
    before, old, after = re.split(f"<!-- /?{marker} -->\n", path.read_text())
    if missing := [name for name in ROWS if f"(`{name}`)" in old and f"(`{name}`)" not in text]:
        print(
            f"{path.name}: keeping the table '{marker}', because {len(missing)} of its rows have no result",
            file=sys.stderr,
        )
        return False
    path.write_text(f"{before}<!-- {marker} -->\n{text}\n<!-- /{marker} -->\n{after}")
    return True


def write_csv(path, results, compared):
    """Replaces a table that the site renders, unless that would lose a row. Returns whether it did."""
    old = path.read_text()
    if missing := [name for name in ROWS if f"(`{name}`)" in old and name not in results]:
        print(f"keeping {path.name}, because {len(missing)} of its rows have no result", file=sys.stderr)
        return False
    about, lines = table_cells(results, compared)
    with path.open("w") as file:
        csv.writer(file, lineterminator="\n").writerows([*([run] for run in about), *lines])
    return True


def write(results, root):
    page = root / "docs" / "benchmarks.md"
    records, scale, plain = {}, {}, {}
    for name in filter(results.get, ROWS):
        group = ROWS[name].group
        if group not in OWN_TABLES:
            (records if group == "records" else scale if group in SCALE_GROUPS else plain)[name] = results[name]
    for group, peers in OWN_TABLES.items():
        if own := {name: results[name] for name in filter(results.get, ROWS) if ROWS[name].group == group}:
            replace(page, group, table(own, peers))
    if all(len(advantages(records, peer)) == sum(row.group == "records" for row in ROWS.values()) for peer in PEERS):
        image = "![Strongroom's advantage over PostgreSQL and etcd for audited records]"
        text = "\n".join(summary(records, peer) for peer in PEERS)
        page.with_name("benchmarks-records.svg").write_text(chart(records))
        replace(page, "records", f"{image}(benchmarks-records.svg)\n\n{text}\n\n{table(records, PEERS)}\n")
    elif records:
        print("keeping the figures for records, which need each row on both peers", file=sys.stderr)
    if scale:
        write_csv(page.with_name("benchmarks-scale.csv"), scale, [*PEERS, "before"])
    if plain and write_csv(page.with_name("benchmarks-plain.csv"), plain, ["etcd"]):
        page.with_suffix(".svg").write_text(chart(plain))
