/* SPDX-License-Identifier: Apache-2.0
 *
 * Translates users, the policy, and holds into control rows (docs/formats/control-rows.md).
 *
 * A row's name is what identifies its fact: a user's name, or a role and a key range. Two clusters
 * that change the same fact therefore change the same row. The rows are as small as possible, so
 * that a new password in one cluster does not undo a revoked role in another.
 *
 * All functions are pure. Those that list append rows with the lowest stamp, in any order.
 */
#ifndef SR_STORAGE_STATE_CONTROL_VALUES_H
#define SR_STORAGE_STATE_CONTROL_VALUES_H

#include "proto/control.pb-c.h"
#include "proto/message.h"
#include "proto/users.pb-c.h"
#include "storage/erasure/hidden_set.h"
#include "storage/mvcc/control/rows.h"
#include "storage/mvcc/history/hold_set.h"
#include "storage/policy/policy.h"

/* The kind of a row, such as SR_CONTROL_KIND(HOLD). It is the first byte of its ID. */
#define SR_CONTROL_KIND(KIND) STRONGROOM__CONTROL_VALUE__KIND_##KIND
#define SR_CONTROL_VALUE(KIND, field, value)                                                       \
    SR_ONEOF(Strongroom__ControlValue, STRONGROOM__CONTROL_VALUE, kind, KIND_##KIND, field, value)

#define SR_CONTROL_KEY_ID_BYTES (SR_CONTROL_ID_BYTES - 1)

/* Computes the ID of the row of @kind with @name. That of a subject ends with the subject's ID. */
void sr_control_id(Strongroom__ControlValue__KindCase kind, struct sr_bytes name,
                   uint8_t ret[SR_CONTROL_ID_BYTES]);
/* Computes the ID of the row of the hold of @case_name on @subject. */
void sr_control_hold_id(ProtobufCBinaryData subject, const char *case_name,
                        uint8_t ret[SR_CONTROL_ID_BYTES]);
/* Computes ControlPurge.key_id. */
void sr_control_key_id(struct sr_bytes key, uint8_t ret[SR_CONTROL_KEY_ID_BYTES]);
/* Lists the row that has @value, which must not be an erasure. */
void sr_control_list_value(const Strongroom__ControlValue *value, struct sr_buf *out);
/* Returns ControlHidden.request for @hidden, from which it borrows. */
Strongroom__HiddenSubject sr_control_request_of(const struct sr_hidden_subject *hidden);
/* Lists the row of @hold, or of each of @holds. */
void sr_control_list_hold(const Strongroom__V1__LegalHold *hold, struct sr_buf *out);
void sr_control_list_holds(const struct sr_hold_set *holds, struct sr_buf *out);
/* Unpacks the value of @row, which is no tombstone, into @arena. SR_FORMAT: a later version wrote
 * it. SR_CORRUPT: it is malformed, or does not belong to the row's ID. */
int sr_control_value_unpack(const struct sr_control_row *row, struct sr_arena *arena,
                            Strongroom__ControlValue **ret, struct sr_err *err);

/* Returns the stamp of the policy in the merged list @rows; zero if it has none. */
struct sr_control_stamp sr_control_policy_stamp(struct sr_bytes rows);
/* If that is higher than @after, sets @after to it, and the zeroed @ret to the policy, which the
 * caller closes. Also false if the policy is invalid, which installing its row reports. */
bool sr_control_later_policy(struct sr_bytes rows, struct sr_control_stamp *after,
                             struct sr_policy *ret);

/* Lists the rows in which two states may differ: those of @before in @before_rows, and those of
 * @after in @after_rows. The cost of the unchanged parts is that of packing them. */
void sr_control_list_users(const Strongroom__AuthState *before, const Strongroom__AuthState *after,
                           struct sr_buf *before_rows, struct sr_buf *after_rows);
void sr_control_list_policy(const Strongroom__V1__PolicyState *before,
                            const Strongroom__V1__PolicyState *after, struct sr_buf *before_rows,
                            struct sr_buf *after_rows);

#endif
