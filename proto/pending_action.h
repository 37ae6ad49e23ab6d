/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes the kinds of pending actions (decision 0151), for all code that lists or compares them.
 *
 * An action of an unknown kind, which a client can get from a later version, is never taken for
 * another. All functions are pure.
 */
#ifndef SR_PROTO_PENDING_ACTION_H
#define SR_PROTO_PENDING_ACTION_H

#include "proto/message.h"
#include "proto/policy.pb-c.h"

#define SR_ACTION_KIND(KIND) STRONGROOM__V1__PENDING_ACTION__KIND_##KIND
#define SR_ACTION(KIND, field, value)                                                              \
    SR_ONEOF(Strongroom__V1__PendingAction, STRONGROOM__V1__PENDING_ACTION, kind, KIND_##KIND,     \
             field, value)

struct sr_action_kind {
    const char *name;   /* as `strongroom pending list` prints it */
    const char *effect; /* completes "the action will ..." */
};

/* Returns the kind of @action, which is "unknown" if this version has none for it. */
struct sr_action_kind sr_action_kind_of(const Strongroom__V1__PendingAction *action);

/* Whether @action is a purge that waits only for the witnesses (decision 0209). */
static inline bool sr_action_is_decided(const Strongroom__V1__PendingAction *action)
{
    return action->kind_case == SR_ACTION_KIND(PURGE) && action->purge->is_decided;
}

/* Appends to @out what identifies the object that @action changes: the number of its kind u8, and
 * its key, subject, index, or cluster. At most one action is pending for each object. */
void sr_action_append_object(const Strongroom__V1__PendingAction *action, struct sr_buf *out);

/* Appends what identifies a legal hold, both in its release and in its control row. */
void sr_hold_append_name(ProtobufCBinaryData subject, const char *case_name, struct sr_buf *out);

#endif
