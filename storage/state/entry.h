/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies committed entries of the Raft log to the state. An entry holds a batch of commands, a
 * Raft configuration, or nothing. Callers use this module, instead of choosing among the functions
 * of state.h, so that a replayed log leads to the same state as on a running node.
 */
#ifndef SR_STORAGE_STATE_ENTRY_H
#define SR_STORAGE_STATE_ENTRY_H

#include "storage/raftlog/raftlog.h"
#include "storage/state/state.h"

/* Applies @entry, which is borrowed, at @index. Apply thread. A gap in the indexes would lose
 * commands, and aborts. An index that was already applied is ignored, so no command runs twice.
 * @sink receives the results for waiting clients, and may be NULL. A rejected command is such a
 * result, and not an error. After an error, the entry may be half applied, so the store has failed,
 * and applies no more entries.
 *
 * A command entry that is malformed, or whose batch has another term than the entry, only advances
 * the applied index, because failing would stop every node for good. All nodes agree on that,
 * because disks and connections authenticate the bytes. A batch of a newer format fails with
 * SR_FORMAT instead, because newer nodes apply it. The two terms must agree because apply uses the
 * batch's copy. */
int sr_entry_apply(struct sr_store *store, uint64_t index, const struct sr_raftlog_entry *entry,
                   const struct sr_outcome_sink *sink, struct sr_err *err);

/* Applies the entries of @log that @store lacks, up to and including @last. This is for a store
 * without apply and flush threads, as in a recovery, a promotion, or a rotation of the data key. It
 * blocks, and flushes each full memtable to bound its memory. With @durably, it flushes the rest
 * too, so that the database no longer depends on those entries.
 *
 * The caller decides which entries count as committed. A recovery, for example, applies the whole
 * log, because any entry may have been acknowledged. @log must still have all entries after the
 * store's applied index. Fails as sr_entry_apply, sr_raftlog_read, and sr_store_flush do. The
 * earlier entries then stay applied, but need not be durable. */
int sr_entries_replay(struct sr_store *store, struct sr_raftlog *log, uint64_t last, bool durably,
                      struct sr_err *err);

#endif
