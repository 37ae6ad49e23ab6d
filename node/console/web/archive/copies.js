// SPDX-License-Identifier: Apache-2.0
//
// Finds the chosen fields that are copies of something withheld. FHIR servers store a note in two resources, for example, and a
// narrative repeats the fields of its resource.
import { bytesOf } from "../core/format.js";
import { isAttachment, isNarrative, objectsIn } from "./fhir.js";

/** Returns the objects in a field. The fields of a FHIR Binary are those of an attachment. */
const objectsOf = (version, name, value) =>
  version.isObject ? [...objectsIn({ [name]: value, contentType: version.fields.get("contentType") })] : [];

/** Returns a Blob for each document in a field. */
function documentsOf(version, name, value) {
  if (version.isDocument) return [new Blob(value.parts)];
  return objectsOf(version, name, value)
    .filter(isAttachment)
    .map(({ data }) => {
      try {
        return new Blob([bytesOf(data)]);
      } catch {
        return new Blob([data]); // it is not base64
      }
    });
}

const digestOf = async (blob) => new Uint8Array(await crypto.subtle.digest("SHA-256", await blob.arrayBuffer())).join();

export class Copies {
  #documents = new Map(); // by their size, so that few must be read
  #digests = new Map();
  #incompleteTypes = new Set();

  /** Notes a field that is not in the archive. A misfiled one is unrelated to the choice of its type. */
  addWithheld(version, name, value, isMisfiled) {
    if (!isMisfiled) this.#incompleteTypes.add(version.type);
    for (const blob of documentsOf(version, name, value)) {
      if (!this.#documents.has(blob.size)) this.#documents.set(blob.size, []);
      this.#documents.get(blob.size).push(blob);
    }
  }

  async #isWithheld(blob) {
    const candidates = this.#documents.get(blob.size) ?? [];
    const digest = candidates.length > 0 && (await digestOf(blob));
    for (const other of candidates) {
      if (!this.#digests.has(other)) this.#digests.set(other, await digestOf(other));
      if (this.#digests.get(other) === digest) return true;
    }
    return false;
  }

  /** A value that could not be divided into fields may have any field of its type, or a resource of another. */
  #mayHaveFields(version, value) {
    const nested = version.isDocument
      ? []
      : [...value.matchAll(/"resourceType"\s*:\s*"(\w+)"/g)].map((match) => match[1]);
    return version.line.type !== "blob" && [version.type, ...nested].some((type) => this.#incompleteTypes.has(type));
  }

  /** Whether a chosen field must be withheld. */
  async has(version, name, value) {
    for (const blob of documentsOf(version, name, value)) if (await this.#isWithheld(blob)) return true;
    if (!version.isObject) return this.#mayHaveFields(version, value);
    return objectsOf(version, name, value).some(
      (object) =>
        (name !== "resourceType" && this.#incompleteTypes.has(object.resourceType)) ||
        (isNarrative(object) && this.#incompleteTypes.has(version.type)),
    );
  }
}
