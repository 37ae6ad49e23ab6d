/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives the rows of many records on several threads, which is the main work of a rebuild
 * (rebuild.h). It reads the positions of the records from one sorter, and adds their rows to
 * another.
 *
 * A new state must also be read back, and a restore must test its subject keys. Each of these
 * passes would read and decrypt the same values. So the caller can supply the versions that it
 * reads back anyway, and inspect the result of their decryption (decision 0441).
 */
#ifndef SR_STORAGE_STATE_INDEX_DERIVE_H
#define SR_STORAGE_STATE_INDEX_DERIVE_H

#include "proto/policy.pb-c.h"
#include "storage/mvcc/lmdb/event_reader.h"
#include "storage/mvcc/mvcc.h"
#include "storage/sort/sorter.h"

/* With more threads, the other steps of a rebuild would take most of its time. */
#define SR_DERIVE_THREADS_MAX 4

/* Adds the live @version of @key to @records, which orders them as the table `log` does. */
int sr_derive_add_record(struct sr_sorter *records, struct sr_bytes key,
                         const struct sr_version *version, struct sr_err *err);

/* Consecutive versions that one thread processes. */
struct sr_derive_batch;
/* Adds a copy of @event, without its author. SR_CORRUPT: it contradicts the index by key. The other
 * errors are the sorter's. */
int sr_derive_batch_add(struct sr_derive_batch *batch, const struct sr_event *event,
                        struct sr_err *err);
/* Whether @batch has been given enough versions. It still accepts more. */
bool sr_derive_batch_is_full(const struct sr_derive_batch *batch);

/* The callbacks run on any of the threads, and @view belongs to that thread. */
struct sr_derive_source {
    /* Adds the next versions to @batch, in the order of the table `log`. It must omit no live one.
     * SR_NOT_FOUND, without @err: those were the last. The calls do not overlap. */
    int (*read)(void *arg, struct sr_view *view, struct sr_derive_batch *batch, struct sr_err *err);
    /* Optional. Gets each version that was added, as it is stored. @is_readable: it is not
     * encrypted, or its subject's key has decrypted it. The calls overlap, and have no order. */
    int (*inspect)(void *arg, struct sr_view *view, const struct sr_event *event, bool is_readable,
                   struct sr_err *err);
    void *arg;
};

/* The pointers are borrowed. */
struct sr_derive_options {
    struct sr_store *store; /* it must be flushed, and not change meanwhile */
    const Strongroom__V1__PolicyState *state;
    const struct sr_derive_source *source; /* NULL: only the records are read */
    struct sr_sorter *records;             /* finished */
    struct sr_sorter *rows; /* with an input for each thread, for storage/mvcc/index/loader.h */
    size_t threads;         /* including the caller's */
    size_t batch_bytes;     /* the size of the versions that a thread takes at a time */
    /* Optional. Runs on the caller's thread after each of its batches, which had @bytes. All
     * threads together have taken @records so far. An error cancels the work. */
    int (*report)(void *arg, uint64_t records, size_t bytes, struct sr_err *err);
    void *arg;
};

/* Derives the rows of all records. Sets @ret_conflicting to the sr_index_bit of each index that
 * cannot take one of them. It does not look for duplicates. All threads have exited when it
 * returns. The errors are those of the store, the sorters, and the callbacks. */
int sr_derive_rows(const struct sr_derive_options *options, uint64_t *ret_conflicting,
                   struct sr_err *err);

#endif
