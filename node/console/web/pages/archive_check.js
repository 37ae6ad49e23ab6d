// SPDX-License-Identifier: Apache-2.0
//
// Shows an officer how an archive differs from their choice: what it lacks although it was chosen, and what it still reveals
// although that was withheld. A search finds only words, so no result is shown as a success.
import { labelOf } from "../archive/fields.js";
import { disclosure, el, list, name, notice, someNames, table } from "../core/dom.js";
import { count, groupBy } from "../core/format.js";

const ROWS_SHOWN = 40;

/** Returns what was removed, and why, for each reason of a Selection. */
const REASONS = {
  misfiled: () => ["The version", "It waits for a removal, and may be about another person."],
  key: (cause) => ["The record", `Its name has ${cause}, which is not chosen.`],
  holder: (cause) => ["The record", `It is within ${cause}, which is withheld in whole or in part.`],
  undivided: (cause) => ["The contents", `They have no fields to choose, and may have withheld fields of ${cause}.`],
  copy: (cause) => ["A document", `The same one is withheld from ${cause}.`],
  narrative: () => ["The narrative", "It may repeat what is withheld from its record. It may also have other facts."],
};

function removalsOf(removals, subject) {
  const groups = groupBy(removals, ({ type, reason, cause }) => JSON.stringify([type, reason, cause]));
  const rows = [...groups.values()].map((same) => {
    const [{ type, reason, cause = "" }] = same;
    const keys = [...new Set(same.map(({ key }) => key.slice(subject.length)))];
    return [name(labelOf(type)), ...REASONS[reason](labelOf(cause)).map((text) => name(text)), someNames(keys)];
  });
  return [
    notice("warn", el("strong", "These are withheld too, although you have chosen them.")),
    table("Also withheld", ["Type", "Withheld", "Reason", "Records"], rows),
  ];
}

function mentionsOf(mentions) {
  const row = (topic) => [
    name(topic.name),
    name(labelOf(topic.type) + (topic.field === undefined ? "" : `: ${labelOf(topic.field)}`)),
    someNames(topic.paths),
  ];
  const tableOf = (label, topics) => table(label, ["Topic", "Withheld from", "Still in"], topics.map(row));
  const others = mentions.slice(ROWS_SHOWN);
  return [
    notice("warn", el("strong", `The archive still mentions ${count(mentions.length, "topic")} of what is withheld.`)),
    tableOf("Remaining topics", mentions.slice(0, ROWS_SHOWN)),
    others.length > 0 && disclosure(count(others.length, "more topic"), () => tableOf("More topics", others)),
  ];
}

function resourcesOf(resources) {
  const rows = resources.map(([type, paths]) => [name(labelOf(type)), someNames(paths)]);
  return [
    notice("warn", el("strong", "Documents or texts in the archive have records that you have not chosen in full.")),
    table("Records within files", ["Type", "Still in"], rows),
  ];
}

function findingsOf({ mentions, unsearched, resources }) {
  return [
    resources.length > 0 && resourcesOf(resources),
    mentions.length > 0 ? mentionsOf(mentions) : el("p", "A search found no withheld topic in the text that it read."),
    unsearched.length > 0 &&
      notice(
        "warn",
        el("strong", `${count(unsearched.length, "file")} could not be searched in full.`),
        " Open each one: PDF, images, and encoded text can have anything that you withhold.",
        someNames(unsearched),
      ),
    list([
      "The search finds only the same words. It misses synonyms, abbreviations, and hints, such as a drug for a diagnosis.",
      "It does not know what a withheld document or narrative is about, and does not look for the names of staff.",
    ]),
  ];
}

/** Returns the nodes for the result of buildArchive. */
export const archiveCheck = ({ removals, findings }, subject) => [
  removals.length > 0 && removalsOf(removals, subject),
  findings ? findingsOf(findings) : el("p", "No record or field is withheld."),
];
