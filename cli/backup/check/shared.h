/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests whether this machine sees the backups that the members of a running cluster have stored
 * (decision 0384). No test object can show that, because a directory on a machine's own disk passes
 * every other test.
 */
#ifndef SR_CLI_BACKUP_CHECK_SHARED_H
#define SR_CLI_BACKUP_CHECK_SHARED_H

#include "cli/backup/print.h"
#include "cli/core/command.h"
#include "storage/target/target.h"

/* What a cluster has stored at one target. The pointers are valid until the command is closed. */
struct check_cluster {
    const Strongroom__BackupCatalog *catalog;
    const Strongroom__V1__BackupTarget *target; /* NULL: there is nothing to compare */
    struct sr_err obstacle;                     /* then the reason */
};

/* Queries the cluster of the node that --config names about its target at @url. Blocks. */
void check_cluster_fetch(struct command_context *ctx, const char *url, struct check_cluster *ret);
/* Checks that @target has the newest full backup of each member, and that no member has reported a
 * difference. cluster->target must be set. SR_NOT_FOUND, or the target's error. Blocks. */
int check_cluster_compare(const struct check_cluster *cluster, struct sr_target *target,
                          struct sr_err *err);
/* Whether @url is a directory on a FUSE file system. Many of those cache listings, and so hide the
 * changes of other members for minutes, which no test on one machine can show. Blocks. */
bool check_is_on_fuse(const char *url);

#endif
