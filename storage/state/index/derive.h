/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives the rows of many records on several threads, which is the main work of a rebuild
 * (rebuild.h). It reads the records from one sorter, and adds their rows to another.
 */
#ifndef SR_STORAGE_STATE_INDEX_DERIVE_H
#define SR_STORAGE_STATE_INDEX_DERIVE_H

#include "proto/policy.pb-c.h"
#include "storage/mvcc/mvcc.h"
#include "storage/sort/sorter.h"

/* With more threads, the other steps of a rebuild would take most of its time. */
#define SR_DERIVE_THREADS_MAX 4

/* Adds the live @version of @key to @records, which orders them as the table `log` does. */
int sr_derive_add_record(struct sr_sorter *records, struct sr_bytes key,
                         const struct sr_version *version, struct sr_err *err);

/* The pointers are borrowed. */
struct sr_derive_options {
    struct sr_store *store; /* it must not change meanwhile */
    const Strongroom__V1__PolicyState *state;
    struct sr_sorter *records; /* finished */
    struct sr_sorter *rows;    /* with an input for each thread, for storage/mvcc/index/loader.h */
    size_t threads;            /* including the caller's */
    size_t batch_bytes;        /* the size of the records that a thread takes at a time */
    /* Runs on the caller's thread after each of its batches, which had @bytes. All threads together
     * have taken @records so far. An error cancels the work. */
    int (*report)(void *arg, uint64_t records, size_t bytes, struct sr_err *err);
    void *arg;
};

/* Derives the rows of all records. Sets @ret_conflicting to the sr_index_bit of each index that
 * cannot take one of them. It does not look for duplicates. All threads have exited when it
 * returns. The errors are those of the store, the sorters, and `report`. */
int sr_derive_rows(const struct sr_derive_options *options, uint64_t *ret_conflicting,
                   struct sr_err *err);

#endif
