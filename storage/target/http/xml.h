/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses the XML responses of S3 and Azure with libexpat. Internal to storage/target.
 */
#ifndef SR_STORAGE_TARGET_HTTP_XML_H
#define SR_STORAGE_TARGET_HTTP_XML_H

#include "base/buf.h"
#include "base/err.h"

/* Size of the longest text that we need from an element, with the terminating 0. Keys have at most
 * 1,024 bytes, and session tokens usually less than 4,096. */
#define SR_XML_TEXT_MAX 8192

/* Called at the end of each element, in the order of the document. @parent is the enclosing
 * element, "" for the outermost. @text is "" if the element contains others. Strings are valid
 * during the call. Any result but SR_OK ends the reading. */
typedef int (*sr_xml_element_cb)(void *arg, const char *parent, const char *name, const char *text,
                                 struct sr_err *err);

/* Parse @document. SR_FORMAT: it is not well-formed, has a document type, is nested deeper than 16
 * elements, or has a text that is too long. Otherwise the result of @call. */
int sr_xml_read(struct sr_bytes document, sr_xml_element_cb call, void *arg, struct sr_err *err);

/* Read an <Error> document. Fields are "" if it is something else, and only have letters, digits
 * and "-". The message is left out, because a server may repeat in it what we sent. */
struct sr_service_error {
    char code[64];
    char region[64]; /* the bucket's actual region */
};
void sr_xml_error(struct sr_bytes document, struct sr_service_error *ret);

#endif
