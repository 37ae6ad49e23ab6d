// SPDX-License-Identifier: Apache-2.0
//
// Requests erasures, and lists them. No index finds a person afterward, so these lists are the way back to a certificate.
import { call, change, nextItems } from "../core/api.js";
import { callerOf, denialOf, detailOf, entriesWithCoverage } from "../core/audit.js";
import { card, disclosure, el, name, notice, table, timestamp } from "../core/dom.js";
import { UserError } from "../core/errors.js";
import { count, date, decode } from "../core/format.js";
import { confirmChange, field, reasonField } from "../core/forms.js";
import { paged } from "../core/loading.js";
import { announce, go, personLink } from "../core/router.js";
import { gracePeriodNotice } from "./approvals.js";

const STEPS = {
  "erasure.erase": "Request",
  "erasure.cancel": "Cancellation",
  "erasure.confirm": "Approval",
  "erasure.destroy": "Destruction",
};

/** `person` is the response of Review.DescribeSubject. The cluster rejects the request if the records have changed since then. */
export function requestErasure(subject, person) {
  const timing = gracePeriodNotice("They are destroyed for good, also in the backups,");
  confirmChange({
    title: "Request an erasure",
    content: [
      el(
        "p",
        name(decode(subject)),
        ` has ${count(person.records, "record")} with ${count(person.versions, "version")}. `,
        el("strong", "They are hidden at once, also from the staff who care for this person."),
        " First check in your application that this is the right person, and respond to any access request.",
      ),
      timing.element,
      person.retained_until_ms > Date.now() &&
        notice(
          "warn",
          `These records are to be retained until ${date(person.retained_until_ms)}. The compliance report will show an early erasure.`,
        ),
      person.retention === "UNKNOWN" && notice("warn", "It is not known until when these records are to be retained."),
      reasonField(),
      field("Type ERASE to continue", "consent", { required: true }),
    ],
    action: "Hide the records and request erasure",
    style: "danger",
    async perform({ reason, consent }) {
      if (consent.toUpperCase() !== "ERASE")
        throw new UserError("Type the word ERASE into the last field. Nothing was changed.");
      // Without a grace period, this call is final, and the user must have been able to read that.
      if (!timing.isShown)
        throw new UserError("The waiting period has not been loaded. Read it above first. Nothing was changed.");
      const response = await change("erasure/erase", { subject, reason, unchanged_since: person.revision });
      go("certificate", subject);
      announce("The erasure is requested.", response);
    },
  });
}

async function fetchRequests(hidden_after) {
  const { hidden = [], more_hidden: hasMore } = await call("erasure/status", { hidden_after });
  return { items: hidden, next: hasMore && hidden.at(-1).subject };
}

const requestsTable = (requests) =>
  table(
    "Requested erasures",
    ["Person", "Requested by", "Reason", "Due"],
    requests.map((request) => [
      personLink(request.subject, "certificate"),
      name(request.requester),
      name(request.reason),
      timestamp(request.due_ms),
    ]),
  );

const stepsTable = (entries) =>
  table(
    "History of erasures",
    ["Person", "Step", "When", "By", "Reason"],
    entries.map((entry) => [
      entry.keys?.[0].key && personLink(entry.keys[0].key, "certificate"),
      [denialOf(entry), STEPS[entry.operation] ?? entry.operation],
      timestamp(entry.time_ms),
      callerOf(entry),
      name(detailOf(entry, "reason")),
    ]),
    "None are recorded.",
  );

const dueTable = (people) =>
  table(
    "People who are due",
    ["Person", "Last change", "Retain-until date"],
    people.map((person) => [
      personLink(person.subject),
      timestamp(person.last_write_ms),
      person.retain_until ?? "None",
    ]),
  );

export const erasuresPage = () => [
  el("h1", "Erasures"),
  el(
    "p",
    "Choose a person to follow their erasure, or to print its certificate. To request an erasure, find the person first.",
  ),
  card("Waiting for approval", paged(fetchRequests, requestsTable)),
  card("History", entriesWithCoverage({ operations: Object.keys(STEPS).join() }, stepsTable)),
  // This examines every subject, so it runs only on request.
  card(
    "Due for erasure",
    disclosure("List the people whose retention has passed", () =>
      paged((page_token) => nextItems("erasure/list-due", { page_token }, "subjects"), dueTable),
    ),
  ),
];
