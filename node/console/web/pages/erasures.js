// SPDX-License-Identifier: Apache-2.0
//
// Requests erasures, and lists them. No index finds a person afterward, so these lists are the way back to a certificate.
import { awaitWitnesses, call, change, nextItems } from "../core/api.js";
import { callerOf, denialOf, detailOf, entriesWithCoverage } from "../core/audit.js";
import { badge, card, disclosure, el, name, notice, table, timestamp } from "../core/dom.js";
import { UserError } from "../core/errors.js";
import { count, date, decode } from "../core/format.js";
import { confirmChange, field, reasonField } from "../core/forms.js";
import { paged } from "../core/loading.js";
import { announce, go, personLink } from "../core/router.js";
import { gracePeriodNotice } from "./approvals.js";

const STEPS = {
  "erasure.erase": "Request",
  "erasure.cancel": "Cancellation",
  "erasure.approve": "Approval",
  "erasure.suspend": "Suspension",
  "erasure.expire": "Expiry",
  "erasure.confirm": "Approval without a wait",
  "erasure.destroy": "Destruction",
};

const STATES = {
  AWAITING_APPROVAL: "Waits for an approval",
  SUSPENDED: "Suspended by a legal hold",
  HIDDEN: "Hidden; can still be undone",
  DESTROYING: "Being destroyed",
  COMPLETE: "Complete",
};

const describeWait = (effect, period) => [
  `${effect} `,
  el("strong", `${period} after they are hidden`),
  `. A request that needs an approval expires after ${period} without one.`,
];

/** The cluster reports a request that needs an approval as an error, although it has recorded it. */
async function sendRequest(request) {
  try {
    return await change("erasure/erase", request);
  } catch (error) {
    if (error.reason !== "ERASURE_PENDING") throw error;
    return { isWitnessed: await awaitWitnesses() };
  }
}

/** `person` is the response of Review.DescribeSubject. The cluster rejects the request if the records have changed since then. */
export function requestErasure(subject, person) {
  const timing = gracePeriodNotice("They are destroyed for good, also in the backups,", describeWait);
  confirmChange({
    title: "Request an erasure",
    content: [
      el(
        "p",
        name(decode(subject)),
        ` has ${count(person.records, "record")} with ${count(person.versions, "version")}. `,
        el("strong", "They are hidden, also from the staff who care for this person,"),
        " once a second person approves, or at once if no retention covers them.",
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
      field("Your reference for the case (optional)", "reference"),
      field("Type ERASE to continue", "consent", { required: true }),
    ],
    action: "Request the erasure",
    style: "danger",
    async perform({ reason, reference, consent }) {
      if (consent.toUpperCase() !== "ERASE")
        throw new UserError("Type the word ERASE into the last field. Nothing was changed.");
      // Without a grace period, this call is final, and the user must have been able to read that.
      if (!timing.isShown)
        throw new UserError("The waiting period has not been loaded. Read it above first. Nothing was changed.");
      const response = await sendRequest({ subject, reason, reference, unchanged_since: person.revision });
      go("certificate", subject);
      announce("The erasure is requested.", response);
    },
  });
}

async function fetchRequests(requests_after) {
  const { requests = [], next_requests_after: next } = await call("erasure/status", { requests_after });
  return { items: requests.toSorted((a, b) => a.deadline_ms - b.deadline_ms), next };
}

const requestsTable = (requests) =>
  table(
    "Open requests",
    ["Person", "Reference", "Reason", "Requested by", "State", "Deadline"],
    requests.map((request) => [
      personLink(request.subject, "certificate"),
      name(request.reference),
      name(request.request.reason),
      name(request.request.author),
      STATES[request.state] ?? request.state,
      [timestamp(request.deadline_ms), request.deadline_ms < Date.now() && [" ", badge("warn", "Overdue")]],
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
  card("Register", paged(fetchRequests, requestsTable)),
  card("History", entriesWithCoverage({ operations: Object.keys(STEPS).join() }, stepsTable)),
  // This examines every subject, so it runs only on request.
  card(
    "Due for erasure",
    disclosure("List the people whose retention has passed", () =>
      paged((page_token) => nextItems("erasure/list-due", { page_token }, "subjects"), dueTable),
    ),
  ),
];
