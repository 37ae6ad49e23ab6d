/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns the configuration into the options of the store and the Raft log, and opens both. It also
 * checks the node's feature level against the state.
 */
#include "node/daemon/storage.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "node/consensus/core/log_start.h"
#include "node/daemon/member_checks.h"
#include "node/datadir/install.h"
#include "node/datadir/needs_check.h"
#include "node/datadir/scrub_file.h"
#include "node/failover/startup.h"
#include "proto/budgets.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/state.h"

/* A node below the cluster's feature level would fail at the next command. */
static int check_feature_level(const struct sr_config *config, struct sr_store *store,
                               struct sr_err *err)
{
    unsigned level = config->cluster.max_feature_level;
    unsigned needed = sr_store_feature_level(store);
    if (level >= needed) {
        return SR_OK;
    }
    return sr_err_set(
        err, SR_REJECTED,
        "this node is limited to feature level %u, but the cluster's feature level is %u", level,
        needed);
}

/* Opening has already checked all pages and segments, which leaves the records. */
static int run_full_check(const struct sr_config *config, const struct sr_datadir *dir,
                          struct sr_store *store, struct sr_err *err)
{
    SR_TRY(sr_scrub_all(store, err));
    struct sr_scrub_progress progress = {.completed_ms = sr_clock_wall_ms()};
    sr_scrub_file_write(dir->state_path, &progress);
    sr_needs_check_clear(config->data_dir);
    return SR_OK;
}

static struct sr_install_options options_of(const struct sr_config *config,
                                            const struct sr_datadir *dir, bool needs_check)
{
    uint64_t check_bytes_max = needs_check ? 0 : config->storage.start_check_bytes;
    struct sr_store_options store = {
        .dir = dir->state_path,
        .keyring = dir->keyring,
        .cluster_id = dir->cluster_id,
        .member_id = dir->member_id,
        .joined_membership_epoch = config->cluster.joined_membership_epoch,
        .joined_policy_epoch = config->cluster.joined_policy_epoch,
        .must_exist = dir->started,
        .check_bytes_max = check_bytes_max,
        .map_bytes = config->unstable.max_db_bytes,
        .memtable_entries_max = config->unstable.memtable_entries,
        .index_buffer_entries_max =
            sr_budget_cap(SR_BUDGET_INDEX_BUFFER, config->unstable.index_buffer_entries),
        .memtable_bytes_max = sr_budget_cap(SR_BUDGET_MEMTABLE, config->unstable.memtable_bytes),
        .disk_reserve_bytes = config->storage.disk_reserve_bytes,
        .data_dir = dir->path,
        .log_retention_bytes = config->raft.log_retention_bytes,
        .feature_level = config->cluster.max_feature_level,
    };
    struct sr_raftlog_options log = {
        .dir = dir->log_path,
        .keyring = dir->keyring,
        .cluster_id = dir->cluster_id,
        .member_id = dir->member_id,
        .is_buffered = config->unstable.log_buffered_io,
        .segment_bytes = config->unstable.log_segment_bytes,
        .check_bytes_max = check_bytes_max,
    };
    return (struct sr_install_options){.store = store, .log = log};
}

static int open_both(const struct sr_config *config, const struct sr_install_options *options,
                     struct sr_storage *ret, struct sr_err *err)
{
    SR_TRY_PREFIX(sr_store_open(&options->store, &ret->store, err), err, "open state");
    SR_TRY_PREFIX(check_feature_level(config, ret->store, err), err, "open state");
    SR_TRY_PREFIX(sr_raftlog_open(&options->log, &ret->log, &ret->log_state, err), err, "open log");
    return SR_OK;
}

static void close_both(struct sr_storage *storage)
{
    sr_raftlog_close(storage->log);
    sr_store_close(storage->store);
}

int sr_storage_check(const struct sr_config *config, const struct sr_datadir *dir,
                     struct sr_err *err)
{
    if (!dir->started || sr_incoming_is_complete(dir)) {
        return SR_OK; /* startup creates or replaces the state first */
    }
    bool needs_check = sr_needs_check_is_set(config->data_dir);
    struct sr_install_options options = options_of(config, dir, needs_check);
    SR_AUTO(close_both) struct sr_storage storage = {0};
    options.store.is_read_only = options.log.is_read_only = true;
    SR_TRY(open_both(config, &options, &storage, err));
    SR_TRY(
        sr_log_check(storage.log, &storage.log_state, sr_store_durable_index(storage.store), err));
    SR_TRY(sr_failover_check(
        dir, &(struct sr_failover_storage){storage.store, storage.log, &storage.log_state}, err));
    if (needs_check) {
        SR_TRY(sr_scrub_all(storage.store, err));
    }
    return sr_removal_check(config, dir, storage.store, err);
}

/* A snapshot is verified before it is marked as complete, and the node then restarts within its
 * process. Another check would keep it down for a time that grows with the store. But a snapshot
 * that an earlier process has left can have been on the disk for any time, as during a power
 * outage, so it is checked again before the intact state is deleted. */
static int install_snapshot(const struct sr_datadir *dir, struct sr_install_options options,
                            struct sr_err *err)
{
    /* An installation leaves no complete snapshot, so any later one is of this process. After a
     * failure this is false, because the next attempt can wait for disk space for any time. */
    static bool has_succeeded;
    options.checks_fully = !SR_TAKE(has_succeeded);
    SR_TRY(sr_install(dir, &options, err));
    has_succeeded = true;
    return SR_OK;
}

int sr_storage_open(const struct sr_config *config, struct sr_datadir *dir, struct sr_storage *ret,
                    struct sr_err *err)
{
    bool needs_check = sr_needs_check_is_set(config->data_dir);
    if (needs_check) {
        sr_log(SR_LOG_WARN, "node", "checking all data at startup",
               "reason=\"state/needs-check exists: the node detected corruption or crashed\"");
    }
    struct sr_install_options options = options_of(config, dir, needs_check);
    SR_TRY(install_snapshot(dir, options, err));
    SR_TRY(open_both(config, &options, ret, err));
    sr_log(SR_LOG_INFO, "node", "storage open",
           "revision=%" PRId64 " durable_index=%" PRIu64 " log_first=%" PRIu64 " log_last=%" PRIu64
           " dropped_tail_bytes=%" PRIu64,
           sr_store_revision(ret->store), sr_store_durable_index(ret->store),
           ret->log_state.first_index, ret->log_state.last_index, ret->log_state.dropped_bytes);
    return needs_check ? run_full_check(config, dir, ret->store, err) : SR_OK;
}
