/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the receiver thread. It waits until a snapshot is needed, and then retries until an attempt
 * succeeds. Each attempt resumes from what earlier ones have staged. Staged data is discarded only
 * if it is corrupt, or no longer ahead of this node's state.
 */
#include "node/snapshot/receiver.h"

#include <inttypes.h>
#include <pthread.h>

#include "base/alloc.h"
#include "base/background.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/snapshot/receiver_internal.h"

/* How long a snapshot request stays valid. The leader repeats it every second. */
#define REQUEST_TTL_MS 5000
#define PAUSE_MAX_MS   30000

static uint64_t now_ms(void)
{
    return sr_clock_monotonic_ns() / 1000000;
}

/* Blocks until a snapshot is needed, and returns the member to fetch it from; 0: stop. */
static uint64_t await_request(struct sr_snapshot_receiver *receiver)
{
    uint64_t member = 0;
    pthread_mutex_lock(&receiver->mutex);
    while (!atomic_load(&receiver->stop) && now_ms() >= receiver->requested_until_ms) {
        pthread_cond_wait(&receiver->changed, &receiver->mutex);
    }
    member = atomic_load(&receiver->stop) ? 0 : receiver->member;
    pthread_mutex_unlock(&receiver->mutex);
    return member;
}

static void *run_receiver(void *arg)
{
    struct sr_snapshot_receiver *receiver = arg;
    const struct sr_snapshot_receiver_options *options = &receiver->options;
    unsigned pause = PAUSE_MS;
    uint64_t member = 0;
    sr_background_thread();
    while ((member = await_request(receiver)) != 0) {
        struct sr_err err = {0};
        uint64_t before = sr_counter_read(&receiver->metrics.received_bytes);
        int status = sr_snapshot_receiver_attempt(receiver, member, &err);
        if (status == SR_OK) {
            sr_count(&receiver->metrics.snapshots_received, 1);
            sr_log(SR_LOG_INFO, "snapshot", "snapshot received; restarting to install it", "");
            options->on_complete(options->arg);
            return NULL;
        }
        if (status != SR_CLOSED) {
            sr_count(&receiver->metrics.failures, 1);
            sr_log(SR_LOG_WARN, "snapshot", "failed to receive snapshot; retrying",
                   "member=%016" PRIx64 " reason=\"%s\"", member, err.text);
        }
        bool made_progress = sr_counter_read(&receiver->metrics.received_bytes) != before;
        pause = made_progress ? PAUSE_MS : pause * 2 < PAUSE_MAX_MS ? pause * 2 : PAUSE_MAX_MS;
        (void)sr_clock_sleep(pause, &receiver->stop);
    }
    return NULL;
}

struct sr_snapshot_receiver *
sr_snapshot_receiver_start(const struct sr_snapshot_receiver_options *options)
{
    struct sr_snapshot_receiver *receiver = sr_zalloc(sizeof(*receiver));
    receiver->options = *options;
    sr_check(pthread_mutex_init(&receiver->mutex, NULL) == 0);
    sr_check(pthread_cond_init(&receiver->changed, NULL) == 0);
    sr_check(pthread_create(&receiver->thread, NULL, run_receiver, receiver) == 0);
    return receiver;
}

void sr_snapshot_receiver_stop(struct sr_snapshot_receiver *receiver)
{
    if (receiver == NULL || receiver->is_stopped) {
        return;
    }
    pthread_mutex_lock(&receiver->mutex);
    atomic_store(&receiver->stop, true);
    pthread_cond_signal(&receiver->changed);
    pthread_mutex_unlock(&receiver->mutex);
    pthread_join(receiver->thread, NULL);
    receiver->is_stopped = true;
}

void sr_snapshot_receiver_free(struct sr_snapshot_receiver *receiver)
{
    if (receiver == NULL) {
        return;
    }
    sr_snapshot_receiver_stop(receiver);
    pthread_mutex_destroy(&receiver->mutex);
    pthread_cond_destroy(&receiver->changed);
    sr_free(receiver);
}

void sr_snapshot_receiver_request(struct sr_snapshot_receiver *receiver, uint64_t member)
{
    pthread_mutex_lock(&receiver->mutex);
    receiver->member = member;
    receiver->requested_until_ms = now_ms() + REQUEST_TTL_MS;
    pthread_cond_signal(&receiver->changed);
    pthread_mutex_unlock(&receiver->mutex);
}

const struct sr_snapshot_receiver_metrics *
sr_snapshot_receiver_metrics(const struct sr_snapshot_receiver *receiver)
{
    return &receiver->metrics;
}
