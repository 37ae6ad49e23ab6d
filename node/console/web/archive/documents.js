// SPDX-License-Identifier: Apache-2.0
//
// Collects the files of an archive. Their writers are not trusted, so no file may run a program when the person opens it.
import { attachmentOf, isNarrative, isResource, objectsIn, ownObjectsIn } from "./fhir.js";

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
    "audio/wav": "wav",
    "image/bmp": "bmp",
    "image/gif": "gif",
    "image/jpeg": "jpg",
    "image/jpg": "jpg",
    "image/png": "png",
    "image/tiff": "tif",
    "image/webp": "webp",
    "text/rtf": "rtf",
    "video/mp4": "mp4",
  }),
);

/** Other text is saved as plain text, because HTML, XML, and CSV can have scripts or formulas. */
function extensionOf(mediaType = "") {
  const essence = mediaType.split(";")[0].trim().toLowerCase();
  return EXTENSIONS.get(essence) ?? (/^text\/|[/+](xml|json)$/.test(essence) ? "txt" : "bin");
}

// The elements that FHIR permits in a narrative. Others can make a browser connect to a host, despite the sandbox.
const ELEMENTS =
  "a|abbr|acronym|b|big|blockquote|br|caption|cite|code|col|colgroup|dd|del|dfn|div|dl|dt|em|h[1-6]|hr|i|img|ins|li|ol|p|pre|q|s|" +
  "samp|small|span|strike|strong|sub|sup|table|tbody|td|tfoot|th|thead|tr|tt|u|ul|var";
const OTHER_TAG = new RegExp(`<(?!/?(?:${ELEMENTS})[\\s/>])`, "gi");

/** A narrative is XHTML, whose tables and styles carry meaning. The sandbox shows it without scripts, forms, or downloads. */
const narrativePage = (markup) => `<!DOCTYPE html><html lang="en"><meta charset="utf-8"><title>Narrative</title>
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; img-src data:">
<iframe sandbox title="Narrative" style="width:100%;height:95vh;border:0" srcdoc="${markup.replace(OTHER_TAG, "&lt;").replace(/[&"]/g, (sign) => `&#${sign.charCodeAt(0)};`)}"></iframe>`;

export class Documents {
  /** Each has its `path`, `contents`, and `mediaType`, and the `key` of the first record that has it. */
  files = [];
  #byData = new Map(); // a document that occurs several times is stored once
  #byObject = new Map();

  /** Returns the path. */
  add(key, mediaType, parts, extension = extensionOf(mediaType)) {
    const path = `documents/document-${this.files.length + 1}.${extension}`;
    this.files.push({ path, contents: new Blob(parts), mediaType, key });
    return path;
  }

  #addAttachment(key, { mediaType, base64, bytes }) {
    if (!this.#byData.has(base64)) this.#byData.set(base64, this.add(key, mediaType, [bytes]));
    return this.#byData.get(base64);
  }

  /** Stores each narrative and each attachment of the FHIR resources in `json`. */
  addEmbedded(key, json) {
    const resources = [...objectsIn(json)].filter(isResource);
    for (const object of resources.flatMap((resource) => [...ownObjectsIn(resource)])) {
      const attachment = attachmentOf(object);
      if (attachment) this.#byObject.set(object, this.#addAttachment(key, attachment));
      else if (isNarrative(object))
        this.#byObject.set(object, this.add(key, "text/html", [narrativePage(object.div)], "html"));
    }
  }

  /** Returns the path of the file for an object within a resource, if there is one. */
  pathOf(object) {
    return this.#byObject.get(object);
  }
}
