/* SPDX-License-Identifier: Apache-2.0
 *
 * A renewal is idempotent, and needs no claim. The leader starts it, and any other voter does if it
 * becomes overdue, because the leader may be unable to reach the target.
 *
 * The catalog's date advances only if every object of the set was renewed. The failure of one
 * object does not end the renewal, so that the others stay protected.
 */
#include "node/backup/locks.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "node/backup/protection/key_locks.h"
#include "node/backup/protection/segment_locks.h"
#include "node/backup/retention.h"
#include "node/backup/takeover/fence.h"
#include "proto/command.h"
#include "storage/backup/restore/original.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/state/backup/protection.h"
#include "storage/state/backup/series.h"

/* Each attempt makes requests for all objects, so a failing one is repeated this often in a period.
 */
#define RETRIES_PER_PERIOD 64

int sr_lock_task_open(struct sr_lock_task *task, const struct sr_backup_context *context,
                      const struct sr_config_target *config, struct sr_err *err)
{
    *task = (struct sr_lock_task){.keys = {.context = context, .config = config}};
    return sr_backup_open_target(context, config, &task->keys.target, &task->keys.separate_target,
                                 err);
}

void sr_lock_task_cancel(struct sr_lock_task *task)
{
    sr_target_cancel(task->keys.target);
    if (task->keys.separate_target != NULL) {
        sr_target_cancel(task->keys.separate_target);
    }
    sr_key_connections_cancel(&task->keys.connections);
}

void sr_lock_task_close(struct sr_lock_task *task)
{
    sr_key_uploader_close(&task->keys);
    sr_target_close(SR_TAKE(task->keys.target));
    sr_target_close(SR_TAKE(task->keys.separate_target));
}

/* ---- One object ---- */

struct renewal {
    const struct sr_backup_context *context;
    const struct sr_config_target *config;
    struct sr_target *target;
    const Strongroom__BackupCatalog *catalog;
    uint64_t prefix_id; /* the cluster ID in the object names */
    uint64_t now_ms;
    uint64_t until_ms;
    struct sr_buf sequences; /* uint64_t, of the full backups that are renewed */
    struct sr_err failure;   /* the first one */
    Strongroom__BackupSegmentLocks segment_locks;
    bool has_segment_locks; /* all segments were renewed, so that field is set */
    bool has_outage;        /* further requests would only wait */
};

/* Returns whether @status is SR_OK. */
static bool note_result(struct renewal *renewal, int status, const struct sr_err *err)
{
    if (status != SR_OK && renewal->failure.status == SR_OK) {
        (void)sr_err_set(&renewal->failure, status, "%s", err->text);
    }
    renewal->has_outage |= sr_target_is_outage(status);
    return status == SR_OK;
}

static bool renew_object(struct renewal *renewal, const char *name)
{
    struct sr_err err = {0};
    return !renewal->has_outage &&
           note_result(renewal,
                       sr_target_extend_lock(renewal->target, name, renewal->until_ms, &err), &err);
}

static bool renew_backup_object(struct renewal *renewal, const struct sr_object_parts *parts)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_object_name(parts->cluster_id, parts->kind, parts->sequence, parts->revision, parts->type,
                   name);
    return renew_object(renewal, name);
}

/* ---- Backups ---- */

/* Returns the oldest full backup that a restore of the newest state may start from. */
static const Strongroom__BackupEntry *find_base(const struct renewal *renewal)
{
    const char *name = renewal->config->name;
    const Strongroom__BackupEntry *tested = renewal->context->config->restore_test_enabled
                                                ? sr_backup_newest(renewal->catalog, name, true)
                                                : NULL;
    return tested != NULL ? tested : sr_backup_newest(renewal->catalog, name, false);
}

static void renew_full_backups(struct renewal *renewal)
{
    const Strongroom__BackupCatalog *catalog = renewal->catalog;
    SR_AUTO_PTR(sr_free) struct sr_retained *list = sr_calloc(catalog->n_entry + 1, sizeof(*list));
    size_t count = 0;
    for (size_t i = 0; i < catalog->n_entry; i++) {
        if (strcmp(catalog->entry[i]->target, renewal->config->name) == 0) {
            list[count] = sr_retained_of(catalog->entry[i]);
            /* Otherwise its lock would keep it, and be renewed forever. */
            list[count++].locked_until_ms = 0;
        }
    }
    (void)sr_retention_decide(renewal->context->config, list, count, renewal->now_ms);
    for (size_t i = count; i-- > 0;) {
        struct sr_object_parts parts = {.cluster_id = renewal->prefix_id,
                                        .kind = SR_ARCHIVE_FULL,
                                        .type = SR_OBJECT_ARCHIVE,
                                        .sequence = list[i].sequence,
                                        .revision = list[i].revision};
        if (!list[i].keep) {
            continue;
        }
        struct sr_err earlier = renewal->failure;
        bool is_renewed = renew_backup_object(renewal, &parts);
        parts.type = SR_OBJECT_MANIFEST;
        if (renew_backup_object(renewal, &parts) && is_renewed) {
            sr_buf_append(&renewal->sequences, &list[i].sequence, sizeof(list[i].sequence));
        }
        /* One that is known to be missing may only be hidden. If it is gone, it has its own alert.
         */
        if (list[i].missing_ms != 0 && renewal->failure.status == SR_NOT_FOUND) {
            renewal->failure = earlier;
        }
    }
}

/* The inherited full backups are the store's long-term archive, so they are protected like the
 * cluster's own. Their incremental ones only restore earlier times, and are not renewed. */
static void renew_inherited(struct renewal *renewal)
{
    const Strongroom__KeptBackups *kept = sr_backup_kept(renewal->catalog, renewal->config->name);
    for (size_t i = 0; i < 2 * kept->n_full; i++) {
        const Strongroom__KeptFullBackup *full = kept->full[i / 2];
        struct sr_object_parts parts = {.cluster_id = full->cluster_id,
                                        .kind = SR_ARCHIVE_FULL,
                                        .type = i % 2 == 0 ? SR_OBJECT_ARCHIVE : SR_OBJECT_MANIFEST,
                                        .sequence = full->sequence,
                                        .revision = full->revision};
        struct sr_err earlier = renewal->failure;
        /* It may just have expired. If it is lost, the survey reports that. */
        if (!renew_backup_object(renewal, &parts) && renewal->failure.status == SR_NOT_FOUND) {
            renewal->failure = earlier;
        }
    }
}

/* The needed objects in one block of incremental backups. */
struct block {
    const Strongroom__BackupEntry *base;
    uint64_t first_sequence;
    uint64_t last_sequence; /* of the chain */
    struct sr_buf objects;  /* struct sr_object_parts */
};

static void block_close(struct block *block)
{
    sr_buf_close(&block->objects);
}

/* The revision alone does not show that a backup is older, because a store that is only read makes
 * backups of its audit log at one revision for years. */
static int add_if_needed(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    struct block *block = arg;
    struct sr_object_parts parts;
    if (!sr_object_parse_listed(object, &parts) || parts.sequence < block->first_sequence ||
        parts.sequence > block->last_sequence) {
        return SR_OK;
    }
    /* The time is that of the oldest version, which an attacker may have stored in advance. */
    if (parts.revision < block->base->revision ||
        (!parts.has_old_version &&
         object->modified_ms + SR_LOCK_SKEW_MS < block->base->started_ms)) {
        return SR_OK;
    }
    if (block->objects.size >= (size_t)8 * SR_BLOCK_SEQUENCES * sizeof(parts)) {
        return sr_err_set(err, SR_LIMIT,
                          "there are more incremental backups than the cluster has made");
    }
    sr_buf_append(&block->objects, &parts, sizeof(parts));
    return SR_OK;
}

/* Returns a sequence before which a restore from the base needs no backup of @chain. It comes from
 * the catalog or the base's own manifest, because an attacker can forge whatever a listing shows.
 */
static uint64_t first_needed_sequence(const struct renewal *renewal,
                                      const Strongroom__BackupChain *chain)
{
    const Strongroom__BackupEntry *base = find_base(renewal);
    if (chain->kind == SR_ARCHIVE_CONSOLIDATED) {
        return chain->oldest_sequence; /* there are few enough to list them all */
    }
    if (sr_series_continues(renewal->catalog, chain->target, base)) {
        return sr_backup_series(renewal->catalog, chain->target)->next->sequence;
    }
    const struct sr_object_parts parts = {.cluster_id = renewal->prefix_id,
                                          .kind = SR_ARCHIVE_FULL,
                                          .type = SR_OBJECT_MANIFEST,
                                          .sequence = base->sequence,
                                          .revision = base->revision,
                                          .has_old_version = true};
    const struct sr_manifest_expect any = {.cluster_id = renewal->prefix_id};
    SR_AUTO_PTR(sr_manifest_free) struct sr_manifest *manifest = NULL;
    SR_AUTO_PTR(sr_free) uint8_t *data = NULL;
    size_t size = 0;
    struct sr_err ignored = {0};
    bool is_genuine =
        sr_manifest_download(renewal->target, &parts, &data, &size, &ignored) == SR_OK &&
        sr_manifest_open((struct sr_bytes){data, size}, &any, &manifest, &ignored) == SR_OK &&
        sr_bytes_equal((struct sr_bytes){manifest->sha256, SR_SHA256_BYTES},
                       sr_bytes_from(base->manifest_sha256));
    uint64_t contained = is_genuine ? manifest->body->incremental_sequence : 0;
    return contained > chain->oldest_sequence ? contained : chain->oldest_sequence;
}

/* Older incremental backups only restore earlier times. Each is still locked for a period after its
 * upload, and renewing hundreds of thousands would make the work grow with the retention. */
static void renew_incrementals(struct renewal *renewal, enum sr_archive_kind kind)
{
    const Strongroom__BackupChain *chain =
        sr_backup_chain(renewal->catalog, renewal->config->name, kind);
    if (chain == NULL || chain->last_sequence == 0) {
        return;
    }
    uint64_t first = first_needed_sequence(renewal, chain);
    for (uint64_t number = chain->last_sequence / SR_BLOCK_SEQUENCES + 1;
         !renewal->has_outage && number-- > first / SR_BLOCK_SEQUENCES;) {
        SR_AUTO(block_close)
        struct block block = {.base = find_base(renewal),
                              .first_sequence = first,
                              .last_sequence = chain->last_sequence};
        char prefix[SR_OBJECT_NAME_BYTES_MAX];
        struct sr_err err = {0};
        sr_object_block_prefix(renewal->prefix_id, kind, number, prefix);
        (void)note_result(
            renewal,
            sr_target_list_readable(renewal->target, prefix, NULL, add_if_needed, &block, &err),
            &err);
        const struct sr_object_parts *objects = (const void *)block.objects.data;
        for (size_t i = 0; i < block.objects.size / sizeof(*objects); i++) {
            (void)renew_backup_object(renewal, &objects[i]);
        }
    }
}

static void renew_segments(struct renewal *renewal)
{
    struct sr_err err = {0};
    if (!renewal->has_outage) {
        int status = sr_segment_locks_renew(renewal->context, renewal->config, renewal->target,
                                            renewal->until_ms, &renewal->segment_locks, &err);
        renewal->has_segment_locks = note_result(renewal, status, &err);
    }
}

/* The most important objects come first, in case the renewal is interrupted. */
static void renew_backups(struct renewal *renewal)
{
    char name[SR_TARGET_NAME_MAX];
    Strongroom__Generation generation = sr_backup_generation(renewal->context);
    renew_full_backups(renewal);
    renew_incrementals(renewal, SR_ARCHIVE_CONSOLIDATED);
    renew_incrementals(renewal, SR_ARCHIVE_INCREMENTAL);
    for (unsigned copy = 0; copy < sr_announcement_copies(&generation); copy++) {
        (void)renew_object(renewal, sr_announcement_name(&generation, copy, name));
    }
    renew_inherited(renewal);
    renew_segments(renewal);
}

/* ---- Steps ---- */

/* Whether the locks of a set, which last @until_ms, must be renewed for @period_ms. */
static bool is_due(uint64_t until_ms, uint64_t period_ms, uint64_t now_ms, enum sr_backup_rank rank)
{
    if (period_ms == 0) {
        return until_ms != 0; /* new objects have no lock, so the date is no longer true */
    }
    uint64_t delay_ms = rank == SR_RANK_LEADER ? 0 : period_ms / SR_LOCK_RENEWALS_PER_PERIOD / 2;
    /* After the policy has shortened the period, new objects are not locked until that date either.
     */
    return until_ms + delay_ms < now_ms + sr_lock_guaranteed_ms(period_ms) ||
           until_ms > now_ms + period_ms + SR_LOCK_SKEW_MS;
}

/* Proposes @locks with @failure, and delays the next attempt after a failure. */
static void record(struct sr_lock_task *task, Strongroom__BackupLocks locks,
                   const struct sr_err *failure, uint64_t period_ms)
{
    const struct sr_backup_context *context = task->keys.context;
    char text[SR_BACKUP_REASON_BYTES_MAX + 1] = "";
    for (size_t i = 0; failure->status != SR_OK && failure->text[i] != 0 && i + 1 < sizeof(text);
         i++) {
        text[i] = (char)(failure->text[i] < ' ' || failure->text[i] > '~' ? '?' : failure->text[i]);
    }
    locks.target = task->keys.config->name;
    locks.failure = text;
    Strongroom__BackupChange change = SR_BACKUP_CHANGE(LOCKS, locks, &locks);
    if (failure->status != SR_OK) {
        sr_log(SR_LOG_WARN, "backup", "failed to renew the locks at a target; retrying",
               "target=%s reason=\"%s\"", locks.target, text);
    }
    if (context->env.change(context->env.arg, &change) != SR_API_NONE || failure->status != SR_OK) {
        /* The first failure is usually a race with a backup or an erasure, so it is retried soon.
         */
        uint64_t pause_ms = context->config->claim_timeout_ms << task->failures;
        task->failures += pause_ms < period_ms / RETRIES_PER_PERIOD;
        task->not_before_ns = sr_clock_monotonic_ns() + pause_ms * UINT64_C(1000000);
    } else {
        task->failures = 0;
    }
}

static void renewal_close(struct renewal *renewal)
{
    sr_buf_close(&renewal->sequences);
}

/* Servers store a lock in whole seconds. Returns 0 if @period_ms is. */
static uint64_t lock_expiry_ms(uint64_t now_ms, uint64_t period_ms)
{
    return period_ms > 0 ? (now_ms + period_ms) / 1000 * 1000 : 0;
}

static struct renewal renewal_of(const struct sr_key_uploader *keys,
                                 const Strongroom__BackupCatalog *catalog)
{
    /* No lock can be taken back, so a clock that has jumped ahead must not set one. */
    uint64_t now_ms = sr_checked_clock(sr_clock_wall_ms()).earliest_ms;
    return (struct renewal){
        .context = keys->context,
        .config = keys->config,
        .target = keys->target,
        .catalog = catalog,
        .prefix_id = sr_backup_prefix_id(catalog, keys->config->name, keys->context->cluster_id),
        .now_ms = now_ms,
        .until_ms = lock_expiry_ms(now_ms, sr_config_backup_lock_ms(keys->config))};
}

/* Returns the date that stays true if a renewal fails. After the policy has shortened the period,
 * new objects are not locked until @until_ms. */
static uint64_t date_without_renewal(uint64_t until_ms, uint64_t period_ms, uint64_t now_ms)
{
    return until_ms > now_ms + period_ms + SR_LOCK_SKEW_MS ? 0 : until_ms;
}

static void renew_if_due(struct sr_lock_task *task, const Strongroom__BackupCatalog *catalog,
                         const Strongroom__BackupChain *chain, enum sr_backup_rank rank)
{
    struct sr_key_uploader *keys = &task->keys;
    uint64_t backups_ms = sr_config_backup_lock_ms(keys->config);
    uint64_t keys_ms = sr_key_lock_ms(keys->context, keys->config);
    SR_AUTO(renewal_close) struct renewal renewal = renewal_of(keys, catalog);
    Strongroom__BackupLocks locks = STRONGROOM__BACKUP_LOCKS__INIT;
    locks.backups_locked_until_ms =
        date_without_renewal(chain->backups_locked_until_ms, backups_ms, renewal.now_ms);
    locks.keys_locked_until_ms =
        date_without_renewal(chain->keys_locked_until_ms, keys_ms, renewal.now_ms);
    locks.keys_lock_withdrawals = chain->keys_lock_withdrawals;
    bool are_keys_due = is_due(chain->keys_locked_until_ms, keys_ms, renewal.now_ms, rank);
    bool are_backups_due = is_due(chain->backups_locked_until_ms, backups_ms, renewal.now_ms, rank);
    /* A failed renewal stays due, at least for the leader, unless the policy has turned that lock
     * off. The failure must then be cleared. */
    bool is_failure_obsolete =
        chain->lock_failure[0] != 0 &&
        !is_due(chain->keys_locked_until_ms, keys_ms, renewal.now_ms, SR_RANK_LEADER) &&
        !is_due(chain->backups_locked_until_ms, backups_ms, renewal.now_ms, SR_RANK_LEADER);
    if (!are_keys_due && !are_backups_due && !is_failure_obsolete) {
        return;
    }
    struct sr_err failure = {0};
    uint64_t keys_until_ms = lock_expiry_ms(renewal.now_ms, keys_ms);
    locks.keys_lock_bound_ms = keys_ms > 0 ? sr_key_lock_bound_ms(renewal.now_ms, keys_ms) : 0;
    if (are_keys_due &&
        (keys_ms == 0 || sr_key_locks_renew(keys, keys_until_ms, &failure) == SR_OK)) {
        locks.keys_locked_until_ms = keys_until_ms;
        failure = (struct sr_err){0};
    }
    if (are_backups_due && backups_ms > 0) {
        renew_backups(&renewal);
    }
    if (are_backups_due && renewal.failure.status == SR_OK) {
        locks.backups_locked_until_ms = renewal.until_ms;
    }
    locks.sequence = (void *)renewal.sequences.data;
    locks.n_sequence = renewal.sequences.size / sizeof(uint64_t);
    locks.renewed_until_ms = renewal.until_ms;
    locks.segment_locks = renewal.has_segment_locks ? &renewal.segment_locks : NULL;
    if (!atomic_load(&keys->context->stopping)) {
        record(task, locks, failure.status != SR_OK ? &failure : &renewal.failure,
               keys_ms > 0 ? keys_ms : backups_ms);
    }
}

void sr_lock_task_step(struct sr_lock_task *task)
{
    const struct sr_backup_context *context = task->keys.context;
    const struct sr_config_target *config = task->keys.config;
    enum sr_backup_rank rank = context->env.rank(context->env.arg);
    if (rank == SR_RANK_NONE || sr_clock_monotonic_ns() < task->not_before_ns ||
        !sr_keys_are_protected(context)) {
        return;
    }
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, config->name, SR_ARCHIVE_FULL);
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, config->name, false);
    /* An upload verifies its lock. Without that proof, the server may take a request for a lock for
     * a put, and overwrite the backup. */
    if (chain != NULL && newest != NULL &&
        (config->object_lock_days == 0 || newest->locked_until_ms != 0)) {
        renew_if_due(task, catalog, chain, rank);
    }
}
