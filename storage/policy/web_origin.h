/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the URLs that the console gives to browsers. Any thread may call these functions.
 */
#ifndef SR_STORAGE_POLICY_WEB_ORIGIN_H
#define SR_STORAGE_POLICY_WEB_ORIGIN_H

#include <stddef.h>

/* Returns the size of the origin (RFC 6454) at the start of @url, as in "https://host:port", or 0
 * if it is not written as a browser would write it. */
size_t sr_web_origin_size(const char *url);

/* These return the rule that @text violates, or NULL (sr_config_key.check). The first accepts only
 * an origin, and the second also a path and a query after it. */
const char *sr_web_origin_check(const char *text);
const char *sr_web_url_check(const char *text);

#endif
