// SPDX-License-Identifier: Apache-2.0
//
// Knows the few things about FHIR R4 (hl7.org/fhir/R4/datatypes.html) that make a resource readable. Apply it only to a record that
// states its `resourceType`: in other JSON, the same names can mean something else.
import { bytesOf } from "../core/format.js";

const CODING = ["system", "version", "code", "display", "userSelected"];
const TITLES = ["code", "medicationCodeableConcept", "vaccineCode", "type", "description", "category"];
// In the order of their relevance to a patient. "start" stands for that of a period.
const DATES = [
  ...[
    "effectiveDateTime",
    "effectivePeriod",
    "onsetDateTime",
    "performedDateTime",
    "performedPeriod",
    "occurrenceDateTime",
  ],
  ...["period", "authoredOn", "recordedDate", "date", "created", "issued"],
];

export const isText = (value) => typeof value === "string";
export const isObject = (value) => typeof value === "object" && value !== null && !JSON.isRawJSON?.(value);
export const hasOnly = (value, names) => isObject(value) && Object.keys(value).every((name) => names.includes(name));

export const isResource = (value) => isObject(value) && isText(value.resourceType);
export const isNarrative = (value) => isObject(value) && isText(value.div);

/** Returns the member of `object` that has base64, as that of an Attachment, a Binary, or a Signature does. SampledData has numbers. */
export const encodedMemberOf = (object) =>
  ["data", "valueBase64Binary"].find((member) => isText(object[member]) && !("dimensions" in object));

/** Returns the { mediaType, base64, bytes } of the document in `object`, if it has one. */
export function attachmentOf(object) {
  const member = encodedMemberOf(object);
  if (!member) return undefined;
  try {
    const mediaType = [object.contentType, object.sigFormat].find(isText);
    return { mediaType, base64: object[member], bytes: bytesOf(object[member]) };
  } catch {
    return undefined; // it is not base64, and so is shown as text
  }
}

/** Yields `value` if it is an object or an array, and all those within it. It skips each for which `isSkipped` is true. */
export function* objectsIn(value, isSkipped = () => false) {
  for (const stack = [value]; stack.length > 0;) {
    const next = stack.pop();
    if (!isObject(next) || isSkipped(next)) continue;
    yield next;
    for (const child of Object.values(next).reverse()) stack.push(child);
  }
}

/** Is like objectsIn, but skips the resources within `value`. */
export const ownObjectsIn = (value) => objectsIn(value, (object) => object !== value && isResource(object));

export const timeText = (text) =>
  text.replace(
    /^(\d{4}-\d\d-\d\d)T(\d\d:\d\d:\d\d)(\.\d+)?(Z|[+-]\d\d:\d\d)$/,
    (_, day, time, __, zone) => `${day} ${time} UTC${zone.replace(/^(Z|\+00:00)$/, "")}`,
  );

const codingText = (value) => hasOnly(value, CODING) && [value.display, value.code].find(isText);

function conceptText(value) {
  if (!hasOnly(value, ["coding", "text"]) || !Array.isArray(value.coding ?? [])) return false;
  const names = (value.coding ?? []).map(codingText);
  return names.every(isText) && [...new Set([value.text, ...names].filter(isText))].join("; ");
}

/** Returns the phrase for a data type, without its codes and systems. An object with any further field has none, so that nothing is
 * overlooked. `resolve(reference)` returns the name of another record, if it knows one. */
export function phraseOf(value, resolve) {
  if (hasOnly(value, ["value", "comparator", "unit", "system", "code"]) && JSON.isRawJSON?.(value.value))
    return [value.comparator, value.value.rawJSON, value.unit ?? value.code].filter(isText).join(" ");
  if (hasOnly(value, ["reference", "display"]) && isText(value.reference))
    return [value.display, resolve(value.reference), value.reference].find(isText);
  if (hasOnly(value, ["start", "end"]) && isText(value.start) && isText(value.end))
    return `${timeText(value.start)} to ${timeText(value.end)}`;
  // An object with only a text need not be a concept. It can be a question among others that have more fields.
  return ("coding" in value && conceptText(value)) || ("system" in value && codingText(value));
}

/** Returns the CodeableConcept that `resource` is about, if it has one. */
export const mainConceptOf = (resource) => TITLES.map((name) => [resource[name]].flat()[0]).find(conceptText);

/** Returns what `resource` is about, such as "Body Weight", or "". */
export const topicOf = (resource) => conceptText(mainConceptOf(resource)) || "";

/** Returns the day or time that `resource` is about, as it is written, or "". */
export const dateOf = (resource) => DATES.map((name) => resource[name]?.start ?? resource[name]).find(isText) ?? "";
