/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the key rotation thread, and contains the logic shared by all kinds of keys.
 */
#include "node/encryption/rotation.h"

#include <string.h>

#include "base/backoff.h"
#include "base/check.h"
#include "node/encryption/internal.h"
#include "storage/state/state.h"

#define ROUND_MS  250
#define SECOND_MS UINT64_C(1000)
#define MINUTE_MS (60 * SECOND_MS)
/* The pause after a failure doubles up to one of these, depending on the cost of an attempt. */
#define CHEAP_PAUSE_MS_MAX (30 * SECOND_MS)
#define PAUSE_MS_MAX       (60 * MINUTE_MS)

/* These survive the in-process restart, which would otherwise repeat endlessly. The cause of a
 * failure may be brief, such as a full disk, so the first pause is short. It grows quickly, because
 * each attempt is a restart. */
static struct sr_err install_failure;
static uint64_t install_pause_ms;

int sr_rotation_check_membership(const struct sr_rotation *rotation, struct sr_err *err)
{
    return sr_store_membership_epoch(rotation->options.store) > 0
               ? SR_OK
               : sr_err_set(err, SR_REJECTED, "%s", sr_api_error_text(SR_API_MEMBERSHIP_UNKNOWN));
}

int sr_rotation_outcome(enum sr_api_error error, struct sr_err *err)
{
    return error == SR_API_NONE ? SR_OK : sr_err_set(err, SR_AGAIN, "%s", sr_api_error_text(error));
}

/* Records what blocks the rotation of @kind, and logs it once. */
static void set_blocker(struct sr_rotation *rotation, enum sr_key_kind kind, int status,
                        const struct sr_err *err)
{
    pthread_mutex_lock(&rotation->mutex);
    bool is_new = status != SR_OK && strcmp(rotation->blockers[kind].text, err->text) != 0;
    rotation->blockers[kind] = status == SR_OK ? (struct sr_err){0} : *err;
    pthread_mutex_unlock(&rotation->mutex);
    if (is_new && !atomic_load(&rotation->worker.is_stopping)) {
        sr_log(status == SR_AGAIN ? SR_LOG_INFO : SR_LOG_WARN, "encryption", "key rotation blocked",
               "kind=%s reason=\"%s\"", sr_key_kind_name(kind), err->text);
    }
}

/* Waits briefly for the membership of a cluster that has just been created. */
static void await_membership(struct sr_rotation *rotation)
{
    while (!atomic_load(&rotation->worker.is_stopping) &&
           sr_store_membership_epoch(rotation->options.store) == 0 &&
           sr_clock_monotonic_ms() - rotation->started_ms < 3 * SECOND_MS) {
        (void)sr_clock_sleep(ROUND_MS, &rotation->worker.is_stopping);
    }
}

int sr_rotation_rotate(struct sr_rotation *rotation, enum sr_key_kind kind, const char *actor,
                       struct sr_err *err)
{
    sr_check(kind <= SR_BACKUP_SECRET_KEY);
    pthread_mutex_lock(&rotation->rotate_mutex);
    await_membership(rotation);
    int status = atomic_load(&rotation->worker.is_stopping)
                     ? sr_rotation_outcome(SR_API_STOPPED, err)
                 : kind == SR_MASTER_KEY ? sr_master_key_rewrap(rotation, actor, err)
                 : kind == SR_DATA_KEY   ? sr_data_key_rotate(rotation, actor, err)
                                         : sr_backup_secret_rotate(rotation, actor, err);
    pthread_mutex_unlock(&rotation->rotate_mutex);
    SR_TRY(status);
    set_blocker(rotation, kind, status, err);
    return SR_OK;
}

/* ---- The thread ---- */

static int rotate_if_due(struct sr_rotation *rotation, enum sr_key_kind kind, struct sr_err *err)
{
    return sr_rotation_is_due(rotation, kind)
               ? sr_rotation_rotate(rotation, kind, rotation->config->name, err)
               : SR_OK;
}

static int maintain_data_key(struct sr_rotation *rotation, struct sr_err *err)
{
    struct sr_keyring_metadata info;
    sr_keyring_metadata(rotation->options.dir->keyring, &info);
    return info.count > 1 ? sr_data_key_step(rotation, err)
                          : rotate_if_due(rotation, SR_DATA_KEY, err);
}

static int maintain_backup_secret(struct sr_rotation *rotation, struct sr_err *err)
{
    struct sr_consensus_info info;
    sr_consensus_info(rotation->options.consensus, &info);
    if (!info.is_leader || sr_rotation_check_membership(rotation, err) != SR_OK) {
        return SR_OK;
    }
    SR_TRY(sr_backup_secret_backfill_time(rotation, err));
    return rotate_if_due(rotation, SR_BACKUP_SECRET_KEY, err);
}

/* A periodic task for one kind of key. */
struct task {
    int (*run)(struct sr_rotation *rotation, struct sr_err *err);
    uint64_t interval_ms;
    uint64_t pause_ms;
    uint64_t done_ms;
};

/* Returns the longest pause after a failure with @status that has wasted no copy of the state. */
static uint64_t pause_ms_max(const struct sr_config *config, enum sr_key_kind kind, int status)
{
    /* The operator has accepted calls of the master key source at this interval. */
    uint64_t check_ms = config->encryption.master_key_check_interval_ms;
    /* A master key can be overdue for months, and each call of a key service may be billed. */
    bool awaits_new_key =
        kind == SR_MASTER_KEY && status == SR_NOT_FOUND && config->master_key_command != NULL;
    uint64_t max_ms = awaits_new_key ? PAUSE_MS_MAX : CHEAP_PAUSE_MS_MAX;
    return check_ms > 0 && check_ms < max_ms ? check_ms : max_ms;
}

static void run_task(struct sr_rotation *rotation, enum sr_key_kind kind, struct task *task)
{
    struct sr_err err = {0};
    pthread_mutex_lock(&rotation->mutex);
    if (rotation->blockers[kind].text[0] == 0) {
        task->pause_ms = task->interval_ms; /* also after a requested rotation */
    }
    pthread_mutex_unlock(&rotation->mutex);
    if (sr_clock_monotonic_ms() - task->done_ms < task->pause_ms) {
        return;
    }
    const struct sr_reencrypt *reencrypt = &rotation->reencrypt;
    bool had_copy = kind == SR_DATA_KEY && reencrypt->copy != NULL;
    uint64_t started_copies = reencrypt->started_copies;
    int status = task->run(rotation, &err);
    set_blocker(rotation, kind, status, &err);
    bool was_expensive = had_copy || reencrypt->started_copies != started_copies;
    uint64_t max_ms = was_expensive ? PAUSE_MS_MAX : pause_ms_max(rotation->config, kind, status);
    task->pause_ms =
        status == SR_AGAIN ? task->interval_ms : sr_backoff_ms(task->pause_ms, SECOND_MS, max_ms);
    task->done_ms = sr_clock_monotonic_ms();
}

/* Returns the time of the next check. It is later if the request could not be ended. */
static uint64_t serve_rewrap_request(struct sr_rotation *rotation)
{
    struct sr_err err = {0};
    int status = sr_master_key_serve_request(rotation, &err);
    if (status == SR_OK) {
        set_blocker(rotation, SR_MASTER_KEY, status, &err);
    } else if (status != SR_NOT_FOUND) {
        sr_log(SR_LOG_WARN, "encryption", "requested rewrap failed", "reason=\"%s\"", err.text);
    }
    bool is_pending = status != SR_OK && status != SR_NOT_FOUND && status != SR_REJECTED;
    return is_pending ? sr_clock_monotonic_ms() + MINUTE_MS : 0;
}

static void save_uses(struct sr_rotation *rotation)
{
    pthread_mutex_lock(&rotation->rotate_mutex);
    sr_uses_save(rotation);
    pthread_mutex_unlock(&rotation->rotate_mutex);
}

static void *rotation_main(void *arg)
{
    struct sr_rotation *rotation = arg;
    struct task tasks[] = {
        [SR_MASTER_KEY] = {.run = sr_master_key_maintain, .interval_ms = SECOND_MS},
        [SR_DATA_KEY] = {.run = maintain_data_key,
                         .pause_ms = install_pause_ms,
                         .done_ms = rotation->started_ms},
        [SR_BACKUP_SECRET_KEY] = {.run = maintain_backup_secret, .interval_ms = SECOND_MS}};
    uint64_t saved_ms = rotation->started_ms;
    uint64_t request_due_ms = 0;
    struct sr_err err;
    (void)sr_reencrypt_discard(&rotation->reencrypt, &err); /* the next step will report an error */
    while (!rotation->is_reencrypted && sr_worker_sleep(&rotation->worker, ROUND_MS)) {
        sr_rotation_release_lock(rotation);
        if (sr_clock_monotonic_ms() >= request_due_ms) {
            request_due_ms = serve_rewrap_request(rotation);
        }
        bool is_defragmenting = sr_defragment_step(rotation);
        for (enum sr_key_kind kind = SR_MASTER_KEY;
             kind <= SR_BACKUP_SECRET_KEY && !rotation->is_reencrypted; kind++) {
            if (kind != SR_DATA_KEY || !is_defragmenting) {
                run_task(rotation, kind, &tasks[kind]);
            }
        }
        if (sr_clock_monotonic_ms() - saved_ms > MINUTE_MS) {
            saved_ms = sr_clock_monotonic_ms();
            save_uses(rotation);
        }
    }
    if (rotation->is_reencrypted) {
        rotation->options.on_reencrypted(rotation->options.arg);
    }
    while (rotation->is_reencrypted && sr_reencrypt_catch_up(&rotation->reencrypt, &err) == SR_OK) {
        (void)sr_worker_sleep(&rotation->worker, ROUND_MS); /* while clients drain */
    }
    return NULL;
}

struct sr_rotation *sr_rotation_start(const struct sr_rotation_options *options,
                                      const struct sr_config *config)
{
    struct sr_rotation *rotation = sr_zalloc(sizeof(*rotation));
    sr_worker_init(&rotation->worker);
    rotation->options = *options;
    rotation->started_ms = sr_clock_monotonic_ms();
    rotation->truncate_index = sr_raftlog_last_retired_key_index(options->log);
    rotation->reencrypt = (struct sr_reencrypt){.dir = options->dir,
                                                .store = options->store,
                                                .log = options->log,
                                                .consensus = options->consensus,
                                                .stop = &rotation->worker.is_stopping};
    pthread_mutex_init(&rotation->rotate_mutex, NULL);
    pthread_mutex_init(&rotation->mutex, NULL);
    sr_rotation_configure(rotation, config);
    rotation->blockers[SR_DATA_KEY] = install_failure;
    install_failure = (struct sr_err){0};
    sr_uses_load(rotation);
    sr_worker_start(&rotation->worker, "sr-rotation", rotation_main, rotation);
    return rotation;
}

void sr_rotation_set_serving(struct sr_rotation *rotation)
{
    rotation->serving_since_ms = sr_clock_monotonic_ms();
}

void sr_rotation_stop(struct sr_rotation *rotation)
{
    if (rotation != NULL) {
        sr_worker_stop(&rotation->worker);
        pthread_mutex_lock(&rotation->rotate_mutex); /* a requested rotation may still run */
        pthread_mutex_unlock(&rotation->rotate_mutex);
    }
}

void sr_rotation_free(struct sr_rotation *rotation, bool is_healthy)
{
    struct sr_err err;
    if (rotation == NULL) {
        return;
    }
    if (is_healthy) {
        save_uses(rotation);
    }
    if (is_healthy && rotation->is_reencrypted) {
        if (sr_reencrypt_install(&rotation->reencrypt, &err) == SR_OK) {
            sr_log(SR_LOG_INFO, "encryption", "re-encrypted state installed", "");
            install_pause_ms = 0;
        } else {
            sr_log(SR_LOG_ERROR, "encryption", "failed to install the re-encrypted state",
                   "reason=\"%s\"", err.text);
            install_failure = err;
            uint64_t longer_ms = 4 * install_pause_ms + 10 * SECOND_MS;
            install_pause_ms = longer_ms < PAUSE_MS_MAX ? longer_ms : PAUSE_MS_MAX;
        }
    }
    sr_store_close(rotation->reencrypt.copy);
    sr_worker_close(&rotation->worker);
    pthread_mutex_destroy(&rotation->rotate_mutex);
    pthread_mutex_destroy(&rotation->mutex);
    sr_free(rotation);
}
