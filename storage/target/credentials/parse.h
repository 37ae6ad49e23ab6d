/* SPDX-License-Identifier: Apache-2.0
 *
 * Text functions that the credentials of all clouds need. Inside storage/target/credentials only.
 */
#ifndef SR_STORAGE_TARGET_CREDENTIALS_PARSE_H
#define SR_STORAGE_TARGET_CREDENTIALS_PARSE_H

#include "base/json/reader.h"
#include "storage/target/credentials/credentials.h"

/* Returns the value of an environment variable, or NULL if it is unset or empty. */
const char *sr_credentials_variable(const char *name);
/* Removes the white space around @text in place, and returns its new start. */
char *sr_credentials_trim(char *text);
/* Copies @value to @out, and terminates it. Returns false if it needs more than @size_max bytes, or
 * cannot be part of an HTTP header. */
bool sr_credentials_copy(char *out, size_t size_max, struct sr_bytes value);
/* Parses @text, which must be exactly one JSON object. The caller frees *@ret with json_decref,
 * also after SR_INVALID. */
int sr_credentials_parse_object(struct sr_bytes text, json_t **ret, struct sr_err *err);
/* Returns the string @name of @object (may be NULL), which owns it, or "" if there is none. */
const char *sr_credentials_string(const json_t *object, const char *name);

#endif
