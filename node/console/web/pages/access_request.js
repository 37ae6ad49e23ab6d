// SPDX-License-Identifier: Apache-2.0
//
// Exports a person's data for an access request. The archive is offered only after the last page, so that a part of an export
// cannot be taken for the whole. Its name omits the person, because browsers keep a list of downloads.
import { buildArchive } from "../archive/archive.js";
import { PersonExport } from "../archive/person_export.js";
import { lastPage, pages } from "../core/api.js";
import { button, card, download, el, fill, list, notice } from "../core/dom.js";
import { count, number } from "../core/format.js";
import { PERMANENT_HINT, field, form, submitButton } from "../core/forms.js";
import { load, loaded } from "../core/loading.js";
import { personLink } from "../core/router.js";
import { noteActivity } from "../core/session.js";
import { archiveCheck } from "./archive_check.js";
import { disclosureForm } from "./disclosure_form.js";

async function runExport(subject, reference, progress) {
  const person = await lastPage("review/describe-subject", { subject }, { purpose: reference });
  const expected = Number(person.versions ?? 0);
  const data = new PersonExport(subject, person, reference);
  // A page can have several megabytes, and the link may be slow.
  for await (const { lines = "" } of pages("subject/export", { subject }, { purpose: reference, timeoutMs: 60000 })) {
    noteActivity(); // or an export that outlasts the timeout could never finish
    for (const line of lines.split("\n").filter(Boolean)) data.add(JSON.parse(line));
    const done = data.versions.length;
    progress([
      el("progress", { "aria-label": "Export", value: done, max: expected + 1 }),
      `Exported ${number(done)} of ${count(Math.max(done, expected), "version")}, and ${count(data.accesses.length, "access", "accesses")}. Keep this page open.`,
    ]);
  }
  return data;
}

function checks(data) {
  const { totals } = data;
  const warnings = [
    ...data.warnings(),
    ...(totals.audit_gaps ?? []),
    totals.purge_pending > 0 &&
      `${count(totals.purge_pending, "version")} may be about another person, and a removal waits for approval. ` +
        "The archive omits those: have that decided, and export again.",
  ].filter(Boolean);
  return [
    warnings.length === 0
      ? notice("good", "The export is complete.")
      : notice(
          "warn",
          el("strong", "Read this before you respond. Your operations team can help with it."),
          list(warnings),
        ),
    list([
      `${count(data.versions.filter(({ line }) => line.current).length, "current record")}, and ${count(totals.versions, "version")} in all.`,
      data.retention(),
    ]),
  ];
}

/** Builds the archive, and returns its check with the button that saves it. So the officer gets the file that was checked. */
async function checkedArchive(data, choice) {
  const archive = await buildArchive(data, choice);
  // The name has the reference, so that the archives of two people are not mixed up.
  const fileName = `access-request-${data.reference.replace(/[^\w-]+/g, "-").slice(0, 60)}.zip`;
  const status = el("div", { role: "status" });
  const save = () => {
    download(fileName, [archive.file]);
    fill(status, notice("good", `${fileName} is in your downloads. Unpack it, and open summary.html.`));
  };
  return [
    archiveCheck(archive, data.subject),
    el("div.buttons", button("Download the archive", save, "primary")),
    status,
  ];
}

function result(data) {
  const outcome = el("div.stack");
  // After a change, the archive of the earlier choice could have what is now withheld.
  const { content, choice } = disclosureForm(data, () => fill(outcome));
  // Each check has a new part, so that one that is still running cannot show its result after a change.
  const check = () =>
    fill(
      outcome,
      loaded(() => checkedArchive(data, choice())),
    );
  return [
    card("1. Check the export", checks(data)),
    card("2. Choose what the person may see", content),
    card(
      "3. Check and download the archive",
      el(
        "p",
        "It has a summary for the person to read or print, their documents, and the exact data for other systems.",
      ),
      el("div.buttons", button("Check the archive", check)),
      outcome,
    ),
    card(
      "4. Read it, and hand it over",
      list([
        "Records and documents may mention other people. If you must not disclose something, change your choice, and check the archive again.",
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
