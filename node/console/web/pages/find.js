// SPDX-License-Identifier: Apache-2.0
//
// Finds a person, who is a subject in the API, by an ID or through an index. A search reads the names of records, but no value.
import { call, nextItems } from "../core/api.js";
import { card, el, fill, focus, list, name, notice, table } from "../core/dom.js";
import { UserError } from "../core/errors.js";
import { decode, encode, groupBy } from "../core/format.js";
import { field, form, submitButton } from "../core/forms.js";
import { load, loaded, paged } from "../core/loading.js";
import { go, personLink } from "../core/router.js";

/** Returns the subject of `key`, both in base64, or undefined. A star in a pattern is one segment (proto/subject.h). */
function subjectOf(patterns, key) {
  const segments = atob(key).split("/").slice(0, -1);
  const match = patterns
    .map((pattern) => pattern.split("/").slice(0, -1))
    .find((parts) => parts.length <= segments.length && parts.every((part, i) => part === "*" || part === segments[i]));
  return match && btoa(`${segments.slice(0, match.length).join("/")}/`);
}

/** `id` is a whole subject, or what replaces the stars of `pattern`, separated by slashes. */
function subjectOfId(pattern, id) {
  const parts = id.replace(/\/$/, "").split("/");
  const hasOnlyStars = parts.length === pattern.split("*").length - 1;
  const subject = encode(hasOnlyStars ? pattern.replaceAll("*", () => parts.shift()) : `${parts.join("/")}/`);
  if (subjectOf([pattern], subject) !== subject)
    throw new UserError(`An ID has the form ${pattern}, with a value for each star. Check it.`);
  return subject;
}

function matchesTable(patterns, index, records) {
  const rows = [...groupBy(records, (record) => subjectOf(patterns, record.key))].map(([subject, matches]) => [
    subject ? personLink(subject) : "Not a person's records",
    matches.map((record) => el("p", name(decode(record.key)))),
  ]);
  return [
    index.is_redacted &&
      notice(
        "warn",
        "This finds only the records that you may read, and you may not read all. " +
          "Search by ID, or have an administrator give you the permission.",
      ),
    table(
      "Matches",
      ["Person", "Matching records"],
      rows,
      "No current record has exactly this value. Check its spaces and capitals. A person whose erasure was requested is listed under Erasures.",
    ),
  ];
}

/** Returns the ways to search. Each has a label, its fields, and a function that runs it with their values. */
function searchesOf(patterns, indexes) {
  const byIndex = (index) => ({
    label: index.name,
    fields: () =>
      index.fields.map(({ paths }, i) =>
        field(i === 0 ? "Value" : `Value ${i + 1} (optional)`, `value-${i}`, {
          required: i === 0,
          maxBytes: 4096,
          hint: `Exactly as in the field ${paths[0].replace(/^\$\./, "")}`,
        }),
      ),
    run(values) {
      while (values.at(-1) === "") values.pop();
      return card(
        "Matches",
        paged(
          (page_token) =>
            nextItems("index/find", { index: index.name, values, keys_only: true, limit: 25, page_token }, "kvs"),
          (records) => matchesTable(patterns, index, records),
        ),
      );
    },
  });
  const byId = (pattern) => ({
    label: patterns.length > 1 ? `ID (${pattern})` : "ID",
    fields: () =>
      field("ID", "id", {
        required: true,
        maxBytes: 4096,
        hint:
          `The ID that your application has assigned, such as the 4711 in ${pattern.replaceAll("*", "4711")}. ` +
          "The audit log keeps what you enter here, so never enter a name or a national number.",
      }),
    run: ([id]) => go("person", subjectOfId(pattern, id)),
  });
  // The first is the default. People usually know an indexed value, which the audit log omits, and would enter it as an ID.
  const ready = indexes.filter((index) => index.state === "READY");
  return [
    ...ready.filter((index) => !index.is_redacted).map(byIndex),
    ...patterns.map(byId),
    ...ready.filter((index) => index.is_redacted).map(byIndex),
  ];
}

async function searchForm() {
  const [status, { indexes = [] }] = await Promise.all([call("erasure/status"), call("index/list")]);
  const patterns = (status.state?.patterns ?? []).map((pattern) => pattern.text);
  if (patterns.length === 0) {
    return notice(
      "warn",
      "This cluster does not know which records belong to a person. An administrator can set erasure.subjects in its policy, " +
        "or start a development node with --subjects 'person/*/' --audit-reads person/.",
    );
  }
  const searches = searchesOf(patterns, indexes);
  const fields = el("div.stack", searches[0].fields());
  const results = el("div.stack");
  const submit = ({ search, ...values }) => {
    focus(results);
    load(results, () => searches[search].run(Object.values(values)));
  };
  return [
    form(
      "card.stack.narrow",
      submit,
      field("Search by", "search", {
        choices: searches.map((search, i) => [i, search.label]),
        change: (event) => fill(fields, searches[event.target.value].fields()),
      }),
      fields,
      submitButton("Find"),
    ),
    results,
  ];
}

export const findPage = () => [
  el("h1", "Find a person"),
  el(
    "div",
    el("p", "Start here to:"),
    list([
      "respond to an access request",
      "see who has accessed a person's records",
      "place a legal hold",
      "request an erasure",
    ]),
  ),
  loaded(searchForm),
];
