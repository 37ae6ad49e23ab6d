// SPDX-License-Identifier: Apache-2.0
//
// Builds the archive that a person gets in response to an access request (docs/formats/person-archive.md). It selects what the
// officer has chosen, writes the files from that alone, and then searches them for what was withheld.
import { disclose } from "./disclosure.js";
import { search } from "./search.js";
import { Selection } from "./selection.js";
import { DATA_FILE, summaryOf } from "./summary.js";
import { withheldTopics } from "./topics.js";
import { zip } from "./zip.js";

/**
 * Returns the ZIP `file` of the PersonExport `data` as a Blob. `choice` has `fields`, a Map from each chosen type to the Set of its
 * chosen fields, and the flags `staff` and `purposes`.
 *
 * The other results are for the officer, and must not be in the archive: the `removals` of the Selection, and the `findings` of the
 * search, which are null if the archive has exactly all units and fields.
 */
export async function buildArchive(data, choice) {
  const selection = await Selection.of(data, choice.fields);
  const disclosed = disclose(data, selection, choice);
  const lines = [...disclosed.versions, ...disclosed.accesses].map((line) => `${JSON.stringify(line)}\n`);
  const files = [
    ["summary.html", new Blob([summaryOf(data, disclosed, choice)])], // first, because it can add documents
    [DATA_FILE, new Blob(lines)],
    ...disclosed.documents.files.map(({ path, contents }) => [path, contents]),
  ];
  const isWhole = data.versions.every((version) => selection.isWhole(version));
  const found = await search(files, withheldTopics(data.versions, selection), DATA_FILE);
  // A document or a text can hold resources, among which the officer could not choose.
  const resources = [...found.resources].filter(([type]) => !selection.completeTypes.has(type));
  const findings = isWhole && resources.length === 0 ? null : { ...found, resources };
  return { file: await zip(files), removals: selection.removals, findings };
}
