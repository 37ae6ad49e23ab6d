/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the backups that a restore reads, and checks that the operator's keys decrypt them. It
 * creates nothing, and downloads no archive, so a dry run ends after these steps.
 *
 * Salvage is the planner's mode that skips corrupt backups. It is used only after a plan without it
 * has failed, because whatever it skips is a loss.
 */
#include <inttypes.h>

#include "cli/offline/restore/losses.h"
#include "cli/offline/restore/restore.h"
#include "storage/backup/restore/subject_keys_fetch.h"

int restore_check_subject_keys(struct restore *restore)
{
    struct sr_buf keys = {0};
    struct sr_subject_source subjects = restore->source.subjects;
    subjects.fetched = &restore->keys_head;
    int status = sr_subject_keys_for(
        restore->plan, &subjects, restore->source.targets[0],
        (struct sr_archive_keyring){.recovery_private = restore->source.key}, &keys, &restore->err);
    sr_buf_wipe(&keys);
    restore->has_intact_keys = status == SR_OK;
    /* The keys may be those of a forged cluster, which must not fail the restore. The takeover
     * searches again when it knows which clusters it trusts. */
    if (status != SR_OK && !restore->dry_run && subjects.current_id != 0 &&
        subjects.current_id != restore->plan->cluster_id && !sr_target_is_outage(status)) {
        return SR_OK;
    }
    if (status == SR_KEY) {
        restore_print_error(RESTORE_NEEDS_NEWER_KEY);
    } else if (restore_is_lost(status) && restore->dry_run) {
        restore_print_error(
            "if the subject keys are elsewhere, add that location as another --from");
    }
    return restore_is_lost(status) && !restore->dry_run ? SR_OK : status;
}

static int read_manifests(struct restore *restore, struct sr_err *err)
{
    sr_plan_free(restore->plan);
    int status = sr_plan_create_parallel(restore_targets_of(restore), &restore->plan_options,
                                         &restore->plan, err);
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
    return restore_is_lost(salvaged) ? status : sr_err_set(&restore->err, salvaged, "%s", err.text);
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

int restore_check_keys(const struct source *source, const struct sr_plan *plan, struct sr_err *err)
{
    for (size_t i = 0; i < plan->step_count; i++) {
        if (find_key(source, plan->steps[i]) == NULL) {
            /* This call fails too, with an error that names the keys that would work. */
            return sr_plan_check_archive_key(plan->steps[i], &source->key->public_half, err);
        }
    }
    return SR_OK;
}

int restore_make_plan(struct restore *restore)
{
    struct sr_err *err = &restore->err;
    source_set_plan_options(&restore->source, &restore->plan_options);
    fprintf(stderr, "strongroom takeover restore: reading the manifests at %s\n",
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
    return restore->source.key_count > 0 ? restore_check_keys(&restore->source, plan, err) : SR_OK;
}
