// SPDX-License-Identifier: Apache-2.0
//
// Reduces an export to what its person may see (decision 0408). The archive is built only from the result of this file.
//
// Everything here copies what a list names, and nothing removes what a list forbids. So a field that a later release adds to the
// export, or that an application adds to its records, is withheld until it is listed.
import { actorOf, discloseAccesses } from "./accesses.js";
import { Copies } from "./copies.js";
import { Documents } from "./documents.js";
import { isText, objectsIn, topicOf } from "./fhir.js";
import { CONTENTS, textOf } from "./person_export.js";

/** A version that waits for a purge may be about another person. If a key has no others, its deletion is about that person too. */
function findMisfiled(versions) {
  const pendingKeys = new Set(versions.filter(({ line }) => line.purge_pending).map(({ key }) => key));
  const ownKeys = new Set(versions.filter(({ line }) => !line.purge_pending && !line.deleted).map(({ key }) => key));
  return new Set(versions.filter(({ line, key }) => line.purge_pending || (pendingKeys.has(key) && !ownKeys.has(key))));
}

function discloseVersion(version, fields, choice, documents) {
  const { line, key, type } = version;
  const result = { type: "record", record_type: type, key, revision: line.mod_revision };
  if (line.type === "unreadable") return { ...result, unreadable: true };
  Object.assign(result, { time: line.time, current: Boolean(line.current), deleted: Boolean(line.deleted) });
  Object.assign(result, actorOf(line, textOf(line, "author"), choice), {
    withheld_fields: (version.fields?.size ?? 0) - fields.length,
  });
  if (version.isObject) {
    result.json = Object.fromEntries(fields);
    if (version.isFhir) documents.addEmbedded(key, result.json);
  } else if (fields.length > 0 && version.isDocument) {
    const { mediaType, parts } = version.fields.get(CONTENTS);
    Object.assign(result, { file: documents.add(key, mediaType, parts), media_type: mediaType });
  } else if (fields.length > 0) {
    result.text = version.fields.get(CONTENTS);
  }
  return result;
}

/** Returns the topics of `withheld` FHIR resources that the `lines` still have, as when an encounter names its diagnosis. */
function findMentions(withheld, lines) {
  const texts = new Set(lines.flatMap(({ json }) => [...objectsIn(json)].flatMap(Object.values).filter(isText)));
  const topics = withheld.filter(({ isFhir }) => isFhir).map(({ fields }) => topicOf(Object.fromEntries(fields)));
  return [...new Set(topics.flatMap((topic) => topic.split("; ")))].filter((topic) => topic && texts.has(topic));
}

/**
 * Returns { versions, accesses, documents, withheldRecords, withheldAccesses, mentions }. The first two are the lines of the data file.
 * `mentions` is a warning for the officer, and must not be in the archive.
 * `choice` has `fields`, a Map from each included type to the Set of its included fields, and the flags `staff` and `purposes`.
 */
export async function disclose(data, choice) {
  const documents = new Documents();
  const misfiled = findMisfiled(data.versions);
  const isShown = (version) => !misfiled.has(version) && choice.fields.has(version.type);
  const isChosen = (version, name) => isShown(version) && choice.fields.get(version.type).has(name);
  const copies = new Copies();
  for (const version of data.versions)
    for (const [name, value] of version.fields ?? [])
      if (!isChosen(version, name)) copies.addWithheld(version, name, value, misfiled.has(version));
  const withheld = data.versions.filter((version) => !isShown(version));
  // The purpose of a transaction can be about any of its writes.
  const withheldRevisions = new Set(withheld.map(({ line }) => line.mod_revision));
  const versions = [];
  for (const version of data.versions.filter(isShown)) {
    const fields = [];
    for (const [name, value] of version.fields ?? [])
      if (isChosen(version, name) && !(await copies.has(version, name, value))) fields.push([name, value]);
    const purposes = choice.purposes && !withheldRevisions.has(version.line.mod_revision);
    versions.push(discloseVersion(version, fields, { ...choice, purposes }, documents));
  }
  const shownKeys = new Set(versions.map(({ key }) => key));
  const withheldKeys = [...new Set(withheld.map(({ key }) => key))];
  const accesses = discloseAccesses(data, [...shownKeys], withheldKeys, choice);
  return {
    versions,
    accesses,
    documents,
    withheldRecords: withheldKeys.filter((key) => !shownKeys.has(key)).length,
    withheldAccesses: data.accesses.length - accesses.length,
    mentions: findMentions(withheld, versions),
  };
}
