/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom node unfence`, which makes a stopped node ignore the successor that fenced
 * it (decision 0136).
 */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "client/cli/core/command.h"
#include "client/cli/util/output.h"
#include "node/backup/owner_lookup.h"
#include "node/config/config.h"
#include "node/datadir/audit_spool.h"
#include "node/datadir/datadir.h"
#include "node/datadir/destination.h"
#include "node/datadir/lock.h"
#include "proto/lineage.h"

#define LOOKUP_MS 5000

/* Returns the cluster that has fenced the node, or would at its next start; 0: none. */
static uint64_t find_successor(const struct sr_datadir *dir, const struct sr_owner_lookup *lookup)
{
    const Strongroom__V1__LineageFile *file = dir->lineage;
    uint64_t id = sr_lineage_superseded_by(file->successor, dir->current_cluster_id);
    for (unsigned i = 0; id == 0 && i < lookup->count; i++) {
        id = sr_lineage_superseded_by(lookup->results[i].owner.lineage, dir->current_cluster_id);
        id = sr_is_dismissed(file->dismissed, file->n_dismissed, id) ? 0 : id;
    }
    return id;
}

/* Returns the time from which @successor_id may have served clients; 0: unknown. */
static uint64_t find_start_ms(const struct sr_datadir *dir, const struct sr_owner_lookup *lookup,
                              uint64_t successor_id)
{
    const Strongroom__Promotion *promotion =
        sr_lineage_successor(dir->lineage->successor, dir->current_cluster_id);
    for (unsigned i = 0; promotion == NULL && i < lookup->count; i++) {
        promotion = sr_lineage_successor(lookup->results[i].owner.lineage, dir->current_cluster_id);
    }
    return promotion != NULL && promotion->cluster_id == successor_id ? promotion->time_ms : 0;
}

/* SR_REJECTED: a cluster other than @cluster_id has a recent heartbeat at a target. */
static int check_no_other_runs(const struct sr_owner_lookup *lookup, uint64_t cluster_id,
                               struct sr_err *err)
{
    char text[SR_OWNER_TEXT_BYTES];
    bool has_other = false;
    for (unsigned i = 0; i < lookup->count; i++) {
        const struct sr_owner *owner = &lookup->results[i].owner;
        has_other |= owner->body != NULL && owner->current.cluster_id != cluster_id;
        if (lookup->results[i].err.status != SR_OK) {
            output_warning("cannot check whether the successor runs: %s",
                           lookup->results[i].err.text);
        } else if (owner->current.cluster_id != cluster_id &&
                   sr_owner_is_live(owner, 0, sr_clock_wall_ms())) {
            return sr_err_set(err, SR_REJECTED,
                              "%s may be running: stop it, and wait for its heartbeat to time out",
                              sr_owner_text(owner, text));
        }
    }
    if (!has_other) {
        output_warning("the successor owns no target of cluster.initial_policy: make sure that it "
                       "is stopped, or both clusters will accept writes");
    }
    return SR_OK;
}

/* The audit event is stored first, so that no crash leaves an unfenced node without one. */
static int dismiss(const struct sr_config *config, const struct sr_owner_lookup *lookup,
                   const struct sr_datadir *dir, const char *reason, struct sr_err *err)
{
    Strongroom__V1__LineageFile file = *dir->lineage;
    char detail[512];
    char now[SR_AUDIT_SPOOL_TIME_BYTES];
    if (file.detached) {
        return sr_err_set(err, SR_REJECTED, "this node took part in the promotion: rebuild it");
    }
    SR_TRY(check_no_other_runs(lookup, dir->current_cluster_id, err));
    uint64_t successor_id = find_successor(dir, lookup);
    uint64_t dismissed[SR_DISMISSED_MAX];
    file.n_dismissed = sr_dismiss(file.dismissed, file.n_dismissed, successor_id, dismissed);
    file.dismissed = dismissed;
    file.successor = NULL;
    (void)snprintf(detail, sizeof(detail),
                   "first_ms=%" PRIu64 " from cluster %016" PRIx64 " by uid %u %s: %s",
                   find_start_ms(dir, lookup, successor_id), successor_id, (unsigned)getuid(),
                   sr_audit_spool_now(now), reason);
    SR_TRY(sr_audit_spool_add(config->data_dir, true, "node.unfence", detail, err));
    SR_TRY(sr_lineage_file_write(config->data_dir, &file, err));
    return sr_destination_restore_owner(config->data_dir, config->master_key_file, err);
}

static bool is_valid_reason(const char *reason)
{
    size_t size = 0;
    while (reason[size] >= ' ' && reason[size] <= '~') {
        size++;
    }
    return reason[size] == 0 && size > 0 && size <= 200;
}

static int remove_fence(struct command_context *ctx, const char *reason,
                        const struct sr_config *config, bool *was_fenced)
{
    SR_AUTO(sr_datadir_close) struct sr_datadir dir = {.lock_fd = -1};
    (void)snprintf(dir.path, sizeof(dir.path), "%s", config->data_dir);
    SR_TRY(sr_datadir_lock(dir.path, &dir.lock_fd, &ctx->err));
    SR_TRY(sr_datadir_identity(dir.path, &dir.cluster_id, &dir.member_id, &ctx->err));
    SR_TRY(sr_datadir_read_lineage(&dir, &ctx->err));
    struct sr_owner_lookup lookup;
    (void)signal(SIGPIPE, SIG_IGN);
    sr_owner_lookup(config->backup, LOOKUP_MS, &lookup);
    *was_fenced = find_successor(&dir, &lookup) != 0;
    int status = *was_fenced ? dismiss(config, &lookup, &dir, reason, &ctx->err) : SR_OK;
    sr_owner_lookup_close(&lookup);
    return status;
}

static int unfence(struct command_context *ctx)
{
    const char *reason = option_text(ctx, "--reason", "");
    if (!is_valid_reason(reason)) {
        return command_usage(ctx, "--reason is required, with up to 200 ASCII characters");
    }
    const struct sr_config *config = command_config(ctx);
    if (config->cluster.initial_policy == NULL) {
        return command_usage(ctx, "set cluster.initial_policy to a copy of the cluster's policy, "
                                  "so that the owners of its backup targets can be checked");
    }
    bool was_fenced = false;
    sr_destination_become_owner(config->data_dir, config->master_key_file);
    int status = remove_fence(ctx, reason, config, &was_fenced);
    if (status != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, "see docs/operations/failover.md", "%s",
                              ctx->err.text);
    }
    output_result(json_pack("{ss sb}", "member", config->name, "was_fenced", was_fenced),
                  "%s: %s\n", config->name, was_fenced ? "unfenced; start it" : "was not fenced");
    return EXIT_DONE;
}

const struct command unfence_commands[] = {
    COMMAND("node unfence", "", unfence, "let a node serve again after a mistaken fencing",
            "Makes this machine's stopped node ignore the promotion or adoption that fenced it. "
            "Stop the new cluster for good first; its writes are lost. Run it as root or as the "
            "node's user.",
            OPTIONS(OPTION("--reason TEXT", "why, for the audit log")), config_options),
    {0}};
