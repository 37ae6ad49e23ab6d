/* SPDX-License-Identifier: Apache-2.0
 *
 * Downloads several archives at a time. Each thread counts its own bytes, and a lock protects the
 * totals and the progress function.
 */
#include "storage/backup/restore/fetch_all.h"

#include <pthread.h>

#include "base/check.h"

struct download_set {
    const struct sr_fetch_all *all;
    const struct sr_manifest *const *manifests;
    pthread_mutex_t lock; /* protects all below, the counters of all->fetch, and progress */
    size_t completed;
    uint64_t bytes;
};

/* One archive, on its thread. */
struct download {
    struct download_set *set;
    uint64_t bytes; /* this much of it is in the total */
};

/* Lock held. @bytes may be less than before, when a group is downloaded again. */
static void count(struct download *one, uint64_t bytes)
{
    struct download_set *set = one->set;
    set->bytes = set->bytes - one->bytes + bytes;
    one->bytes = bytes;
}

static void report_progress(const struct download_set *set)
{
    if (set->all->progress != NULL) {
        set->all->progress(set->all->arg, set->completed, set->bytes);
    }
}

static void on_progress(void *arg, const struct sr_manifest *manifest, uint64_t bytes)
{
    struct download *one = arg;
    (void)manifest;
    pthread_mutex_lock(&one->set->lock);
    count(one, bytes);
    report_progress(one->set);
    pthread_mutex_unlock(&one->set->lock);
}

static int fetch_one(void *arg, struct sr_target *target, size_t index, struct sr_err *err)
{
    struct download_set *set = arg;
    struct sr_fetch *shared = set->all->fetch;
    struct download one = {.set = set};
    struct sr_fetch fetch = {.target = target,
                             .dir = shared->dir,
                             .stopping = shared->stopping,
                             .progress = on_progress,
                             .arg = &one};
    int status = sr_fetch_archive(&fetch, set->manifests[index], err);
    pthread_mutex_lock(&set->lock);
    shared->fetched_bytes += fetch.fetched_bytes;
    shared->kept_bytes += fetch.kept_bytes;
    if (status == SR_OK) {
        count(&one, set->manifests[index]->body->size);
        set->completed++;
        report_progress(set);
    }
    pthread_mutex_unlock(&set->lock);
    return status;
}

int sr_fetch_all(const struct sr_fetch_all *all, const struct sr_manifest *const *manifests,
                 size_t count, size_t *ret_failed, struct sr_err *err)
{
    struct download_set set = {
        .all = all, .manifests = manifests, .lock = PTHREAD_MUTEX_INITIALIZER};
    struct sr_parallel parallel = {
        .targets = all->targets, .stopping = all->fetch->stopping, .call = fetch_one, .arg = &set};
    int status = sr_parallel_run(&parallel, count, ret_failed, err);
    pthread_mutex_destroy(&set.lock);
    sr_check(status != SR_OK || set.completed == count);
    return status;
}
