/* SPDX-License-Identifier: Apache-2.0
 *
 * Downloads the archives of a restore on several threads. Most archives are small incremental
 * backups, so one connection would spend its time waiting for the target.
 *
 * sr_parallel_run gives each thread its own connection. Each archive has its own file and its own
 * struct sr_fetch, so the threads share only the totals. One lock protects those. It is also held
 * while the caller's progress function runs, which therefore needs no lock of its own.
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

/* Replaces this archive's share of the total. The lock must be held. @bytes is a position, not an
 * increment, and decreases when a part that failed its digest is downloaded again. */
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
    /* sr_fetch_archive updates its counters without a lock, so it cannot use the shared struct.
     * is_background, which protects the syncs of a running node, stays false, because only an
     * offline restore uses this file. */
    struct sr_fetch fetch = {.target = target,
                             .dir = shared->dir,
                             .stopping = shared->stopping,
                             .progress = on_progress,
                             .arg = &one};
    int status = sr_fetch_archive(&fetch, set->manifests[index], err);
    pthread_mutex_lock(&set->lock);
    /* These count the work that was done, so a failed download adds to them too. */
    shared->fetched_bytes += fetch.fetched_bytes;
    shared->kept_bytes += fetch.kept_bytes;
    if (status == SR_OK) {
        /* An archive that an earlier attempt had completed has reported no progress at all. */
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
    /* After a failure, running downloads finish, so that the next attempt can use them. The index
     * of the failed archive lets a restore plan again without it. */
    int status = sr_parallel_run(&parallel, count, ret_failed, err);
    /* All threads have exited, so the set needs no lock from here on, and can leave the stack. */
    pthread_mutex_destroy(&set.lock);
    /* A stop that has left any archive out returns SR_CLOSED, so it cannot pass for success. */
    sr_check(status != SR_OK || set.completed == count);
    return status;
}
