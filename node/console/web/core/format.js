// SPDX-License-Identifier: Apache-2.0
//
// Converts the API's values to text for people.
//
// Keys need not be UTF-8, and an action must name exactly the key that was shown. So keys stay in base64, as the API sends
// them, and are decoded only for display. The API sends 64-bit numbers as strings, and omits fields that are zero or empty.

export const DAY_MS = 86400000;

export const bytesOf = (base64) => Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));

/** Returns the UTF-8 of `text` in base64. */
export const encode = (text) =>
  btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(""));

/** Returns `base64` as text. If it is not UTF-8, the bytes outside ASCII are written as \xNN. */
export function decode(base64 = "") {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytesOf(base64));
  } catch {
    return atob(base64).replace(/[\x80-\xff]/g, (character) => `\\x${character.charCodeAt(0).toString(16)}`);
  }
}

export const number = (value = 0) => Number(value).toLocaleString("en-GB");

export const count = (value, singular, plural = `${singular}s`) =>
  `${number(value)} ${Number(value) === 1 ? singular : plural}`;

export const sum = (rows, field) => rows.reduce((total, row) => total + Number(row[field] ?? 0), 0);

// Times are in UTC, so that they match the audit log, the report, and retain-until dates.
const DATE = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeZone: "UTC" });
const TIME = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "medium", timeZone: "UTC" });

/** These take milliseconds since 1970. */
export const date = (ms) => DATE.format(Number(ms));
export const time = (ms) => (Number(ms) ? `${TIME.format(Number(ms))} UTC` : "Unknown");

export function duration(ms) {
  const [size, unit] = [
    [DAY_MS, "day"],
    [3600000, "hour"],
    [60000, "minute"],
  ].find(([size]) => ms % size === 0) ?? [1000, "second"];
  return count(ms / size, unit);
}

/** Indents a value if it is JSON. It keeps the tokens, because parsing and printing would round long numbers, and turn 1.50 into 1.5. */
export function indent(text) {
  try {
    JSON.parse(text);
  } catch {
    return text;
  }
  let depth = 0;
  // Without the limit, deep nesting would make the result grow with the square of the input.
  const newLine = () => "\n" + "  ".repeat(Math.min(depth, 12));
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[{}[\],:]|\s+/g, (token) => {
    switch (token) {
      case "{":
      case "[":
        depth++;
        return token + newLine();
      case "}":
      case "]":
        depth--;
        return newLine() + token;
      case ",":
        return token + newLine();
      case ":":
        return ": ";
      default:
        return token.trim();
    }
  });
}

/** Returns a Map from each key to its items, in their order. Keys come from clients, so they must not become properties. */
export function groupBy(items, keyOf) {
  const groups = new Map();
  for (const item of items) {
    const key = keyOf(item);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(item);
  }
  return groups;
}
