/* SPDX-License-Identifier: Apache-2.0
 *
 * Uploads, copies, deletes, and collects blobs, in the runs that have indexes.
 */
#ifndef SR_TESTS_SIMULATION_WORKLOAD_BLOBS_H
#define SR_TESTS_SIMULATION_WORKLOAD_BLOBS_H

#include <stdint.h>

#include "storage/state/blob/format.h"

struct sr_store;
struct world;

struct blobs {
    uint64_t at_ns;
    uint32_t step; /* counts the commands of uploads, three for each */
    uint64_t read; /* versions, by the checks */
    /* Of the current upload. */
    struct sr_blob blob;
    uint8_t token[SR_BLOB_UPLOAD_BYTES];
};

uint64_t blobs_next(const struct world *world);
void blobs_step(struct world *world);
/* The invariant: each version of a blob that @store can read has the data of its digest. */
void blobs_check(struct world *world, struct sr_store *store);

#endif
