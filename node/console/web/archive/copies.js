// SPDX-License-Identifier: Apache-2.0
//
// Finds the documents that are copies of others. FHIR servers store one note in two resources, for example.
import { groupBy } from "../core/format.js";
import { attachmentOf, encodedMemberOf, ownObjectsIn } from "./fhir.js";
import { CONTENTS } from "./units.js";

/** Returns { key, unit, field, object, parts } for each document of `version`. `object` is its attachment, or else that of the unit. */
export function documentsOf({ key, units, document }) {
  if (document) return [{ key, unit: units[0], field: CONTENTS, object: units[0].object, parts: document.parts }];
  const inUnit = (unit) =>
    [...unit.fields.keys()].flatMap((field) =>
      [unit.object, ...ownObjectsIn(unit.valuesOf(field))]
        .filter((object) => object !== unit.object || field === encodedMemberOf(object)) // a Binary is an attachment itself
        .flatMap((object) => {
          const attachment = attachmentOf(object);
          return attachment ? [{ key, unit, field, object, parts: [attachment.bytes] }] : [];
        }),
    );
  return units.filter(({ isFhir }) => isFhir).flatMap(inUnit);
}

const sizeOf = ({ parts }) => parts.reduce((total, part) => total + (part.size ?? part.length), 0);

const digestOf = async ({ parts }) =>
  new Uint8Array(await crypto.subtle.digest("SHA-256", await new Blob(parts).arrayBuffer())).join();

/** Returns a pair of [copy, original] for each of `documents` that has the bytes of one of `originals`. */
export async function findCopies(documents, originals) {
  const originalsBySize = groupBy(originals, sizeOf); // so that few must be read
  const pairs = [];
  for (const [size, candidates] of groupBy(documents, sizeOf)) {
    if (!originalsBySize.has(size)) continue;
    const byDigest = new Map();
    for (const original of originalsBySize.get(size)) byDigest.set(await digestOf(original), original);
    for (const candidate of candidates) {
      const original = byDigest.get(await digestOf(candidate));
      if (original) pairs.push([candidate, original]);
    }
  }
  return pairs;
}
