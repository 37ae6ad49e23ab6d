/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom takeover restore`, which creates the first member of a new cluster from
 * backups. It needs nothing from the old cluster but a recovery key. See
 * docs/operations/disaster.md.
 *
 *   1. Read the manifests, and print a plan (plan.c).
 *   2. Read all targets, and start to watch their heartbeats (takeover.c).
 *   3. Download the missing archives while the watch runs (download.c).
 *   4. List the losses, and sign the takeover (takeover.c). A large download pauses for this.
 *   5. Build the data directory in DATA_DIR.restoring, get the consent, announce the takeover, and
 *      rename the directory (build.c).
 *
 * A loss is something that the operator must accept first. The takeover is the part that replaces
 * the old cluster: its announcement at the backup targets stops that cluster for good. A rehearsal
 * is an exercise, and neither watches nor announces.
 */
#include <unistd.h>

#include "base/clock.h"
#include "base/dir.h"
#include "base/rfc3339.h"
#include "base/tree.h"
#include "cli/core/command.h"
#include "cli/offline/restore/losses.h"
#include "cli/offline/restore/restore.h"
#include "cli/offline/work_dir.h"
#include "cli/util/output.h"

/* The default number of concurrent downloads. Most objects are small, so latency dominates. */
#define PARALLEL 8
/* Archives of up to this size are downloaded completely before the losses are listed. That takes
 * only seconds, and the first list then has the corrupt ones too. */
#define SMALL_DOWNLOAD_BYTES (UINT64_C(64) << 20)

static int find_destination(struct restore *restore)
{
    struct sr_config *config = restore->config;
    const char *path = restore->to != NULL ? restore->to : config->data_dir;
    restore->data_dir = config->data_dir;
    int status = sr_destination_resolve(path, config->master_key_file, SR_DESTINATION_RESTORING,
                                        &restore->destination, &restore->err);
    /* Later steps read the path from the configuration, and must see --to and resolved links. */
    config->data_dir = restore->destination.path;
    return status;
}

/* Steps 2 to 4. @is_resumed: an earlier run has left the work directory. */
static int prepare(const struct command_context *ctx, struct restore *restore, bool is_resumed)
{
    SR_TRY(restore_survey(ctx, restore));
    /* The pause keeps a running cluster or a rejected loss from costing hours. A rehearsal has no
     * watch, and so never pauses. */
    bool may_pause = restore->plan->bytes > SMALL_DOWNLOAD_BYTES;
    int status = restore_download(restore, may_pause ? &restore->takeover.watch.is_over : NULL);
    bool is_paused = may_pause && status == SR_CLOSED;
    SR_TRY(is_paused ? SR_OK : status);
    status = restore_plan_takeover(ctx, restore);
    /* The operator may now abandon the restore, and its work directory would keep a node from
     * joining, and from completing erasures. It has only what was downloaded during the watch. */
    if (status != SR_OK && !is_resumed) {
        (void)work_dir_clear(restore->destination.work, NULL);
    }
    SR_TRY(status);
    SR_TRY(is_paused ? restore_download(restore, NULL) : SR_OK);
    return restore->lost_archives > restore->surveyed_lost_archives
               ? restore_plan_takeover(ctx, restore)
               : SR_OK;
}

static int take_over(const struct command_context *ctx, struct restore *restore, bool is_resumed)
{
    SR_TRY(prepare(ctx, restore, is_resumed));
    SR_TRY(restore_build(restore));
    restore_clear_downloads(restore);
    (void)sr_tree_remove(restore->destination.work, NULL);
    return SR_OK;
}

/* The operator passes the fingerprint of a dry run as --signed-by, which skips the check of the
 * takeover's signature. So this may be the only run that can show a forged cluster. */
static int finish_dry_run(const struct command_context *ctx, struct restore *restore)
{
    SR_TRY(takeover_read_options(&restore->takeover, ctx, restore->key, &restore->err));
    restore_list_unsigned_cluster(&restore->takeover, &restore->source, restore->plan);
    return restore_check_subject_keys(restore);
}

static int restore_cluster(struct command_context *ctx, struct restore *restore)
{
    int status = source_open(ctx, &restore->source,
                             (size_t)option_number(ctx, "--parallel", PARALLEL), &restore->err);
    restore->config = restore->source.config;
    SR_TRY(status);
    for (size_t i = 0; i < restore->source.key_count; i++) {
        restore->keyrings[i].recovery_private = restore->source.keys[i];
    }
    /* Only a dry run can lack a configuration. */
    if (restore->config != NULL) {
        SR_TRY(find_destination(restore));
    }
    SR_TRY(restore_make_plan(restore));
    if (restore->dry_run) {
        return finish_dry_run(ctx, restore);
    }
    SR_TRY(restore_check_subject_keys(restore));
    SR_TRY(sr_destination_check(&restore->destination, &restore->err));
    bool is_resumed = sr_dir_may_have(restore->destination.work, "");
    SR_TRY(work_dir_lock(restore->destination.work, "restore", &restore->lock_fd, &restore->err));
    status = take_over(ctx, restore, is_resumed);
    if (status != SR_OK) {
        /* This removes only an empty directory. Downloads are kept for the next attempt. */
        (void)rmdir(restore->destination.work);
    }
    return status;
}

static bool parse_restore_point(const char *text, struct sr_restore_options *options)
{
    if (text == NULL || text_to_number(text, 1, INT64_MAX, &options->revision)) {
        return true;
    }
    /* The failed parse has stored the leading digits, such as the year. A time of 0 is rejected,
     * because it would mean that there is no bound. */
    options->revision = 0;
    return sr_rfc3339_parse(text, &options->time_ms) && options->time_ms > 0;
}

static int run_restore(struct command_context *ctx)
{
    /* It is static because it has over 300 KiB. */
    static struct restore restore;
    /* The target's configured rate limit is ignored, because it would prolong the outage. */
    restore =
        (struct restore){.source = {.ignore_rate_limit = true},
                         .plan_options = {.revision_min = option_number(ctx, "--known", 0)},
                         .accepted = option_text(ctx, "--accept", NULL),
                         .config_path = option_text(ctx, "--config", NULL),
                         .rehearsal_ms = option_is_set(ctx, "--rehearsal") ? sr_clock_wall_ms() : 0,
                         .drops_policy = option_is_set(ctx, "--new-policy"),
                         .to = option_text(ctx, "--to", NULL),
                         .fetch_dir = option_text(ctx, "--work", NULL),
                         .dry_run = option_is_set(ctx, "--dry-run"),
                         .lock_fd = -1};
    if (!parse_restore_point(option_text(ctx, "--at", NULL), &restore.plan_options)) {
        return command_usage(ctx,
                             "--at: must be a revision, or a time such as 2026-11-23T04:05:06Z");
    }
    if (source_parse(ctx, &restore.source) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    if (restore.dry_run ? restore.config_path == NULL && restore.source.flags.url == NULL
                        : restore.config_path == NULL || !option_is_set(ctx, "--recovery-key")) {
        return command_usage(ctx, "--recovery-key FILE and --config FILE are required");
    }
    if (restore.drops_policy && restore.config_path != NULL &&
        command_config(ctx)->cluster.initial_policy == NULL) {
        return command_usage(ctx, "--new-policy: the configuration has no cluster.initial_policy");
    }
    int code =
        restore_cluster(ctx, &restore) == SR_OK
            ? EXIT_DONE
            : output_failure(ctx->command, EXIT_FAILED, "fix the cause, and run the command again",
                             "%s", restore.err.text);
    if (code != EXIT_DONE && restore.corruption.status != SR_OK) {
        restore_suggest_versions(restore.source.targets[0], restore.plan->cluster_id,
                                 restore.corruption.text);
    }
    if (restore.lock_fd >= 0) {
        close(restore.lock_fd);
    }
    takeover_close(&restore.takeover);
    losses_close(&restore.rehearsal_losses);
    sr_policy_close(&restore.old_policy);
    sr_plan_free(restore.plan);
    sr_plan_free(restore.substitute);
    sr_plan_free(restore.later_plan);
    source_close(&restore.source);
    if (restore.data_dir != NULL) {
        restore.config->data_dir = restore.data_dir;
    }
    return code;
}

const struct command restore_commands[] = {
    COMMAND(
        "takeover restore", "", run_restore, "create a new cluster from backups",
        "Creates the first member of a new cluster from the backups of an old one. The other nodes "
        "of its cluster.members join it when they start with empty data directories. The new "
        "cluster takes over: the old nodes stop for good when they learn of it. If the "
        "restore is interrupted, run the same command again: it reuses what it has downloaded. "
        "If backups or subject keys are corrupt, it restores what it can, but first lists each "
        "loss "
        "and requires your consent.\n"
        "    strongroom takeover restore --from URL --recovery-key FILE --config FILE",
        OPTIONS(
            OPTION("--recovery-key FILE",
                   "a private recovery key of the old cluster; repeat it if the keys have changed",
                   .max_count = SR_RECOVERY_KEYS_MAX),
            OPTION("--config FILE", "the configuration of the new node, whose data_dir is created"),
            OPTION("--new-policy",
                   "start with cluster.initial_policy instead of the policy in the backup"),
            OPTION("--to DIR", "create DIR instead of data_dir"),
            OPTION("--at REVISION|TIME",
                   "restore the records as of this revision, or of a time such as "
                   "2026-11-23T04:05:06Z; users, holds, and erasures stay the latest"),
            OPTION("--known REVISION", "fail if the backups do not reach this revision",
                   .max = INT64_MAX),
            OPTION(
                "--dry-run",
                "only print which backups it would restore, and fail if a manifest or the subject "
                "keys are corrupt; needs no key or configuration"),
            OPTION("--work DIR", "keep downloaded archives in DIR (default: DATA_DIR.restoring)"),
            OPTION("--parallel N",
                   "download N objects at a time (default: 8); each connection loads credentials, "
                   "so use 1 if they are typed",
                   .min = 1, .max = SOURCE_PARALLEL_MAX)),
        takeover_options, SOURCE_OPTIONS),
    {0}};
