/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the disk reads of gets off a client loop (decision 0102). After the loop has had a major
 * page fault, a thread first looks up the key of each get and discards the result. The loop then
 * serves the get as usual, from the page cache. This stops when lookups no longer fault.
 *
 * Each loop has its own prefetcher. Only that loop's thread may use it, because faults are counted
 * for each thread, and part of the state has no lock.
 *
 * The database is mapped into memory, so an uncached page would block all connections of the loop.
 * The threads do not serve the gets, and so need no permission checks or memory budgets. Only gets
 * of a single key are prefetched.
 */
#ifndef SR_NODE_API_CORE_PREFETCH_H
#define SR_NODE_API_CORE_PREFETCH_H

#include "base/mailbox.h"
#include "proto/rpc.pb-c.h"
#include "storage/mvcc/view.h"

/* After this many lookups without a major fault, gets are served directly again. A fault costs
 * about as much as passing that many to a thread. */
#define API_PREFETCH_WARM_LOOKUPS 32
/* Limits on unfinished lookups and their keys. Other gets are served directly. Each lookup has a
 * copy of its key, and stays queued even if its call is canceled. Together, the limits bound those
 * copies to 1 MiB for each loop. */
#define API_PREFETCH_LOOKUPS_MAX   1024
#define API_PREFETCH_KEY_BYTES_MAX 1024

struct api_prefetcher;

/* Creates a prefetcher. Its threads are started when they are first needed. They wake @mailbox when
 * lookups have finished, so free the prefetcher before the mailbox. */
struct api_prefetcher *api_prefetcher_new(struct sr_store *store, struct sr_mailbox *mailbox);
/* Waits for the running lookups, and discards all lookups without reporting them, so it is only for
 * a loop that is closing. Accepts NULL. */
void api_prefetcher_free(struct api_prefetcher *prefetcher);

/* Turns prefetching on if the calling thread has had a major fault since the last call. This is a
 * system call, so the loop makes it once for a batch of reads. */
void api_prefetcher_check_faults(struct api_prefetcher *prefetcher);
/* Starts a lookup for @request. That is copied, and the call is known only by its @sequence number,
 * because it may be canceled meanwhile. After false, the caller reads directly. */
bool api_prefetcher_start(struct api_prefetcher *prefetcher,
                          const Etcdserverpb__RangeRequest *request, uint64_t sequence);
/* Calls @done with the sequence number of each lookup that has finished, even if it failed. The
 * loop's own read then reports the error. Call it on each wakeup of the mailbox: the threads send
 * no further one until the finished lookups have been taken. */
void api_prefetcher_poll(struct api_prefetcher *prefetcher,
                         void (*done)(void *arg, uint64_t sequence), void *arg);

#endif
