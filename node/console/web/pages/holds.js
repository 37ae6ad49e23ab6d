// SPDX-License-Identifier: Apache-2.0
//
// Places, lists, and releases legal holds. A hold belongs to one case, and applies at once. Its release needs a second person.
import { call, change } from "../core/api.js";
import { badge, button, card, el, name, notice, table, timestamp } from "../core/dom.js";
import { UserError } from "../core/errors.js";
import { count, decode, groupBy } from "../core/format.js";
import { confirmChange, field, form, reasonField, submitButton } from "../core/forms.js";
import { load, loaded, paged } from "../core/loading.js";
import { announce, personLink, refresh } from "../core/router.js";
import { mayChange } from "../core/session.js";
import { fetchActions, gracePeriodNotice } from "./approvals.js";

const PAGE_ROWS = 25;

const coveredBy = (hold, show) =>
  hold.is_prefix ? ["All people below ", name(decode(hold.subject))] : show(hold.subject);

/** `person` is the response of Review.DescribeSubject. */
export function placeHold(subject, person) {
  confirmChange({
    title: "Place a legal hold",
    content: [
      el(
        "p",
        "From now on, ",
        name(decode(subject)),
        " cannot be erased, and all versions of their records are kept. They can still be read and changed.",
      ),
      person.erasure?.state === "HIDDEN" &&
        notice("warn", "This suspends the requested erasure, and makes the records visible again."),
      field("Case", "case_name", {
        required: true,
        maxBytes: 128,
        hint: "Use the same name for all people of one case, such as inquest-17.",
      }),
      reasonField(),
    ],
    action: "Place the hold",
    async perform(values) {
      // The cluster would keep the earlier reason, and cancel a pending release.
      if (person.holds?.some((hold) => hold.subject === subject && hold.case_name === values.case_name)) {
        throw new UserError(
          "This case already holds this person. Nothing was changed. To stop a release, reject it under Approvals.",
        );
      }
      const response = await change("policy/hold", { subject, ...values });
      refresh();
      announce("The hold is in place.", response);
    },
  });
}

function releaseHold(hold) {
  confirmChange({
    title: "Release a legal hold",
    content: [
      el(
        "p",
        coveredBy(hold, (subject) => name(decode(subject))),
        " will no longer be held for the case ",
        name(hold.case_name),
        ". The holds of other cases stay.",
      ),
      gracePeriodNotice("The hold ends").element,
      el("p", "If the hold has suspended an erasure, that request then returns under Approvals."),
      reasonField(),
    ],
    action: "Request the release",
    async perform({ reason }) {
      const response = await change("policy/release-hold", {
        subject: hold.subject,
        case_name: hold.case_name,
        reason,
      });
      refresh();
      announce(
        response.pending_id
          ? "The release now waits under Approvals. Until then, the hold stays."
          : "The hold is released.",
        response,
      );
    },
  });
}

/** Pages through `items`, which are all in memory. */
const pagedArray = (items, render) =>
  paged(
    (start = 0) => ({
      items: items.slice(start, start + PAGE_ROWS),
      next: start + PAGE_ROWS < items.length && start + PAGE_ROWS,
    }),
    render,
  );

const isBeingReleased = (hold, actions) =>
  actions.some((action) => action.subject === hold.subject && action.case_name === hold.case_name);

/** `actions` is the result of fetchActions. */
export const holdsTable = (holds, actions) =>
  pagedArray(holds, (page) =>
    table(
      "Legal holds",
      ["Case", "Covers", "Reason", "Placed", "Action"],
      page.map((hold) => [
        name(hold.case_name),
        coveredBy(hold, personLink),
        name(hold.reason),
        [timestamp(hold.time_ms), el("p.soft", "by ", name(hold.requester))],
        isBeingReleased(hold, actions)
          ? badge("warn", "Release requested")
          : mayChange() && button("Release", () => releaseHold(hold), "link"),
      ]),
    ),
  );

/** The cluster lists holds by person, so a case is complete only after the last page. */
async function fetchHolds(progress) {
  const holds = [];
  for (let more = true; more;) {
    const page = await call("policy/list-holds", { after: holds.at(-1)?.subject, after_case: holds.at(-1)?.case_name });
    holds.push(...(page.holds ?? []));
    more = page.more;
    progress(`Loaded ${count(holds.length, "hold")}…`);
  }
  return holds;
}

async function casesList({ progress }) {
  const cases = [...groupBy(await fetchHolds(progress), (hold) => hold.case_name)].sort(([a], [b]) =>
    a.localeCompare(b),
  );
  if (cases.length === 0) return el("p.card", "There is no legal hold.");
  const actions = await fetchActions();
  const results = el("div");
  const filter = ({ text }) =>
    load(results, () =>
      pagedArray(
        cases.filter(([caseName]) => caseName.toLowerCase().includes(text.toLowerCase())),
        (page) =>
          page.length === 0
            ? el("p.card", "No case matches.")
            : page.map(([caseName, holds]) =>
                card([name(caseName), ` (${count(holds.length, "hold")})`], holdsTable(holds, actions)),
              ),
      ),
    );
  filter({ text: "" });
  return [form("filters", filter, field("Name of the case", "text"), submitButton("Filter", "secondary")), results];
}

export const holdsPage = () => [
  el("h1", "Legal holds"),
  el(
    "p",
    "A hold prevents a person's erasure, and keeps every version of their records. To place one, find the person first.",
  ),
  loaded(casesList),
];
