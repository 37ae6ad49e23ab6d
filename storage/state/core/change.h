/* SPDX-License-Identifier: Apache-2.0
 *
 * Holds what one command has done so far, and its response. These are a change and a reply, and
 * kv/revision.h adds puts and deletes to them.
 *
 * A change collects events, which are puts and deletes, and gives all of them one new revision.
 * They are written to the store at once and cannot be undone, so a command must be rejected before
 * its first event. A change borrows all that it points to. Apply thread.
 */
#ifndef SR_STORAGE_STATE_CORE_CHANGE_H
#define SR_STORAGE_STATE_CORE_CHANGE_H

#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/state_hash.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/core/cost.h"

/* A response under construction. If it exceeds its limit, it is discarded. The change still takes
 * effect: not all nodes build responses, and their limits differ, so their states would diverge. */
struct sr_reply {
    /* The packed fields without the header, or after a rejection, the end of the error's text. */
    struct sr_buf buf;
    /* In bytes. It keeps a small request for many records from exhausting the node's memory. */
    size_t limit;
    /* A client waits on this node, or the result is stored for retries. Otherwise the node saves
     * the work of building a response that it would not use. */
    bool wanted;
    /* The response was discarded, and the client gets an error instead. */
    bool too_large;
};

/* Whether fields should be appended. Nothing but the response may depend on this. */
static inline bool sr_reply_is_open(const struct sr_reply *reply)
{
    return reply->wanted && !reply->too_large;
}

/* Discards the response if it is too large. Returns whether it can still be written. Call it before
 * ending a nested message of unbounded size, because sr_response_end aborts at a length of 256 MiB
 * or more. */
bool sr_reply_fits(struct sr_reply *reply);
/* Frees the response and marks it as too large, for a caller that knows that more will not fit. */
void sr_reply_discard(struct sr_reply *reply);

struct sr_plain_sizes;
struct sr_subject_patterns;

struct sr_change {
    struct sr_store *store;
    /* Adds the events to the state hash, which members compare to detect divergence. */
    struct sr_statehash *hash;
    /* The writer's view, which includes the changes that readers do not see yet. */
    struct sr_view *view;
    /* The command's budget of work. NULL for a change that is not charged. Without a budget, a
     * request of a few bytes could occupy the apply thread of every member for long. */
    struct sr_cost *cost;
    /* Collects keys for the audit log that the request alone does not determine, such as those of a
     * revoked lease. May be NULL. */
    struct sr_buf *touched;
    /* The store's revision before the change. All events get the next one, and the store's own
     * advances only at the end. */
    int64_t base_revision;
    /* For a Range without a revision. It is INT64_MAX, so that a transaction sees its own puts. */
    int64_t read_revision;
    /* The store's compact revision before the change. Members remove older versions at different
     * times, so a result may depend on this number, but not on which of those are still stored. */
    int64_t compact_revision;
    /* Packed (storage/mvcc/version_author.h), and stored in each version of a record. Empty: the
     * cluster makes this change by itself. */
    struct sr_bytes author;
    uint32_t events; /* puts and deletes so far */
    /* The keys whose values are encrypted for a subject, a person who can be erased. NULL: none. */
    const struct sr_subject_patterns *patterns;
    /* All subjects of the command already have rows in the table of subject keys, so that its puts
     * need not add any. The receiving node has checked that, which saves apply a lookup for each
     * put. */
    bool subjects_known;
    /* The uncompressed sizes of the puts' values. NULL: none is compressed. The values arrive
     * compressed and perhaps encrypted, but each version records its size, by which reads are
     * charged. */
    struct sr_plain_sizes *plain_sizes;
};

/* Starts a change that follows the state in store->apply. The caller sets the optional fields. Only
 * one change at a time may have events, since both would take the same revision. */
struct sr_change sr_change_begin(struct sr_store *store, struct sr_statehash *hash);
/* Writes the new revision and state hash to store->apply. As in etcd, a change without events
 * creates no revision. End a change with events only once, because a second call aborts. SR_CRYPTO:
 * hashing has failed. The events are already written, so the store must then fail. */
int sr_change_end(struct sr_change *change, struct sr_err *err);

/* The revision so far. It is one higher than before as soon as there are events. Use it while the
 * change is open, because the store's revision does not include them yet. */
static inline int64_t sr_change_revision(const struct sr_change *change)
{
    return change->base_revision + (change->events > 0);
}

#endif
