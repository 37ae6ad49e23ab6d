// SPDX-License-Identifier: Apache-2.0
//
// Fills parts of a page from calls. Each part shows its own progress and its own failure, so that a failure never looks like an
// empty result.
import { button, el, fill, focus } from "./dom.js";
import { explain } from "./errors.js";

const loads = new WeakMap(); // the AbortController of each part's current load

/**
 * Replaces the content of `part` with the result of `build({ signal, progress })`, where progress(text) reports how far that is.
 * A later load of the same part aborts this one, whose response could otherwise arrive last.
 */
export async function load(part, build) {
  loads.get(part)?.abort();
  loads.set(part, new AbortController());
  const { signal } = loads.get(part);
  const status = el("p.soft.loading", { role: "status" }, "Loading…");
  if (part.contains(document.activeElement)) focus(part); // the focused control is about to be removed
  fill(part, status);
  try {
    const content = await build({ signal, progress: (text) => fill(status, text) });
    if (!signal.aborted) fill(part, content);
  } catch (error) {
    if (error.name !== "AbortError" && !signal.aborted)
      fill(
        part,
        explain(error),
        button("Try again", () => load(part, build)),
      );
  }
}

/** Returns a new part, and starts to load it. */
export function loaded(build) {
  const part = el("div.stack");
  load(part, build);
  return part;
}

/** Returns a part that shows one page of a list. `fetchPage(position)` returns { items, next }, and `render(items)` shows those. */
export function paged(fetchPage, render, [backward, forward] = ["Previous", "Next"]) {
  const part = el("div.stack");
  const show = (positions) =>
    load(part, async () => {
      const { items, next } = await fetchPage(positions.at(-1));
      const isFirst = positions.length === 1;
      return [
        isFirst || items.length > 0 ? render(items) : el("p.soft", "There are no more."),
        (next || !isFirst) &&
          el(
            "div.buttons",
            !isFirst && button(backward, () => show(positions.slice(0, -1))),
            next && button(forward, () => show([...positions, next])),
            el("span.soft", `Page ${positions.length}`),
          ),
      ];
    });
  show([undefined]);
  return part;
}
