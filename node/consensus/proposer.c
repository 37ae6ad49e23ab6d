/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes for one caller at a time, which holds the mutex and waits on the mailbox for the
 * results. Results of earlier commands that timed out are dropped.
 *
 * This gives background threads a blocking call, although consensus delivers results
 * asynchronously. Each command carries the proposer's *origin*, the random ID of its mailbox, and a
 * rising sequence number. Two concurrent callers would take each other's results, hence the mutex.
 */
#include "node/consensus/proposer.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "proto/command.h"

struct sr_proposer {
    pthread_mutex_t mutex; /* held while proposing; protects sequence */
    struct sr_mailbox mailbox;
    uint64_t origin;
    uint64_t sequence;
    /* NULL before the start and after the stop. It is atomic, so that sr_proposer_stop can
     * interrupt a caller that holds the mutex. */
    _Atomic(struct sr_consensus *) consensus;
};

struct sr_proposer *sr_proposer_new(struct sr_origins *origins)
{
    struct sr_proposer *proposer = sr_zalloc(sizeof(*proposer));
    pthread_mutex_init(&proposer->mutex, NULL);
    /* There is no event loop to wake, because the caller blocks on the mailbox itself. */
    sr_mailbox_init(&proposer->mailbox, NULL, NULL);
    proposer->origin = sr_origins_add(origins, &proposer->mailbox);
    return proposer;
}

static void free_results(struct sr_msg *list)
{
    while (list != NULL) {
        struct sr_result *result = sr_container(list, struct sr_result, msg);
        list = list->next;
        sr_result_free(result);
    }
}

void sr_proposer_free(struct sr_proposer *proposer)
{
    if (proposer == NULL) {
        return;
    }
    /* Results may have arrived after their caller timed out, and closing a mailbox that is not
     * empty aborts the node. The origin is never removed, because other threads read the origins
     * without a lock. So consensus must have stopped, or it could post to the freed mailbox. */
    free_results(sr_mailbox_take(&proposer->mailbox));
    sr_mailbox_close(&proposer->mailbox);
    pthread_mutex_destroy(&proposer->mutex);
    sr_free(proposer);
}

void sr_proposer_start(struct sr_proposer *proposer, struct sr_consensus *consensus)
{
    sr_check(atomic_load(&proposer->consensus) == NULL); /* only once */
    atomic_store(&proposer->consensus, consensus);
}

void sr_proposer_stop(struct sr_proposer *proposer)
{
    atomic_store(&proposer->consensus, NULL);
    /* The wakeup follows the store, so that a waiting caller sees the NULL. Otherwise that caller
     * could sleep until its timeout, and delay the shutdown for as long. */
    sr_mailbox_wake(&proposer->mailbox);
    /* Wait for the current caller to return. It may still be using consensus, which is freed
     * next. */
    pthread_mutex_lock(&proposer->mutex);
    pthread_mutex_unlock(&proposer->mutex);
}

/* Returns NULL if the command is too large. */
static struct sr_proposal *make_proposal(const struct sr_proposer *proposer,
                                         Strongroom__Command *command, const char *actor)
{
    command->origin = proposer->origin;
    command->sequence = proposer->sequence;
    /* No client has made this call, so the caller names the author for the audit log. */
    command->actor = sr_unconst(actor);
    /* Apply must be deterministic, and cannot read a clock, so the command carries the time. */
    command->wall_ms = sr_clock_wall_ms();
    struct sr_proposal *proposal = sr_zalloc(sizeof(*proposal));
    /* Consensus needs these to report a failure without unpacking the command. */
    proposal->origin = command->origin;
    proposal->sequence = command->sequence;
    if (sr_command_pack(command, &proposal->command) == SR_API_NONE) {
        return proposal;
    }
    sr_proposal_free(proposal);
    return NULL;
}

/* The commands of the current caller. */
struct awaited {
    uint64_t first; /* sequence */
    size_t count;   /* without a result */
    enum sr_api_error error;
};

/* Takes the results that have arrived, and drops those of earlier callers, which would otherwise be
 * mistaken for this caller's. Returns true once no result is missing. */
static bool take_results(struct sr_proposer *proposer, struct awaited *awaited)
{
    struct sr_msg *list = sr_mailbox_take(&proposer->mailbox);
    for (struct sr_msg *msg = list; msg != NULL; msg = msg->next) {
        const struct sr_result *result = sr_container(msg, struct sr_result, msg);
        /* Results arrive in any order, and the first error is kept, so that a later success cannot
         * hide it. A command gets two results if consensus reports a timeout and the command is
         * applied anyway. The count can then reach 0 early, and must not wrap around. Counting is
         * still enough, because one of the two is an error, so it causes no false success. */
        if (result->sequence >= awaited->first && awaited->count > 0) {
            awaited->error = awaited->error != SR_API_NONE ? awaited->error : result->error;
            awaited->count--;
        }
    }
    free_results(list);
    return awaited->count == 0;
}

static enum sr_api_error await_results(struct sr_proposer *proposer, struct awaited *awaited,
                                       unsigned timeout_ms)
{
    uint64_t deadline_ms = sr_clock_monotonic_ms() + timeout_ms;
    /* Results are taken first, so that a known outcome wins over a stop or a timeout. After either
     * of those, the commands may still be applied. */
    while (!take_results(proposer, awaited)) {
        uint64_t now_ms = sr_clock_monotonic_ms();
        if (atomic_load(&proposer->consensus) == NULL) {
            return SR_API_STOPPED;
        }
        if (now_ms >= deadline_ms) {
            return SR_API_TIMED_OUT;
        }
        sr_mailbox_wait(&proposer->mailbox, (int64_t)(deadline_ms - now_ms));
    }
    return awaited->error;
}

static enum sr_api_error submit(struct sr_proposer *proposer, Strongroom__Command command,
                                const char *actor)
{
    struct sr_consensus *consensus = atomic_load(&proposer->consensus);
    if (consensus == NULL) {
        return SR_API_STOPPED;
    }
    proposer->sequence++;
    struct sr_proposal *proposal = make_proposal(proposer, &command, actor);
    if (proposal == NULL) {
        return SR_API_REQUEST_TOO_LARGE;
    }
    if (!sr_consensus_propose(consensus, proposal)) {
        /* Consensus is stopping or has no space for the proposal, and has not taken ownership of
         * it. No result will follow, so it must not be awaited. */
        sr_proposal_free(proposal);
        return SR_API_TOO_MANY_REQUESTS;
    }
    return SR_API_NONE;
}

enum sr_api_error sr_proposer_propose_all(struct sr_proposer *proposer,
                                          const Strongroom__Command *commands, size_t count,
                                          const char *actor, unsigned timeout_ms)
{
    pthread_mutex_lock(&proposer->mutex);
    struct awaited awaited = {.first = proposer->sequence + 1};
    /* Submit all commands before waiting, so that they can share a log entry. Those after one that
     * cannot be submitted are not proposed. */
    for (size_t i = 0; i < count && awaited.error == SR_API_NONE; i++) {
        awaited.error = submit(proposer, commands[i], actor);
        awaited.count += awaited.error == SR_API_NONE;
    }
    /* Even after an error, the commands that were submitted before it are awaited, because they can
     * still take effect. */
    enum sr_api_error error = await_results(proposer, &awaited, timeout_ms);
    pthread_mutex_unlock(&proposer->mutex);
    return error;
}

enum sr_api_error sr_proposer_propose(struct sr_proposer *proposer, Strongroom__Command command,
                                      const char *actor, unsigned timeout_ms)
{
    return sr_proposer_propose_all(proposer, &command, 1, actor, timeout_ms);
}

/* The audit log is replicated, so even an event on a single node must be proposed as a command. */
enum sr_api_error sr_proposer_audit(struct sr_proposer *proposer, const char *operation,
                                    const char *detail, const char *actor, unsigned timeout_ms)
{
    Strongroom__V1__AuditEvent event = STRONGROOM__V1__AUDIT_EVENT__INIT;
    event.operation = sr_unconst(operation);
    event.outcome = sr_unconst("ok");
    event.detail = (ProtobufCBinaryData){sr_bytes_of(detail).size, sr_unconst(detail)};
    Strongroom__V1__AuditChange change = SR_AUDIT_CHANGE(EVENT, event, &event);
    return sr_proposer_propose(proposer, SR_COMMAND(AUDIT, audit, &change), actor, timeout_ms);
}
