/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which task may build a copy of the state. Tasks poll instead of blocking, because their
 * threads have other duties. The first one that has to wait is remembered, or restore tests that
 * follow each other could delay a key rotation forever.
 */
#include "storage/mvcc/copy_space.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/statvfs.h>

#include "base/clock.h"
#include "storage/mvcc/store_internal.h"
#include "storage/mvcc/usable_size.h"

/* A task that has not polled for this long is assumed to need no copy anymore. */
#define WAITER_TIMEOUT_MS 5000

/* Returns the task that is next, or 0. Requires the mutex. */
static unsigned waiting_task(const struct sr_store *store)
{
    return sr_clock_monotonic_ms() < store->copy_tasks.waiting_until_ms ? store->copy_tasks.waiting
                                                                        : 0;
}

/* Decides the request of @task, and records the result. @available_bytes is the free space beyond
 * the reserve, and @fits_alone is whether the copy would fit without the existing ones. */
static int decide(struct sr_store *store, unsigned task, uint64_t copy_bytes,
                  uint64_t available_bytes, bool fits_alone)
{
    pthread_mutex_lock(&store->mutex);
    unsigned waiting = waiting_task(store);
    /* The other task may not have written anything yet, so all of its copy must still fit. */
    bool is_second = ((store->copy_tasks.granted | waiting) & ~task) != 0;
    int status = fits_alone || is_second ? SR_AGAIN : SR_NO_SPACE;
    if (available_bytes >= (is_second ? 2 : 1) * copy_bytes) {
        store->copy_tasks.granted |= task;
        status = SR_OK;
    }
    if (waiting == 0 || waiting == task) {
        store->copy_tasks.waiting = status == SR_AGAIN ? task : 0;
        store->copy_tasks.waiting_until_ms = sr_clock_monotonic_ms() + WAITER_TIMEOUT_MS;
    }
    pthread_mutex_unlock(&store->mutex);
    return status;
}

int sr_copy_space_acquire(struct sr_store *store, const struct sr_copy_request *request,
                          struct sr_copy_grant *ret, struct sr_err *err)
{
    /* In this order, a copy that is being removed counts twice, which only causes another poll. In
     * the other order it would not count at all, and the task would report a failure. */
    uint64_t existing_bytes = sr_measure_copies(request->data_dir);
    struct statvfs disk;
    if (statvfs(request->data_dir, &disk) != 0) {
        return sr_err_errno(err, SR_IO, errno, "get the free space of %s", request->data_dir);
    }
    uint64_t free_bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
    uint64_t state_bytes = (uint64_t)sr_gauge_read(&store->metrics.in_use_bytes);
    uint64_t copy_bytes = sr_copy_bytes(state_bytes);
    uint64_t reserve = request->reserve_bytes;
    uint64_t available = free_bytes > reserve ? free_bytes - reserve : 0;

    int status = decide(store, request->task, copy_bytes, available,
                        free_bytes + existing_bytes >= copy_bytes + reserve);
    if (status == SR_AGAIN) {
        return sr_err_set(err, status, "waiting for the disk space of another copy of the state");
    }
    if (status == SR_NO_SPACE) {
        return sr_err_set(err, status,
                          "a copy of the state needs %" PRIu64
                          " MiB of free disk space; available: %" PRIu64,
                          (copy_bytes + reserve) >> 20, free_bytes >> 20);
    }
    /* As far as there is space, the copy fails before the node would have to reject writes. */
    uint64_t margin = (available - copy_bytes) / 2;
    uint64_t margin_max = store->options.disk_reserve_bytes;
    ret->state_bytes = state_bytes;
    ret->reserve_bytes = reserve + (margin < margin_max ? margin : margin_max);
    return SR_OK;
}

void sr_copy_space_release(struct sr_store *store, enum sr_copy_task task)
{
    pthread_mutex_lock(&store->mutex);
    store->copy_tasks.granted &= ~(unsigned)task;
    pthread_mutex_unlock(&store->mutex);
}

bool sr_copy_space_is_awaited(struct sr_store *store)
{
    pthread_mutex_lock(&store->mutex);
    bool is_awaited = waiting_task(store) != 0;
    pthread_mutex_unlock(&store->mutex);
    return is_awaited;
}
