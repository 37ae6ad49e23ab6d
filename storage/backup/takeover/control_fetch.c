/* SPDX-License-Identifier: Apache-2.0
 *
 * Plans a restore of the source's newest state, and reads only the control rows of its archives.
 */
#include "storage/backup/takeover/control_fetch.h"

#include <inttypes.h>
#include <string.h>

#include "storage/backup/restore/archive_start.h"
#include "storage/backup/signers.h"

#define ATTEMPTS_MAX       2
#define CONNECT_TIMEOUT_MS 3000
#define STALL_TIMEOUT_MS   10000

int sr_takeover_open_target(struct sr_target_config settings, struct sr_target **ret,
                            struct sr_err *err)
{
    settings.bytes_per_second = 0;
    if (strncmp(settings.url, "file:", strlen("file:")) != 0) { /* which rejects these settings */
        settings.max_attempts = ATTEMPTS_MAX;
        settings.connect_timeout_ms = CONNECT_TIMEOUT_MS;
        settings.stall_timeout_ms = STALL_TIMEOUT_MS;
    }
    return sr_target_open(&settings, ret, err);
}

/* Only a full backup counts. A plan trusts all of its signer's own manifests, and that of the
 * newest full backup could be a retired key that a removed member still has. */
static bool is_trusted(const struct sr_control_source *source, const struct sr_plan *plan)
{
    for (size_t i = 0; i < plan->full_count; i++) {
        for (size_t k = 0; k < 2; k++) {
            const uint8_t *key = source->signers[k];
            if (key != NULL && (memcmp(plan->full[i]->public_key, key, SR_SIGNING_BYTES) == 0 ||
                                sr_signers_include(plan->full[i], key))) {
                return true;
            }
        }
    }
    return false;
}

/* Returns whether the caller now has the rows of the archive. Keeps the first failure that matters
 * in @failure. */
static bool read_archive(const struct sr_control_source *source, const struct sr_manifest *manifest,
                         struct sr_buf *out, struct sr_err *failure)
{
    struct sr_err err = {0};
    if (manifest->body->control_rows == 0 || manifest->body->index <= source->skipped_index ||
        sr_archive_read_control_rows(manifest, source->targets.list[0], source->keyrings,
                                     source->keyring_count, out, &err) == SR_OK) {
        return true;
    }
    if (manifest->body->index > source->reached_index && failure->status == SR_OK) {
        *failure = err;
    }
    return false;
}

/* Reads those between the base of @plan and the log index @until. Incremental backups after a gap
 * are of no use for records, but their rows are. */
static void read_incrementals(const struct sr_control_source *source, const struct sr_plan *plan,
                              uint64_t until, struct sr_buf *out, struct sr_err *failure)
{
    for (size_t i = 0; i < plan->incremental_count; i++) {
        uint64_t index = plan->incrementals[i]->body->index;
        if (index > sr_plan_base(plan)->body->index && index <= until) {
            (void)read_archive(source, plan->incrementals[i], out, failure);
        }
    }
}

/* The newest full backup may be corrupt, or use a key that the caller lacks. Most of its rows are
 * then still in an earlier one, and in the incremental backups between the two. */
static void read_before_base(const struct sr_control_source *source, const struct sr_plan *plan,
                             struct sr_buf *out, struct sr_err *failure)
{
    uint64_t base_index = sr_plan_base(plan)->body->index;
    struct sr_restore_options options = {
        .cluster_id = source->cluster_id, .signed_by = source->signed_by, .salvage = true};
    for (size_t i = plan->full_count; options.sequence == 0 && i-- > 0;) {
        if (plan->full[i]->body->index < base_index &&
            read_archive(source, plan->full[i], out, failure)) {
            options.sequence = plan->full[i]->body->sequence;
        }
    }
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *earlier = NULL;
    if (options.sequence != 0 &&
        sr_plan_create_parallel(source->targets, &options, &earlier, &(struct sr_err){0}) ==
            SR_OK &&
        is_trusted(source, earlier)) {
        read_incrementals(source, earlier, base_index, out, failure);
    }
}

static void read_plan(const struct sr_control_source *source, const struct sr_plan *plan,
                      struct sr_buf *out, struct sr_err *failure)
{
    if (!read_archive(source, sr_plan_base(plan), out, failure)) {
        read_before_base(source, plan, out, failure);
    }
    read_incrementals(source, plan, UINT64_MAX, out, failure);
}

/* Whether the names at the target show a backup of the cluster, which may be unusable. */
static bool has_backups(const struct sr_plan *plan, uint64_t cluster_id)
{
    for (size_t i = 0; i < plan->cluster_count; i++) {
        if (plan->clusters[i].id == cluster_id) {
            return true;
        }
    }
    return false;
}

/* A plan ignores an unreadable manifest that adds no revision, but that can still have rows. Unless
 * it is of the last revision, a later backup repeats them or the plan has failed. */
static bool omits_last_backup(const struct sr_plan *plan)
{
    return plan->unreadable_incremental_revision >= plan->revision ||
           (plan->unreadable_full_sequence > sr_plan_base(plan)->body->sequence &&
            plan->unreadable_full_revision >= plan->revision);
}

int sr_control_fetch(const struct sr_control_source *source, struct sr_buf *out, struct sr_err *err)
{
    struct sr_restore_options options = {.cluster_id = source->cluster_id,
                                         .signed_by = source->signed_by};
    SR_AUTO_PTR(sr_plan_free) struct sr_plan *plan = NULL;
    struct sr_err failure = {0};
    int status = sr_plan_create_parallel(source->targets, &options, &plan, &failure);
    if (status == SR_NOT_FOUND && !has_backups(plan, source->cluster_id)) {
        return SR_OK;
    }
    if (status == SR_OK) {
        failure = (struct sr_err){0};
        if (omits_last_backup(plan)) {
            (void)sr_err_set(&failure, SR_IO, "a manifest of revision %" PRId64 " cannot be read",
                             plan->revision);
        }
    } else { /* some backups are corrupt or missing, so read the others */
        options.salvage = true;
        sr_plan_free(plan);
        status = sr_plan_create_parallel(source->targets, &options, &plan, &(struct sr_err){0});
    }
    if (status == SR_OK && is_trusted(source, plan)) {
        read_plan(source, plan, out, &failure);
    } else if (status == SR_OK) {
        (void)sr_err_set(&failure, SR_REJECTED,
                         "nothing shows that their signer %s belongs to this store",
                         plan->fingerprint);
    }
    bool is_later = status != SR_OK || plan->rejected + plan->unreadable > 0 ||
                    plan->newest->body->index > source->reached_index;
    if (failure.status == SR_OK || !is_later) {
        return SR_OK;
    }
    return sr_err_set(err, failure.status, "%s", failure.text);
}
