/* SPDX-License-Identifier: Apache-2.0
 *
 * Translates users, the policy, and holds into control rows (docs/formats/control-rows.md). A
 * control row is one fact that a takeover from an old backup or disk must not roll back. A merge
 * keeps the version of each row with the highest stamp. A tombstone, a row without a value, is a
 * removed fact.
 *
 * A row's name is what identifies its fact: a user's name, or a role and a key range. Two clusters
 * that change the same fact therefore change the same row. A password and each grant have rows of
 * their own, so that a new password in one cluster does not undo a revoked role in another.
 *
 * All functions are pure. Those that list append rows in any order, and with the lowest stamp,
 * because a state does not record when its facts have changed. The caller sorts them with
 * sr_control_merge. Rows can contain password hashes, so the caller wipes such a list.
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
/* A ControlValue of that kind, whose @field borrows @value. */
#define SR_CONTROL_VALUE(KIND, field, value)                                                       \
    SR_ONEOF(Strongroom__ControlValue, STRONGROOM__CONTROL_VALUE, kind, KIND_##KIND, field, value)

/* The size of the hash of a purged key, which is computed like a row's ID, but omits the kind. */
#define SR_CONTROL_KEY_ID_BYTES (SR_CONTROL_ID_BYTES - 1)

/* Computes the ID of the row of @kind with @name. That of a subject ends with the subject's ID. The
 * name is hashed, so a tombstone, which is kept forever, does not contain it. */
void sr_control_id(Strongroom__ControlValue__KindCase kind, struct sr_bytes name,
                   uint8_t ret[SR_CONTROL_ID_BYTES]);
/* Computes the ID of the row of the hold of @case_name on @subject. The case is part of the name,
 * so that releasing one case leaves the holds of others on the same person. */
void sr_control_hold_id(ProtobufCBinaryData subject, const char *case_name,
                        uint8_t ret[SR_CONTROL_ID_BYTES]);
/* Computes ControlPurge.key_id, a hash of @key. The row of a purge is kept forever, so it must not
 * have the key, which can name a person. */
void sr_control_key_id(struct sr_bytes key, uint8_t ret[SR_CONTROL_KEY_ID_BYTES]);
/* Appends the packed row that has @value to @out. It must not be an erasure, because that value
 * does not name its subject, so the row's ID cannot be derived from it. That aborts, as does an
 * incomplete value, so @value must come from validated state. */
void sr_control_list_value(const Strongroom__ControlValue *value, struct sr_buf *out);
/* Returns ControlHidden.request for @hidden, from which it borrows. That is the request for a
 * pending erasure. It omits the revision, the number of records, and the progress, which a takeover
 * determines again for its own store. */
Strongroom__HiddenSubject sr_control_request_of(const struct sr_hidden_subject *hidden);
/* Lists the row of @hold, or of each of @holds. Unlike sr_control_list_value, these keep a hold's
 * revision outside the value, where a merge ignores it, because it differs between stores. */
void sr_control_list_hold(const Strongroom__V1__LegalHold *hold, struct sr_buf *out);
void sr_control_list_holds(const struct sr_hold_set *holds, struct sr_buf *out);
/* Unpacks the value of @row, which is no tombstone, into @arena. SR_FORMAT: a later version wrote
 * it. SR_CORRUPT: it is malformed, or does not belong to the row's ID, in which case later changes
 * of its fact would not replace it. */
int sr_control_value_unpack(const struct sr_control_row *row, struct sr_arena *arena,
                            Strongroom__ControlValue **ret, struct sr_err *err);
/* Whether @row, which may be NULL, is a valid erasure with ControlErasure.is_final. */
bool sr_control_is_final_erasure(const struct sr_control_row *row);
/* Returns a stamp whose cluster had made the erasure of @row by its index. That is the row's own,
 * unless the row was derived from subject keys. Only those two fields are meaningful. */
struct sr_control_stamp sr_control_erasure_origin(const struct sr_control_row *row);

/* Returns the stamp of the policy in the merged list @rows; zero if it has none. A takeover
 * compares these stamps to detect a later policy, which may name targets that it has not read
 * yet. */
struct sr_control_stamp sr_control_policy_stamp(struct sr_bytes rows);
/* Returns whether @rows has a valid policy with a stamp above @after, and then unpacks it into the
 * zeroed @ret, which the caller closes even after false, because an invalid policy can be partly
 * unpacked. @after is raised to that stamp even if the policy is invalid, which installing its row
 * reports. A takeover repeats this call to follow each later policy once. */
bool sr_control_later_policy(struct sr_bytes rows, struct sr_control_stamp *after,
                             struct sr_policy *ret);

/* Lists the rows in which two states may differ: those of @before in @before_rows, and those of
 * @after in @after_rows. The cost of the unchanged parts is that of packing them. The lists can
 * include equal rows, so the caller must compare them. With an empty @before, they list all rows of
 * @after. Apply calls these to find the rows that a command has changed. Listing all rows would
 * hash thousands of names for a change of one. */
void sr_control_list_users(const Strongroom__AuthState *before, const Strongroom__AuthState *after,
                           struct sr_buf *before_rows, struct sr_buf *after_rows);
void sr_control_list_policy(const Strongroom__V1__PolicyState *before,
                            const Strongroom__V1__PolicyState *after, struct sr_buf *before_rows,
                            struct sr_buf *after_rows);

#endif
