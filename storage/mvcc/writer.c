/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives the apply thread a view that includes unpublished changes, and adds versions to the active
 * memtable. The view is opened when a batch first needs it and closed when the batch is published,
 * so an idle store never holds an old LMDB snapshot open.
 */
#include "base/check.h"
#include "storage/mvcc/count/count_index.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/mvcc/store_internal.h"

struct sr_view *sr_writer_view(struct sr_store *store)
{
    struct sr_view *view = store->writer;

    if (sr_view_is_open(view)) {
        view->state = store->apply;
        return view;
    }
    /* This can fail only if the disk fails, as the transaction has had its reader slot since the
     * store was opened. Reads through the view then return the error. */
    view->open_status = sr_view_begin(view, true, &view->err);
    return view;
}

bool sr_view_is_writer(const struct sr_view *view)
{
    return view == view->store->writer;
}

void sr_writer_add(struct sr_store *store, struct sr_bytes key, struct sr_bytes value,
                   const struct sr_version *version)
{
    sr_check(key.size <= SR_KEY_BYTES_MAX);
    sr_memtable_add(store->active, key, value, version);
    if (!sr_key_is_internal(key)) {
        sr_count_index_apply(store->counts, key, version);
    }
    store->active->version_bytes += sr_share_version_bytes(key.size, value.size);
    sr_gaps_split(&store->deleted_gaps, key);
    sr_gaps_split(&store->compacted_gaps, key);
}

void sr_writer_detach(struct sr_store *store, int64_t lease)
{
    if (lease != 0) {
        sr_memtable_detach(store->active, lease);
    }
}
