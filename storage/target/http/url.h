/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the paths and queries of URLs. Internal to storage/target.
 */
#ifndef SR_STORAGE_TARGET_HTTP_URL_H
#define SR_STORAGE_TARGET_HTTP_URL_H

#include "base/buf.h"

/* Appends @text, percent-encoded except for unreserved characters, and "/" if @keep_slash. */
void sr_url_encode(struct sr_buf *out, const char *text, bool keep_slash);
/* Appends the parameter @name to @query, with @value encoded. */
void sr_query_add(struct sr_buf *query, const char *name, const char *value);
/* Returns @query as a string, which is valid until @query changes. */
const char *sr_query_text(struct sr_buf *query);

#endif
