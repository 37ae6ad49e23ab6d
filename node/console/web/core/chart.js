// SPDX-License-Identifier: Apache-2.0
//
// Draws counts of audit entries over time. A chart also has its numbers in a table, for those who cannot see it or its colors.
import { disclosure, el, table } from "./dom.js";
import { DAY_MS, count, date, number, sum } from "./format.js";

const BARS_MAX = 62;
const LABELS = { reads: "Reads", writes: "Changes", denials: "Denied or failed" };

export const startOfDay = (ms) => ms - (ms % DAY_MS);

/** Divides the days from `firstMs` to `lastMs` into bars. Each has its `label`, its `days`, and its `rows` of Review.CountAudit. */
export function barsOf(counts, firstMs, lastMs) {
  const startMs = startOfDay(firstMs);
  const allDays = (startOfDay(lastMs) - startMs) / DAY_MS + 1;
  const days = Math.ceil(allDays / BARS_MAX);
  const bars = Array.from({ length: Math.ceil(allDays / days) }, (_, i) => ({
    label: date(startMs + i * days * DAY_MS),
    days,
    rows: [],
  }));
  for (const row of counts) bars[Math.floor((Number(row.start_ms ?? 0) - startMs) / (days * DAY_MS))]?.rows.push(row);
  return bars;
}

function segment(field, fraction) {
  const element = el(`div.${field}`);
  element.style.height = `${100 * fraction}%`;
  return fraction > 0 && element;
}

/** A stacked chart of `bars`, with a series for each of `fields`. */
export function barChart(title, bars, fields = Object.keys(LABELS)) {
  const totalOf = (bar) => fields.reduce((total, field) => total + sum(bar.rows, field), 0);
  const peak = Math.max(...bars.map(totalOf));
  const scale = `Highest: ${number(peak)} in ${count(bars[0].days, "day")}`;
  return el(
    "div",
    el(
      "div.row.soft",
      el("span", scale),
      fields.length > 1 &&
        el(
          "span",
          fields.map((field) => [el(`span.swatch.${field}`), LABELS[field]]),
        ),
    ),
    el(
      "div.bars",
      { role: "img", "aria-label": `${title}. ${scale}.` },
      bars.map((bar) =>
        el(
          "div",
          { title: `${bar.label}: ${number(totalOf(bar))}` },
          fields.map((field) => segment(field, sum(bar.rows, field) / peak)),
        ),
      ),
    ),
    el("div.row.soft", el("span", bars[0].label), el("span", bars.at(-1).label)),
    disclosure("Show the numbers", () =>
      table(
        title,
        ["From", ...fields.map((field) => LABELS[field])],
        bars.filter(totalOf).map((bar) => [bar.label, ...fields.map((field) => number(sum(bar.rows, field)))]),
      ),
    ),
  );
}
