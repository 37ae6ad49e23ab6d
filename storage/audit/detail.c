/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses the detail of an audit entry. Clients choose the quoted values, such as a reason, so a
 * search for a substring would let them forge fields. Within a value, a quote is doubled.
 *
 * The detail is a list of NAME=VALUE, separated by spaces. A long one is truncated, possibly within
 * a quoted value, and an export can be edited. So any bytes are accepted, an open quote ends with
 * the detail, and each call consumes at least one byte.
 */
#include "storage/audit/detail.h"

bool sr_audit_detail_split(struct sr_bytes *rest, struct sr_bytes *ret_name,
                           struct sr_bytes *ret_quoted)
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
    const uint8_t *value = at;
    for (bool is_quoted = false; at < end && (is_quoted || *at != ' '); at++) {
        is_quoted ^= *at == '"'; /* a doubled quote leaves it as it was */
    }
    *ret_quoted = (struct sr_bytes){value, (size_t)(at - value)};
    at += at < end; /* the space */
    *rest = (struct sr_bytes){at, (size_t)(end - at)};
    return true;
}

void sr_audit_detail_unquote(struct sr_bytes quoted, struct sr_buf *out)
{
    bool is_quoted = false;
    for (size_t i = 0; i < quoted.size; i++) {
        if (quoted.data[i] != '"') {
            sr_buf_append_u8(out, quoted.data[i]);
        } else if (is_quoted && i + 1 < quoted.size && quoted.data[i + 1] == '"') {
            sr_buf_append_u8(out, quoted.data[i++]);
        } else {
            is_quoted = !is_quoted;
        }
    }
}

bool sr_audit_detail_next(struct sr_bytes *rest, struct sr_bytes *ret_name, struct sr_buf *value)
{
    struct sr_bytes quoted;
    if (!sr_audit_detail_split(rest, ret_name, &quoted)) {
        return false;
    }
    sr_buf_clear(value);
    sr_audit_detail_unquote(quoted, value);
    return true;
}
