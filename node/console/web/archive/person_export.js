// SPDX-License-Identifier: Apache-2.0
//
// Collects the lines of a subject's export (docs/command.md, "Export a subject"). It divides the records into types, and their
// values into fields, among which an officer then chooses.
import { bytesOf, count, date, decode, groupBy } from "../core/format.js";
import { USES, omitsContents, operationLabel } from "../core/requests.js";

/** The one field of a value that is no JSON object. */
export const CONTENTS = "contents";

/** A field that is not UTF-8 has another name. */
export const textOf = (line, field) => line[field] ?? decode(line[`${field}_base64`]);

/** Puts `access` into words, as if it had only `keys`. */
export function actionOf(access, keys) {
  const uses = new Set(
    keys.map((key) =>
      key.range ? `${USES[key.use]} a range that includes some or all of the records` : USES[key.use],
    ),
  );
  // A client chooses the quoted values, so they must not pass for names.
  const details = textOf(access, "detail")
    .replace(/"[^"]*"/g, "")
    .split(" ")
    .map((detail) => detail.split("=")[0]);
  return (
    (["ok", "admitted"].includes(access.outcome) ? "" : "Denied or failed: ") +
    (access.possible ? "Possibly only other people's records: " : "") +
    (operationLabel(access.operation) || [...uses].join(", ")) +
    (omitsContents(access.operation, details) ? ", without the contents" : "")
  );
}

/** Returns the JSON object in `text`, or null. Its numbers keep their digits, because a dose of 1.50 is not 1.5. */
function parseObject(value) {
  const text = value.replace(/^\ufeff/, ""); // .NET writes a byte order mark by default
  if (!JSON.rawJSON || !/^\s*\{/.test(text)) return null;
  try {
    return JSON.parse(text, (_, value, { source }) => (typeof value === "number" ? JSON.rawJSON(source) : value));
  } catch {
    return null; // it is malformed, or nested too deeply
  }
}

export class PersonExport {
  /** Each has its `line`, `key`, and `type`. Unless it is a deletion or unreadable, it also has `fields`, a Map from names to
   * values. The value of a document is { mediaType, parts }, and is marked by `isDocument`. `isFhir` marks a FHIR resource. */
  versions = [];
  /** Each has its `line`, and the `keys` that it has used. Those have `use` and `key`. A range also has `range`, and `end` unless
   * it includes all later keys. An emergency access has no keys. */
  accesses = [];
  /** The last line of the export. */
  totals = null;

  /** `person` is the response of Review.DescribeSubject for `subject`, which is in base64. */
  constructor(subject, person, reference) {
    this.subject = decode(subject);
    this.person = person;
    this.reference = reference;
  }

  add(line) {
    switch (line.type) {
      case "record":
      case "blob":
        return this.#addVersion(line);
      case "blob_data":
        return this.versions
          .at(-1)
          .fields.get(CONTENTS)
          .parts.push(new Blob([line.data ?? bytesOf(line.data_base64)]));
      case "unreadable":
        return this.#addUnreadable(line);
      case "access":
        return this.#addAccess(line);
      case "summary":
        this.totals = line;
        return this.#assignTypes();
      default:
        throw new Error(`the export has a line of the unknown type ${line.type}`);
    }
  }

  #addVersion({ value, value_base64: binary, ...line }) {
    const version = { line, key: textOf(line, "key") };
    const object = value === undefined ? null : parseObject(value);
    if (line.type === "blob" || (binary && !line.deleted)) {
      version.isDocument = true;
      version.fields = new Map([[CONTENTS, { mediaType: line.media_type, parts: binary ? [bytesOf(binary)] : [] }]]);
    } else if (!line.deleted) {
      version.isObject = object !== null;
      version.isFhir = typeof object?.resourceType === "string";
      version.fields = new Map(object ? Object.entries(object) : [[CONTENTS, value ?? ""]]);
    }
    this.versions.push(version);
  }

  #addUnreadable(line) {
    const key = textOf(line, "key");
    const last = this.versions.at(-1);
    if (last?.key === key && last.line.mod_revision === line.mod_revision) this.versions.pop(); // a document, removed halfway
    this.versions.push({ line, key });
  }

  #addAccess(line) {
    // The use "about" only mentions the person, as in a grant or a legal hold.
    const keys = line.keys
      .filter(({ use }) => use !== "about")
      .map((key) => ({ use: key.use, key: textOf(key, "key"), range: key.range, end: textOf(key, "range_end") }));
    if (keys.length > 0 || line.operation === "policy.open_emergency") this.accesses.push({ line, keys });
  }

  /** A FHIR resource states its type. Otherwise that is the first part of the key. A deletion has the type of its record. */
  #assignTypes() {
    for (const [key, versions] of groupBy(this.versions, (version) => version.key)) {
      const stated = (version) => version.fields?.get("resourceType");
      const typed = versions.filter((version) => typeof stated(version) === "string");
      const fallback = typed.length > 0 ? stated(typed[0]) : key.slice(this.subject.length).split("/")[0];
      for (const version of versions) version.type = typed.includes(version) ? stated(version) : fallback;
    }
  }

  /** Returns { type, records, fields } for each type. `fields` maps each name to an example of its value. */
  types() {
    return [...groupBy(this.versions, (version) => version.type)]
      .map(([type, versions]) => ({
        type,
        records: new Set(versions.map((version) => version.key)).size,
        fields: new Map(
          versions
            .toReversed()
            .flatMap((version) =>
              [...(version.fields ?? [])].map(([name, value]) => [name, version.isDocument ? null : value]),
            )
            .sort(([a], [b]) => a.localeCompare(b)),
        ),
      }))
      .sort((a, b) => a.type.localeCompare(b.type));
  }

  /** Returns a sentence for each way in which the export is incomplete. The person gets these too. */
  warnings() {
    const { totals } = this;
    return [
      totals.versions === 0 && "There are no records under this ID.",
      totals.unreadable > 0 && `${count(totals.unreadable, "version")} could not be read.`,
      totals.compact_revision > 0 && "Older versions were not retained, and may be only in backups.",
      totals.audit !== "complete" && "The list of accesses is incomplete.",
    ].filter(Boolean);
  }

  /** Returns a sentence about the retention of the records, if they have one. */
  retention() {
    return (
      this.person.retained_until_ms &&
      `The records are retained until ${date(this.person.retained_until_ms)}` +
        (this.person.retention === "PERIOD" ? ", or longer if they are changed again." : ".")
    );
  }
}
