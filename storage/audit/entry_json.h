/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives the entries of the audit log their names and their JSON form. Any thread.
 */
#ifndef SR_STORAGE_AUDIT_ENTRY_JSON_H
#define SR_STORAGE_AUDIT_ENTRY_JSON_H

#include <jansson.h>

#include "proto/limits.h"
#include "storage/audit/block.h"
#include "storage/audit/key_list.h"

extern const char *const sr_audit_field_names[SR_AUDIT_KEYS];
const char *sr_audit_use_name(enum sr_audit_use use);
/* Returns @field as it is shown, which is borrowed from @entry or from @hex. */
struct sr_bytes sr_audit_field_text(const struct sr_audit_entry *entry, unsigned field,
                                    char hex[2 * SR_SERIAL_BYTES_MAX + 1]);

/* Returns a new object, as `audit search -o json` prints it. */
json_t *sr_audit_entry_json(const struct sr_audit_entry *entry);
/* Returns a new object for one item of its array `keys`. */
json_t *sr_audit_key_json(const struct sr_audit_key *key);
/* Returns a new object for the export of @subject, a prefix that is not empty. That is given to the
 * person, so it names no key outside @subject, even as the bound of a range. */
json_t *sr_audit_access_json(const struct sr_audit_entry *entry, struct sr_bytes subject);

#endif
