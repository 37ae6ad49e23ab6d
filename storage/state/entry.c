/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies one committed entry of the Raft log, according to its type.
 */
#include "storage/state/entry.h"

#include "proto/batch.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/state.h"

/* Whether @entry is a batch. A batch of a newer format counts too: the store rejects it, and the
 * node stops. */
static bool is_batch(const struct sr_raftlog_entry *entry)
{
    struct sr_batch_reader batch;
    int status = sr_batch_open(&batch, entry->data.data, entry->data.size, NULL);
    return status == SR_FORMAT || (status == SR_OK && batch.term == entry->term);
}

int sr_entry_apply(struct sr_store *store, uint64_t index, const struct sr_raftlog_entry *entry,
                   const struct sr_outcome_sink *sink, struct sr_err *err)
{
    if (entry->type == SR_ENTRY_CONFIGURATION) {
        return sr_store_apply_configuration(store, index, entry->term, entry->data.data,
                                            entry->data.size, err);
    }
    if (entry->type != SR_ENTRY_COMMAND) {
        return sr_store_apply_empty(store, index, entry->term, err);
    }
    if (!is_batch(entry)) {
        sr_count(&store->metrics.apply_skipped, 1);
        return sr_store_apply_empty(store, index, entry->term, err);
    }
    return sr_store_apply(store, index, entry->data.data, entry->data.size, sink, err);
}

int sr_entries_replay(struct sr_store *store, struct sr_raftlog *log, uint64_t last, bool durably,
                      struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf scratch = {0};
    struct sr_raftlog_entry entry;
    for (uint64_t index = sr_store_applied_index(store) + 1; index <= last; index++) {
        SR_TRY(sr_raftlog_read(log, index, &scratch, &entry, err));
        SR_TRY(sr_entry_apply(store, index, &entry, NULL, err));
        if (sr_store_freeze(store, false)) {
            SR_TRY(sr_store_flush(store, err));
        }
    }
    while (durably && sr_store_durable_index(store) < sr_store_applied_index(store)) {
        (void)sr_store_freeze(store, true);
        SR_TRY(sr_store_flush(store, err));
    }
    return SR_OK;
}
