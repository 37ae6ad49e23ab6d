/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies one committed entry of the Raft log, of any type, to the state.
 */
#ifndef SR_STORAGE_STATE_ENTRY_H
#define SR_STORAGE_STATE_ENTRY_H

#include "storage/raftlog/raftlog.h"
#include "storage/state/state.h"

/* Applies @entry at @index. storage/mvcc/store.h has a function for each entry type, and describes
 * the thread, @sink, and the errors.
 *
 * A command entry that is truncated, or is not a batch of its term, only advances the applied
 * index. All nodes agree on that, because disks and connections authenticate the bytes. */
int sr_entry_apply(struct sr_store *store, uint64_t index, const struct sr_raftlog_entry *entry,
                   const struct sr_outcome_sink *sink, struct sr_err *err);

/* For a store without threads: apply the entries of @log that it lacks, up to @last, and flush
 * whenever a memtable is full. With @durably, flush the rest, too. Also the errors of
 * sr_raftlog_read and sr_store_flush. */
int sr_entries_replay(struct sr_store *store, struct sr_raftlog *log, uint64_t last, bool durably,
                      struct sr_err *err);

#endif
