/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs the leases of a store into chunks, and validates received leases before adding them to the
 * new store.
 */
#include "storage/snapshot/leases.h"

#include <string.h>

#include "storage/mvcc/lease/lease_table.h"

int sr_snapshot_leases_read(struct sr_view *view, uint64_t granted, struct sr_buf *out,
                            struct sr_err *err)
{
    uint64_t after = 0;
    if (granted == 0) {
        return SR_OK;
    }
    if (!view->has_leases) {
        return sr_err_set(err, SR_LIMIT, "the first lease is being written");
    }
    return sr_leases_read(&view->decryptor, view->txn, &after, SIZE_MAX, out, err);
}

void sr_snapshot_leases_pack(const struct sr_buf *leases, size_t first, struct sr_buf *chunk)
{
    size_t count = leases->size / sizeof(struct sr_lease);
    for (size_t i = first; i < count && i < first + SR_SNAPSHOT_LEASES_PER_CHUNK; i++) {
        struct sr_lease lease;
        memcpy(&lease, leases->data + i * sizeof(lease), sizeof(lease));
        sr_buf_append_u64(chunk, lease.number);
        sr_lease_pack(&lease, sr_buf_extend(chunk, SR_LEASE_BYTES));
    }
}

int sr_snapshot_leases_read_since(struct sr_view *view, int64_t since, struct sr_buf *out,
                                  struct sr_err *err)
{
    return view->has_leases ? sr_leases_read_since(&view->decryptor, view->txn, since, out, err)
                            : SR_OK;
}

int sr_snapshot_lease_read(struct sr_reader *reader, struct sr_lease *ret, struct sr_err *err)
{
    uint64_t number = sr_read_u64(reader);
    struct sr_bytes packed = sr_read_bytes(reader, SR_LEASE_BYTES);
    return reader->failed ? sr_err_set(err, SR_CORRUPT, "truncated lease")
                          : sr_lease_unpack(packed.data, number, ret, err);
}

int sr_snapshot_leases_put(struct sr_store *store, struct sr_reader *reader, struct sr_err *err)
{
    while (sr_reader_left(reader) > 0) {
        struct sr_lease lease;
        struct sr_lease other;
        SR_TRY(sr_snapshot_lease_read(reader, &lease, err));
        if (lease.number <= store->apply.leases_granted || sr_lease_find(store, lease.id, &other)) {
            return sr_err_set(err, SR_CORRUPT, "lease %llu is a duplicate or out of order",
                              (unsigned long long)lease.number);
        }
        sr_lease_add(store, &lease);
    }
    return SR_OK;
}
