// SPDX-License-Identifier: Apache-2.0
//
// Lists what the withheld units and fields are about, so that the finished archive can be searched for it.
//
// A topic is any text in them, except for what FHIR addresses to software. A needless topic costs the officer a moment, and a missing
// one can disclose a diagnosis. Documents and narratives yield none, because nothing marks which of their words matter.
import { isObject, isResource, isText, mainConceptOf } from "./fhir.js";

// Most resources have the same values in these members, or the values are not words.
const TECHNICAL_MEMBERS = new Set([
  ...["id", "meta", "system", "version", "url", "fullUrl", "request", "reference", "subject", "patient"],
  ...["status", "intent", "use", "unit", "currency", "contentType", "language", "data", "div", "valueBase64Binary"],
]);
const DATE_OR_NUMBER = /^(\d{4}-\d\d(-\d\d(T.*)?)?|-?\d{1,4}(\.\d+)?)$/;

/** A letter has "Epilepsy" where SNOMED CT has "Epilepsy (disorder)". */
const withoutTag = (name) => name.replace(/ \([a-z /]+\)$/, "");

/** Returns a list of spellings for each topic in `value`. The first is its name. Nested resources are units of their own. */
function topicsIn(value, isFhir) {
  if (JSON.isRawJSON?.(value)) return [[value.rawJSON]];
  if (isText(value)) return value.split(/\n|(?<=\p{L}{4}[.!?;]) /u).map((text) => [text, withoutTag(text)]);
  if (!isObject(value) || isResource(value)) return [];
  if (!isFhir) return Object.values(value).flatMap((child) => topicsIn(child, false));
  const { code, display, ...others } = value;
  // A code without a digit is a word such as "active". Another record can have a code under another name, or without any.
  const codes = isText(code) && /\d/.test(code) ? [code] : [];
  const spellings = isText(display) ? [display, withoutTag(display), ...codes] : codes;
  const children = Object.entries(others).filter(([member]) => !TECHNICAL_MEMBERS.has(member));
  return [
    ...(spellings.length > 0 ? [spellings] : []),
    ...[isObject(code) && code, ...children.map(([, child]) => child)].flatMap((child) => topicsIn(child, true)),
  ];
}

/** The dates and amounts of a withheld record are in many others, and do not reveal it. */
function topicsOfUnit(unit) {
  const fields = [...unit.fields.keys()].filter((field) => !(unit.isFhir && TECHNICAL_MEMBERS.has(field)));
  const values = fields.flatMap((field) => unit.valuesOf(field));
  return topicsIn(values, unit.isFhir).filter(([name]) => !DATE_OR_NUMBER.test(name));
}

/** Returns { name, spellings, type, field } for each topic of what `selection` withholds from `versions`. The most revealing come
 * first: the values of withheld fields, and what each withheld resource is about. */
export function withheldTopics(versions, selection) {
  const [first, others] = [[], []];
  const add = (list, topics, type, field) => topics.forEach((spellings) => list.push({ spellings, type, field }));
  for (const unit of versions.filter(({ document }) => !document).flatMap(({ units }) => units)) {
    if (!selection.fields.has(unit)) {
      if (unit.isFhir) add(first, topicsIn(mainConceptOf(unit.object), true), unit.type);
      add(others, topicsOfUnit(unit), unit.type);
      continue;
    }
    for (const field of unit.fields.keys())
      if (!selection.has(unit, field) && !(unit.isFhir && field === "data"))
        add(first, topicsIn(unit.valuesOf(field), unit.isFhir), unit.type, field);
  }
  const topics = new Map();
  for (const { spellings, ...source } of [...first, ...others]) {
    const [name] = spellings;
    if (!topics.has(name)) topics.set(name, { name, spellings: new Set(), ...source });
    for (const spelling of spellings) topics.get(name).spellings.add(spelling);
  }
  return [...topics.values()];
}
