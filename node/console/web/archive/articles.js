// SPDX-License-Identifier: Apache-2.0
//
// Shows the disclosed records as the articles of the summary. A record is an article, and so is each resource within it, such as an
// entry of a Bundle. Only a resource that FHIR calls `contained` stays in its holder, because it has no meaning elsewhere.
//
// An article shows or links all that its lines in the data file have, except for revisions. Codes and identifiers are on one line.
import { el, name } from "../core/dom.js";
import { count, groupBy, indent, time } from "../core/format.js";
import { dateOf, isResource, isText, objectsIn, topicOf } from "./fhir.js";
import { entriesOf, fieldsOf, labelOf } from "./fields.js";
import { CONTENTS } from "./units.js";

const CHARACTERS_MAX = 20e6; // of the values in the summary; a browser could not open much more
const ABSOLUTE = /^(https?|urn):/;

/** Returns { line, json, type, identity } for the value of `line`, and for each resource in it that is an article. The versions of
 * an article have one identity. */
function versionsIn(line) {
  const resources = [...objectsIn(line.json)].filter(isResource);
  const contained = new Set(resources.flatMap((resource) => resource.contained));
  const nested = resources.filter((resource) => resource !== line.json && !contained.has(resource));
  const byName = groupBy(nested, ({ resourceType, id }) => JSON.stringify([line.key, resourceType, id]));
  return [
    { line, json: line.json, type: line.record_type, identity: JSON.stringify([line.key, line.record_type]) },
    ...[...byName].flatMap(([name, same]) =>
      same.map((json, i) => ({ line, json, type: json.resourceType, identity: name + i })),
    ),
  ];
}

/** Returns { id, type, key, versions, resource, day, title } for the `versions` of one article, the newest first. */
function describe(subject, versions, index) {
  const [{ line, type }] = versions;
  const resource = versions.map(({ json }) => json).find(isResource);
  const day = resource ? dateOf(resource) : "";
  const topic = resource && (topicOf(resource) || labelOf(type));
  const title = resource ? [day.slice(0, 10), topic].filter(Boolean).join(": ") : line.key.slice(subject.length);
  return { id: `record-${index}`, type, key: line.key, versions, resource, day, title: title || line.key };
}

function withheldFrom({ withheld_fields: fields, withheld_resources: resources }) {
  const parts = [fields > 0 && count(fields, "field"), resources > 0 && `${count(resources, "record")} within it`];
  return parts.filter(Boolean).join(" and ");
}

/** An earlier version shows only how it differs from the `later` one, because most changes affect few fields. */
function entriesToShow({ line, json }, later, context) {
  if (!json) return line.text === undefined ? [] : [[CONTENTS, line.text]];
  const entries = entriesOf(json, context).filter(([field]) => !(context.isFhir && field === "resourceType"));
  if (!later?.json) return entries;
  const isSame = ([field]) =>
    Object.hasOwn(later.json, field) && JSON.stringify(later.json[field]) === JSON.stringify(json[field]);
  const absent = Object.keys(later.json).filter((field) => !Object.hasOwn(json, field));
  const absence = withheldFrom(line) ? "(Withheld, or not recorded)" : "(Not recorded)";
  return [...entries.filter((entry) => !isSame(entry)), ...absent.map((field) => [field, absence])];
}

function statusOf({ line, json }, later) {
  if (line.unreadable) return "A version could not be read.";
  const when = time(Date.parse(line.time));
  if (line.deleted) return `The record was deleted on ${when}.`;
  const withheld = withheldFrom(line);
  return [
    line.current ? `Current version, of ${when}.` : `Earlier version, of ${when}.`,
    json && later?.json && " Only its differences are shown.",
    withheld && (json === line.json ? ` Withheld: ${withheld}.` : " It is in a record of which parts are withheld."),
  ];
}

export class Articles {
  #characters = 0;
  #titles = new Map(); // by each form of a reference; undefined if it is ambiguous
  #byResource = new Map();
  #fullUrls = new Map(); // by resource

  /** `lines` are the versions in the data file, and `documents` their Documents. */
  constructor(subject, lines, documents) {
    this.documents = documents;
    const groups = groupBy(lines.flatMap(versionsIn), ({ identity }) => identity);
    this.all = [...groups.values()].map((versions, i) => describe(subject, versions, i));
    for (const { fullUrl, resource } of lines.flatMap(({ json }) => [...objectsIn(json)]))
      if (isText(fullUrl) && isResource(resource)) this.#fullUrls.set(resource, fullUrl);
    for (const article of this.all)
      for (const version of article.versions.filter(({ json }) => isResource(json))) {
        const { json } = version;
        this.#byResource.set(json, article);
        if (this.#fullUrls.has(json)) this.#name(this.#fullUrls.get(json), article);
        if (!isText(json.id)) continue;
        this.#name(`urn:uuid:${json.id}`, article);
        this.#name(`${this.#baseOf(version)}${json.resourceType}/${json.id}`, article);
      }
  }

  /** Returns what a relative reference in a version is relative to: the server in its full URL, the record that holds it, or the
   * prefix of its key. Its target may be absent or withheld, and a resource from another source must not take its place. */
  #baseOf({ line, json, type }) {
    const server = this.#fullUrls.get(json)?.match(/^(https?:.*\/)[^/]+\/[^/]+$/);
    if (server) return server[1];
    if (json !== line.json) return `${line.key}#`;
    const prefix = line.key.replace(/[^/]*$/, "");
    return prefix.endsWith(`/${type}/`) ? prefix.slice(0, -type.length - 1) : prefix;
  }

  /** Two senders can each have a `Medication/1`, and one can change between versions. A guess could name the wrong drug. */
  #name(reference, { title, versions }) {
    const topics = new Set(versions.filter(({ json }) => isResource(json)).map(({ json }) => topicOf(json)));
    const isUnique = topics.size === 1 && (!this.#titles.has(reference) || this.#titles.get(reference) === title);
    this.#titles.set(reference, isUnique ? title : undefined);
  }

  #linkTo(resource) {
    const article = this.#byResource.get(resource);
    return article && el("a", { href: `#${article.id}` }, name(article.title));
  }

  /** Beyond the limit, the contents of a version become a file. */
  #overflow({ line, json }) {
    const path = this.documents.add(line.key, "text/plain", [json ? indent(JSON.stringify(json)) : line.text]);
    return ["The summary has no space for its contents: ", el("a", { href: path }, path)];
  }

  #contents(version, later, codes) {
    if (!version.json && version.line.text === undefined) return null;
    if (this.#characters > CHARACTERS_MAX) return this.#overflow(version);
    const context = {
      isFhir: isResource(version.json),
      resolve: (reference) =>
        this.#titles.get(ABSOLUTE.test(reference) ? reference : this.#baseOf(version) + reference),
      pathOf: (object) => this.documents.pathOf(object),
      linkTo: (resource) => this.#linkTo(resource),
      omit: (text) => codes.add(text),
    };
    const fields = fieldsOf(entriesToShow(version, later, context), context);
    this.#characters += fields.textContent.length + [...codes].join().length;
    return fields.hasChildNodes() && fields;
  }

  #version(version, later) {
    const { key, file, media_type: mediaType, account, on_behalf_of: endUser, purpose } = version.line;
    const codes = new Set();
    const contents = this.#contents(version, later, codes);
    const origin = [key, account && `by ${account}`, endUser && `for ${endUser}`, purpose && `purpose: ${purpose}`];
    return [
      el("p", statusOf(version, later)),
      file && el("a", { href: file }, file),
      contents,
      el("p.codes", name([...origin, mediaType, ...codes].filter(Boolean).join(" · "))),
    ];
  }

  /** Returns the element for one of `all`. */
  show({ id, title, versions }) {
    return el(
      "article",
      { id },
      el("h3", name(title)),
      versions.map((version, i) =>
        i === 0 ? this.#version(version) : el("section", this.#version(version, versions[i - 1])),
      ),
    );
  }
}
