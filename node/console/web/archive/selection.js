// SPDX-License-Identifier: Apache-2.0
//
// Decides which units and fields of an export its person gets (decision 0408). The steps are:
//
// 1. Include the chosen fields of each unit whose type is chosen, unless its key or its holder is withheld.
// 2. Withhold an undivided value that may have a field that is not chosen.
// 3. Withhold each copy of a withheld document.
// 4. Withhold the narratives of each version that has lost anything, because a narrative can repeat any part of its record.
//
// Nothing is included unless its type and its field are chosen. Whatever is chosen but not included is in `removals`, which the
// officer sees before the download.
import { documentsOf, findCopies } from "./copies.js";
import { isNarrative, ownObjectsIn } from "./fhir.js";
import { CONTENTS } from "./units.js";

/** A version that waits for a purge may be about another person. If a key has no others, its deletion is about that person too. */
function findMisfiled(versions) {
  const pendingKeys = new Set(versions.filter(({ line }) => line.purge_pending).map(({ key }) => key));
  const ownKeys = new Set(versions.filter(({ line }) => !line.purge_pending && !line.deleted).map(({ key }) => key));
  return new Set(versions.filter(({ line, key }) => line.purge_pending || (pendingKeys.has(key) && !ownKeys.has(key))));
}

export class Selection {
  /** Maps each included unit to the Set of its included fields. */
  fields = new Map();
  /** The narratives and attachments that are withheld from included fields. */
  repetitions = new Set();
  /** Each has the `key` and the `type` of a unit, a `reason`, and the type that is its `cause`, if one is. */
  removals = [];
  /** The types that are chosen with all their fields. */
  completeTypes = new Set();

  /** `chosen` maps each chosen type to the Set of its chosen fields. */
  static async of(data, chosen) {
    const selection = new Selection();
    const misfiled = findMisfiled(data.versions);
    for (const version of data.versions) selection.#include(version, chosen, misfiled.has(version));
    selection.#withholdUndivided(data, chosen);
    await selection.#withholdCopies(data.versions);
    for (const version of data.versions) selection.#withholdNarratives(version);
    return selection;
  }

  has(unit, field) {
    return this.fields.get(unit)?.has(field) ?? false;
  }

  /** Returns the numbers of `fields` and of nested `resources` that an included version lacks. A repetition counts as a field. */
  countWithheld(version) {
    const counts = { fields: 0, resources: 0 };
    for (const unit of version.units) {
      if (!this.fields.has(unit)) {
        counts.resources++;
        continue;
      }
      for (const field of unit.fields.keys())
        counts.fields += this.has(unit, field)
          ? [...ownObjectsIn(unit.valuesOf(field))].filter((object) => this.repetitions.has(object)).length
          : 1;
    }
    return counts;
  }

  isWhole(version) {
    const { fields, resources } = this.countWithheld(version);
    return fields + resources === 0;
  }

  #include({ key, keyTypes, units }, chosen, isMisfiled) {
    const keyType = keyTypes.find((type) => !chosen.has(type));
    for (const unit of units.filter(({ type }) => chosen.has(type))) {
      const { type, holder } = unit;
      if (isMisfiled) this.removals.push({ key, type, reason: "misfiled" });
      else if (holder && !this.has(holder.unit, holder.field))
        this.removals.push({ key, type, reason: "holder", cause: holder.unit.type });
      else if (keyType !== undefined) this.removals.push({ key, type, reason: "key", cause: keyType });
      else this.fields.set(unit, new Set([...unit.fields.keys()].filter((field) => chosen.get(type).has(field))));
    }
  }

  #withholdUndivided(data, chosen) {
    const isComplete = ({ type, fields }) =>
      chosen.has(type) && [...fields.keys()].every((field) => field === CONTENTS || chosen.get(type).has(field));
    this.completeTypes = new Set(data.types.filter(isComplete).map(({ type }) => type));
    for (const { key, type, units, undividedTypes } of data.versions) {
      const cause = undividedTypes.find((type) => !this.completeTypes.has(type));
      if (cause !== undefined && this.fields.get(units[0])?.delete(CONTENTS))
        this.removals.push({ key, type, reason: "undivided", cause });
    }
  }

  async #withholdCopies(versions) {
    const documents = versions.flatMap(documentsOf);
    const included = documents.filter(({ unit, field }) => this.has(unit, field));
    const withheld = documents.filter(({ unit, field }) => !this.has(unit, field));
    for (const [{ key, unit, field, object }, original] of await findCopies(included, withheld)) {
      if (object === unit.object) this.fields.get(unit).delete(field);
      else this.repetitions.add(object);
      this.removals.push({ key, type: unit.type, reason: "copy", cause: original.unit.type });
    }
  }

  #withholdNarratives(version) {
    if (this.isWhole(version)) return;
    for (const unit of version.units.filter(({ isFhir }) => isFhir)) {
      const values = [...(this.fields.get(unit) ?? [])].flatMap((field) => unit.valuesOf(field));
      for (const narrative of [...ownObjectsIn(values)].filter(isNarrative)) {
        this.repetitions.add(narrative);
        this.removals.push({ key: version.key, type: unit.type, reason: "narrative" });
      }
    }
  }
}
