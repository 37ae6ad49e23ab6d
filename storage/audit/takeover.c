/* SPDX-License-Identifier: Apache-2.0
 *
 * Decodes the audit entry of a takeover. A restore or a recovery writes the details `from_cluster`
 * and `cluster`. A promotion has the fields of its command, `from_cluster_id` and `cluster_id`.
 */
#include "storage/audit/takeover.h"

#include <stdlib.h>

#include "storage/audit/detail.h"

static bool is(struct sr_bytes bytes, const char *text)
{
    return sr_bytes_equal(bytes, sr_bytes_of(text));
}

bool sr_audit_operation_is_takeover(struct sr_bytes operation)
{
    return is(operation, "restore") || is(operation, "cluster.promotion");
}

static uint64_t parse_id(struct sr_buf *value)
{
    sr_buf_append_u8(value, 0);
    return strtoull((const char *)value->data, NULL, 16);
}

bool sr_audit_takeover_of(const struct sr_audit_entry *entry, struct sr_audit_takeover *ret)
{
    if (!sr_audit_operation_is_takeover(entry->fields[SR_AUDIT_OPERATION]) ||
        sr_audit_entry_is_denial(entry)) {
        return false;
    }
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    struct sr_bytes rest = entry->fields[SR_AUDIT_DETAIL];
    struct sr_bytes name;
    *ret = (struct sr_audit_takeover){0};
    /* The command of a promotion lists the earlier promotions first, so the last values count. */
    while (sr_audit_detail_next(&rest, &name, &value)) {
        if (is(name, "from_cluster") || is(name, "from_cluster_id")) {
            ret->from_cluster_id = parse_id(&value);
        } else if (is(name, "cluster") || is(name, "cluster_id")) {
            ret->cluster_id = parse_id(&value);
        }
    }
    return true;
}
