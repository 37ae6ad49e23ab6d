/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the control rows (users, legal holds, erasures, and other facts about access) from the data
 * directory of a member whose cluster has been replaced. A change that was made just before that
 * cluster was lost may be in no backup, so `strongroom takeover merge` gets it here (decision
 * 0211).
 *
 * 1. Lock and open the directory in place, without a copy.
 * 2. Check that the running cluster has a higher generation, which means that it has replaced the
 *    directory's cluster.
 * 3. Apply the rest of the Raft log, because the latest changes may not be in the database yet.
 * 4. Read the rows.
 *
 * Step 1 changes only what a node's startup would, such as a torn tail of the log. Step 3 makes the
 * member unfit to serve, so step 2 must precede it. A superseded member must not serve again
 * anyway, so no copy is needed to protect it.
 */
#include "cli/offline/disk_rows.h"

#include <stdio.h>

#include "base/alloc.h"
#include "cli/util/output.h"
#include "node/datadir/datadir.h"
#include "node/datadir/destination.h"
#include "node/datadir/recovery_source.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/control/rows.h"
#include "storage/mvcc/view.h"
#include "storage/state/cluster/cluster.h"

/* The lineage file lists the promotions that led to the member's cluster. It can be ahead of the
 * state, in a member that has just followed a promotion. By its state alone, such a member of the
 * running cluster would count as superseded. */
static int read_generation(const struct sr_recovery_source *source, Strongroom__Generation *ret,
                           struct sr_err *err)
{
    /* @source has the lock. This struct only serves to read the file, and must close no
     * descriptor. */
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
     * not serve again. So the directory is also rejected if the running cluster's generation is
     * unknown. */
    if (current == NULL || !sr_generation_is_higher(current, ret)) {
        return sr_err_set(err, SR_REJECTED,
                          "%s belongs to %s, which the running cluster has not superseded",
                          source->dir, sr_generation_text(ret, text));
    }
    /* The disk does not show which of the last entries were committed, but any may have been
     * acknowledged, so all are applied. The operator reviews each resulting change. A later error
     * does not undo this step. */
    SR_TRY(sr_recovery_source_replay(source, err));
    SR_TRY(sr_view_open(source->store, &view, err));
    /* Revision 0 selects all rows. The caller finds the missed ones by comparing them with the
     * running cluster's. */
    SR_TRY(sr_control_read(view, 0, out, err));
    /* The caller needs a merged list, which is sorted and has one row for each ID. sr_control_read
     * returns one already, so this changes nothing. */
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
    /* Without the keyring, the log was not opened, and no file was created. */
    bool was_opened = source->keyring != NULL;
    sr_recovery_source_close(source);
    /* The command may run as root. Opening the log may have created a segment, which the node's
     * user must be able to read. A failure here does not affect the rows, so it is only a
     * warning. */
    if (was_opened &&
        sr_destination_restore_owner(path, config->master_key_file, &owner_err) != SR_OK) {
        output_warning("%s", owner_err.text);
    }
    return status;
}
