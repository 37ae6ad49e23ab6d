// SPDX-License-Identifier: Apache-2.0
//
// Lists the versions of a person's records. Each value is read only on request, so the audit log shows which were seen.
import { nextItems } from "../core/api.js";
import { endUserOf } from "../core/audit.js";
import { button, card, el, fill, focus, name, table, timestamp } from "../core/dom.js";
import { count, decode, indent } from "../core/format.js";
import { PERMANENT_HINT, field, form, openDialog, submitButton } from "../core/forms.js";
import { loaded, paged } from "../core/loading.js";
import { personLink } from "../core/router.js";

const BLOB_DESCRIPTOR = /^strongroom-blob:1 /;

function showValue({ key, mod_revision: revision }, purpose) {
  const content = loaded(async () => {
    const request = { key, min_revision: revision, max_revision: revision, with_values: true };
    const {
      items: [version],
    } = await nextItems("history/list", request, "versions", { purpose });
    if (!version) return el("p", "This version has been removed or hidden since the list was loaded.");
    const text = decode(version.kv.value);
    return [
      el("pre", indent(text)),
      BLOB_DESCRIPTOR.test(text) && el("p", "This is a document. To download it, respond to an access request."),
    ];
  });
  const dialog = openDialog(
    "Contents",
    el("p", name(decode(key))),
    content,
    button("Close", () => dialog.close()),
  );
}

function versionsCard(subject, purpose) {
  // A subject ends with a slash, and "0" is the next character.
  const range = { key: subject, range_end: btoa(`${atob(subject).slice(0, -1)}0`), limit: 50 };
  return card(
    "Versions, the newest of each record first",
    paged(
      (page_token) => nextItems("history/list", { ...range, page_token }, "versions", { purpose }),
      (versions) =>
        table(
          "Versions",
          ["Record", "Written", "Account", "On behalf of", "Contents"],
          versions.map((version) => [
            name(decode(version.kv.key)),
            timestamp(version.time_ms),
            name(version.author),
            endUserOf(version),
            version.deleted
              ? "Deleted"
              : [
                  button("Show", () => showValue(version.kv, purpose), "link"),
                  el("span.soft", ` ${count(version.size, "byte")}`),
                ],
          ]),
        ),
    ),
  );
}

export function recordsPage(subject) {
  const body = el(
    "div",
    form(
      "card.stack.narrow",
      ({ purpose }) => focus(fill(body, versionsCard(subject, purpose))),
      el("p", "This is recorded as an access by you, which the person can learn of."),
      field("Purpose", "purpose", { required: true, hint: PERMANENT_HINT }),
      submitButton("List the records"),
    ),
  );
  return [el("h1", "Records"), el("p", "Of ", personLink(subject)), body];
}
