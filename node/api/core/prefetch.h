/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the disk reads of gets off a client loop (decision 0102). After the loop has had a major
 * page fault, a thread first looks up the key of each get and discards the result. The loop then
 * serves the get as usual, from the page cache. This stops when lookups no longer fault.
 *
 * Each loop has its own prefetcher, and calls all functions.
 */
#ifndef SR_NODE_API_CORE_PREFETCH_H
#define SR_NODE_API_CORE_PREFETCH_H

#include "base/mailbox.h"
#include "storage/mvcc/view.h"

/* After this many lookups without a major fault, gets are served directly again. A fault costs
 * about as much as passing that many to a thread. */
#define API_PREFETCH_WARM_LOOKUPS 32
/* Limits on unfinished lookups and their keys. Other gets are served directly. */
#define API_PREFETCH_LOOKUPS_MAX   1024
#define API_PREFETCH_KEY_BYTES_MAX 1024

struct api_prefetcher;

/* Threads are started when they are first needed. They wake @mailbox after each lookup. */
struct api_prefetcher *api_prefetcher_new(struct sr_store *store, struct sr_mailbox *mailbox);
/* Waits for the running lookups, and discards the others. Accepts NULL. */
void api_prefetcher_free(struct api_prefetcher *prefetcher);

/* Checks whether the calling thread has had a major fault since the last call. */
void api_prefetcher_check_faults(struct api_prefetcher *prefetcher);
/* Starts a lookup for @request, which is copied. False: the caller should read it directly. */
bool api_prefetcher_start(struct api_prefetcher *prefetcher,
                          const Etcdserverpb__RangeRequest *request, uint64_t sequence);
/* Calls @done with the sequence number of each lookup that has finished, even if it failed. */
void api_prefetcher_poll(struct api_prefetcher *prefetcher,
                         void (*done)(void *arg, uint64_t sequence), void *arg);

#endif
