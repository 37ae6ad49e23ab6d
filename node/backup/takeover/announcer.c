/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps one backup target informed of this cluster, and this node of other clusters (decision
 * 0200).
 *
 * A takeover (a restore, a recovery, or a promotion) creates a cluster of a higher generation, and
 * a target is often all that it shares with the old one. So each step
 *
 *   1. reads the announcements of generations, and stops the node if a valid one is higher;
 *   2. reads the heartbeats, which are small objects that show that a cluster is running;
 *   3. stores this cluster's announcement if it is missing or corrupt, and its next heartbeat.
 *
 * All nodes read, but only voters with a leader write, so heartbeats end when the quorum is lost.
 * They work independently. The first that finds the cluster's heartbeat unchanged for a quarter of
 * the timeout stores the next, so heartbeats need no command in the log, and continue whichever
 * member fails.
 */
#include "node/backup/takeover/announcer.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "node/backup/protection/repair_report.h"
#include "node/backup/takeover/fence.h"
#include "node/backup/takeover/heartbeat_lookup.h"
#include "proto/lineage.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/state/backup/successor.h"
#include "storage/state/cluster/cluster.h"

/* Several steps fit in a timeout, so one that fails or is late does not make the cluster appear
 * stopped. */
#define STEPS_PER_TIMEOUT 6
/* A check that a leader is waiting for begins at the next tick, so this limits that delay. */
#define TICK_MS_MAX 500
/* If the next step is this late, the current one counts as hung. A short claim timeout does not
 * shorten this, because it makes no target faster. */
#define LATE_MS_MAX SR_HEARTBEAT_TIMEOUT_MS_MAX
/* Each step's listing shows a missing announcement, but only a download shows a corrupt one. By
 * default, that is repeated once an hour. */
#define TIMEOUTS_PER_VERIFICATION 120

/* Guards the summaries of all announcers, and their due_ms and was_ready, which only the
 * announcer's own thread may read without it. It is static, so a summary can also be read from a
 * closed announcer. It is never held during a request. */
static pthread_mutex_t summary_mutex = PTHREAD_MUTEX_INITIALIZER;

int sr_announcer_open(struct sr_announcer *announcer, const struct sr_backup_context *context,
                      const struct sr_config_target *config, struct sr_err *err)
{
    struct sr_target_config keys = sr_heartbeat_location(config);
    *announcer = (struct sr_announcer){.context = context, .config = config};
    /* Announcements are stored with the backups, and can be locked like them. Old heartbeats must
     * be deleted, so those are stored with the subject keys, where nothing is locked. Unlike the
     * backup jobs' handles, these do not check for a takeover before each write. run_step begins
     * with that check. */
    SR_TRY(sr_target_open(&config->settings, &announcer->backups, err));
    return sr_target_open(&keys, &announcer->keys, err);
}

void sr_announcer_cancel(struct sr_announcer *announcer)
{
    sr_target_cancel(announcer->backups);
    sr_target_cancel(announcer->keys);
}

void sr_announcer_close(struct sr_announcer *announcer)
{
    sr_target_close(announcer->backups);
    sr_target_close(announcer->keys);
    announcer->backups = announcer->keys = NULL;
    sr_policy_cache_close(&announcer->policy);
}

/* Returns after how long a cluster without a new heartbeat counts as stopped. A restore waits that
 * long, so the time is limited, however long the claim timeout of backups is. */
static uint64_t timeout_ms(const struct sr_announcer *announcer)
{
    uint64_t claim_ms = announcer->context->config->claim_timeout_ms;
    return claim_ms < SR_HEARTBEAT_TIMEOUT_MS_MAX ? claim_ms : SR_HEARTBEAT_TIMEOUT_MS_MAX;
}

uint64_t sr_announcer_tick_ms(const struct sr_announcer *announcer)
{
    /* A step begins only at a tick, so a tick as long as a step could almost double the
     * interval. */
    uint64_t half_step_ms = timeout_ms(announcer) / STEPS_PER_TIMEOUT / 2;
    return half_step_ms < TICK_MS_MAX ? half_step_ms : TICK_MS_MAX;
}

struct sr_announcer_summary sr_announcer_summary(const struct sr_announcer *announcer)
{
    pthread_mutex_lock(&summary_mutex);
    struct sr_announcer_summary summary = announcer->summary;
    bool is_hung =
        announcer->was_ready && sr_clock_monotonic_ms() > announcer->due_ms + LATE_MS_MAX;
    pthread_mutex_unlock(&summary_mutex);
    /* A blocked step cannot report that itself, and on a hung mount it fails only after minutes. */
    if (is_hung && summary.failure[0] == 0) {
        (void)snprintf(summary.failure, sizeof(summary.failure), "it is not responding");
    }
    return summary;
}

bool sr_announcer_has_checked(struct sr_announcer *announcer, uint64_t since_ms)
{
    atomic_store(&announcer->wanted_ms, since_ms);
    return atomic_load(&announcer->checked_ms) >= since_ms;
}

/* Logs @reason, unless it was the last problem too. */
static void log_problem(struct sr_announcer *announcer, const char *message, const char *reason)
{
    if (strcmp(announcer->logged, reason) != 0) {
        (void)snprintf(announcer->logged, sizeof(announcer->logged), "%s", reason);
        sr_log(SR_LOG_WARN, "backup", message, "target=%s reason=\"%s\"", announcer->config->name,
               reason);
    }
}

/* ---- Heartbeats ---- */

/* Extends or restarts a silence. @seen changes with each heartbeat, and is 0 if there is none.
 * Watching it change needs no comparison of two machines' clocks. */
static void observe(struct sr_silence *silence, uint64_t seen, uint64_t elapsed_ms)
{
    silence->elapsed_ms = seen == silence->seen ? silence->elapsed_ms + elapsed_ms : 0;
    silence->seen = seen;
}

/* Reads the heartbeats, and updates the summary. The subject keys of other clusters are deleted
 * only once those are silent, so a silence must really have been observed. A long time between two
 * reads counts only in part, and a failed read starts over, because the target may have been
 * unavailable to the other clusters too. */
static int read_heartbeats(struct sr_announcer *announcer, const Strongroom__Generation *own,
                           struct sr_heartbeats *ret, struct sr_err *err)
{
    struct sr_heartbeat newest;
    int status = sr_heartbeats_read(announcer->keys, own->store_id, ret, &newest, err);
    uint64_t now_ms = sr_clock_monotonic_ms();
    uint64_t max_ms = 2 * timeout_ms(announcer) / STEPS_PER_TIMEOUT;
    uint64_t elapsed_ms =
        now_ms - announcer->read_ms < max_ms ? now_ms - announcer->read_ms : max_ms;
    announcer->read_ms = now_ms;
    if (status == SR_OK) {
        observe(&announcer->own, sr_heartbeats_of(ret, own->cluster_id), elapsed_ms);
        observe(&announcer->others, sr_heartbeats_except(ret, own->cluster_id), elapsed_ms);
    } else {
        /* This cluster's own silence is kept. It only makes the next heartbeat due, and restarting
         * it would delay that. */
        announcer->others.elapsed_ms = 0;
    }
    pthread_mutex_lock(&summary_mutex);
    announcer->summary.newest = status == SR_OK ? newest : announcer->summary.newest;
    /* A writer keeps its last heartbeat until the next is stored. So if the listing has none of
     * another cluster, there is no silence to wait for. */
    announcer->summary.are_others_silent =
        status == SR_OK &&
        (announcer->others.seen == 0 || announcer->others.elapsed_ms >= timeout_ms(announcer));
    pthread_mutex_unlock(&summary_mutex);
    return status;
}

/* Consolidated backups do not count, because a takeover looks for the last backup only among the
 * others. */
static void describe_backups(const struct sr_announcer *announcer, Strongroom__Heartbeat *body)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_store_catalog(announcer->context->store);
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *chain = catalog->chain[i];
        if (strcmp(chain->target, announcer->config->name) != 0 ||
            chain->kind == SR_ARCHIVE_CONSOLIDATED) {
            continue;
        }
        if (chain->until_revision > body->backed_up_revision) {
            body->backed_up_revision = chain->until_revision;
        }
        if (chain->last_index > body->backed_up_index) {
            body->backed_up_index = chain->last_index;
        }
    }
}

static int write_heartbeat(struct sr_announcer *announcer, const Strongroom__Generation *own,
                           Strongroom__Generation ignored, const struct sr_heartbeats *heartbeats,
                           struct sr_err *err)
{
    /* The first heartbeat does not wait, because a takeover cannot notice this cluster without one.
     * For the others, a quarter of the timeout is more than one step, so not every voter writes in
     * every step, and it leaves time for retries. */
    if (announcer->own.seen != 0 && announcer->own.elapsed_ms < timeout_ms(announcer) / 4) {
        return SR_OK;
    }
    Strongroom__Heartbeat body = STRONGROOM__HEARTBEAT__INIT;
    body.cluster_name = sr_unconst(announcer->context->cluster_name);
    body.member_name = sr_unconst(announcer->context->member_name);
    body.time_ms = sr_clock_wall_ms();
    body.timeout_ms = (uint32_t)timeout_ms(announcer);
    /* These fields inform a takeover that cannot reach this cluster: how far the backups are, which
     * announcement has failed to stop it, and which keys it accepts for one. */
    describe_backups(announcer, &body);
    body.ignored = ignored.number != 0 ? &ignored : NULL;
    sr_policy_cache_refresh(&announcer->policy, announcer->context->store);
    struct sr_takeover_keys keys = sr_takeover_keys_of(&announcer->policy.policy);
    ProtobufCBinaryData values[SR_RECOVERY_KEYS_MAX];
    for (size_t i = 0; i < keys.count; i++) {
        values[i] = (ProtobufCBinaryData){SR_SIGNING_BYTES, keys.list[i]};
    }
    body.takeover_keys = values;
    body.n_takeover_keys = keys.count;
    SR_TRY(sr_heartbeat_write(announcer->keys, own, heartbeats, body, &announcer->is_paused, err));
    /* The next one is timed from now, not from when a step sees this one. The value counts
     * heartbeats, so the next read finds it higher by one. */
    announcer->own = (struct sr_silence){.seen = announcer->own.seen + 1};
    if (announcer->is_paused) {
        log_problem(announcer, "heartbeats are paused",
                    "the target rejects the deletion of old ones");
    }
    return SR_OK;
}

/* ---- The announcement ---- */

static int write_copy(const struct sr_backup_context *context,
                      const struct sr_config_target *config, struct sr_target *target,
                      const Strongroom__Generation *own, enum sr_announcement_copy copy,
                      bool replaces, struct sr_err *err)
{
    struct sr_store *store = context->store;
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    char text[SR_GENERATION_TEXT_BYTES];
    SR_TRY(sr_store_backup_secret(store, &secret, err));
    /* The catalog is read after the secret, so it lists the key that the secret replaced. */
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(store);
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    struct sr_announcement_options options = {
        .generation = *own,
        .lineage = sr_lineage_with(membership->lineage, membership->restored),
        .seed = secret->signing_seed,
        .catalog = catalog,
        .lock_days = config->object_lock_days,
        .copy = copy,
        .replaces = replaces};
    SR_TRY(sr_announcement_write(target, &options, err));
    if (copy == SR_ANNOUNCEMENT_PRIMARY) {
        sr_log(SR_LOG_INFO, "backup", "announced the generation", "target=%s generation=\"%s\"",
               config->name, sr_generation_text(own, text));
    }
    return SR_OK;
}

int sr_announce_if_missing(const struct sr_backup_context *context,
                           const struct sr_config_target *config, struct sr_target *target,
                           struct sr_err *err)
{
    Strongroom__Generation own = sr_backup_generation(context);
    if (own.number <= 1) { /* no takeover has an earlier cluster as its parent */
        return SR_OK;
    }
    int status = sr_announcement_check(target, &own, SR_ANNOUNCEMENT_PRIMARY, err);
    if (status == SR_NOT_FOUND) {
        return write_copy(context, config, target, &own, SR_ANNOUNCEMENT_PRIMARY, false, err);
    }
    return status == SR_CORRUPT
               ? SR_OK
               : status; /* its name shows the cluster, and the announcer repairs it */
}

/* Stores @copy if it is missing or corrupt. */
static int keep_copy(struct sr_announcer *announcer, const Strongroom__Generation *own,
                     enum sr_announcement_copy copy, struct sr_err *err)
{
    char name[SR_TARGET_NAME_MAX];
    int status = sr_announcement_check(announcer->backups, own, copy, err);
    if (status != SR_NOT_FOUND && status != SR_CORRUPT) {
        return status;
    }
    /* A copy that this node has never seen may not have been stored yet. */
    if (status == SR_CORRUPT || announcer->was_announced) {
        sr_target_repair_report(announcer->context, announcer->config,
                                sr_announcement_name(own, copy, name));
    }
    return write_copy(announcer->context, announcer->config, announcer->backups, own, copy,
                      status == SR_CORRUPT, err);
}

/* Keeps the announcement of this cluster's generation intact. The command of a restore or a
 * recovery has announced it at each target that it could reach. This covers the other targets,
 * those that are added later, all other kinds of clusters, and the mirror. @is_listed: all copies
 * are. */
static int announce(struct sr_announcer *announcer, const Strongroom__Generation *own,
                    bool is_listed, struct sr_err *err)
{
    uint64_t now_ms = sr_clock_monotonic_ms();
    int status = SR_OK;
    announcer->was_announced |= is_listed;
    /* Without a catalog, there is no signing key yet. */
    if (sr_store_catalog_epoch(announcer->context->store) == 0 ||
        (is_listed && now_ms < announcer->verification_due_ms)) {
        return SR_OK;
    }
    announcer->verification_due_ms = now_ms + TIMEOUTS_PER_VERIFICATION * timeout_ms(announcer);
    /* A copy that cannot be replaced must not keep the other one from being stored. */
    for (unsigned copy = 0; copy < sr_announcement_copies(own) && !sr_target_is_outage(status);
         copy++) {
        struct sr_err cause = {0};
        if (keep_copy(announcer, own, copy, &cause) != SR_OK) {
            *err = cause;
            status = cause.status;
        }
    }
    /* A lock can prevent the replacement for weeks, and the heartbeats must not stop for that. */
    if (status != SR_OK && status != SR_CLOSED && is_listed) {
        log_problem(announcer, "failed to verify or replace the announcement", err->text);
        return SR_OK;
    }
    return status;
}

/* ---- A step ---- */

/* Nothing is written before the region of the target is known to be allowed. The probes only read,
 * and are repeated until both succeed. Their errors are dropped, because the backup jobs report a
 * failing target. */
static bool may_write(struct sr_announcer *announcer)
{
    const struct sr_backup_env *env = &announcer->context->env;
    struct sr_err ignored = {0};
    if (env->rank(env->arg) == SR_RANK_NONE) {
        return false;
    }
    announcer->is_probed =
        announcer->is_probed || (sr_target_probe(announcer->backups, false, &ignored) == SR_OK &&
                                 sr_target_probe(announcer->keys, false, &ignored) == SR_OK);
    return announcer->is_probed;
}

static int run_step(struct sr_announcer *announcer, struct sr_err *err)
{
    Strongroom__Generation own = sr_backup_generation(announcer->context);
    uint64_t began_ms = sr_clock_boot_ms();
    struct sr_heartbeats heartbeats;
    struct sr_fence_result fence;
    SR_TRY(sr_fence_check(announcer->context, announcer->config, announcer->backups, &fence, err));
    /* A leader waits for this after a start or a pause. The time is that of the start of the check,
     * because a check that a pause has interrupted shows nothing about takeovers during the
     * pause. */
    atomic_store(&announcer->checked_ms, began_ms);
    int status = read_heartbeats(announcer, &own, &heartbeats, err);
    if (!may_write(announcer)) {
        return status;
    }
    /* An announcement does not wait for the location of the heartbeats, which may be another. */
    struct sr_err heartbeats_err = *err;
    SR_TRY(announce(announcer, &own, fence.is_announced, err));
    /* A heartbeat cannot be stored without the listing, which shows the old ones to delete. */
    if (status != SR_OK) {
        *err = heartbeats_err;
        return status;
    }
    return write_heartbeat(announcer, &own, fence.ignored, &heartbeats, err);
}

static bool is_rehearsal(struct sr_store *store)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    return membership->rehearsal != NULL;
}

void sr_announcer_step(struct sr_announcer *announcer)
{
    const struct sr_backup_context *context = announcer->context;
    struct sr_err err = {0};
    uint64_t now_ms = sr_clock_monotonic_ms();
    bool is_awaited = atomic_load(&announcer->checked_ms) < atomic_load(&announcer->wanted_ms);
    /* A rehearsal is an exercise. No generation supersedes it, and it writes nothing. It counts as
     * checked, or its leader would wait for that. */
    if (is_rehearsal(context->store)) {
        atomic_store(&announcer->checked_ms, sr_clock_boot_ms());
        return;
    }
    /* A step is due as soon as the node can write. Until its first heartbeat, a takeover would not
     * notice that this cluster serves. */
    bool is_ready = context->env.rank(context->env.arg) != SR_RANK_NONE &&
                    sr_store_catalog_epoch(context->store) != 0 &&
                    sr_backup_is_current(context->store, context->cluster_id);
    pthread_mutex_lock(&summary_mutex);
    announcer->due_ms = is_ready && !announcer->was_ready ? now_ms : announcer->due_ms;
    announcer->was_ready = is_ready;
    pthread_mutex_unlock(&summary_mutex);
    /* Until a node has applied the promotion that created its cluster, its state describes the
     * predecessor. It would find its own cluster's announcement to be higher. */
    if ((now_ms < announcer->due_ms && !is_awaited) ||
        !sr_backup_is_current(context->store, context->cluster_id)) {
        return;
    }
    pthread_mutex_lock(&summary_mutex);
    announcer->due_ms = now_ms + timeout_ms(announcer) / STEPS_PER_TIMEOUT;
    pthread_mutex_unlock(&summary_mutex);
    int status = run_step(announcer, &err);
    /* SR_CLOSED is not logged, because it only means that the announcer was canceled. */
    if (status == SR_EXISTS) {
        log_problem(announcer, "found a higher generation at the target", err.text);
    } else if (status != SR_OK && status != SR_CLOSED) {
        log_problem(announcer, "failed to read the announcements or store a heartbeat; retrying",
                    err.text);
    }
    /* An idle cluster has no backup due that would fail, so this must show an outage. It is
     * reported only after about a timeout of consecutive failures, and only by a node that may
     * write. */
    bool has_failed = status != SR_OK && context->env.rank(context->env.arg) != SR_RANK_NONE;
    announcer->failures = has_failed ? announcer->failures + 1 : 0;
    pthread_mutex_lock(&summary_mutex);
    (void)snprintf(announcer->summary.failure, sizeof(announcer->summary.failure), "%s",
                   announcer->failures > STEPS_PER_TIMEOUT ? err.text : "");
    pthread_mutex_unlock(&summary_mutex);
}
