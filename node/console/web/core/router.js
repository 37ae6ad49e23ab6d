// SPDX-License-Identifier: Apache-2.0
//
// Switches between pages. Browsers write the address, the title, and the state of each history entry to disk, so none of those
// names a person. An entry has only a random key for a visit in memory, and the address has only the page of the navigation.
import { abortCalls } from "./api.js";
import { button, el, fill, focus, name, notice } from "./dom.js";
import { decode } from "./format.js";
import { session } from "./session.js";

const visits = new Map();
const WANTED_KEY = "strongroom-page";
let routes = {};
let current = null;

/** `table` maps the name of each page to { title, render, parent }. Those without a parent are in the navigation. */
export function setRoutes(table) {
  routes = table;
}

const addressOf = (page) => `/?page=${routes[page].parent ?? page}`;

/** Notes the page in the address, before a sign-in replaces that. The note survives the visit to an identity provider. */
export function rememberLink() {
  const page = new URLSearchParams(location.search).get("page");
  if (Object.hasOwn(routes, page) && !routes[page].parent) sessionStorage.setItem(WANTED_KEY, page);
}

/** Opens the page that rememberLink has noted, or else the first. */
export function followLink() {
  const page = sessionStorage.getItem(WANTED_KEY);
  sessionStorage.removeItem(WANTED_KEY);
  go(Object.hasOwn(routes, page) ? page : "find");
}

function navigationLink(page, isCurrent) {
  const click = (event) => {
    event.preventDefault();
    go(page);
  };
  return el("a", { href: addressOf(page), "aria-current": isCurrent && "page", click }, routes[page].title);
}

/** Replaces everything on the screen with the result of `render`, which has an h1. Without a `section`, there is no navigation. */
export function display(title, render, section) {
  abortCalls();
  for (const dialog of document.querySelectorAll("dialog")) dialog.remove();
  document.title = `${title} – Strongroom`;
  const links = Object.keys(routes)
    .filter((page) => !routes[page].parent)
    .map((page) => navigationLink(page, page === section));
  fill(document.getElementById("sections"), links).hidden = !section;
  fill(document.getElementById("announcement"));
  focus(fill(document.getElementById("page"), render()).querySelector("h1"));
  scrollTo(0, 0);
}

function show(visit) {
  const route = routes[visit.page];
  current = visit;
  display(route.title, () => route.render(visit.argument), route.parent ?? visit.page);
}

export function go(page, argument) {
  const key = crypto.randomUUID();
  visits.set(key, { page, argument });
  history.pushState(key, "", addressOf(page));
  show(visits.get(key));
}

export const refresh = () => show(current);

/** Reports a change above the page. `response` is the result of `change` in api.js. */
export function announce(text, response) {
  fill(
    document.getElementById("announcement"),
    response.isWitnessed
      ? notice("good", text)
      : notice(
          "warn",
          text,
          " This is not known to have reached every backup yet, so a recovery from a disaster could undo it. Inform your operations team.",
        ),
  );
}

/** A link to the page of `subject`, or to another `page` about it. */
export const personLink = (subject, page = "person") => button(name(decode(subject)), () => go(page, subject), "link");

addEventListener("popstate", (event) => session.caller && show(visits.get(event.state) ?? { page: "find" }));
session.addEventListener("end", () => {
  visits.clear();
  current = null;
});
