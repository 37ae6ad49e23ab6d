// SPDX-License-Identifier: Apache-2.0
//
// Lists whose records an account or an end user has read, so that those people can be notified after a breach.
import { call } from "../core/api.js";
import { countAudit, coverage } from "../core/audit.js";
import { button, card, download, el, name, notice, table, timestamp } from "../core/dom.js";
import { UserError } from "../core/errors.js";
import { count, decode, encode, groupBy, number, sum } from "../core/format.js";
import { field, form, periodFields, periodOf, submitButton } from "../core/forms.js";
import { load, loaded } from "../core/loading.js";
import { personLink } from "../core/router.js";

const SHOWN_MAX = 500;

/** Only a search for a prefix can show that all of its reads were recorded. None of these includes another. */
function prefixesOf(patterns) {
  const all = [...new Set(patterns.map((pattern) => pattern.text.split("*")[0]))];
  return all.filter((prefix) => !all.some((other) => other !== prefix && prefix.startsWith(other)));
}

/** Several pages can have a count of the same person. */
const mergeCounts = (counts) =>
  [...groupBy(counts, (row) => `${row.subject} ${row.range_end}`).values()].map((rows) => ({
    ...rows[0],
    reads: sum(rows, "reads"),
    first_ms: Math.min(...rows.map((row) => row.first_ms)),
    last_ms: Math.max(...rows.map((row) => row.last_ms)),
  }));

const rangesNotice = (ranges) =>
  notice(
    "warn",
    el("strong", "Other people may have been read too."),
    " Some entries have only the range of records that was requested, such as the one from ",
    ranges[0].subject ? name(decode(ranges[0].subject)) : "the first record",
    " on ",
    timestamp(ranges[0].last_ms),
    ".",
  );

function peopleTable(people) {
  const lines = people.map((row) => `${decode(row.subject)}\n`);
  return [
    table(
      "People who were read",
      ["Person", "Reads", "First", "Last"],
      people
        .slice(0, SHOWN_MAX)
        .map((row) => [
          personLink(row.subject),
          row.reads > 0 ? number(row.reads) : "Possibly, by an earlier watch",
          timestamp(row.first_ms),
          timestamp(row.last_ms),
        ]),
      "No read is recorded. A name must match in full.",
    ),
    people.length > SHOWN_MAX && el("p.soft", `These are the first ${SHOWN_MAX}. The download has all of them.`),
    people.length > 0 &&
      el(
        "div.buttons",
        button("Download the list", () => download("people-read.txt", lines)),
      ),
  ];
}

async function search(prefixes, { from, to, ...names }, task) {
  if (!names.user && !names.on_behalf_of)
    throw new UserError("Enter an account, or the person on whose behalf it acted.");
  const results = [];
  for (const prefix of prefixes) {
    const query = { subject: encode(prefix), reads: true, ...periodOf({ from, to }), ...names };
    results.push(await countAudit(query, task, { by_subject: true }));
  }
  const rows = mergeCounts(results.flatMap((result) => result.counts));
  const ranges = rows.filter((row) => row.range_end);
  const people = rows.filter((row) => !row.range_end);
  const gaps = [...new Set(results.flatMap((result) => result.gaps ?? []))];
  return [
    el("p", { role: "status" }, el("strong", count(people.length, "person", "people"))),
    ranges.length > 0 && rangesNotice(ranges),
    peopleTable(people),
    coverage({ first_ms: results[0].first_ms, gaps: gaps.length > 0 && gaps }),
  ];
}

export const peopleReadPage = () => [
  el("h1", "People read"),
  loaded(async () => {
    const prefixes = prefixesOf((await call("erasure/status")).state?.patterns ?? []);
    if (prefixes.length === 0) return notice("warn", "The policy does not define which records belong to a person.");
    const results = el("div.stack");
    return card(
      "Whose records has an account read?",
      el("p", "Use this after the theft or the misuse of an account, to find the people whom you must notify."),
      form(
        "filters",
        (fields) => load(results, (task) => search(prefixes, fields, task)),
        field("Account", "user", { maxBytes: 1024 }),
        field("On behalf of", "on_behalf_of"),
        periodFields(),
        submitButton("List the people"),
      ),
      results,
    );
  }),
];
