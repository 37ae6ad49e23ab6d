/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives the apply thread a view that includes unpublished changes, and adds versions to the active
 * memtable. The view is opened when a batch first needs it and closed when the batch is published,
 * so an idle store never holds an old LMDB snapshot open.
 *
 * A command must see the effects of earlier commands in its batch, which ordinary views hide
 * until the batch is complete. An open LMDB snapshot prevents the reuse of freed pages, and so
 * makes the file grow.
 *
 * Every new version passes through sr_writer_add, which keeps the caches of the key space
 * correct.
 */
#include "base/check.h"
#include "storage/mvcc/count/count_index.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/mvcc/store_internal.h"

struct sr_view *sr_writer_view(struct sr_store *store)
{
    struct sr_view *view = store->writer;

    if (sr_view_is_open(view)) {
        /* The view shares the active memtable, but has a copy of the state, which earlier commands
         * may have changed. Its tables stay current, because no memtable is frozen while it is
         * open. */
        view->state = store->apply;
        return view;
    }
    /* Clients cannot make this fail by taking all of LMDB's reader slots, because the view has had
     * its own since the store was opened. If LMDB itself has failed, the view stays closed, and
     * reads through it return the error, so callers need no separate error path. */
    view->open_status = sr_view_begin(view, true, &view->err);
    return view;
}

/* Code that serves both readers and apply uses this to avoid the cached key counts in apply. The
 * work with them depends on what a node has cached, but a command must cost the same on all
 * members. */
bool sr_view_is_writer(const struct sr_view *view)
{
    return view == view->store->writer;
}

void sr_writer_add(struct sr_store *store, struct sr_bytes key, struct sr_bytes value,
                   struct sr_bytes author, const struct sr_version *version)
{
    /* The caller must have rejected a longer key, because the buffers for encrypted names have a
     * fixed size. */
    sr_check(key.size <= SR_KEY_BYTES_MAX);
    sr_memtable_add(store->active, key, value, author, version);
    /* The cached counts are those of Range responses, which never include internal keys such as
     * the chunks of blobs. */
    if (!sr_key_is_internal(key)) {
        sr_count_index_apply(store->counts, key, version);
    } else if (sr_marker_kind_of(key) == SR_MARKER_PURGE) {
        /* The writer's view has a copy of the state, which the current command may still use. */
        store->apply.purge_revision = store->writer->state.purge_revision = version->mod_revision;
        if (version->create_revision > atomic_load(&store->purge_bound)) {
            atomic_store(&store->purge_bound, version->create_revision);
        }
    }
    /* This estimate lets the client's share of the database be charged before the flush. */
    store->active->version_bytes += sr_share_version_bytes(key.size, value.size + author.size);
    /* Scans of this thread skip gaps, which are intervals known to have only deleted keys. They
     * would miss this version if its key stayed inside one. There are two sets, because a scan may
     * be allowed to skip the deletions before the compact revision while it must still be charged
     * for later ones. */
    sr_gaps_split(&store->deleted_gaps, key);
    sr_gaps_split(&store->compacted_gaps, key);
}

/* A version has only its new lease. The flush also needs the previous one, to delete the row that
 * attaches the key to it. Call this directly after sr_writer_add, because it marks the version that
 * was added last. @lease is 0 if the key had none. */
void sr_writer_detach(struct sr_store *store, int64_t lease)
{
    if (lease != 0) {
        sr_memtable_detach(store->active, lease);
    }
}
