/* SPDX-License-Identifier: Apache-2.0
 *
 * One thread checks the data directory each second. Another runs the checks of --check on the
 * configuration file each minute: it reads other file systems, which must not delay the first. A
 * third tests the master key source, which may take 30 s.
 */
#include "node/daemon/restart_check.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/worker.h"
#include "node/daemon/preflight.h"

#define DATA_INTERVAL_MS   UINT64_C(1000)
#define CONFIG_INTERVAL_MS UINT64_C(60000)
#define KEY_DELAY_MS       UINT64_C(10000) /* soon, to find a source that works only once */
#define STOP_TIMEOUT_MS    3000

enum { DATA, CONFIG, MASTER_KEY, TASK_COUNT };

struct task {
    struct sr_restart_check *check;
    const char *name;
    uint64_t delay_ms; /* before the first run */
    uint64_t interval_ms;
    /* Returns false to stop the task. @finding has SR_OK if the check passed. */
    bool (*run)(struct sr_restart_check *check, struct sr_err *finding);
    struct sr_worker worker;
    bool has_finding; /* under the mutex */
};

struct sr_restart_check {
    struct sr_restart_check_options options;
    struct task tasks[TASK_COUNT];
    bool had_lost_lock;        /* at the previous check of the data */
    uint64_t key_checked_ms;   /* monotonic; 0: never */
    struct sr_err key_finding; /* at that time */
    pthread_mutex_t mutex;
    atomic_bool is_stopping; /* set under the mutex */
};

static int verify_files(const struct sr_restart_check_options *options, struct sr_err *err)
{
    SR_TRY(sr_raftlog_verify(options->log, err));
    SR_TRY(sr_store_verify_file(options->store, err));
    return sr_datadir_verify(options->dir, options->config, err);
}

static bool check_data(struct sr_restart_check *check, struct sr_err *finding)
{
    const struct sr_restart_check_options *options = &check->options;
    struct sr_err err = {0};
    int status = verify_files(options, &err);
    /* A lost lock may be the first sign that the directory is being deleted. */
    bool has_lost_lock = status == SR_REJECTED;
    if (status == SR_CORRUPT || (has_lost_lock && check->had_lost_lock)) {
        sr_err_prefix(&err, "data_dir changed while the node was running");
        options->on_failure(options->arg, &err);
        return false;
    }
    check->had_lost_lock = has_lost_lock;
    if (status != SR_OK && status != SR_NO_SPACE && status != SR_LIMIT) { /* not a shortage */
        *finding = err;
    }
    return true;
}

static bool check_config(struct sr_restart_check *check, struct sr_err *finding)
{
    struct sr_config *config = NULL;
    if (sr_config_load(check->options.config_path, &config, finding) == SR_OK) {
        (void)sr_preflight(config, SR_PREFLIGHT_FILES, finding);
    }
    sr_config_free(config);
    return true;
}

/* A call to a key service may be billed and audited, so a command runs less often than a file is
 * read. After a failure it runs in every round, so that the finding ends with the outage. A systemd
 * credential cannot change while the process runs. */
static bool check_master_key(struct sr_restart_check *check, struct sr_err *finding)
{
    struct sr_config *config = NULL;
    uint64_t now_ms = sr_clock_monotonic_ms();
    if (sr_config_load(check->options.config_path, &config, &(struct sr_err){0}) != SR_OK) {
        *finding = check->key_finding; /* check_config reports the file */
        return true;
    }
    bool is_command = config->master_key_command != NULL;
    uint64_t interval_ms = is_command ? config->encryption.master_key_check_interval_ms : 0;
    if (config->master_key_credential != NULL || (is_command && interval_ms == 0)) {
        check->key_finding = (struct sr_err){0};
    } else if (check->key_checked_ms == 0 || check->key_finding.status != SR_OK ||
               now_ms - check->key_checked_ms >= interval_ms) {
        check->key_checked_ms = now_ms;
        check->key_finding = (struct sr_err){0};
        (void)sr_preflight_master_key(config, &check->is_stopping, &check->key_finding);
    }
    sr_config_free(config);
    *finding = check->key_finding;
    return !check->is_stopping;
}

static void report(struct task *task, const struct sr_err *finding)
{
    struct sr_restart_check *check = task->check;
    bool has_finding = finding->status != SR_OK;
    pthread_mutex_lock(&check->mutex);
    if (check->is_stopping) { /* the owner of is_failing may be gone */
        pthread_mutex_unlock(&check->mutex);
        return;
    }
    bool is_change = has_finding != task->has_finding;
    task->has_finding = has_finding;
    *check->options.is_failing = check->tasks[DATA].has_finding ||
                                 check->tasks[CONFIG].has_finding ||
                                 check->tasks[MASTER_KEY].has_finding;
    pthread_mutex_unlock(&check->mutex);
    if (is_change && has_finding) {
        sr_log(SR_LOG_WARN, "node", "the next restart may fail",
               "reason=\"%s\" hint=\"correct this before the node stops, and confirm with "
               "strongroomd --check\"",
               finding->text);
    } else if (is_change) {
        sr_log(SR_LOG_INFO, "node", "a restart check passes again", "check=%s", task->name);
    }
}

static void *run_task(void *arg)
{
    struct task *task = arg;
    for (uint64_t ms = task->delay_ms; sr_worker_sleep(&task->worker, ms); ms = task->interval_ms) {
        struct sr_err finding = {0};
        if (!task->run(task->check, &finding)) {
            break;
        }
        report(task, &finding);
    }
    return NULL;
}

struct sr_restart_check *sr_restart_check_start(const struct sr_restart_check_options *options)
{
    struct sr_restart_check *check = sr_zalloc(sizeof(*check));
    uint64_t scrub_ms = options->config->storage.scrub_interval_ms;
    uint64_t config_ms = scrub_ms < CONFIG_INTERVAL_MS ? scrub_ms : CONFIG_INTERVAL_MS;
    check->options = *options;
    check->tasks[DATA] = (struct task){.name = "sr-check-data",
                                       .delay_ms = DATA_INTERVAL_MS,
                                       .interval_ms = DATA_INTERVAL_MS,
                                       .run = check_data};
    check->tasks[CONFIG] = (struct task){.name = "sr-check-config",
                                         .delay_ms = config_ms,
                                         .interval_ms = config_ms,
                                         .run = check_config};
    check->tasks[MASTER_KEY] =
        (struct task){.name = "sr-check-key",
                      .delay_ms = config_ms < KEY_DELAY_MS ? config_ms : KEY_DELAY_MS,
                      .interval_ms = config_ms,
                      .run = check_master_key};
    sr_check(pthread_mutex_init(&check->mutex, NULL) == 0);
    for (size_t i = 0; i < TASK_COUNT; i++) {
        check->tasks[i].check = check;
        sr_worker_init(&check->tasks[i].worker);
        sr_worker_start(&check->tasks[i].worker, check->tasks[i].name, run_task, &check->tasks[i]);
    }
    return check;
}

/* False: a thread is blocked, and was detached. Only the check of the data uses the node. */
static bool join_tasks(struct sr_restart_check *check)
{
    bool are_joined = true;
    for (size_t i = 0; i < TASK_COUNT; i++) {
        sr_worker_cancel(&check->tasks[i].worker);
    }
    sr_worker_stop(&check->tasks[DATA].worker);
    uint64_t until_ms = sr_clock_monotonic_ms() + STOP_TIMEOUT_MS;
    for (size_t i = DATA + 1; i < TASK_COUNT; i++) {
        uint64_t now_ms = sr_clock_monotonic_ms();
        unsigned left_ms = now_ms < until_ms ? (unsigned)(until_ms - now_ms) : 0;
        if (!sr_worker_stop_within(&check->tasks[i].worker, left_ms)) {
            sr_log(SR_LOG_WARN, "node", "a restart check is blocked",
                   "check=%s hint=\"check the file systems of the configuration, keys, and "
                   "certificates\"",
                   check->tasks[i].name);
            are_joined = false;
        }
    }
    return are_joined;
}

void sr_restart_check_stop(struct sr_restart_check *check)
{
    if (check == NULL) {
        return;
    }
    pthread_mutex_lock(&check->mutex);
    check->is_stopping = true;
    pthread_mutex_unlock(&check->mutex);
    if (!join_tasks(check)) {
        return; /* a thread still uses @check */
    }
    for (size_t i = 0; i < TASK_COUNT; i++) {
        sr_worker_close(&check->tasks[i].worker);
    }
    pthread_mutex_destroy(&check->mutex);
    sr_free(check);
}
