/* SPDX-License-Identifier: Apache-2.0
 *
 * Stamps the control rows that a command changes.
 *
 * Users and the policy record are compared before and after each command, so no command can forget
 * its row. Only a real change gets a new stamp. Otherwise a new cluster that merely writes its
 * state again would override the later changes of its predecessor.
 *
 * Apply thread. The author and the time are those of struct sr_apply_context.
 */
#ifndef SR_STORAGE_STATE_CONTROL_STAMP_H
#define SR_STORAGE_STATE_CONTROL_STAMP_H

#include "proto/policy.pb-c.h"
#include "proto/users.pb-c.h"
#include "storage/erasure/subject_table.h"
#include "storage/mvcc/history/hold_set.h"
#include "storage/mvcc/store.h"

void sr_control_stamp_users(struct sr_store *store, const Strongroom__AuthState *before,
                            const Strongroom__AuthState *after);
void sr_control_stamp_policy(struct sr_store *store, const Strongroom__V1__PolicyState *before,
                             const Strongroom__V1__PolicyState *after);
void sr_control_stamp_holds(struct sr_store *store, const struct sr_hold_set *before,
                            const struct sr_hold_set *after);

/* The @pattern of these two is the subject pattern that matches the subject @id. */

/* Records that the subject is now hidden as @hidden describes, or with NULL no longer hidden. */
void sr_control_stamp_hidden(struct sr_store *store, const uint8_t id[SR_SUBJECT_ID_BYTES],
                             const char *pattern, const struct sr_hidden_subject *hidden);
/* Records that the subject was erased. */
void sr_control_stamp_erasure(struct sr_store *store, const uint8_t id[SR_SUBJECT_ID_BYTES],
                              const char *pattern);

/* Records that the versions of @key in @scope were purged. Call it after the revision of the purge
 * is complete, because a restore to an earlier revision selects the row by that. */
void sr_control_stamp_purge(struct sr_store *store, struct sr_bytes key,
                            const Strongroom__V1__PurgeScope *scope);

/* Makes a copy of @author the author of the rows that the current command changes from now on. */
void sr_control_set_author(struct sr_store *store, const char *author);

#endif
