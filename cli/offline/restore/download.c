/* SPDX-License-Identifier: Apache-2.0
 *
 * Downloads the archives of a restore, and works around those that are corrupt or missing (decision
 * 0206).
 *
 * Another target replaces the source if it has intact backups that reach as far. Only a lost
 * archive starts that search, and a corrupt manifest does not. Otherwise the archive is skipped,
 * and becomes a loss. Any other error may be transient, and fails the command.
 *
 * The watch of the heartbeats runs meanwhile, and owns the takeover's targets. So this file uses
 * only restore->locations.backups, which are connections that the watch does not use.
 */
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "cli/offline/restore/losses.h"
#include "cli/offline/restore/restore.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"

static int make_directory(const char *path, struct sr_err *err)
{
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return sr_err_errno(err, SR_IO, errno, "create %s", path);
    }
    return SR_OK;
}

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
        return restore_is_lost(status) || status == SR_REJECTED || status == SR_FORMAT ? SR_OK
                                                                                       : status;
    }
    if (restore_ends_early(plan, restore->plan->revision) ||
        restore_check_keys(&restore->source, plan, err) != SR_OK) {
        return SR_OK;
    }
    sr_path_join(restore->substitute_dir, request.fetch->dir, "other-target");
    SR_TRY(make_directory(restore->substitute_dir, err));
    request.targets = (struct sr_targets){&target, 1};
    request.fetch =
        &(struct sr_fetch){.dir = restore->substitute_dir, .stopping = request.fetch->stopping};
    status = fetch_plan(&request, plan, err);
    if (status == SR_OK) {
        output_warning("%s. The records are restored from %s instead", restore->err.text,
                       sr_target_title(target));
        restore->substitute = SR_TAKE(plan);
        restore->lost_archives++;
    }
    return restore_is_lost(status) ? SR_OK : status;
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
    restore->excluded[options->excluded_count++] =
        (struct sr_plan_exclusion){.kind = (enum sr_archive_kind)manifest->body->kind,
                                   .sequence = manifest->body->sequence,
                                   .cluster_id = manifest->body->cluster_id};
    options->excluded = restore->excluded;
    options->salvage = true;
    restore->lost_archives++;
    int status = restore_make_plan(restore);
    if (restore_is_lost(status)) {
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
        if (request->failed == NULL || !restore_is_lost(status)) {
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

int restore_download(struct restore *restore, const atomic_bool *pausing)
{
    struct sr_fetch *fetch = &restore->fetch;
    struct sr_restore request = {.config = restore->config,
                                 .targets = restore_targets_of(restore),
                                 .fetch = fetch,
                                 .fetched = restore_progress_fetch,
                                 .arg = &restore->progress};
    fetch->dir = restore->fetch_dir != NULL ? restore->fetch_dir : restore->destination.work;
    SR_TRY(make_directory(fetch->dir, &restore->err));
    /* What this run has downloaded before a pause does not count as reused. */
    uint64_t before_bytes = fetch->fetched_bytes;
    fetch->kept_bytes = 0;
    fetch->stopping = pausing;
    int status = download(restore, &request);
    fetch->stopping = NULL; /* the build would obey it too */
    SR_TRY(status);
    uint64_t reused_bytes = fetch->kept_bytes > before_bytes ? fetch->kept_bytes - before_bytes : 0;
    fprintf(stderr, "strongroom takeover restore: downloaded %.1f MiB, reused %.1f MiB\n",
            (double)fetch->fetched_bytes / 1048576, (double)reused_bytes / 1048576);
    return SR_OK;
}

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

void restore_clear_downloads(const struct restore *restore)
{
    if (restore->substitute != NULL) {
        clear_fetched(restore->substitute, &(struct sr_fetch){.dir = restore->substitute_dir});
    }
    clear_fetched(restore->plan, &restore->fetch);
}
