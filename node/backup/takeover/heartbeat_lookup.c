/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads each target on a thread of its own, and cancels those that miss the deadline.
 */
#include "node/backup/takeover/heartbeat_lookup.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"

#define POLL_MS 5

struct reader {
    struct sr_target *target; /* NULL: it could not be opened */
    struct sr_heartbeat_result *result;
    pthread_t thread;
    atomic_bool is_done;
};

struct sr_target_config sr_heartbeat_location(const struct sr_config_backup *config,
                                              const struct sr_config_target *target)
{
    return sr_target_config_for_url(sr_config_target_of(config, target),
                                    target->subject_keys_url != NULL ? target->subject_keys_url
                                                                     : target->url);
}

static void *read_heartbeat(void *arg)
{
    struct reader *reader = arg;
    struct sr_heartbeat_result *result = reader->result;
    struct sr_heartbeats heartbeats;
    int status =
        sr_heartbeats_read(reader->target, 0, &heartbeats, &result->heartbeat, &result->err);
    if (status == SR_OK) {
        result->err = (struct sr_err){0};
    } else if (status == SR_CLOSED) {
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
        struct sr_target_config location = sr_heartbeat_location(config, &config->targets[i]);
        readers[i].result = &ret->results[i];
        ret->results[i].target = config->targets[i].name;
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
        sr_target_cancel(readers[i].target);
        pthread_join(readers[i].thread, NULL);
        sr_target_close(readers[i].target);
    }
}
