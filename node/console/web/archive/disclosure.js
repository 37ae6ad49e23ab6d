// SPDX-License-Identifier: Apache-2.0
//
// Reduces an export to the lines and documents that its person may see (decision 0408). The archive is built only from the result.
//
// Everything here copies what a list names. So a field that a later release adds to the export, or a field or a type of resource that
// an application adds to its records, is withheld until it is listed.
import { actorOf, discloseAccesses } from "./accesses.js";
import { Documents } from "./documents.js";
import { hasOnly, isObject } from "./fhir.js";
import { textOf } from "./person_export.js";
import { CONTENTS } from "./units.js";

/** Whether `value` is an entry of a Bundle. Any other wrapper of a resource has data that the officer has chosen. */
const isEntry = (value) =>
  hasOnly(value, ["id", "extension", "link", "fullUrl", "resource", "search", "request", "response"]);

/** Returns a copy of the JSON object of `version`, with only what `selection` includes. */
function selectedJson(version, selection) {
  const units = new Map(version.units.map((unit) => [unit.object, unit]));
  const copyMembers = (entries) =>
    entries.map(([member, value]) => [member, copy(value)]).filter(([, value]) => value !== undefined);
  const copyUnit = (unit) => {
    const isIncluded = ([member]) => unit.statesType(member) || selection.has(unit, unit.fieldOf(member));
    return Object.fromEntries(copyMembers(Object.entries(unit.object).filter(isIncluded)));
  };
  /** Returns undefined if all of `value` is withheld. */
  function copy(value) {
    if (!isObject(value)) return value;
    if (units.has(value)) return selection.fields.has(units.get(value)) ? copyUnit(units.get(value)) : undefined;
    if (selection.repetitions.has(value)) return undefined;
    // The rest of a Bundle's entry has the type and the ID of its resource.
    const resource = isEntry(value) && units.get(value.resource);
    if (resource && !selection.fields.has(resource)) return undefined;
    const members = copyMembers(Object.entries(value));
    // An empty list would state that the person has no such thing.
    if (members.length === 0 && Object.keys(value).length > 0) return undefined;
    return Array.isArray(value) ? members.map(([, item]) => item) : Object.fromEntries(members);
  }
  return copyUnit(version.units[0]);
}

function discloseVersion(version, selection, choice, documents) {
  const { line, key, type, units, document, text } = version;
  const result = { type: "record", record_type: type, key, revision: line.mod_revision };
  if (line.type === "unreadable") return { ...result, unreadable: true };
  const withheld = selection.countWithheld(version);
  Object.assign(result, { time: line.time, current: Boolean(line.current), deleted: Boolean(line.deleted) });
  Object.assign(result, actorOf(line, textOf(line, "author"), choice));
  Object.assign(result, { withheld_fields: withheld.fields, withheld_resources: withheld.resources });
  if (version.isObject) {
    result.json = selectedJson(version, selection);
    documents.addEmbedded(key, result.json);
  } else if (selection.has(units[0], CONTENTS)) {
    const { mediaType, parts } = document ?? {};
    Object.assign(result, document ? { file: documents.add(key, mediaType, parts), media_type: mediaType } : { text });
  }
  return result;
}

/**
 * Returns { versions, accesses, documents, withheldRecords, withheldAccesses } for a Selection of the PersonExport `data`. The first
 * two are the lines of the data file. `choice` has the flags `staff` and `purposes`.
 */
export function disclose(data, selection, choice) {
  const documents = new Documents();
  const isShown = ({ units }) => selection.fields.has(units[0]);
  const withheld = data.versions.filter((version) => !isShown(version));
  // The purpose of a transaction can be about any of its writes.
  const withheldRevisions = new Set(withheld.map(({ line }) => line.mod_revision));
  for (const { line, keys } of data.accesses)
    if (line.has_other_keys && keys.some(({ use }) => use === "put" || use === "delete"))
      withheldRevisions.add(line.revision);
  const versions = data.versions.filter(isShown).map((version) => {
    const purposes = choice.purposes && !withheldRevisions.has(version.line.mod_revision);
    return discloseVersion(version, selection, { ...choice, purposes }, documents);
  });
  const shownKeys = new Set(versions.map(({ key }) => key));
  const withheldKeys = [...new Set(withheld.map(({ key }) => key))];
  const accesses = discloseAccesses(data, [...shownKeys], withheldKeys, choice);
  return {
    versions,
    accesses,
    documents,
    withheldRecords: withheldKeys.filter((key) => !shownKeys.has(key)).length,
    withheldAccesses: data.accesses.length - accesses.length,
  };
}
