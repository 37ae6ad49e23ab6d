// SPDX-License-Identifier: Apache-2.0
//
// Checks arguments, and converts them to the JSON form of protobuf. JavaScript callers have no compiler, and a
// mistake such as an undefined key must not become a valid request for other records.

import { InvalidError } from "./errors.js";
import type { Data } from "./types.js";

/** As the start of a range, the lowest key. As its end, no bound. */
export const ZERO_BYTE = Buffer.of(0);

const ATTRIBUTION_BYTES_MAX = 255;

export function bytes(data: Data): Buffer {
  if (ArrayBuffer.isView(data)) return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  // UTF-8 has no unpaired surrogates. Node would replace them, and so map different strings to one key.
  if (typeof data === "string" && data.isWellFormed()) return Buffer.from(data);
  throw new InvalidError("expected a Uint8Array, or a string without unpaired surrogates");
}

export function base64(data: Data): string {
  return bytes(data).toString("base64");
}

export function integer(value: bigint | number): string {
  if (typeof value === "bigint" || Number.isSafeInteger(value)) return String(value);
  throw new InvalidError("expected a bigint or a safe integer");
}

export function optionalInteger(value: bigint | number | undefined): string | undefined {
  return value === undefined ? undefined : integer(value);
}

export function positive(name: string, value: number): number {
  if (typeof value === "number" && value > 0) return value;
  throw new InvalidError(`${name} must be a number above 0`);
}

/** An earlier time becomes 1 ms after 1970, because 0 would mean that there is no bound. */
export function milliseconds(time: Date): string {
  const ms = time?.getTime?.();
  if (!Number.isFinite(ms)) throw new InvalidError("expected a valid Date");
  return String(Math.max(ms, 1));
}

/** Returns the end of the range of the keys with a prefix. */
export function prefixEnd(prefix: Buffer): Buffer {
  const last = prefix.findLastIndex((byte) => byte !== 0xff);
  return last < 0 ? ZERO_BYTE : Buffer.concat([prefix.subarray(0, last), Buffer.of(prefix.readUInt8(last) + 1)]);
}

export function range(start: Buffer, end: Buffer): { key: string; range_end: string } {
  return { key: base64(start.length > 0 ? start : ZERO_BYTE), range_end: base64(end) };
}

export function keys(key: Data, isPrefix: boolean | undefined): { key: string; range_end?: string } {
  return isPrefix ? range(bytes(key), prefixEnd(bytes(key))) : { key: base64(key) };
}

/** An empty prefix, as from a blank form field, would delete every record. */
export function keysToDelete(key: Data, isPrefix: boolean | undefined): { key: string; range_end?: string } {
  if (isPrefix && bytes(key).length === 0) throw new InvalidError("the prefix of a delete must not be empty");
  return keys(key, isPrefix);
}

/** Returns the header for a field of the attribution. Text that HTTP could alter or reject goes in base64. */
export function attribution(name: string, text: string | undefined): Record<string, string> {
  if (text === undefined || text === "") return {};
  // The server has the same limit, but a huge header would first break the connection that other calls share.
  if (typeof text !== "string" || Buffer.byteLength(text) > ATTRIBUTION_BYTES_MAX) {
    throw new InvalidError(`${name} must be a string of at most ${ATTRIBUTION_BYTES_MAX} bytes`);
  }
  const isPlain = /^[!-~]+$/.test(text);
  return isPlain ? { [`grpc-metadata-${name}`]: text } : { [`grpc-metadata-${name}-bin`]: base64(text) };
}

/** Trims an identity token. An invalid or huge header would break the connection that other calls share. */
export function token(text: string): string {
  if (typeof text === "string" && /^[!-~]{1,16384}$/.test(text.trim())) return text.trim();
  throw new InvalidError("a token must have 1 to 16384 visible ASCII characters");
}
