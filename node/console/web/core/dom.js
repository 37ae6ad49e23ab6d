// SPDX-License-Identifier: Apache-2.0
//
// Builds elements. Keys, values, names, and reasons come from the cluster's clients, and may be hostile. So a string only ever
// becomes a text node, and the content security policy forbids every function that parses markup.
import { number, time } from "./format.js";

const codeOf = (character) => `\\u{${character.codePointAt(0).toString(16)}}`;

/** Shows the characters that would be dropped, or would reorder the text around them. */
const printable = (text) => text.replace(/[\0-\x08\v\f\x0e-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g, codeOf);

/** Replaces the children of `parent` with nodes and strings. Arrays are flattened, and false, null, and undefined are skipped. */
export function fill(parent, ...children) {
  parent.replaceChildren();
  for (const child of children.flat(Infinity)) {
    if (child !== false && child !== "" && child != null)
      parent.append(child instanceof Node ? child : printable(String(child)));
  }
  return parent;
}

/** Creates an element from "tag.class.class". Its children may follow an object of attributes, in which functions are listeners. */
export function el(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = document.createElement(tag);
  element.classList.add(...classes);
  for (const [key, value] of Object.entries(children[0]?.constructor === Object ? children.shift() : {})) {
    if (typeof value === "function") element.addEventListener(key, value);
    else if (value !== false && value != null) element.setAttribute(key, value === true ? "" : value);
  }
  return fill(element, children);
}

/** A name or a reason. Invisible characters are shown, because they could make one person or user pass for another. */
export const name = (text = "") =>
  el("bdi", text.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]/gu, codeOf));

export const timestamp = (ms) => el("time", time(ms));

/** A tone is "good", "warn", "bad", or "plain". The text must have the same meaning without the color. */
export const badge = (tone, text) => el(`span.badge.${tone}`, text);
export const notice = (tone, ...children) => el(`div.notice.${tone}`, children);

export const card = (title, ...children) => el("section.card.stack", el("h2", title), children);

export const list = (items) =>
  el(
    "ul",
    items.filter(Boolean).map((item) => el("li", item)),
  );

/** A description list of [term, value] pairs. */
export const facts = (pairs) =>
  el(
    "dl",
    pairs.filter(Boolean).map(([term, value]) => el("div", el("dt", term), el("dd", [value]))),
  );

/** `style` is "primary", "danger", or "link". */
export const button = (label, action, style) =>
  el(style ? `button.${style}` : "button", { type: "button", click: () => action() }, label);

/** A table, whose rows are arrays of cells. It takes the focus, so that a keyboard can scroll it on a narrow screen. */
export function table(label, columns, rows, empty = "None.") {
  if (rows.length === 0) return el("p.soft", empty);
  return el(
    "div.scroller",
    { tabindex: 0, role: "group", "aria-label": label },
    el(
      "table",
      el(
        "thead",
        el(
          "tr",
          columns.map((column) => el("th", { scope: "col" }, column)),
        ),
      ),
      el(
        "tbody",
        rows.map((cells) =>
          el(
            "tr",
            cells.map((cell) => el("td", [cell])),
          ),
        ),
      ),
    ),
  );
}

/** A part that the user can expand. `build` runs when it is first opened. */
export function disclosure(label, build) {
  const details = el("details", el("summary", label));
  details.addEventListener("toggle", () => details.append(el("div.stack", build())), { once: true });
  return details;
}

/** Shows the first three of `names`, and the others on request. */
export function someNames(names) {
  const line = (part) => el("div", name(part.join(", ")));
  const others = names.slice(3);
  return [
    line(names.slice(0, 3)),
    others.length > 0 && disclosure(`${number(others.length)} more`, () => line(others)),
  ];
}

/** Moves the focus to `element`, which is no control, so that a screen reader continues there. */
export function focus(element) {
  element.tabIndex = -1;
  element.focus();
}

/** Saves `parts` as a file. With its real type, a browser could open the file as a page of the console's origin. */
export function download(fileName, parts) {
  const url = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  el("a", { href: url, download: fileName }).click();
  setTimeout(() => URL.revokeObjectURL(url), 5000);
}
