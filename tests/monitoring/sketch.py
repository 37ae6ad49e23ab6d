# SPDX-License-Identifier: Apache-2.0
"""Draws dashboard panels as SVG for the documentation, with a caption that they are not from Grafana."""

COLOURS = ["#73bf69", "#f2cc0c", "#8ab8ff", "#ff780a"]


def text(x, y, words, size=12, colour="#ccccdc"):
    return f'<text x="{x}" y="{y}" font-size="{size}" fill="{colour}">{words}</text>'


def amount(value, unit):
    scales = {
        "bytes": [(2**30, " GiB"), (2**20, " MiB"), (1024, " KiB")],
        "s": [(1, " s"), (1e-3, " ms")],
        "ops": [(1, "/s")],
    }.get(unit, [(1, "")])
    size, name = next((scale for scale in scales if value >= scale[0]), scales[-1])
    return f"{value / size:.3g}{name}"


def draw(panel, lines):
    box, unit = panel["gridPos"], panel["fieldConfig"]["defaults"]["unit"]
    x, y, w, h = 8 + box["x"] * 50, 44 + box["y"] * 24, box["w"] * 50 - 8, box["h"] * 24 - 8
    yield f'<rect x="{x}" y="{y}" width="{w}" height="{h}" rx="4" fill="#1c2027"/>'
    yield text(x + 10, y + 22, panel["title"], 14)
    top = max(value for points in lines.values() for _, value in points)
    for i, (name, points) in enumerate(sorted(lines.items())):
        colour = COLOURS[i % len(COLOURS)]
        if panel["type"] == "stat":
            yield text(x + 10, y + 66, amount(points[-1][1], unit), 30)
            return
        path = " ".join(
            f"{x + 75 + at * (w - 85):.0f},{y + h - 30 - value / (top or 1) * (h - 72):.0f}" for at, value in points
        )
        yield f'<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="1.5"/>'
        yield text(x + 75 + 70 * i, y + h - 10, name, colour=colour)
    yield text(x + 10, y + 46, amount(top or 1, unit)) + text(x + 10, y + h - 26, 0)


def sketch(panels):
    """@panels: pairs of a panel and its lines, {legend: [(time from 0 to 1, value)]}."""
    height = 44 + 24 * max(panel["gridPos"]["y"] + panel["gridPos"]["h"] for panel, _ in panels)
    return "\n".join(
        [
            f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 1208 {height}" font-family="sans-serif">',
            '<rect width="100%" height="100%" fill="#111217"/>',
            text(
                12, 28, "The dashboard's queries, evaluated by a real Prometheus. Drawn by a test, not by Grafana.", 16
            ),
            *(part for each in panels for part in draw(*each)),
            "</svg>\n",
        ]
    )
