// SPDX-License-Identifier: Apache-2.0
//
// Collects the lines of a subject's export (docs/command.md, "Export a subject").
import { bytesOf, count, date, decode } from "../core/format.js";
import { USES, omitsContents, operationLabel } from "../core/requests.js";
import { CONTENTS, assignTypes, parseObject, typesOf, unitsOf } from "./units.js";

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

export class PersonExport {
  /** Each has its `line`, `key`, and `units`, and what assignTypes adds. Unless it is a deletion or unreadable, it also has one of
   * `isObject`, `text`, and `document`, which is { mediaType, parts }. */
  versions = [];
  /** The result of typesOf, once the export is complete. */
  types = [];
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
        return this.versions.at(-1).document.parts.push(new Blob([line.data ?? bytesOf(line.data_base64)]));
      case "unreadable":
        return this.#addUnreadable(line);
      case "access":
        return this.#addAccess(line);
      case "summary":
        return this.#finish(line);
      default:
        throw new Error(`the export has a line of the unknown type ${line.type}`);
    }
  }

  #addVersion({ value, value_base64: binary, ...line }) {
    const version = { line, key: textOf(line, "key") };
    let object = {};
    if (line.type === "blob" || (binary && !line.deleted)) {
      version.document = { mediaType: line.media_type, parts: binary ? [bytesOf(binary)] : [] };
      object = { [CONTENTS]: "A file" };
    } else if (!line.deleted) {
      object = parseObject(value ?? "");
      if (object) version.isObject = true;
      else version.text = value ?? "";
    }
    version.units = unitsOf(object ?? { [CONTENTS]: version.text });
    this.versions.push(version);
  }

  #addUnreadable(line) {
    const key = textOf(line, "key");
    const last = this.versions.at(-1);
    if (last?.key === key && last.line.mod_revision === line.mod_revision) this.versions.pop(); // a document, removed halfway
    this.versions.push({ line, key, units: unitsOf({}) });
  }

  #addAccess(line) {
    // The use "about" only mentions the person, as in a grant or a legal hold.
    const keys = line.keys
      .filter(({ use }) => use !== "about")
      .map((key) => ({ use: key.use, key: textOf(key, "key"), range: key.range, end: textOf(key, "range_end") }));
    if (keys.length > 0 || line.operation === "policy.open_emergency") this.accesses.push({ line, keys });
  }

  #finish(totals) {
    this.totals = totals;
    assignTypes(this.versions, this.subject);
    this.types = typesOf(this.versions);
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
