/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the background worker with one mutex and one condition variable.
 */
#include "base/worker.h"

#include <time.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"

void sr_worker_init(struct sr_worker *worker)
{
    *worker = (struct sr_worker){0};
    sr_check(pthread_mutex_init(&worker->mutex, NULL) == 0);
    sr_cond_init(&worker->changed);
}

void sr_worker_start(struct sr_worker *worker, const char *name, void *(*run)(void *), void *arg)
{
    sr_check(!worker->is_running && !worker->is_stopping);
    worker->is_running = true;
    sr_check(sr_thread_start(&worker->thread, name, run, arg) == 0);
}

void sr_worker_cancel(struct sr_worker *worker)
{
    pthread_mutex_lock(&worker->mutex);
    worker->is_stopping = true;
    pthread_cond_signal(&worker->changed);
    pthread_mutex_unlock(&worker->mutex);
}

void sr_worker_stop(struct sr_worker *worker)
{
    sr_worker_cancel(worker);
    sr_check(!worker->is_running || pthread_join(worker->thread, NULL) == 0);
    worker->is_running = false;
}

bool sr_worker_stop_within(struct sr_worker *worker, unsigned ms)
{
    struct timespec until;
    sr_check(worker->is_running && clock_gettime(CLOCK_REALTIME, &until) == 0);
    uint64_t ns = (uint64_t)until.tv_nsec + ms * UINT64_C(1000000);
    until.tv_sec += (time_t)(ns / 1000000000);
    until.tv_nsec = (long)(ns % 1000000000);
    sr_worker_cancel(worker);
    bool is_joined = pthread_timedjoin_np(worker->thread, NULL, &until) == 0;
    sr_check(is_joined || pthread_detach(worker->thread) == 0);
    worker->is_running = false;
    return is_joined;
}

void sr_worker_close(struct sr_worker *worker)
{
    sr_worker_stop(worker);
    pthread_cond_destroy(&worker->changed);
    pthread_mutex_destroy(&worker->mutex);
}

bool sr_worker_sleep(struct sr_worker *worker, uint64_t ms)
{
    return sr_worker_sleep_until(worker, sr_clock_monotonic_ns() + ms * 1000000);
}

bool sr_worker_sleep_until(struct sr_worker *worker, uint64_t until_ns)
{
    pthread_mutex_lock(&worker->mutex);
    while (!worker->is_stopping && !worker->is_woken &&
           sr_clock_wait(&worker->changed, &worker->mutex, until_ns)) {
    }
    worker->is_woken = false;
    pthread_mutex_unlock(&worker->mutex);
    return !worker->is_stopping;
}

void sr_worker_wake(struct sr_worker *worker)
{
    pthread_mutex_lock(&worker->mutex);
    worker->is_woken = true;
    pthread_cond_signal(&worker->changed);
    pthread_mutex_unlock(&worker->mutex);
}
