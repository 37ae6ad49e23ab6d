// SPDX-License-Identifier: Apache-2.0
//
// Shows what the cluster has about one person, and offers what can be done next. Opening it reads no record.
import { lastPage } from "../core/api.js";
import { button, card, disclosure, el, fill, name, notice } from "../core/dom.js";
import { count, date, decode, number } from "../core/format.js";
import { loaded } from "../core/loading.js";
import { go } from "../core/router.js";
import { mayChange } from "../core/session.js";
import { accessesCard } from "./accesses.js";
import { fetchActions } from "./approvals.js";
import { earlierErasures, undecidedNotice } from "./certificate.js";
import { requestErasure } from "./erasures.js";
import { holdsTable, placeHold } from "./holds.js";

const tile = (title, value, note) => el("section.card", el("h2.soft", title), el("p.big", value), el("p.soft", note));

function recordsTile(person) {
  if (person.erasure?.state === "HIDDEN") return tile("Records", "Hidden", "Until the erasure is decided");
  return tile("Records", number(person.records), [
    count(person.versions, "version"),
    person.last_write_ms && `, the last on ${date(person.last_write_ms)}`,
  ]);
}

function retentionTile({ retention, retained_until_ms: untilMs, versions }) {
  if (retention === "UNKNOWN") return tile("Retained until", "Unknown");
  if (!retention) return tile("Retained until", "No date", versions && "Never becomes due for erasure");
  return tile(
    "Retained until",
    date(untilMs),
    untilMs < Date.now()
      ? "This has passed"
      : retention === "DATE"
        ? "Set for this person"
        : "Counted from the last change",
  );
}

function erasureTile(subject, { erasure, versions }) {
  const link = (label) => button(label, () => go("certificate", subject), "link");
  switch (erasure?.state) {
    case "HIDDEN":
      return tile("Erasure", "Requested", link("Follow the erasure"));
    case "DESTROYING":
      return tile("Erasure", "In progress", link("Follow the erasure"));
    case "COMPLETE":
      return tile("Erasure", "Complete", link("Open the certificate"));
    default:
      return tile("Erasure", "None in effect", !versions && link("Look for an earlier one"));
  }
}

function actions(subject, person) {
  const isReadable = Boolean(person.versions && person.may_read);
  return [
    isReadable && button("Respond to an access request", () => go("accessRequest", subject), "primary"),
    isReadable && button("View records", () => go("records", subject)),
    mayChange() &&
      (person.versions || person.erasure?.state === "HIDDEN") &&
      button("Place a hold", () => placeHold(subject, person)),
    mayChange() && person.versions && !person.holds && button("Request erasure", () => requestErasure(subject, person)),
  ];
}

/** Explains each action that is not offered. */
function obstacles(person) {
  return [
    !person.versions &&
      !person.erasure?.state &&
      notice("warn", "The cluster has no records under this ID. Check the ID, including its capitals."),
    person.erasure?.state === "HIDDEN" &&
      notice(
        "warn",
        "An erasure has been requested, so these records are hidden. " +
          "To respond to an access request, reject the erasure under Approvals, and request it again afterward.",
      ),
    person.versions &&
      !person.may_read &&
      notice(
        "plain",
        "You may not read these records, so you cannot view them or respond to an access request. " +
          "An administrator can give you a role that reads them.",
      ),
  ];
}

/** `subject` is in base64. */
export function personPage(subject) {
  const buttons = el("div.buttons");
  return [
    el("div.row", el("h1", name(decode(subject))), buttons),
    loaded(async () => {
      const [person, erasure] = await Promise.all([
        lastPage("review/describe-subject", { subject }),
        lastPage("review/describe-erasure", { subject }),
      ]);
      // The state forgets an erased subject once no backup has it, but the audit log may still show the erasure.
      person.erasure = { state: erasure.state };
      const { holds } = person;
      fill(buttons, actions(subject, person));
      return [
        obstacles(person),
        undecidedNotice(erasure.record),
        earlierErasures(subject, erasure),
        el(
          "div.grid",
          recordsTile(person),
          retentionTile(person),
          tile(
            "Legal holds",
            holds ? `${number(holds.length)}${person.more_holds ? " or more" : ""}` : "None",
            holds && "No erasure until all are released",
          ),
          erasureTile(subject, person),
        ),
        holds && card("Legal holds", holdsTable(holds, await fetchActions())),
        // Requests for wide ranges match any ID, and would make a mistyped one look like a person.
        person.versions || erasure.state
          ? accessesCard(subject)
          : disclosure("Who has accessed this ID", () => accessesCard(subject)),
      ];
    }),
  ];
}
