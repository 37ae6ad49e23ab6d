/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the JSON and base64url that identity providers send. It accepts one spelling of each, so
 * that cjose, which parses a token again, cannot read it differently. Any thread.
 */
#ifndef SR_STORAGE_OIDC_ENCODING_H
#define SR_STORAGE_OIDC_ENCODING_H

#include <jansson.h>

#include "base/buf.h"

/* Returns the object that is all of @text, or NULL. Duplicate names and NULs are rejected, so its
 * strings can be used as C strings. The caller limits the size of @text, and releases the result.
 */
json_t *sr_oidc_parse_object(struct sr_bytes text);
/* Returns the member @name of @object, which owns it, or NULL unless that is a string. */
const char *sr_oidc_text(const json_t *object, const char *name);

/* These append to @out, and use the URL-safe alphabet without padding (RFC 7515, section 2). False:
 * @text is not the encoding of any bytes. */
void sr_base64url_encode(struct sr_bytes bytes, struct sr_buf *out);
bool sr_base64url_decode(struct sr_bytes text, struct sr_buf *out);

#define SR_OIDC_EXCERPT_CHARS 100
/* Returns @out with the start of the untrusted @text, or "none" for NULL. Quotes and all but
 * printable ASCII are replaced, so that it can be part of an error or a log line. */
const char *sr_oidc_excerpt(const char *text, char out[SR_OIDC_EXCERPT_CHARS]);

#endif
