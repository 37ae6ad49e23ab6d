/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens the replicated state, and applies Raft log entries to it. storage/mvcc/store.h describes
 * the store, its threads, and its invariants.
 *
 * The store is one node's copy of that state. All nodes apply the same committed entries in the
 * same order, and must get the same result. Apply writes only to memory, and another thread flushes
 * that to LMDB later. Until then, the Raft log makes the changes durable, and a restart applies
 * them again.
 */
#ifndef SR_STORAGE_STATE_STATE_H
#define SR_STORAGE_STATE_STATE_H

#include "storage/mvcc/store.h"

/* Opens the store, or creates it. This reads and checks every page of an existing file (pages.h,
 * index_check.h), because LMDB trusts its file, and can crash on a corrupt one. That takes about a
 * second for a gigabyte. A file beyond options->check_bytes_max is checked only in part, so that
 * the start stays short, and the caller must scrub it later. The table `meta` proves that the keys
 * are right before any other table is read: with a wrong name key, LMDB would compare names
 * wrongly.
 *
 * @options and its directory name are copied, and its other pointers are borrowed. The errors are
 * SR_KEY, SR_REJECTED (another cluster's or member's), SR_FORMAT (newer), SR_CORRUPT, SR_IO,
 * SR_NO_SPACE. */
int sr_store_open(const struct sr_store_options *options, struct sr_store **ret,
                  struct sr_err *err);
/* Closes @store, which may be NULL. Close all views and release all pins first, since they point
 * into the store. Unflushed changes remain in the Raft log. */
void sr_store_close(struct sr_store *store);
SR_DEFINE_AUTO_PTR(sr_store_close, struct sr_store *);

/* ---- apply thread ---- */

/* Receives the results of commands, on the apply thread. Every node applies a command, but its
 * client waits only on the node that proposed it, which the command's origin identifies. */
struct sr_outcome_sink {
    /* Whether this node wants the outcomes of @origin's commands. If not, deliver is not called,
     * and a response is built only if it must be stored for retries. */
    bool (*wanted)(void *arg, uint64_t origin);
    /* Called in the order of the commands. @outcome is valid only during the call, and its body is
     * freed afterward unless the callee has taken it. */
    void (*deliver)(void *arg, struct sr_outcome *outcome);
    void *arg;
};

/* Applies the log entry @index, a batch of commands (proto/batch.h), unless it was already applied.
 * A gap in the indexes aborts, because it would lose commands. The batch contains its term, so that
 * is not a parameter. The changes become visible to readers before outcomes are delivered, so a
 * client can read its own write. Outcomes need not wait for a flush, because the entry is
 * committed. @sink may be NULL if no client waits.
 *
 * A rejected command reports its error in its outcome, and this call still succeeds. Bytes that are
 * not a valid command in any version are skipped, because they would otherwise stop all nodes.
 *
 * Every error fails the store: other nodes may apply the entry, so this one cannot continue without
 * it. No outcome of the entry is delivered, and later calls return the failure. SR_FORMAT: the
 * entry or the cluster's feature level needs a newer version. SR_CORRUPT: the batch is malformed
 * (entry.h skips those), or its term decreases. The storage can also fail. */
int sr_store_apply(struct sr_store *store, uint64_t index, const uint8_t *data, size_t size,
                   const struct sr_outcome_sink *sink, struct sr_err *err);
/* Applies an entry of @term without commands (a barrier). It only advances the applied index and
 * term, so that the next entry follows without a gap. SR_CORRUPT if the term decreases. */
int sr_store_apply_empty(struct sr_store *store, uint64_t index, uint64_t term, struct sr_err *err);
/* Applies a Raft configuration entry. @data is in libraft's format and opaque to the store, which
 * keeps a copy because a snapshot must contain the configuration at its index. SR_FORMAT if it is
 * empty or longer than SR_CONFIGURATION_BYTES_MAX, and SR_CORRUPT if the term decreases. Both fail
 * the store. */
int sr_store_apply_configuration(struct sr_store *store, uint64_t index, uint64_t term,
                                 const uint8_t *data, size_t size, struct sr_err *err);

#endif
