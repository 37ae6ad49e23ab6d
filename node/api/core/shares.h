/* SPDX-License-Identifier: Apache-2.0
 *
 * Enforces the shares of identities (storage/mvcc/shares/shares.h) on one client loop. A call that
 * needs space beyond its share is rejected (share_checks.c). One that needs time waits (pacing.c).
 *
 * An identity is a user, or without one, the name in a certificate. Its share is the part of each
 * resource that it may use, so that one faulty application cannot lock out the others. All loops of
 * a node charge the same struct sr_share. The functions run on the loop that owns their arguments.
 */
#ifndef SR_NODE_API_CORE_SHARES_H
#define SR_NODE_API_CORE_SHARES_H

#include "node/api/core/core.h"
#include "storage/mvcc/shares/shares.h"

/* What one loop has of one identity. It is valid until the loop closes. */
struct api_identity {
    struct sr_hashmap_item by_share;
    /* The list from sr_api.last_identity. Stopping and closing the loop must visit every identity,
     * and the hash map can only look one up. */
    struct api_identity *next;
    struct sr_share *share;
    struct sr_api *api;
    /* Lets the RPC server limit connections, open calls, and requests that are still arriving. */
    struct sr_rpc_account account;
    struct sr_list delayed;      /* api_pending.link of calls that wait, oldest first */
    struct sr_list delayed_link; /* in sr_api.delayed, at least while there are any */
    /* In share->turns while has_turn is set, and guarded by the mutex of the shares. Loops with
     * delayed calls take turns, or the one on which a call finishes would always start the next. */
    struct sr_list turn;
    bool has_turn;
    /* What the delayed calls last waited for, so that only a change is reported. */
    enum sr_resource obstacle;
    /* The long reads in progress. Each holds its partial response, so at most SR_LONG_READS_MAX
     * continue. */
    size_t running_count;
    struct sr_list stalled;      /* reads that wait for one of those, for memory, or for time */
    struct sr_list stalled_link; /* in sr_api.stalled, at least while there are any */
    /* The streams that wanted to read in this iteration. Only SR_LONG_READS_MAX of them do, so that
     * an identity with many streams cannot make one iteration arbitrarily long. */
    size_t stream_reads;
    uint64_t work; /* see api_add_work */
    struct api_identity *next_working;
    /* When it may next add a request ID beyond its share. IDs expire only by the times in commands,
     * so one command a second must get through. */
    uint64_t unchecked_id_ns;
};

/* Makes this loop's next api_pacing_poll consider the delayed calls of @identity, and wake another
 * loop if it is that one's turn. It does not schedule the poll. Call it when something that they
 * may be waiting for is freed, such as when a call finishes. */
static inline void api_identity_wake(struct api_identity *identity)
{
    if (sr_list_is_empty(&identity->delayed_link)) {
        sr_list_append(&identity->api->delayed, &identity->delayed_link);
    }
}

/* Whether the reads of @identity must wait. A read uses the loop's time and memory for its
 * response. Both become available again, so the read is delayed and not rejected. */
static inline bool api_must_pause(const struct api_identity *identity)
{
    return sr_share_exceeds(identity->share, SR_RESOURCE_LOOP_TIME) ||
           sr_share_exceeds(identity->share, SR_RESOURCE_RESPONSES);
}

/* ---- share_checks.c ---- */

/* Returns this loop's state for @share, and creates it at the first use. */
struct api_identity *api_identity_get(struct sr_api *api, struct sr_share *share);
void api_identities_close(struct sr_api *api);

/* Charges the time since the last call of this function to the previous identity, which it returns.
 * From now on, the loop works for @identity. Either may be NULL. Pass the result back when the work
 * is done, or @identity keeps being charged, even while the loop is idle. */
struct api_identity *api_work_for(struct sr_api *api, struct api_identity *identity);

/* For work that serves many identities at once: api_charge_work divides @elapsed_ns among them, in
 * proportion to the units that they have added. @units must not be 0, because a sum of 0 marks an
 * identity that is not in the list yet. */
static inline void api_add_work(struct api_identity *identity, uint64_t units)
{
    sr_check(units > 0);
    if (identity->work == 0) {
        identity->next_working = identity->api->working;
        identity->api->working = identity;
    }
    identity->work += units;
}
void api_charge_work(struct sr_api *api, uint64_t elapsed_ns);

/* Whether @identity exceeds its share of @resource. If so, that is reported. Call it where work is
 * then rejected or delayed, so that the operator can see which identity is being limited. */
bool api_exceeds(struct api_identity *identity, enum sr_resource resource);
/* Returns the text of @error with the names of the resource and the identity. It is valid until the
 * next call on this loop. It is for rejections that api_fail_share cannot deliver, such as that of
 * one watcher in a stream that stays open. */
const char *api_share_message(struct api_identity *identity, enum sr_api_error error,
                              enum sr_resource resource);
/* Fails @call with that text. */
void api_fail_share(struct sr_call *call, enum sr_api_error error, enum sr_resource resource);
/* Returns and reports a resource that the encoded @command needs and @identity has used up, or
 * SR_RESOURCES. Administrative commands are exempt, because they are how space is freed. Call it
 * once for a command, because it can consume the allowance of unchecked_id_ns. */
enum sr_resource api_lacking_resource(struct api_identity *identity,
                                      const Strongroom__Command *command);
/* Returns how much @message counts toward SR_RESOURCE_WRITES. @size is its packed size. The real
 * cost is known only after apply, so this is the worst that the request permits. */
unsigned api_write_weight(const ProtobufCMessage *message, size_t size);

/* ---- pacing.c ---- */

/* Whether @call, of a method with @flags, may run now. Otherwise it has failed, or is passed to
 * the @dispatch of api_pacing_poll later. */
bool api_pace(struct sr_api *api, struct sr_call *call, unsigned flags);
typedef void api_dispatcher(struct sr_api *api, struct sr_call *call, unsigned tries);
/* Runs the delayed calls whose turn has come, and rejects those that have waited too long. */
void api_pacing_poll(struct sr_api *api, api_dispatcher *dispatch);
/* Ensures that no other loop wakes this one any more. Call it before the loop's mailbox is
 * freed. */
void api_pacing_stop(struct sr_api *api);

#endif
