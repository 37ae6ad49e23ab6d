/* SPDX-License-Identifier: Apache-2.0
 *
 * Copies the recovery source's state into the new data directory as a snapshot, chunk by chunk,
 * replacing its membership and Raft configuration with those of the new cluster.
 */
#include "node/datadir/from_recovery_source.h"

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
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(source->store);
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
    create.skips_revisions = true;
    create.control_rows = recovery->control_rows;
    sr_store_point(source->store, &point);
    sr_buf_close(&point.configuration);
    create.old_revision = point.revision;
    create.old_commit_ms = point.commit_ms;
    SR_TRY(make_state(&create, source, err));
    SR_TRY(sr_create_finish(&create, &point, err));
    *ret = (struct sr_recovered){.cluster_id = create.cluster_id,
                                 .member_id = create.member_id,
                                 .index = point.index,
                                 .revision = point.revision,
                                 .merged = create.merged};
    return SR_OK;
}
