/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the JSON responses of Cloud Storage and Azure Resource Manager. Internal to storage/target.
 */
#ifndef SR_STORAGE_TARGET_BUCKET_JSON_H
#define SR_STORAGE_TARGET_BUCKET_JSON_H

#include "base/json/reader.h"
#include "storage/target/bucket/request.h"

/* Sends a GET to @address, of which it takes ownership. The caller releases *@ret, which is an
 * object, or NULL after an error. Returns the request's error, or SR_FORMAT. */
int sr_bucket_get_json(struct sr_bucket *bucket, char *address, json_t **ret, struct sr_err *err);
/* Parses @body, with the same results. */
int sr_bucket_parse_json(struct sr_bytes body, json_t **ret, struct sr_err *err);
/* Returns the string @name of @object, which may be NULL, or "" if there is none. */
const char *sr_bucket_json_text(const json_t *object, const char *name);
/* Returns the integer @name, or 0. Google's APIs write those of 64 bits as strings. */
uint64_t sr_bucket_json_number(const json_t *object, const char *name);
/* Returns the RFC 3339 time @name in milliseconds since 1970, or 0. */
uint64_t sr_bucket_json_time(const json_t *object, const char *name);

#endif
