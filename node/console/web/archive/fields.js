// SPDX-License-Identifier: Apache-2.0
//
// Shows a JSON value as labeled fields. Within a FHIR resource, the common data types become a phrase.
import { el } from "../core/dom.js";
import { isAttachment, isObject, isText, phraseOf, timeText } from "./fhir.js";

const DEPTH_MAX = 12;
const FHIR_CHOICE =
  /^(value|onset|abatement|effective|performed|occurrence|deceased|medication)(DateTime|Quantity|CodeableConcept|Coding|Period|String|Boolean|Integer|Decimal|Code|Reference)$/;

/** Turns "birthDate" and "birth_date" into "Birth date". A sign at the end stays, as in "HER2-". */
export function labelOf(name) {
  const words = name
    .replace(FHIR_CHOICE, "$1")
    .replace(/([a-z\d])([A-Z])(?=[a-z])/g, (_, before, capital) => `${before} ${capital.toLowerCase()}`)
    .replace(/(?<=[a-z])[_-](?=[a-z])/gi, " ")
    .trim();
  return words ? words[0].toUpperCase() + words.slice(1) : "(No name)";
}

/** Returns a Map from each of `names` to a label that no other one has. */
export function labelsOf(names) {
  const labels = names.map(labelOf);
  const counts = new Map();
  for (const label of labels) counts.set(label, (counts.get(label) ?? 0) + 1);
  return new Map(names.map((name, i) => [name, counts.get(labels[i]) > 1 ? `${labels[i]} (${name})` : labels[i]]));
}

/** Null is not "none": that would deny an allergy that was never checked. */
function scalarText(value) {
  if (JSON.isRawJSON?.(value)) return value.rawJSON;
  if (isText(value)) return timeText(value);
  return value === null ? "(No value)" : value ? "Yes" : "No";
}

/** `fhir` is absent outside a FHIR resource. It has `resolve` for phraseOf, and `pathOf(object)`, which returns the file of an
 * attachment or a narrative, if that has one. */
export function valueOf(value, fhir, depth = 0) {
  if (value instanceof Node) return value;
  if (!isObject(value)) return scalarText(value);
  if (depth > DEPTH_MAX) return JSON.stringify(value);
  if (Object.keys(value).length === 0) return "(Empty)";
  if (Array.isArray(value)) return value.map((item) => el("div.item", [valueOf(item, fhir, depth + 1)]));
  const phrase = fhir && phraseOf(value, fhir.resolve);
  if (phrase) return phrase;
  const path = fhir?.pathOf(value);
  const link = path && el("a", { href: path }, path);
  const fields = fieldsOf(
    Object.entries(link ? { ...value, [isAttachment(value) ? "data" : "div"]: link } : value),
    fhir,
    depth + 1,
  );
  // Deeper levels share a line, so only the brackets show to which of them a field belongs.
  return depth > 1 ? ["(", fields, ")"] : fields;
}

/** Returns a description list of the pairs of [name, value] in `entries`. */
export function fieldsOf(entries, fhir, depth = 0) {
  const labels = labelsOf(entries.map(([name]) => name));
  return el(
    "dl",
    entries.map(([name, value]) => el("div", el("dt", labels.get(name)), el("dd", [valueOf(value, fhir, depth)]))),
  );
}
