// SPDX-License-Identifier: Apache-2.0
//
// Shows the compliance report (docs/compliance.md) from its JSON form. The download is the same report, laid out for paper.
import { call } from "../core/api.js";
import { badge, button, card, disclosure, download, el, facts, focus, list, name, table } from "../core/dom.js";
import { count, time } from "../core/format.js";
import { form, periodFields, periodOf, submitButton } from "../core/forms.js";
import { load } from "../core/loading.js";

const TIMEOUT_MS = 600000;
const TONES = {
  proved: "good",
  attested: "good",
  event: "plain",
  "not met": "bad",
  "not verifiable": "warn",
  note: "plain",
};

const labelOf = (key) => key[0].toUpperCase() + key.slice(1).replaceAll("_", " ");
const isBlank = (value) => value == null || value.length === 0;
const resultBadge = ({ result }) => badge(TONES[result], result);

function cellOf(value) {
  if (isBlank(value)) return null;
  if (Array.isArray(value)) return value.map((item) => el("p", cellOf(item)));
  if (typeof value === "object")
    return Object.entries(value).map(([key, item]) => [el("span.soft", ` ${key}: `), cellOf(item)]);
  return typeof value === "boolean" ? (value ? "yes" : "no") : name(String(value));
}

/** A table of objects, whose keys are its columns. */
export function rowsTable(label, rows) {
  const columns = [...new Set(rows.flatMap(Object.keys))].filter((key) => rows.some((row) => !isBlank(row[key])));
  return table(
    label,
    columns.map(labelOf),
    rows.map((row) => columns.map((key) => cellOf(row[key]))),
  );
}

const sectionCard = (section) =>
  card(
    [section.question, " ", resultBadge(section)],
    el("p", section.conclusion),
    list(
      section.findings.map((finding) => [
        resultBadge(finding),
        " ",
        finding.text,
        finding.remedy && el("p.soft", "Remedy: ", finding.remedy),
      ]),
    ),
    el(
      "div",
      section.tables.map(({ title, rows }) =>
        disclosure(`${title} (${count(rows.length, "row")})`, () => rowsTable(title, rows)),
      ),
    ),
  );

async function buildReport(period, { signal, progress }) {
  progress("Checking the audit log and every server. For a long period, this can take minutes.");
  const response = await call("review/report", period, { signal, timeoutMs: TIMEOUT_MS });
  const report = JSON.parse(response.json);
  return [
    card(
      report.results,
      facts([
        ...(report.rehearsal ? [["Rehearsal", report.rehearsal]] : []),
        ["From", time(Date.parse(report.since))],
        ["To", time(Date.parse(report.until ?? report.time))],
        ["Made", `${time(Date.parse(report.time))}, by the server ${report.built_by}`],
      ]),
      el(
        "p.soft",
        "Proved: the cluster has given evidence. Attested: it cannot, and its policy has a statement by two people. " +
          "Not met: it has given evidence to the contrary. Not verifiable: it has given none. Events are not graded. " +
          "The period selects events; settings and health are the current ones. This report is not signed. Your operations team can make a signed one.",
      ),
      button(
        "Download for printing",
        () => download(`compliance-report-${report.time.slice(0, 10)}.html`, [response.html]),
        "primary",
      ),
    ),
    report.sections.map(sectionCard),
  ];
}

export function reportPage() {
  const results = el("div.stack");
  const submit = (values) => {
    load(results, (task) => buildReport(periodOf(values), task));
    focus(results);
  };
  return [
    el("h1", "Compliance report"),
    el(
      "p",
      "This addresses an inspector's questions with evidence from the cluster. Leave the dates empty to cover the whole audit log.",
    ),
    form("filters", submit, periodFields(), submitButton("Open the report")),
    results,
  ];
}
