// SPDX-License-Identifier: Apache-2.0
//
// Lets an officer list what is fit for a person to see. No type of record is included until it is chosen, so an oversight
// withholds something, and discloses nothing.
import { encodedMemberOf } from "../archive/fhir.js";
import { labelOf, labelsOf, valueOf } from "../archive/fields.js";
import { button, disclosure, el, name, someNames } from "../core/dom.js";
import { count } from "../core/format.js";

const EXAMPLE_CHARACTERS = 100;

const EXAMPLE_CONTEXT = {
  resolve: () => undefined,
  pathOf: (object) => encodedMemberOf(object) && "a document",
  linkTo: (resource) => resource?.resourceType && labelOf(String(resource.resourceType)),
  omit: () => {},
};

const checkbox = (checked = false) => el("input", { type: "checkbox", checked });
const labeled = (box, ...text) => el("label.choice", box, el("span", text));

function exampleOf(unit, field) {
  const shown = el("div", [valueOf(unit.valuesOf(field)[0], { ...EXAMPLE_CONTEXT, isFhir: unit.isFhir })]);
  const text =
    [...shown.querySelectorAll("dd:not(:has(dd))")].map((dd) => dd.textContent).join(", ") || shown.textContent;
  return text.length > EXAMPLE_CHARACTERS ? `${text.slice(0, EXAMPLE_CHARACTERS)}…` : text;
}

/** Shows where the records of a type are. Its label alone does not show that some are in a folder such as safeguarding/. */
function foldersOf(keys, subject) {
  const folders = new Set(keys.map((key) => key.slice(subject.length).replace(/\/[^/]*$/, "/")));
  return el("div.soft", someNames([...folders]));
}

function typeChoice({ type, keys, holderKeys, fields }, label, subject) {
  const box = checkbox();
  const fieldBoxes = new Map([...fields.keys()].sort().map((field) => [field, checkbox(true)]));
  const labels = labelsOf([...fields.keys()]);
  const fieldList = () =>
    [...fieldBoxes].map(([field, fieldBox]) =>
      labeled(fieldBox, name(labels.get(field)), " ", el("span.soft", name(exampleOf(fields.get(field), field)))),
    );
  const amounts = [
    keys.size > 0 && count(keys.size, "record"),
    holderKeys.size > 0 && `within ${count(holderKeys.size, "record")}`,
  ];
  return {
    type,
    box,
    chosenFields: () => new Set([...fieldBoxes].filter(([, { checked }]) => checked).map(([field]) => field)),
    element: el(
      "div",
      labeled(box, name(label), ` (${amounts.filter(Boolean).join(", and ")})`),
      el(
        "div",
        foldersOf([...keys, ...holderKeys], subject),
        fields.size > 0 && disclosure(["Fields of ", name(label)], fieldList),
      ),
    ),
  };
}

/** Returns the `content` of the form for the PersonExport `data`, and a function that returns its current `choice`.
 * `onChange` is called whenever that changes. */
export function disclosureForm(data, onChange) {
  const labels = labelsOf(data.types.map(({ type }) => type));
  const types = data.types.map((entry) => typeChoice(entry, labels.get(entry.type), data.subject));
  const staff = checkbox();
  const purposes = checkbox();
  const includeAll = () => {
    for (const box of [staff, purposes, ...types.map(({ box }) => box)]) box.checked = true;
    onChange();
  };
  return {
    content: el(
      "div.stack",
      { change: onChange },
      el(
        "p",
        "The archive has only what you choose here. Open a type to withhold some of its fields. Other records, free text, " +
          "documents, and the names of records can repeat what you withhold. Records can also name staff themselves.",
      ),
      el("div.buttons", button("Choose everything", includeAll)),
      types.map(({ element }) => element),
      labeled(staff, "Who has written and accessed the records"),
      labeled(purposes, "The purposes that they have stated"),
    ),
    choice: () => ({
      fields: new Map(types.filter(({ box }) => box.checked).map(({ type, chosenFields }) => [type, chosenFields()])),
      staff: staff.checked,
      purposes: purposes.checked,
    }),
  };
}
