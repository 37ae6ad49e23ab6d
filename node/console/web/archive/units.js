// SPDX-License-Identifier: Apache-2.0
//
// Divides the versions of an export into units, among which an officer chooses. One record can have many FHIR resources, as a Bundle
// does, and a choice of whole records would disclose types that the officer has never seen.
//
// The value of a version is a unit, and so is each resource within it, at any depth. A unit has one type, and each of its members
// belongs to one field. A value that cannot be divided without loss has the one field CONTENTS.
import { groupBy } from "../core/format.js";
import { isResource, ownObjectsIn } from "./fhir.js";

export const CONTENTS = "contents";

const DEPTH_MAX = 100; // other files walk a value by recursion

/** Returns the number of members in the JSON `text`, and the depth of its nesting. */
function measure(text) {
  let [members, depth, deepest] = [0, 0, 0];
  for (const [token] of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]:]/g)) {
    if (token === ":") members++;
    else if (token === "{" || token === "[") deepest = Math.max(deepest, ++depth);
    else if (token === "}" || token === "]") depth--;
  }
  return { members, deepest };
}

/** Returns the JSON object in `value`, or null. Its numbers keep their digits, because a dose of 1.50 is not 1.5. */
export function parseObject(value) {
  const text = value.replace(/^\ufeff/, ""); // .NET writes a byte order mark by default
  if (!JSON.rawJSON || !/^\s*\{/.test(text)) return null;
  let parsedMembers = -1; // the last call is for the whole value
  try {
    const object = JSON.parse(text, function (_, value, { source }) {
      if (!Array.isArray(this)) parsedMembers++;
      return typeof value === "number" ? JSON.rawJSON(source) : value;
    });
    const { members, deepest } = measure(text);
    // Of two members with one name, the parser keeps only the last.
    return members === parsedMembers && deepest <= DEPTH_MAX ? object : null;
  } catch {
    return null; // it is malformed, or nested too deeply
  }
}

class Unit {
  /** `object` has the members. A nested resource has a `holder`: the { unit, field } that it is in. */
  constructor(object, holder) {
    this.object = object;
    this.holder = holder;
    this.isFhir = isResource(object);
    this.type = this.isFhir ? object.resourceType : undefined;
    const members = Object.keys(object).filter((member) => !this.statesType(member));
    /** Maps each field to the names of its members. */
    this.fields = groupBy(members, (member) => this.fieldOf(member));
  }

  /** The type is not a field. Without it, other software could not read the resource. */
  statesType(member) {
    return this.isFhir && member === "resourceType";
  }

  /** FHIR stores the extensions of `birthDate`, such as the time of birth, in `_birthDate`. */
  fieldOf(member) {
    return this.isFhir ? member.replace(/^_/, "") : member;
  }

  valuesOf(field) {
    return this.fields.get(field).map((member) => this.object[member]);
  }
}

/** Returns the unit for `object`, and those within it. A holder precedes its units. */
export function unitsOf(object, holder) {
  const unit = new Unit(object, holder);
  const nested = (field) =>
    [...ownObjectsIn(unit.valuesOf(field))]
      .flatMap((parent) => Object.values(parent).filter(isResource))
      .flatMap((resource) => unitsOf(resource, { unit, field }));
  return [unit, ...[...unit.fields.keys()].flatMap(nested)];
}

/** Returns the types of the resources that an undivided text seems to have, as an array or malformed JSON can. */
const typesInText = ({ text = "" }) => [...text.matchAll(/"resourceType"\s*:\s*"(\w+)"/g)].map((match) => match[1]);

/**
 * Gives a type to each value that states none: that of another version, or else a type of resource that its key names, or else the
 * first part of its key. Each version also gets:
 *
 * - `type`, that of its value;
 * - `keyTypes`, the types that its key names, and that an officer therefore expects to cover it;
 * - `undividedTypes`, the types whose fields it may have, if it could not be divided.
 */
export function assignTypes(versions, subject) {
  const partsOf = (key) => key.slice(subject.length).split("/");
  const stated = new Set(versions.flatMap(({ units }) => units.filter(({ isFhir }) => isFhir).map(({ type }) => type)));
  for (const [key, ofKey] of groupBy(versions, (version) => version.key)) {
    const fallback =
      ofKey.find(({ units }) => units[0].isFhir)?.units[0].type ??
      partsOf(key).findLast((part) => stated.has(part)) ??
      partsOf(key)[0];
    for (const version of ofKey) version.type = version.units[0].type ??= fallback;
  }
  const all = new Set([...stated, ...versions.map(({ type }) => type)]);
  for (const version of versions) {
    version.keyTypes = partsOf(version.key).filter((part) => all.has(part));
    // A scan does not have the fields of the JSON that describes it, but a blob among resources can be a resource.
    const isScan = version.line.type === "blob" && !stated.has(version.type);
    const isUndivided = version.document !== undefined || version.text !== undefined;
    version.undividedTypes = isUndivided && !isScan ? [...new Set([version.type, ...typesInText(version)])] : [];
  }
}

/** Returns { type, keys, holderKeys, fields } for each type. `keys` are its records, and `holderKeys` those that have it within.
 * `fields` maps each name to a unit that has it. */
export function typesOf(versions) {
  const types = new Map();
  const entryOf = (type) =>
    types.get(type) ?? types.set(type, { type, keys: new Set(), holderKeys: new Set(), fields: new Map() }).get(type);
  for (const version of versions) {
    for (const unit of version.units) {
      const { keys, holderKeys, fields } = entryOf(unit.type);
      (unit.holder ? holderKeys : keys).add(version.key);
      for (const field of unit.fields.keys()) if (!fields.has(field)) fields.set(field, unit);
    }
    for (const type of version.undividedTypes) if (type !== version.type) entryOf(type).holderKeys.add(version.key);
  }
  return [...types.values()].sort((a, b) => a.type.localeCompare(b.type));
}
