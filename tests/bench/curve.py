# SPDX-License-Identifier: Apache-2.0
"""Plots put throughput and p99 latency against the number of clients, as SVG."""

import html
import math
import statistics

import comparison

ROWS = {row: clients for row, (op, clients) in comparison.ROWS.items() if op == "put"}
# There is no background: these can be read on white and on black.
INK = "#777f89"
PENS = {"etcd": ("#d9730d", "2 4"), "before": ("#a371f7", "8 4"), "Strongroom": ("#169c78", "none")}
TOP, WIDTH, HEIGHT = 80, 340, 250  # of a panel


def is_in(results):
    return all(system["rows"].get(row) for system in results["systems"].values() for row in ROWS)


def text(x, y, words, anchor="middle"):
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}">{html.escape(words)}</text>'


def grid(path):
    return f'<path d="{path}" stroke="{INK}" stroke-opacity="0.3"/>'


def line(name, points):
    colour, dashes = PENS[name]
    path = " ".join(f"{x:.1f},{y:.1f}" for x, y in points)
    yield (f'<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="2.5" '
           f'stroke-dasharray="{dashes}"/>')
    for x, y in points:
        yield f'<circle cx="{x:.1f}" cy="{y:.1f}" r="3.5" fill="{colour}"/>'


def linear_axis(values):
    """Returns the axis ticks and a function that maps a value to a distance."""
    power = 10 ** math.floor(math.log10(max(values) / 6))
    step = next(power * factor for factor in (1, 2, 5, 10) if power * factor * 6 >= max(values))
    return [step * i for i in range(math.ceil(max(values) / step) + 1)], float


def log_axis(values):
    low, high = (math.floor(math.log10(value)) for value in (min(values), max(values)))
    return [10 ** i for i in range(low, high + 2)], math.log10


def panel(systems, left, field, title, axis):
    curves = {name: [statistics.median(comparison.values(system["rows"][row], field)) for row in ROWS]
              for name, system in systems.items()}
    marks, scale = axis(sum(curves.values(), []))
    xs = [left + WIDTH * math.log(clients, max(ROWS.values())) for clients in ROWS.values()]

    def y_of(value):
        return TOP + HEIGHT * (scale(marks[-1]) - scale(value)) / (scale(marks[-1]) - scale(marks[0]))

    yield text(left + WIDTH / 2, TOP - 16, title)
    yield text(left + WIDTH / 2, TOP + HEIGHT + 44, "clients")
    for mark in marks:
        yield grid(f"M{left} {y_of(mark):.1f}h{WIDTH}")
        yield text(left - 10, y_of(mark) + 5, f"{mark:,}", "end")
    for x, clients in zip(xs, ROWS.values()):
        yield grid(f"M{x:.1f} {TOP}v{HEIGHT}")
        yield text(x, TOP + HEIGHT + 22, f"{clients:,}")
    for name, values in curves.items():
        yield from line(name, list(zip(xs, map(y_of, values))))


def svg(results):
    systems = comparison.systems_of(results)
    parts = ['<svg xmlns="http://www.w3.org/2000/svg" width="880" height="390" viewBox="0 0 880 390" '
             f'font-family="DejaVu Sans, sans-serif" font-size="14" fill="{INK}">']
    for i, (name, system) in enumerate(systems.items()):
        x = 75 + 240 * i
        parts += line(name, [(x, 20), (x + 40, 20)])
        parts.append(text(x + 50, 25, f"{name} {system['version'].split()[-1]}", "start"))
    parts += panel(systems, 75, "per_second", f"puts a second, {results['keys']:,} keys", linear_axis)
    parts += panel(systems, 510, "p99_ms", "p99 in ms (less is better)", log_axis)
    return "\n".join([*parts, "</svg>\n"])
