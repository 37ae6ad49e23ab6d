/* SPDX-License-Identifier: Apache-2.0
 *
 * Assigns each client loop and background proposer an origin (a random ID), and posts results to
 * the mailbox of their origin. A result is dropped if its origin is unknown, because no call of
 * this process waits for it.
 *
 * Origins are random because they are stored in the log with each command. With fixed ones, a
 * command of another node, or one replayed after a restart, could complete an unrelated call. The
 * table is filled before the threads start, and so needs no lock. Posting cannot fail: a mailbox
 * has no limit, and the number of pending requests bounds it.
 */
#include "node/consensus/result.h"

#include <sys/random.h>

#include "base/alloc.h"
#include "base/check.h"

void sr_result_free(struct sr_result *result)
{
    if (result == NULL) {
        return;
    }
    sr_buf_close(&result->body);
    sr_free(result->leases);
    sr_free(result);
}

uint64_t sr_origins_add(struct sr_origins *origins, struct sr_mailbox *mailbox)
{
    /* The limit covers all loops and background tasks that a node can have, so only a bug exceeds
     * it. */
    sr_check(origins->count < SR_ORIGINS_MAX);
    uint64_t origin = 0;
    /* 0 is reserved for the commands that the consensus core proposes itself, whose results must
     * reach no mailbox. A duplicate would send results to the wrong loop. */
    do {
        sr_check(getrandom(&origin, sizeof(origin), 0) == (ssize_t)sizeof(origin));
    } while (origin == 0 || sr_origins_find(origins, origin) != NULL);
    origins->entries[origins->count].origin = origin;
    origins->entries[origins->count].mailbox = mailbox;
    origins->count++;
    return origin;
}

struct sr_mailbox *sr_origins_find(const struct sr_origins *origins, uint64_t origin)
{
    for (size_t i = 0; i < origins->count; i++) {
        if (origins->entries[i].origin == origin) {
            return origins->entries[i].mailbox;
        }
    }
    return NULL;
}

/* Reports an outcome without a response body, such as that of a command that was rejected or has
 * timed out. The storage thread posts the results of applied commands itself. The receiver finds
 * the waiting call by @sequence. Consensus always passes 0 as @index. */
void sr_origins_post_result(const struct sr_origins *origins, uint64_t origin, uint64_t sequence,
                            enum sr_api_error error, uint64_t index)
{
    struct sr_mailbox *mailbox = sr_origins_find(origins, origin);
    if (mailbox == NULL) {
        return;
    }
    struct sr_result *result = sr_zalloc(sizeof(*result));
    result->sequence = sequence;
    result->error = error;
    result->index = index;
    /* The receiver owns the result. If this thread is an event loop, it wakes the receiver at the
     * end of its iteration, once for all results. */
    sr_mailbox_post_deferred(mailbox, &result->msg);
}

/* A read can also query or renew leases, so its result carries the leader's replies to those. */
void sr_origins_complete_read(const struct sr_origins *origins, struct sr_read *read,
                              enum sr_api_error error)
{
    struct sr_mailbox *mailbox = sr_origins_find(origins, read->origin);
    if (mailbox != NULL) {
        struct sr_result *result = sr_zalloc(sizeof(*result));
        result->sequence = read->sequence;
        result->error = error;
        result->index = read->index;
        result->finished = read->finished;
        result->leases = read->leases;
        result->lease_count = read->lease_count;
        /* The result owns the leases now, so sr_read_free must not free them. */
        read->leases = NULL;
        sr_mailbox_post_deferred(mailbox, &result->msg);
    }
    /* The caller has given up @read, so it is freed even if no mailbox wants the result. */
    sr_read_free(read);
}
