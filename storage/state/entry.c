/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies one committed entry of the Raft log, according to its type. A running node and the replay
 * of a stored log both come through here, so they interpret a log in the same way.
 *
 * Every entry advances the applied index, even one without commands, because the store accepts only
 * consecutive indexes.
 */
#include "storage/state/entry.h"

#include "proto/batch.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/state.h"

/* Whether @entry is a batch of commands. A batch repeats the term of its entry, and apply uses that
 * copy, so the two must agree. A batch of a newer format counts too, and then stops the node.
 * Skipping it would make this node diverge from the newer ones that apply it. */
static bool is_batch(const struct sr_raftlog_entry *entry)
{
    struct sr_batch_reader batch;
    int status = sr_batch_open(&batch, entry->data.data, entry->data.size, NULL);
    return status == SR_FORMAT || (status == SR_OK && batch.term == entry->term);
}

int sr_entry_apply(struct sr_store *store, uint64_t index, const struct sr_raftlog_entry *entry,
                   const struct sr_outcome_sink *sink, struct sr_err *err)
{
    /* The store keeps the Raft configuration for snapshots, whose receivers never see this
     * entry. */
    if (entry->type == SR_ENTRY_CONFIGURATION) {
        return sr_store_apply_configuration(store, index, entry->term, entry->data.data,
                                            entry->data.size, err);
    }
    /* This is a barrier, which Raft commits for its own purposes, and which has no content. */
    if (entry->type != SR_ENTRY_COMMAND) {
        return sr_store_apply_empty(store, index, entry->term, err);
    }
    /* Disks and connections authenticate their bytes, so this is no local corruption: all nodes
     * have the same malformed entry, and all skip it. The metric makes that visible. A failure
     * would instead stop the entire cluster, and again at each start. */
    if (!is_batch(entry)) {
        sr_count(&store->metrics.apply_skipped, 1);
        return sr_store_apply_empty(store, index, entry->term, err);
    }
    return sr_store_apply(store, index, entry->data.data, entry->data.size, sink, err);
}

/* The replay starts after the store's applied index, so a caller can catch up in several calls. It
 * omits @durably from some of them to save a flush for each. An error does not undo the entries
 * that are already applied. */
int sr_entries_replay(struct sr_store *store, struct sr_raftlog *log, uint64_t last, bool durably,
                      struct sr_err *err)
{
    /* The buffer holds decrypted entries, so it is wiped. */
    SR_AUTO(sr_buf_wipe) struct sr_buf scratch = {0};
    struct sr_raftlog_entry entry;
    for (uint64_t index = sr_store_applied_index(store) + 1; index <= last; index++) {
        SR_TRY(sr_raftlog_read(log, index, &scratch, &entry, err));
        /* No client waits for a replayed command, so there is no sink for its outcome. */
        SR_TRY(sr_entry_apply(store, index, &entry, NULL, err));
        /* This store has no flush thread. Changes collect in a memtable, which is frozen when it is
         * full. Unless it is then written here, all changes of the log accumulate in memory. */
        if (sr_store_freeze(store, false)) {
            SR_TRY(sr_store_flush(store, err));
        }
    }
    /* A flush writes only the frozen memtable. If one was frozen already, the active one needs a
     * second round. The freeze is forced because the last memtable is not full. Its result is not
     * needed, because the durable index shows the progress. Afterward, the database no longer
     * depends on these entries of the log. */
    while (durably && sr_store_durable_index(store) < sr_store_applied_index(store)) {
        (void)sr_store_freeze(store, true);
        SR_TRY(sr_store_flush(store, err));
    }
    return SR_OK;
}
