/* SPDX-License-Identifier: Apache-2.0
 *
 * Records the repair of an object in the chain of its target's full backups (repair_report.h).
 */
#include "node/backup/protection/repair_report.h"

#include "base/clock.h"
#include "base/log.h"
#include "proto/command.h"
#include "proto/level.h"
#include "storage/state/backup/backups.h"
#include "storage/state/cluster/cluster.h"

/* A repair that keeps failing is reported once in this many claim timeouts. */
#define REPORT_INTERVAL_FACTOR 10

bool sr_target_repair_report_is_due(const struct sr_backup_context *context,
                                    const struct sr_config_target *config)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, config->name, SR_ARCHIVE_FULL);
    uint64_t interval_ms = REPORT_INTERVAL_FACTOR * context->config->claim_timeout_ms;
    uint64_t now_ms = sr_clock_wall_ms();
    /* A report from a clock that was far ahead must not suppress all later ones. */
    return chain == NULL || chain->repaired_ms + interval_ms <= now_ms ||
           chain->repaired_ms >= now_ms + interval_ms;
}

void sr_target_repair_report(const struct sr_backup_context *context,
                             const struct sr_config_target *config, const char *name)
{
    sr_log(SR_LOG_ERROR, "backup", "an object is missing or corrupt at a target; storing it again",
           "target=%s object=%s hint=\"find out what changes objects there\"", config->name, name);
    if (sr_store_feature_level(context->store) < SR_LEVEL_PROTECTED_KEYS ||
        !sr_target_repair_report_is_due(context, config)) {
        return;
    }
    Strongroom__BackupRepair repair = STRONGROOM__BACKUP_REPAIR__INIT;
    repair.target = config->name;
    repair.now_ms = sr_clock_wall_ms();
    repair.object = sr_unconst(name);
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(REPAIR, repair, &repair);
    /* The repair must not wait for a quorum, so a failure is ignored. */
    (void)context->env.change(context->env.arg, &change);
}
