/* SPDX-License-Identifier: Apache-2.0
 *
 * Enforces the shares of identities (storage/mvcc/shares/shares.h) on one client loop. A call that
 * needs space beyond its share is rejected (share_checks.c). One that needs time waits (pacing.c).
 */
#ifndef SR_NODE_API_CORE_SHARES_H
#define SR_NODE_API_CORE_SHARES_H

#include "node/api/core/core.h"
#include "storage/mvcc/shares/shares.h"

/* What one loop has of one identity. It is valid until the loop closes. */
struct api_identity {
    struct sr_hashmap_item by_share;
    struct api_identity *next; /* from sr_api.last_identity */
    struct sr_share *share;
    struct sr_api *api;
    struct sr_rpc_account account;
    struct sr_list delayed;      /* api_pending.link of calls that wait, oldest first */
    struct sr_list delayed_link; /* in sr_api.delayed, at least while there are any */
    struct sr_list turn;         /* in share->turns, while has_turn */
    bool has_turn;
    enum sr_resource obstacle;   /* what those calls last waited for */
    size_t running_count;        /* long reads: at most SR_LONG_READS_MAX */
    struct sr_list stalled;      /* reads that wait for one of those, for memory, or for time */
    struct sr_list stalled_link; /* in sr_api.stalled, at least while there are any */
    size_t stream_reads;         /* in this iteration */
    uint64_t work;               /* see api_add_work */
    struct api_identity *next_working;
    uint64_t unchecked_id_ns; /* when it may next add a request ID beyond its share */
};

/* Makes the next api_pacing_poll consider the delayed calls of @identity, on all loops. */
static inline void api_identity_wake(struct api_identity *identity)
{
    if (sr_list_is_empty(&identity->delayed_link)) {
        sr_list_append(&identity->api->delayed, &identity->delayed_link);
    }
}

/* Whether the reads of @identity must wait. */
static inline bool api_must_pause(const struct api_identity *identity)
{
    return sr_share_exceeds(identity->share, SR_RESOURCE_LOOP_TIME) ||
           sr_share_exceeds(identity->share, SR_RESOURCE_RESPONSES);
}

/* ---- share_checks.c ---- */

struct api_identity *api_identity_get(struct sr_api *api, struct sr_share *share);
void api_identities_close(struct sr_api *api);

/* Charges the loop's time since the last call of this to the previous identity, which it returns.
 * From now on, the loop works for @identity. Either may be NULL. */
struct api_identity *api_work_for(struct sr_api *api, struct api_identity *identity);

/* For work that serves many identities at once: api_charge_work divides @elapsed_ns among them, in
 * proportion to the units that they have added. */
static inline void api_add_work(struct api_identity *identity, uint64_t units)
{
    if (identity->work == 0) {
        identity->next_working = identity->api->working;
        identity->api->working = identity;
    }
    identity->work += units;
}
void api_charge_work(struct sr_api *api, uint64_t elapsed_ns);

/* Whether @identity exceeds its share of @resource. If so, that is reported. */
bool api_exceeds(struct api_identity *identity, enum sr_resource resource);
/* Returns the text of @error with both names. It is valid until the next call. */
const char *api_share_message(struct api_identity *identity, enum sr_api_error error,
                              enum sr_resource resource);
/* Fails @call with that text. */
void api_fail_share(struct sr_call *call, enum sr_api_error error, enum sr_resource resource);
/* Returns and reports a resource that the encoded @command needs and @identity has used up, or
 * SR_RESOURCES. */
enum sr_resource api_lacking_resource(struct api_identity *identity,
                                      const Strongroom__Command *command);
/* Returns how much @message counts toward SR_RESOURCE_WRITES. @size is its packed size. */
unsigned api_write_weight(const ProtobufCMessage *message, size_t size);

/* ---- pacing.c ---- */

/* Whether @call, of a method with @flags, may run now. Otherwise it has failed, or is passed to
 * the @dispatch of api_pacing_poll later. */
bool api_pace(struct sr_api *api, struct sr_call *call, unsigned flags);
typedef void api_dispatcher(struct sr_api *api, struct sr_call *call, unsigned tries);
void api_pacing_poll(struct sr_api *api, api_dispatcher *dispatch);
/* Ensures that no other loop wakes this one any more. */
void api_pacing_stop(struct sr_api *api);

#endif
