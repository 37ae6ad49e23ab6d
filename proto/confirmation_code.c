/* SPDX-License-Identifier: Apache-2.0
 *
 * A code is the action's ID, and a hash of its cluster, its time, and its requester. It need not
 * cover the contents, because a different request gets a new ID.
 */
#include "proto/confirmation_code.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/siphash.h"

#define HASH_DIGITS 16

const char *sr_confirmation_code(const Strongroom__V1__PolicyState *state,
                                 const Strongroom__V1__PendingAction *action,
                                 char out[SR_CONFIRMATION_CODE_CHARS])
{
    uint8_t key[SR_SIPHASH_KEY_BYTES];
    sr_put_u64(key, state->cluster_id);
    sr_put_u64(key + sizeof(uint64_t), action->time_ms);
    (void)snprintf(out, SR_CONFIRMATION_CODE_CHARS, "%" PRIu64 "-%016" PRIx64, action->id,
                   sr_siphash(key, sr_bytes_of(action->requester)));
    return out;
}

const char *sr_erasure_confirmation_code(uint64_t cluster_id,
                                         const Strongroom__ErasureRecord *record,
                                         char out[SR_CONFIRMATION_CODE_CHARS])
{
    uint8_t key[SR_SIPHASH_KEY_BYTES];
    sr_put_u64(key, cluster_id);
    /* A suspension changes the code. One that is left in a file must not approve the request again
     * when a hold is released years later. */
    sr_put_u64(key + sizeof(uint64_t),
               (record->suspension != NULL ? record->suspension : record->request)->time_ms);
    /* So does a new review. If the person has been admitted again, apply rejects the approval and
     * stores a review with a higher revision. The voter would otherwise approve that in its next
     * pass. */
    uint8_t review[2 * sizeof(uint64_t)];
    sr_put_u64(review,
               sr_siphash(key, (struct sr_bytes){record->subject.data, record->subject.len}));
    sr_put_u64(review + sizeof(uint64_t), (uint64_t)record->revision);
    (void)snprintf(out, SR_CONFIRMATION_CODE_CHARS, SR_ERASURE_CODE_PREFIX "%016" PRIx64,
                   sr_siphash(key, (struct sr_bytes){review, sizeof(review)}));
    return out;
}

bool sr_is_confirmation_code(const char *text)
{
    size_t id_digits = strspn(text, "0123456789");
    if (id_digits == 0 || text[id_digits] != '-') {
        return false;
    }
    const char *hash = text + id_digits + 1;
    return strspn(hash, "0123456789abcdef") == HASH_DIGITS && hash[HASH_DIGITS] == 0;
}
