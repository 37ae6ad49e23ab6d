/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom takeover recover`, which creates the first member of a new cluster from
 * the remaining data directories of one that has permanently lost its quorum. See
 * docs/operations/lost-quorum.md.
 *
 *   lock and copy each source ──► print its state ──► apply the log of the most recent one
 *     ──► plan the takeover ──► create the new data directory, and announce it
 *
 * The result has a new cluster ID. Under the old one, a lost member could return to a different
 * history (decision 0012). The most recent source is the one that would win a Raft election. Its
 * entire log is applied, because any entry may have been acknowledged. That happens in a copy, so
 * the originals stay usable if the recovery fails or was a mistake.
 *
 * The takeover (takeover.h) gives the new cluster a higher generation, which stops the old nodes if
 * they return. It also merges later changes of access from the backups, and lists each loss for the
 * operator's consent. A rehearsal is an exercise: it stops no cluster, and writes to no backup
 * target.
 */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/tree.h"
#include "cli/core/command.h"
#include "cli/offline/takeover.h"
#include "cli/offline/takeover_members.h"
#include "cli/offline/work_dir.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "node/datadir/create.h"
#include "node/datadir/from_backup.h"
#include "node/datadir/from_recovery_source.h"
#include "node/datadir/lineage_file.h"
#include "proto/lineage.h"
#include "proto/message.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/view.h"
#include "storage/state/backup/backups.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/cluster/expected_members.h"
#include "storage/state/policy/policy_state.h"

struct recover {
    const struct command_context *ctx;
    const char *config_path;
    struct sr_config *config;
    char *dirs[SR_MEMBERS_MAX];
    struct sr_master_key_source master_keys[SR_MEMBERS_MAX];
    struct sr_recovery_source sources[SR_MEMBERS_MAX];
    size_t source_count; /* the number of --from-dir options */
    size_t opened;       /* how many of them must be closed */
    bool report_only;
    /* When the rehearsal started, from which its report measures the recovery time. It is 0 for a
     * real recovery. */
    uint64_t rehearsal_ms;
    /* The highest generation in the lineage file of any source; number 0: none. */
    Strongroom__Generation newest;
    struct sr_policy_cache old_policy; /* of the most recent source; the takeover borrows from it */
    struct sr_backup_secret *old_secret; /* likewise; NULL: that cluster made no backups */
    struct takeover takeover;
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

/* Reads the file that records the takeovers before and after this member's cluster. A promotion of
 * standbys starts another cluster in the same directory, so the directory's original ID may be out
 * of date. A member that a takeover has stopped names that successor, and the new generation must
 * be above it, even if no target shows it. */
static int read_lineage(struct recover *recover, const struct sr_recovery_source *source,
                        uint64_t *ret_cluster_id)
{
    SR_AUTO_PTR(sr_lineage_file_free) Strongroom__V1__LineageFile *file = NULL;
    SR_TRY(sr_lineage_file_read(source->dir, &file, &recover->err));
    const Strongroom__Promotion *promotion = sr_lineage_last(file->lineage);
    *ret_cluster_id = promotion != NULL ? promotion->cluster_id : source->cluster_id;
    Strongroom__Generation newest =
        sr_generation_of_lineage(file->successor != NULL ? file->successor : file->lineage);
    recover->newest = newest.number > recover->newest.number ? newest : recover->newest;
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

/* Opens all sources, which must be of one cluster. Terms order only the logs of one cluster: a
 * promotion that was a mistake has the highest term, and would always be chosen. */
static int open_sources(struct recover *recover)
{
    uint64_t clusters[SR_MEMBERS_MAX] = {0};
    for (size_t i = 0; i < recover->source_count; i++) {
        char copy[PATH_MAX + 32];
        snprintf(copy, sizeof(copy), "%s/copy-%zu", recover->destination.work, i);
        recover->opened = i + 1; /* it must be closed even if opening fails */
        SR_TRY(sr_recovery_source_open(recover->dirs[i], recover->master_keys[i], copy,
                                       &recover->sources[i], &recover->err));
        SR_TRY(read_lineage(recover, &recover->sources[i], &clusters[i]));
        print_source(&recover->sources[i], clusters[i]);
    }
    /* All sources have been printed by now, so the operator can see which ones to leave out. */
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

static void add_sign_of_life(void *arg, const char *text)
{
    losses_list(arg, SR_LOSS(LIVE_MEMBER, NULL, text));
}

static int read_control_rows(struct sr_store *store, struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(store, &view, err));
    return sr_control_read(view, 0, out, err);
}

static int plan_members(struct recover *recover, const struct sr_recovery_source *best,
                        const struct takeover_parent *parent)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(best->store);
    struct sr_expected_members members;
    sr_expected_members(membership, best->written_ms, &members);
    return takeover_plan_members(&recover->takeover, parent,
                                 (struct old_members){members.list, members.count}, recover->config,
                                 &recover->err);
}

static int merge_later_keys(struct recover *recover, const struct takeover_parent *parent)
{
    uint64_t undecided = 0;
    SR_TRY(takeover_merge_later_keys(&recover->takeover, parent, &undecided, &recover->err));
    if (undecided > 0) {
        losses_list(&recover->takeover.losses, SR_LOSS(UNREPEATED_ERASURES, NULL, undecided));
    }
    return SR_OK;
}

static int survey_and_plan(struct recover *recover, const struct sr_recovery_source *best,
                           const struct takeover_parent *parent)
{
    struct takeover *takeover = &recover->takeover;
    /* The most recent disk can lack revisions that another has, if the two have diverged. */
    for (size_t i = 0; i < recover->opened; i++) {
        takeover_note_verified_revision(&takeover->shown_revision,
                                        sr_store_revision(recover->sources[i].store));
    }
    SR_TRY(
        takeover_survey(takeover, recover->config, &recover->destination, parent, &recover->err));
    SR_TRY(plan_members(recover, best, parent));
    SR_TRY(merge_later_keys(recover, parent));
    /* A cluster without backup targets stores no heartbeats, so its members are also checked
     * directly. */
    sr_recover_detect_live_members(recover->config, recover->sources, recover->opened,
                                   add_sign_of_life, &takeover->losses);
    takeover_start_watch(takeover, parent);
    return takeover_plan(takeover, recover->ctx, recover->config, parent, &recover->err);
}

/* Describes the old cluster, the parent, and plans the takeover from it. @best has applied its log,
 * so it has the last policy and signing key. */
static int plan_takeover(struct recover *recover, const struct sr_recovery_source *best)
{
    struct takeover *takeover = &recover->takeover;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(best->store);
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(best->store);
    char text[SR_GENERATION_TEXT_BYTES];
    /* The disks of an exercise must not stop the production cluster, even without --rehearsal. The
     * takeover stays unplanned, so nothing is signed or announced. */
    if (membership->rehearsal != NULL) {
        return SR_OK; /* a copy of a rehearsal is one too */
    }
    sr_policy_cache_refresh(&recover->old_policy, best->store);
    /* Version 0 means that the cluster has never stored a policy. The takeover then gets the
     * targets and the keys from the new node's configuration. */
    bool has_policy = recover->old_policy.version > 0;
    /* The old cluster's own secret decrypts its backups without a recovery key. If it has none, or
     * that cannot be read, any backups that stay unreadable are listed as a loss. */
    (void)sr_store_backup_secret(best->store, &recover->old_secret, &(struct sr_err){0});
    struct sr_archive_keyring keyring = {.secret = recover->old_secret};
    struct takeover_parent parent = {
        .index = sr_store_applied_index(best->store),
        .store = best->store,
        .keyrings = &keyring,
        .keyring_count = keyring.secret != NULL,
        .generation = sr_generation_of(membership, membership->lineage, best->cluster_id),
        .revision = sr_store_revision(best->store),
        .signing_key = sr_bytes_from(catalog->public_key),
        /* This time decides whether the disk or a heartbeat has the later list of takeover keys. */
        .policy_ms = best->written_ms,
        .policy = has_policy ? &recover->old_policy.policy : NULL};
    /* A policy in the backups is later if its stamp, the position of its last change, is above this
     * one. The disk's last index would not do: the others may have changed the policy at a lower
     * one, if its last entries were never committed. */
    SR_TRY(takeover_read_policy_stamp(best->store, &parent.policy_stamp, &recover->err));
    /* The master keys decrypt the disks, so there is no recovery key that could sign. Only
     * --takeover-key does. */
    SR_TRY(takeover_read_options(takeover, recover->ctx, NULL, &recover->err));
    if (recover->rehearsal_ms != 0) {
        SR_TRY(takeover_rehearse(takeover, recover->config, &parent, &recover->err));
        return merge_later_keys(recover, &parent);
    }
    /* The new cluster has the contents of the backups that this disk has recorded. It also lacks
     * whatever the parent's own takeover has missed, which may be a legal hold, so that flag is
     * passed on. */
    sr_inherited_add_catalog(&takeover->inherited, catalog, parent.generation.cluster_id);
    takeover->has_missed_sources |= sr_backup_has_missed_sources(catalog);
    SR_TRY(read_control_rows(best->store, &takeover->disk_rows, &recover->err));
    takeover->disk_cluster_id = parent.generation.cluster_id;
    /* Superseded disks are a loss and not an error, because recovering them is how an operator
     * undoes a mistaken takeover. */
    if (sr_generation_is_higher(&recover->newest, &parent.generation)) {
        parent.superseded_by = recover->newest;
        losses_list(&takeover->losses,
                    SR_LOSS(SUPERSEDED_DISKS, NULL, sr_generation_text(&recover->newest, text)));
    }
    return survey_and_plan(recover, best, &parent);
}

static int make_cluster(struct recover *recover)
{
    /* The index turns the const result into a pointer through which the log can be applied. */
    struct sr_recovery_source *best =
        &recover->sources[sr_recovery_source_best(recover->sources, recover->opened) -
                          recover->sources];
    print_best_source(recover, best);
    if (recover->report_only) {
        return SR_OK;
    }
    /* Fail now, before the operator has waited for the plan and has accepted its losses. */
    SR_TRY(sr_destination_check(&recover->destination, &recover->err));
    SR_TRY(sr_recovery_source_replay(best, &recover->err));
    SR_TRY(plan_takeover(recover, best));
    struct sr_recovery recovery = {.takeover = takeover_for_create(&recover->takeover),
                                   .control_rows = sr_buf_bytes(&recover->takeover.reader.rows),
                                   .rehearsal_ms = recover->rehearsal_ms};
    struct sr_recovered created;
    progress_show("creating the new cluster");
    SR_TRY(sr_recover_create(recover->config, best, &recover->destination, &recovery, &created,
                             &recover->err));
    output_result(json_pack("{ss so so sI}", "type", "created", "member",
                            sr_json_id(created.member_id), "cluster",
                            sr_json_id(created.cluster_id), "revision",
                            (json_int_t)created.revision),
                  "\ncreated %s: member %016" PRIx64 " of the new cluster %016" PRIx64
                  ", entry %" PRIu64 ", revision %" PRId64 "\n",
                  recover->config->data_dir, created.member_id, created.cluster_id, created.index,
                  created.revision);
    takeover_print_merged(&created.merged);
    output_result(NULL, "start strongroomd with %s; " SR_CREATE_JOIN_HINT "\n",
                  recover->config_path, sr_config_self(recover->config)->peer_address);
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
    /* A report also copies the sources, and so needs the lock too. */
    SR_AUTO(sr_fd_close) int lock_fd = -1;
    SR_TRY(work_dir_lock(recover->destination.work, "recovery", &lock_fd, &recover->err));
    /* An interrupted run may have left copies, which are incomplete or already changed. */
    SR_TRY(work_dir_clear(recover->destination.work, &recover->err));
    progress_show("copying and checking the data directories");
    int status = recover_from_sources(recover);
    takeover_close(&recover->takeover);
    sr_policy_cache_close(&recover->old_policy);
    sr_backup_secret_free(recover->old_secret);
    for (size_t i = 0; i < recover->opened; i++) {
        sr_recovery_source_close(&recover->sources[i]);
    }
    /* The copies have all records and their keys, so they are removed even after a failure. If the
     * removal fails, the new node completes no erasure until the directory is gone. */
    (void)sr_tree_remove(recover->destination.work, NULL);
    return status;
}

/* ---- The command ---- */

/* Parses DIR=KEY_FILE or DIR=command:TEXT in place. Each member has its own master key. Both a
 * directory and a command can contain "=", so the longer separator is tried first, and then the
 * last "=". */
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
    /* It is static because it has over 300 KiB. */
    static struct recover recover;
    /* The simulator runs the command several times in one process. */
    recover = (struct recover){.ctx = ctx};
    char *text = NULL;
    /* The option's max_count keeps the sources within their arrays. */
    while ((text = option_at(ctx, "--from-dir", recover.source_count)) != NULL) {
        if (!add_source(&recover, text)) {
            return command_usage(ctx, "--from-dir %s: must be DIR=KEY_FILE", text);
        }
    }
    recover.config_path = option_text(ctx, "--config", NULL);
    recover.config = command_config(ctx);
    recover.report_only = option_is_set(ctx, "--report");
    recover.rehearsal_ms = option_is_set(ctx, "--rehearsal") ? sr_clock_wall_ms() : 0;
    return recover_cluster(&recover) == SR_OK
               ? EXIT_DONE
               : output_failure(ctx->command, EXIT_FAILED,
                                "fix the cause, and run the command again", "%s", recover.err.text);
}

const struct command recover_commands[] = {
    COMMAND("takeover recover", "", run_recover,
            "create a new cluster from the disks of one that lost its quorum",
            "Creates the first member of a new cluster from the remaining data directories of a "
            "cluster that has permanently lost its quorum. It uses the most recent one, and only "
            "locks and reads them. The new cluster takes over: the old nodes stop for good when "
            "they learn of it, and can "
            "join it only as new members. This also undoes a takeover that was a mistake.",
            OPTIONS(OPTION("--config FILE",
                           "the configuration of the new node; its data_dir must have no data, and "
                           "needs space beside it for a copy of each source",
                           .is_required = true),
                    OPTION("--from-dir DIR=KEY_FILE",
                           "the data directory and master key of an old member; list all that "
                           "remain. DIR=command:TEXT gets the key from a command",
                           .is_required = true, .max_count = SR_MEMBERS_MAX),
                    OPTION("--report", "only print what each directory contains")),
            takeover_options),
    {0}};
