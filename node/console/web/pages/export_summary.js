// SPDX-License-Identifier: Apache-2.0
//
// Turns the lines of a subject's export (docs/command.md, "Export a subject") into a document that the person can read.
import { el, list, name, table } from "../core/dom.js";
import { bytesOf, count, date, decode, groupBy, indent, number, time } from "../core/format.js";
import { REQUESTS_NOTE, USES, omitsContents, operationLabel } from "../core/requests.js";

const TEXT_CHARACTERS_MAX = 20e6; // of the values in the summary; a browser could not open much more
const EXTENSIONS = new Map(
  Object.entries({
    "application/dicom": "dcm",
    "application/pdf": "pdf",
    "application/vnd.oasis.opendocument.text": "odt",
    "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet": "xlsx",
    "application/vnd.openxmlformats-officedocument.wordprocessingml.document": "docx",
    "audio/mpeg": "mp3",
    "image/jpeg": "jpg",
    "image/png": "png",
    "image/tiff": "tif",
    "text/plain": "txt",
    "video/mp4": "mp4",
  }),
);
const STYLE =
  "body{font:15px/1.45 sans-serif;max-width:60em;margin:auto;padding:1em;overflow-wrap:anywhere}" +
  "pre{white-space:pre-wrap;background:#f3f5f8;padding:.6em}table{width:100%;border-collapse:collapse}" +
  "th,td{padding:.3em .6em .3em 0;border-bottom:1px solid #bbb;text-align:left;vertical-align:top}";

/** A field that is not UTF-8 has another name. */
const textOf = (line, field) => line[field] ?? decode(line[`${field}_base64`]);

/** Returns "" for an entry that only mentions the person, such as a grant or a legal hold. */
function actionOf(access) {
  const keys = access.keys.filter((key) => key.use !== "about");
  if (keys.length === 0 && access.operation !== "policy.open_emergency") return "";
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

export class ExportSummary {
  versions = [];
  /** Each has a fileName, its key, its time, and its data in parts. */
  documents = [];
  /** The number of accesses for each row of the table, whose cells are its key in JSON. */
  accesses = new Map();
  accessCount = 0;
  /** The last line of the export. */
  totals = null;
  #characters = 0;

  /** `person` is the response of Review.DescribeSubject. All files have the `reference` in their names, so that those of two people are not mixed up. */
  constructor(person, reference) {
    this.person = person;
    this.reference = reference;
    this.fileStem = `access-request-${reference.replace(/[^\w-]+/g, "-").slice(0, 60)}`;
  }

  add(line) {
    switch (line.type) {
      case "record":
      case "blob":
        return this.#addVersion(line);
      case "blob_data":
        return this.documents.at(-1).parts.push(new Blob([line.data ?? bytesOf(line.data_base64)]));
      case "unreadable":
        return this.#addUnreadable(line);
      case "access":
        return this.#addAccess(line);
      case "summary":
        this.totals = line;
        return;
      default:
        throw new Error(`the export has a line of the unknown type ${line.type}`);
    }
  }

  #addVersion(line) {
    const version = {
      key: textOf(line, "key"),
      timeMs: Date.parse(line.time),
      isCurrent: line.current,
      isMisfiled: line.purge_pending,
    };
    this.#characters += line.value?.length ?? 0;
    if (line.type === "blob") {
      // The writer has chosen the key and the type, so neither may choose an extension that runs a program.
      const fileName = `${this.fileStem}-document-${this.documents.length + 1}.${EXTENSIONS.get(line.media_type?.split(";")[0]) ?? "bin"}`;
      this.documents.push({ ...version, fileName, revision: line.mod_revision, parts: [] });
      version.note = `This is the separate file ${fileName}.`;
    } else if (line.deleted) {
      version.note = "The record was deleted.";
    } else if (line.value === undefined || this.#characters > TEXT_CHARACTERS_MAX) {
      version.note = "Only the data file has these contents.";
    } else {
      version.text = line.value;
    }
    this.versions.push(version);
  }

  #addUnreadable(line) {
    const key = textOf(line, "key");
    const last = this.documents.at(-1);
    if (last?.key === key && last.revision === line.mod_revision) last.parts = null; // it was removed halfway
    this.versions.push({ key, note: "A version could not be read." });
  }

  #addAccess(line) {
    if (!actionOf(line)) return;
    const account = textOf(line, "user") || textOf(line, "certificate");
    const endUser = textOf(line, "on_behalf_of");
    const onBehalfOf =
      endUser && endUser !== account ? `${endUser} (${line.end_user_verified ? "verified" : "claimed"})` : "";
    const row = JSON.stringify([
      date(Date.parse(line.time)),
      account,
      onBehalfOf,
      textOf(line, "purpose"),
      actionOf(line),
    ]);
    this.accesses.set(row, (this.accesses.get(row) ?? 0) + 1);
    this.accessCount++;
  }

  /** Returns a sentence for each way in which the export is incomplete, or unsafe to hand over. */
  warnings() {
    const { totals } = this;
    return [
      totals.versions === 0 && "There are no records under this ID.",
      totals.unreadable > 0 && `${count(totals.unreadable, "version")} could not be read.`,
      totals.purge_pending > 0 &&
        `${count(totals.purge_pending, "version")} may be about another person, and a removal waits for approval. ` +
          "Do not hand this over: have that decided, and export again.",
      totals.compact_revision > 0 && "Older versions were not retained, and may be only in backups.",
      this.#characters > TEXT_CHARACTERS_MAX &&
        "The records are too large for the summary. The data file has all of them.",
      totals.audit !== "complete" && "The list of accesses is incomplete.",
      ...(totals.audit_gaps ?? []),
    ].filter(Boolean);
  }

  overview() {
    const { totals } = this;
    return [
      `${count(this.versions.filter((version) => version.isCurrent).length, "current record")}, and ${count(totals.versions, "version")} in all.`,
      totals.audit_since &&
        `${count(this.accessCount, "access", "accesses")} recorded since ${date(Date.parse(totals.audit_since))}.`,
      this.person.retained_until_ms &&
        `The records are retained until ${date(this.person.retained_until_ms)}` +
          (this.person.retention === "PERIOD" ? ", or longer if they are changed again." : "."),
    ];
  }

  /** Returns the document as HTML. It is built from text nodes, so the browser escapes all that came from clients. */
  toHtml() {
    const records = [...groupBy(this.versions, (version) => version.key)].map(([key, versions]) => [
      el("h3", name(key)),
      versions.map((version) => [
        el(
          "p",
          `${version.isCurrent ? "Current version" : "Version"} of ${time(version.timeMs)}. `,
          version.note,
          version.isMisfiled && el("strong", " This may be about another person."),
        ),
        version.text && el("pre", indent(version.text)),
      ]),
    ]);
    const body = el(
      "main",
      el("h1", "Your records, and who has accessed them"),
      el(
        "p",
        "For ",
        name(textOf(this.totals, "subject")),
        ", with the reference ",
        name(this.reference),
        `. Prepared on ${time(Date.now())}.`,
      ),
      list([...this.overview(), ...this.warnings().map((warning) => el("strong", warning))]),
      el("h2", "Records"),
      records,
      el("h2", "Accesses"),
      el("p", REQUESTS_NOTE, " The data file has the time of each request."),
      table(
        "Accesses",
        ["Day (UTC)", "Account", "On behalf of", "Purpose", "Request", "Times"],
        [...this.accesses].map(([row, times]) => [...JSON.parse(row).map((cell) => name(cell)), number(times)]),
        "None are recorded.",
      ),
    );
    return `<!DOCTYPE html><html lang="en"><meta charset="utf-8"><title>Your records</title>
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1"><style>${STYLE}</style>${body.outerHTML}`;
  }
}
