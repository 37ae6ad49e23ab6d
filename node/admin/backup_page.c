/* SPDX-License-Identifier: Apache-2.0
 *
 * Backups in /status. Every node shows what the catalogue says, so one node that is
 * left is enough to know it. What a node does itself is counted there, and only that node shows it.
 */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/json.h"
#include "node/admin/backup_page.h"
#include "storage/state/backup/backups.h"

bool sr_backup_page_open(const struct sr_admin_options *node, struct sr_backup_page *ret)
{
    *ret = (struct sr_backup_page){.now_ms = sr_clock_wall_ms(), .cluster_id = node->cluster_id};
    if (node->backup_status != NULL) {
        node->backup_status(node->arg, &ret->view);
    }
    if (ret->view.count > 0 && sr_store_catalog(node->store, &ret->catalog, NULL) != SR_OK) {
        ret->catalog = NULL;
    }
    return ret->catalog != NULL;
}

void sr_backup_page_close(struct sr_backup_page *backup)
{
    if (backup->catalog != NULL) {
        strongroom__backup_catalog__free_unpacked(backup->catalog, NULL);
    }
}

void sr_backup_page_count(const struct sr_backup_page *backup, const char *target,
                          size_t *ret_count, size_t *ret_untested)
{
    *ret_count = 0;
    *ret_untested = 0;
    for (size_t i = 0; i < backup->catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = backup->catalog->entry[i];
        if (strcmp(entry->target, target) == 0) {
            (*ret_count)++;
            *ret_untested += entry->test_passed ? 0 : 1;
        }
    }
}

static void put_chain(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                      enum sr_archive_kind kind, struct sr_json *json)
{
    const Strongroom__BackupChain *chain = sr_backup_chain(backup->catalog, target->name, kind);
    const Strongroom__BackupClaim *claim = sr_backup_claim(backup->catalog, target->name, kind);
    sr_json_line(json, "   ");
    sr_json_begin(json, kind == SR_ARCHIVE_FULL ? "full" : "incremental", '{');
    if (claim == NULL) {
        sr_json_null(json, "claimed_by");
    } else {
        sr_json_id(json, "claimed_by", claim->member_id);
    }
    sr_json_number(json, "last_sequence", chain == NULL ? 0 : chain->last_sequence);
    if (chain != NULL) {
        sr_json_integer(json, "revision", chain->until_revision);
        sr_json_number(json, "finished_ms", chain->finished_ms);
        sr_json_number(json, "completed", chain->completed);
        sr_json_number(json, "failed", chain->failed);
        sr_json_text(json, "failure", chain->failure);
    }
    sr_json_end(json, '}');
}

static void put_target(const struct sr_backup_page *backup, const struct sr_backup_target *target,
                       struct sr_json *json)
{
    const Strongroom__BackupEntry *tested = sr_backup_newest(backup->catalog, target->name, true);
    size_t count = 0;
    size_t untested = 0;
    sr_backup_page_count(backup, target->name, &count, &untested);
    sr_json_line(json, "  ");
    sr_json_begin(json, NULL, '{');
    sr_json_text(json, "name", target->name);
    sr_json_text(json, "region", target->region);
    sr_json_number(json, "count", count);
    sr_json_number(json, "untested", untested);
    sr_json_number(json, "last_test_success_ms", tested == NULL ? 0 : tested->tested_ms);
    sr_json_integer(json, "lag_ms", (int64_t)sr_gauge_read(&target->incremental->lag_ms));
    sr_json_integer(json, "lag_revisions",
                    (int64_t)sr_gauge_read(&target->incremental->lag_revisions));
    sr_restore_tests_page(backup, target, json);
    put_chain(backup, target, SR_ARCHIVE_FULL, json);
    put_chain(backup, target, SR_ARCHIVE_INCREMENTAL, json);
    sr_json_end(json, '}');
}

void sr_backup_page(const struct sr_admin_options *node, struct sr_json *json)
{
    struct sr_backup_page backup;
    sr_json_line(json, " ");
    if (!sr_backup_page_open(node, &backup)) {
        sr_json_null(json, "backup");
        sr_backup_page_close(&backup);
        return;
    }
    sr_json_begin(json, "backup", '{');
    sr_json_number(json, "epoch", backup.catalog->epoch);
    sr_json_number(json, "next_ms", backup.view.next_ms);
    sr_json_begin(json, "targets", '[');
    for (unsigned i = 0; i < backup.view.count; i++) {
        put_target(&backup, &backup.view.targets[i], json);
    }
    sr_json_end(json, ']');
    sr_json_end(json, '}');
    sr_backup_page_close(&backup);
}
