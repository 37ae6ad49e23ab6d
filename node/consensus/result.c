/* SPDX-License-Identifier: Apache-2.0
 *
 * Assigns each client loop an origin (a random ID), and posts results to the mailbox of their
 * origin. A result is posted even if the mailbox is full, and is dropped if its origin is unknown.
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
    sr_check(origins->count < SR_ORIGINS_MAX);
    uint64_t origin = 0;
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
    sr_mailbox_post_deferred(mailbox, &result->msg);
}

void sr_origins_complete_read(const struct sr_origins *origins, struct sr_read *read,
                              enum sr_api_error error)
{
    struct sr_mailbox *mailbox = sr_origins_find(origins, read->origin);
    if (mailbox != NULL) {
        struct sr_result *result = sr_zalloc(sizeof(*result));
        result->sequence = read->sequence;
        result->error = error;
        result->index = read->index;
        result->leases = read->leases;
        result->lease_count = read->lease_count;
        read->leases = NULL;
        sr_mailbox_post_deferred(mailbox, &result->msg);
    }
    sr_read_free(read);
}
