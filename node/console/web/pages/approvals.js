// SPDX-License-Identifier: Apache-2.0
//
// The inbox of pending actions and erasures. The cluster describes each effect, and decides who may confirm or cancel it. The
// page calls those steps "approve" and "reject", because "cancel" is also what closes a dialog.
import { call, change, nextItems } from "../core/api.js";
import { badge, button, card, el, facts, list, name, notice, timestamp } from "../core/dom.js";
import { UserError } from "../core/errors.js";
import { decode, duration } from "../core/format.js";
import { confirmChange, reasonField } from "../core/forms.js";
import { loaded, paged } from "../core/loading.js";
import { announce, go, personLink, refresh } from "../core/router.js";
import { session } from "../core/session.js";

const TITLES = new Map(
  Object.entries({
    access: "Widen access",
    discard: "Discard the backups of an earlier cluster",
    drop: "Remove a unique index",
    erasure: "Erase a person",
    index: "Index protected records",
    merge: "Finish a merge from an earlier cluster",
    policy: "Change the policy",
    purge: "Remove earlier versions of a record",
    reinstate: "Reinstate a revoked identity",
    release: "Release a legal hold",
    retention: "Shorten a retention",
  }),
);

const OBSTACLES = {
  SAME_PERSON: "You have requested this, so a different person must approve it.",
  NEEDS_ADMINISTRATOR: "Your roles do not permit you to approve this.",
  NEEDS_CERTIFICATE:
    "You cannot approve this. If one side uses single sign-on, the policy must list both as approvers, or the other needs " +
    "an administrator's certificate and key, because the identity provider could create both accounts.",
  ONLY_WAITS: "This cannot be approved now, for the reason under Effect.",
};

const awaitsApproval = (effect, period) => [
  `${effect} when a second person approves. `,
  el("strong", `Without an approval, the request expires after ${period}.`),
];

/** Explains, in the dialog of a request, when `effect` happens. Returns { element, isShown }, because that takes a call. */
export function gracePeriodNotice(effect, describeWait = awaitsApproval) {
  const result = { isShown: false };
  result.element = loaded(async () => {
    const graceMs = Number((await call("erasure/status")).grace_period_ms ?? 0);
    result.isShown = true;
    if (graceMs === 0) return notice("bad", `${effect} at once, because this cluster has no waiting period.`);
    return el(
      "p",
      describeWait(effect, duration(graceMs)),
      " Until then, you can withdraw the request under Approvals.",
      session.credential &&
        " You use single sign-on, so the policy must list both of you as approvers, or that person must sign in with an administrator's certificate and key.",
    );
  });
  return result;
}

const titleOf = (action) => TITLES.get(action.kind) ?? action.kind;

const effectsOf = (action) =>
  list(
    (action.effects ?? []).map((effect) => [
      effect.weakens && [badge("warn", "Check"), " "],
      effect.text,
      effect.details && list(effect.details),
    ]),
  );

function dueOf(action) {
  if (!action.due_ms) return action.only_approves ? "It stays open until a person decides it." : "Not known yet";
  const outcome = action.is_approved
    ? ". Unless it is rejected, it then takes effect."
    : ". Without an approval, it then does not take effect.";
  return ["About ", timestamp(action.due_ms), action.eligibility !== "ONLY_WAITS" && outcome];
}

const summaryOf = (action, showSubject) =>
  facts([
    action.subject && ["Concerns", showSubject(action.subject)],
    action.case_name && ["Case", name(action.case_name)],
    ["Requested by", [name(action.requester), " on ", timestamp(action.time_ms)]],
    ["Reason given", action.reason ? name(action.reason) : el("span.soft", "None")],
    ["Effect", effectsOf(action)],
    ["Due", dueOf(action)],
  ]);

/** `step` is "confirm", "cancel", or for an erasure also "approve". The revision keeps a decision from applying to a later request for the same person. */
const decide = (action, step, reason) =>
  action.id
    ? change(`policy/${step}`, { id: action.id, reason })
    : change(`erasure/${step}`, { subject: action.subject, reason, unchanged_since: action.revision });

const plainSubject = (subject) => name(decode(subject));

/** Returns the pending actions other than erasures, all of which are in the first page. */
export const fetchActions = async () =>
  ((await call("review/list-pending")).actions ?? []).filter((action) => action.id);

/** An action is fixed, but its effect is not. For example, the other holds on a person can be released while the dialog is open. */
async function checkEffects(action) {
  const current = (await fetchActions()).find((other) => other.id === action.id);
  if (current && JSON.stringify(current.effects) !== JSON.stringify(action.effects)) {
    throw new UserError(
      "The effect of this request has changed, so it was not approved. Open Approvals again, and review it.",
    );
  }
}

function approve(action) {
  confirmChange({
    title: `Approve: ${titleOf(action)}`,
    content: [
      summaryOf(action, plainSubject),
      action.only_approves &&
        el("p", "It takes effect after the waiting period. Until then, it can be rejected under Approvals."),
      reasonField(),
    ],
    action: action.only_approves ? "Approve and start the waiting period" : "Approve and carry out",
    style: "danger",
    async perform({ reason }) {
      if (action.id) await checkEffects(action);
      const response = await decide(action, action.only_approves && !action.id ? "approve" : "confirm", reason);
      if (action.id) refresh();
      else go("certificate", action.subject);
      announce(
        response.awaits_witnesses ? "Approved. It is carried out once the backups have this decision." : "Approved.",
        response,
      );
    },
  });
}

function reject(action, verb) {
  confirmChange({
    title: `${verb}: ${titleOf(action)}`,
    content: [
      el("p", "The following will not happen.", !action.id && " Any hidden records become visible again."),
      effectsOf(action),
      reasonField(),
    ],
    action: `${verb} the request`,
    async perform({ reason }) {
      const response = await decide(action, "cancel", reason);
      refresh();
      announce("The request will not be carried out.", response);
    },
  });
}

function actionCard(action) {
  const mayApprove = action.eligibility === "ALLOWED";
  const verb = action.eligibility === "SAME_PERSON" ? "Withdraw" : "Reject";
  return card(
    titleOf(action),
    summaryOf(action, action.kind === "release" ? plainSubject : personLink), // a hold can be on a prefix, which has no page
    !mayApprove &&
      notice(
        "plain",
        OBSTACLES[action.eligibility],
        " ",
        action.approvers
          ? [
              "These administrators can approve it with their certificates: ",
              action.approvers.map((who, i) => [i > 0 && ", ", name(who)]),
              ".",
            ]
          : action.eligibility !== "ONLY_WAITS" && "No administrator is set up to approve it.",
      ),
    el(
      "div.buttons",
      mayApprove && button("Approve", () => approve(action), "primary"),
      action.may_cancel && button(verb, () => reject(action, verb)),
    ),
  );
}

export const approvalsPage = () => [
  el("h1", "Approvals"),
  el("p", "These requests wait for a second person. The console sends no messages, so contact that person yourself."),
  paged(
    (page_token) => nextItems("review/list-pending", { page_token }, "actions"),
    (actions) => (actions.length > 0 ? actions.map(actionCard) : el("p.card", "Nothing waits for approval.")),
  ),
];
