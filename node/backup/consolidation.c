/* SPDX-License-Identifier: Apache-2.0
 *
 * All decisions come from the catalog and the policy, so the members agree on the kind of a
 * scheduled backup without a command.
 */
#include "node/backup/consolidation.h"

#include "base/clock.h"
#include "proto/level.h"
#include "storage/state/backup/series.h"
#include "storage/state/cluster/cluster.h"

/* Beyond SR_KEEP_REVISIONS_MAX, the store ignores the whole request to keep versions, which the
 * next incremental backup needs too. So a series is advanced well before, or else given up. */
#define ADVANCED_REVISIONS (SR_KEEP_REVISIONS_MAX / 2)
#define KEPT_REVISIONS_MAX (SR_KEEP_REVISIONS_MAX / 4 * 3)
/* A purge must not wait longer than this for a target that fails. */
#define KEPT_MS_MAX SR_DAY_MS

bool sr_consolidation_is_enabled(const struct sr_backup_context *context,
                                 const Strongroom__BackupCatalog *catalog, const char *target)
{
    struct sr_config_consolidation config = sr_config_consolidation_of(context->config);
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, target, false);
    return config.full_interval_ms > 0 && newest != NULL && newest->size >= config.min_bytes &&
           sr_store_feature_level(context->store) >= SR_LEVEL_CONSOLIDATION;
}

/* Whether the consolidated backups since @newest are larger than it. A restore would then take more
 * than twice as long as from a new full backup. */
static bool have_outgrown(const Strongroom__BackupCatalog *catalog,
                          const Strongroom__BackupEntry *newest)
{
    uint64_t before = sr_backup_chain(catalog, newest->target, SR_ARCHIVE_FULL)->consolidated_bytes;
    return sr_backup_chain(catalog, newest->target, SR_ARCHIVE_CONSOLIDATED)->consolidated_bytes >
           before + newest->size;
}

bool sr_consolidation_replaces_full(const struct sr_backup_context *context,
                                    const Strongroom__BackupCatalog *catalog, const char *target,
                                    uint64_t now_ms)
{
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, target, false);
    if (!sr_consolidation_is_enabled(context, catalog, target) ||
        !sr_series_continues(catalog, target, newest)) {
        return false;
    }
    /* Scheduled times are compared, so that the full backups do not drift to later ones. */
    bool is_old = sr_schedule_last(&context->schedule, now_ms) >=
                  sr_schedule_last(&context->schedule, newest->started_ms) +
                      sr_config_consolidation_of(context->config).full_interval_ms;
    /* A test covers the later backups too, so a new full one repairs whichever was corrupt. */
    bool has_failed = newest->tested_ms != 0 && !newest->test_passed;
    return !is_old && !has_failed && !have_outgrown(catalog, newest);
}

int64_t sr_consolidation_needs_after(const struct sr_backup_context *context,
                                     const Strongroom__BackupCatalog *catalog, const char *target)
{
    const Strongroom__BackupChain *chain =
        sr_backup_chain(catalog, target, SR_ARCHIVE_CONSOLIDATED);
    if (chain == NULL || chain->series == NULL ||
        !sr_consolidation_is_enabled(context, catalog, target)) {
        return INT64_MAX;
    }
    bool has_stalled = chain->finished_ms + KEPT_MS_MAX < sr_clock_wall_ms();
    int64_t revision = chain->series->next->revision;
    return has_stalled || sr_store_revision(context->store) - revision > KEPT_REVISIONS_MAX
               ? INT64_MAX
               : revision;
}

bool sr_consolidation_is_awaited(const struct sr_backup_context *context,
                                 const Strongroom__BackupCatalog *catalog, const char *target)
{
    const Strongroom__ConsolidatedSeries *series = sr_backup_series(catalog, target);
    int64_t start = series != NULL ? series->next->revision : INT64_MAX;
    /* The start advances only to the end of an incremental backup. */
    return sr_backup_last_position(catalog, target).revision > start &&
           (sr_store_removal_target(context->store) > start ||
            sr_store_revision(context->store) - start > ADVANCED_REVISIONS);
}
