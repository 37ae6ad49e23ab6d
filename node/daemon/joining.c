/* SPDX-License-Identifier: Apache-2.0
 *
 * Repeats join requests until the node is admitted, or should give up. That depends on what else it
 * could do:
 *
 *   empty or corrupt            nothing, so it waits until the members reject it
 *   removed                     exit for good, so it waits until the first rejection
 *   a wrong key                 exit. The key is more likely to be wrong than the keyring, so it
 *                               waits only while a member holds out a repair
 *   anything else               run on under its old ID, so it waits only briefly
 */
#include "node/daemon/joining.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/log.h"
#include "node/cluster/repair/files.h"
#include "node/daemon/waiting.h"
#include "node/datadir/destination.h"
#include "node/datadir/lock.h"
#include "node/datadir/repair/peers.h"
#include "proto/file_names.h"
#include "proto/member.h"

#define PAUSE_MS 1000
/* One round of rejections is not final, because lagging members may not know a new slot yet. */
#define REJECTIONS_MAX 6
#define BRIEF_WAIT_MS  10000
#define NEXT_STOP_MS   60000 /* after a brief wait without success */

enum wait_limit { UNTIL_REJECTED, UNTIL_FIRST_REJECTION, WHILE_DEFERRED, BRIEFLY };

struct request {
    const struct sr_config *config;
    const atomic_bool *stop;
    Strongroom__Repair__Cause cause;
    enum wait_limit limit;
};

static void report_wait(const struct request *request, struct sr_waiting *waiting,
                        const struct sr_err *reason)
{
    char text[SR_WAITING_STATUS_BYTES];
    bool is_new = request->cause == STRONGROOM__REPAIR__CAUSE__UNKNOWN;
    if (is_new) {
        (void)snprintf(text, sizeof(text), "waiting to join the cluster: %s", reason->text);
    } else {
        (void)snprintf(text, sizeof(text),
                       "waiting for a repair (%s): %s: see docs/operations/repair.md",
                       sr_repair_cause_name(request->cause), reason->text);
    }
    if (sr_waiting_set_status(waiting, text)) {
        sr_log(SR_LOG_WARN, is_new ? "join" : "repair",
               is_new ? "failed to join the cluster; retrying" : "waiting for a repair",
               "reason=\"%s\"", reason->text);
    }
}

static int repeat_attempts(const struct request *request, struct sr_waiting *waiting,
                           struct sr_err *err)
{
    uint64_t started_ms = sr_clock_monotonic_ms();
    unsigned rejections = 0;
    do {
        struct sr_err reason = {0};
        enum sr_join_outcome outcome = SR_JOIN_UNREACHABLE;
        SR_TRY(sr_waiting_join(waiting, &outcome, &reason, err));
        if (outcome == SR_JOIN_ADMITTED) {
            return SR_OK;
        }
        rejections = outcome == SR_JOIN_REJECTED ? rejections + 1 : 0;
        if (rejections == (request->limit == UNTIL_FIRST_REJECTION ? 1 : REJECTIONS_MAX) ||
            (request->limit == WHILE_DEFERRED && outcome != SR_JOIN_DEFERRED) ||
            (request->limit == BRIEFLY && sr_clock_monotonic_ms() - started_ms >= BRIEF_WAIT_MS)) {
            return sr_err_set(err, SR_REJECTED, "%s", reason.text);
        }
        report_wait(request, waiting, &reason);
    } while (sr_clock_sleep(PAUSE_MS, request->stop));
    return sr_err_set(err, SR_CLOSED, "the node was stopped");
}

static int wait_for_admission(const struct request *request, struct sr_err *err)
{
    const char *dir = request->config->data_dir;
    SR_AUTO(sr_fd_close) int lock_fd = -1;
    SR_AUTO(sr_waiting_close) struct sr_waiting waiting = SR_WAITING_INIT("joining the cluster");
    SR_TRY(sr_destination_check_not_restoring(dir, err));
    if (mkdir(dir, 0700) != 0 && errno != EEXIST) {
        return sr_err_errno(err, SR_IO, errno, "create directory %s", dir);
    }
    SR_TRY(sr_datadir_lock(dir, &lock_fd, err));
    SR_TRY(sr_waiting_open(&waiting, request->config, lock_fd, request->cause, request->stop, err));
    return repeat_attempts(request, &waiting, err);
}

/* The results are those of sr_repair_after_failure. @reason states what is wrong with the node. */
static int request_repair(const struct request *request, const char *reason, struct sr_err *err)
{
    sr_log(SR_LOG_WARN, "repair", "requesting a repair", "cause=%s reason=\"%s\"",
           sr_repair_cause_name(request->cause), reason);
    int status = wait_for_admission(request, err);
    if (status != SR_REJECTED) {
        return status;
    }
    /* The node was admitted, but its disk was too full for the switch. */
    if (sr_file_exists(request->config->data_dir, SR_FILE_REPAIR_REPLY)) {
        return sr_repair_resume_switch(request->config->data_dir, err);
    }
    sr_log(SR_LOG_WARN, "repair", "this node was not repaired", "reason=\"%s\"", err->text);
    return SR_REJECTED;
}

int sr_join(struct sr_config *config, struct sr_repair_memory *memory, const atomic_bool *stop,
            struct sr_err *err)
{
    struct request request = {.config = config, .stop = stop, .limit = UNTIL_REJECTED};
    SR_TRY(sr_repair_resume_switch(config->data_dir, err));
    /* If the others need this node's vote, it runs with its old data, and its repair task retries
     * later. */
    if (sr_file_exists(config->data_dir, SR_FILE_REPAIR_REQUEST)) {
        int status =
            sr_repair_after_stop(config, memory, STRONGROOM__REPAIR__CAUSE__REQUESTED, stop, err);
        SR_TRY(status == SR_REJECTED ? SR_OK : status);
    }
    int status = sr_join_load(config, err);
    if (status != SR_AGAIN) {
        return status;
    }
    SR_TRY_PREFIX(wait_for_admission(&request, err), err, "join");
    return sr_join_load(config, err);
}

/* SR_KEY can also mean that a key service has failed once, which must not cost the node its data.
 */
static bool is_keyring_undecryptable(const struct sr_config *config)
{
    struct sr_err err = {0};
    struct sr_master_key_source source = sr_config_master_key(config);
    SR_AUTO_PTR(sr_master_keys_free) struct sr_master_keys *keys = NULL;
    SR_AUTO_PTR(sr_keyring_close) struct sr_keyring *keyring = NULL;
    uint64_t cluster_id = 0;
    uint64_t member_id = 0;
    return sr_datadir_identity(config->data_dir, &cluster_id, &member_id, &err) == SR_OK &&
           sr_master_keys_load(&source, NULL, &keys, &err) == SR_OK &&
           sr_keyring_unlock(SR_PATH(config->data_dir, SR_FILE_KEYRING), keys, cluster_id,
                             member_id, &keyring, &err) == SR_KEY;
}

bool sr_repair_may_help(const struct sr_config *config, const struct sr_repair_memory *memory,
                        const struct sr_err *failure)
{
    if (failure->status == SR_OK ||
        (!memory->is_repairable && !sr_repair_is_expected(config->data_dir))) {
        return false;
    }
    switch (failure->status) {
    case SR_CORRUPT:
    case SR_REMOVED: /* it may have been an earlier repair that removed this directory's ID */
        return true;
    case SR_KEY: /* only the others can distinguish a corrupt keyring from a wrong master key */
        return is_keyring_undecryptable(config);
    case SR_IO: /* files that are deleted under a running node can cause this before a check fails
                 */
        return !sr_repair_has_database(config->data_dir);
    default:
        return false;
    }
}

int sr_repair_after_failure(const struct sr_config *config, const struct sr_repair_memory *memory,
                            const struct sr_err *failure, const atomic_bool *stop,
                            struct sr_err *err)
{
    bool is_removed = failure->status == SR_REMOVED;
    /* A database that has replaced the open one is a copy, so destroying it does not wipe the
     * member's. */
    bool is_copy = is_removed || memory->has_lost_database;
    struct request request = {.config = config,
                              .stop = stop,
                              .cause = is_copy ? STRONGROOM__REPAIR__CAUSE__OUTDATED
                                               : STRONGROOM__REPAIR__CAUSE__CORRUPT,
                              .limit = is_removed                  ? UNTIL_FIRST_REJECTION
                                       : failure->status == SR_KEY ? WHILE_DEFERRED
                                                                   : UNTIL_REJECTED};
    int status = request_repair(&request, failure->text, err);
    /* If a repair was unlikely anyway, the original failure is the one to report. */
    return status != SR_OK && status != SR_CLOSED && request.limit != UNTIL_REJECTED ? SR_REJECTED
                                                                                     : status;
}

int sr_repair_after_stop(const struct sr_config *config, struct sr_repair_memory *memory,
                         Strongroom__Repair__Cause cause, const atomic_bool *stop,
                         struct sr_err *err)
{
    struct request request = {.config = config, .stop = stop, .cause = cause, .limit = BRIEFLY};
    const char *reason = "strongroom node rebuild has requested it";
    if (cause == STRONGROOM__REPAIR__CAUSE__DIVERGED) {
        reason = "this node is quarantined";
    } else if (cause == STRONGROOM__REPAIR__CAUSE__OUTDATED) {
        reason = "no member recognizes this data directory";
    }
    int status = request_repair(&request, reason, err);
    memory->next_attempt_ms = status == SR_OK ? 0 : sr_clock_monotonic_ms() + NEXT_STOP_MS;
    return status;
}

void sr_repair_note_exit(const struct sr_config *config, const struct sr_err *failure)
{
    if (failure->status == SR_REMOVED || failure->status == SR_SUPERSEDED) {
        (void)unlink(SR_PATH(config->data_dir, SR_FILE_REPAIR_PEERS));
    }
}
