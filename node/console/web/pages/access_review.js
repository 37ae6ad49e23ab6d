// SPDX-License-Identifier: Apache-2.0
//
// Shows who can read what, who has used emergency access, and who has read unusually much.
import { call, origins } from "../core/api.js";
import { callerOf, countAudit, coverage, denialOf, detailOf, entriesWithCoverage } from "../core/audit.js";
import { barChart, barsOf, startOfDay } from "../core/chart.js";
import { badge, card, disclosure, el, name, notice, table, timestamp } from "../core/dom.js";
import { DAY_MS, count, encode, groupBy, number, sum } from "../core/format.js";
import { field, form, submitButton } from "../core/forms.js";
import { load, loaded } from "../core/loading.js";
import { personLink } from "../core/router.js";
import { rowsTable } from "./report.js";

const UNUSUAL_FACTOR = 3;
const UNUSUAL_READS_MIN = 100;
const CHARTS_MAX = 8;

function permissions(access) {
  if (!access.auth_enabled)
    return notice(
      "bad",
      "Authentication is disabled, so every client with a certificate can read and change all records.",
    );
  const tables = JSON.parse(access.tables);
  const names = (holders) => (holders.length > 0 ? holders.map((holder) => el("p", name(holder))) : "None");
  return [
    access.more_rows &&
      notice("warn", "These tables are too large, and are incomplete. Your operations team can list all permissions."),
    table(
      "Protected records",
      ["Protected records", "Can read some or all", "Can change some or all"],
      tables.protected.map((row) => [row.prefix ? name(row.prefix) : "All", names(row.readers), names(row.writers)]),
      "No records are protected.",
    ),
    el(
      "p.soft",
      "Only your identity provider knows who is in a group. The holders of the CA's key or of a recovery key, " +
        "and the administrators of the servers' operating system, can read records without a permission.",
    ),
    disclosure("All permissions", () => rowsTable("Permissions", tables.permissions)),
    disclosure("Administrative privileges", () => rowsTable("Privileges", tables.privileges)),
  ];
}

const emergencies = (access) => [
  el(
    "p",
    "An administrator can read one person's records for a limited time without a permission. The person's page shows what was read.",
  ),
  (access.emergencies ?? [])
    .filter((emergency) => emergency.is_open)
    .map((emergency) =>
      notice(
        "bad",
        el("strong", "Open now: "),
        name(emergency.administrator),
        " can read ",
        personLink(emergency.subject),
        " until ",
        timestamp(emergency.until_ms),
        ".",
      ),
    ),
  entriesWithCoverage({ operations: "policy.open_emergency" }, (entries) =>
    table(
      "Emergency accesses",
      ["When", "Administrator", "Person", "Reason"],
      entries.map((entry) => [
        [timestamp(entry.time_ms), denialOf(entry)],
        callerOf(entry),
        entry.keys?.[0].key && personLink(entry.keys[0].key),
        name(detailOf(entry, "reason")),
      ]),
      "None are recorded.",
    ),
  ),
];

function describeReader(user, rows, sinceMs) {
  const bars = barsOf(rows, sinceMs, Date.now());
  const days = bars.map((bar) => sum(bar.rows, "reads")).sort((a, b) => a - b);
  const peak = days.at(-1);
  const median = days[Math.floor(days.length / 2)];
  return {
    user,
    bars,
    peak,
    reads: sum(rows, "reads"),
    wideReads: sum(rows, "wide_reads"),
    isUnusual: peak >= UNUSUAL_READS_MIN && peak > UNUSUAL_FACTOR * median,
  };
}

async function readsByAccount(prefix, days, task) {
  const sinceMs = startOfDay(Date.now()) - (days - 1) * DAY_MS;
  const result = await countAudit({ subject: encode(prefix), reads: true, since_ms: sinceMs }, task);
  const readers = [
    ...groupBy(
      result.counts.filter((row) => row.reads),
      (row) => row.user,
    ),
  ]
    .map(([user, rows]) => describeReader(user, rows, sinceMs))
    .sort((a, b) => b.isUnusual - a.isUnusual || b.reads - a.reads);
  const label = (reader) => [name(reader.user), " ", reader.isUnusual && badge("bad", "Unusual")];
  return [
    el(
      "div.grid",
      readers
        .slice(0, CHARTS_MAX)
        .map((reader) => el("div.card", el("h3", label(reader)), barChart("Reads by day", reader.bars, ["reads"]))),
    ),
    table(
      "Reads by account",
      ["Account", "Reads", "Busiest day", "Reads of several people at once"],
      readers.map((reader) => [label(reader), number(reader.reads), number(reader.peak), number(reader.wideReads)]),
      "No read is recorded in this period.",
    ),
    coverage(result),
  ];
}

/** `patterns` are those of the subjects. Only the part before the first star can be searched for. */
function readsCard(patterns = []) {
  const prefixes = [...new Set([...patterns.map((pattern) => pattern.text.split("*")[0]), ""])];
  const results = el("div.stack");
  const show = ({ prefix, days }) => load(results, (task) => readsByAccount(prefix, Number(days), task));
  show({ prefix: prefixes[0], days: 7 });
  return card(
    "Reads by account",
    el(
      "p",
      `An account is marked as unusual if its busiest day has at least ${UNUSUAL_READS_MIN} reads, and over ${UNUSUAL_FACTOR} times as many as its median day.`,
    ),
    form(
      "filters",
      show,
      field("Records", "prefix", { choices: prefixes.map((prefix) => [prefix, prefix || "All"]) }),
      field("Period", "days", { choices: [7, 30, 60].map((days) => [days, `Last ${days} days`]) }),
      submitButton("Show", "secondary"),
    ),
    results,
  );
}

/** Each node counts from its own start, and only the one that has served a read counts it if it is not audited. */
async function peopleRead(access) {
  const limit = Number(access.max_subjects_per_hour ?? 0);
  if (limit === 0)
    return el("p", "This is not counted. An administrator can set audit.max_subjects_per_hour in the policy.");
  const results = await Promise.allSettled(origins().map((origin) => call("review/list-access", {}, { origin })));
  const nodes = new Map(
    [access, ...results.map((result) => result.value)]
      .filter(Boolean)
      .map((response) => [response.node, response.read_volumes ?? []]),
  );
  const volumes = [...nodes]
    .flatMap(([node, list]) => list.map((volume) => ({ node, ...volume })))
    .sort((a, b) => b.subjects - a.subjects);
  return [
    el(
      "p",
      `An alert fires if one account reads more than ${count(limit, "person", "people")} in an hour. ` +
        "Opening a person's page counts too. Each server also counts the audited reads of the others, so do not add the rows. " +
        `These counts cover the last one to two hours, and only these servers: ${[...nodes.keys()].sort().join(", ")}.`,
    ),
    table(
      "People read or looked up in an hour",
      ["Account", "Server", "People", "Share of the limit"],
      volumes.map((volume) => [
        name(volume.identity),
        volume.node,
        [number(volume.subjects), " ", volume.subjects > limit && badge("bad", "Above the limit")],
        el("progress", { value: volume.subjects, max: limit, "aria-label": "Share of the limit" }),
      ]),
    ),
  ];
}

export const accessReviewPage = () => [
  el("h1", "Access review"),
  loaded(async () => {
    const [access, erasure] = await Promise.all([call("review/list-access"), call("erasure/status")]);
    return [
      card("Who can read what", permissions(access)),
      card("Emergency access", emergencies(access)),
      readsCard(erasure.state?.patterns),
      card(
        "People read or looked up in an hour",
        loaded(() => peopleRead(access)),
      ),
    ];
  }),
];
