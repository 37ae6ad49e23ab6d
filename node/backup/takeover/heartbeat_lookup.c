/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the newest heartbeat at each backup target before a bootstrap. A heartbeat is a small
 * object that a running cluster keeps storing, so it shows that a target is already in use.
 *
 * An unreachable target must not delay the probes of the peers, or the other targets. So each is
 * read on a thread of its own, and those that miss a common deadline are canceled.
 */
#include "node/backup/takeover/heartbeat_lookup.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"

/* This only limits how late a finished reader is noticed. */
#define POLL_MS 5

struct reader {
    struct sr_target *target; /* NULL: it could not be opened */
    struct sr_heartbeat_result *result;
    pthread_t thread;
    /* The caller polls this, because pthread_join cannot give up at the deadline. */
    atomic_bool is_done;
};

struct sr_target_config sr_heartbeat_location(const struct sr_config_target *target)
{
    /* Old heartbeats must be deleted, so they are stored with the subject keys, where nothing is
     * locked. */
    return sr_target_config_for_url(target->settings, target->subject_keys_url != NULL
                                                          ? target->subject_keys_url
                                                          : target->settings.url);
}

static void *read_heartbeat(void *arg)
{
    struct reader *reader = arg;
    struct sr_heartbeat_result *result = reader->result;
    struct sr_heartbeats heartbeats;
    /* The store ID 0 selects all stores. A node that has not bootstrapped has none of its own. */
    int status =
        sr_heartbeats_read(reader->target, 0, &heartbeats, &result->heartbeat, &result->err);
    if (status == SR_OK) {
        /* The caller takes the outcome from err.status, which a failed attempt before the
         * successful one may have set. */
        result->err = (struct sr_err){0};
    } else if (status == SR_CLOSED) {
        /* Only the cancellation at the deadline causes this status. The operator sees the text in a
         * warning, so it names the real cause. */
        (void)sr_err_set(&result->err, SR_TIMEOUT, "%s: timed out",
                         sr_target_title(reader->target));
    }
    reader->is_done = true;
    return NULL;
}

void sr_heartbeat_lookup(const struct sr_config_backup *config, unsigned timeout_ms,
                         struct sr_heartbeat_lookup *ret)
{
    struct reader readers[SR_BACKUP_TARGETS_MAX] = {0};
    uint64_t deadline_ns = sr_clock_monotonic_ns() + timeout_ms * UINT64_C(1000000);
    unsigned count = config != NULL ? config->targets_count : 0;
    *ret = (struct sr_heartbeat_lookup){.count = count};
    for (unsigned i = 0; i < count; i++) {
        struct sr_target_config location = sr_heartbeat_location(&config->targets[i]);
        readers[i].result = &ret->results[i];
        ret->results[i].target = config->targets[i].name;
        /* A target that cannot be opened gets no thread. Its result keeps the error, so that the
         * caller does not take it for unused. */
        if (sr_target_open(&location, &readers[i].target, &ret->results[i].err) == SR_OK) {
            sr_check(sr_thread_start(&readers[i].thread, "sr-heartbeat", read_heartbeat,
                                     &readers[i]) == 0);
        }
    }
    for (unsigned i = 0; i < count; i++) {
        if (readers[i].target == NULL) {
            continue;
        }
        while (!readers[i].is_done && sr_clock_monotonic_ns() < deadline_ns) {
            (void)sr_clock_sleep(POLL_MS, NULL);
        }
        /* This ends a blocked request, so that the join cannot hang. It does not affect a finished
         * one. A late thread cannot be left running, because it writes to this stack frame and to
         * @ret. */
        sr_target_cancel(readers[i].target);
        pthread_join(readers[i].thread, NULL);
        sr_target_close(readers[i].target);
    }
}
