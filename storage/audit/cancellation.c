/* SPDX-License-Identifier: Apache-2.0
 *
 * Recognizes a cancellation by a legal hold, which no entry states as such. From feature level 2
 * on, a hold only suspends a request, so this concerns the entries from before that.
 *
 * A hold cancels an erasure in one of two ways. A hold on the subject itself does so in the same
 * command, which has two consecutive entries of the same time. For any other, the leader proposes a
 * cancellation with a fixed reason.
 */
#include "storage/audit/cancellation.h"

#include "proto/subject.h"

bool sr_audit_follow_cancellation(struct sr_audit_cancellation *last,
                                  const struct sr_audit_event *event)
{
    const struct sr_audit_entry *entry = event->entry;
    if (event->type == SR_AUDIT_EVENT_HOLD) {
        return entry->number == last->number + 1 && entry->time_ms == last->time_ms;
    }
    *last = (struct sr_audit_cancellation){entry->number, entry->time_ms};
    return sr_bytes_equal(event->reason, sr_bytes_of(SR_REASON_HELD));
}
