/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the disk reads of gets off a client loop (decision 0102).
 *
 * The database is mapped into memory, so an uncached page blocks the loop and all its connections.
 * Once the loop has had such a major page fault, a small pool of threads first looks up the key of
 * each get, only to load its pages. The loop then serves the get as usual. The detour costs time,
 * so it ends after a number of lookups without a fault.
 *
 * The threads discard their results, and so need no permission checks. A lookup shares nothing with
 * its call, which may be canceled meanwhile. Correctness never depends on one, so at any limit or
 * error the loop just reads directly. Ranges are not prefetched, and still wait for the disk on the
 * loop.
 */
#include "node/api/core/prefetch.h"

#include <string.h>
#include <sys/resource.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/list.h"
#include "base/secret.h"
#include "base/thread.h"
#include "proto/limits.h"
#include "storage/state/range/range.h"

/* Each thread needs one of the store's limited number of views, and up to eight loops have a
 * pool. */
#define THREADS_MAX 8

struct lookup {
    struct sr_list link;
    uint64_t sequence;
    bool has_faulted;
    Etcdserverpb__RangeRequest request;
    uint8_t key[];
};

struct api_prefetcher {
    struct sr_store *store;
    struct sr_mailbox *mailbox;
    /* Only the loop uses these. */
    long faults;       /* of its thread, at the last check */
    unsigned left;     /* lookups until the cache counts as warm; 0: it does */
    size_t unfinished; /* started, and not yet polled */
    pthread_t threads[THREADS_MAX];
    size_t thread_count;

    pthread_mutex_t mutex; /* guards the rest */
    pthread_cond_t has_work;
    struct sr_list queued;
    struct sr_list finished;
    bool is_stopping;
};

static long major_faults(void)
{
    struct rusage usage = {0};
    /* Only this thread's faults count. Those of a backup, for example, do not show that gets wait
     * for the disk. */
    (void)getrusage(RUSAGE_THREAD, &usage);
    return usage.ru_majflt;
}

/* Returns NULL if @list is empty. */
static struct lookup *pop(struct sr_list *list)
{
    if (sr_list_is_empty(list)) {
        return NULL;
    }
    struct lookup *lookup = sr_container(list->next, struct lookup, link);
    sr_list_remove(&lookup->link);
    return lookup;
}

static void free_lookup(struct lookup *lookup)
{
    /* The key of a record can identify a person. */
    sr_secret_wipe(lookup->key, lookup->request.key.len);
    sr_free(lookup);
}

/* ---- The threads ---- */

/* Ignores errors: the loop repeats the lookup, and reports them. */
static void run_lookup(struct sr_store *store, struct lookup *lookup)
{
    long faults = major_faults();
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    if (sr_view_open(store, &view, &err) == SR_OK) {
        struct sr_range *range = sr_range_new(&lookup->request);
        /* The request is for a single key, so one batch covers it. */
        (void)sr_range_step(range, view, SR_READ_BATCH_KEYS, &err);
        sr_range_free(range);
        sr_view_close(view);
    }
    lookup->has_faulted = major_faults() != faults;
}

static void *run_thread(void *arg)
{
    struct api_prefetcher *prefetcher = arg;
    pthread_mutex_lock(&prefetcher->mutex);
    while (!prefetcher->is_stopping) {
        struct lookup *lookup = pop(&prefetcher->queued);
        if (lookup == NULL) {
            pthread_cond_wait(&prefetcher->has_work, &prefetcher->mutex);
            continue;
        }
        pthread_mutex_unlock(&prefetcher->mutex);
        run_lookup(prefetcher->store, lookup);
        pthread_mutex_lock(&prefetcher->mutex);
        /* The loop empties the whole list, so only the first entry needs a wakeup. It cannot look
         * before the append, because the mutex is held. */
        if (sr_list_is_empty(&prefetcher->finished)) {
            sr_mailbox_wake(prefetcher->mailbox);
        }
        sr_list_append(&prefetcher->finished, &lookup->link);
    }
    pthread_mutex_unlock(&prefetcher->mutex);
    return NULL;
}

/* ---- The loop ---- */

struct api_prefetcher *api_prefetcher_new(struct sr_store *store, struct sr_mailbox *mailbox)
{
    struct api_prefetcher *prefetcher = sr_zalloc(sizeof(*prefetcher));
    prefetcher->store = store;
    prefetcher->mailbox = mailbox;
    sr_check(pthread_mutex_init(&prefetcher->mutex, NULL) == 0);
    sr_check(pthread_cond_init(&prefetcher->has_work, NULL) == 0);
    sr_list_init(&prefetcher->queued);
    sr_list_init(&prefetcher->finished);
    return prefetcher;
}

void api_prefetcher_free(struct api_prefetcher *prefetcher)
{
    if (prefetcher == NULL) {
        return;
    }
    pthread_mutex_lock(&prefetcher->mutex);
    prefetcher->is_stopping = true;
    pthread_cond_broadcast(&prefetcher->has_work);
    pthread_mutex_unlock(&prefetcher->mutex);
    for (size_t i = 0; i < prefetcher->thread_count; i++) {
        sr_check(pthread_join(prefetcher->threads[i], NULL) == 0);
    }
    struct lookup *lookup = NULL;
    /* The threads have exited, so this needs no lock. The loop is closing, and drops the calls of
     * these lookups itself. */
    while ((lookup = pop(&prefetcher->queued)) != NULL ||
           (lookup = pop(&prefetcher->finished)) != NULL) {
        free_lookup(lookup);
    }
    pthread_cond_destroy(&prefetcher->has_work);
    pthread_mutex_destroy(&prefetcher->mutex);
    sr_free(prefetcher);
}

void api_prefetcher_check_faults(struct api_prefetcher *prefetcher)
{
    long faults = major_faults();
    if (faults != prefetcher->faults) {
        prefetcher->faults = faults;
        prefetcher->left = API_PREFETCH_WARM_LOOKUPS;
    }
}

/* Adds a thread if all are busy. False: there is none, and none can be started. Several threads let
 * the disk reads of different gets overlap. They start on demand, so a loop that never faults has
 * none. */
static bool ensure_thread(struct api_prefetcher *prefetcher)
{
    size_t count = prefetcher->thread_count;
    if (count <= prefetcher->unfinished && count < THREADS_MAX &&
        sr_thread_start(&prefetcher->threads[count], "sr-prefetch", run_thread, prefetcher) == 0) {
        prefetcher->thread_count++;
    }
    return prefetcher->thread_count > 0;
}

bool api_prefetcher_start(struct api_prefetcher *prefetcher,
                          const Etcdserverpb__RangeRequest *request, uint64_t sequence)
{
    /* Each lookup has a copy of its key, and stays queued even if its call is canceled. The two
     * limits bound that memory. */
    if (prefetcher->left == 0 || request->range_end.len > 0 ||
        request->key.len > API_PREFETCH_KEY_BYTES_MAX ||
        prefetcher->unfinished == API_PREFETCH_LOOKUPS_MAX || !ensure_thread(prefetcher)) {
        return false;
    }
    struct lookup *lookup = sr_zalloc(sizeof(*lookup) + request->key.len);
    lookup->sequence = sequence;
    /* The options are copied too, because the revision, for example, determines which pages the get
     * will read. */
    lookup->request = *request;
    lookup->request.key.data = memcpy(lookup->key, request->key.data, request->key.len);
    /* The field is empty, but could still point into the call's memory. */
    lookup->request.range_end.data = NULL;
    sr_list_init(&lookup->link);
    prefetcher->unfinished++;
    pthread_mutex_lock(&prefetcher->mutex);
    sr_list_append(&prefetcher->queued, &lookup->link);
    pthread_mutex_unlock(&prefetcher->mutex);
    pthread_cond_signal(&prefetcher->has_work);
    return true;
}

void api_prefetcher_poll(struct api_prefetcher *prefetcher,
                         void (*done)(void *arg, uint64_t sequence), void *arg)
{
    while (prefetcher->unfinished > 0) {
        pthread_mutex_lock(&prefetcher->mutex);
        struct lookup *lookup = pop(&prefetcher->finished);
        pthread_mutex_unlock(&prefetcher->mutex);
        if (lookup == NULL) {
            return;
        }
        prefetcher->unfinished--;
        /* The loop itself has no faults while prefetching works, so those of the threads keep it
         * on. */
        if (lookup->has_faulted) {
            prefetcher->left = API_PREFETCH_WARM_LOOKUPS;
        } else if (prefetcher->left > 0) {
            prefetcher->left--;
        }
        /* The loop finds the call by its sequence number, which matches nothing if the call was
         * canceled. */
        done(arg, lookup->sequence);
        free_lookup(lookup);
    }
}
