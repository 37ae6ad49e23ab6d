/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads the pages that the next steps of an index's build or drop will need (build.h). Apply would
 * otherwise wait for the disk at each record, and all writes and audited reads would wait with it.
 *
 * What is read is discarded, so no result of apply depends on it, and errors are ignored. Any
 * thread but apply's may use this, one at a time.
 */
#ifndef SR_STORAGE_STATE_INDEX_READ_AHEAD_H
#define SR_STORAGE_STATE_INDEX_READ_AHEAD_H

#include "proto/policy.pb-c.h"
#include "storage/mvcc/store.h"

/* The number of records in a batch. It exceeds that of a usual step. */
#define SR_INDEX_READ_AHEAD_RECORDS 256

/* Initialize to zero. The keys can name people, so they are wiped. */
struct sr_index_read_ahead {
    unsigned id;               /* of the index */
    struct sr_buf position;    /* of its scan at the last call */
    struct sr_buf batch_start; /* the last batch has the keys after this one */
    struct sr_buf batch_end;   /* and up to this one */
    bool is_at_end;            /* that batch was the last of the scan */
};

/* Reads the next batch of records, if the scan of @index has reached the previous one. @index is
 * unfinished in the published policy of @store. Blocks on the disk. Returns the number of records,
 * so two calls in a row stay between one and two batches ahead. */
size_t sr_index_read_ahead(struct sr_index_read_ahead *ahead, struct sr_store *store,
                           const Strongroom__V1__IndexStatus *index);
void sr_index_read_ahead_close(struct sr_index_read_ahead *ahead);

#endif
