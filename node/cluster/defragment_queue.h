/* SPDX-License-Identifier: Apache-2.0
 *
 * Passes Defragment requests from the client loops to the thread that copies the state
 * (node/encryption/defragment.c), and their results back. One defragmentation serves all requests
 * that are pending. Any thread may call these functions; none blocks.
 */
#ifndef SR_NODE_CLUSTER_DEFRAGMENT_QUEUE_H
#define SR_NODE_CLUSTER_DEFRAGMENT_QUEUE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

/* Initialize `mutex`; all other fields start as zeros. */
struct sr_defragment_queue {
    _Atomic uint64_t requested; /* the number of the last request */
    atomic_uint waiters;        /* calls that have not completed or been canceled yet */
    pthread_mutex_t mutex;      /* protects the next two fields */
    uint64_t finished;          /* requests up to this number have a result */
    struct sr_err result;
};

/* Adds a request and returns its number. Call sr_defragment_leave when its call finishes. */
uint64_t sr_defragment_request(struct sr_defragment_queue *queue);
/* Records that a call has stopped waiting. Its request remains. */
void sr_defragment_leave(struct sr_defragment_queue *queue);
/* Whether the request @number has finished. If so, @ret is its result, which may be SR_OK. */
bool sr_defragment_result(struct sr_defragment_queue *queue, uint64_t number, struct sr_err *ret);

/* The number of the last request if it has not finished, otherwise 0. */
uint64_t sr_defragment_pending(struct sr_defragment_queue *queue);
/* Finishes the requests up to @number with @result. */
void sr_defragment_finish(struct sr_defragment_queue *queue, uint64_t number,
                          const struct sr_err *result);

#endif
