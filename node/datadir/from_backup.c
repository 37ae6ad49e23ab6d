/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates the data directory of a new cluster from the backups of an old one.
 *
 *   1. Download all archives of the plan: a full backup, and the incremental ones after it.
 *   2. Build a state from them in a work directory.
 *   3. Let the caller confirm the result.
 *   4. Announce the new cluster, which stops the old one, and install the directory (create.h).
 *
 * A download can take hours, so the archives are kept for the next attempt after a failure. The
 * partial state is deleted, and each attempt builds its own.
 */
#include "node/datadir/from_backup.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/tree.h"
#include "node/datadir/create.h"
#include "storage/backup/restore/fetch_all.h"
#include "storage/backup/restore/restored_steps.h"

/* Fails at once if the downloads do not fit, and not hours later. The state that is built from them
 * is not counted. */
static int check_space(struct sr_restore *restore, struct sr_err *err)
{
    const struct sr_plan *plan = restore->plan;
    uint64_t reserve = restore->config->storage.disk_reserve_bytes;
    uint64_t needed_bytes = 0;
    uint64_t free_bytes = 0;
    SR_TRY(sr_fetch_space(restore->fetch, plan->steps, plan->step_count, &needed_bytes, &free_bytes,
                          err));
    if (needed_bytes + reserve > free_bytes) {
        return sr_err_set(err, SR_NO_SPACE,
                          "%s: %" PRIu64 " MiB to download, %" PRIu64
                          " MiB reserved, but only %" PRIu64 " MiB free",
                          restore->fetch->dir, needed_bytes >> 20, reserve >> 20, free_bytes >> 20);
    }
    return SR_OK;
}

/* A manifest's format is its cluster's feature level, which never falls. The newest backup counts
 * even in a restore to an earlier point, which takes more than records from later ones. */
static int check_level(const struct sr_restore *restore, struct sr_err *err)
{
    const struct sr_plan *plan = restore->plan;
    unsigned last = sr_plan_last(plan)->body->format;
    unsigned newest = plan->newest != NULL ? plan->newest->body->format : 0;
    return sr_create_check_level(restore->config, last > newest ? last : newest,
                                 restore->control_rows, err);
}

int sr_restore_fetch(struct sr_restore *restore, struct sr_err *err)
{
    const struct sr_plan *plan = restore->plan;
    struct sr_fetch_all all = {.targets = restore->targets,
                               .fetch = restore->fetch,
                               .progress = restore->fetched,
                               .arg = restore->arg};
    size_t failed = plan->step_count;
    restore->failed = NULL;
    SR_TRY(check_level(restore, err));
    SR_TRY(check_space(restore, err));
    int status = sr_fetch_all(&all, plan->steps, plan->step_count, &failed, err);
    /* The caller can then replace that archive by another target's, or restore without it. */
    restore->failed = failed < plan->step_count ? plan->steps[failed] : NULL;
    return status;
}

static int make_state(struct sr_restore *restore, struct sr_create *create,
                      struct sr_stage_result *ret, struct sr_err *err)
{
    /* The new cluster skips ahead of all revisions that the old one may have issued after the
     * backup, because clients use them as fencing tokens (decision 0147). */
    struct sr_stage stage = {
        .plan = restore->plan,
        .fetch = restore->fetch,
        .keys = restore->keys,
        .other_keys = restore->other_keys,
        .later_audit = restore->later_audit,
        .subjects = restore->subjects,
        .staged = {.writer = sr_create_writer_options(create),
                   .configuration = {create->configuration.data, create->configuration.size},
                   .membership = {create->membership.data, create->membership.size},
                   .skips_revisions = true,
                   .shown_revision = restore->takeover.shown_revision,
                   .control_rows = restore->control_rows,
                   .drops_policy = restore->drops_policy,
                   .uses_all_cores = true,
                   .progress = {restore->finishing, restore->arg},
                   .origin = create->origin},
        .stopping = restore->fetch->stopping,
        .progress = restore->staged,
        .arg = restore->arg};
    if (stage.subjects.target == NULL) {
        stage.subjects.target = restore->targets.list[0];
    }
    SR_TRY(sr_stage_run(&stage, ret, err));
    /* The takeover compares this point with the backups, to find those with records that it
     * lacks. */
    create->old_revision = ret->staged.revision;
    create->old_commit_ms = ret->staged.time_ms;
    create->merged = ret->staged.merged;
    sr_predecessors_add_plan(&create->predecessors, restore->plan, ret->staged.index);
    return SR_OK;
}

/* Adds the recovery key to the restore's audit entry. The account in that entry is only what this
 * machine reports, whereas the key is what authorized the restore. */
static void describe_origin(const struct sr_restore *restore, struct sr_audit_origin *origin)
{
    const struct sr_recovery_private *key = restore->keys->recovery_private;
    size_t used = strlen(origin->detail);
    if (key != NULL) {
        (void)snprintf(origin->detail + used, sizeof(origin->detail) - used,
                       " recovery_key=%016" PRIx64, sr_get_u64(key->public_half.id));
    }
    used = strlen(origin->detail);
    (void)snprintf(origin->detail + used, sizeof(origin->detail) - used, "%s",
                   restore->drops_policy ? " new_policy=1" : "");
}

/* Deletes what an interrupted attempt has built, but keeps its downloaded archives. */
static int clear(const struct sr_restore *restore, struct sr_err *err)
{
    return sr_tree_remove(SR_PATH(restore->dest->work, "new"), err);
}

/* Describes a restore that is only an exercise, for the report on its duration and data loss. A
 * restore to an earlier point loses writes on purpose, so it measures no recovery point. The
 * revision of a time inside an archive is not known yet, and stays 0. */
static Strongroom__Rehearsal describe_rehearsal(const struct sr_restore *restore)
{
    const struct sr_plan *plan = restore->plan;
    Strongroom__Rehearsal rehearsal = STRONGROOM__REHEARSAL__INIT;
    rehearsal.from_cluster_id = plan->cluster_id;
    rehearsal.revision = plan->until_ms != 0 && sr_plan_stops_within(plan) ? 0 : plan->revision;
    rehearsal.started_ms = restore->rehearsal_ms;
    if (plan->until_ms == 0 && plan->until_revision == 0) {
        rehearsal.revision_time_ms = sr_plan_time(sr_plan_last(plan));
    }
    return rehearsal;
}

static int create_directory(struct sr_restore *restore, struct sr_restored *ret, struct sr_err *err)
{
    SR_AUTO(sr_create_close) struct sr_create create = {.dir = {.lock_fd = -1}};
    struct sr_restored created = {0};
    struct sr_store_point point = {0};
    const struct sr_plan *plan = restore->plan;
    /* The old membership is not restored. This one only passes on the mark of a rehearsal, which
     * keeps all members of the new cluster from writing to the real targets. */
    Strongroom__Membership previous = STRONGROOM__MEMBERSHIP__INIT;
    Strongroom__Rehearsal rehearsal = describe_rehearsal(restore);
    previous.rehearsal = restore->rehearsal_ms != 0 ? &rehearsal : NULL;
    SR_TRY(check_level(restore, err)); /* the caller may have found rows since the download */
    SR_TRY(clear(restore, err));
    SR_TRY(sr_create_begin(
        &create, restore->config, restore->dest,
        (struct sr_create_source){plan->cluster_id, &previous, restore->takeover}, err));
    describe_origin(restore, &create.origin);
    SR_TRY(make_state(restore, &create, &created.result, err));
    /* Some losses, such as records without a key, are known only now. The operator must accept them
     * before the next step stops the old cluster. */
    if (restore->confirm != NULL) {
        SR_TRY(restore->confirm(restore->confirm_arg, &created.result, err));
    }
    SR_TRY(sr_create_finish(&create, &point, err));
    /* Finishing has added the changes of access that arrived at the targets during the restore. */
    created.result.staged.merged = create.merged;
    created.cluster_id = create.cluster_id;
    created.member_id = create.member_id;
    *ret = created;
    return SR_OK;
}

int sr_restore_create(struct sr_restore *restore, struct sr_restored *ret, struct sr_err *err)
{
    int status = create_directory(restore, ret, err);
    if (status != SR_OK) {
        (void)clear(restore, NULL);
    }
    return status;
}
