/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs many small requests to a remote target concurrently, to hide their latency.
 *
 *   0, 1, 2 ... count - 1, in this order ──► the next free thread, with its own connection
 *
 * Invariants:
 *   1. no two threads use the same connection at a time;
 *   2. when a call fails, all calls with a lower index have run to completion, so thread
 *      timing does not affect which failure is reported.
 */
#ifndef SR_STORAGE_BACKUP_PARALLEL_H
#define SR_STORAGE_BACKUP_PARALLEL_H

#include <stdatomic.h>
#include <stddef.h>

#include "base/err.h"
#include "storage/target/target.h"

/* One or more connections to the same target. Borrowed exclusively, except that they may be
 * canceled. */
struct sr_targets {
    struct sr_target *const *list;
    size_t count;
};

/* Handles one index. It runs on any thread, at the same time as others. */
typedef int (*sr_parallel_call_cb)(void *arg, struct sr_target *target, size_t index,
                                   struct sr_err *err);

struct sr_parallel {
    struct sr_targets targets;   /* one thread for each; the caller's is among them */
    const atomic_bool *stopping; /* NULL: never. Set it from any thread: no further call starts */
    sr_parallel_call_cb call;
    void *arg;
};

/* Makes one call for each index below @count, and returns when all have finished. With one target
 * this is a loop on the caller's thread. After a failure no further call starts, and running ones
 * finish. Returns SR_OK, or the failure with the lowest index, which is stored in *ret_failed.
 * SR_CLOSED, with *ret_failed = @count: it was stopped before all calls had started, and none
 * failed. @ret_failed may be NULL. */
int sr_parallel_run(const struct sr_parallel *parallel, size_t count, size_t *ret_failed,
                    struct sr_err *err);

#endif
