/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the report sections on restore tests, zone failures, and standbys.
 */
#include <string.h>

#include "client/cli/audit/report.h"
#include "proto/backup_service.pb-c.h"
#include "storage/backup/archive.h"

/* A restore test that is older needs attention. */
#define RESTORE_TEST_DAYS_MAX 7
/* Likewise for the lag of a standby, as in deploy/alerts.yaml. */
#define STANDBY_LAG_MS_MAX 30000

/* Returns the most recently tested backup at @target with the result @passed, or NULL. */
static const Strongroom__BackupEntry *last_test(const Strongroom__BackupCatalog *catalog,
                                                const char *target, bool passed)
{
    const Strongroom__BackupEntry *last = NULL;
    for (size_t i = 0; catalog != NULL && i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = catalog->entry[i];
        if (strcmp(entry->target, target) == 0 && entry->test_passed == passed &&
            entry->tested_ms > (last != NULL ? last->tested_ms : 0)) {
            last = entry;
        }
    }
    return last;
}

static void add_target(struct report *report, json_t *rows,
                       const Strongroom__BackupCatalog *catalog,
                       const Strongroom__V1__BackupTarget *target)
{
    const Strongroom__BackupEntry *success = last_test(catalog, target->name, true);
    const Strongroom__BackupEntry *failure = last_test(catalog, target->name, false);
    if (failure != NULL && (success == NULL || failure->tested_ms > success->tested_ms)) {
        report_add_finding(report, REPORT_ATTENTION, "The last restore test at %s failed: %s",
                           target->name, failure->test_failure);
    }
    if (success == NULL ||
        success->tested_ms + RESTORE_TEST_DAYS_MAX * REPORT_DAY_MS < report->now_ms) {
        report_add_finding(report, REPORT_ATTENTION,
                           "No restore test at %s has passed in the last %d days.", target->name,
                           RESTORE_TEST_DAYS_MAX);
    } else if (success->missing_ms != 0) {
        report_add_finding(report, REPORT_ATTENTION, "The tested backup is missing at %s.",
                           target->name);
    }
    if (success != NULL) {
        report_add_row(rows, "{so so sI sI sI so so}", "target", report_json_text(target->name),
                       "tested", report_json_time(success->tested_ms), "duration_ms",
                       (json_int_t)success->test_duration_ms, "revision",
                       (json_int_t)success->revision, "bytes", (json_int_t)success->size,
                       "locked_until", report_json_time(success->locked_until_ms),
                       "restorable_until", report_json_time(target->restorable_until_ms));
    }
}

/* A passed test shows nothing about the writes since, or about targets of other members. */
static void check_chain(struct report *report, const Strongroom__V1__BackupStatusResponse *status,
                        const Strongroom__BackupChain *chain)
{
    bool is_configured = false;
    for (size_t i = 0; i < status->n_targets; i++) {
        is_configured |= strcmp(status->targets[i]->name, chain->target) == 0;
    }
    if (!is_configured && chain->kind == SR_ARCHIVE_FULL) {
        report_add_finding(report, REPORT_UNKNOWN,
                           "The cluster has the target %s, but the queried node does not.",
                           chain->target);
    } else if (is_configured && *chain->failure != 0) {
        report_add_finding(report, REPORT_ATTENTION, "The last %s backup to %s failed: %s",
                           sr_archive_kind_text((enum sr_archive_kind)chain->kind), chain->target,
                           chain->failure);
    }
}

void report_restore_tests(struct report *report)
{
    const Strongroom__V1__BackupStatusResponse *status =
        report_call(report, "/strongroom.v1.Backup/Status", NULL,
                    &strongroom__v1__backup_status_response__descriptor);
    if (status == NULL) {
        return;
    }
    if (status->n_targets == 0) {
        report_add_finding(report, REPORT_ATTENTION, "The queried node has no backup targets.");
        return;
    }
    report_add_finding(
        report, REPORT_OK,
        "In a restore test, the cluster downloads a backup, restores it and compares the state. "
        "Only `strongroom backup test` shows that the operators still have a recovery key.");
    json_t *rows = report_add_table(report, "Restore tests", "strongroom backup list");
    for (size_t i = 0; i < status->n_targets; i++) {
        add_target(report, rows, status->catalog, status->targets[i]);
    }
    for (size_t i = 0; status->catalog != NULL && i < status->catalog->n_chain; i++) {
        check_chain(report, status, status->catalog->chain[i]);
    }
    for (size_t i = 0; status->catalog != NULL && i < status->catalog->n_entry; i++) {
        report->has_backup |= status->catalog->entry[i]->missing_ms == 0;
    }
}

static void add_zone(struct report *report, json_t *rows, const char *zone)
{
    json_t *lost = json_array();
    int voters = 0;
    int left = 0;
    for (size_t i = 0; i < report->members->n_members; i++) {
        const Member *member = report->members->members[i];
        bool is_voter = member->role == STRONGROOM__V1__ROLE__VOTER;
        voters += is_voter;
        if (strcmp(member->zone, zone) == 0 && member->role != STRONGROOM__V1__ROLE__STANDBY) {
            json_array_append_new(lost, report_json_text(member_name(member)));
        } else {
            left += is_voter && member->up && member->caught_up && !member->rolled_back;
        }
    }
    report_add_row(rows, "{so so si si sb}", "zone", report_json_text(zone), "members", lost,
                   "healthy_voters_left", left, "needed", voters / 2 + 1, "keeps_quorum",
                   left > voters / 2);
    if (left <= voters / 2) {
        report_add_finding(report, REPORT_ATTENTION,
                           "Without zone \"%s\", the cluster loses its quorum.", zone);
    }
}

void report_zones(struct report *report)
{
    const Members *members = report->members;
    if (members->leader == 0 || !members->has_progress) {
        report_add_finding(report, REPORT_ATTENTION,
                           "The queried node has no contact with a leader.");
        return;
    }
    if (members->n_alarms > 0) {
        report_add_finding(
            report, REPORT_ATTENTION,
            "An alarm is active, so a quorum may not be enough to serve. See `strongroom status`.");
    }
    json_t *rows = report_add_table(report, "Zones", "strongroom status");
    for (size_t i = 0; i < members->n_members; i++) {
        size_t first = 0;
        while (first < i &&
               (members->members[first]->role == STRONGROOM__V1__ROLE__STANDBY ||
                strcmp(members->members[first]->zone, members->members[i]->zone) != 0)) {
            first++;
        }
        if (first == i && members->members[i]->role != STRONGROOM__V1__ROLE__STANDBY) {
            add_zone(report, rows, members->members[i]->zone);
        }
    }
}

static void add_standby(struct report *report, json_t *rows, const Member *member)
{
    report_add_row(rows, "{so so so sb sI}", "standby", report_json_text(member_name(member)),
                   "region", report_json_text(member->region), "zone",
                   report_json_text(member->zone), "up", member->up, "lag_ms",
                   (json_int_t)member->lag_ms);
    if (!member->up || member->lag_ms > STANDBY_LAG_MS_MAX) {
        report_add_finding(
            report, REPORT_ATTENTION, "Standby %s is %s, and lacks the writes of the last %.1f s.",
            member_name(member), member->up ? "lagging" : "down", (double)member->lag_ms / 1000);
    }
}

void report_standbys(struct report *report)
{
    const Members *members = report->members;
    const Member *best = members_best_standby(members);
    if (best == NULL && !report->has_backup) {
        report_add_finding(
            report, REPORT_ATTENTION,
            "The cluster has no standbys and no known backup. All records would be lost.");
        return;
    }
    if (best == NULL) {
        report_add_finding(report, REPORT_NOTE,
                           "The cluster has no standbys. After the loss of its region, it must be "
                           "restored from a backup.");
        return;
    }
    if (members->leader == 0 || !members->has_progress) {
        report_add_finding(report, REPORT_UNKNOWN,
                           "The queried node has no contact with a leader.");
        return;
    }
    report_add_finding(report, REPORT_OK,
                       "A promotion in region \"%s\" would lose the writes of the last %.1f s.",
                       best->region, (double)best->lag_ms / 1000);
    json_t *rows = report_add_table(report, "Standbys", "strongroom status");
    for (size_t i = 0; i < members->n_members; i++) {
        if (members->members[i]->desired_role == STRONGROOM__V1__ROLE__STANDBY) {
            add_standby(report, rows, members->members[i]);
        }
    }
}
