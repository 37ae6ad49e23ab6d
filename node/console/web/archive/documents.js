// SPDX-License-Identifier: Apache-2.0
//
// Collects the files of an archive. Their writers are not trusted, so no file may run a program when the person opens it.
import { bytesOf } from "../core/format.js";
import { isAttachment, isNarrative, objectsIn } from "./fhir.js";

const EXTENSIONS = new Map(
  Object.entries({
    "application/dicom": "dcm",
    "application/msword": "doc",
    "application/pdf": "pdf",
    "application/rtf": "rtf",
    "application/vnd.oasis.opendocument.text": "odt",
    "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet": "xlsx",
    "application/vnd.openxmlformats-officedocument.wordprocessingml.document": "docx",
    "audio/mpeg": "mp3",
    "image/jpeg": "jpg",
    "image/png": "png",
    "image/tiff": "tif",
    "text/plain": "txt",
    "video/mp4": "mp4",
  }),
);

/** A narrative is XHTML, whose tables and styles carry meaning. The sandbox shows it without scripts, forms, or downloads. */
const narrativePage = (markup) => `<!DOCTYPE html><html lang="en"><meta charset="utf-8"><title>Narrative</title>
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; img-src data:">
<iframe sandbox title="Narrative" style="width:100%;height:95vh;border:0" srcdoc="${markup.replace(/[&"]/g, (sign) => `&#${sign.charCodeAt(0)};`)}"></iframe>`;

export class Documents {
  /** Each has its `path`, `contents`, and `mediaType`, and the `key` of the first record that has it. */
  files = [];
  #byData = new Map(); // a document that occurs several times is stored once
  #byObject = new Map();

  /** Returns the path. */
  add(key, mediaType, parts, extension = EXTENSIONS.get(mediaType?.split(";")[0].trim()) ?? "bin") {
    const path = `documents/document-${this.files.length + 1}.${extension}`;
    this.files.push({ path, contents: new Blob(parts), mediaType, key });
    return path;
  }

  #addAttachment(key, { contentType, data }) {
    try {
      if (!this.#byData.has(data)) this.#byData.set(data, this.add(key, contentType, [bytesOf(data)]));
    } catch {
      // It is not base64, and so is shown as text.
    }
    return this.#byData.get(data);
  }

  /** Stores each attachment within the FHIR `resource`, and each narrative that has more than its fields do. */
  addEmbedded(key, resource) {
    for (const object of objectsIn(resource)) {
      if (isAttachment(object)) this.#byObject.set(object, this.#addAttachment(key, object));
      else if (isNarrative(object) && !isGenerated(object, resource))
        this.#byObject.set(object, this.add(key, "text/html", [narrativePage(object.div)], "html"));
    }
  }

  /** Returns the path of the file for an object within a resource, if there is one. */
  pathOf(object) {
    return this.#byObject.get(object);
  }
}

/** Whether `value` is the narrative of `resource`, and only repeats its fields. */
export const isGenerated = (value, resource) =>
  value === resource.text && isNarrative(value) && value.status === "generated" && Object.keys(value).length === 2;
