/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates one revision: the puts and deletes of one command, their link in the state hash, and the
 * response. A command without puts or deletes creates no revision.
 */
#ifndef SR_STORAGE_STATE_KV_REVISION_H
#define SR_STORAGE_STATE_KV_REVISION_H

#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/state_hash.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/kv/cost.h"

/* A response under construction. If it exceeds its limit, it is discarded. The change still takes
 * effect, because not all nodes build responses. */
struct sr_reply {
    struct sr_buf buf;
    size_t limit;
    bool wanted;
    bool too_large;
};

static inline bool sr_reply_is_open(const struct sr_reply *reply)
{
    return reply->wanted && !reply->too_large;
}

/* Discards the response if it is too large. Returns whether it can still be written. Call it before
 * each sr_response_end, which cannot write larger lengths. */
bool sr_reply_fits(struct sr_reply *reply);
void sr_reply_discard(struct sr_reply *reply);

struct sr_plain_sizes;
struct sr_subject_patterns;

struct sr_change {
    struct sr_store *store; /* NULL: only reads */
    struct sr_statehash *hash;
    struct sr_view *view;
    struct sr_cost *cost;   /* of the command */
    struct sr_buf *touched; /* for the audit log: keys not named in the request; or NULL */
    int64_t base_revision;  /* before it */
    int64_t read_revision;  /* of a Range without one */
    int64_t compact_revision;
    uint32_t events;                            /* puts and deletes so far */
    const struct sr_subject_patterns *patterns; /* matching values are encrypted; NULL: none */
    bool subjects_known;                        /* all of those subjects have rows */
    struct sr_plain_sizes *plain_sizes;         /* of the puts; NULL: none is compressed */
};

/* Apply thread: start a change that follows the state in store->apply. */
struct sr_change sr_change_begin(struct sr_store *store, struct sr_statehash *hash);
/* Write the new revision and state hash, if there are any, to store->apply. SR_CRYPTO. */
int sr_change_end(struct sr_change *change, struct sr_err *err);

/* The revision so far. It is one higher than before as soon as there are events. */
static inline int64_t sr_change_revision(const struct sr_change *change)
{
    return change->base_revision + (change->events > 0);
}

/* Execute a request that has been validated and charged, so that only a failure of the store can
 * stop it. The fields of the response, except its header, go to @reply. */
int sr_change_put(struct sr_change *change, const Etcdserverpb__PutRequest *request,
                  struct sr_reply *reply, struct sr_err *err);
int sr_change_delete_range(struct sr_change *change,
                           const Etcdserverpb__DeleteRangeRequest *request, struct sr_reply *reply,
                           struct sr_err *err);

/* Calls @visit, which may change keys, for each live key of @interval. */
typedef int sr_change_visitor(struct sr_change *change, struct sr_bytes key, struct sr_err *err);
int sr_change_each(struct sr_change *change, const struct sr_interval *interval,
                   sr_change_visitor *visit, struct sr_err *err);

/* Puts the internal @key, or deletes it if @value is empty. */
int sr_change_set_internal(struct sr_change *change, struct sr_bytes key, struct sr_bytes value,
                           struct sr_err *err);

/* Ends the retention of the versions of @name before @bound. In one change, call it once for a
 * name, and after its deletions. @bound is limited to this revision. */
void sr_change_purge(struct sr_change *change, enum sr_purge_kind kind, struct sr_bytes name,
                     int64_t bound);
/* Between two changes: compact the history up to @revision, which is not compacted yet. SR_CRYPTO.
 */
int sr_compact(struct sr_store *store, struct sr_statehash *hash, int64_t revision,
               struct sr_err *err);

/* Deletes @keys, which exist and are in ascending order. */
int sr_change_delete_keys(struct sr_change *change, const struct sr_bytes *keys, size_t count,
                          struct sr_err *err);

#endif
