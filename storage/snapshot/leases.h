/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes leases in a snapshot or an incremental stream. In a snapshot they directly follow the
 * header, SR_SNAPSHOT_LEASES_PER_CHUNK per chunk, so a chunk's number determines its leases. For
 * use inside storage/ only.
 *
 *    'L' leases  number u64, id u64, TTL u64, revision of the grant u64, grantor u64;
 *                ascending by number
 */
#ifndef SR_STORAGE_SNAPSHOT_LEASES_H
#define SR_STORAGE_SNAPSHOT_LEASES_H

#include "storage/mvcc/lease/leases.h"
#include "storage/mvcc/store_internal.h"

#define SR_SNAPSHOT_LEASES_PER_CHUNK 32768

/* How many chunks have leases, if there are @count. */
static inline uint64_t sr_snapshot_lease_chunks(uint64_t count)
{
    return (count + SR_SNAPSHOT_LEASES_PER_CHUNK - 1) / SR_SNAPSHOT_LEASES_PER_CHUNK;
}

/* Appends all leases that @view sees in LMDB to @out, as struct sr_lease. @granted is the stored
 * number of leases ever granted. SR_LIMIT: the first lease is being written; retry. */
int sr_snapshot_leases_read(struct sr_view *view, uint64_t granted, struct sr_buf *out,
                            struct sr_err *err);
/* Append leases from @leases, from number @first on, to @chunk until it is full. */
void sr_snapshot_leases_pack(const struct sr_buf *leases, size_t first, struct sr_buf *chunk);
/* The same for those that were granted at revision @since or later, the newest first. */
int sr_snapshot_leases_read_since(struct sr_view *view, int64_t since, struct sr_buf *out,
                                  struct sr_err *err);
/* Read one lease. SR_CORRUPT. */
int sr_snapshot_lease_read(struct sr_reader *reader, struct sr_lease *ret, struct sr_err *err);
/* Add the leases in @reader to @store, where they must not be yet. SR_CORRUPT. */
int sr_snapshot_leases_put(struct sr_store *store, struct sr_reader *reader, struct sr_err *err);

#endif
