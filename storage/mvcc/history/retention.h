/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which versions a compaction removes (decision 0177). Each key has its own compact
 * revision:
 *
 *    the store's;
 *    or, if a retained pattern or a legal hold matches, the one from when that began;
 *    or, if it is later, the bound of a purge marker that the store's compact revision has reached.
 *
 * It never decreases, and depends only on replicated state. So members agree on what can be read,
 * however far each has removed versions. Any thread.
 */
#ifndef SR_STORAGE_MVCC_HISTORY_RETENTION_H
#define SR_STORAGE_MVCC_HISTORY_RETENTION_H

#include "proto/policy.pb-c.h"
#include "storage/mvcc/history/hold_set.h"
#include "storage/mvcc/mvcc.h"
#include "storage/mvcc/system_record.h"

#define SR_NOT_RETAINED INT64_MAX

/* The retained patterns and the legal holds as of one log entry. Zeroed, it retains nothing. */
struct sr_retention {
    const Strongroom__V1__PolicyState *policy;
    struct sr_hold_set *holds;
};

/* Borrows from @record, which is a version of SR_SYSTEM_POLICY, or NULL. */
static inline struct sr_retention sr_retention_in(const struct sr_system_record *record)
{
    return record != NULL ? (struct sr_retention){record->message, record->holds}
                          : (struct sr_retention){0};
}

/* Returns references to what readers of @store see. */
struct sr_retention sr_store_retention(struct sr_store *store);
/* Releases the references in @retention, and zeroes it. */
void sr_retention_close(struct sr_retention *retention);

static inline bool sr_retains_any(struct sr_retention retention)
{
    return retention.policy != NULL &&
           (retention.policy->n_retained > 0 || retention.holds != NULL);
}

/* Returns the revision from which all keys that start with the key or pattern @key are retained,
 * or SR_NOT_RETAINED. */
int64_t sr_retained_from(struct sr_retention retention, struct sr_bytes key);
/* Returns the latest revision from which a pattern or hold that existed at @time_ms retains, or -1.
 */
int64_t sr_retained_by_time(struct sr_retention retention, uint64_t time_ms);
/* Returns the first revision of the history that @before retains and @after does not, or
 * SR_NOT_RETAINED. */
int64_t sr_released_from(struct sr_retention before, struct sr_retention after);

/* ---- Purge markers ----
 *
 * A marker is the tombstone of an internal key that names a record or a subject. Its
 * create_revision is its bound: the revision to which it compacts them. */

enum sr_purge_kind { SR_PURGE_KEY = 'K', SR_PURGE_SUBJECT = 'P' };

/* Sets the empty @out to the key of the marker for @name. False: that is too long. */
bool sr_purge_marker(enum sr_purge_kind kind, struct sr_bytes name, struct sr_buf *out);
/* Whether @key is a marker's. If so, @ret gets the purged keys, and borrows from @key and the empty
 * @end. */
bool sr_purge_marker_keys(struct sr_bytes key, struct sr_buf *end, struct sr_interval *ret);

/* ---- In a view. An error means that the store has failed. ---- */

/* Returns references, for sr_retention_close. They may be newer than @view, which then has more
 * versions than it needs. */
struct sr_retention sr_view_retention(const struct sr_view *view);
/* Returns the prefix of @key that is its subject. It is empty if there is none. */
struct sr_bytes sr_view_subject(const struct sr_view *view, struct sr_bytes key);
/* The epoch that the last erasure of the subject of @key started, or 0. */
uint32_t sr_view_erased_epoch(struct sr_view *view, struct sr_bytes key);
/* Sets @ret to the highest bound of the markers for @key or its subject up to @revision, or to -1.
 */
int sr_view_last_purge(struct sr_view *view, struct sr_bytes key, int64_t revision, int64_t *ret,
                       struct sr_err *err);
/* Replaces the store's compact revision in @revision by that of @key. */
int sr_key_compact_revision(struct sr_view *view, struct sr_retention retention,
                            struct sr_bytes key, int64_t *revision, struct sr_err *err);
/* SR_NOT_FOUND, without @err: a compaction to @compact_revision removes @version. */
int sr_check_retained(struct sr_view *view, struct sr_retention retention, int64_t compact_revision,
                      struct sr_bytes key, const struct sr_version *version, struct sr_err *err);
/* The same, with the retention and the compact revision of @view. */
int sr_view_check_retained(struct sr_view *view, struct sr_bytes key,
                           const struct sr_version *version, struct sr_err *err);
/* Finds the oldest stored version of @key at or after @revision, by bisection. It is zeroed if
 * there is none. */
int sr_view_get_oldest(struct sr_view *view, struct sr_bytes key, int64_t revision,
                       struct sr_work *work, struct sr_version *ret, struct sr_err *err);
/* As sr_view_lacks_revision, but false if all of @keys are retained. A read at a compacted revision
 * must then omit purged versions, by sr_view_check_retained. */
bool sr_view_lacks_history(const struct sr_view *view, const struct sr_interval *keys,
                           int64_t revision);

#endif
