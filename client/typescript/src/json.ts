// SPDX-License-Identifier: Apache-2.0
//
// Makes results work with JSON.stringify, which throws on a bigint, and writes a Buffer as an array of numbers. As in the
// server's JSON API, a 64-bit integer becomes a decimal string, and bytes become base64. Neither loses information.

import { InvalidError } from "./errors.js";

/** Converts the fields of one object. JSON.stringify itself descends into nested results. */
export function plain(result: object): Record<string, unknown> {
  const convert = (value: unknown) =>
    typeof value === "bigint" ? value.toString() : Buffer.isBuffer(value) ? value.toString("base64") : value;
  return Object.fromEntries(Object.entries(result).map(([name, value]) => [name, convert(value)]));
}

function toJSON(this: object): Record<string, unknown> {
  return plain(this);
}

/** Adds toJSON to a result. It is not enumerable, so comparisons and structuredClone ignore it. */
export function serializable<const T extends object>(result: T): T {
  return Object.defineProperty(result, "toJSON", { value: toJSON });
}

export function parse(value: Buffer): unknown {
  try {
    return JSON.parse(value.toString());
  } catch {
    throw new InvalidError("the value is not JSON"); // without the parser's error, which quotes the record
  }
}
