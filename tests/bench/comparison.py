# SPDX-License-Identifier: Apache-2.0
"""The rows of tests/bench/run, and its results as Markdown. Any number may be missing."""

import statistics

from report import number, table_head, table_line

OURS = "Strongroom"
OPS = {"put": ("put", (1, 4, 16, 64, 256, 1000)), "fput": ("put through a follower", (1,)),
       "get": ("get", (1, 64, 256)), "sget": ("serializable get", (1, 64, 256)),
       "mix": ("90 % get, 10 % put", (64, 256))}
ROWS = {f"{op}{clients}": (op, clients) for op, (_, counts) in OPS.items() for clients in counts}
FIELDS = {"per_second": "calls/s", "p50_ms": "p50 ms", "p99_ms": "p99 ms", "cpu_us": "CPU µs a call",
          "written_bytes": "bytes written a call"}
TOTALS = {"fill_s": "writing all keys, s", "disk_bytes_per_key": "bytes on disk a key",
          "restart_s": "restart of a node, s", "restart_anon_mib": "memory of that node then, MiB",
          "end_anon_mib": "memory of the largest node after all rows, MiB"}


def systems_of(results):
    """The current build is last."""
    return dict(sorted(results["systems"].items(), key=lambda item: item[0] == OURS))


def values(passes, field):
    return [result[field] for result in passes if field in result]


def ratio(theirs, ours, with_range):
    ratios = [our / their for their, our in zip(theirs, ours) if their > 0]
    if not ratios:
        return "–"
    median = statistics.median(ratios)
    text = f"**{median:.{3 if median < 0.1 else 2}f}**"
    return f"{text} ({min(ratios):.1f}–{max(ratios):.1f})" if with_range else text


def compared(columns, with_range=False):
    """Takes each system's values, one per pass. Computes the medians and the ratios of the last system to the
    others."""
    return ([number(statistics.median(column)) if column else "–" for column in columns],
            [ratio(column, columns[-1], with_range) for column in columns[:-1]])


def totals_table(systems):
    others = [f"÷ {name}" for name in systems if name != OURS]
    lines = [table_head(["", *systems, *others])]
    for field, title in TOTALS.items():
        medians, ratios = compared([values([system], field) for system in systems.values()])
        lines.append(table_line([title, *medians, *ratios]))
    errors = [str(sum(sum(values(passes, "errors")) for passes in system["rows"].values()))
              for system in systems.values()]
    lines.append(table_line(["calls that failed", *errors, *[""] * len(others)]))
    return "\n".join(lines)


def rows_table(systems):
    legend = " / ".join(systems)
    if len(systems) > 1:
        legend += ", and below " + " / ".join(f"**{OURS} ÷ {name}**" for name in systems if name != OURS)
    lines = [f"In each cell: {legend}.", "", table_head(["operation", "clients", *FIELDS.values()])]
    for row in systems[OURS]["rows"]:
        op, clients = ROWS[row]
        cells = [OPS[op][0], str(clients)]
        for field in FIELDS:
            columns = [values(system["rows"][row], field) for system in systems.values()]
            parts = compared(columns, field == "per_second") if any(columns) else []
            cells.append("<br>".join(" / ".join(part) for part in parts if part))
        lines.append(table_line(cells))
    return "\n".join(lines)


def markdown(results):
    systems = systems_of(results)
    versions = ", ".join(system["version"].replace(" Version:", "") + (" (before)" if name == "before" else "")
                         for name, system in systems.items())
    too_large = [f"The databases of \"{name}\", {system['database_bytes'] / 1e9:.1f} GB, did not fit into "
                 f"{system['cache_bytes'] / 1e9:.1f} GB of page cache."
                 for name, system in systems.items()
                 if system.get("database_bytes", 0) > system.get("cache_bytes", 0)]
    return "\n\n".join([
        f"## {results['keys']:,} keys",
        f"{versions}; {results['date']}. Keys of 24 bytes, values of {results['value_bytes']}; "
        f"{results['passes']} passes of {results['seconds']:g} s a row, {results['settle']:g} s to settle. "
        f"{results['machine']}; {results['stolen_percent']:.0f} % of the processor time of the rows was "
        "stolen by the hypervisor.",
        *too_large, totals_table(systems), rows_table(systems)])
