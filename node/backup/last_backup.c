/* SPDX-License-Identifier: Apache-2.0
 *
 * Watches the catalog for the last backups of the dropped targets.
 */
#include "node/backup/last_backup.h"

#include "base/clock.h"
#include "base/log.h"
#include "node/backup/witnesses.h"
#include "storage/state/backup/backups.h"
#include "storage/state/backup/used_targets.h"

/* A change makes a failing target try again at once, so an old failure ends within this time. */
#define FAILING_MS 3000

static bool lacks_last_backup(const Strongroom__BackupCatalog *catalog,
                              const struct sr_config_target *target)
{
    const Strongroom__UsedTarget *used = sr_used_target(catalog, target);
    return used != NULL && sr_used_target_lacks_last_backup(used);
}

bool sr_last_backup_is_awaited(struct sr_last_backup_wait *wait, struct sr_store *store,
                               const struct sr_config_backup *running)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(store);
    unsigned count = running != NULL ? running->targets_count : 0;
    uint64_t now_ms = sr_clock_monotonic_ms();
    bool is_lacking = false;
    if (wait->started_ms == 0) {
        wait->started_ms = wait->healthy_ms = now_ms;
    }
    for (unsigned i = 0; i < count; i++) {
        if (lacks_last_backup(catalog, &running->targets[i])) {
            bool is_failing = sr_witness_target_is_failing(catalog, running->targets[i].name);
            wait->healthy_ms = is_failing ? wait->healthy_ms : now_ms;
            is_lacking = true;
        }
    }
    if (is_lacking && now_ms - wait->started_ms < SR_LAST_BACKUP_TIMEOUT_MS &&
        now_ms - wait->healthy_ms < FAILING_MS) {
        return true;
    }
    for (unsigned i = 0; i < count; i++) {
        if (lacks_last_backup(catalog, &running->targets[i])) {
            sr_log(SR_LOG_WARN, "backup", "a dropped target has not received its last backup",
                   "target=%s hint=\"a takeover from it may not find the current targets\"",
                   running->targets[i].name);
        }
    }
    *wait = (struct sr_last_backup_wait){0};
    return false;
}
