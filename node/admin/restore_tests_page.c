/* SPDX-License-Identifier: Apache-2.0
 *
 * Restore tests (drills), in /status and /metrics. Every node shows the result of the last one,
 * which is in the catalogue. The tests of a node are counted there, and only that node shows them.
 */
#include <inttypes.h>
#include <string.h>

#include "base/json.h"
#include "node/admin/backup_page.h"
#include "node/admin/exposition.h"

/* The full backup of @target that was tested last. NULL: none was. */
static const Strongroom__BackupEntry *last_tested(const struct sr_backup_page *backup,
                                                  const char *target)
{
    const Strongroom__BackupEntry *found = NULL;
    for (size_t i = 0; i < backup->catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = backup->catalog->entry[i];
        if (strcmp(entry->target, target) == 0 && entry->tested_ms > 0 &&
            (found == NULL || entry->tested_ms >= found->tested_ms)) {
            found = entry;
        }
    }
    return found;
}

typedef bool (*test_value)(const struct sr_backup_page *backup,
                           const struct sr_backup_target *target, long long *ret);

static bool last_successful(const struct sr_backup_page *backup,
                            const struct sr_backup_target *target, long long *ret)
{
    const Strongroom__BackupEntry *last = last_tested(backup, target->name);
    *ret = last != NULL && last->test_passed ? 1 : 0;
    return last != NULL;
}

static bool in_progress(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                        long long *ret)
{
    (void)backup;
    *ret = target->tests == NULL ? 0 : (long long)sr_gauge_read(&target->tests->in_progress);
    return target->tests != NULL;
}

static bool successes(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                      long long *ret)
{
    (void)backup;
    *ret = target->tests == NULL ? 0 : (long long)sr_counter_read(&target->tests->passed);
    return target->tests != NULL;
}

static bool imported(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                     long long *ret)
{
    (void)backup;
    *ret = target->tests == NULL ? 0 : (long long)sr_counter_read(&target->tests->imported);
    return target->tests != NULL;
}

static bool fetched_bytes(const struct sr_backup_page *backup,
                          const struct sr_backup_target *target, long long *ret)
{
    (void)backup;
    *ret = target->tests == NULL ? 0 : (long long)sr_counter_read(&target->tests->fetched_bytes);
    return target->tests != NULL;
}

static const struct {
    const char *name;
    const char *help;
    enum sr_family_kind family;
    test_value value;
} test_families[] = {
    {"restore_test_last_successful",
     "Whether the last drill could restore its snapshot: 0 is an emergency.", SR_FAMILY_GAUGE,
     last_successful},
    {"restore_test_in_progress", "Whether this node is restoring a snapshot as a drill now.",
     SR_FAMILY_GAUGE, in_progress},
    {"restore_test_successes_total", "Drills of this node that restored their snapshot.",
     SR_FAMILY_COUNTER, successes},
    {"restore_test_imported_total", "Results of drills elsewhere that this node took over.",
     SR_FAMILY_COUNTER, imported},
    {"restore_test_fetched_bytes_total", "Bytes that drills of this node fetched.",
     SR_FAMILY_COUNTER, fetched_bytes},
};

#define TEST_FAILURES "restore_test_failures_total"

static void put_test_failures(const struct sr_backup_page *backup, struct sr_buf *page)
{
    sr_exposition_header(page, TEST_FAILURES,
                         "Drills of this node that restored nothing, by reason.",
                         SR_FAMILY_COUNTER);
    for (unsigned i = 0; i < backup->view.count; i++) {
        const struct sr_backup_target *target = &backup->view.targets[i];
        for (int reason = 0; target->tests != NULL && reason < SR_RESTORE_TEST_REASON_COUNT;
             reason++) {
            struct sr_buf labels = {0};
            sr_labels_add(&labels, "target", target->name);
            sr_labels_add(&labels, "reason",
                          sr_restore_test_reason_text((enum sr_restore_test_reason)reason));
            sr_exposition_integer(page, TEST_FAILURES, (const char *)labels.data,
                                  (long long)sr_counter_read(&target->tests->failed[reason]));
            sr_buf_close(&labels);
        }
    }
}

void sr_restore_tests_metrics(const struct sr_backup_page *backup, struct sr_buf *page)
{
    for (size_t k = 0; k < sizeof(test_families) / sizeof(test_families[0]); k++) {
        sr_exposition_header(page, test_families[k].name, test_families[k].help,
                             test_families[k].family);
        for (unsigned i = 0; i < backup->view.count; i++) {
            const struct sr_backup_target *target = &backup->view.targets[i];
            struct sr_buf labels = {0};
            long long value = 0;
            sr_labels_add(&labels, "target", target->name);
            if (test_families[k].value(backup, target, &value)) {
                sr_exposition_integer(page, test_families[k].name, (const char *)labels.data,
                                      value);
            }
            sr_buf_close(&labels);
        }
    }
    put_test_failures(backup, page);
}

void sr_restore_tests_page(const struct sr_backup_page *backup,
                           const struct sr_backup_target *target, struct sr_json *json)
{
    const Strongroom__BackupEntry *last = last_tested(backup, target->name);
    sr_json_begin(json, "restore_test", '{');
    sr_json_bool(json, "in_progress",
                 target->tests != NULL && sr_gauge_read(&target->tests->in_progress) != 0);
    if (last != NULL) {
        sr_json_number(json, "sequence", last->sequence);
        sr_json_bool(json, "success", last->test_passed);
        sr_json_number(json, "finished_ms", last->tested_ms);
        sr_json_number(json, "duration_ms", last->test_duration_ms);
        sr_json_text(json, "failure", last->test_failure);
    }
    sr_json_end(json, '}');
}
