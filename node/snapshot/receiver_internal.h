/* SPDX-License-Identifier: Apache-2.0
 *
 * What the receiver's thread (receiver.c) shares with its attempts (receiver_attempt.c).
 */
#ifndef SR_NODE_SNAPSHOT_RECEIVER_INTERNAL_H
#define SR_NODE_SNAPSHOT_RECEIVER_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "node/snapshot/receiver.h"

#define PAUSE_MS 1000

struct sr_snapshot_receiver {
    struct sr_snapshot_receiver_options options;
    struct sr_snapshot_receiver_metrics metrics;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    pthread_t thread;
    uint64_t member; /* the sender; the mutex guards this and the next */
    uint64_t requested_until_ms;
    atomic_bool stop;
    bool is_stopped;
};

/* ---- receiver_attempt.c ---- */

/* Try once to fetch a snapshot from @member. Blocks. SR_OK: it is complete. */
int sr_snapshot_receiver_attempt(struct sr_snapshot_receiver *receiver, uint64_t member,
                                 struct sr_err *err);

#endif
