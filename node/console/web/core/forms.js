// SPDX-License-Identifier: Apache-2.0
//
// Builds forms and dialogs. Their fields have neither autocompletion nor spell checking, with which a browser would store what
// was typed, or send it to its vendor.
import { button, el, fill } from "./dom.js";
import { UserError, explain } from "./errors.js";
import { DAY_MS } from "./format.js";

let lastId = 0;

/** A labeled input, or a select if there are `choices` of [value, label]. `maxBytes` limits its UTF-8. The rest are attributes. */
export function field(label, name, { hint, choices, maxBytes = 255, ...attributes } = {}) {
  const id = `field-${++lastId}`;
  const common = { id, name, autocomplete: "off", "aria-describedby": hint && `${id}-hint`, ...attributes };
  const input = ({ target }) =>
    target.setCustomValidity(
      new TextEncoder().encode(target.value).length > maxBytes
        ? "This is too long. Shorten it."
        : target.required && !target.value.trim()
          ? "Fill in this field."
          : "",
    );
  return el(
    "div",
    el("label", { for: id }, label),
    hint && el("p.soft", { id: `${id}-hint` }, hint),
    choices
      ? el(
          "select",
          common,
          choices.map(([value, text]) => el("option", { value }, text)),
        )
      : el("input", { spellcheck: "false", autocapitalize: "off", input, ...common }),
  );
}

export const PERMANENT_HINT =
  "The audit log keeps this even after an erasure, so leave out names and personal details.";

export const reasonField = () => field("Reason", "reason", { required: true, maxBytes: 512, hint: PERMANENT_HINT });

export const periodFields = () => [
  field("From", "from", { type: "date", min: "1970-01-02" }),
  field("To", "to", { type: "date", min: "1970-01-02" }),
];

/** Returns since_ms and until_ms for the values of periodFields. Both days are included, and a period that is not over has no end. */
export function periodOf({ from, to }) {
  if (from && to && from > to) throw new UserError("The period ends before it begins. Correct the dates.");
  const untilMs = Date.parse(to) + DAY_MS - 1;
  return { since_ms: from ? Date.parse(from) : 0, until_ms: untilMs < Date.now() ? untilMs : 0 };
}

export const submitButton = (label, style = "primary") => el(`button.${style}`, label);

/** A form with the class `layout`. `onSubmit` gets its trimmed values by their names. */
export function form(layout, onSubmit, ...children) {
  const submit = (event) => {
    event.preventDefault();
    onSubmit(Object.fromEntries([...new FormData(event.target)].map(([key, value]) => [key, value.trim()])));
  };
  return el(`form.${layout}`, { autocomplete: "off", submit }, children);
}

/** Shows a modal dialog, and returns it. It is removed when it closes. */
export function openDialog(title, ...children) {
  const dialog = el(
    "dialog.stack",
    { "aria-label": title, close: () => dialog.remove() },
    el("h2", { tabindex: -1, autofocus: true }, title),
    children,
  );
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/** Has the user review a change. `perform` gets the values of the fields in `content`. If it fails, the dialog keeps them. */
export function confirmChange({ title, content, action, style, perform }) {
  const status = el("div", { "aria-live": "polite" });
  let isBusy = false;
  const submit = async (values) => {
    if (isBusy) return;
    isBusy = true;
    fill(status, el("p.soft.loading", "Waiting for the cluster…"));
    try {
      await perform(values);
      dialog.close();
    } catch (error) {
      // Back or a second Escape closes the dialog in any case, and the failure must still be seen.
      if (error.name !== "AbortError")
        fill(dialog.isConnected ? status : document.getElementById("announcement"), explain(error));
    }
    isBusy = false;
  };
  // Closing the dialog would not stop a change that has been sent, although it would appear to.
  const dialog = openDialog(
    title,
    form(
      "stack",
      submit,
      content,
      status,
      el(
        "div.buttons",
        submitButton(action, style),
        button("Cancel", () => isBusy || dialog.close()),
      ),
    ),
  );
  dialog.addEventListener("cancel", (event) => isBusy && event.preventDefault());
}
