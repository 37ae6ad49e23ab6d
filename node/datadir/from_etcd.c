/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates the data directory of a new cluster from an etcd snapshot file. create.h gives it a new
 * identity with this node as the only voter, storage/etcd/import.h builds the state, and create.h
 * then moves the finished directory into place. A failure before that leaves data_dir untouched.
 */
#include "node/datadir/from_etcd.h"

#include "node/datadir/create.h"

int sr_from_etcd_create(struct sr_config *config, const struct sr_destination *dest, int fd,
                        bool without_digest, bool skips_revisions, struct sr_from_etcd *ret,
                        struct sr_err *err)
{
    /* The cleanup must not close descriptor 0. */
    SR_AUTO(sr_create_close) struct sr_create create = {.dir = {.lock_fd = -1}};
    struct sr_store_point point = {0};
    /* The source is empty, because an import replaces no Strongroom cluster, and announces
     * nothing. */
    SR_TRY(sr_create_begin(&create, config, dest, (struct sr_create_source){0}, err));
    create.origin.operation = "import";
    *ret = (struct sr_from_etcd){.cluster_id = create.cluster_id, .member_id = create.member_id};
    /* The patterns make the import encrypt each person's values with that person's key. Otherwise
     * an erasure would leave them readable in the history and in backups.
     *
     * If revisions are skipped, clients may have seen writes that the snapshot lacks. Marking the
     * history as compacted fails their watches, so that they drop their caches. */
    struct sr_import import = {
        .fd = fd,
        .without_digest = without_digest,
        .patterns = config->policy.erasure.subjects,
        .pattern_count = config->policy.erasure.subjects_count,
        .staged = {.writer = sr_create_writer_options(&create),
                   .configuration = {create.configuration.data, create.configuration.size},
                   .membership = {create.membership.data, create.membership.size},
                   .skips_revisions = skips_revisions,
                   .mark_compacted = skips_revisions,
                   .origin = create.origin}};
    SR_TRY(sr_import_run(&import, &ret->result, err));
    return sr_create_finish(&create, &point, err);
}
