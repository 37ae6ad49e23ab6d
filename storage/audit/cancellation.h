/* SPDX-License-Identifier: Apache-2.0
 *
 * Recognizes in the audit log that a legal hold has canceled a request for erasure. The state
 * forgets such a request, although the person has not withdrawn it.
 */
#ifndef SR_STORAGE_AUDIT_CANCELLATION_H
#define SR_STORAGE_AUDIT_CANCELLATION_H

#include "storage/audit/event.h"

/* The last entry erasure.cancel. Zero it first. */
struct sr_audit_cancellation {
    uint64_t number, time_ms;
};

/* Takes the successful entries erasure.cancel and policy.hold, oldest first. Returns whether @event
 * shows that a hold has canceled the erasure of its subject. */
bool sr_audit_follow_cancellation(struct sr_audit_cancellation *last,
                                  const struct sr_audit_event *event);

#endif
