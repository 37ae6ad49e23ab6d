/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the report sections on restore tests and on the loss of a zone.
 *
 * Both use what the cluster has observed, and not what is configured. A target counts only if one
 * of its backups was recently restored in a test, and a voter only if the leader reports it as
 * healthy.
 */
#include <inttypes.h>
#include <string.h>

#include "node/report/report.h"
#include "proto/backup_service.pb-c.h"
#include "storage/backup/archive.h"
#include "storage/state/backup/protection.h"

/* A restore test that is older does not meet the requirement. */
#define RESTORE_TEST_DAYS_MAX 7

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
    /* An earlier success must not hide a later failure. */
    if (failure != NULL && (success == NULL || failure->tested_ms > success->tested_ms)) {
        report_not_met(report, "Remove that cause, and run `strongroom backup create`.",
                       "The last restore test at %s failed: %s", target->name,
                       failure->test_failure);
    }
    if (success == NULL ||
        success->tested_ms + RESTORE_TEST_DAYS_MAX * REPORT_DAY_MS < report->now_ms) {
        report_not_met(report, "Run `strongroom backup create`, with backup.restore_test enabled.",
                       "No restore test at %s has passed in the last %d days.", target->name,
                       RESTORE_TEST_DAYS_MAX);
    } else if (success->missing_ms != 0) {
        report_not_met(report, "Find out what deleted it, and run `strongroom backup create`.",
                       "The tested backup is missing at %s.", target->name);
    }
    if (success == NULL) {
        report_conclude(report, "Target %s: never.", target->name);
    } else {
        report_conclude(report, "Target %s: on %s, in %s.", target->name,
                        report_date(report, success->tested_ms),
                        report_period(report, success->test_duration_ms));
        report_prove(report,
                     "The backup of revision %" PRId64
                     " at %s was restored, and had the expected state.",
                     success->revision, target->name);
        report_add_row(rows, "{so so sI sI sI so so}", "target", report_json_text(target->name),
                       "tested", report_json_time(success->tested_ms), "duration_ms",
                       (json_int_t)success->test_duration_ms, "revision",
                       (json_int_t)success->revision, "bytes", (json_int_t)success->size,
                       "locked_until", report_json_time(success->locked_until_ms), "uploaded_until",
                       report_json_time(target->restorable_until_ms));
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
        report_not_verifiable(
            report, "If it is no longer used, run `strongroom backup remove-target`.",
            "The cluster has the target %s, but the queried node does not.", chain->target);
    } else if (is_configured && *chain->failure != 0) {
        report_not_met(report, "Repair the target; see `strongroom backup status`.",
                       "The last %s backup to %s failed: %s",
                       sr_archive_kind_text((enum sr_archive_kind)chain->kind), chain->target,
                       chain->failure);
    }
}

/* A new full backup repairs a loss only for later times, so a passed test must not hide it. A loss
 * that was found after the period counts too, because it may have happened within it. */
static void check_losses(struct report *report, const Strongroom__BackupCatalog *catalog,
                         const Strongroom__BackupChain *chain)
{
    uint64_t lost_ms = chain->lost_ms;
    for (size_t i = 0; chain->kind == SR_ARCHIVE_FULL && i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = catalog->entry[i];
        if (strcmp(entry->target, chain->target) == 0 && entry->missing_ms > lost_ms) {
            lost_ms = entry->missing_ms;
        }
    }
    if (lost_ms != 0 && lost_ms >= report->query.since_ms) {
        report_not_met(report,
                       "Find out what deleted them. `strongroom backup status` shows what can "
                       "still be restored.",
                       "The target %s has lost %s backups, as found on %s.", chain->target,
                       sr_archive_kind_text((enum sr_archive_kind)chain->kind),
                       report_date(report, lost_ms));
    }
}

/* A lock is the operator's choice, so its absence is stated, and not graded. */
static void check_protection(struct report *report, const Strongroom__BackupChain *chain)
{
    uint64_t until_ms = sr_backup_protected_until(chain);
    if (until_ms > report->now_ms) {
        report_conclude(report,
                        "Object lock keeps a thief with the nodes' credentials from destroying the "
                        "newest state at %s, with its subject keys, until %s. In governance mode, "
                        "that depends on the permissions of those credentials.",
                        chain->target, report_date(report, until_ms));
    } else if (chain->backups_locked_until_ms > report->now_ms) {
        report_conclude(report,
                        "The backups at %s are locked, but a thief with the nodes' credentials can "
                        "destroy the subject keys, and so every subject's records.",
                        chain->target);
    } else {
        report_conclude(report,
                        "No lock is known to keep a thief with the nodes' credentials from "
                        "destroying the backups at %s.",
                        chain->target);
    }
    if (chain->unshared_member[0] != 0) {
        report_not_met(
            report, "Give all members the same storage; see `strongroom backup status`.",
            "The target %s is not shared: %s does not see backups that other members see.",
            chain->target, chain->unshared_member);
    }
    if (chain->lock_failure[0] != 0) {
        report_not_met(report, "Repair the target; see `strongroom backup status`.",
                       "The locks at %s are not renewed: %s", chain->target, chain->lock_failure);
    }
    if (chain->repaired_ms != 0 && chain->repaired_ms >= report->query.since_ms) {
        report_not_met(report,
                       "Find out what deleted or changed it. The cluster stores it again by "
                       "itself, unless it is an inherited backup.",
                       "The target %s has lost the object %s, as found on %s.", chain->target,
                       chain->repaired_object, report_date(report, chain->repaired_ms));
    }
}

void report_restore_tests(struct report *report)
{
    const Strongroom__V1__BackupStatusResponse *status =
        report_call(report, SR_METHOD_BACKUP_STATUS, NULL);
    if (status == NULL) {
        return;
    }
    if (status->n_targets == 0) {
        report_conclude(report, "Never: nothing is backed up.");
        report_not_met(report, "Add backup.targets to the policy.",
                       "The queried node has no backup targets.");
        return;
    }
    report_note(
        report,
        "In a restore test, the cluster downloads a backup, restores it and compares the state. "
        "Only `strongroom backup test` shows that the operators still have a recovery key.");
    json_t *rows = report_add_table(report, "Restore tests", "strongroom backup list");
    for (size_t i = 0; i < status->n_targets; i++) {
        add_target(report, rows, status->catalog, status->targets[i]);
    }
    report_conclude(report, "The incremental backups since a test are not verified.");
    report_note(report, "An incremental backup may have been deleted after its upload. `strongroom "
                        "takeover restore --dry-run` shows how far a restore reaches.");
    for (size_t i = 0; status->catalog != NULL && i < status->catalog->n_chain; i++) {
        check_chain(report, status, status->catalog->chain[i]);
        check_losses(report, status->catalog, status->catalog->chain[i]);
        if (status->catalog->chain[i]->kind == SR_ARCHIVE_FULL) {
            check_protection(report, status->catalog->chain[i]);
        }
    }
}

/* Returns whether the cluster keeps its quorum without @zone. */
static bool add_zone(struct report *report, json_t *rows, const char *zone)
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
            /* The quorum depends on all voters, but only the healthy ones can form it. */
            left += is_voter && member->up && member->caught_up && !member->rolled_back;
        }
    }
    report_add_row(rows, "{so so si si sb}", "zone", report_json_text(zone), "members", lost,
                   "healthy_voters_left", left, "needed", voters / 2 + 1, "keeps_quorum",
                   left > voters / 2);
    if (left <= voters / 2) {
        report_not_met(report, "Run healthy voters in at least three zones.",
                       "Without zone \"%s\", the cluster loses its quorum.", zone);
    }
    return left > voters / 2;
}

void report_zones(struct report *report)
{
    const Members *members = report->members;
    if (members->leader == 0 || !members->has_progress) {
        report_not_met(report, REMEDY_REGAIN_QUORUM,
                       "The queried node has no contact with a leader.");
        return;
    }
    if (members->n_alarms > 0) {
        report_not_met(
            report, "Resolve the alarm (docs/operations/alerts.md).",
            "An alarm is active, so a quorum may not be enough to serve. See `strongroom status`.");
    }
    json_t *rows = report_add_table(report, "Zones", "strongroom status");
    json_t *tolerated = report_new_names(report);
    json_t *needed = report_new_names(report);
    for (size_t i = 0; i < members->n_members; i++) {
        /* Each zone is examined once, at its first member that is not a standby. */
        size_t first = 0;
        while (first < i &&
               (members->members[first]->role == STRONGROOM__V1__ROLE__STANDBY ||
                strcmp(members->members[first]->zone, members->members[i]->zone) != 0)) {
            first++;
        }
        if (first == i && members->members[i]->role != STRONGROOM__V1__ROLE__STANDBY) {
            const char *zone = members->members[i]->zone;
            report_add_name(add_zone(report, rows, zone) ? tolerated : needed, sr_bytes_of(zone));
        }
    }
    if (json_object_size(needed) > 0) {
        report_conclude(report, "The cluster stops without any one of these zones: %s.",
                        report_names(report, needed));
    } else {
        report_conclude(
            report, "The cluster keeps its quorum and all writes without any one of the zones %s.",
            report_names(report, tolerated));
        report_prove(report, "The leader reports enough voters outside each zone that are up and "
                             "caught up. The zones are as the operator has declared them.");
    }
}
