/* SPDX-License-Identifier: Apache-2.0
 *
 * Splits the detail of an audit entry into its fields (storage/audit/describe.h), for display. To
 * draw a conclusion from an entry, use storage/audit/event.h.
 */
#ifndef SR_STORAGE_AUDIT_DETAIL_H
#define SR_STORAGE_AUDIT_DETAIL_H

#include "base/buf.h"

/* Removes the first NAME=VALUE from @rest. @ret_name points into it, and the value without its
 * quotes replaces the contents of @value. Returns false if @rest is empty. Accepts any bytes. */
bool sr_audit_detail_next(struct sr_bytes *rest, struct sr_bytes *ret_name, struct sr_buf *value);
/* Likewise, but @ret_quoted points to the value as it is written. */
bool sr_audit_detail_split(struct sr_bytes *rest, struct sr_bytes *ret_name,
                           struct sr_bytes *ret_quoted);
/* Appends the value @quoted to @out, without its quotes. */
void sr_audit_detail_unquote(struct sr_bytes quoted, struct sr_buf *out);

#endif
