// SPDX-License-Identifier: Apache-2.0
//
// Builds the page of an archive that its person reads or prints. It consists of text nodes, so the browser escapes all that came
// from clients.
import { el, list, name, table } from "../core/dom.js";
import { count, date, groupBy, number, time } from "../core/format.js";
import { REQUESTS_NOTE } from "../core/requests.js";
import { Articles } from "./articles.js";
import { labelOf } from "./fields.js";

export const DATA_FILE = "data.jsonl";

// These are often most of the pages, and are rarely what a person looks for. So they are last, and are printed more densely.
const BILLING_TYPES = [
  ...["Account", "ChargeItem", "Claim", "ClaimResponse", "Coverage", "ExplanationOfBenefit", "Invoice"],
  ...["PaymentNotice", "PaymentReconciliation"],
];
const STYLE =
  "body{font:14px/1.35 sans-serif;max-width:60em;margin:auto;padding:1em;overflow-wrap:anywhere}" +
  "h2{border-bottom:2px solid;margin:1.5em 0 .3em}h3{font-size:1em;margin:0}h2,h3{break-after:avoid}" +
  "article{border-bottom:1px solid #bbb;padding:.5em 0}article p,dl,dd{margin:0}article p,dt{color:#4a5260}" +
  "dl>div{display:flex;gap:.6em}dt{flex:0 0 9em}dd{min-width:0;white-space:pre-wrap}" +
  "dd dl>div{display:inline;margin-right:.8em}dd dt,dd dd,dd dl,dd dd .item{display:inline}dd dt:after{content:': '}" +
  "dd dd .item+.item:before{content:' | '}section{margin:.4em 0 0 1.5em}table{width:100%;border-collapse:collapse}" +
  "li{padding:.25em 0}" +
  "th,td{padding:.3em .6em .3em 0;border-bottom:1px solid #bbb;text-align:left;vertical-align:top}" +
  ".codes{font-size:.8em}@page{margin:15mm;@bottom-center{content:counter(page) ' of ' counter(pages);font:9pt sans-serif}}" +
  "@media print{body{font-size:9pt;max-width:none;padding:0}.codes{display:none}h3+p{break-after:avoid}" +
  ".records{columns:2;column-gap:2em}article{break-inside:avoid}article:only-child{column-span:all}dt{flex-basis:7em}" +
  ".billing{font-size:8pt}.billing article{break-inside:auto}.billing article>dl>div{display:block}" +
  ".billing :is(dt,dd,.item:first-child){display:inline}.billing dt:after{content:': '}}";

function accessTable(accesses) {
  const rows = groupBy(accesses, (access) =>
    JSON.stringify([
      date(Date.parse(access.time)),
      access.account,
      access.on_behalf_of && access.on_behalf_of !== access.account
        ? `${access.on_behalf_of} (${access.end_user_verified ? "verified" : "claimed"})`
        : "",
      access.purpose ?? "",
      access.request,
    ]),
  );
  return table(
    "Accesses",
    ["Day (UTC)", "Account", "On behalf of", "Purpose", "Request", "Times"],
    [...rows].map(([row, same]) => [...JSON.parse(row).map((cell) => name(cell)), number(same.length)]),
    "None are recorded.",
  );
}

function overview(data, disclosed, choice) {
  const { versions, accesses, withheldRecords, withheldAccesses } = disclosed;
  const since = data.totals.audit_since;
  const withheld = [
    withheldRecords > 0 && count(withheldRecords, "record"),
    versions.some((version) => version.withheld_fields + version.withheld_resources > 0) &&
      "parts of some records, as each states",
    withheldAccesses > 0 && `${count(withheldAccesses, "request")} for records that are not included`,
    !choice.staff && "who has written and accessed the records",
    !choice.purposes && "the stated purposes",
  ].filter(Boolean);
  return list([
    `${count(versions.filter((version) => version.current).length, "current record")}, and ${count(versions.length, "version")} in all.`,
    since && `${count(accesses.length, "access", "accesses")} recorded since ${date(Date.parse(since))}.`,
    data.retention(),
    withheld.length > 0 && `Withheld: ${withheld.join("; ")}.`,
    ...data.warnings().map((warning) => el("strong", warning)),
    ["The file ", el("a", { href: DATA_FILE }, DATA_FILE), " has the exact data, with its codes, for other systems."],
    "On a screen, a line below each record has its name, its author, and its codes. That line is not printed.",
  ]);
}

/** Returns { id, title, isBilling, articles } for each type, in the order of the summary. */
function sectionsOf(articles) {
  const rankOf = (type) => (type === "Patient" ? 0 : BILLING_TYPES.includes(type) ? 2 : 1);
  return [...groupBy(articles.all, ({ type }) => type)]
    .sort(([a], [b]) => rankOf(a) - rankOf(b) || a.localeCompare(b))
    .map(([type, ofType], i) => ({
      id: `type-${i}`,
      title: labelOf(type),
      isBilling: BILLING_TYPES.includes(type),
      articles: ofType.sort((a, b) => b.day.localeCompare(a.day)),
    }));
}

function documentList(files, articles) {
  const titles = new Map(articles.all.toReversed().map(({ key, title }) => [key, title]));
  return list(
    files.map(({ path, key, mediaType }) => [
      el("a", { href: path }, path),
      ": ",
      name(titles.get(key)),
      mediaType && [" (", name(mediaType), ")"],
    ]),
  );
}

/** Returns the HTML for the result of `disclose`. */
export function summaryOf(data, disclosed, choice) {
  const articles = new Articles(data.subject, disclosed.versions, disclosed.documents);
  const sections = sectionsOf(articles);
  const records = sections.map((section) => [
    el("h2", { id: section.id }, name(section.title)),
    el(
      section.isBilling ? "div.records.billing" : "div.records",
      section.articles.map((article) => articles.show(article)),
    ),
  ]);
  const { files } = disclosed.documents;
  const link = (id, ...text) => el("a", { href: `#${id}` }, text);
  const body = el(
    "main",
    el("h1", "Your records, and who has accessed them"),
    el(
      "p",
      "For ",
      name(data.subject),
      ", with the reference ",
      name(data.reference),
      `. Prepared on ${time(Date.now())}.`,
    ),
    overview(data, disclosed, choice),
    el("h2", "Contents"),
    list([
      ...sections.map(({ id, title, articles }) => [link(id, name(title)), `: ${count(articles.length, "record")}`]),
      files.length > 0 && [link("documents", "Documents"), `: ${count(files.length, "file")}`],
      link("accesses", "Who has accessed your records"),
    ]),
    records,
    files.length > 0 && [el("h2", { id: "documents" }, "Documents"), documentList(files, articles)],
    el("h2", { id: "accesses" }, "Who has accessed your records"),
    el("p", REQUESTS_NOTE, " The data file has the time of each request."),
    accessTable(disclosed.accesses),
  );
  return `<!DOCTYPE html><html lang="en"><meta charset="utf-8"><title>Your records</title>
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1"><style>${STYLE}</style>${body.outerHTML}`;
}
