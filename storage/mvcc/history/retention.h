/* SPDX-License-Identifier: Apache-2.0
 *
 * Some records must keep every version for years, while others, such as locks, must be
 * compacted. The policy therefore names key patterns whose history is retained, and a legal hold
 * does the same for one subject (a person's key prefix). A purge or an erasure removes such
 * history nevertheless.
 *
 * This module decides which versions a compaction removes (decision 0177). Each key has its own
 * compact revision:
 *
 *    the store's;
 *    or, if a retained pattern or a legal hold matches, the one from when that began;
 *    or, if it is later, the bound of a purge, or of an erasure that the store's compact revision
 *    has reached (marker.h).
 *
 * Which versions remain readable depends only on replicated state. So members agree on what can be
 * read, however far each has removed versions. Any thread.
 *
 * Retention starts at the compact revision of its time, because some members have already
 * removed what is older.
 */
#ifndef SR_STORAGE_MVCC_HISTORY_RETENTION_H
#define SR_STORAGE_MVCC_HISTORY_RETENTION_H

#include "proto/policy.pb-c.h"
#include "storage/mvcc/history/hold_set.h"
#include "storage/mvcc/mvcc.h"
#include "storage/mvcc/system_record.h"

struct sr_state;

/* It is above every revision, so the minimum with a compact revision needs no special case. */
#define SR_NOT_RETAINED INT64_MAX

/* The retained patterns and the legal holds as of one log entry. Zeroed, it retains nothing. */
struct sr_retention {
    const Strongroom__V1__PolicyState *policy;
    struct sr_hold_set *holds;
};

/* Borrows from @record, which is a version of SR_SYSTEM_POLICY, or NULL. It takes no references, so
 * the result must not be passed to sr_retention_close. */
static inline struct sr_retention sr_retention_in(const struct sr_system_record *record)
{
    return record != NULL ? (struct sr_retention){record->message, record->holds}
                          : (struct sr_retention){0};
}

/* Returns references to what readers of @store see. */
struct sr_retention sr_store_retention(struct sr_store *store);
/* Releases the references in @retention, and zeroes it. */
void sr_retention_close(struct sr_retention *retention);

/* If this is false, compaction need not decrypt the name of each event to match it. */
static inline bool sr_retains_any(struct sr_retention retention)
{
    return retention.policy != NULL &&
           (retention.policy->n_retained > 0 || retention.holds != NULL);
}

/* Returns the revision from which all keys that start with the key or pattern @key are retained,
 * or SR_NOT_RETAINED. */
int64_t sr_retained_from(struct sr_retention retention, struct sr_bytes key);
/* Returns the latest revision from which a pattern or hold that existed at @time_ms retains, or -1.
 * A search by time needs this, because compaction may have removed the event of that revision.
 */
int64_t sr_retained_by_time(struct sr_retention retention, uint64_t time_ms);
/* Returns the first revision of the history that @before retains and @after does not, or
 * SR_NOT_RETAINED. Compaction has skipped that history, and must return to this revision. */
int64_t sr_released_from(struct sr_retention before, struct sr_retention after);

/* ---- In a view. An error means that the store has failed. ---- */

/* Returns references, for sr_retention_close. For a reader, they may be newer than @view. That is
 * safe, because a new rule retains only history that was still readable when it was added. Apply's
 * view gets the rules as of the last command, so that all members decide alike. */
struct sr_retention sr_view_retention(const struct sr_view *view);
/* Returns the prefix of @key that is its subject. It is empty if there is none. An erasure writes
 * one marker for the entire subject, which a key finds by this prefix. */
struct sr_bytes sr_view_subject(const struct sr_view *view, struct sr_bytes key);
/* The epoch that the last erasure of the subject of @key started, or 0. The upload of a blob stores
 * it, so that a later erasure ends the upload. */
uint32_t sr_view_erased_epoch(struct sr_view *view, struct sr_bytes key);
/* Sets @ret to the highest bound of the markers for @key or its subject up to @revision, or to -1.
 * Pass the compact revision for those that compaction carries out, or INT64_MAX for all.
 */
int sr_view_last_purge(struct sr_view *view, struct sr_bytes key, int64_t revision, int64_t *ret,
                       struct sr_err *err);
/* Replaces the store's compact revision in @revision by that of @key. */
int sr_key_compact_revision(struct sr_view *view, struct sr_retention retention,
                            struct sr_bytes key, int64_t *revision, struct sr_err *err);
/* SR_NOT_FOUND, without @err: the compaction or a purge of @state removes @version. A reader must
 * then omit it even if this node still stores it. A snapshot passes the retention and the
 * state that it began with, so that all its views select the same versions. */
int sr_check_retained(struct sr_view *view, struct sr_retention retention,
                      const struct sr_state *state, struct sr_bytes key,
                      const struct sr_version *version, struct sr_err *err);
/* The same, with the retention and the state of @view. */
int sr_view_check_retained(struct sr_view *view, struct sr_bytes key,
                           const struct sr_version *version, struct sr_err *err);
/* Finds the oldest stored version of @key at or after @revision, by bisection. It is zeroed if
 * there is none. @revision must be positive. The search charges @work, but completes even if that
 * is exhausted. A view by itself finds only the newest version up to a revision. The collection of
 * blobs, for example, needs this to learn whether a stored version still refers to a blob. */
int sr_view_get_oldest(struct sr_view *view, struct sr_bytes key, int64_t revision,
                       struct sr_work *work, struct sr_version *ret, struct sr_err *err);
/* Returns the revision from which one pattern or hold retains all @keys, or SR_NOT_RETAINED. */
int64_t sr_view_retained_from(const struct sr_view *view, const struct sr_interval *keys);
/* As sr_view_lacks_revision, but false for a compacted revision if a pattern or hold retains the
 * common prefix of @keys from there on. One rule must cover the entire range, or a read could
 * silently lack some keys. The result stays true for a revision that a restore has skipped. A
 * read at a compacted revision must omit the versions of erased subjects, by
 * sr_view_check_retained. */
bool sr_view_lacks_history(const struct sr_view *view, const struct sr_interval *keys,
                           int64_t revision);

#endif
