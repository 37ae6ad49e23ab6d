// SPDX-License-Identifier: Apache-2.0
//
// Builds the archive that a person gets in response to an access request (docs/formats/person-archive.md).
import { disclose } from "./disclosure.js";
import { DATA_FILE, summaryOf } from "./summary.js";
import { zip } from "./zip.js";

/** Returns the ZIP `file` of the PersonExport `data` as a Blob. `choice` and the returned `mentions` are as for `disclose`. */
export async function buildArchive(data, choice) {
  const disclosed = await disclose(data, choice);
  const lines = [...disclosed.versions, ...disclosed.accesses].map((line) => `${JSON.stringify(line)}\n`);
  const file = await zip([
    ["summary.html", new Blob([summaryOf(data, disclosed, choice)])],
    [DATA_FILE, new Blob(lines)],
    ...disclosed.documents.files.map(({ path, contents }) => [path, contents]),
  ]);
  return { file, mentions: disclosed.mentions };
}
