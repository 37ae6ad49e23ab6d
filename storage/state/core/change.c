/* SPDX-License-Identifier: Apache-2.0
 *
 * Begins and ends the change of one command, and enforces the limit of its response.
 *
 * A change collects the command's events, which are its puts and deletes. They all get the same
 * revision, so the store's revision advances only at the end. They also form one link of the state
 * hash, a running hash that members compare to detect divergence. Readers see none of this until
 * the entire log entry is published.
 *
 * The limit of a response depends on the node's memory. If exceeding it stopped the command, the
 * nodes' states would diverge, so only the response is discarded.
 */
#include "storage/state/core/change.h"

#include "base/check.h"

void sr_reply_discard(struct sr_reply *reply)
{
    /* The flag keeps later operations from writing the rest of a response whose start is gone. It
     * also makes the client get an error instead of an empty response, although the command takes
     * effect. */
    reply->too_large = true;
    sr_buf_close(&reply->buf);
}

/* Callers check this while they build a response, so that an oversized one is freed before it grows
 * further. A reply is also not open if no client waits on this node and no result is stored. */
bool sr_reply_fits(struct sr_reply *reply)
{
    if (sr_reply_is_open(reply) && reply->buf.size > reply->limit) {
        sr_reply_discard(reply);
    }
    return sr_reply_is_open(reply);
}

/* The writer's view includes unpublished changes. Reading it at INT64_MAX, instead of the base
 * revision, lets a transaction see its own earlier puts. The compact revision decides which reads
 * of the past are rejected. It is replicated, whereas the members remove the older versions at
 * different times.
 *
 * The other fields, such as the budget, are optional, and are left to the caller. */
struct sr_change sr_change_begin(struct sr_store *store, struct sr_statehash *hash)
{
    return (struct sr_change){.store = store,
                              .hash = hash,
                              .view = sr_writer_view(store),
                              .base_revision = store->apply.revision,
                              .read_revision = INT64_MAX,
                              .compact_revision = store->apply.compact_revision};
}

int sr_change_end(struct sr_change *change, struct sr_err *err)
{
    /* As in etcd, a command that changes no key creates no revision. The first event begins the
     * link of the hash, so there is none to end either. */
    if (change->events == 0) {
        return SR_OK;
    }
    /* If another change had ended meanwhile, the events of both would have the same revision. */
    sr_check(change->store->apply.revision == change->base_revision);
    /* If hashing fails, the revision is not restored. The events cannot be undone either, so apply
     * fails the store, and never publishes the entry. */
    change->store->apply.revision = sr_change_revision(change);
    return sr_statehash_end(change->hash, change->store->apply.hash, err);
}
