// SPDX-License-Identifier: Apache-2.0
//
// Shows a JSON value as labeled fields. Within a FHIR resource, the common data types become a phrase.
//
// Each string and number is shown, is linked as a file, or is passed to the caller's `omit`. Otherwise an officer who has read the
// summary would hand over data without having seen it.
import { el } from "../core/dom.js";
import {
  encodedMemberOf,
  hasOnly,
  isNarrative,
  isObject,
  isResource,
  isText,
  objectsIn,
  phraseOf,
  timeText,
} from "./fhir.js";
import { attributesOf, plainTextOf } from "./markup.js";

// The name of a FHIR field that allows several data types ends with the one that it has. Some of those also end other names.
const FHIR_TYPE = /(?<=[a-z])(Boolean|CodeableConcept|DateTime|Decimal|Integer|PositiveInt|String|UnsignedInt)$/;
const FHIR_CHOICE =
  /^(value|onset|abatement|effective|performed|occurrence|medication|serviced|diagnosis|procedure|item)(Quantity|Coding|Period|Code|Reference|Address|Attachment|Date|Range|Ratio)$/;

/** Turns "birthDate" and "birth_date" into "Birth date". A sign at the end stays, as in "HER2-". */
export function labelOf(name) {
  const words = name
    .replace(FHIR_CHOICE, "$1")
    .replace(FHIR_TYPE, "")
    .replace(/([a-z\d])([A-Z])(?=[a-z])/g, (_, before, capital) => `${before} ${capital.toLowerCase()}`)
    .replace(/(?<=[a-z])[_-](?=[a-z])/gi, " ")
    .trim();
  return words ? words[0].toUpperCase() + words.slice(1) : "(No name)";
}

/** Returns a Map from each of `names` to a label that no other one has. */
export function labelsOf(names, label = labelOf) {
  const labels = names.map((name) => label(name));
  const counts = new Map();
  for (const label of labels) counts.set(label, (counts.get(label) ?? 0) + 1);
  return new Map(names.map((name, i) => [name, counts.get(labels[i]) > 1 ? `${labels[i]} (${name})` : labels[i]]));
}

const fhirLabelOf = (name) => (name[0] === "_" ? `${labelOf(name.slice(1))}, details` : labelOf(name));

/** Null is not "none": that would deny an allergy that was never checked. */
function scalarText(value) {
  if (JSON.isRawJSON?.(value)) return value.rawJSON;
  if (isText(value)) return timeText(value);
  return value === null ? "(No value)" : value ? "Yes" : "No";
}

/** Omits the strings and numbers in `value` that the text `shown` lacks. */
function omitRest(value, shown, context) {
  const scalars = [...objectsIn([value])].flatMap(Object.values).filter((v) => isText(v) || JSON.isRawJSON?.(v));
  for (const text of scalars.map(scalarText)) if (!shown.includes(text)) context.omit(text);
}

/** These identify a resource for software. A `meta` with more, such as a security label, is shown. */
const isTechnical = (name, value) =>
  name === "id" || (name === "meta" && hasOnly(value, ["profile", "versionId", "lastUpdated"]));

/** Returns the pairs of [name, value] to show for `object`, with a link in place of encoded data. */
export function entriesOf(object, context) {
  const path = context.isFhir && context.pathOf(object);
  const encoded = path && encodedMemberOf(object);
  return Object.entries(object).flatMap(([name, value]) => {
    if (name === encoded) return [[name, el("a", { href: path }, path)]];
    if (!isResource(object) || !isTechnical(name, value)) return [[name, value]];
    omitRest(value, "", context);
    return [];
  });
}

function narrativeOf(narrative, context, depth) {
  const { div, status, ...others } = narrative;
  omitRest([status, attributesOf(div)], "", context);
  const path = context.pathOf(narrative);
  return [
    plainTextOf(div),
    path && [" (with its formatting: ", el("a", { href: path }, path), ")"],
    Object.keys(others).length > 0 && valueOf(others, context, depth),
  ];
}

/** Returns a short form of `object`, if it has one. */
function shortFormOf(object, context, depth) {
  if (isResource(object)) return context.linkTo(object);
  if (!context.isFhir) return undefined;
  if (isNarrative(object)) return narrativeOf(object, context, depth);
  const { resource, ...rest } = object;
  const link = hasOnly(rest, ["fullUrl", "request", "search"]) && context.linkTo(resource); // an entry of a Bundle
  const phrase = link ? "" : phraseOf(object, context.resolve);
  if (link || phrase) omitRest(rest, phrase, context);
  return link || phrase;
}

/**
 * Returns the nodes for `value`. `context` has:
 *
 * - `isFhir`, which is true within a resource;
 * - `resolve(reference)`, as for phraseOf;
 * - `pathOf(object)`, which returns the file of an attachment or a narrative, if that has one;
 * - `linkTo(resource)`, which returns a link if the resource is shown elsewhere;
 * - `omit(text)`, which gets each code or identifier that the nodes lack.
 */
export function valueOf(value, context, depth = 0) {
  if (value instanceof Node) return value;
  if (!isObject(value)) return scalarText(value);
  if (Object.keys(value).length === 0) return "(Empty)";
  if (Array.isArray(value)) return value.map((item) => el("div.item", [valueOf(item, context, depth + 1)]));
  const shortForm = shortFormOf(value, context, depth);
  if (shortForm) return shortForm;
  const inner = isResource(value) ? { ...context, isFhir: true } : context;
  const fields = fieldsOf(entriesOf(value, inner), inner, depth + 1);
  // Deeper levels share a line, so only the brackets show to which of them a field belongs.
  return depth > 1 ? ["(", fields, ")"] : fields;
}

/** Returns a description list of the pairs of [name, value] in `entries`. */
export function fieldsOf(entries, context, depth = 0) {
  const names = entries.map(([name]) => name);
  const labels = labelsOf(names, context.isFhir ? fhirLabelOf : labelOf);
  return el(
    "dl",
    entries.map(([name, value]) => el("div", el("dt", labels.get(name)), el("dd", [valueOf(value, context, depth)]))),
  );
}
