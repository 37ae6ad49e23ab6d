/* SPDX-License-Identifier: Apache-2.0
 *
 * Moves a data directory to the cluster that has replaced its own, or rejects it (decision 0119).
 *
 * DIR/lineage lists the promotions that led to the node's cluster. A running node also records a
 * verified successor there, and leaves the rest to its next start. There are three cases:
 *
 *   - The node is the source, the standby whose log the promoted cluster continues. It reads the
 *     backups for missed changes of access, and appends the first entries of the new cluster.
 *   - Its log is compatible with the source's. It follows the new cluster.
 *   - Otherwise it stops. The successor stays in the file, so every later start stops too.
 *
 * The file is replaced only after the new entries are durable. So after a crash, the next start
 * finds the same successor, and completes the missing steps.
 */
#include "node/failover/startup.h"

#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/log_start.h"
#include "node/datadir/install.h"
#include "node/failover/position.h"
#include "proto/generation.h"
#include "proto/lineage.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/entry.h"

/* Makes the last cluster of @lineage the current one. The new file has nothing else, because the
 * rounds of the decision and the detachment applied only to the old cluster. */
static int enter_cluster(struct sr_datadir *dir, Strongroom__Lineage *lineage, const char *message,
                         struct sr_err *err)
{
    Strongroom__V1__LineageFile file = STRONGROOM__V1__LINEAGE_FILE__INIT;
    const Strongroom__Promotion *promotion = sr_lineage_last(lineage);
    sr_log(SR_LOG_WARN, "failover", message,
           "from_cluster=%016" PRIx64 " cluster=%016" PRIx64 " region=%s last_index=%" PRIu64
           " last_revision=%" PRId64,
           dir->current_cluster_id, promotion->cluster_id, promotion->region, promotion->last_index,
           promotion->revision);
    file.lineage = lineage;
    /* A staged snapshot is the predecessor's, and may have entries that the new cluster lacks. The
     * receiver would complete it without contacting the new leader. It is discarded before the file
     * is replaced, because a start after a crash in between would otherwise keep it. */
    SR_TRY(sr_incoming_discard(dir, err));
    return sr_datadir_set_lineage(dir, &file, err);
}

/* The state is authenticated, so it overrides a file that is older or was removed. Each promotion
 * raises the term, so the lineage with the higher term is the later one. With an outdated file, the
 * node would use the ID of a superseded cluster. */
static int restore_file(struct sr_datadir *dir, struct sr_store *store, struct sr_err *err)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    if (sr_lineage_term(membership->lineage) > sr_lineage_term(dir->lineage->lineage)) {
        return enter_cluster(dir, membership->lineage, "restoring the lineage file", err);
    }
    return SR_OK;
}

/* Whether this node must start the successor. A decision lists the source as its first voter. A
 * source has been detached from its leader since the decision, so its log can have grown only by
 * the new entries, before a crash. A shorter log lacks entries that the decision promises. */
static bool is_source(const struct sr_datadir *dir, const struct sr_failover_storage *storage)
{
    const Strongroom__Promotion *promotion = sr_lineage_last(dir->lineage->successor);
    return promotion != NULL && promotion->from_cluster_id == dir->current_cluster_id &&
           promotion->voters[0] == dir->member_id && dir->lineage->detached &&
           storage->log_state->last_index >= promotion->last_index;
}

static int read_backups(const struct sr_later_rows_options *options, struct sr_later_rows **ret,
                        struct sr_err *err)
{
    sr_log(SR_LOG_INFO, "failover", "reading the backups before starting the new cluster",
           "committed_index=%" PRIu64, options->committed_index);
    SR_TRY(sr_later_rows_read(options, ret, err));
    /* An erasure among those changes must also remove records, so the new entry lists the subjects
     * that have any. */
    SR_TRY(sr_later_rows_find_erased(*ret, options->store, err));
    /* A loss, such as an unreachable target, does not fail the start, because the promotion is
     * already decided. The new entry records it in the audit log. */
    for (size_t i = 0; i < (*ret)->loss_count; i++) {
        sr_log(SR_LOG_WARN, "failover", "the promotion may lack changes of access",
               "loss=\"%s\" detail=\"%s\"", (*ret)->losses[i].text, (*ret)->losses[i].detail);
    }
    return SR_OK;
}

/* The decision has made the whole log final. It is applied first, so that the backups are compared
 * with the state that the new entry will find. */
static int begin_log(const struct sr_datadir *dir, const struct sr_failover_storage *storage,
                     const struct sr_config *config, struct sr_err *err)
{
    const Strongroom__V1__LineageFile *file = dir->lineage;
    const Strongroom__Promotion *promotion = sr_lineage_last(file->successor);
    /* Only backups up to the committed index are skipped. Later entries of this log may differ from
     * those that the old cluster has committed and backed up. */
    struct sr_later_rows_options options = {.store = storage->store,
                                            .dir = dir,
                                            .config = config,
                                            .committed_index = promotion->committed_index};
    SR_AUTO_PTR(sr_later_rows_free) struct sr_later_rows *later = NULL;
    SR_TRY(sr_entries_replay(storage->store, storage->log, promotion->last_index, true, err));
    /* Only tests and the simulator pass no configuration. */
    SR_TRY(config != NULL ? read_backups(&options, &later, err) : SR_OK);
    return sr_source_begin(storage, file->successor, file->client, later, err);
}

static int become_source(struct sr_datadir *dir, const struct sr_failover_storage *storage,
                         const struct sr_config *config, struct sr_err *err)
{
    const Strongroom__V1__LineageFile *file = dir->lineage;
    SR_AUTO_PTR(sr_lineage_free) Strongroom__Lineage *lineage = NULL;
    /* If the log is longer, an interrupted start has already appended the promotion. */
    if (storage->log_state->last_index == sr_lineage_last(file->successor)->last_index) {
        SR_TRY(begin_log(dir, storage, config, err));
    }
    SR_TRY(sr_source_finish(storage, dir->member_id, dir->current_cluster_id, &lineage, err));
    /* Without a lineage, the log has grown by something other than the promotion. The successor
     * then stays in the file, and check_follower decides as for any other member. */
    if (lineage != NULL) {
        SR_TRY(enter_cluster(dir, lineage, "promoted to the source of a new cluster", err));
    }
    return SR_OK;
}

/* Returns SR_SUPERSEDED if there is a successor that this node cannot follow. */
static int check_follower(const struct sr_datadir *dir, const struct sr_failover_storage *storage,
                          struct sr_err *err)
{
    const Strongroom__Lineage *successor = dir->lineage->successor;
    if (successor == NULL) {
        return SR_OK;
    }
    /* A cluster that was not promoted from this one, such as a restored one, has another log. No
     * member can follow it. The check passes only if the recorded cluster is this node's own. */
    if (sr_lineage_successor(successor, dir->current_cluster_id) == NULL) {
        Strongroom__Generation generation = sr_generation_of_lineage(successor);
        char text[SR_GENERATION_TEXT_BYTES];
        return generation.cluster_id == dir->current_cluster_id
                   ? SR_OK
                   : sr_err_set(err, SR_SUPERSEDED, "cluster %016" PRIx64 " was superseded by %s",
                                dir->current_cluster_id, sr_generation_text(&generation, text));
    }
    struct sr_store_point point;
    sr_store_point(storage->store, &point);
    sr_buf_close(&point.configuration);
    struct sr_position position = {.term = storage->log_state->term,
                                   .last_index = storage->log_state->last_index,
                                   .applied_index = point.index,
                                   .applied_term = point.term};
    SR_TRY(sr_log_last_term(storage->log, storage->log_state, &point, &position.last_term, err));
    /* A node cannot undo an applied entry that the source lacks. A member that is ahead of the
     * source, and is no new voter, stops too, because it may have the last copy of acknowledged
     * writes. So does one that the promotion has removed. */
    if (sr_position_can_follow(&position, dir->member_id, dir->current_cluster_id, successor)) {
        return SR_OK;
    }
    return sr_err_set(err, SR_SUPERSEDED,
                      "cluster %016" PRIx64 " was superseded by cluster %016" PRIx64
                      " in region %s, and this node cannot continue in it",
                      dir->current_cluster_id, sr_lineage_last(successor)->cluster_id,
                      sr_lineage_last(successor)->region);
}

/* This changes nothing, so that a directory can be examined while it is open read-only. The source
 * is exempt because its log may already have the new entries, whose term the rules for a follower
 * reject. */
int sr_failover_check(const struct sr_datadir *dir, const struct sr_failover_storage *storage,
                      struct sr_err *err)
{
    return is_source(dir, storage) ? SR_OK : check_follower(dir, storage, err);
}

int sr_failover_start(struct sr_datadir *dir, const struct sr_failover_storage *storage,
                      const struct sr_config *config, struct sr_err *err)
{
    SR_TRY(restore_file(dir, storage->store, err));
    if (is_source(dir, storage)) {
        SR_TRY(become_source(dir, storage, config, err));
    }
    /* A source that has entered its cluster has no successor left, so the next two steps do nothing
     * for it. */
    SR_TRY(check_follower(dir, storage, err));
    if (sr_lineage_successor(dir->lineage->successor, dir->current_cluster_id) != NULL) {
        SR_TRY(enter_cluster(dir, dir->lineage->successor, "following the promoted cluster", err));
    }
    /* A promotion raises the term far more than any election does. Without this, the node would
     * reject the new cluster's term as implausible. It runs at every start, because a crash can
     * follow the replacement of the file. */
    return sr_log_raise_term(storage->log, storage->log_state,
                             sr_lineage_term(dir->lineage->lineage), err);
}
