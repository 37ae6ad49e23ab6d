// SPDX-License-Identifier: Apache-2.0
//
// Exports a person's data for an access request. Files are offered only after the last page, so that a part of an export cannot
// be taken for the whole. Their names omit the person, because browsers keep a list of downloads.
import { lastPage, pages } from "../core/api.js";
import { button, card, download, el, list, name, notice, table, timestamp } from "../core/dom.js";
import { count, number } from "../core/format.js";
import { PERMANENT_HINT, field, form, submitButton } from "../core/forms.js";
import { load } from "../core/loading.js";
import { personLink } from "../core/router.js";
import { noteActivity } from "../core/session.js";
import { ExportSummary } from "./export_summary.js";

async function runExport(subject, reference, progress) {
  const person = await lastPage("review/describe-subject", { subject }, { purpose: reference });
  const expected = Number(person.versions ?? 0);
  const summary = new ExportSummary(person, reference);
  const parts = [];
  // A page can have several megabytes, and the link may be slow.
  for await (const { lines = "" } of pages("subject/export", { subject }, { purpose: reference, timeoutMs: 60000 })) {
    noteActivity(); // or an export that outlasts the timeout could never finish
    parts.push(new Blob([lines]));
    for (const line of lines.split("\n").filter(Boolean)) summary.add(JSON.parse(line));
    const done = summary.versions.length;
    progress([
      el("progress", { "aria-label": "Export", value: done, max: expected + 1 }),
      `Exported ${number(done)} of ${count(Math.max(done, expected), "version")}, and ${count(summary.accessCount, "access", "accesses")}. Keep this page open.`,
    ]);
  }
  // A browser that has no space for a Blob reports that only when the Blob is read.
  await new Blob([...parts, ...summary.documents.flatMap((file) => file.parts ?? [])]).slice(-1).arrayBuffer();
  return { summary, parts };
}

function result({ summary, parts }) {
  const stem = summary.fileStem;
  const warnings = summary.warnings();
  return [
    card(
      "1. Check the export",
      warnings.length === 0
        ? notice("good", "The export is complete.")
        : notice(
            "warn",
            el("strong", "Read this before you respond. Your operations team can help with it."),
            list(warnings),
          ),
      list(summary.overview()),
    ),
    card(
      "2. Download it",
      el(
        "p",
        "The summary is for the person to read or print. The data file has every detail, in a form that other systems can use.",
      ),
      el(
        "div.buttons",
        button("Download the summary", () => download(`${stem}.html`, [summary.toHtml()]), "primary"),
        button("Download the data file", () => download(`${stem}.jsonl`, parts)),
      ),
      summary.documents.length > 0 &&
        table(
          "Documents",
          ["Document", "Written", "Download"],
          summary.documents.map((file) => [
            name(file.key),
            timestamp(file.timeMs),
            file.parts ? button(file.fileName, () => download(file.fileName, file.parts), "link") : "Removed",
          ]),
        ),
    ),
    card(
      "3. Review it, and hand it over",
      list([
        "The files name members of staff, and may mention other people. The data file also has network addresses, and the cases and " +
          "reasons of legal holds. Remove what you must not disclose, for example by copying the summary into a word processor.",
        "Add any data that your organization keeps elsewhere.",
        "Send the result by a secure channel. Then delete your copies: they are not encrypted, and no erasure reaches them.",
      ]),
    ),
  ];
}

export function accessRequestPage(subject) {
  const submit = ({ reference }) =>
    load(body, async ({ progress }) => result(await runExport(subject, reference, progress)));
  const body = el(
    "div.stack",
    form(
      "card.stack.narrow",
      submit,
      el(
        "p",
        "This prepares a copy of every version of the person's records, and a list of who has accessed them. It changes nothing. " +
          "Verify the identity of the person first.",
      ),
      field("Your reference for the request", "reference", { required: true, hint: PERMANENT_HINT }),
      submitButton("Prepare the export"),
    ),
  );
  return [el("h1", "Respond to an access request"), el("p", "For ", personLink(subject)), body];
}
