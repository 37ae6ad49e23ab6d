/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens the replicated state, and applies Raft log entries to it. storage/mvcc/store.h describes
 * the store, its threads, and its invariants.
 */
#ifndef SR_STORAGE_STATE_STATE_H
#define SR_STORAGE_STATE_STATE_H

#include "storage/mvcc/store.h"

/* Open the store, or create it. This reads and checks every page of an existing file (pages.h,
 * index_check.h), which takes about a second for a gigabyte; but see check_bytes_max. The table
 * `meta` proves that the keys are right before any other table is read: with a wrong name key, LMDB
 * would compare names wrongly. SR_KEY, SR_REJECTED (another cluster's or member's), SR_FORMAT
 * (newer), SR_CORRUPT, SR_IO, SR_NO_SPACE. */
int sr_store_open(const struct sr_store_options *options, struct sr_store **ret,
                  struct sr_err *err);
/* Closes @store, which may be NULL. Close all views first. Unflushed changes remain in the Raft
 * log. */
void sr_store_close(struct sr_store *store);
SR_DEFINE_AUTO_PTR(sr_store_close, struct sr_store *);

/* ---- apply thread ---- */

struct sr_outcome_sink {
    /* Whether this node wants the outcomes of @origin's commands. If not, no response is built and
     * deliver is not called. */
    bool (*wanted)(void *arg, uint64_t origin);
    void (*deliver)(void *arg, struct sr_outcome *outcome);
    void *arg;
};

/* Applies the log entry @index, a batch of commands (proto/batch.h), unless it was already applied.
 * Its changes become visible to readers before this returns, and before outcomes are delivered.
 *
 * A command that fails reports the error in its outcome; this call still succeeds. Bytes that are
 * not a valid command in any version are skipped. SR_FORMAT for a batch from a newer version, and
 * any storage failure, are fatal to the node. */
int sr_store_apply(struct sr_store *store, uint64_t index, const uint8_t *data, size_t size,
                   const struct sr_outcome_sink *sink, struct sr_err *err);
/* Applies an entry of @term without commands (a barrier). It only advances the applied index. */
int sr_store_apply_empty(struct sr_store *store, uint64_t index, uint64_t term, struct sr_err *err);
/* Applies a Raft configuration entry. @data is in libraft's format and opaque to the store, which
 * keeps a copy because a snapshot must contain the configuration at its index. SR_FORMAT if it is
 * longer than SR_CONFIGURATION_BYTES_MAX. */
int sr_store_apply_configuration(struct sr_store *store, uint64_t index, uint64_t term,
                                 const uint8_t *data, size_t size, struct sr_err *err);

#endif
