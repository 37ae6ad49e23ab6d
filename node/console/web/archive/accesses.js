// SPDX-License-Identifier: Apache-2.0
//
// Decides what a person sees of each access. They must learn of everyone who has read a record that they get. But an access must not
// reveal a withheld record, neither by its key, nor by its purpose.
import { actionOf, textOf } from "./person_export.js";

/** The fields of an entry, or of a version, that describe who has acted. An account that signs in by itself is a member of staff too. */
export function actorOf(line, account, { staff, purposes }) {
  const endUser = textOf(line, "on_behalf_of");
  return {
    account: staff ? account : "",
    ...(staff && endUser && { on_behalf_of: endUser, end_user_verified: Boolean(line.end_user_verified) }),
    ...(purposes && textOf(line, "purpose") && { purpose: textOf(line, "purpose") }),
  };
}

/** Returns text that sorts as the bytes of `key` do, which is the order of ranges. */
const inByteOrder = (key) => String.fromCharCode(...new TextEncoder().encode(key));

class KeySet {
  #keys;
  #sorted;

  constructor(keys) {
    this.#keys = new Set(keys);
    this.#sorted = [...this.#keys].map(inByteOrder).sort();
  }

  /** Whether the set has the key of an access, or any key of its range. */
  meets({ key, range, end }) {
    if (!range) return this.#keys.has(key);
    const start = inByteOrder(key);
    let [low, high] = [0, this.#sorted.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#sorted[middle] < start) low = middle + 1;
      else high = middle;
    }
    return low < this.#sorted.length && (!end || this.#sorted[low] < inByteOrder(end));
  }
}

/** Returns the lines for the PersonExport `data`. `shownKeys` have a version in the archive, and `withheldKeys` one that it lacks. */
export function discloseAccesses(data, shownKeys, withheldKeys, choice) {
  const [shown, withheld] = [new KeySet(shownKeys), new KeySet(withheldKeys)];
  const folderOf = (key) => key.slice(data.subject.length).split("/")[0];
  const withheldFolders = new Set(withheldKeys.map(folderOf));
  // A request can find nothing, or its record can be gone. In a folder with withheld records, it may be about one like those.
  const isUnrelated = (key) => !withheld.meets(key) && !withheldFolders.has(folderOf(key.key));
  return data.accesses.flatMap(({ line, keys }) => {
    const met = keys.filter((key) => shown.meets(key));
    if (met.length === 0 && !keys.every(isUnrelated)) return [];
    // The purpose of a range across shown and withheld records, such as a whole chart, is not about one of them.
    const concernsOthers =
      line.has_other_keys || met.length < keys.length || met.some((key) => !key.range && withheld.meets(key));
    const named = met.filter((key) => !key.range).map(({ key }) => key);
    const account = textOf(line, "user") || textOf(line, "certificate");
    return {
      type: "access",
      time: line.time,
      ...actorOf(line, account, { staff: choice.staff, purposes: choice.purposes && !concernsOthers }),
      request: actionOf(line, met.length > 0 ? met : keys),
      ...(named.length > 0 && { keys: named }),
    };
  });
}
