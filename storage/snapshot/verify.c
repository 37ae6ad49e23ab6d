/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads an entire store through a snapshot reader and discards the data, to verify that it is
 * complete and authentic.
 */
#include "storage/snapshot/snapshot.h"

int sr_snapshot_scrub(struct sr_store *store, uint64_t *ret_bytes, struct sr_err *err)
{
    SR_AUTO_PTR(sr_snapshot_reader_close) struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};

    *ret_bytes = 0;
    SR_TRY(sr_snapshot_reader_open(store, &reader, err));
    while (!chunk.last) {
        SR_TRY(sr_snapshot_reader_next(reader, &chunk, err));
        *ret_bytes += chunk.data.size;
    }
    return SR_OK;
}
