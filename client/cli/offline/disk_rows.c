/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens the directory in place, checks that it will never serve again, and reads its rows.
 */
#include "client/cli/offline/disk_rows.h"

#include <stdio.h>

#include "base/alloc.h"
#include "client/cli/util/output.h"
#include "node/datadir/datadir.h"
#include "node/datadir/destination.h"
#include "node/datadir/recovery_source.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/control/rows.h"
#include "storage/mvcc/view.h"
#include "storage/state/cluster/cluster.h"

/* The lineage file can be ahead of the state, in a member that has just followed a promotion. */
static int read_generation(const struct sr_recovery_source *source, Strongroom__Generation *ret,
                           struct sr_err *err)
{
    struct sr_datadir dir = {
        .lock_fd = -1, .cluster_id = source->cluster_id, .member_id = source->member_id};
    (void)snprintf(dir.path, sizeof(dir.path), "%s", source->dir);
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(source->store);
    int status = sr_datadir_read_lineage(&dir, err);
    if (status == SR_OK) {
        *ret = sr_generation_of(membership, dir.lineage->lineage, dir.current_cluster_id);
    }
    sr_datadir_close(&dir);
    return status;
}

/* Opens @source, which the caller closes. */
static int read_rows(const struct sr_config *config, const char *path,
                     struct sr_recovery_source *source, const Strongroom__Generation *current,
                     Strongroom__Generation *ret, struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    char text[SR_GENERATION_TEXT_BYTES];
    SR_TRY(sr_recovery_source_open_in_place(path, sr_config_master_key(config), source, err));
    SR_TRY(read_generation(source, ret, err));
    /* The log can end with entries that were never committed. A member that has applied those must
     * not serve again. */
    if (current == NULL || !sr_generation_is_higher(current, ret)) {
        return sr_err_set(err, SR_REJECTED,
                          "%s belongs to %s, which the running cluster has not superseded",
                          source->dir, sr_generation_text(ret, text));
    }
    SR_TRY(sr_recovery_source_replay(source, err));
    SR_TRY(sr_view_open(source->store, &view, err));
    SR_TRY(sr_control_read(view, 0, out, err));
    sr_control_merge(out);
    return SR_OK;
}

int disk_rows_read(const struct sr_config *config, const char *path,
                   const Strongroom__Generation *current, Strongroom__Generation *ret,
                   struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) struct sr_recovery_source *source = sr_zalloc(sizeof(*source));
    struct sr_err owner_err = {0};
    int status = read_rows(config, path, source, current, ret, out, err);
    bool was_opened = source->keyring != NULL;
    sr_recovery_source_close(source);
    /* Opening the log may have created a segment, which the node's user must be able to read. */
    if (was_opened &&
        sr_destination_restore_owner(path, config->master_key_file, &owner_err) != SR_OK) {
        output_warning("%s", owner_err.text);
    }
    return status;
}
