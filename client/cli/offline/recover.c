/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom cluster recover`, which creates the first member of a new cluster from the
 * remaining data directories of one that has permanently lost its quorum. See
 * docs/operations/lost-quorum.md.
 *
 *   lock and copy each source ──► print its state ──► fail if the old cluster may be running
 *     ──► apply the log of the most recent one ──► create the new data directory
 */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "base/tree.h"
#include "client/cli/core/command.h"
#include "client/cli/util/output.h"
#include "client/cli/util/progress.h"
#include "node/datadir/create.h"
#include "node/datadir/from_backup.h"
#include "node/datadir/from_recovery_source.h"
#include "node/datadir/lineage_file.h"
#include "proto/lineage.h"

struct recover {
    const char *config_path;
    struct sr_config *config;
    char *dirs[SR_MEMBERS_MAX];
    struct sr_master_key_source master_keys[SR_MEMBERS_MAX];
    struct sr_recovery_source sources[SR_MEMBERS_MAX];
    size_t source_count; /* the number of --from-dir options */
    size_t opened;       /* how many of them must be closed */
    bool report_only;
    bool confirmed_gone;               /* --i-know-they-are-gone */
    struct sr_destination destination; /* of data_dir */
    struct sr_err err;
};

/* ---- Recovery sources ---- */

static const char *date_text(uint64_t ms, char out[64])
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm utc;
    if (ms == 0 || gmtime_r(&seconds, &utc) == NULL) {
        return "unknown";
    }
    strftime(out, 64, "%Y-%m-%d %H:%M:%S UTC", &utc);
    return out;
}

/* A promotion starts another cluster in the same directory. */
static int read_current_cluster(const struct sr_recovery_source *source, uint64_t *ret_id,
                                struct sr_err *err)
{
    SR_AUTO_PTR(sr_lineage_file_free) Strongroom__V1__LineageFile *file = NULL;
    SR_TRY(sr_lineage_file_read(source->dir, &file, err));
    const Strongroom__Promotion *promotion = sr_lineage_last(file->lineage);
    *ret_id = promotion != NULL ? promotion->cluster_id : source->cluster_id;
    return SR_OK;
}

static void print_source(const struct sr_recovery_source *source, uint64_t cluster_id)
{
    char date[64];
    output_result(json_pack("{ss ss so so sI sI}", "type", "source", "dir", source->dir, "cluster",
                            sr_json_id(cluster_id), "member", sr_json_id(source->member_id),
                            "last_index", (json_int_t)source->log_state.last_index, "last_term",
                            (json_int_t)source->last_term),
                  "%s\n", source->dir);
    output_result(NULL, "  member        %016" PRIx64 " of cluster %016" PRIx64 "\n",
                  source->member_id, cluster_id);
    output_result(NULL, "  log           up to entry %" PRIu64 " of term %" PRIu64 "\n",
                  source->log_state.last_index, source->last_term);
    output_result(NULL, "  state         up to entry %" PRIu64 ", revision %" PRId64 "\n",
                  source->stored_index, sr_store_revision(source->store));
    output_result(NULL, "  last write    %s\n", date_text(source->written_ms, date));
    output_result(NULL, "  last change   %s\n", date_text(source->changed_ms, date));
    if (source->log_state.dropped_bytes > 0) {
        output_result(NULL, "  torn tail     %" PRIu64 " bytes that were never synced\n",
                      source->log_state.dropped_bytes);
    }
}

static void print_best_source(const struct recover *recover, const struct sr_recovery_source *best)
{
    char date[64];
    output_result(json_pack("{ss ss}", "type", "best", "dir", best->dir),
                  "\nmost recent is %s: entry %" PRIu64 " of term %" PRIu64 "\n", best->dir,
                  best->log_state.last_index, best->last_term);
    output_result(NULL,
                  "may be lost: writes that were acknowledged after that entry%s%s%s, if only "
                  "members\nthat are not listed here had them. A member that was partitioned "
                  "before the failure\nmay be missing more than the others.\n",
                  best->written_ms == 0 ? "" : " (",
                  best->written_ms == 0 ? "" : date_text(best->written_ms, date),
                  best->written_ms == 0 ? "" : ")");
    if (recover->opened == 1) {
        output_result(NULL, "Only one directory was given: specify all that remain.\n");
    }
}

/* Terms order only the logs of one cluster: a promotion that was undone has the highest. */
static int open_sources(struct recover *recover)
{
    uint64_t clusters[SR_MEMBERS_MAX] = {0};
    for (size_t i = 0; i < recover->source_count; i++) {
        char copy[PATH_MAX + 32];
        snprintf(copy, sizeof(copy), "%s/copy-%zu", recover->destination.work, i);
        recover->opened = i + 1; /* it must be closed even if opening fails */
        SR_TRY(sr_recovery_source_open(recover->dirs[i], recover->master_keys[i], copy,
                                       &recover->sources[i], &recover->err));
        SR_TRY(read_current_cluster(&recover->sources[i], &clusters[i], &recover->err));
        print_source(&recover->sources[i], clusters[i]);
    }
    for (size_t i = 1; i < recover->source_count; i++) {
        if (clusters[i] != clusters[0]) {
            return sr_err_set(&recover->err, SR_INVALID,
                              "%s: belongs to another cluster than %s: list only the members of "
                              "the cluster that clients used last",
                              recover->dirs[i], recover->dirs[0]);
        }
    }
    return SR_OK;
}

/* ---- Recovery ---- */

static void print_line(const char *text)
{
    progress_clear();
    fprintf(stderr, "strongroom recover: %s\n", text);
}

static int check_old_cluster_down(struct recover *recover)
{
    if (sr_recover_detect_live_members(recover->config, recover->sources, recover->opened,
                                       print_line) == 0) {
        return SR_OK;
    }
    if (recover->confirmed_gone) {
        print_line("continuing because of --i-know-they-are-gone");
        return SR_OK;
    }
    return sr_err_set(&recover->err, SR_REJECTED,
                      "the old cluster may be running: start its nodes, or make sure that none of "
                      "them can ever run again and use --i-know-they-are-gone");
}

static int make_cluster(struct recover *recover)
{
    struct sr_recovery_source *best =
        &recover->sources[sr_recovery_source_best(recover->sources, recover->opened) -
                          recover->sources];
    print_best_source(recover, best);
    if (recover->report_only) {
        return SR_OK;
    }
    SR_TRY(check_old_cluster_down(recover));
    SR_TRY(sr_recovery_source_replay(best, &recover->err));
    struct sr_recovered created;
    progress_show("creating the new cluster");
    SR_TRY(
        sr_recover_create(recover->config, best, &recover->destination, &created, &recover->err));
    output_result(
        json_pack("{ss so so sI}", "type", "created", "member", sr_json_id(created.member_id),
                  "cluster", sr_json_id(created.cluster_id), "revision",
                  (json_int_t)created.revision),
        "\ncreated %s: member %016" PRIx64 " of the new cluster %016" PRIx64 ", entry %" PRIu64
        ", revision %" PRId64 "\nstart strongroomd with %s; " SR_CREATE_JOIN_HINT "\n",
        recover->config->data_dir, created.member_id, created.cluster_id, created.index,
        created.revision, recover->config_path);
    return SR_OK;
}

static int recover_from_sources(struct recover *recover)
{
    SR_TRY(open_sources(recover));
    return make_cluster(recover);
}

static int recover_cluster(struct recover *recover)
{
    const struct sr_config *config = recover->config;
    SR_TRY(sr_destination_resolve(config->data_dir, config->master_key_file,
                                  SR_DESTINATION_RECOVERING, &recover->destination, &recover->err));
    SR_TRY(sr_tree_remove(recover->destination.work, &recover->err));
    if (mkdir(recover->destination.work, 0700) != 0) {
        return sr_err_errno(&recover->err, SR_IO, errno, "create %s", recover->destination.work);
    }
    progress_show("copying and checking the data directories");
    int status = recover_from_sources(recover);
    for (size_t i = 0; i < recover->opened; i++) {
        sr_recovery_source_close(&recover->sources[i]);
    }
    (void)sr_tree_remove(recover->destination.work, NULL);
    return status;
}

/* ---- The command ---- */

static bool add_source(struct recover *recover, char *text)
{
    static const char separator[] = "=command:";
    char *command = strstr(text, separator);
    char *equals = command != NULL ? command : strrchr(text, '=');
    if (equals == NULL || equals == text || equals[1] == '\0') {
        return false;
    }
    *equals = '\0';
    recover->dirs[recover->source_count] = text;
    recover->master_keys[recover->source_count++] =
        command != NULL ? (struct sr_master_key_source){.command = command + strlen(separator)}
                        : (struct sr_master_key_source){.file = equals + 1};
    return true;
}

static int run_recover(struct command_context *ctx)
{
    static struct recover recover; /* too large for the stack */
    char *text = NULL;
    while ((text = option_at(ctx, "--from-dir", recover.source_count)) != NULL) {
        if (!add_source(&recover, text)) {
            return command_usage(ctx, "--from-dir %s: must be DIR=KEY_FILE", text);
        }
    }
    recover.config_path = option_text(ctx, "--config", NULL);
    recover.config = command_config(ctx);
    recover.report_only = option_is_set(ctx, "--report");
    recover.confirmed_gone = option_is_set(ctx, "--i-know-they-are-gone");
    return recover_cluster(&recover) == SR_OK
               ? EXIT_DONE
               : output_failure(ctx->command, EXIT_FAILED,
                                "fix the cause, and run the command again", "%s", recover.err.text);
}

const struct command recover_commands[] = {
    COMMAND("cluster recover", "", run_recover,
            "create a new cluster from the disks of one that lost its quorum",
            "Creates the first member of a new cluster from the remaining data directories of a "
            "cluster that has permanently lost its quorum. It uses the most recent one, and only "
            "locks and reads them. The new cluster has a different ID, so old members can join it "
            "only as new members.",
            OPTIONS(OPTION("--config FILE",
                           "the configuration of the new node; its data_dir must not exist, and "
                           "needs space beside it for a copy of each source",
                           .is_required = true),
                    OPTION("--from-dir DIR=KEY_FILE",
                           "the data directory and master key of an old member; list all that "
                           "remain. DIR=command:TEXT gets the key from a command",
                           .is_required = true, .max_count = SR_MEMBERS_MAX),
                    OPTION("--report", "only print what each directory contains"),
                    OPTION("--i-know-they-are-gone",
                           "continue although an old member appears to be running; if one is, two "
                           "clusters with different data will exist"))),
    {0}};
