/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes commands, which are the operations in the Raft log, for the calls of one client loop:
 *
 *   1. Reject the call if the node is overloaded. In the queue, it would time out with an unknown
 *      outcome, whereas a rejection has no effect, and can be retried.
 *   2. Suspend the call. The command gets the loop's origin and the call's sequence number, which
 *      route its result back.
 *   3. Add the caller and the time, because apply must do the same on every node. Then compress and
 *      encrypt the values.
 *   4. Check the caller's share of the node's resources, and pass the command to consensus.
 *
 * The result arrives when this node applies the command, or when consensus rejects it. A hook that
 * returns false has already failed the call, or has arranged its retry.
 */
#include "base/clock.h"
#include "node/api/core/internal.h"
#include "node/api/core/request_id.h"
#include "node/api/core/shares.h"
#include "proto/command.h"
#include "proto/message.h"
#include "proto/validate.h"
#include "storage/encryption/aead.h"

/* All commands of calls, including administration, are rejected while more entries than this are
 * committed but not applied, as in etcd. */
#define BACKLOG_ENTRIES_MAX 5000
/* Limits the retries in on_applied. Each needs yet another concurrent change of the state, such as
 * an erasure, or another full log entry, so the limit is rarely reached. The client then gets the
 * last error. */
#define TRIES_MAX 64

static bool is_apply_lagging(const struct sr_api *api)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    return info.commit_index > info.applied_index + BACKLOG_ENTRIES_MAX;
}

/* Whether @command is a client's write of records. Only those are subject to is_overloaded, so that
 * leases, locks, logins, and administration keep working. A lock is written by subrequests, which
 * the API makes on the client's behalf. */
static bool is_plain_write(const struct sr_call *call, const Strongroom__Command *command)
{
    return (command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT ||
            command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN ||
            command->operation_case == STRONGROOM__COMMAND__OPERATION_DELETE_RANGE) &&
           !call->is_subrequest;
}

/* Whether the queue of writes is both long and slow. A long queue alone is a harmless burst, and a
 * slow one alone is an election or a pause of the disk (decision 0108). */
static bool is_overloaded(const struct sr_api *api)
{
    if (api->write_count < API_OVERLOAD_WRITES) {
        return false;
    }
    const struct api_pending *oldest = sr_container(api->writes.next, struct api_pending, link);
    return sr_clock_monotonic_ns() >
           oldest->call->started_ns + (uint64_t)API_OVERLOAD_WAIT_MS * 1000000;
}

static enum sr_api_error submit(struct sr_api *api, Strongroom__Command *command,
                                struct api_pending *pending)
{
    struct sr_proposal *proposal = sr_zalloc(sizeof(*proposal));
    /* These are repeated outside the packed command, so that consensus can address a rejection
     * without unpacking it. */
    proposal->origin = command->origin;
    proposal->sequence = command->sequence;
    enum sr_api_error error = sr_command_pack(command, &proposal->command);
    proposal->mark = api_timing_mark(api, pending);
    if (pending != NULL && proposal->mark != NULL) {
        /* The time of the suspension is too early, because the values were encoded since. */
        sr_call_enter(pending->call, SR_STAGE_REPLICATION, sr_clock_monotonic_ns());
    }
    /* Consensus owns the proposal from now on, unless its queue is full. */
    if (error == SR_API_NONE && sr_consensus_propose(api->env->consensus, proposal)) {
        if (pending != NULL) {
            /* Canceling the call no longer stops the command. With this flag, it still counts
             * toward the caller's limit on writes in progress. */
            pending->is_proposed = true;
        }
        return SR_API_NONE;
    }
    sr_proposal_free(proposal);
    return error != SR_API_NONE ? error : SR_API_TOO_MANY_REQUESTS;
}

/* This is for the node's own commands, which are audit events and the upkeep of sessions. They are
 * not a client's writes, and so skip the hooks and the checks of overload and shares. */
enum sr_api_error api_propose_internal(struct sr_api *api, Strongroom__Command *command,
                                       struct api_pending *pending)
{
    /* A command without a call gets another origin, so that its result cannot match a pending
     * one. */
    command->origin = pending != NULL ? api->origin : api->async_origin;
    command->sequence = pending != NULL ? pending->sequence : ++api->async_sequence;
    command->wall_ms = sr_clock_wall_ms();
    return submit(api, command, pending);
}

struct api_pending *api_propose_with(struct sr_api *api, struct sr_call *call,
                                     Strongroom__Command *command,
                                     const struct api_pending_ops *ops)
{
    /* API_FROM_APPLY makes the call report an unknown outcome if the store fails, because its
     * command may still be committed. */
    sr_check(ops->source == API_FROM_APPLY);
    sr_check((command->operation_case == STRONGROOM__COMMAND__OPERATION__NOT_SET) ==
             api_request_must_cancel(call));
    call->stages.current = SR_STAGE_QUEUE; /* its handler has only built a command */
    bool is_write = is_plain_write(call, command);
    bool is_busy = (is_write && is_overloaded(api)) || is_apply_lagging(api);
    struct api_pending *pending = is_busy ? NULL : api_pending_add(api, call, ops);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return NULL;
    }
    /* The command points to these two. They can be on the stack, because submit packs a copy, but
     * the caller must not use those fields afterward. */
    uint8_t request_id[SR_REQUEST_ID_BYTES];
    Strongroom__Caller caller;
    command->origin = api->origin;
    command->sequence = pending->sequence;
    command->actor = sr_unconst(call->actor);
    command->attribution = sr_binary_from(call->attribution);
    command->wall_ms = sr_clock_wall_ms();
    /* With a request ID, apply recognizes the retry of a write, and returns the stored result. */
    api_request_set_id(call, command, request_id);
    if (!api->hooks->prepare(api, pending, command, &caller)) {
        return NULL;
    }
    /* The limit applies to the command, including the fields added above, with the values as the
     * client has sent them. After compression, it would depend on their content. */
    enum sr_api_error error = sr_validate_size(strongroom__command__get_packed_size(command),
                                               api->env->policy->client.max_request_bytes);
    if (error == SR_API_NONE && !api->hooks->encode(api, pending, command)) {
        return NULL;
    }
    /* This follows the encoding, which finds out whether the command needs a new subject key. */
    enum sr_resource lacking = api_lacking_resource(call->identity, command);
    if (lacking != SR_RESOURCES) {
        api_fail_share(api_pending_drop(api, pending), SR_API_SHARE_EXCEEDED, lacking);
        return NULL;
    }
    if (error != SR_API_NONE || (error = submit(api, command, pending)) != SR_API_NONE) {
        api_pending_fail(api, pending, error);
        return NULL;
    }
    if (is_write) {
        pending->is_write = true;
        sr_list_append(&api->writes, &pending->link);
        api->write_count++;
    }
    /* Apply audits the outcome from now on, so a failure must not be audited here as well. */
    call->on_fail = NULL;
    return pending;
}

/* Fails @call with an error that apply has described (sr_api_error_has_body). */
static void fail_with_body(struct sr_call *call, const struct sr_result *result)
{
    struct sr_reader body = sr_reader_of(result->body.data, result->body.size);
    const char *detail = NULL;
    if (sr_api_error_detail_name(result->error) != NULL && body.size > 0) {
        size_t size = strnlen((const char *)body.data, body.size) + 1;
        detail = (const char *)sr_read_bytes(&body, size).data;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf text = {0};
    sr_buf_append_text(&text, sr_api_error_text(result->error));
    if (sr_reader_left(&body) > 0) {
        struct sr_bytes rest = sr_read_bytes(&body, sr_reader_left(&body));
        sr_buf_append(&text, rest.data, rest.size);
    }
    sr_buf_append_u8(&text, 0);
    struct sr_failure failure = sr_failure_of(result->error, (const char *)text.data);
    failure.detail = detail;
    sr_call_fail_with(call, failure);
}

/* Fails @call, whose command was executed, because its response is not available. */
static void fail_without_response(struct sr_call *call, const struct sr_result *result)
{
    sr_call_fail_api(call,
                     result->wrote_nothing ? SR_API_TXN_WROTE_NOTHING : SR_API_RESULT_NOT_STORED);
}

static void on_applied(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    unsigned tries = pending->tries + 1;
    /* Apply has changed nothing if the other commands of the log entry had used up its budget, or
     * if the command was built from outdated state. Neither is the client's fault, so the call runs
     * through the whole pipeline again, which builds a new command. */
    bool retries = result->error != SR_API_NONE && tries < TRIES_MAX &&
                   (sr_api_error_defers_command(result->error) ||
                    api->hooks->is_stale(pending, result->error));
    struct sr_call *call = api_pending_drop(api, pending);
    if (retries) {
        api_dispatch(api, call, tries);
    } else if (result->error == SR_API_NONE && api_request_must_cancel(call)) {
        /* The write came first. Its result can have records, so it is fetched as by any retry. */
        call->may_have_applied = true;
        api_dispatch(api, call, 0);
    } else if (sr_api_error_has_body(result->error)) {
        fail_with_body(call, result);
    } else if (result->error != SR_API_NONE && result->error != SR_API_RESULT_NOT_STORED) {
        sr_call_fail_api(call, result->error);
    } else if (result->error == SR_API_RESULT_NOT_STORED ||
               (result->body.size > API_COPIED_BYTES_MAX &&
                !sr_call_reserve(call, result->body.size))) {
        /* Unlike a read, a write cannot start over if there is no memory for its response. */
        fail_without_response(call, result);
    } else {
        api_reply_with(api, call, result->revision, result->term, &result->body);
    }
}

void api_propose(struct sr_api *api, struct sr_call *call, Strongroom__Command *command)
{
    /* Without handles_errors, an error would fail the call before on_applied could retry it. */
    static const struct api_pending_ops ops = {
        .source = API_FROM_APPLY, .handles_errors = true, .resume = on_applied};
    (void)api_propose_with(api, call, command, &ops);
}
