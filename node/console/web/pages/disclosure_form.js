// SPDX-License-Identifier: Apache-2.0
//
// Lets an officer list what is fit for a person to see. No type of record is included until it is chosen, so an oversight
// withholds something, and discloses nothing.
import { isAttachment } from "../archive/fhir.js";
import { labelOf, labelsOf, valueOf } from "../archive/fields.js";
import { button, disclosure, el, name } from "../core/dom.js";
import { count } from "../core/format.js";

const EXAMPLE_CHARACTERS = 100;

const EXAMPLE_RULES = { resolve: () => undefined, pathOf: (object) => isAttachment(object) && "a document" };

const checkbox = (checked = false) => el("input", { type: "checkbox", checked });
const labeled = (box, ...text) => el("label.choice", box, el("span", text));

function exampleOf(value) {
  if (value === null) return "A file";
  const shown = el("div", [valueOf(value, EXAMPLE_RULES)]);
  const text =
    [...shown.querySelectorAll("dd:not(:has(dd))")].map((dd) => dd.textContent).join(", ") || shown.textContent;
  return text.length > EXAMPLE_CHARACTERS ? `${text.slice(0, EXAMPLE_CHARACTERS)}…` : text;
}

function typeChoice({ type, records, fields }) {
  const box = checkbox();
  const fieldBoxes = new Map([...fields.keys()].map((field) => [field, checkbox(true)]));
  const labels = labelsOf([...fields.keys()]);
  const fieldList = () =>
    [...fieldBoxes].map(([field, fieldBox]) =>
      labeled(fieldBox, name(labels.get(field)), " ", el("span.soft", name(exampleOf(fields.get(field))))),
    );
  return {
    type,
    box,
    chosenFields: () => new Set([...fieldBoxes].filter(([, { checked }]) => checked).map(([field]) => field)),
    element: el(
      "div",
      labeled(box, name(labelOf(type)), ` (${count(records, "record")})`),
      fields.size > 0 && disclosure(["Fields of ", name(labelOf(type))], fieldList),
    ),
  };
}

/** Returns the `content` of the form for the PersonExport `data`, and a function that returns its current `choice`. */
export function disclosureForm(data) {
  const types = data.types().map(typeChoice);
  const staff = checkbox();
  const purposes = checkbox();
  const includeAll = () => [staff, purposes, ...types.map(({ box }) => box)].forEach((box) => (box.checked = true));
  return {
    content: [
      el(
        "p",
        "The archive has only what you choose here. Open a type to withhold some of its fields. Other records, free text, " +
          "documents, and the names of records can repeat what you withhold. Records can also name staff themselves.",
      ),
      el("div.buttons", button("Choose everything", includeAll)),
      types.map(({ element }) => element),
      labeled(staff, "Who has written and accessed the records"),
      labeled(purposes, "The purposes that they have stated"),
    ],
    choice: () => ({
      fields: new Map(types.filter(({ box }) => box.checked).map(({ type, chosenFields }) => [type, chosenFields()])),
      staff: staff.checked,
      purposes: purposes.checked,
    }),
  };
}
