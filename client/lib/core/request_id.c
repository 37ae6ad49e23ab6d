/* SPDX-License-Identifier: Apache-2.0
 *
 * Generates request IDs and tracks their age. Resending a write is safe only while the cluster
 * still remembers its ID, so every retry checks that first.
 *
 * An ID's timestamp is read once; after that, its age is measured with a clock that does not jump.
 * An ID of unknown age counts as expired. That costs an unknown outcome, while the opposite mistake
 * would apply a write twice.
 */
#include "client/lib/core/request_id.h"

#include <time.h>

/* The cluster guarantees ten minutes. The margin covers transit time and clock skew. */
#define DEDUP_WINDOW_MS (9 * 60 * 1000)
#define CLOCK_AHEAD_MS  (60 * 1000)

void request_id_make(struct call *call)
{
    sr_check(call_has(call, CALL_HAS_ID) && !call->outcome_unknown);
    struct strongroom *client = call->client;
    uint8_t *bytes = call->result.request_id.bytes;
    sr_put_u64(bytes, client_clock_ms(CLOCK_REALTIME) << 16 | client->credentials.subject_hash);
    sr_put_u64(bytes + 8, client->next_id++);
    if (call_has(call, CALL_ONE_CLUSTER)) {
        sr_put_u32(bytes + 8, call->cluster_mark);
    }
    call->id_created_ms = (int64_t)client->now_ms;
}

void request_id_reuse(struct call *call, const struct strongroom_request_id *id)
{
    int64_t age_ms =
        (int64_t)client_clock_ms(CLOCK_REALTIME) - (int64_t)(sr_get_u64(id->bytes) >> 16);
    call->result.request_id = *id;
    call->cluster_mark = sr_get_u32(id->bytes + 8);
    /* An ID from the future has an unknown age: a clock has moved backward, or another machine has
     * made it. */
    call->id_created_ms =
        (int64_t)call->client->now_ms - (age_ms < -CLOCK_AHEAD_MS ? DEDUP_WINDOW_MS : age_ms);
    call->is_repeat = true;
}

void request_id_clear(struct call *call)
{
    call->result.request_id = (struct strongroom_request_id){{0}};
}

bool request_id_is_deduplicated(const struct call *call)
{
    const struct strongroom *client = call->client;
    /* Under another certificate, the cluster would take the same ID for a new one. */
    return sr_get_u64(call->result.request_id.bytes) != 0 &&
           (uint16_t)sr_get_u64(call->result.request_id.bytes) ==
               client->credentials.subject_hash &&
           (int64_t)client->now_ms - call->id_created_ms < DEDUP_WINDOW_MS;
}

bool request_id_is_for_other_cluster(const struct call *call)
{
    uint64_t id = call->client->cluster_id;
    return call->outcome_unknown && call_has(call, CALL_ONE_CLUSTER) && id != 0 &&
           call->cluster_mark != (uint32_t)id;
}
