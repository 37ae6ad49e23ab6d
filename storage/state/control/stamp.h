/* SPDX-License-Identifier: Apache-2.0
 *
 * Stamps the control rows that a command changes. A control row is one fact that a takeover from an
 * old backup or disk must not roll back, such as a grant, a legal hold, or an erasure. Its stamp is
 * the cluster's generation and the log index of its last change, and a takeover keeps the version
 * with the highest (decision 0202).
 *
 * Users and the policy record are compared before and after each command, so no command can forget
 * its row. Only a real change gets a new stamp. Otherwise a new cluster that merely writes its
 * state again would override the later changes of its predecessor.
 *
 * Apply thread. The author and the time are those of struct sr_apply_context. These functions
 * cannot fail, because they only queue rows in memory, which are flushed with the rest of the log
 * entry. A row cannot be taken back, so call them only when the command can no longer be
 * rejected.
 */
#ifndef SR_STORAGE_STATE_CONTROL_STAMP_H
#define SR_STORAGE_STATE_CONTROL_STAMP_H

#include "proto/control.pb-c.h"
#include "proto/policy.pb-c.h"
#include "proto/users.pb-c.h"
#include "storage/erasure/subject_table.h"
#include "storage/mvcc/control/rows.h"
#include "storage/mvcc/history/hold_set.h"
#include "storage/mvcc/store.h"

/* These three store a row for each fact that differs between @before and @after. A removed fact
 * gets a tombstone, so that an older source cannot bring it back. They keep no pointer to either
 * state. Legal holds have a function of their own because they are kept in a set beside the
 * policy's message. */
void sr_control_stamp_users(struct sr_store *store, const Strongroom__AuthState *before,
                            const Strongroom__AuthState *after);
void sr_control_stamp_policy(struct sr_store *store, const Strongroom__V1__PolicyState *before,
                             const Strongroom__V1__PolicyState *after);
void sr_control_stamp_holds(struct sr_store *store, const struct sr_hold_set *before,
                            const struct sr_hold_set *after);

/* Stores @value, or with NULL a tombstone, as the row of @kind whose ID ends with @subject_id. */
void sr_control_stamp_subject(struct sr_store *store, Strongroom__ControlValue__KindCase kind,
                              const uint8_t subject_id[SR_SUBJECT_ID_BYTES],
                              const Strongroom__ControlValue *value);

/* A subject is a person whose records share a key prefix. In the next two functions, @id is the
 * hash of that prefix, and @pattern is the pattern that defines it. The rows include the pattern
 * because a takeover's older state may lack it. */

/* Records that the subject is now hidden by the erasure request @hidden, or with NULL that it no
 * longer is. @pattern is then unused. Without the row, a takeover would show the person's records
 * again, or continue an erasure that was canceled. */
void sr_control_stamp_hidden(struct sr_store *store, const uint8_t id[SR_SUBJECT_ID_BYTES],
                             const char *pattern, const struct sr_hidden_subject *hidden);
/* Records that the subject was erased, so that a takeover from an older state erases it again. The
 * row is kept forever, so it has only the ID, which is a hash, and does not name the person. */
void sr_control_stamp_erasure(struct sr_store *store, const uint8_t id[SR_SUBJECT_ID_BYTES],
                              const char *pattern);

/* Stores the @encrypted retain-until date of the subject @id, or removes it if that is empty. The
 * row is the only place that has the date (storage/state/erasure/retain_until.h). */
void sr_control_stamp_date(struct sr_store *store, const uint8_t id[SR_SUBJECT_ID_BYTES],
                           struct sr_bytes encrypted);

/* Records that the versions of @key in @scope were purged. Call it after the revision of the purge
 * is complete, because the row records the store's revision, and a restore repeats the purges whose
 * rows are later than its own. The scope selects the same versions in any history, which a revision
 * alone would not. */
void sr_control_stamp_purge(struct sr_store *store, struct sr_bytes key,
                            const Strongroom__V1__PurgeScope *scope);

/* Makes a copy of @author the author of the rows that the current command changes from now on. When
 * the leader carries out an action whose grace period has passed, this credits its requester. The
 * copy is needed because the command can free the action that has the text. */
void sr_control_set_author(struct sr_store *store, const char *author);
/* Writes a tombstone for the row @id, whose fact the state does not have. */
void sr_control_stamp_removal(struct sr_store *store, const uint8_t id[SR_CONTROL_ID_BYTES]);

#endif
