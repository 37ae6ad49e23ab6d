/* SPDX-License-Identifier: Apache-2.0
 *
 * Downloads several archives at a time. Each thread counts its own bytes, and a lock protects the
 * totals and the progress function.
 */
#include "storage/backup/fetch_all.h"

#include <pthread.h>

#include "base/check.h"

struct fetching_all {
    const struct sr_fetch_all *all;
    const struct sr_manifest *const *manifests;
    pthread_mutex_t lock; /* protects all below, the counters of all->fetch, and progress */
    size_t whole;
    uint64_t bytes;
};

/* One archive, on its thread. */
struct fetching_one {
    struct fetching_all *fetching;
    uint64_t bytes; /* this much of it is in the total */
};

/* Lock held. @bytes may be less than before, when a group is downloaded again. */
static void count(struct fetching_one *one, uint64_t bytes)
{
    struct fetching_all *fetching = one->fetching;
    fetching->bytes = fetching->bytes - one->bytes + bytes;
    one->bytes = bytes;
}

static void report_progress(const struct fetching_all *fetching)
{
    if (fetching->all->progress != NULL) {
        fetching->all->progress(fetching->all->arg, fetching->whole, fetching->bytes);
    }
}

static void on_progress(void *arg, const struct sr_manifest *manifest, uint64_t bytes)
{
    struct fetching_one *one = arg;
    (void)manifest;
    pthread_mutex_lock(&one->fetching->lock);
    count(one, bytes);
    report_progress(one->fetching);
    pthread_mutex_unlock(&one->fetching->lock);
}

static int fetch_one(void *arg, struct sr_target *target, size_t index, struct sr_err *err)
{
    struct fetching_all *fetching = arg;
    struct sr_fetch *shared = fetching->all->fetch;
    struct fetching_one one = {.fetching = fetching};
    struct sr_fetch fetch = {.target = target,
                             .dir = shared->dir,
                             .stopping = shared->stopping,
                             .progress = on_progress,
                             .arg = &one};
    int status = sr_fetch_archive(&fetch, fetching->manifests[index], err);
    pthread_mutex_lock(&fetching->lock);
    shared->fetched_bytes += fetch.fetched_bytes;
    shared->kept_bytes += fetch.kept_bytes;
    if (status == SR_OK) {
        count(&one, fetching->manifests[index]->body->size);
        fetching->whole++;
        report_progress(fetching);
    }
    pthread_mutex_unlock(&fetching->lock);
    return status;
}

int sr_fetch_all(const struct sr_fetch_all *all, const struct sr_manifest *const *manifests,
                 size_t count, size_t *ret_failed, struct sr_err *err)
{
    struct fetching_all fetching = {
        .all = all, .manifests = manifests, .lock = PTHREAD_MUTEX_INITIALIZER};
    struct sr_parallel parallel = {.targets = all->targets,
                                   .stopping = all->fetch->stopping,
                                   .call = fetch_one,
                                   .arg = &fetching};
    int status = sr_parallel_run(&parallel, count, ret_failed, err);
    pthread_mutex_destroy(&fetching.lock);
    sr_check(status != SR_OK || fetching.whole == count);
    return status;
}
