// SPDX-License-Identifier: Apache-2.0
//
// Puts audit entries into words, for a person's page and for the summary that the person gets. An entry about one person records
// a request, and not its result. So the words never state that a record was seen or deleted.

export const REQUESTS_NOTE =
  "Each row is a request for this person's records, which may have found none, or a list that has returned some. One that was accepted and then failed is listed twice. " +
  "An account is usually an application. It states the purpose, and the person on whose behalf it acts. " +
  "That name is verified if the application has proved the person's sign-in, and is otherwise only claimed.";

export const USES = { read: "Read", compare: "Check", put: "Write", delete: "Delete" };

// Their keys describe these fully.
const PLAIN_OPERATIONS = ["range", "range_stream", "put", "delete_range", "txn"];

const OPERATIONS = new Map(
  Object.entries({
    "erasure.cancel": "Cancel the erasure",
    "erasure.confirm": "Approve the erasure",
    "erasure.destroy": "Carry out the erasure",
    "erasure.erase": "Request erasure",
    "history.changes": "Follow the changes",
    "history.export": "Export in bulk",
    "history.list": "View the history",
    "index.create": "Build an index",
    "index.find": "Search by an index",
    "pending.cancel": "Cancel a request",
    "pending.confirm": "Approve a request",
    "pending.finish": "Remove misfiled versions",
    "policy.hold": "Place a hold",
    "policy.open_emergency": "Open emergency access",
    "policy.release_hold": "Request the release of a hold",
    "review.count_audit": "Count the accesses",
    "review.describe_erasure": "View the erasure",
    "review.describe_subject": "View this page",
    "review.search_audit": "List the accesses",
    "subject.export": "Export",
    restore: "Restore from a backup",
    watch: "Watch for changes, from then on",
    "watch.continued": "Receive a change",
  }),
);

/** Returns the name of `operation` for people, or "" if it needs none. */
export function operationLabel(operation) {
  const call = operation.replace(/(\.continued)+$/, "");
  return OPERATIONS.get(operation) ?? OPERATIONS.get(call) ?? (PLAIN_OPERATIONS.includes(call) ? "" : call);
}

/** `details` has the names of an entry's details. The order of keys that are sorted by their values can reveal those. */
export const omitsContents = (operation, details) =>
  operation === "history.list"
    ? !details.includes("with_values")
    : (details.includes("keys_only") || details.includes("count_only")) && !details.includes("by_value");
