/* SPDX-License-Identifier: Apache-2.0
 *
 * Estimates when backups expire: the latest date until which a rule of retention.h or an object
 * lock keeps them, provided that backups continue on schedule and pass their restore tests.
 */
#include "node/backup/erasure/readable.h"

#include <string.h>
#include <time.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/duration.h"
#include "storage/encryption/archive_key.h"
#include "storage/state/backup/series.h"

enum period { DAY, MONTH, YEAR, PERIODS };

static uint64_t later(uint64_t one, uint64_t other)
{
    return one > other ? one : other;
}

/* The start of the period that comes @count after that of @time_ms. */
static uint64_t period_start(enum period period, uint64_t time_ms, unsigned count)
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm date;
    sr_check(gmtime_r(&seconds, &date) != NULL);
    struct tm start = {.tm_year = date.tm_year + (period == YEAR ? (int)count : 0),
                       .tm_mon =
                           period == YEAR ? 0 : date.tm_mon + (period == MONTH ? (int)count : 0),
                       .tm_mday = period == DAY ? date.tm_mday + (int)count : 1};
    return (uint64_t)timegm(&start) * 1000;
}

/* The longest time between two full backups. */
static uint64_t interval_ms(const struct sr_config_backup *config)
{
    return config->full_interval_ms > 0 ? config->full_interval_ms : SR_DAY_MS;
}

/* The time until which a point-in-time restore can need data written at @time_ms. */
static uint64_t window_end(const struct sr_config_backup *config, uint64_t time_ms)
{
    return time_ms + config->retention.incremental_days * SR_DAY_MS + 2 * interval_ms(config);
}

static const struct sr_config_target *find_target(const struct sr_config_backup *config,
                                                  const char *name)
{
    for (unsigned i = 0; i < config->targets_count; i++) {
        if (strcmp(config->targets[i].name, name) == 0) {
            return &config->targets[i];
        }
    }
    return NULL;
}

/* @successor_ms: the date of the next tested backup at the target; 0: there is none. */
static uint64_t expiry(const struct sr_config_backup *config, const Strongroom__BackupEntry *entry,
                       uint64_t successor_ms)
{
    const unsigned counts[PERIODS] = {config->retention.daily, config->retention.monthly,
                                      config->retention.yearly};
    uint64_t until_ms = later(entry->locked_until_ms, window_end(config, entry->started_ms));
    until_ms = later(until_ms, entry->started_ms + config->retention.last * interval_ms(config));
    for (enum period period = DAY; period < PERIODS; period++) {
        if (successor_ms == 0 || successor_ms >= period_start(period, entry->started_ms, 1)) {
            until_ms = later(until_ms, period_start(period, entry->started_ms, counts[period]) +
                                           interval_ms(config));
        }
    }
    return until_ms;
}

static uint64_t successor_of(const Strongroom__BackupCatalog *catalog, size_t position)
{
    const char *target = catalog->entry[position]->target;
    for (size_t i = position + 1;
         i < catalog->n_entry && strcmp(catalog->entry[i]->target, target) == 0; i++) {
        if (catalog->entry[i]->test_passed && catalog->entry[i]->missing_ms == 0) {
            return catalog->entry[i]->started_ms;
        }
    }
    return 0;
}

static void add(struct sr_readable_backups *readable, Strongroom__V1__ReadableBackup backup)
{
    if (readable->count < SR_READABLE_BACKUPS_MAX) {
        readable->items[readable->count] = backup;
        readable->list[readable->count] = &readable->items[readable->count];
        readable->count++;
    }
}

/* Locked backups can outlive their catalog entries, so the lock period counts even without any. */
static void add_incremental(struct sr_readable_backups *readable,
                            const struct sr_config_backup *config,
                            const Strongroom__BackupCatalog *catalog,
                            const Strongroom__BackupChain *chain,
                            const Strongroom__LegacyErasure *erasure, uint64_t now_ms)
{
    const struct sr_config_target *target = find_target(config, chain->target);
    Strongroom__V1__ReadableBackup backup = STRONGROOM__V1__READABLE_BACKUP__INIT;
    uint64_t locked_ms = target == NULL || target->object_lock_days == 0
                             ? 0
                             : erasure->time_ms + (target->object_lock_days + 1) * SR_DAY_MS;
    backup.target = chain->target;
    backup.revision = erasure->revision;
    backup.expires_ms = target == NULL ? 0 : later(locked_ms, window_end(config, erasure->time_ms));
    /* A gap raises since_revision, but the backups before it stay readable until they are pruned.
     */
    bool has_older = chain->objects > 0 && chain->start_revision < erasure->revision &&
                     sr_backup_pruned_revision(catalog, chain->target) < erasure->revision;
    if (has_older || locked_ms > now_ms) {
        add(readable, backup);
    }
}

/* A remainder does not expire. */
static void add_superseded(struct sr_readable_backups *readable,
                           const struct sr_config_backup *config,
                           const Strongroom__BackupCatalog *catalog,
                           const Strongroom__SupersededBackups *superseded)
{
    const struct sr_config_target *target = find_target(config, superseded->target);
    Strongroom__V1__ReadableBackup backup = STRONGROOM__V1__READABLE_BACKUP__INIT;
    Strongroom__BackupEntry newest = STRONGROOM__BACKUP_ENTRY__INIT;
    backup.target = superseded->target;
    backup.cluster_id = superseded->cluster_id;
    if (target != NULL && sr_backup_remainder(catalog, superseded) == SR_REMAINDER_NONE) {
        newest.started_ms = superseded->newest_ms;
        newest.locked_until_ms = superseded->newest_ms + (target->object_lock_days + 1) * SR_DAY_MS;
        backup.expires_ms = expiry(config, &newest, 0);
    }
    if (superseded->backups > 0) {
        add(readable, backup);
    }
}

/* Nothing deletes the backups of a removed target, and the record of its wipe covers only the
 * subject keys. So they stay listed, without an expiry (decision 0513). */
static void add_removed(struct sr_readable_backups *readable, char *name)
{
    for (size_t i = 0; i < readable->count; i++) {
        if (readable->items[i].is_removed && strcmp(readable->items[i].target, name) == 0) {
            return; /* the name was used and removed more than once */
        }
    }
    Strongroom__V1__ReadableBackup backup = STRONGROOM__V1__READABLE_BACKUP__INIT;
    backup.target = name;
    backup.is_removed = true;
    add(readable, backup);
}

bool sr_readable_cluster_is_gone(const Strongroom__BackupCatalog *catalog, uint64_t cluster_id)
{
    bool had_backups = false;
    bool is_gone = true;
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        const Strongroom__SupersededBackups *superseded = catalog->superseded[i];
        if (superseded->cluster_id == cluster_id) {
            had_backups = had_backups || superseded->newest_ms > 0;
            is_gone = is_gone && superseded->backups == 0;
        }
    }
    return had_backups && is_gone;
}

/* Returns @config with the schedule that the full backups of a large store follow. The rule for
 * days counts only those that have a full backup, so it keeps each one longer too. */
static struct sr_config_backup with_consolidation(const struct sr_config_backup *config,
                                                  const Strongroom__BackupCatalog *catalog)
{
    struct sr_config_backup result = *config;
    uint64_t full_interval_ms = sr_config_consolidation_of(config).full_interval_ms;
    bool is_large = false;
    for (size_t i = 0; i < catalog->n_chain; i++) {
        is_large |= catalog->chain[i]->series != NULL;
    }
    if (is_large && full_interval_ms > interval_ms(config)) {
        result.full_interval_ms = full_interval_ms;
        result.retention.daily *= (unsigned)((full_interval_ms + SR_DAY_MS - 1) / SR_DAY_MS);
    }
    return result;
}

struct sr_readable_backups *sr_readable_backups(const struct sr_config_backup *config,
                                                const Strongroom__BackupCatalog *catalog,
                                                const Strongroom__LegacyErasure *erasure,
                                                uint64_t now_ms)
{
    struct sr_readable_backups *readable = sr_alloc(sizeof(*readable));
    /* Without a configuration there is no target, so no backup has an expiry. */
    const struct sr_config_backup effective =
        config != NULL ? with_consolidation(config, catalog) : (struct sr_config_backup){0};
    config = &effective;
    readable->count = 0;
    for (size_t i = 0; erasure != NULL && i < catalog->n_used; i++) {
        if (sr_used_target_is_removed(catalog, catalog->used[i])) {
            add_removed(readable, catalog->used[i]->name);
        }
    }
    for (size_t i = 0; erasure != NULL && i < catalog->n_superseded; i++) {
        add_superseded(readable, config, catalog, catalog->superseded[i]);
    }
    if (erasure == NULL || erasure->index == 0) {
        return readable;
    }
    for (size_t i = 0; i < catalog->n_entry; i++) {
        const Strongroom__BackupEntry *entry = catalog->entry[i];
        Strongroom__V1__ReadableBackup backup = STRONGROOM__V1__READABLE_BACKUP__INIT;
        if (entry->index >= erasure->index) {
            continue;
        }
        backup.target = entry->target;
        backup.sequence = entry->sequence;
        backup.revision = entry->revision;
        if (find_target(config, entry->target) != NULL) {
            backup.expires_ms = expiry(config, entry, successor_of(catalog, i));
        }
        add(readable, backup);
    }
    for (size_t i = 0; i < catalog->n_chain; i++) {
        if (catalog->chain[i]->kind == SR_ARCHIVE_INCREMENTAL) {
            add_incremental(readable, config, catalog, catalog->chain[i], erasure, now_ms);
        }
    }
    return readable;
}
