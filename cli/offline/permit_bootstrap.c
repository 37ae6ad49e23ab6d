/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom node permit-bootstrap`, with which an operator states that this machine's
 * node is empty because its cluster is new (decision 0365).
 *
 * It takes no lock, because the node may already be waiting. It fails on a directory that belongs
 * to a cluster, so that it cannot become a step of every start, which would defeat its purpose.
 */
#include <inttypes.h>

#include "base/dir.h"
#include "cli/core/command.h"
#include "cli/util/output.h"
#include "node/config/config.h"
#include "node/datadir/bootstrap_file.h"
#include "node/datadir/bootstrap_permission.h"
#include "node/datadir/destination.h"
#include "proto/file_names.h"

static int check_no_member_files(const char *dir, struct sr_err *err)
{
    static const char *const names[] = {SR_FILE_FORMAT, SR_FILE_JOINED};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        bool exists = false;
        SR_TRY(sr_dir_has(dir, names[i], &exists, err));
        if (exists) {
            return sr_err_set(err, SR_EXISTS, "data_dir %s already belongs to a cluster", dir);
        }
    }
    return SR_OK;
}

/* Fails if the node's files show that its cluster exists, or is being created in another way. */
static int check_new(const struct sr_config *config, struct sr_err *err)
{
    char work[PATH_MAX];
    struct sr_bootstrap_state state = {0};
    if (config->cluster.join != NULL) {
        return sr_err_set(err, SR_REJECTED, "this node has cluster.join, so it never bootstraps");
    }
    SR_TRY(check_no_member_files(config->data_dir, err));
    if (sr_destination_find_work(config->data_dir, work)) {
        return sr_err_set(err, SR_REJECTED, "a restore, recovery, or import is unfinished in %s",
                          work);
    }
    int status = sr_bootstrap_file_read(config->data_dir, &state, err);
    if (state.cluster_id != 0) {
        return sr_err_set(err, SR_EXISTS, "this node has found that cluster %016" PRIx64 " exists",
                          state.cluster_id);
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

static int permit_bootstrap(struct command_context *ctx)
{
    const struct sr_config *config = command_config(ctx);
    struct sr_bootstrap_permission permission = {
        .ignores_unreadable_targets = option_is_set(ctx, "--ignore-unreadable-targets")};
    struct sr_err err = {0};
    if (check_new(config, &err) != SR_OK ||
        sr_bootstrap_permission_write(config->data_dir, config->master_key_file, permission,
                                      &err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, "see docs/operations/bootstrap.md", "%s",
                              err.text);
    }
    output_result(json_pack("{ss}", "member", config->name),
                  "%s may bootstrap a new cluster within %d hours\n", config->name,
                  SR_BOOTSTRAP_PERMISSION_HOURS);
    return EXIT_DONE;
}

const struct command permit_bootstrap_commands[] = {
    COMMAND("node permit-bootstrap", "", permit_bootstrap,
            "let an empty node form a new cluster, once",
            "Permits this machine's empty node to form a new, empty cluster. Run it once on each "
            "initial member, before or after its start, as root or as the node's user. The "
            "permission ends when the cluster forms, when the machine reboots, or after 24 hours. "
            "Never run it to repair a cluster that has lost its data.",
            config_options,
            OPTIONS(OPTION("--ignore-unreadable-targets",
                           "do not wait for a backup target that cannot be read; you have made "
                           "sure that no cluster has used it"))),
    {0}};
