// SPDX-License-Identifier: Apache-2.0
//
// Extracts the text of HTML or XML. The console's content security policy forbids the browser's parsers. These functions do not make
// markup safe: use their results only as text.

const ENTITIES = new Map(Object.entries({ amp: "&", lt: "<", gt: ">", quot: '"', apos: "'", nbsp: " ", szlig: "ß" }));
const ACCENTS = new Map(
  Object.entries({ grave: "\u0300", acute: "\u0301", circ: "\u0302", tilde: "\u0303", uml: "\u0308", cedil: "\u0327" }),
);

function characterOf(entity, name) {
  if (name[0] !== "#") {
    const accent = ACCENTS.get(name.slice(1));
    return ENTITIES.get(name) ?? (accent ? name[0] + accent : entity);
  }
  const code = Number(name.replace("#", "0"));
  return code <= 0x10ffff ? String.fromCodePoint(code) : entity;
}

export const withoutEntities = (text) => text.replace(/&(#?\w{1,8});/g, characterOf);

export const withoutTags = (markup, replacement) => markup.replace(/<\/?[a-z][^<>]*>/gi, replacement);

/** Returns the text of a narrative, with its comments, and with any text that its styles hide. */
export function plainTextOf(markup) {
  const marked = markup
    .replace(/\s+/g, " ")
    .replace(/<(t[dh])\b[^<>]*\/>/gi, "<$1></$1>")
    .replace(/<(?:(?:s|del|strike)\b[^<>]*|[^<>]*line-through[^<>]*)>([^<]*)/gi, "[struck out: $1]")
    .replace(/<sup\b[^<>]*>/gi, "^") // or a count of 10^5 would pass for 105
    .replace(/<\/t[dh]>(?= ?<t[dh]\b)/gi, " | ")
    .replace(/<(br|\/?(p|div|li|dt|dd|tr|h\d))\b[^<>]*>/gi, "\n");
  return withoutEntities(
    withoutTags(marked, "")
      .replace(/ +/g, " ")
      .replace(/ ?\n\s*/g, "\n"),
  ).trim();
}

/** Returns the values of the attributes that can have words, and that a page does not show. */
export const attributesOf = (markup) =>
  [...markup.matchAll(/\s(?:alt|title|href)\s*=\s*(?:"([^"<]*)"|'([^'<]*)')/gi)].map((match) =>
    withoutEntities(match[1] ?? match[2]),
  );
