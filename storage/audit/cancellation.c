/* SPDX-License-Identifier: Apache-2.0
 *
 * A hold cancels an erasure in one of two ways. A hold on the subject itself does so in the same
 * command, which has two consecutive entries of the same time. For any other, the leader proposes
 * a cancellation with a fixed reason.
 */
#include "storage/audit/cancellation.h"

#include "proto/subject.h"
#include "storage/audit/detail.h"

bool sr_audit_follow_cancellation(struct sr_audit_cancellation *last,
                                  const struct sr_audit_entry *entry)
{
    if (sr_bytes_equal(entry->fields[SR_AUDIT_OPERATION], sr_bytes_of("policy.hold"))) {
        return entry->number == last->number + 1 && entry->time_ms == last->time_ms;
    }
    *last = (struct sr_audit_cancellation){entry->number, entry->time_ms};
    SR_AUTO(sr_buf_wipe) struct sr_buf reason = {0};
    return sr_audit_detail_find(entry->fields[SR_AUDIT_DETAIL], "reason", &reason) &&
           sr_bytes_equal(sr_buf_bytes(&reason), sr_bytes_of(SR_REASON_HELD));
}
