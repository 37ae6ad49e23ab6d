// SPDX-License-Identifier: Apache-2.0
//
// Searches the audit log, and puts its entries into words. A list of entries always comes with what the log does not cover,
// because an inspector would take a missing entry for proof that nothing happened.
import { pages } from "./api.js";
import { badge, el, fill, list, name, notice } from "./dom.js";
import { date } from "./format.js";
import { loaded, paged } from "./loading.js";

const PAGE_ENTRIES = 25;

/** Returns the last page of Review.CountAudit, with the counts of all pages. The second argument is that of a load, and
 * the third has further fields of the request. */
export async function countAudit(query, { signal, progress }, options = {}) {
  const counts = [];
  for await (const page of pages("review/count-audit", { query, ...options }, { signal })) {
    counts.push(page.counts ?? []);
    if (!page.next_page_token) return { ...page, counts: counts.flat() };
    progress(`Searching the audit log: ${page.percent ?? 0}%`);
  }
}

/** Describes the coverage in a result of countAudit. */
export function coverage({ gaps, first_ms }) {
  if (!first_ms)
    return notice("warn", "This cluster has no audit log, so nothing was recorded. An administrator can enable it.");
  return [
    gaps &&
      notice(
        "warn",
        el("strong", "This may be incomplete. Your operations team can help with these gaps:"),
        list(gaps),
      ),
    el("p.soft", `The audit log begins on ${date(first_ms)}.`),
  ];
}

/** Returns the next entries that match, after the position `page_token`. Entries that cannot be read are passed to `onGap`. */
async function nextEntries(query, page_token, signal, onGap) {
  for await (const page of pages("review/search-audit", { query, limit: PAGE_ENTRIES, page_token }, { signal })) {
    if (page.unreadable) onGap();
    if (page.entries || !page.next_page_token) return { items: page.entries ?? [], next: page.next_page_token };
  }
}

/** Returns a part that pages through the entries of `query`, newest first. */
export function entryPages(query, render, signal) {
  const gap = el("div");
  const onGap = () =>
    fill(gap, notice("warn", "This list may be incomplete: some older entries could not be read from the backups."));
  return el(
    "div.stack",
    gap,
    paged((token) => nextEntries(query, token, signal, onGap), render, ["Newer", "Older"]),
  );
}

export const entriesWithCoverage = (query, render) => [
  entryPages(query, render),
  loaded(async (task) => coverage(await countAudit(query, task))),
];

export const detailOf = (entry, wanted) => entry.details?.find((detail) => detail.name === wanted)?.value;

export function callerOf({ user, certificate }) {
  if (!user && !certificate) return "Not identified";
  return [
    name(user || certificate),
    user && certificate && user !== certificate && el("p.soft", "with the certificate ", name(certificate)),
  ];
}

/** Only the mark distinguishes a verified end user, because an application can claim any name. */
export function endUserOf({ on_behalf_of: endUser, end_user_verified: isVerified, user, certificate }) {
  if (!endUser) return el("span.soft", "Not stated");
  if (endUser === (user || certificate)) return el("span.soft", "The same account");
  return [name(endUser), " ", isVerified ? badge("good", "verified") : badge("plain", "claimed")];
}

export const denialOf = (entry) =>
  entry.is_denial && el("p", badge("bad", "Denied or failed"), " ", el("span.soft", entry.outcome));
