/* SPDX-License-Identifier: Apache-2.0
 *
 * Backups in /metrics: a function for each metric, and a table of their names.
 */
#include <string.h>

#include "node/admin/backup_page.h"
#include "node/admin/exposition.h"
#include "storage/state/backup/backups.h"

static const struct sr_backup_job_metrics *job_of(const struct sr_backup_target *target,
                                                  enum sr_archive_kind kind)
{
    return kind == SR_ARCHIVE_FULL ? target->full : target->incremental;
}

static const enum sr_archive_kind kinds[] = {SR_ARCHIVE_FULL, SR_ARCHIVE_INCREMENTAL};
#define KIND_COUNT (sizeof(kinds) / sizeof(kinds[0]))

static void add_labels(struct sr_buf *labels, const struct sr_backup_target *target,
                       enum sr_archive_kind kind)
{
    sr_labels_add(labels, "target", target->name);
    sr_labels_add(labels, "type", kind == SR_ARCHIVE_FULL ? "full" : "incremental");
}

/* The value of a metric for one target and kind. False: it has none. */
typedef bool (*job_value)(const struct sr_backup_page *backup,
                          const struct sr_backup_target *target, enum sr_archive_kind kind,
                          double *ret);

static void put_jobs(const struct sr_backup_page *backup, const char *name, const char *help,
                     enum sr_family_kind family, job_value value_of, struct sr_buf *page)
{
    sr_exposition_header(page, name, help, family);
    for (unsigned i = 0; i < backup->view.count; i++) {
        for (size_t k = 0; k < KIND_COUNT; k++) {
            struct sr_buf labels = {0};
            double value = 0;
            if (value_of(backup, &backup->view.targets[i], kinds[k], &value)) {
                add_labels(&labels, &backup->view.targets[i], kinds[k]);
                sr_exposition_real(page, name, (const char *)labels.data, value);
            }
            sr_buf_close(&labels);
        }
    }
}

static const Strongroom__BackupChain *chain_of(const struct sr_backup_page *backup,
                                               const struct sr_backup_target *target,
                                               enum sr_archive_kind kind)
{
    return sr_backup_chain(backup->catalog, target->name, kind);
}

static bool last_success(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                         enum sr_archive_kind kind, double *ret)
{
    const Strongroom__BackupChain *chain = chain_of(backup, target, kind);
    *ret = chain == NULL ? 0 : (double)chain->finished_ms / 1000;
    return true;
}

static bool bytes(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                  enum sr_archive_kind kind, double *ret)
{
    const Strongroom__BackupEntry *newest =
        kind == SR_ARCHIVE_FULL ? sr_backup_newest(backup->catalog, target->name, false) : NULL;
    *ret = newest != NULL ? (double)newest->size
                          : (double)sr_gauge_read(&job_of(target, kind)->last_bytes);
    return true;
}

static bool duration(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                     enum sr_archive_kind kind, double *ret)
{
    const Strongroom__BackupEntry *newest =
        kind == SR_ARCHIVE_FULL ? sr_backup_newest(backup->catalog, target->name, false) : NULL;
    int64_t own = sr_gauge_read(&job_of(target, kind)->last_duration_ms);
    bool has_duration = newest != NULL && newest->finished_ms > newest->started_ms;
    *ret = (has_duration ? (double)(newest->finished_ms - newest->started_ms) : (double)own) / 1000;
    return true;
}

static bool in_progress(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                        enum sr_archive_kind kind, double *ret)
{
    (void)backup;
    *ret = (double)sr_gauge_read(&job_of(target, kind)->in_progress);
    return true;
}

static bool completed(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                      enum sr_archive_kind kind, double *ret)
{
    (void)backup;
    *ret = (double)sr_counter_read(&job_of(target, kind)->completed);
    return true;
}

static bool uploaded_bytes(const struct sr_backup_page *backup,
                           const struct sr_backup_target *target, enum sr_archive_kind kind,
                           double *ret)
{
    (void)backup;
    *ret = (double)sr_counter_read(&job_of(target, kind)->uploaded_bytes);
    return true;
}

static bool takeovers(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                      enum sr_archive_kind kind, double *ret)
{
    (void)backup;
    *ret = (double)sr_counter_read(&job_of(target, kind)->takeovers);
    return true;
}

static bool missing_detected(const struct sr_backup_page *backup,
                             const struct sr_backup_target *target, enum sr_archive_kind kind,
                             double *ret)
{
    (void)backup;
    *ret = (double)sr_counter_read(&job_of(target, kind)->missing_detected);
    return true;
}

static bool lag_seconds(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                        enum sr_archive_kind kind, double *ret)
{
    (void)backup;
    int64_t value = sr_gauge_read(&target->incremental->lag_ms);
    *ret = (double)value / 1000;
    return kind == SR_ARCHIVE_INCREMENTAL && value >= 0;
}

static bool lag_revisions(const struct sr_backup_page *backup,
                          const struct sr_backup_target *target, enum sr_archive_kind kind,
                          double *ret)
{
    (void)backup;
    int64_t value = sr_gauge_read(&target->incremental->lag_revisions);
    *ret = (double)value;
    return kind == SR_ARCHIVE_INCREMENTAL && value >= 0;
}

static bool full_stored(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                        enum sr_archive_kind kind, double *ret)
{
    size_t count = 0;
    size_t untested = 0;
    sr_backup_page_count(backup, target->name, &count, &untested);
    *ret = (double)count;
    return kind == SR_ARCHIVE_FULL;
}

static bool full_untested(const struct sr_backup_page *backup,
                          const struct sr_backup_target *target, enum sr_archive_kind kind,
                          double *ret)
{
    size_t count = 0;
    size_t untested = 0;
    sr_backup_page_count(backup, target->name, &count, &untested);
    *ret = (double)untested;
    return kind == SR_ARCHIVE_FULL;
}

static bool full_missing(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                         enum sr_archive_kind kind, double *ret)
{
    *ret = 0;
    for (size_t i = 0; i < backup->catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = backup->catalog->entry[i];
        *ret += entry->missing_ms != 0 && strcmp(entry->target, target->name) == 0 ? 1 : 0;
    }
    return kind == SR_ARCHIVE_FULL;
}

static bool prefix_conflict(const struct sr_backup_page *backup,
                            const struct sr_backup_target *target, enum sr_archive_kind kind,
                            double *ret)
{
    uint64_t own = backup->cluster_id;
    *ret = sr_backup_prefix_id(backup->catalog, target->name, own) != own ? 1 : 0;
    return kind == SR_ARCHIVE_FULL;
}

static bool last_test_success(const struct sr_backup_page *backup,
                              const struct sr_backup_target *target, enum sr_archive_kind kind,
                              double *ret)
{
    const Strongroom__BackupEntry *entry = sr_backup_newest(backup->catalog, target->name, true);
    *ret = entry == NULL ? 0 : (double)entry->tested_ms / 1000;
    return kind == SR_ARCHIVE_FULL;
}

static bool test_duration(const struct sr_backup_page *backup,
                          const struct sr_backup_target *target, enum sr_archive_kind kind,
                          double *ret)
{
    const Strongroom__BackupEntry *entry = sr_backup_newest(backup->catalog, target->name, true);
    *ret = entry == NULL ? 0 : (double)entry->test_duration_ms / 1000;
    return kind == SR_ARCHIVE_FULL && entry != NULL;
}

static const struct {
    const char *name;
    const char *help;
    enum sr_family_kind family;
    job_value value;
} job_families[] = {
    {"backup_last_success_timestamp_seconds", "When something was last shipped; 0: never.",
     SR_FAMILY_GAUGE, last_success},
    {"backup_last_size_bytes", "Size of the last archive.", SR_FAMILY_GAUGE, bytes},
    {"backup_last_duration_seconds", "How long it took to ship the last archive.", SR_FAMILY_GAUGE,
     duration},
    {"backup_in_progress", "Whether this node is shipping now.", SR_FAMILY_GAUGE, in_progress},
    {"backup_completed_total", "Archives that this node shipped.", SR_FAMILY_COUNTER, completed},
    {"backup_uploaded_bytes_total", "Bytes that this node shipped.", SR_FAMILY_COUNTER,
     uploaded_bytes},
    {"backup_takeovers_total", "Shipments taken over from members that were gone.",
     SR_FAMILY_COUNTER, takeovers},
    {"backup_lag_seconds", "Age of the oldest change that is not at the target yet; 0: all are.",
     SR_FAMILY_GAUGE, lag_seconds},
    {"backup_lag_revisions", "Revisions that are not at the target yet.", SR_FAMILY_GAUGE,
     lag_revisions},
    {"backup_full_stored", "Snapshots at the target.", SR_FAMILY_GAUGE, full_stored},
    {"backup_full_untested", "Snapshots at the target that no drill has restored.", SR_FAMILY_GAUGE,
     full_untested},
    {"backup_full_missing", "Snapshots that somebody has taken from the target within a week.",
     SR_FAMILY_GAUGE, full_missing},
    {"backup_missing_detected_total", "Times that this node found something gone from the target.",
     SR_FAMILY_COUNTER, missing_detected},
    {"backup_prefix_conflict",
     "Whether another cluster's snapshots lie where this one's would: it ships beside them.",
     SR_FAMILY_GAUGE, prefix_conflict},
    {"restore_test_last_success_timestamp_seconds",
     "When a drill last restored a snapshot; 0: never.", SR_FAMILY_GAUGE, last_test_success},
    {"restore_test_duration_seconds", "How long that drill took.", SR_FAMILY_GAUGE, test_duration},
};

#define FAILURES "backup_failures_total"

static void put_failures(const struct sr_backup_page *backup, struct sr_buf *page)
{
    sr_exposition_header(page, FAILURES, "Shipments of this node that failed, by reason.",
                         SR_FAMILY_COUNTER);
    for (unsigned i = 0; i < backup->view.count; i++) {
        const struct sr_backup_target *target = &backup->view.targets[i];
        for (size_t k = 0; k < KIND_COUNT; k++) {
            for (int reason = 0; reason < SR_BACKUP_JOB_REASON_COUNT; reason++) {
                struct sr_buf labels = {0};
                add_labels(&labels, target, kinds[k]);
                sr_labels_add(&labels, "reason",
                              sr_backup_job_reason_text((enum sr_backup_job_reason)reason));
                sr_exposition_integer(
                    page, FAILURES, (const char *)labels.data,
                    (long long)sr_counter_read(&job_of(target, kinds[k])->failed[reason]));
                sr_buf_close(&labels);
            }
        }
    }
}

void sr_backup_metrics(const struct sr_admin_options *node, struct sr_buf *page)
{
    struct sr_backup_page backup;
    if (sr_backup_page_open(node, &backup)) {
        for (size_t i = 0; i < sizeof(job_families) / sizeof(job_families[0]); i++) {
            put_jobs(&backup, job_families[i].name, job_families[i].help, job_families[i].family,
                     job_families[i].value, page);
        }
        put_failures(&backup, page);
        sr_restore_tests_metrics(&backup, page);
        sr_exposition_header(page, "backup_next_timestamp_seconds",
                             "When the schedule has the next snapshot.", SR_FAMILY_GAUGE);
        sr_exposition_real(page, "backup_next_timestamp_seconds", "",
                           (double)backup.view.next_ms / 1000);
    }
    sr_backup_page_close(&backup);
}
