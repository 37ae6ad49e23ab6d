/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates a new cluster from the data directory of a surviving member, the recovery source, after
 * the quorum is lost for good (decision 0012). It gets new IDs, or a lost member could return to a
 * different history.
 *
 * The source's files are bound to its own keys and IDs, so they cannot simply be moved. Its state
 * is copied as a snapshot, chunk by chunk, with the membership and Raft configuration of the new
 * cluster, in which this node is the only voter. The log is not copied, so the caller has applied
 * all of it.
 */
#include "node/datadir/from_recovery_source.h"

#include "base/check.h"
#include "node/datadir/create.h"
#include "storage/snapshot/new_cluster.h"
#include "storage/state/cluster/cluster.h"

static int copy_chunks(struct sr_snapshot_reader *reader, struct sr_snapshot_writer *writer,
                       struct sr_err *err)
{
    struct sr_snapshot_chunk chunk;
    int status = SR_OK;
    while ((status = sr_snapshot_reader_next(reader, &chunk, err)) == SR_OK) {
        SR_TRY(sr_snapshot_writer_put(writer, &chunk, err));
    }
    /* The reader reports the end of the snapshot as SR_NOT_FOUND. */
    return status == SR_NOT_FOUND ? sr_snapshot_writer_finish(writer, err) : status;
}

static int make_state(const struct sr_create *create, const struct sr_recovery_source *source,
                      struct sr_err *err)
{
    struct sr_snapshot_writer_options options = sr_create_writer_options(create);
    struct sr_snapshot_new_cluster new_cluster = {
        .from_cluster_id = source->cluster_id,
        .configuration = {create->configuration.data, create->configuration.size},
        .membership = {create->membership.data, create->membership.size}};
    SR_AUTO_PTR(sr_snapshot_reader_close) struct sr_snapshot_reader *reader = NULL;
    SR_AUTO_PTR(sr_snapshot_writer_close) struct sr_snapshot_writer *writer = NULL;
    SR_TRY(sr_snapshot_reader_open(source->store, &reader, err));
    SR_TRY(sr_snapshot_writer_open_new_cluster(&options, &new_cluster, &writer, err));
    return copy_chunks(reader, writer, err);
}

int sr_recover_create(struct sr_config *config, struct sr_recovery_source *source,
                      const struct sr_destination *dest, const struct sr_recovery *recovery,
                      struct sr_recovered *ret, struct sr_err *err)
{
    /* Entries that sr_recovery_source_replay has not applied would be lost silently. */
    sr_check(sr_store_applied_index(source->store) >= source->log_state.last_index);
    SR_TRY(sr_create_check_level(config, sr_store_feature_level(source->store),
                                 recovery->control_rows, err));
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(source->store);
    /* The store's membership is shared and immutable, so a copy gets the mark of a rehearsal. That
     * is an exercise, whose members never write to the real backup targets. */
    Strongroom__Membership previous = *membership;
    Strongroom__Rehearsal rehearsal = STRONGROOM__REHEARSAL__INIT;
    if (recovery->rehearsal_ms != 0) {
        rehearsal.from_cluster_id = source->cluster_id;
        rehearsal.revision = sr_store_revision(source->store);
        rehearsal.revision_time_ms = source->written_ms;
        rehearsal.started_ms = recovery->rehearsal_ms;
        previous.rehearsal = &rehearsal;
    }
    SR_AUTO(sr_create_close) struct sr_create create = {.dir = {.lock_fd = -1}};
    struct sr_store_point point = {0};
    SR_TRY(sr_create_begin(
        &create, config, dest,
        (struct sr_create_source){source->cluster_id, &previous, recovery->takeover}, err));
    /* The lost members may have issued later revisions, which clients use as fencing tokens, so the
     * new cluster skips ahead. It also takes later users, holds, and erasures from the backups. */
    create.skips_revisions = true;
    create.control_rows = recovery->control_rows;
    sr_store_point(source->store, &point);
    sr_buf_close(&point.configuration);
    /* The takeover compares this point with the backups, to find those with records that it
     * lacks. */
    create.old_revision = point.revision;
    create.old_commit_ms = point.commit_ms;
    create.old_term = source->last_term;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(source->store);
    sr_predecessors_add_catalog(&create.predecessors, catalog, source->cluster_id);
    SR_TRY(make_state(&create, source, err));
    SR_TRY(sr_create_finish(&create, &point, err));
    *ret = (struct sr_recovered){.cluster_id = create.cluster_id,
                                 .member_id = create.member_id,
                                 .index = point.index,
                                 .revision = point.revision,
                                 .merged = create.merged};
    return SR_OK;
}
