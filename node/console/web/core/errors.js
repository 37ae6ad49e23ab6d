// SPDX-License-Identifier: Apache-2.0
//
// Explains failures to people who cannot inspect the cluster: what has happened, whether anything was changed, and what to do.
import { el, name, notice } from "./dom.js";

/** A failure whose message is already written for the user. */
export class UserError extends Error {}

/** A failed call. `outcome` and `retry` are as in docs/reference/errors.md. */
export class CallError extends Error {
  constructor(message, reason, { outcome = "unknown", retry = "other_node", settled = false } = {}) {
    super(message);
    Object.assign(this, { reason, outcome, retry, settled });
  }
}

const BUSY = "The cluster is busy. Wait a minute, and try again.";
const DECIDED =
  "This request has been decided or replaced in the meantime. Open Approvals again to see what still waits.";
const NO_QUORUM =
  "The cluster cannot respond now, probably because too few of its servers can reach each other. " +
  "Try again in a minute. If this continues, contact your operations team.";
const NOT_PERMITTED = "Your roles do not permit this. An administrator can give you the permission.";
const REVOKED = "Your access has been revoked. Contact an administrator.";

const EXPLANATIONS = new Map(
  Object.entries({
    UNREACHABLE:
      "No server of the cluster can be reached. Check your network, and try again. If this continues, contact your operations team.",
    ACTION_NOT_PENDING: DECIDED,
    ADMINISTRATOR_REVOKED: REVOKED,
    CERTIFICATE_REVOKED: REVOKED,
    CONSOLE_DENIED:
      "Your account may not use the console. An administrator can give you the role privacy-officer, or audit to only view.",
    END_USER_REQUIRED: "One of your roles allows this only through an application. Contact an administrator.",
    ERASURE_BEGUN: "The records are already being deleted, so the erasure can no longer be stopped.",
    FIND_TIME: "This search needs a date, such as 2026-01-31.",
    HOLD_EMPTY: "This person has no records to hold. Check the ID.",
    IDENTITY_REVOKED: REVOKED,
    INDEX_NOT_READY: "This index is not ready. Search by ID, or try again later.",
    NO_SPACE: "The cluster's disks are full. Contact your operations team.",
    NOT_A_SUBJECT: "That is not the ID of a person. Check it, and search again.",
    NOT_ADMINISTRATOR: NOT_PERMITTED,
    PERMISSION_DENIED: NOT_PERMITTED,
    READ_ERASED: "This person has just been erased, so their records can no longer be read.",
    REMAINDER_UNREAD:
      "The cluster was recovered, and may lack some legal holds. Your operations team must complete the recovery first.",
    SECOND_APPROVER: "A different person must approve this. Open Approvals again to see who can.",
    SECOND_PERSON_UNKNOWN:
      "This approval needs two listed approvers, or an administrator's certificate on one side. Open Approvals again to see who can give it.",
    SHARE_EXCEEDED: BUSY,
    SUBJECT_CHANGED:
      "This person's records or their erasure request have changed since you opened the page. Find the person again, and review their page.",
    SUBJECT_HELD: "This person is under a legal hold. Every hold must be released before an erasure.",
    SUBJECT_HIDDEN:
      "An erasure of this person has been requested, so their records are hidden. To read them, reject that under Approvals.",
    SUBJECT_NOT_HELD: "This hold has already been released.",
    SUBJECT_NOT_HIDDEN: DECIDED,
    THROTTLED: BUSY,
    TOKEN_REJECTED:
      "The cluster does not accept your sign-in, for example because you are in none of its groups. Send the details to an administrator.",
    TOO_MANY_PENDING: "Too many requests wait for approval. Have some of them decided, and try again.",
    TOO_MANY_REQUESTS: BUSY,
  }),
);

function describeEffect(error) {
  if (!error.isChange) return null;
  return error.outcome === "not_applied"
    ? "Nothing was changed."
    : "It is not known whether your change was made, and it may still be. Check that when the cluster responds again.";
}

/** Returns an alert for any `error`. */
export function explain(error) {
  const isTemporary = error instanceof CallError && error.retry !== "never";
  const text =
    error instanceof UserError
      ? error.message
      : (EXPLANATIONS.get(error.reason) ??
        (isTemporary ? NO_QUORUM : "This has failed. Send the details to your operations team."));
  const cause = error instanceof UserError ? error.cause : error;
  return el(
    "div",
    { role: "alert" },
    notice(
      "bad",
      el("p", el("strong", text)),
      el("p", describeEffect(error)),
      cause && el("p.soft", "Details: ", name(cause.message), cause.reason && ` (${cause.reason})`),
    ),
  );
}
