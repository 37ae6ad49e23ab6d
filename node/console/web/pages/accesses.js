// SPDX-License-Identifier: Apache-2.0
//
// Shows who has accessed a person's records: a timeline of all matching audit entries, and one page of them.
import { nextItems } from "../core/api.js";
import { callerOf, countAudit, coverage, denialOf, detailOf, endUserOf, entryPages } from "../core/audit.js";
import { barChart, barsOf } from "../core/chart.js";
import { card, disclosure, el, name, table, timestamp } from "../core/dom.js";
import { DAY_MS, count, decode, groupBy, number, sum } from "../core/format.js";
import { field, form, periodFields, periodOf, submitButton } from "../core/forms.js";
import { load, loaded } from "../core/loading.js";
import { REQUESTS_NOTE, USES, omitsContents, operationLabel } from "../core/requests.js";

const KINDS = {
  "All accesses": { reads: true, writes: true },
  Reads: { reads: true },
  Changes: { writes: true },
  "Denied or failed": { only_denied: true },
  "Also holds and reviews": {},
};

/** A deletion, a denied call, and a read of release 0.9.0 have only the range that was requested. */
function describeKey(subject, key) {
  if (key.exceeds_subject) return "a wider range, which may have included these records";
  const relative = name(decode(btoa(atob(key.key ?? "").slice(atob(subject).length))));
  if (key.key === subject) return key.is_range ? "a range of these records" : name(decode(subject));
  return key.is_range ? ["a range from ", relative] : relative;
}

function describeAction(subject, entry) {
  const keys = (entry.keys ?? []).filter((key) => key.use !== "about");
  const operation = operationLabel(entry.operation);
  return [
    denialOf(entry),
    operation && el("p", el("strong", operation)),
    [...groupBy(keys, (key) => key.use)].map(([use, used]) =>
      el(
        "p",
        el("strong", USES[use]),
        " ",
        used.map((key, i) => [i > 0 && ", ", describeKey(subject, key)]),
      ),
    ),
    entry.more_keys &&
      disclosure("Show all of its records", () =>
        loaded(async () => {
          const request = { query: { subject }, until_entry: entry.number, limit: 1, all_keys: true };
          const {
            items: [whole],
          } = await nextItems("review/search-audit", request, "entries");
          return whole ? describeAction(subject, whole) : "This entry has just left the servers.";
        }),
      ),
    omitsContents(
      entry.operation,
      (entry.details ?? []).map((detail) => detail.name),
    ) && el("p.soft", "without the contents"),
    detailOf(entry, "reason") && el("p.soft", "Reason: ", name(detailOf(entry, "reason"))),
  ];
}

const entriesTable = (subject, entries) =>
  table(
    "Accesses",
    ["When", "Account", "On behalf of", "Request", "Purpose"],
    entries.map((entry) => [
      timestamp(entry.time_ms),
      callerOf(entry),
      endUserOf(entry),
      describeAction(subject, entry),
      entry.purpose ? name(entry.purpose) : el("span.soft", "Not stated"),
    ]),
    "No recorded access matches. A filter must match the whole name.",
  );

async function timeline(query, task) {
  const result = await countAudit(query, task);
  const { counts } = result;
  const lastMs = counts.reduce((last, row) => Math.max(last, row.start_ms ?? 0), query.until_ms || Date.now());
  const firstMs = counts.reduce(
    (first, row) => Math.min(first, row.start_ms ?? 0),
    query.since_ms || lastMs - 29 * DAY_MS,
  );
  return [
    el(
      "p",
      { role: "status" },
      el("strong", count(sum(counts, "entries"), "entry", "entries")),
      ` by ${count(groupBy(counts, (row) => row.user).size, "account")}: ${count(sum(counts, "reads"), "read")}, ` +
        `${count(sum(counts, "writes"), "change")}, and ${number(sum(counts, "denials"))} denied or failed.`,
    ),
    counts.length > 0 && barChart("Accesses over time", barsOf(counts, firstMs, lastMs)),
    coverage(result),
  ];
}

export function accessesCard(subject) {
  const results = el("div.stack");
  const search = ({ kind, from, to, ...names }) =>
    load(results, ({ signal }) => {
      const query = { subject, ...KINDS[kind], ...periodOf({ from, to }), ...names };
      return [
        loaded((task) => timeline(query, { ...task, signal })),
        entryPages(query, (entries) => entriesTable(subject, entries), signal),
      ];
    });
  search({ kind: "All accesses" });
  return card(
    "Who has accessed these records",
    form(
      "filters",
      search,
      field("Show", "kind", { choices: Object.keys(KINDS).map((kind) => [kind, kind]) }),
      field("Account", "user", { maxBytes: 1024 }),
      field("On behalf of", "on_behalf_of"),
      field("Purpose", "purpose"),
      periodFields(),
      submitButton("Filter", "secondary"),
    ),
    results,
    el("p.soft", REQUESTS_NOTE),
  );
}
