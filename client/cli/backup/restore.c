/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom restore: makes the first member of a new cluster out of the backups of an old one. It
 * needs a recovery key, and nothing else of the old cluster. See docs/operations/disaster.md.
 *
 *   read the manifests ──► print a plan ──► fetch what is not here yet
 *     ──► make the new data directory in DATA_DIR.restoring ──► rename it
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/rfc3339.h"
#include "base/tree.h"
#include "client/cli/backup/restore_internal.h"
#include "client/cli/backup/restore_print.h"
#include "client/cli/backup/source.h"
#include "client/cli/commands.h"
#include "client/cli/output.h"
#include "node/datadir/destination.h"
#include "node/datadir/from_backup.h"

/* ---- The plan: nothing is made before it is good ---- */

static int find_destination(struct restore *restore)
{
    struct sr_config *config = restore->config;
    const char *path = restore->to != NULL ? restore->to : config->data_dir;
    restore->data_dir = config->data_dir;
    int status = sr_destination_resolve(path, config->master_key_file, "restoring",
                                        &restore->destination, &restore->err);
    config->data_dir = restore->destination.path;
    return status;
}

static int open_inputs(struct restore *restore)
{
    struct sr_err *err = &restore->err;
    int status = restore->config_path == NULL
                     ? SR_OK
                     : sr_config_load(restore->config_path, &restore->config, err);
    if (status == SR_OK && restore->key_path != NULL) {
        status = sr_recovery_private_read(restore->key_path, &restore->key, err);
    }
    if (status == SR_OK && restore->config != NULL) {
        status = find_destination(restore);
    }
    if (status != SR_OK) {
        return status;
    }
    return source_open_all(&restore->source, restore->config, restore->targets,
                           (size_t)restore->parallel, err);
}

static struct sr_targets targets_of(struct restore *restore)
{
    return (struct sr_targets){restore->targets, (size_t)restore->parallel};
}

static void suggest_salvage(const struct restore *restore)
{
    if (!restore->plan_options.salvage) {
        restore_print_error("if there is nothing better, --salvage restores what is not damaged");
    }
}

/* Refuse before anything is fetched. The restore gets them again: somebody may be erased meanwhile.
 */
static int check_subject_keys(struct restore *restore)
{
    struct sr_buf keys = {0};
    int status = sr_subject_keys_for(restore->plan, &restore->source.subjects, restore->targets[0],
                                     (struct sr_archive_keyring){.recovery_private = restore->key},
                                     &keys, &restore->err);
    sr_buf_wipe(&keys);
    if (status == SR_KEY) {
        restore_print_error(
            "--keys-recovery-key FILE names a newer recovery key for the subjects' keys");
    } else if (status == SR_NOT_FOUND || status == SR_CORRUPT) {
        restore_print_error(
            "--keys-from URL names another place of the subjects' keys, such as another target. If "
            "they are lost, --stale-keys takes older ones, and --drop-keyless restores the other "
            "records");
    }
    return status;
}

static int make_plan(struct restore *restore)
{
    struct sr_err *err = &restore->err;
    source_set_plan_options(&restore->source, &restore->plan_options);
    fprintf(stderr, "strongroom restore: reading the manifests at %s\n",
            sr_target_title(restore->targets[0]));
    struct sr_plan *plan = NULL;
    int status = sr_plan_create_parallel(targets_of(restore), &restore->plan_options, &plan, err);
    restore->plan = plan;
    restore_print_plan(plan);
    if (status == SR_OK && restore->key != NULL) {
        status = sr_plan_check_key(plan, &restore->key->public_half, err);
    }
    if (status == SR_INVALID && plan->cluster_count > 1) {
        sr_err_prefix(err, "--cluster ID is needed");
    }
    if (status == SR_CORRUPT) {
        suggest_salvage(restore);
    }
    return status == SR_OK ? check_subject_keys(restore) : status;
}

/* ---- The work ---- */

static int make_directory(const char *path, struct sr_err *err)
{
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return sr_err_errno(err, SR_IO, errno, "create %s", path);
    }
    return SR_OK;
}

static void lock_path(const struct restore *restore, char ret_path[PATH_MAX + 8])
{
    snprintf(ret_path, PATH_MAX + 8, "%s/lock", restore->destination.work);
}

/* Make the directory for unfinished work, and lock it against another restore. */
static int lock_work_dir(struct restore *restore)
{
    struct sr_err *err = &restore->err;
    int status = sr_destination_check(&restore->destination, err);
    if (status == SR_OK) {
        status = make_directory(restore->destination.work, err);
    }
    if (status == SR_OK && restore->fetch_dir != NULL) {
        status = make_directory(restore->fetch_dir, err);
    }
    if (status != SR_OK) {
        return status;
    }
    char path[PATH_MAX + 8];
    lock_path(restore, path);
    restore->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (restore->lock_fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "open %s", path);
    }
    if (flock(restore->lock_fd, LOCK_EX | LOCK_NB) == 0) {
        return SR_OK;
    }
    close(restore->lock_fd);
    restore->lock_fd = -1; /* so that unlock_work_dir does not remove the lock of another */
    return sr_err_set(err, SR_REJECTED, "another restore works in %s", restore->destination.work);
}

/* Keep what was fetched for the next attempt, and remove the directory if it is empty. */
static void unlock_work_dir(const struct restore *restore)
{
    char path[PATH_MAX + 8];
    lock_path(restore, path);
    (void)unlink(path);
    (void)rmdir(restore->destination.work);
}

/* Remove what was fetched, and nothing else: --work may name a directory with other files. */
static void clear_fetched(const struct restore *restore, const struct sr_fetch *fetch)
{
    for (size_t i = 0; i < restore->plan->step_count; i++) {
        char path[PATH_MAX];
        if (sr_fetch_path(fetch, restore->plan->steps[i], path, NULL) == SR_OK) {
            (void)unlink(path);
        }
    }
    (void)rmdir(fetch->dir);
}

static void print_created(const struct restore *restore, const struct sr_restored *created)
{
    const struct sr_staged_result *staged = &created->result.staged;
    output_result(
        json_pack("{ss so so sI sI}", "type", "made", "member", text_json_id(created->member_id),
                  "cluster", text_json_id(created->cluster_id), "restored_revision",
                  (json_int_t)staged->revision, "revision", (json_int_t)staged->final_revision),
        "\nmade %s: member %016" PRIx64 " of the new cluster %016" PRIx64 "\n",
        restore->config->data_dir, created->member_id, created->cluster_id);
    char when[SR_RFC3339_CHARS];
    output_result(NULL,
                  "  of           cluster %016" PRIx64 ", revision %" PRId64
                  ", written at %s or before\n",
                  restore->plan->cluster_id, staged->revision,
                  sr_rfc3339_text(staged->time_ms != 0 ? staged->time_ms
                                                       : sr_plan_time(sr_plan_base(restore->plan)),
                                  when));
    output_result(NULL, "  state hash   ");
    for (size_t i = 0;
         created->result.state_hash_is_verified && i < sizeof(created->result.keyed_state); i++) {
        output_result(NULL, "%02x", created->result.keyed_state[i]);
    }
    output_result(NULL, "%s\n",
                  created->result.state_hash_is_verified
                      ? ", as the manifest says"
                      : "not compared: no manifest has one for this point");
    output_result(
        NULL, "  holds        %" PRIu64 " versions, and %" PRIu64 " requests that were answered\n",
        staged->versions, staged->requests);
    if (staged->erased + staged->keyless > 0) {
        output_result(json_pack("{ss sI sI}", "type", "left_out", "erased",
                                (json_int_t)staged->erased, "keyless", (json_int_t)staged->keyless),
                      "  left out     %" PRIu64 " records of erased subjects, and %" PRIu64
                      " whose keys are lost\n",
                      staged->erased, staged->keyless);
    }
    output_result(NULL, "  goes on      at revision %" PRId64 "%s\n", staged->final_revision,
                  restore->bump > 0 ? ", all before it compacted" : "");
    output_result(NULL,
                  "start strongroomd with %s%s%s, look at the records, then let the others join:\n"
                  "docs/operations/disaster.md\n",
                  restore->config_path, restore->to != NULL ? " and data_dir: " : "",
                  restore->to != NULL ? restore->destination.path : "");
}

/* With --salvage, leave out the archive that @failed describes, if it is damaged, and ask for
 * another plan. */
static void handle_fetch_failure(struct restore *restore, const struct sr_manifest *failed,
                                 int status)
{
    if (failed == NULL || (status != SR_CORRUPT && status != SR_NOT_FOUND)) {
        return;
    }
    suggest_salvage(restore);
    if (!restore->plan_options.salvage ||
        restore->plan_options.excluded_count == RESTORE_EXCLUDED_MAX) {
        return;
    }
    restore_print_error(restore->err.text);
    restore->excluded[restore->plan_options.excluded_count++] = (struct sr_plan_exclusion){
        .kind = (enum sr_archive_kind)failed->body->kind, .sequence = failed->body->sequence};
    restore->plan_options.excluded = restore->excluded;
    restore->needs_replan = true;
}

/* Fetch what the plan needs, and make the data directory. */
static int execute_plan(struct restore *restore)
{
    struct sr_err *err = &restore->err;
    struct restore_progress progress;
    struct sr_archive_keyring keys = {.recovery_private = restore->key};
    struct sr_fetch fetch = {.dir = restore->fetch_dir != NULL ? restore->fetch_dir
                                                               : restore->destination.work};
    struct sr_restore request = {.config = restore->config,
                                 .plan = restore->plan,
                                 .targets = targets_of(restore),
                                 .fetch = &fetch,
                                 .keys = &keys,
                                 .subjects = restore->source.subjects,
                                 .dest = &restore->destination,
                                 .bump = restore->bump,
                                 .fetched = restore_progress_fetch,
                                 .staged = restore_progress_stage,
                                 .arg = &progress};
    struct sr_restored created;
    restore_progress_begin(&progress, "restore", restore->plan);
    int status = sr_restore_fetch(&request, err);
    if (status == SR_OK) {
        fprintf(stderr, "strongroom restore: fetched %.1f MiB, %.1f MiB were there already\n",
                (double)fetch.fetched_bytes / 1048576, (double)fetch.kept_bytes / 1048576);
        status = sr_restore_create(&request, &created, err);
    } else {
        handle_fetch_failure(restore, request.failed, status);
    }
    restore_progress_end(&progress);
    if (status == SR_OK) {
        clear_fetched(restore, &fetch);
        (void)sr_tree_remove(restore->destination.work, NULL);
        print_created(restore, &created);
    }
    return status;
}

static int restore_cluster(struct restore *restore)
{
    int status = open_inputs(restore);
    if (status != SR_OK) {
        return status;
    }
    status = make_plan(restore);
    if (status != SR_OK || restore->dry_run) {
        return status;
    }
    status = lock_work_dir(restore);
    if (status != SR_OK) {
        return status;
    }
    status = execute_plan(restore);
    while (restore->needs_replan) {
        restore->needs_replan = false;
        sr_plan_free(restore->plan);
        restore->plan = NULL;
        status = make_plan(restore);
        status = status == SR_OK ? execute_plan(restore) : status;
    }
    if (status != SR_OK && restore->lock_fd >= 0) {
        unlock_work_dir(restore);
    }
    return status;
}

int command_restore(int argc, char **argv)
{
    static struct restore restore; /* large */
    restore = (struct restore){.source = {.command = "restore", .ignore_rate_limit = true},
                               .bump = SR_RESTORE_BUMP,
                               .parallel = PARALLEL,
                               .lock_fd = -1};
    int code = restore_parse_options(argc, argv, &restore);
    if (code != EXIT_DONE) {
        return code;
    }
    if (restore_cluster(&restore) != SR_OK) {
        code = output_failure("strongroom restore", EXIT_FAILED,
                              "remove that cause, and run it again", "%s", restore.err.text);
    }
    if (restore.lock_fd >= 0) {
        close(restore.lock_fd);
    }
    sr_plan_free(restore.plan);
    for (int64_t i = 0; i < restore.parallel; i++) {
        sr_target_close(restore.targets[i]);
    }
    source_close(&restore.source);
    sr_recovery_private_free(restore.key);
    if (restore.data_dir != NULL) {
        restore.config->data_dir = restore.data_dir;
    }
    sr_config_free(restore.config);
    return code;
}
