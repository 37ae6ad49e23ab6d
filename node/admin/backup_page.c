/* SPDX-License-Identifier: Apache-2.0
 *
 * Reports backups and restore tests in /status, the findings, and /metrics. Every node reports the
 * replicated backup catalog, so one reachable node is enough. Counters cover only this node's own
 * work.
 */
#include <string.h>

#include "base/clock.h"
#include "node/admin/exposition.h"
#include "node/admin/findings.h"
#include "node/admin/metrics_page.h"
#include "node/admin/status_page.h"
#include "node/backup/consolidation.h"
#include "node/status/backups.h"
#include "storage/state/backup/backups.h"
#include "storage/state/backup/protection.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/backup/series.h"
#include "storage/state/backup/summary.h"
#include "storage/state/cluster/cluster.h"

struct view {
    struct sr_backup_scheduler_view view;
    const Strongroom__BackupCatalog *catalog;
    uint64_t cluster_id;
};

/* Returns false if backups are not configured. Always call close_view. */
static bool open_view(const struct sr_admin_options *node, struct view *ret)
{
    *ret = (struct view){.cluster_id = node->cluster_id};
    if (node->backup_status != NULL) {
        node->backup_status(node->arg, &ret->view);
    }
    ret->catalog = ret->view.count > 0 ? sr_store_catalog(node->store) : NULL;
    return ret->catalog != NULL;
}

static void close_view(struct view *backup)
{
    sr_shared_unref(backup->catalog);
}

/* ---- /status ---- */

json_t *sr_backup_page(const struct sr_admin_options *node)
{
    SR_AUTO(close_view) struct view backup = {0};
    if (!open_view(node, &backup)) {
        return json_null();
    }
    struct sr_backup_status status;
    sr_backup_status_build(node->cluster_id, backup.catalog, &backup.view, &status);
    return sr_backup_status_json(&status.response, SR_AUDIENCE_MONITORING);
}

/* ---- Findings ---- */

/* The thresholds of deploy/alerts.yaml. */
#define FULL_AGE_MS_MAX (UINT64_C(10) * 3600 * 1000)
#define TEST_AGE_MS_MAX (UINT64_C(24) * 3600 * 1000)
#define LAG_MS_MAX      300000

#define SEE_STATUS      "run `strongroom backup status`, and check the target and its credentials"

SR_FINDING_KIND(no_backups, SR_NOTICE, "configure a target; see docs/operations/backups.md");
SR_FINDING_KIND(backup_failing, SR_WARNING, SEE_STATUS);
SR_FINDING_KIND(backup_overdue, SR_WARNING, SEE_STATUS);
SR_FINDING_KIND(backup_pending, SR_NOTICE, "wait, or run `strongroom backup create`");
SR_FINDING_KIND(backup_missing, SR_WARNING,
                "find out what deletes objects at the target, and run `strongroom backup create`");
/* A notice, because the cluster has repaired the loss, and a rolling restart need not wait a day.
 */
SR_FINDING_KIND(target_repaired, SR_NOTICE,
                "find out what deletes or changes objects there; see StrongroomBackupMissing in "
                "docs/operations/alerts.md");
SR_FINDING_KIND(target_not_shared, SR_WARNING, SR_UNSHARED_REMEDY);
SR_FINDING_KIND(lock_renewal_failing, SR_NOTICE, SEE_STATUS);
SR_FINDING_KIND(
    restore_test_failed, SR_WARNING,
    "run `strongroom backup create`, and check all backups with `strongroom backup verify`");
SR_FINDING_KIND(restore_test_overdue, SR_NOTICE,
                "see StrongroomBackupUntested in docs/operations/alerts.md");
SR_FINDING_KIND(audit_entries_missing, SR_WARNING,
                "see StrongroomBackupMissing in docs/operations/alerts.md");
SR_FINDING_KIND(target_keeps_deleted, SR_WARNING,
                "change the setting, and check again with `strongroom backup create`");
SR_FINDING_KIND(remainder_unread, SR_WARNING, "see Remainders in docs/operations/takeovers.md");
SR_FINDING_KIND(remainder_kept, SR_NOTICE, "see Remainders in docs/operations/takeovers.md");

/* A rejected claim leaves no failure in the catalog. */
static bool is_catalog_full(const Strongroom__BackupCatalog *catalog, const char *target)
{
    size_t others = 0;
    for (size_t i = 0; i < catalog->n_chain; i++) {
        others += catalog->chain[i]->kind == SR_ARCHIVE_FULL &&
                  strcmp(catalog->chain[i]->target, target) != 0;
    }
    return others == SR_BACKUP_TARGETS_MAX || catalog->n_entry == SR_BACKUP_ENTRIES_MAX;
}

static bool has_failed(const Strongroom__BackupChain *chain)
{
    return chain != NULL && chain->failure[0] != 0;
}

static void check_uploads(const struct view *backup, const struct sr_backup_target *target,
                          struct sr_findings *findings)
{
    const char *name = target->name;
    const Strongroom__BackupChain *full = sr_backup_chain(backup->catalog, name, SR_ARCHIVE_FULL);
    const Strongroom__BackupChain *incremental =
        sr_backup_chain(backup->catalog, name, SR_ARCHIVE_INCREMENTAL);
    const Strongroom__BackupChain *consolidated =
        sr_backup_chain(backup->catalog, name, SR_ARCHIVE_CONSOLIDATED);
    const Strongroom__BackupChain *failed = has_failed(full)          ? full
                                            : has_failed(incremental) ? incremental
                                                                      : consolidated;
    uint64_t complete_ms = sr_backup_last_complete_ms(backup->catalog, name);
    if (has_failed(failed)) {
        sr_findings_add(findings, &backup_failing, name, "backups to %s are failing: %s", name,
                        failed->failure);
    } else if (target->announcer.failure[0] != 0) {
        sr_findings_add(findings, &backup_failing, name, "target %s is unavailable: %s", name,
                        target->announcer.failure);
    } else if (is_catalog_full(backup->catalog, name)) {
        sr_findings_add(findings, &backup_failing, name,
                        "the catalog has no space for backups to %s: run `strongroom backup "
                        "remove-target` for the former targets in `backup list`",
                        name);
    } else if (full == NULL || full->finished_ms == 0) {
        sr_findings_add(findings, &backup_pending, name, "target %s has no full backup yet", name);
    } else if (complete_ms < backup->view.overdue_ms &&
               complete_ms + FULL_AGE_MS_MAX < sr_clock_wall_ms()) {
        sr_findings_add(findings, &backup_overdue, name, "a full backup to %s is overdue", name);
    } else if (sr_gauge_read(&target->incremental->lag_ms) > LAG_MS_MAX) {
        sr_findings_add(findings, &backup_overdue, name,
                        "target %s lacks the writes of the last %u minutes", name,
                        (unsigned)(sr_gauge_read(&target->incremental->lag_ms) / 60000));
    }
}

static void check_stored(const struct view *backup, const char *name, struct sr_findings *findings)
{
    struct sr_backup_summary summary = sr_backup_summarize(backup->catalog, name);
    const Strongroom__BackupEntry *tested = summary.last_tested;
    const char *warning = sr_backup_deletion_warning(backup->catalog, name);
    if (*warning != 0) {
        sr_findings_add(findings, &target_keeps_deleted, name, "target %s: %s", name, warning);
    }
    if (summary.missing > 0) {
        sr_findings_add(findings, &backup_missing, name,
                        "full backups have disappeared from target %s: %u", name, summary.missing);
    } else if (sr_backup_has_unrepaired_loss(backup->catalog, name)) {
        sr_findings_add(findings, &backup_missing, name,
                        "target %s has lost backups that a restore of the latest writes needs",
                        name);
    }
    if (tested != NULL && !tested->test_passed) {
        sr_findings_add(findings, &restore_test_failed, name,
                        "a backup at %s failed its restore test: %s", name, tested->test_failure);
    } else if (tested != NULL && tested->tested_ms + TEST_AGE_MS_MAX < sr_clock_wall_ms() &&
               tested->tested_ms + tested->test_duration_ms * 2 * SR_RESTORE_TEST_PAUSE_FACTOR <
                   sr_clock_wall_ms()) {
        sr_findings_add(findings, &restore_test_overdue, name,
                        "no backup at %s has been tested for a day", name);
    }
}

static void check_protection(const Strongroom__BackupCatalog *catalog, const char *name,
                             struct sr_findings *findings)
{
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, name, SR_ARCHIVE_FULL);
    if (chain != NULL && chain->unshared_member[0] != 0) {
        sr_findings_add(findings, &target_not_shared, name,
                        "target %s is not shared: %s does not see backups that other members see, "
                        "so a restore may fail",
                        name, chain->unshared_member);
    }
    if (chain != NULL && chain->repaired_ms + SR_DAY_MS > sr_clock_wall_ms()) {
        sr_findings_add(findings, &target_repaired, name,
                        "an object at target %s was missing or corrupt in the last 24 hours: %s",
                        name, chain->repaired_object);
    }
    if (chain != NULL && chain->lock_failure[0] != 0) {
        sr_findings_add(findings, &lock_renewal_failing, name,
                        "the locks at target %s are not renewed: %s", name, chain->lock_failure);
    }
}

static void check_segments(const struct sr_backup_target *target, struct sr_findings *findings)
{
    long long missing = target->segments == NULL ? 0 : sr_gauge_read(&target->segments->missing);
    if (missing > 0) {
        sr_findings_add(findings, &audit_entries_missing, target->name,
                        "%lld moved audit entries are missing or corrupt at target %s", missing,
                        target->name);
    }
}

/* A target that is not surveyed yet is failing, which has a finding of its own. */
static void check_remainders(const Strongroom__BackupCatalog *catalog, const char *name,
                             struct sr_findings *findings)
{
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        const Strongroom__SupersededBackups *backups = catalog->superseded[i];
        enum sr_remainder remainder = strcmp(backups->target, name) == 0
                                          ? sr_backup_remainder(catalog, backups)
                                          : SR_REMAINDER_NONE;
        if (remainder == SR_REMAINDER_UNREAD) {
            sr_findings_add(findings, &remainder_unread, name,
                            "target %s has unread backups of a superseded cluster, so erasures and "
                            "purges wait",
                            name);
        } else if (remainder == SR_REMAINDER_RECORDS) {
            sr_findings_add(findings, &remainder_kept, name,
                            "target %s has records of a superseded cluster that this one may lack, "
                            "so no erasure completes",
                            name);
        }
    }
}

void sr_backup_findings(const struct sr_admin_options *node, struct sr_findings *findings)
{
    /* A rehearsal has the targets of production, but never uses them, so no remedy would apply. */
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(node->store);
    if (membership->rehearsal != NULL) {
        return;
    }
    struct view backup;
    if (open_view(node, &backup)) {
        for (unsigned i = 0; i < backup.view.count; i++) {
            check_uploads(&backup, &backup.view.targets[i], findings);
            check_stored(&backup, backup.view.targets[i].name, findings);
            check_protection(backup.catalog, backup.view.targets[i].name, findings);
            check_segments(&backup.view.targets[i], findings);
            check_remainders(backup.catalog, backup.view.targets[i].name, findings);
        }
    } else if (backup.view.count == 0) {
        sr_findings_add(findings, &no_backups, "", "%s makes no backups", node->node_name);
    }
    close_view(&backup);
}

/* ---- /metrics ---- */

/* The series that a metric has for each target. All but TARGET have the label "type". */
enum scope {
    TARGET = 1,
    FULL = 2,
    INCREMENTAL = 4,
    CONSOLIDATED = 8,
    ALL = FULL | INCREMENTAL | CONSOLIDATED
};

/* X(id, kind, scope, name, help) */
#define METRICS(X)                                                                                 \
    X(LAST_SUCCESS, GAUGE, ALL, "backup_last_success_timestamp_seconds",                           \
      "Time of the last successful backup; 0 if none.")                                            \
    X(DETECTED, COUNTER, ALL, "backup_missing_detected_total",                                     \
      "Times that this node found a backup missing from the target.")                              \
    X(LAG, GAUGE, INCREMENTAL, "backup_lag_seconds",                                               \
      "Age of the oldest write or change of access that is not backed up; 0 if none.")             \
    X(UNTESTED, GAUGE, FULL, "backup_full_untested",                                               \
      "Full backups that have not passed a restore test.")                                         \
    X(MISSING, GAUGE, FULL, "backup_full_missing",                                                 \
      "Full backups that disappeared from the target in the last week.")                           \
    X(AUDIT_MISSING, GAUGE, TARGET, "audit_missing_entries",                                       \
      "Moved audit entries that are missing or corrupt at the target.")                            \
    X(AUDIT_UNCHECKED, GAUGE, TARGET, "audit_segment_check_failed",                                \
      "Whether the last check of the moved audit entries could not read the target.")              \
    X(PREFIX_CONFLICT, GAUGE, FULL, "backup_prefix_conflict",                                      \
      "Whether another cluster uses the default prefix, so that backups go to another one.")       \
    X(UNREAD, GAUGE, TARGET, "backup_remainder_unread",                                            \
      "Whether the target may have unread backups of a superseded cluster, or some are missing.")  \
    X(DELETION_WARNING, GAUGE, TARGET, "backup_deletion_warning",                                  \
      "Whether a setting of the target's bucket defeats erasure or pruning.")                      \
    X(REPAIRED, GAUGE, TARGET, "backup_repaired_timestamp_seconds",                                \
      "Time at which subject keys, an announcement, or an inherited backup were last found "       \
      "missing or corrupt; 0 if never.")                                                           \
    X(PROTECTED, GAUGE, TARGET, "backup_protected_until_timestamp_seconds",                        \
      "Time until which locks protect the newest state, with its subject keys; 0 if they do not.") \
    X(LOCK_FAILED, GAUGE, TARGET, "backup_lock_renewal_failed",                                    \
      "Whether the last renewal of the locks at the target has failed.")                           \
    X(TEST_LAST_SUCCESS, GAUGE, FULL, "restore_test_last_success_timestamp_seconds",               \
      "Time of the last successful restore test; 0 if none.")                                      \
    X(TEST_DURATION, GAUGE, FULL, "restore_test_duration_seconds",                                 \
      "Duration of the last successful restore test.")                                             \
    X(TEST_RESULT, GAUGE, TARGET, "restore_test_last_successful",                                  \
      "Whether the last restore test succeeded.")

enum metric {
#define X(id, kind, scope, name, help) id,
    METRICS(X)
#undef X
        METRIC_COUNT
};

static const struct {
    enum sr_family_kind kind;
    enum scope scope;
    const char *name;
    const char *help;
} metrics[] = {
#define X(id, kind, scope, name, help) {SR_FAMILY_##kind, scope, name, help},
    METRICS(X)
#undef X
};

static const struct sr_backup_job_metrics *job_of(const struct sr_backup_target *target,
                                                  enum scope scope)
{
    return scope == INCREMENTAL    ? target->incremental
           : scope == CONSOLIDATED ? target->consolidated
                                   : target->full;
}

static enum sr_archive_kind kind_of(enum scope scope)
{
    return scope == INCREMENTAL    ? SR_ARCHIVE_INCREMENTAL
           : scope == CONSOLIDATED ? SR_ARCHIVE_CONSOLIDATED
                                   : SR_ARCHIVE_FULL;
}

/* Computes all metrics of one series. A negative value means that the series is omitted. */
static void compute(const struct view *backup, const struct sr_backup_target *target,
                    enum scope scope, double ret[METRIC_COUNT])
{
    const struct sr_backup_job_metrics *job = job_of(target, scope);
    const Strongroom__BackupChain *chain =
        sr_backup_chain(backup->catalog, target->name, kind_of(scope));
    const Strongroom__BackupEntry *passed = sr_backup_newest(backup->catalog, target->name, true);
    struct sr_backup_summary summary = sr_backup_summarize(backup->catalog, target->name);
    const Strongroom__BackupEntry *tested = summary.last_tested;
    ret[LAST_SUCCESS] = chain == NULL ? 0 : (double)chain->finished_ms / 1000;
    /* The alert for late backups accepts a consolidated one, so that must be complete to restore
     * from. */
    if (scope == CONSOLIDATED &&
        !sr_series_continues(backup->catalog, target->name,
                             sr_backup_newest(backup->catalog, target->name, false))) {
        ret[LAST_SUCCESS] = -1;
    }
    ret[DETECTED] = (double)sr_counter_read(&job->missing_detected);
    ret[LAG] = (double)sr_gauge_read(&job->lag_ms) / 1000;
    ret[UNTESTED] = summary.untested;
    ret[MISSING] = summary.missing;
    ret[AUDIT_MISSING] =
        target->segments == NULL ? -1 : (double)sr_gauge_read(&target->segments->missing);
    ret[AUDIT_UNCHECKED] =
        target->segments == NULL ? -1 : (double)sr_gauge_read(&target->segments->failed);
    ret[PREFIX_CONFLICT] = sr_backup_prefix_id(backup->catalog, target->name, backup->cluster_id) !=
                           backup->cluster_id;
    ret[UNREAD] = sr_backup_blocks_erasures(backup->catalog, target->name);
    ret[DELETION_WARNING] = *sr_backup_deletion_warning(backup->catalog, target->name) != 0;
    /* A metric of the whole target is taken from its full backups. */
    ret[REPAIRED] = chain == NULL ? 0 : (double)chain->repaired_ms / 1000;
    ret[PROTECTED] = (double)sr_backup_protected_until(chain) / 1000;
    ret[LOCK_FAILED] = chain != NULL && chain->lock_failure[0] != 0;
    ret[TEST_LAST_SUCCESS] = passed == NULL ? 0 : (double)passed->tested_ms / 1000;
    ret[TEST_DURATION] = passed == NULL ? -1 : (double)passed->test_duration_ms / 1000;
    ret[TEST_RESULT] = tested == NULL ? -1 : tested->test_passed != 0;
}

/* @reason may be NULL. */
static void put_series(struct sr_buf *page, const char *name, const char *target, enum scope scope,
                       const char *reason, double value)
{
    SR_AUTO(sr_buf_close) struct sr_buf labels = {0};
    sr_labels_add(&labels, "target", target);
    if (scope != TARGET) {
        sr_labels_add(&labels, "type", sr_archive_kind_text(kind_of(scope)));
    }
    if (reason != NULL) {
        sr_labels_add(&labels, "reason", reason);
    }
    sr_exposition_real(page, name, (const char *)labels.data, value);
}

/* Writes the series of metric @k for one target. A negative value has no series. */
static void put_metric(struct sr_buf *page, enum metric k, const char *target,
                       double values[3][METRIC_COUNT])
{
    for (enum scope scope = TARGET; scope <= CONSOLIDATED; scope *= 2) {
        double value = values[scope == CONSOLIDATED ? 2 : scope == INCREMENTAL ? 1 : 0][k];
        if ((metrics[k].scope & scope) != 0 && value >= 0) {
            put_series(page, metrics[k].name, target, scope, NULL, value);
        }
    }
}

static void put_metrics(const struct view *backup, struct sr_buf *page)
{
    const struct sr_backup_target *targets = backup->view.targets;
    double values[SR_BACKUP_TARGETS_MAX][3][METRIC_COUNT];
    for (unsigned i = 0; i < backup->view.count; i++) {
        compute(backup, &targets[i], FULL, values[i][0]);
        compute(backup, &targets[i], INCREMENTAL, values[i][1]);
        compute(backup, &targets[i], CONSOLIDATED, values[i][2]);
    }
    for (enum metric k = 0; k < METRIC_COUNT; k++) {
        sr_exposition_header(page, metrics[k].name, metrics[k].help, metrics[k].kind);
        for (unsigned i = 0; i < backup->view.count; i++) {
            put_metric(page, k, targets[i].name, values[i]);
        }
    }
}

static void put_failures(const struct view *backup, struct sr_buf *page)
{
    const struct sr_backup_target *targets = backup->view.targets;
    const char *name = "backup_failures_total";
    sr_exposition_header(page, name, "Failed backups on this node, by reason.", SR_FAMILY_COUNTER);
    for (unsigned i = 0; i < backup->view.count; i++) {
        for (enum scope scope = FULL; scope <= CONSOLIDATED; scope *= 2) {
            for (enum sr_backup_job_reason k = 0; k < SR_BACKUP_JOB_REASON_COUNT; k++) {
                put_series(page, name, targets[i].name, scope, sr_backup_job_reason_text(k),
                           (double)sr_counter_read(&job_of(&targets[i], scope)->failed[k]));
            }
        }
    }
    name = "restore_test_failures_total";
    sr_exposition_header(page, name, "Failed restore tests on this node, by reason.",
                         SR_FAMILY_COUNTER);
    for (unsigned i = 0; i < backup->view.count; i++) {
        const struct sr_restore_test_metrics *tests = targets[i].tests;
        for (enum sr_restore_test_reason k = 0; tests != NULL && k < SR_RESTORE_TEST_REASON_COUNT;
             k++) {
            put_series(page, name, targets[i].name, TARGET, sr_restore_test_reason_text(k),
                       (double)sr_counter_read(&tests->failed[k]));
        }
    }
}

void sr_backup_metrics(const struct sr_admin_options *node, struct sr_buf *page)
{
    struct view backup;
    if (open_view(node, &backup)) {
        put_metrics(&backup, page);
        put_failures(&backup, page);
    }
    close_view(&backup);
}
