// SPDX-License-Identifier: Apache-2.0
//
// Builds the page of an archive that its person reads or prints. It consists of text nodes, so the browser escapes all that came
// from clients.
import { el, list, name, table } from "../core/dom.js";
import { count, date, groupBy, number, time } from "../core/format.js";
import { REQUESTS_NOTE } from "../core/requests.js";
import { isGenerated } from "./documents.js";
import { dateOf, isText, topicOf } from "./fhir.js";
import { fieldsOf, labelOf } from "./fields.js";

export const DATA_FILE = "data.jsonl";

const CHARACTERS_MAX = 20e6; // of the values in the summary; a browser could not open much more
// These fields of FHIR identify a resource for software. The data file has them.
const TECHNICAL_FIELDS = ["resourceType", "id", "meta"];
const STYLE =
  "body{font:14px/1.35 sans-serif;max-width:60em;margin:auto;padding:1em;overflow-wrap:anywhere}" +
  "h2{border-bottom:2px solid;margin:1.5em 0 .3em}h3{font-size:1em;margin:0}h2,h3{break-after:avoid}" +
  "article{border-bottom:1px solid #bbb;padding:.5em 0}article p,dl,dd{margin:0}article p,dt{color:#4a5260}" +
  "dl>div{display:flex;gap:.6em}dt{flex:0 0 9em}dd{min-width:0;white-space:pre-wrap}" +
  "dd dl>div{display:inline;margin-right:.8em}dd dt,dd dd,dd dl,dd dd .item{display:inline}dd dt:after{content:': '}" +
  "dd dd .item+.item:before{content:' | '}section{margin:.4em 0 0 1.5em}table{width:100%;border-collapse:collapse}" +
  "li{padding:.25em 0}" +
  "th,td{padding:.3em .6em .3em 0;border-bottom:1px solid #bbb;text-align:left;vertical-align:top}" +
  "@media print{body{font-size:9pt;max-width:none;padding:0}article{break-inside:avoid}}";

const isFhir = (version) => isText(version.json?.resourceType);

function entriesOf(version) {
  const { json, text } = version;
  if (!json) return text === undefined ? [] : [["contents", text]];
  const isTechnical = ([field, value]) => TECHNICAL_FIELDS.includes(field) || isGenerated(value, json);
  return Object.entries(json).filter((entry) => !(isFhir(version) && isTechnical(entry)));
}

/** An earlier version shows only how it differs from the `later` one, because most changes affect few fields. */
function differences(version, later) {
  const entries = entriesOf(version);
  if (!version.json || !later?.json) return entries;
  const same = ([field, value]) =>
    Object.hasOwn(later.json, field) && JSON.stringify(later.json[field]) === JSON.stringify(value);
  const absent = entriesOf(later).filter(([field]) => !Object.hasOwn(version.json, field));
  return [...entries.filter((entry) => !same(entry)), ...absent.map(([field]) => [field, "(Not recorded)"])];
}

function statusOf(version, later) {
  if (version.unreadable) return "A version could not be read.";
  const when = time(Date.parse(version.time));
  if (version.deleted) return `The record was deleted on ${when}.`;
  if (version.current) return `Current version, of ${when}.`;
  return `Earlier version, of ${when}.` + (version.json && later?.json ? " Only its differences are shown." : "");
}

/** Returns { key, versions, day, title } for the `versions` of one key, the newest first. */
function describe(subject, key, versions) {
  const resource = versions.find(isFhir)?.json;
  const day = resource ? dateOf(resource) : "";
  const topic = resource && (topicOf(resource) || labelOf(resource.resourceType));
  const title = resource ? [day.slice(0, 10), topic].filter(Boolean).join(": ") : key.slice(subject.length) || key;
  return { key, versions, day, title, resource };
}

class Records {
  #characters = 0;
  #titles = new Map(); // by each form of a reference

  constructor(records, documents) {
    this.documents = documents;
    for (const { resource, title } of records.filter(({ resource }) => isText(resource?.id)))
      for (const reference of [`urn:uuid:${resource.id}`, `${resource.resourceType}/${resource.id}`])
        this.#titles.set(reference, title);
  }

  #version(version, later) {
    const fhir = isFhir(version) && {
      resolve: (reference) => this.#titles.get(reference),
      pathOf: (object) => this.documents.pathOf(object),
    };
    const entries = this.#characters > CHARACTERS_MAX ? [] : differences(version, later);
    const path = fhir && fhir.pathOf(version.json); // a Binary is an attachment itself
    const linked = entries.map(([field, value]) => [
      field,
      path && field === "data" ? el("a", { href: path }, path) : value,
    ]);
    const fields = fieldsOf(linked, fhir || undefined);
    const isOmitted = (this.#characters += fields.textContent.length) > CHARACTERS_MAX;
    return [
      el(
        "p",
        statusOf(version, later),
        version.withheld_fields > 0 && ` Withheld: ${count(version.withheld_fields, "field")}.`,
        isOmitted && " Only the data file has its contents.",
      ),
      version.file && el("a", { href: version.file }, version.file),
      !isOmitted && fields.hasChildNodes() && fields,
    ];
  }

  record({ title, versions }) {
    return el(
      "article",
      el("h3", name(title)),
      versions.map((version, i) =>
        i === 0 ? this.#version(version) : el("section", this.#version(version, versions[i - 1])),
      ),
    );
  }
}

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
    versions.some((version) => version.withheld_fields > 0) && "some fields, as each record states",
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
  ]);
}

/** Returns the HTML for the result of `disclose(data, choice)`. */
export function summaryOf(data, disclosed, choice) {
  const types = [...groupBy(disclosed.versions, (version) => version.record_type)]
    .sort(([a], [b]) => (b === "Patient") - (a === "Patient") || a.localeCompare(b))
    .map(([type, versions], i) => ({
      id: `type-${i}`,
      title: labelOf(type),
      keys: [...groupBy(versions, ({ key }) => key)]
        .map(([key, ofKey]) => describe(data.subject, key, ofKey))
        .sort((a, b) => b.day.localeCompare(a.day)),
    }));
  const all = types.flatMap(({ keys }) => keys);
  const records = new Records(all, disclosed.documents);
  const titles = new Map(all.map(({ key, title }) => [key, title]));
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
      ...types.map(({ id, title, keys }) => [link(id, name(title)), `: ${count(keys.length, "record")}`]),
      files.length > 0 && [link("documents", "Documents"), `: ${count(files.length, "file")}`],
      link("accesses", "Who has accessed your records"),
    ]),
    types.map(({ id, title, keys }) => [el("h2", { id }, name(title)), keys.map((record) => records.record(record))]),
    files.length > 0 && [
      el("h2", { id: "documents" }, "Documents"),
      list(
        files.map(({ path, key, mediaType }) => [
          el("a", { href: path }, path),
          ": ",
          name(titles.get(key)),
          mediaType && [" (", name(mediaType), ")"],
        ]),
      ),
    ],
    el("h2", { id: "accesses" }, "Who has accessed your records"),
    el("p", REQUESTS_NOTE, " The data file has the time of each request."),
    accessTable(disclosed.accesses),
  );
  return `<!DOCTYPE html><html lang="en"><meta charset="utf-8"><title>Your records</title>
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1"><style>${STYLE}</style>${body.outerHTML}`;
}
