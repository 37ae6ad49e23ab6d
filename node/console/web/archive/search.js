// SPDX-License-Identifier: Apache-2.0
//
// Searches the files of a finished archive for topics. It reads the bytes that the person gets, so its result does not depend on how
// they got there: as a field, a key, a purpose, or a sentence in a document.
//
// Text is decoded and split into words, without case, accents, or punctuation. A topic is found where its words follow each other.
// Each file is either searched in full, or reported as not searched.
import { withoutEntities, withoutTags } from "./markup.js";

const CHUNK_BYTES = 4 << 20; // a file can be larger than any string
const OVERLAP_BYTES = 4096;
const TOPIC_WORDS_MAX = 12;
const TOPIC_CHARACTERS_MIN = 2;
const BINARY = /[\0-\x08\x0e-\x19]/;
const BASE64 = /[A-Za-z0-9+/]{64,}/g; // its random words would match short codes
// These are text, but have content that is not: PDF, RTF, an image in a page, and encoded parts of a message.
const ENCODED = /^\s*(%PDF|\{\\rtf)|<img\b|quoted-printable/i;

// In the data file, a resource that is a unit has plain quotes. One within a string has escaped ones.
const RESOURCE = /(\\*)"resourceType\\*"(?:\s|\\+[nrt])*:(?:\s|\\+[nrt])*\\*"(\w+)/g;
// In XML, a resource is the only element of FHIR whose name starts with a capital. Those in a Bundle do not repeat the namespace.
const XML_NAMESPACE = /xmlns(:\w+)?\s*=\s*["']http:\/\/hl7\.org\/fhir/;
const XML_RESOURCE = /<(?:\w+:)?([A-Z][A-Za-z]+)[\s>\\]/g;

function wordsOf(text) {
  const plain = text
    .replace(/(\d)T(?=\d)/g, "$1 ") // the day of a timestamp
    .replace(/[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Thai}]/gu, " $& ") // these have no spaces between words
    .normalize("NFKD")
    .replace(/[\p{M}\p{Default_Ignorable_Code_Point}]/gu, "");
  return plain.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
}

/** A tree of words, so that one scan finds any number of topics. */
class Phrases {
  next = new Map();
  topics = new Set();

  add(words, topic) {
    if (words.length === 0) return this.topics.add(topic);
    if (!this.next.has(words[0])) this.next.set(words[0], new Phrases());
    this.next.get(words[0]).add(words.slice(1), topic);
  }

  /** Adds the topics in `words` to the Set `found`. */
  find(words, found) {
    for (let start = 0; start < words.length; start++)
      for (let i = start, node = this.next.get(words[i]); node; node = node.next.get(words[++i]))
        for (const topic of node.topics) found.add(topic);
  }
}

const withoutEscapes = (text) =>
  text.replace(/\\(?:u([\da-fA-F]{4})|[nrt\\])/g, (_, code) => (code ? String.fromCharCode(parseInt(code, 16)) : " "));

/** Returns `text` without the escapes that JSON can put into XML, also in a string within a string. Some encoders escape each slash,
 * and others write angle brackets and quotes as numbers. */
const markupOf = (text) =>
  text.replace(
    /\\{1,15}(?:u([\da-fA-F]{4})|(["/]))/g,
    (_, code, plain) => plain ?? String.fromCharCode(parseInt(code, 16)),
  );

/** Returns the ways to read `text`, whose format is unknown. A tag can separate words, be within one, or have some in attributes. */
function readingsOf(text) {
  const short = text.replace(BASE64, " ");
  const plain = withoutEntities(withoutEntities(withoutEscapes(short))); // a narrative's page escapes it once more
  return new Set([short, plain, withoutTags(plain, " "), withoutTags(plain, "")]);
}

/** Yields the text of `blob` in overlapping chunks. */
async function* textsOf(blob) {
  const mark = new Uint8Array(await blob.slice(0, 2).arrayBuffer()).join();
  const encoding = { "255,254": "utf-16le", "254,255": "utf-16be" }[mark] ?? "utf-8";
  for (let start = 0; start < blob.size; start += CHUNK_BYTES) {
    const bytes = await blob.slice(start, start + CHUNK_BYTES + OVERLAP_BYTES).arrayBuffer();
    const text = new TextDecoder(encoding).decode(bytes);
    yield text;
    if (encoding === "utf-8" && text.includes("\ufffd")) yield new TextDecoder("latin1").decode(bytes);
  }
}

/** Returns the topics that were `found` in `blob`, the `types` of its resources that are not units, and whether it `hasEncoded`
 * content, which could have others. */
async function searchFile(blob, phrases, isData) {
  const result = { found: new Set(), types: new Set(), hasEncoded: false };
  let hasXml = false;
  for await (const text of textsOf(blob)) {
    if (BINARY.test(text)) return { ...result, hasEncoded: true };
    result.hasEncoded ||= ENCODED.test(text) || text.search(BASE64) >= 0;
    for (const [, escape, type] of text.matchAll(RESOURCE)) if (escape || !isData) result.types.add(type);
    const markup = markupOf(text);
    hasXml ||= XML_NAMESPACE.test(markup);
    if (hasXml) for (const [, type] of markup.matchAll(XML_RESOURCE)) result.types.add(type);
    for (const reading of readingsOf(text)) phrases.find(wordsOf(reading), result.found);
  }
  return result;
}

/**
 * Searches `files`, which are pairs of [path, Blob]. Returns the `mentions`, which are the `topics` that were found, each with its
 * `paths`, and the paths that are `unsearched`, in whole or in part. The attachments in the file `dataPath` are files of their own, so
 * its base64 does not count. `resources` maps each type of resource that is within a document or a text to its paths.
 */
export async function search(files, topics, dataPath) {
  const phrases = new Phrases();
  for (const topic of topics)
    for (const words of [...topic.spellings].map((spelling) => wordsOf(spelling).slice(0, TOPIC_WORDS_MAX)))
      if (words.join(" ").length >= TOPIC_CHARACTERS_MIN) phrases.add(words, topic);
  const paths = new Map(topics.map((topic) => [topic, []]));
  const unsearched = [];
  const resources = new Map();
  for (const [path, blob] of files) {
    const { found, types, hasEncoded } = await searchFile(blob, phrases, path === dataPath);
    for (const type of types) resources.set(type, [...(resources.get(type) ?? []), path]);
    for (const topic of found) paths.get(topic).push(path);
    if (hasEncoded && path !== dataPath) unsearched.push(path);
  }
  const mentions = topics.map((topic) => ({ ...topic, paths: paths.get(topic) }));
  return { mentions: mentions.filter(({ paths }) => paths.length > 0), unsearched, resources };
}
