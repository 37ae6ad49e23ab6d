/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates, builds, and drops indexes. Their definitions are part of the policy record.
 *
 *    create ──► BUILDING ──► READY or FAILED ──drop──► DROPPING ──► removed
 *
 * A build and a drop both scan the records in key order, one step for each command.
 */
#ifndef SR_STORAGE_STATE_INDEX_BUILD_H
#define SR_STORAGE_STATE_INDEX_BUILD_H

#include "proto/limits.h"
#include "proto/policy.pb-c.h"
#include "storage/mvcc/store.h"

/* Any thread. These return NULL if there is no such index. */
Strongroom__V1__IndexStatus *sr_index_named(const Strongroom__V1__PolicyState *state,
                                            const char *name);
/* The index that the next step advances. Drops come first. Builds wait unless @has_space. */
Strongroom__V1__IndexStatus *sr_index_unfinished(const Strongroom__V1__PolicyState *state,
                                                 bool has_space);

/* ---- Apply thread ---- */

/* Edits the indexes of @state, which borrows from the editor until that is closed. */
struct sr_index_editor;
struct sr_index_editor *sr_index_editor_new(struct sr_store *store,
                                            Strongroom__V1__PolicyState *state);
void sr_index_editor_free(struct sr_index_editor *editor); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_index_editor_free, struct sr_index_editor *);

/* The state also borrows from @request. INDEX_INVALID, INDEX_EXISTS, TOO_MANY_INDEXES. */
enum sr_api_error sr_index_create(struct sr_index_editor *editor,
                                  const Strongroom__V1__IndexCreateRequest *request);
/* Returns the first error that creating the @count @requests in @state would have. Changes nothing.
 */
enum sr_api_error sr_indexes_check(struct sr_store *store, const Strongroom__V1__PolicyState *state,
                                   const Strongroom__V1__IndexCreateRequest *requests,
                                   size_t count);
/* INDEX_NOT_FOUND. */
enum sr_api_error sr_index_drop(struct sr_index_editor *editor, const char *name);
/* Runs one step of about @cost units, if any index is unfinished. The caller must install the
 * state. Fails only if the store fails. */
int sr_index_advance(struct sr_index_editor *editor, size_t cost, struct sr_err *err);

/* ---- A store without threads ---- */

/* Derives all entries of a state that came from a snapshot or a backup, and flushes them. It may be
 * repeated after a crash or SR_NO_SPACE. An index that conflicts with the records becomes FAILED
 * with @is_restore, and is SR_CORRUPT otherwise. SR_CLOSED if the optional @proceed, which gets the
 * approximate bytes of each step, returns false. */
int sr_indexes_rebuild(struct sr_store *store, bool is_restore,
                       bool (*proceed)(void *arg, size_t bytes), void *arg, struct sr_err *err);
/* Removes the keys from each failure that names the erased @subject, because the other record shows
 * its value. Fails only if the store fails. */
int sr_indexes_forget(struct sr_store *store, struct sr_bytes subject, struct sr_err *err);

#endif
