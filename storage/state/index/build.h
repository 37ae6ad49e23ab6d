/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates, builds, and drops indexes, which find records by fields of their JSON values. Their
 * definitions are part of the replicated policy record. Each node derives the entries itself, so
 * those are in no snapshot or backup, where their values would outlive an erasure (decision 0173).
 *
 *    create ──► BUILDING ──► READY or FAILED ──drop──► DROPPING ──► removed
 *
 * A build and a drop both scan the records in key order, one step for each command. A drop can also
 * interrupt a build.
 *
 * A single command would block all other writes for too long. The steps pass through the log
 * because an index can reject a put, so all members must agree on how far it is built.
 *
 * A build fails if a record has a duplicate in a unique index, or a value that cannot be indexed.
 * It then scans the records a second time to list all such conflicts, and stays BUILDING until that
 * ends. Creating a failed index again restarts its build.
 *
 * A takeover may have to build a unique index that was ready. Applications rely on that index, so
 * it has the mark was_ready until it is ready again, and meanwhile rejects the puts that it cannot
 * check (decision 0430).
 */
#ifndef SR_STORAGE_STATE_INDEX_BUILD_H
#define SR_STORAGE_STATE_INDEX_BUILD_H

#include "proto/limits.h"
#include "proto/policy.pb-c.h"
#include "storage/mvcc/store.h"
#include "storage/state/index/conflicts.h"

/* Any thread. These return NULL if there is no such index. */
Strongroom__V1__IndexStatus *sr_index_named(const Strongroom__V1__PolicyState *state,
                                            const char *name);
/* Returns the index that the next step advances. Drops come first, because they free space. Builds
 * need more, and wait unless @has_space. The leader proposes steps as long as there is one. */
Strongroom__V1__IndexStatus *sr_index_unfinished(const Strongroom__V1__PolicyState *state,
                                                 bool has_space);

/* Whether @index has no records, although some match its pattern, or the store had some at its
 * creation. A misspelled path or pattern is valid, and would cause that. False with allow_empty. */
bool sr_index_seems_misspelled(const struct sr_store *store,
                               const Strongroom__V1__IndexStatus *index);

/* Whether applications may rely on @index to keep duplicates out. */
static inline bool sr_index_guarantees_uniqueness(const Strongroom__V1__IndexStatus *index)
{
    return index->unique &&
           (index->state == STRONGROOM__V1__INDEX_STATUS__STATE__READY || index->was_ready);
}

/* ---- Apply thread ---- */

/* Whether creating @index again would restart its build. */
bool sr_index_can_restart(const struct sr_store *store, const Strongroom__V1__IndexStatus *index);

/* Edits the indexes of @state, which is the caller's shallow copy of the policy record. Other
 * threads read the original definitions, so the editor replaces them with copies. @state borrows
 * those, so install it before freeing the editor. */
struct sr_index_editor;
struct sr_index_editor *sr_index_editor_new(struct sr_store *store,
                                            Strongroom__V1__PolicyState *state);
void sr_index_editor_free(struct sr_index_editor *editor); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_index_editor_free, struct sr_index_editor *);

/* Adds an index in the state BUILDING, unless the same one exists. If that has failed, its build
 * restarts. One that is being dropped is INDEX_EXISTS, because it is about to disappear. The state
 * also borrows the texts and the arrays of paths in @request. After INDEX_INVALID, INDEX_EXISTS,
 * or TOO_MANY_INDEXES, it is unchanged. A repetition succeeds so that a client can retry its
 * request. */
enum sr_api_error sr_index_create(struct sr_index_editor *editor,
                                  const Strongroom__V1__IndexCreateRequest *request);
/* Passes the guarantee of @earlier, an index of another cluster, on to the index of that name,
 * which must exist and have the same definition. */
void sr_index_inherit(struct sr_index_editor *editor, const Strongroom__V1__IndexStatus *earlier);
/* Returns the first error that creating the @count @requests in @state would have. Changes nothing.
 * A command can thus be rejected before its first change, or before it becomes a pending action.
 */
enum sr_api_error sr_indexes_check(struct sr_store *store, const Strongroom__V1__PolicyState *state,
                                   const Strongroom__V1__IndexCreateRequest *requests,
                                   size_t count);
/* Starts to drop an index. It keeps its name and ID until its entries are removed, so that a new
 * index cannot inherit them. A repetition succeeds, and keeps the progress. INDEX_NOT_FOUND: no
 * index has @name. */
enum sr_api_error sr_index_drop(struct sr_index_editor *editor, const char *name);
/* Runs one step of about @cost units (core/cost.h), if any index is unfinished. Call it at most
 * once for an editor, which holds one position. The entries change at once, so the caller must
 * install the state. @cost decides where the step ends, and so must be the same on all members. A
 * conflict is no error, and only makes the index FAILED. Fails only if the store fails. */
int sr_index_advance(struct sr_index_editor *editor, size_t cost, struct sr_err *err);

/* Makes the index @id, which has met a conflict, start its scan again to list all of them. */
void sr_index_start_listing(struct sr_index_editor *editor, unsigned id);

/* ---- A store without threads ---- */

/* Removes each conflict that names a record which @filter selects. Its other record would otherwise
 * reveal an erased or purged value. The apply thread calls this too. Fails only if the store fails.
 */
int sr_indexes_forget(struct sr_store *store, struct sr_conflict_filter filter, struct sr_err *err);
/* The same for a command that installs the state of @editor itself. That must be a deep copy. */
void sr_index_editor_forget(struct sr_index_editor *editor, struct sr_conflict_filter filter);
/* Apply thread: records in the indexes that @editor has created whether the store has records. Call
 * it before the state is installed. Fails only if the store fails. */
int sr_index_editor_note_records(struct sr_index_editor *editor, struct sr_err *err);

#endif
