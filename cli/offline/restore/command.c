/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom backup restore`, which creates the first member of a new cluster from
 * backups. It needs nothing from the old cluster but a recovery key. See
 * docs/operations/disaster.md.
 *
 *   read the manifests ──► print a plan ──► plan the takeover ──► download the missing archives
 *     ──► build the data directory in DATA_DIR.restoring ──► consent ──► announce it ──► rename it
 *
 * A corrupt or missing backup is skipped, and becomes a loss, unless another target can replace it
 * (decision 0206). Only a lost archive starts that search, and a corrupt manifest does not. Any
 * other error may be transient, and fails the command. Some losses appear only during the download
 * or the build, so the consent that counts is the one just before the announcement.
 *
 * A loss is something that the operator must accept first. The takeover (takeover.h) is the part
 * that replaces the old cluster, called the parent: its announcement at the backup targets stops
 * that cluster for good. A rehearsal is an exercise, and announces nothing.
 *
 * The records come from one target, the source, up to the bound that --at gives. Control rows
 * (users, legal holds, erasures, and other facts about access) must not go back in time, so they
 * come from the newest backups at all targets. Subject keys encrypt each person's records, and are
 * stored outside the archives, so that an erasure can destroy them. Salvage is the planner's mode
 * that skips corrupt backups.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/hex.h"
#include "base/rfc3339.h"
#include "base/tree.h"
#include "cli/backup/restore_print.h"
#include "cli/backup/source.h"
#include "cli/core/command.h"
#include "cli/offline/restore_losses.h"
#include "cli/offline/takeover.h"
#include "cli/offline/work_dir.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "node/datadir/create.h"
#include "node/datadir/from_backup.h"
#include "proto/message.h"
#include "proto/shared.h"
#include "storage/backup/restore/archive_start.h"
#include "storage/backup/restore/subject_keys_fetch.h"

/* How many corrupt archives a restore skips. Each costs a new plan. At one more, the command fails
 * with the error of that archive. */
#define RESTORE_EXCLUDED_MAX 64
/* The default number of concurrent downloads. Most objects are small, so latency dominates. */
#define PARALLEL 8

struct restore {
    struct source source;
    struct sr_restore_options plan_options;
    const char *config_path;
    const char *to;
    /* When the rehearsal started, from which its report measures the recovery time. It is 0 for a
     * real restore. */
    uint64_t rehearsal_ms;
    /* Set by --new-policy. The policy in the backup may name only administrators whose keys are
     * lost, or targets that no longer exist. */
    bool drops_policy;
    const char *fetch_dir; /* --work */
    bool dry_run;
    struct sr_policy old_policy; /* of the newest backup; the takeover borrows from it */
    const char *accepted;        /* --accept */
    struct takeover takeover;
    struct takeover_parent parent;
    struct sr_archive_keyring keyrings[SR_RECOVERY_KEYS_MAX]; /* one for each --recovery-key */
    /* The recovery key that decrypts the full backup. Of the recovery keys, only this one signs the
     * takeover, as a --takeover-key does. Two signatures can stop a running cluster, which a second
     * --recovery-key must not do by accident. */
    const struct sr_recovery_private *key;
    struct takeover_locations locations;
    /* The losses that need consent in a rehearsal, which must not pass with corrupt backups. Those
     * of its takeover are only printed, because it stops no cluster. */
    struct losses rehearsal_losses;
    struct sr_config *config;
    struct sr_plan *plan;
    struct sr_plan *substitute; /* of another target, if it replaces a corrupt archive; or NULL */
    char substitute_dir[PATH_MAX]; /* for its archives, whose names can be those of the source's */
    struct sr_subject_keys_name keys_head; /* that the plan has found; zero: none */
    struct sr_destination destination;     /* of data_dir */
    char *data_dir; /* the configured value, restored before the configuration is freed */
    int lock_fd;
    struct sr_plan_exclusion excluded[RESTORE_EXCLUDED_MAX]; /* corrupt archives to skip */
    struct sr_err corruption; /* the first reason for plan_options.salvage */
    struct restore_progress progress;
    struct sr_err err;
};

static void restore_print_error(const char *text)
{
    fprintf(stderr, "strongroom backup restore: %s\n", text);
}

/* ---- Planning: nothing is created until the plan is valid ---- */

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

static struct sr_targets targets_of(struct restore *restore)
{
    return (struct sr_targets){restore->source.targets, restore->source.count};
}

/* Returns the plan that the records come from. */
static const struct sr_plan *records_plan(const struct restore *restore)
{
    return restore->substitute != NULL ? restore->substitute : restore->plan;
}

static struct losses *losses_of(struct restore *restore)
{
    return restore->rehearsal_ms != 0 ? &restore->rehearsal_losses : &restore->takeover.losses;
}

/* Any other error of a target may be transient. */
static bool is_lost(int status)
{
    return status == SR_NOT_FOUND || status == SR_CORRUPT;
}

/* Fails before the download if the subject keys are unreachable or cannot be decrypted. Missing or
 * corrupt ones fail only a dry run, because the build can fall back on older keys and other
 * targets. The keys are not kept: the build fetches them again, because a subject may be erased in
 * the meantime. */
static int check_subject_keys(struct restore *restore)
{
    struct sr_buf keys = {0};
    struct sr_subject_source subjects = restore->source.subjects;
    subjects.fetched = &restore->keys_head;
    int status = sr_subject_keys_for(
        restore->plan, &subjects, restore->source.targets[0],
        (struct sr_archive_keyring){.recovery_private = restore->source.key}, &keys, &restore->err);
    sr_buf_wipe(&keys);
    if (status == SR_KEY) {
        restore_print_error(
            "the subject keys need a newer recovery key: add it as another --recovery-key");
    } else if (is_lost(status) && restore->dry_run) {
        restore_print_error(
            "if the subject keys are elsewhere, add that location as another --from");
    }
    return is_lost(status) && !restore->dry_run ? SR_OK : status;
}

static int read_manifests(struct restore *restore, struct sr_err *err)
{
    sr_plan_free(restore->plan);
    int status =
        sr_plan_create_parallel(targets_of(restore), &restore->plan_options, &restore->plan, err);
    const struct sr_plan *plan = restore->plan;
    /* With salvage, a plan also skips the manifests that it may not read, as in cold storage. Those
     * are not lost, so their writes must not be given up. */
    if (status == SR_OK && restore->plan_options.salvage &&
        (restore_ends_early(plan, plan->unreadable_full_revision) ||
         restore_ends_early(plan, plan->unreadable_incremental_revision))) {
        return sr_err_set(err, SR_IO,
                          "a manifest after revision %" PRId64
                          " cannot be read, and no other backup can replace it",
                          plan->revision);
    }
    return status;
}

/* Plans again without the manifests that have made the plan fail with @status. If that does not
 * help, the first error shows best what is wrong. */
static int skip_corrupt_manifests(struct restore *restore, int status)
{
    struct sr_err err = {0};
    restore->corruption = restore->err;
    restore->plan_options.salvage = true;
    int salvaged = read_manifests(restore, &err);
    if (salvaged == SR_OK) {
        /* SR_REJECTED can also mean a denied permission, or backups older than --known. */
        return status == SR_CORRUPT || restore->plan->rejected > 0 ? SR_OK : status;
    }
    return is_lost(salvaged) ? status : sr_err_set(&restore->err, salvaged, "%s", err.text);
}

/* Returns the first --recovery-key that decrypts the archive of @manifest, or NULL. */
static const struct sr_recovery_private *find_key(const struct source *source,
                                                  const struct sr_manifest *manifest)
{
    for (size_t i = 0; i < source->key_count; i++) {
        if (sr_plan_can_decrypt(manifest, &source->keys[i]->public_half)) {
            return source->keys[i];
        }
    }
    return NULL;
}

/* SR_KEY: no --recovery-key decrypts one of the archives. */
static int check_keys(const struct source *source, const struct sr_plan *plan, struct sr_err *err)
{
    for (size_t i = 0; i < plan->step_count; i++) {
        if (find_key(source, plan->steps[i]) == NULL) {
            /* This call fails too, with an error that names the keys that would work. */
            return sr_plan_check_archive_key(plan->steps[i], &source->key->public_half, err);
        }
    }
    return SR_OK;
}

static int make_plan(struct restore *restore)
{
    struct sr_err *err = &restore->err;
    source_set_plan_options(&restore->source, &restore->plan_options);
    fprintf(stderr, "strongroom backup restore: reading the manifests at %s\n",
            sr_target_title(restore->source.targets[0]));
    int status = read_manifests(restore, err);
    /* A dry run is a check of the backups, so it fails on corruption. */
    if (!restore->dry_run && !restore->plan_options.salvage &&
        (status == SR_CORRUPT || status == SR_REJECTED || status == SR_FORMAT)) {
        status = skip_corrupt_manifests(restore, status);
    }
    const struct sr_plan *plan = restore->plan;
    /* Even a failed plan shows the clusters and the warnings, which the operator needs to
     * continue. */
    restore_print_plan(plan);
    if (status == SR_INVALID && plan->cluster_count > 1) {
        sr_err_prefix(err, "--cluster ID is required");
    }
    SR_TRY(status);
    restore->key = find_key(&restore->source, sr_plan_base(plan));
    /* A dry run may have no key. Otherwise, a wrong key is reported now, before any archive is
     * downloaded. */
    return restore->source.key_count > 0 ? check_keys(&restore->source, plan, err) : SR_OK;
}

/* ---- Restoring ---- */

static int make_directory(const char *path, struct sr_err *err)
{
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return sr_err_errno(err, SR_IO, errno, "create %s", path);
    }
    return SR_OK;
}

/* Creates the work directory, and locks it against a concurrent restore. */
static int lock_work_dir(struct restore *restore)
{
    struct sr_err *err = &restore->err;
    SR_TRY(sr_destination_check(&restore->destination, err));
    SR_TRY(work_dir_lock(restore->destination.work, "restore", &restore->lock_fd, err));
    return restore->fetch_dir != NULL ? make_directory(restore->fetch_dir, err) : SR_OK;
}

/* Removes only the downloaded archives, because --work may name a directory with other files. */
static void clear_fetched(const struct sr_plan *plan, const struct sr_fetch *fetch)
{
    for (size_t i = 0; i < plan->step_count; i++) {
        char path[PATH_MAX];
        if (sr_fetch_path(fetch, plan->steps[i], path, NULL) == SR_OK) {
            (void)unlink(path);
        }
    }
    (void)rmdir(fetch->dir);
}

static void print_created(const struct restore *restore, const struct sr_restored *created)
{
    const struct sr_staged_result *staged = &created->result.staged;
    output_result(
        json_pack("{ss so so sI sI}", "type", "created", "member", sr_json_id(created->member_id),
                  "cluster", sr_json_id(created->cluster_id), "restored_revision",
                  (json_int_t)staged->revision, "revision", (json_int_t)staged->final_revision),
        "\ncreated %s: member %016" PRIx64 " of the new cluster %016" PRIx64 "\n",
        restore->config->data_dir, created->member_id, created->cluster_id);
    char when[SR_RFC3339_CHARS];
    output_result(
        NULL, "  source       cluster %016" PRIx64 ", revision %" PRId64 ", written at %s\n",
        restore->plan->cluster_id, staged->revision,
        sr_rfc3339_text(staged->time_ms != 0 ? staged->time_ms
                                             : sr_plan_time(sr_plan_base(records_plan(restore))),
                        when));
    output_result(NULL, "  state hash   ");
    if (created->result.state_hash_is_verified) {
        char hash[2 * sizeof(created->result.keyed_state) + 1];
        output_result(NULL, "%s", sr_hex(created->result.keyed_state, sizeof(hash) / 2, hash));
    }
    output_result(NULL, "%s\n",
                  created->result.state_hash_is_verified
                      ? ", matches the manifest"
                      : "not compared: no manifest has one for this point");
    output_result(NULL,
                  "  contains     %" PRIu64 " versions, and %" PRIu64 " deduplication entries\n",
                  staged->versions, staged->requests);
    if (staged->erased + staged->keyless > 0) {
        output_result(json_pack("{ss sI sI}", "type", "skipped", "erased",
                                (json_int_t)staged->erased, "keyless", (json_int_t)staged->keyless),
                      "  skipped      %" PRIu64 " records of erased subjects, and %" PRIu64
                      " whose keys are lost\n",
                      staged->erased, staged->keyless);
    }
    takeover_print_merged(&staged->merged);
    output_result(NULL,
                  "  continues    at revision %" PRId64 ", with the history that the backup has\n",
                  staged->final_revision);
    output_result(NULL,
                  "start strongroomd with %s%s%s; " SR_CREATE_JOIN_HINT
                  ":\ndocs/operations/disaster.md\n",
                  restore->config_path, restore->to != NULL ? " and data_dir: " : "",
                  restore->to != NULL ? restore->destination.path : "");
    if (restore->rehearsal_ms != 0) {
        output_result(NULL, "this is a rehearsal: `strongroom cluster rehearsal-report` then "
                            "prints its RTO and RPO\n");
    }
}

/* ---- The takeover ---- */

/* Lists the keys that may decrypt the source's later backups, and returns their number. */
static size_t list_keyrings(const struct restore *restore,
                            struct sr_archive_keyring ret[TAKEOVER_KEYRINGS_MAX])
{
    size_t count = 0;
    for (size_t i = 0; i < restore->takeover.key_count; i++) {
        ret[count++] = (struct sr_archive_keyring){.recovery_private = restore->takeover.keys[i]};
    }
    for (size_t i = 0; i < restore->source.key_count; i++) {
        ret[count++] = restore->keyrings[i];
    }
    return count;
}

/* Sets restore->old_policy, which names the other targets and the takeover keys, and returns the
 * backup that it is from. If the newest backup is corrupt, earlier ones are tried, because the
 * other targets matter most then. NULL: it is unreadable, or has no policy. The configuration's
 * policy then stands in for it. */
static const struct sr_manifest *read_old_policy(struct restore *restore)
{
    const struct sr_plan *plan = restore->plan;
    const struct sr_manifest *manifest = plan->newest;
    struct sr_archive_keyring keyrings[TAKEOVER_KEYRINGS_MAX];
    size_t count = list_keyrings(restore, keyrings);
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    struct sr_err ignored = {0};
    int status = sr_archive_read_policy(manifest, restore->source.targets[0], keyrings, count,
                                        &packed, &ignored);
    /* The search goes backward, to find the latest readable policy. SR_INVALID means that the
     * archive is truncated, and so lacks the range that was requested. */
    for (size_t i = 1; (is_lost(status) || status == SR_INVALID) && i <= plan->step_count &&
                       i <= RESTORE_EXCLUDED_MAX;
         i++) {
        manifest = plan->steps[plan->step_count - i];
        sr_buf_clear(&packed);
        status = sr_archive_read_policy(manifest, restore->source.targets[0], keyrings, count,
                                        &packed, &ignored);
    }
    if (status != SR_OK) {
        return NULL;
    }
    SR_SHARED const Strongroom__V1__PolicyState *state =
        sr_shared_unpack(&strongroom__v1__policy_state__descriptor, sr_buf_bytes(&packed));
    restore->progress.has_indexes = state != NULL && state->n_indexes > 0;
    bool has_policy = state != NULL && state->version > 0 &&
                      sr_policy_unpack(state->settings, state->n_settings, &restore->old_policy,
                                       &ignored) == SR_OK;
    return has_policy ? manifest : NULL;
}

/* Returns the log index up to which the restored archives have the control rows. With a bound, the
 * build may not read the last archives, so only the full backup counts. With salvage, some in
 * between may be skipped, so none does. Too low an index only makes the takeover read rows
 * twice. */
static uint64_t restored_index(const struct restore *restore)
{
    const struct sr_plan *plan = records_plan(restore);
    if (restore->plan_options.salvage) {
        return 0;
    }
    return (plan->until_revision != 0 || plan->until_ms != 0 ? sr_plan_base(plan)
                                                             : sr_plan_last(plan))
        ->body->index;
}

/* --at selects only the records, so the source's later backups are a source of rows like any other.
 */
static void read_later_backups(struct restore *restore)
{
    const struct sr_plan *plan = restore->plan;
    struct sr_archive_keyring keyrings[TAKEOVER_KEYRINGS_MAX];
    struct sr_control_source source = {.targets = targets_of(restore),
                                       .cluster_id = plan->cluster_id,
                                       .signers = {plan->full[plan->full_count - 1]->public_key},
                                       .signed_by = restore->source.signed_by,
                                       .keyrings = keyrings,
                                       .keyring_count = list_keyrings(restore, keyrings),
                                       .skipped_index = restored_index(restore),
                                       .reached_index = restored_index(restore)};
    /* Only if the restore itself reads the newest rows of the source is no separate fetch
     * needed. */
    bool is_restored = plan->newest->body->index <= source.skipped_index && plan->unreadable == 0 &&
                       plan->until_revision == 0 && plan->until_ms == 0 &&
                       plan->skipped_successor[0] == '\0';
    takeover_read_source(&restore->takeover, &source, restore->source.settings.url,
                         is_restored ? plan : NULL);
}

/* Any writer of the target can announce a generation and store subject keys for it, which show
 * everyone as erased. Those of a promoted cluster need no check: its signer succeeds the old one.
 */
static void check_successor_keys(struct restore *restore, struct losses *losses)
{
    const struct takeover_parent *parent = &restore->parent;
    const Strongroom__Lineage *lineage = restore->source.subjects.lineage;
    char text[SR_GENERATION_TEXT_BYTES];
    /* Only the keys of a later restored or recovered cluster are trusted by its announcement. */
    if (restore->keys_head.cluster_id != restore->source.subjects.current_id || lineage == NULL ||
        lineage->restored == NULL ||
        !sr_generation_is_higher(lineage->restored->generation, &parent->generation)) {
        return;
    }
    const struct sr_policy *policy =
        parent->policy != NULL ? parent->policy : &restore->config->policy;
    if (!takeover_is_signed(&restore->takeover, policy, lineage->restored)) {
        losses_add(losses, "pass the key that signed it as --takeover-key",
                   "the subject keys are those of %s, which no known takeover key has signed: any "
                   "erasures that they show may be forged",
                   sr_generation_text(lineage->restored->generation, text));
    }
}

static int plan_takeover(const struct command_context *ctx, struct restore *restore)
{
    const struct sr_plan *plan = restore->plan;
    /* Only full backups have the generation. If it is absent, the cluster has replaced no other. */
    const Strongroom__Generation *generation = plan->full[plan->full_count - 1]->body->generation;
    bool is_salvaged = restore->plan_options.salvage;
    struct takeover_parent parent = {
        .generation = generation != NULL ? *generation : sr_generation_first(plan->cluster_id),
        /* If revisions are skipped here, another target that has them then counts as later. It is
         * listed as a loss, with its name. */
        .revision = is_salvaged && restore_ends_early(plan, plan->newest_revision)
                        ? plan->revision
                        : plan->newest_revision,
        .index = plan->newest->body->index,
        /* Any loss so far means that read_later_backups has missed rows. Another target may have
         * those, so its backups must not be skipped. */
        .has_rows = restore->takeover.losses.count == 0 && !is_salvaged,
        .keyrings = restore->keyrings,
        .keyring_count = restore->source.key_count,
        .signing_key = {plan->newest->public_key, SR_SIGNING_BYTES},
        .policy_ms = plan->newest->body->started_ms};
    const struct sr_manifest *with_policy = read_old_policy(restore);
    /* The stamp is the position of that backup. A policy in the control rows is later only if its
     * stamp is higher, and its targets are then read too. */
    if (with_policy != NULL) {
        parent.policy = &restore->old_policy;
        parent.policy_ms = with_policy->body->started_ms;
        parent.policy_stamp =
            (struct sr_control_stamp){parent.generation.number, parent.generation.start_ms,
                                      parent.generation.cluster_id, with_policy->body->index};
    }
    /* The records come from the substitute, so its backups must not be listed as later ones that
     * are lost. */
    if (restore->substitute != NULL && restore->substitute->newest_revision > parent.revision) {
        parent.revision = restore->substitute->newest_revision;
    }
    restore->parent = parent;
    restore_list_unsigned_cluster(&restore->takeover, &restore->source, plan);
    restore_list_skipped_signer(&restore->takeover.losses, plan, restore->source.settings.url);
    check_successor_keys(restore, &restore->takeover.losses);
    if (restore->drops_policy && parent.policy != NULL) {
        restore_list_unaudited_prefixes(losses_of(restore), parent.policy,
                                        &restore->config->policy);
    }
    if (is_salvaged) {
        restore_list_skipped_backups(losses_of(restore), plan, restore->source.settings.url,
                                     restore->corruption.text);
    }
    /* The new cluster has what the parent had from earlier clusters, and lacks what it had missed.
     * That may be a legal hold, so the flag makes it check the targets before it erases
     * anything. */
    sr_inherited_add_all(&restore->takeover.inherited, plan->newest->body->inherited,
                         plan->newest->body->n_inherited);
    restore->takeover.has_missed_sources |= plan->newest->body->has_missed_sources != 0;
    restore->takeover.defers_consent = true;
    restore->takeover.has_unverified_policy = restore->source.signed_by == NULL;
    takeover_add_source(&restore->takeover, restore->source.settings, restore->source.keys_url);
    if (restore->rehearsal_ms != 0) {
        takeover_rehearse(&restore->takeover, restore->config, &parent);
        return SR_OK;
    }
    return takeover_plan(&restore->takeover, ctx, restore->config, restore->destination.owner,
                         &parent, &restore->err);
}

/* Plans the takeover. A second call discards the first plan, which has relied on an archive that is
 * now skipped. */
static int prepare_takeover(const struct command_context *ctx, struct restore *restore)
{
    takeover_close(&restore->takeover);
    memset(&restore->takeover, 0, sizeof(restore->takeover));
    losses_close(&restore->rehearsal_losses);
    restore->rehearsal_losses = (struct losses){0};
    sr_policy_close(&restore->old_policy);
    restore->old_policy = (struct sr_policy){0};
    SR_TRY(takeover_read_options(&restore->takeover, ctx, restore->key, &restore->err));
    SR_TRY(restore_check_distrusted_point(&restore->takeover, restore->plan, &restore->err));
    read_later_backups(restore);
    SR_TRY(plan_takeover(ctx, restore));
    takeover_list_locations(&restore->takeover, &restore->locations);
    return SR_OK;
}

/* ---- Downloading ---- */

static int fetch_plan(struct sr_restore *request, const struct sr_plan *plan, struct sr_err *err)
{
    request->plan = plan;
    restore_progress_begin(request->arg, plan);
    int status = sr_restore_fetch(request, err);
    progress_clear();
    return status;
}

/* Sets restore->substitute if @target has intact backups that reach as far as the source's. They
 * must have the same signer, so the target needs no trust. Fails only if another attempt may work.
 * Skipping the target after such an error would give up writes that still exist. */
static int try_substitute(struct restore *restore, struct sr_restore request,
                          struct sr_target *target, struct sr_err *err)
{
    struct sr_restore_options options = {.cluster_id = restore->plan->cluster_id,
                                         .signed_by = restore->plan->fingerprint,
                                         .revision = restore->plan_options.revision,
                                         .time_ms = restore->plan_options.time_ms};
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *plan = NULL;
    int status = sr_plan_create(target, &options, &plan, err);
    if (status != SR_OK) {
        /* A target without usable backups is just no substitute. */
        return is_lost(status) || status == SR_REJECTED || status == SR_FORMAT ? SR_OK : status;
    }
    if (restore_ends_early(plan, restore->plan->revision) ||
        check_keys(&restore->source, plan, err) != SR_OK) {
        return SR_OK;
    }
    sr_path_join(restore->substitute_dir, request.fetch->dir, "other-target");
    SR_TRY(make_directory(restore->substitute_dir, err));
    request.targets = (struct sr_targets){&target, 1};
    request.fetch = &(struct sr_fetch){.dir = restore->substitute_dir};
    status = fetch_plan(&request, plan, err);
    if (status == SR_OK) {
        output_warning("%s. The records are restored from %s instead", restore->err.text,
                       sr_target_title(target));
        restore->substitute = SR_TAKE(plan);
    }
    return is_lost(status) ? SR_OK : status;
}

/* Looks for another target to restore all records from. Each target has its own archives, with
 * their own ranges of revisions, so one archive cannot be replaced alone. */
static int find_substitute(struct restore *restore, const struct sr_restore *request)
{
    for (size_t i = 0; restore->substitute == NULL && i < restore->locations.backups_count; i++) {
        struct sr_err err = {0};
        int status = try_substitute(restore, *request, restore->locations.backups[i], &err);
        if (status != SR_OK) {
            restore_print_error(restore->err.text);
            return sr_err_set(&restore->err, status, "%s", err.text);
        }
    }
    return SR_OK;
}

/* Plans again without the archive of @manifest. If that leaves nothing to restore, the archive's
 * own error shows best what is wrong. */
static int skip_archive(struct restore *restore, const struct sr_manifest *manifest)
{
    struct sr_restore_options *options = &restore->plan_options;
    const struct sr_err cause = restore->err;
    if (options->excluded_count == RESTORE_EXCLUDED_MAX) {
        return cause.status;
    }
    restore_print_error(cause.text);
    restore->corruption = options->salvage ? restore->corruption : cause;
    restore->excluded[options->excluded_count++] = (struct sr_plan_exclusion){
        .kind = (enum sr_archive_kind)manifest->body->kind, .sequence = manifest->body->sequence};
    options->excluded = restore->excluded;
    options->salvage = true;
    int status = make_plan(restore);
    if (is_lost(status)) {
        restore_print_error(restore->err.text);
        restore->err = cause;
    }
    return status;
}

/* Downloads the archives of the plan. If one is lost, it uses another target, or else excludes one
 * more archive in each round. */
static int download(struct restore *restore, struct sr_restore *request)
{
    for (;;) {
        int status = fetch_plan(request, restore->plan, &restore->err);
        /* Only a missing or corrupt archive may be given up. A full disk or an outage fails the
         * command. */
        if (request->failed == NULL || !is_lost(status)) {
            return status;
        }
        /* A substitute loses nothing, so it is tried first, but only while the plan skips nothing.
         * A substitute need only reach as far as the plan, and a salvaged plan may end early. */
        SR_TRY(restore->plan_options.salvage ? SR_OK : find_substitute(restore, request));
        if (restore->substitute != NULL) {
            return SR_OK;
        }
        SR_TRY(skip_archive(restore, request->failed));
    }
}

/* ---- The whole restore ---- */

/* Runs once the state is built, when all losses are known. */
static int confirm_losses(void *arg, const struct sr_stage_result *result, struct sr_err *err)
{
    static const struct consent_wording rehearsal = {
        .action = "rehearsal", .noun = "losses", .advice = "Remove their causes, or add"};
    struct restore *restore = arg;
    struct losses *losses = losses_of(restore);
    progress_clear();
    /* The build has fetched the subject keys again, and may have gotten another cluster's. */
    if (result->keys_head.cluster_id != restore->keys_head.cluster_id) {
        restore->keys_head = result->keys_head;
        check_successor_keys(restore, &restore->takeover.losses);
    }
    /* The flag keeps the new cluster from deleting old keys, which may be the only copy of the lost
     * ones. */
    restore->takeover.may_lack_keys = restore_list_lost_keys(losses, result);
    restore_list_distrusted_erasures(losses, &restore->takeover, result);
    return restore->rehearsal_ms != 0
               ? losses_get_consent_as(losses, &rehearsal, restore->accepted, err)
               : losses_get_consent(losses, restore->accepted, err);
}

static int take_over(const struct command_context *ctx, struct restore *restore)
{
    struct sr_archive_keyring keys = {0};
    struct sr_fetch fetch = {.dir = restore->fetch_dir != NULL ? restore->fetch_dir
                                                               : restore->destination.work};
    struct sr_restore request = {.config = restore->config,
                                 .rehearsal_ms = restore->rehearsal_ms,
                                 .drops_policy = restore->drops_policy,
                                 .targets = targets_of(restore),
                                 .fetch = &fetch,
                                 .keys = &keys,
                                 .other_keys = {restore->source.keys, restore->source.key_count},
                                 .subjects = restore->source.subjects,
                                 .dest = &restore->destination,
                                 .confirm = confirm_losses,
                                 .confirm_arg = restore,
                                 .fetched = restore_progress_fetch,
                                 .staged = restore_progress_stage,
                                 .finishing = restore_progress_phase,
                                 .arg = &restore->progress};
    /* This precedes the download, so that a running cluster or a rejected loss costs no hours. It
     * also finds the targets that can replace a corrupt archive. */
    SR_TRY(prepare_takeover(ctx, restore));
    SR_TRY(download(restore, &request));
    fprintf(stderr, "strongroom backup restore: downloaded %.1f MiB, reused %.1f MiB\n",
            (double)fetch.fetched_bytes / 1048576, (double)fetch.kept_bytes / 1048576);
    if (restore->plan_options.excluded_count > 0 || restore->substitute != NULL) {
        output_result(NULL, "planning the takeover again, without the corrupt archives\n");
        SR_TRY(prepare_takeover(ctx, restore));
    }
    struct sr_fetch substitute_fetch = {.dir = restore->substitute_dir};
    request.fetch = restore->substitute != NULL ? &substitute_fetch : &fetch;
    request.plan = records_plan(restore);
    keys.recovery_private = restore->key;
    restore_progress_begin(&restore->progress, request.plan);
    /* The build uses whatever keys are left. confirm_losses then requires consent to the result. */
    request.subjects.may_be_stale = request.subjects.drops_keyless = true;
    /* The keys of a compromised cluster may be wrong about which subjects are hidden for an
     * erasure. */
    request.subjects.distrusted = restore->takeover.distrusted;
    request.subjects.distrusted_count = restore->takeover.distrusted_count;
    request.subjects.fallbacks =
        (struct sr_targets){restore->locations.keys, restore->locations.keys_count};
    SR_AUTO(sr_buf_wipe) struct sr_buf erasures = {0};
    takeover_list_erasures(&restore->takeover, request.subjects.current_id, &erasures);
    request.subjects.current_erasures = sr_buf_bytes(&erasures);
    request.control_rows = sr_buf_bytes(&restore->takeover.control_rows);
    request.takeover = takeover_for_create(&restore->takeover);
    struct sr_restored created;
    int status = sr_restore_create(&request, &created, &restore->err);
    progress_clear();
    SR_TRY(status);
    if (restore->substitute != NULL) {
        clear_fetched(restore->substitute, &substitute_fetch);
    }
    clear_fetched(restore->plan, &fetch);
    (void)sr_tree_remove(restore->destination.work, NULL);
    print_created(restore, &created);
    return SR_OK;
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
    SR_TRY(make_plan(restore));
    SR_TRY(check_subject_keys(restore));
    if (restore->dry_run) {
        return SR_OK;
    }
    SR_TRY(lock_work_dir(restore));
    status = take_over(ctx, restore);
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
    source_close(&restore.source);
    if (restore.data_dir != NULL) {
        restore.config->data_dir = restore.data_dir;
    }
    return code;
}

const struct command restore_commands[] = {
    COMMAND(
        "backup restore", "", run_restore, "create a new cluster from backups",
        "Creates the first member of a new cluster from the backups of an old one. The other nodes "
        "of its cluster.members join it when they start with empty data directories. The new "
        "cluster takes over: the old nodes stop for good when they learn of it. If the "
        "restore is interrupted, run the same command again: it reuses what it has downloaded. "
        "If backups or subject keys are corrupt, it restores what it can, but first lists each "
        "loss "
        "and requires your consent.\n"
        "    strongroom backup restore --from URL --recovery-key FILE --config FILE",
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
