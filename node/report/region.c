/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the report section on the loss of the primary region.
 *
 * The records survive it on a standby, or in a backup that is known to be in another region. A
 * directory is never known to be, and neither is a bucket whose region merely has another name than
 * that of the voters: "london" and "eu-west-2" can be the same place.
 */
#include <string.h>

#include "node/report/report.h"
#include "proto/backup_service.pb-c.h"

/* A standby that lags by more does not meet the requirement, as in deploy/alerts.yaml. */
#define STANDBY_LAG_MS_MAX 30000
#define REMEDY_ADD_REGION  "Add standbys in another region, or back up to buckets in two regions."

static void add_standby(struct report *report, json_t *rows, const Member *member)
{
    report_add_row(rows, "{so so so sb sI}", "standby", report_json_text(member_name(member)),
                   "region", report_json_text(member->region), "zone",
                   report_json_text(member->zone), "up", member->up, "lag_ms",
                   (json_int_t)member->lag_ms);
    if (!member->up || member->lag_ms > STANDBY_LAG_MS_MAX) {
        report_not_met(report, REMEDY_START_MEMBER,
                       "Standby %s is %s, and lacks the writes of the last %.1f s.",
                       member_name(member), member->up ? "lagging" : "down",
                       (double)member->lag_ms / 1000);
    }
}

static void check_standbys(struct report *report, const Member *best)
{
    const Members *members = report->members;
    if (members->leader == 0 || !members->has_progress) {
        report_not_verifiable(report, REMEDY_REGAIN_QUORUM,
                              "The queried node has no contact with a leader.");
        return;
    }
    report_conclude(report,
                    "A promotion in region \"%s\" would lose the writes of the last %.1f s.",
                    best->region, (double)best->lag_ms / 1000);
    report_prove(report, "The leader reports the progress of each standby. The regions are as the "
                         "operator has declared them.");
    json_t *rows = report_add_table(report, "Standbys", "strongroom status");
    for (size_t i = 0; i < members->n_members; i++) {
        if (members->members[i]->desired_role == STRONGROOM__V1__ROLE__STANDBY) {
            add_standby(report, rows, members->members[i]);
        }
    }
}

/* A target that has a backup. */
struct copy {
    const char *name;
    const char *region; /* NULL: unknown */
    uint64_t restorable_until_ms;
    bool is_on_data_disk;
};

struct copies {
    struct copy list[SR_BACKUP_TARGETS_MAX];
    size_t count;
};

/* Returns the region that the policy states for the bucket @name, or NULL. */
static const char *region_of(const struct sr_config_backup *backup, const char *name)
{
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        const struct sr_config_target *target = &backup->targets[i];
        /* Subjects cannot be restored without their keys. */
        const char *keys_url =
            target->subject_keys_url != NULL ? target->subject_keys_url : target->settings.url;
        if (strcmp(target->name, name) == 0 && !sr_target_is_local(target->settings.url) &&
            !sr_target_is_local(keys_url)) {
            return target->settings.region;
        }
    }
    return NULL;
}

static struct copies find_copies(struct report *report,
                                 const Strongroom__V1__BackupStatusResponse *status)
{
    struct copies copies = {0};
    for (size_t i = 0; i < status->n_targets && i < SR_BACKUP_TARGETS_MAX; i++) {
        const Strongroom__V1__BackupTarget *target = status->targets[i];
        bool has_backup = false;
        for (size_t k = 0; status->catalog != NULL && k < status->catalog->n_entry; k++) {
            const Strongroom__BackupEntry *entry = status->catalog->entry[k];
            has_backup |= entry->missing_ms == 0 && strcmp(entry->target, target->name) == 0;
        }
        /* A target that is only configured, or has lost its backups, would restore nothing. */
        if (has_backup) {
            copies.list[copies.count++] =
                (struct copy){.name = target->name,
                              .region = region_of(report->policy.backup, target->name),
                              .restorable_until_ms = target->restorable_until_ms};
        }
    }
    for (size_t i = 0; copies.count > 0 && i < report->members->n_members; i++) {
        const Strongroom__V1__KeyListResponse *list = report_list_keys(report, i, true);
        for (size_t k = 0; list != NULL && k < copies.count; k++) {
            copies.list[k].is_on_data_disk |= sr_policy_lists(
                list->targets_on_data_disk, list->n_targets_on_data_disk, copies.list[k].name);
        }
    }
    return copies;
}

/* Whether @region is known to have no member. The names are comparable only if
 * backup.allowed_regions lists them all. */
static bool has_no_member(const struct report *report, const char *region)
{
    const struct sr_config_backup *backup = report->policy.backup;
    for (size_t i = 0; i < report->members->n_members; i++) {
        const char *own = report->members->members[i]->region;
        if (strcmp(own, region) == 0 ||
            !sr_policy_lists(backup->allowed_regions, backup->allowed_regions_count, own)) {
            return false;
        }
    }
    return true;
}

static void check_copies(struct report *report, const struct copies *copies)
{
    json_t *regions = report_new_names(report);
    json_t *names = report_new_names(report);
    bool has_remote_copy = false;
    size_t local_count = 0;
    for (const struct copy *copy = copies->list; copy < copies->list + copies->count; copy++) {
        report_add_name(names, sr_bytes_of(copy->name));
        local_count += copy->is_on_data_disk;
        if (copy->region != NULL) {
            report_add_name(regions, sr_bytes_of(copy->region));
            has_remote_copy |= has_no_member(report, copy->region);
        }
    }
    if (local_count == copies->count) {
        report_conclude(report, "All records would be lost.");
        report_not_met(
            report, REMEDY_ADD_REGION,
            "The cluster has no standbys, and its only backups are on the disk of its data (%s).",
            report_names(report, names));
        return;
    }
    report_conclude(report, "The cluster must be restored from a backup.");
    for (const struct copy *copy = copies->list; copy < copies->list + copies->count; copy++) {
        report_conclude(report, "Target %s, in %s, was sent the writes until %s.", copy->name,
                        copy->region != NULL ? copy->region : "an unknown region",
                        report_date(report, copy->restorable_until_ms));
    }
    /* Of buckets in two regions, at least one is outside the primary region, whatever its name. */
    if (has_remote_copy || json_object_size(regions) > 1) {
        report_prove(report, "A bucket outside the primary region has a backup. The regions are as "
                             "the operator has declared them.");
    } else {
        (void)report_outside_control(
            report, SR_ATTESTED_BACKUP_REGION, REPORT_NOT_VERIFIABLE,
            REMEDY_ADD_REGION " If a target is in another region, set attestations.backup_region.",
            "The cluster has no standbys, and no backup is known to be in another region.");
    }
}

void report_standbys(struct report *report)
{
    const Member *best = members_best_standby(report->members);
    if (best != NULL) {
        check_standbys(report, best);
        return;
    }
    const Strongroom__V1__BackupStatusResponse *status =
        report_call(report, SR_METHOD_BACKUP_STATUS, NULL);
    if (status == NULL || !report_check_request(report, &report->policy_err)) {
        return;
    }
    struct copies copies = find_copies(report, status);
    if (copies.count == 0) {
        report_conclude(report, "All records would be lost.");
        report_not_met(report, REMEDY_ADD_REGION,
                       "The cluster has no standbys and no known backup.");
        return;
    }
    check_copies(report, &copies);
}
