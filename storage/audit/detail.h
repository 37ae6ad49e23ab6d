/* SPDX-License-Identifier: Apache-2.0
 *
 * Splits the detail of an audit entry into its fields (storage/audit/describe.h).
 */
#ifndef SR_STORAGE_AUDIT_DETAIL_H
#define SR_STORAGE_AUDIT_DETAIL_H

#include "base/buf.h"

/* Removes the first NAME=VALUE from @rest. @ret_name points into it, and the value without its
 * quotes replaces the contents of @value. Returns false if @rest is empty. Accepts any bytes. */
bool sr_audit_detail_next(struct sr_bytes *rest, struct sr_bytes *ret_name, struct sr_buf *value);
/* Returns whether @detail has the field @name. If so, @value has its first value. */
bool sr_audit_detail_find(struct sr_bytes detail, const char *name, struct sr_buf *value);

#endif
