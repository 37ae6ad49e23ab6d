// SPDX-License-Identifier: Apache-2.0
//
// Follows one erasure. The page is called a certificate only once the erasure is complete, so that an earlier printout cannot pass
// for one. All statements, including the limitations, are those of Review.DescribeErasure.
import { lastPage, sleep } from "../core/api.js";
import { badge, button, card, el, facts, fill, list, name, notice, table, timestamp } from "../core/dom.js";
import { count, time } from "../core/format.js";
import { load, loaded } from "../core/loading.js";
import { go, personLink } from "../core/router.js";
import { callerName } from "../core/session.js";

// Each call has an audit entry, and a dead member can delay an erasure for days, so the polling ends.
const POLL_PAUSES_MS = [1000, 1000, 2000, 2000, 4000, 5000, 5000, 10000, 10000, 20000, 30000, 30000];
const KINDS = { member: "Server", target: "Backups", former: "Storage that is no longer used" };

const isUndecided = (record) => ["AWAITING_APPROVAL", "SUSPENDED"].includes(record?.state);

/** Describes an open request that has not changed the person's records. `record` may be any ErasureRecord, or undefined. */
export const undecidedNotice = (record) =>
  isUndecided(record) &&
  notice(
    "warn",
    el(
      "strong",
      record.state === "SUSPENDED"
        ? "An erasure is requested, but a legal hold suspends it. "
        : "An erasure is requested, and waits for approval. ",
    ),
    `The records are unchanged. The deadline is ${time(record.deadline_ms)}. `,
    button("See who can approve", () => go("approvals"), "link"),
  );

function stateNotice(erasure) {
  if (isUndecided(erasure.record)) return undecidedNotice(erasure.record);
  switch (erasure.state) {
    case "HIDDEN":
      return notice(
        "warn",
        el("strong", "Step 1 of 3: the time to undo. "),
        "The records are hidden, but not destroyed. ",
        erasure.due_ms && `The waiting period ends at about ${time(erasure.due_ms)}. `,
        button("See who can approve", () => go("approvals"), "link"),
      );
    case "DESTROYING":
      return notice(
        "warn",
        el("strong", "Step 2 of 3: being destroyed. "),
        "The records are deleted, but their key is not yet destroyed everywhere. " +
          "This usually takes less than a minute. If the storage of the backups keeps deleted files for some days, the table below shows until when. " +
          "If it takes longer, show this page to your operations team.",
      );
    case "COMPLETE":
      return notice(
        "good",
        el("strong", "The erasure is complete. "),
        "The person's records are deleted, and the key that encrypted them is destroyed. " +
          "Without it, the copies in backups cannot be read, except as stated below.",
      );
    default:
      return notice(
        "plain",
        el("strong", "No erasure of this person is in effect. "),
        "If one was requested, the history under Erasures shows what became of it.",
      );
  }
}

/** Points out the requests and erasures in a response of Review.DescribeErasure that are no longer in effect. */
export const earlierErasures = (subject, { canceled_by_hold: canceled, earlier }) => [
  canceled &&
    notice(
      "warn",
      el("strong", "A legal hold has canceled a request for erasure. "),
      canceled.time_ms && [
        name(canceled.author),
        ` made it on ${time(canceled.time_ms)}, with the reason `,
        name(canceled.reason),
        ". ",
      ],
      "If it still applies, request the erasure again once no hold is left.",
    ),
  earlier &&
    notice(
      "warn",
      "This person was erased before. That erasure does not cover what was written afterward. ",
      button("Open the earlier certificate", () => go("earlierCertificate", subject), "link"),
    ),
];

const decisionOf = (decision, by = "by") =>
  !decision
    ? "Not recorded"
    : [
        el(
          "p",
          timestamp(decision.time_ms),
          decision.author ? [`, ${by} `, name(decision.author)] : ", by the cluster",
        ),
        decision.reason && el("p", "Reason: ", name(decision.reason)),
        decision.entry && el("p.soft", `Entry ${decision.entry} of the audit log`),
      ];

const locationsTable = (locations) =>
  table(
    "Copies of the key",
    ["Place", "Name", "Key", "No later than"],
    locations.map((location) => [
      KINDS[location.kind],
      name(location.name),
      [
        location.is_destroyed ? badge("good", "Destroyed") : badge("warn", "May still exist"),
        location.note && el("p.soft", name(location.note)),
      ],
      location.is_destroyed && timestamp(location.destroyed_ms),
    ]),
  );

function evidence(subject, erasure) {
  const { state, request, destruction, record } = erasure;
  const isDeleted = state === "DESTROYING" || state === "COMPLETE";
  return [
    card(
      "What and when",
      facts([
        ["Person", personLink(subject)],
        state &&
          (isDeleted ? destruction : request) && [
            "Records",
            `${count(erasure.records, "current record")}, and all earlier versions`,
          ],
        state && ["Requested", decisionOf(request)],
        record?.reference && ["Reference", name(record.reference)],
        state && record?.approval && ["Approved", decisionOf(record.approval)],
        isDeleted && ["Carried out", decisionOf(destruction, "approved by")],
        state === "COMPLETE" && ["Completed", timestamp(erasure.completed_ms)],
      ]),
    ),
    erasure.locations && card("Where", locationsTable(erasure.locations)),
    erasure.limitations && card("Limitations", list(erasure.limitations)),
    el(
      "p.soft",
      "Issued by the Strongroom cluster ",
      name(erasure.cluster),
      ` on ${time(erasure.time_ms)}, to `,
      name(callerName()),
      ". This page is not signed.",
      erasure.certificate
        ? " An auditor can verify the signed certificate, which `strongroom erase certificate --json` prints."
        : destruction && " An auditor can check it against the audit log.",
    ),
  ];
}

const printButton = () => button("Print the certificate", () => print(), "primary");

export const earlierCertificatePage = (subject) => [
  el("h1", "Certificate of an earlier erasure"),
  loaded(async () => {
    const { earlier } = await lastPage("review/describe-erasure", { subject });
    if (!earlier) return notice("plain", "The state of this erasure has changed. Find the person again.");
    return [
      notice("warn", "This erasure was completed, but does not cover records that were written afterward."),
      printButton(),
      evidence(subject, earlier),
    ];
  }),
];

export function certificatePage(subject) {
  const heading = el("h1", "Erasure");
  const action = el("div");
  const status = el("div", { role: "status" });
  const details = el("div.stack");
  const polling = el("div.stack");

  const follow = () =>
    load(polling, async ({ signal, progress }) => {
      let shownState = null;
      for (const pauseMs of POLL_PAUSES_MS) {
        const erasure = await lastPage("review/describe-erasure", { subject }, { signal });
        if (erasure.state !== shownState) fill(status, stateNotice(erasure)); // a screen reader would repeat it
        shownState = erasure.state;
        fill(details, earlierErasures(subject, erasure), evidence(subject, erasure));
        if (erasure.state === "COMPLETE") {
          fill(heading, "Certificate of erasure");
          fill(action, printButton());
          return null;
        }
        if (erasure.state !== "DESTROYING") break;
        progress("This page updates itself.");
        await sleep(pauseMs);
        if (!polling.isConnected) break;
      }
      return button("Check again", follow);
    });
  follow();
  return [el("div.row", heading, action), status, polling, details];
}
