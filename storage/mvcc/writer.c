/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives the apply thread a view that includes unpublished changes, and adds versions to the active
 * memtable. The view is opened when a batch first needs it and closed when the batch is published,
 * so an idle store never holds an old LMDB snapshot open.
 *
 * In a large store, a put spends most of its time finding the version that it replaces. That lookup
 * is prefetched while the entry is being persisted (decision 0067). The result describes one key in
 * one LMDB snapshot, so it is valid for that snapshot whether or not the entry commits.
 */
#include "base/alloc.h"
#include "base/check.h"
#include "storage/mvcc/lmdb/record.h"
#include "storage/mvcc/store_internal.h"

#define LOOKUPS 2048
/* For fewer searches, waking the apply thread takes longer than they do. */
#define SEARCHES_MIN 8

struct sr_lookup {
    size_t snapshot; /* LMDB's transaction id */
    int status;      /* SR_OK or SR_NOT_FOUND */
    uint32_t name_size;
    struct sr_version version;
    uint8_t name[SR_ENCRYPTED_NAME_BYTES_MAX];
};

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

/* Returns the cache slot for @name. The last block of an encrypted name serves as a hash. */
static struct sr_lookup *slot_of(const struct sr_store *store, const struct sr_idx_key *name)
{
    return &store->lookups[sr_get_u32(name->bytes + name->encrypted_name_size - 4) % LOOKUPS];
}

void sr_writer_prefetch_lookup(struct sr_store *store, struct sr_bytes key)
{
    struct sr_view *view = sr_writer_view(store);
    struct sr_version version = {0};
    struct sr_idx_key name;

    if (view->open_status != SR_OK || key.size > SR_KEY_BYTES_MAX ||
        sr_memtables_get(view->tables, SR_TABLES, key, INT64_MAX) != NULL) {
        return;
    }
    name.encrypted_name_size = sr_name_encrypt(store->lmdb.codec, key.data, key.size, name.bytes);
    int status = sr_view_search(view, &name, INT64_MAX, &version);
    if (status != SR_OK && status != SR_NOT_FOUND) {
        return; /* apply will hit the same error */
    }
    if (store->lookups == NULL) {
        store->lookups = sr_calloc(LOOKUPS, sizeof(*store->lookups));
    }
    struct sr_lookup *lookup = slot_of(store, &name);
    lookup->snapshot = mdb_txn_id(view->txn);
    lookup->status = status;
    lookup->version = version;
    lookup->name_size = (uint32_t)name.encrypted_name_size;
    memcpy(lookup->name, name.bytes, name.encrypted_name_size);
}

int sr_writer_search(struct sr_store *store, struct sr_idx_key *name,
                     struct sr_version *ret_version)
{
    const struct sr_lookup *lookup = store->lookups == NULL ? NULL : slot_of(store, name);

    store->searches++;
    if (lookup == NULL || lookup->snapshot != mdb_txn_id(store->writer->txn) ||
        !sr_bytes_equal((struct sr_bytes){lookup->name, lookup->name_size},
                        (struct sr_bytes){name->bytes, name->encrypted_name_size})) {
        return sr_view_search(store->writer, name, INT64_MAX, ret_version);
    }
    sr_count(&store->metrics.prefetch_lookups, 1);
    if (lookup->status == SR_OK) {
        *ret_version = lookup->version;
    }
    return lookup->status;
}

bool sr_store_wants_prefetch(const struct sr_store *store)
{
    return atomic_load_explicit(&store->last_searches, memory_order_relaxed) >= SEARCHES_MIN;
}

void sr_writer_add(struct sr_store *store, struct sr_bytes key, struct sr_bytes value,
                   const struct sr_version *version)
{
    sr_check(key.size <= SR_KEY_BYTES_MAX);
    sr_memtable_add(store->active, key, value, version);
}

void sr_writer_detach(struct sr_store *store, int64_t lease)
{
    if (lease != 0) {
        sr_memtable_detach(store->active, lease);
    }
}
