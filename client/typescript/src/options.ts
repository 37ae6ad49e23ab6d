// SPDX-License-Identifier: Apache-2.0
//
// Rejects the options that a call would ignore (decision 0324). Without a compiler, `changes(keys, position)` would
// start the feed again and miss its erasures, and `put(key, value, { modRevision })` would write without a condition.

import { InvalidError } from "./errors.js";

/** A flag must be a boolean, because the string "false" would count as true. A value is checked where it is used. */
type Kind = "flag" | "value";

export const CLIENT = {
  endpoints: "value",
  ca: "value",
  certificate: "value",
  privateKey: "value",
  user: "value",
  password: "value",
  tokenFile: "value",
  tokenProvider: "value",
  timeoutMs: "value",
  silenceMs: "value",
  maxCalls: "value",
  onlyEndpoints: "flag",
  onCall: "value",
  onTakeover: "value",
  noFollow: "flag",
} as const;
export const ATTRIBUTION = { purpose: "value", correlationId: "value" } as const;
export const CALL = { signal: "value", timeoutMs: "value" } as const;
export const WRITE = { ...CALL, repeat: "value" } as const;
export const PUT = { ...WRITE, lease: "value" } as const;
export const DELETE = { ...WRITE, prefix: "flag" } as const;
export const READ = { ...CALL, revision: "value", at: "value", stale: "flag" } as const;
const PAGE = {
  ...CALL,
  limit: "value",
  cursor: "value",
  descending: "flag",
  keysOnly: "flag",
  pageSize: "value",
} as const;
export const LIST = { ...READ, ...PAGE, end: "value" } as const;
export const FIND = { ...PAGE, start: "value", end: "value", all: "flag", prefix: "value" } as const;
export const HISTORY = {
  ...CALL,
  prefix: "flag",
  keysOnly: "flag",
  oldestFirst: "flag",
  minRevision: "value",
  maxRevision: "value",
  since: "value",
  until: "value",
  pageSize: "value",
} as const;
export const CHANGES = { ...CALL, position: "value", afterRevision: "value", pageSize: "value" } as const;
export const FEED = { ...CHANGES, intervalMs: "value" } as const;
export const UPLOAD = { ...CALL, size: "value", mediaType: "value" } as const;
export const EXPORT = { ...CALL, accesses: "flag" } as const;

/**
 * Throws unless each defined option is in `known`, whose type makes the compiler report an option that it lacks.
 * No message quotes an unknown name, because the object may be a misplaced record.
 */
export function check<T extends object>(options: T, known: Record<keyof NoInfer<T>, Kind>): void {
  const kinds: Record<string, Kind | undefined> = known;
  const expected = () => new InvalidError(`the options must be an object with only: ${Object.keys(known).join(", ")}`);
  // Unlike typeof, this also rejects a Buffer, a Date, an array, and an AbortSignal.
  if (Object.prototype.toString.call(options) !== "[object Object]") throw expected();
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined) continue;
    if (!Object.hasOwn(kinds, name)) throw expected();
    if (kinds[name] === "flag" && typeof value !== "boolean") throw new InvalidError(`${name} must be true or false`);
  }
}
