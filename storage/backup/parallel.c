/* SPDX-License-Identifier: Apache-2.0
 *
 * A small thread pool. Each thread takes the next index until none is left or one has failed.
 * Indexes are assigned in order, so all below a failed one have started, and they run to
 * completion.
 */
#include "storage/backup/parallel.h"

#include <pthread.h>
#include <stdbool.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/thread.h"

struct pool {
    const struct sr_parallel *parallel;
    size_t count;
    pthread_mutex_t lock; /* all below */
    size_t next;          /* the lowest index that has not started */
    size_t failed;        /* the lowest index that has failed; count: none */
    struct sr_err err;    /* of that one */
};

struct worker {
    struct pool *pool;
    struct sr_target *target;
    pthread_t thread;
};

static bool is_stopped(const struct sr_parallel *parallel)
{
    return parallel->stopping != NULL && atomic_load(parallel->stopping);
}

/* Give the next index to the calling thread. False: there is none. */
static bool next_index(struct pool *pool, size_t *ret_index)
{
    pthread_mutex_lock(&pool->lock);
    bool has_next =
        pool->next < pool->count && pool->failed == pool->count && !is_stopped(pool->parallel);
    if (has_next) {
        *ret_index = pool->next++;
    }
    pthread_mutex_unlock(&pool->lock);
    return has_next;
}

static void record_failure(struct pool *pool, size_t index, const struct sr_err *err)
{
    pthread_mutex_lock(&pool->lock);
    if (index < pool->failed) {
        pool->failed = index;
        pool->err = *err;
    }
    pthread_mutex_unlock(&pool->lock);
}

static void *work(void *arg)
{
    const struct worker *worker = arg;
    struct pool *pool = worker->pool;
    const struct sr_parallel *parallel = pool->parallel;
    size_t index = 0;
    while (next_index(pool, &index)) {
        struct sr_err err = {0};
        int status = parallel->call(parallel->arg, worker->target, index, &err);
        if (status != SR_OK) {
            err.status = status;
            record_failure(pool, index, &err);
        }
    }
    return NULL;
}

/* The caller's thread works too. If no more threads can be created, the work only takes longer. */
static void run_workers(struct pool *pool)
{
    const struct sr_targets *targets = &pool->parallel->targets;
    size_t worker_count = targets->count < pool->count ? targets->count : pool->count;
    SR_AUTO_PTR(sr_free) struct worker *workers = sr_calloc(worker_count + 1, sizeof(*workers));
    size_t count = 0;
    for (size_t i = 0; i < worker_count; i++) {
        workers[i] = (struct worker){.pool = pool, .target = targets->list[i]};
    }
    while (count + 1 < worker_count && sr_thread_start(&workers[count + 1].thread, "sr-parallel",
                                                       work, &workers[count + 1]) == 0) {
        count++;
    }
    if (worker_count > 0) {
        work(&workers[0]);
    }
    for (size_t i = 1; i <= count; i++) {
        sr_check(pthread_join(workers[i].thread, NULL) == 0);
    }
}

int sr_parallel_run(const struct sr_parallel *parallel, size_t count, size_t *ret_failed,
                    struct sr_err *err)
{
    struct pool pool = {
        .parallel = parallel, .count = count, .lock = PTHREAD_MUTEX_INITIALIZER, .failed = count};
    sr_check(parallel->targets.count > 0);
    run_workers(&pool);
    pthread_mutex_destroy(&pool.lock);
    if (ret_failed != NULL) {
        *ret_failed = pool.failed;
    }
    if (pool.failed < count) {
        return sr_err_set(err, pool.err.status, "%s", pool.err.text);
    }
    return pool.next == count ? SR_OK : sr_err_set(err, SR_CLOSED, "canceled");
}
