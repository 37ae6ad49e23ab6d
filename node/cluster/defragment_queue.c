/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the queue of defragmentation requests with counters: requests are numbered, and only
 * the last result is kept.
 */
#include "node/cluster/defragment_queue.h"

uint64_t sr_defragment_request(struct sr_defragment_queue *queue)
{
    atomic_fetch_add(&queue->waiters, 1);
    return atomic_fetch_add(&queue->requested, 1) + 1;
}

void sr_defragment_leave(struct sr_defragment_queue *queue)
{
    atomic_fetch_sub(&queue->waiters, 1);
}

bool sr_defragment_result(struct sr_defragment_queue *queue, uint64_t number, struct sr_err *ret)
{
    pthread_mutex_lock(&queue->mutex);
    bool is_finished = queue->finished >= number;
    *ret = queue->result;
    pthread_mutex_unlock(&queue->mutex);
    return is_finished;
}

uint64_t sr_defragment_pending(struct sr_defragment_queue *queue)
{
    struct sr_err result;
    uint64_t last = atomic_load(&queue->requested);
    return sr_defragment_result(queue, last, &result) ? 0 : last;
}

void sr_defragment_finish(struct sr_defragment_queue *queue, uint64_t number,
                          const struct sr_err *result)
{
    pthread_mutex_lock(&queue->mutex);
    queue->finished = number;
    queue->result = *result;
    pthread_mutex_unlock(&queue->mutex);
}
