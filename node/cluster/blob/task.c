/* SPDX-License-Identifier: Apache-2.0
 *
 * Takes one step through the uploads in each round. A pass through all blobs follows a compaction,
 * an expired upload, or an election.
 */
#include "node/cluster/blob/task.h"

#include "base/clock.h"

#define TIMEOUT_MS       5000
#define ROUND_MS         20
#define PASS_INTERVAL_MS (UINT64_C(3600) * 1000)

/* Returns whether the pass is complete. */
static bool step(struct sr_blob_task *task, struct sr_blob_scan *scan,
                 const struct sr_controller_loop_options *node)
{
    uint64_t commit_ms = sr_commit_clock(sr_clock_wall_ms());
    int status = sr_blob_scan_step(scan, node->store, commit_ms, &(struct sr_err){0});
    if (scan->count > 0) {
        Strongroom__BlobGarbage garbage = STRONGROOM__BLOB_GARBAGE__INIT;
        garbage.keys = scan->keys;
        garbage.n_keys = scan->count;
        Strongroom__BlobChange change = SR_ONEOF(Strongroom__BlobChange, STRONGROOM__BLOB_CHANGE,
                                                 change, CHANGE_COLLECT, collect, &garbage);
        enum sr_api_error error = sr_proposer_propose(
            node->proposer, SR_COMMAND(BLOB, blob, &change), node->config->name, TIMEOUT_MS);
        if (error != SR_API_NONE || scan->is_of_uploads) {
            task->next_pass_ms = 0;
        }
    }
    return status == SR_OK;
}

void sr_blob_task_tick(struct sr_blob_task *task, const struct sr_controller_loop_options *node)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    if (!info.is_leader) {
        task->next_pass_ms = 0;
        return;
    }
    task->uploads.is_of_uploads = true;
    (void)step(task, &task->uploads, node);
    uint64_t now_ms = sr_clock_monotonic_ms();
    uint64_t batches = sr_store_compaction_batches(node->store);
    if (!task->is_scanning && (now_ms >= task->next_pass_ms || batches != task->batches)) {
        task->is_scanning = true;
        task->batches = batches;
        task->next_pass_ms = now_ms + PASS_INTERVAL_MS;
    }
    while (task->is_scanning && sr_clock_monotonic_ms() < now_ms + ROUND_MS) {
        task->is_scanning = !step(task, &task->parts, node);
    }
}
