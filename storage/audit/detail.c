/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses the detail of an audit entry. Clients choose the quoted values, such as a reason, so a
 * search for a substring would let them forge fields. Within a value, a quote is doubled.
 */
#include "storage/audit/detail.h"

bool sr_audit_detail_next(struct sr_bytes *rest, struct sr_bytes *ret_name, struct sr_buf *value)
{
    if (rest->size == 0) {
        return false;
    }
    const uint8_t *at = rest->data;
    const uint8_t *end = at + rest->size;
    while (at < end && *at != '=' && *at != ' ') {
        at++;
    }
    *ret_name = (struct sr_bytes){rest->data, (size_t)(at - rest->data)};
    at += at < end && *at == '=';
    sr_buf_clear(value);
    for (bool is_quoted = false; at < end && (is_quoted || *at != ' '); at++) {
        if (*at != '"') {
            sr_buf_append_u8(value, *at);
        } else if (is_quoted && at + 1 < end && at[1] == '"') {
            sr_buf_append_u8(value, *at++);
        } else {
            is_quoted = !is_quoted;
        }
    }
    at += at < end; /* the space */
    *rest = (struct sr_bytes){at, (size_t)(end - at)};
    return true;
}

bool sr_audit_detail_find(struct sr_bytes detail, const char *name, struct sr_buf *value)
{
    struct sr_bytes found;
    while (sr_audit_detail_next(&detail, &found, value)) {
        if (sr_bytes_equal(found, sr_bytes_of(name))) {
            return true;
        }
    }
    return false;
}
