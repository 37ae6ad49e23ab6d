/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes commands. The result arrives when this node applies the command, or when consensus
 * rejects it.
 */
#include "base/clock.h"
#include "node/api/core/internal.h"
#include "node/api/core/request_id.h"
#include "node/api/core/shares.h"
#include "proto/command.h"
#include "proto/validate.h"
#include "storage/encryption/aead.h"

/* Writes are rejected while more entries than this are committed but not applied, as in etcd. */
#define BACKLOG_ENTRIES_MAX 5000
/* Each retry of a write takes yet another concurrent state change, such as an erasure, or another
 * full log entry. */
#define TRIES_MAX 64

static bool is_apply_lagging(const struct sr_api *api)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    return info.commit_index > info.applied_index + BACKLOG_ENTRIES_MAX;
}

/* Whether @command is a client's write of records. Only those are rejected under overload, so that
 * leases, locks, logins, and administration keep working. */
static bool is_plain_write(const struct sr_call *call, const Strongroom__Command *command)
{
    return (command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT ||
            command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN ||
            command->operation_case == STRONGROOM__COMMAND__OPERATION_DELETE_RANGE) &&
           !api_is_subrequest(call);
}

/* A long queue alone is a burst, and a slow one alone is an election or a pause of the disk
 * (decision 0108). */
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
    proposal->origin = command->origin;
    proposal->sequence = command->sequence;
    enum sr_api_error error = sr_command_pack(command, &proposal->command);
    if (error == SR_API_NONE && sr_consensus_propose(api->env->consensus, proposal)) {
        if (pending != NULL) {
            pending->is_proposed = true;
        }
        return SR_API_NONE;
    }
    sr_proposal_free(proposal);
    return error != SR_API_NONE ? error : SR_API_TOO_MANY_REQUESTS;
}

enum sr_api_error api_propose_internal(struct sr_api *api, Strongroom__Command *command,
                                       struct api_pending *pending)
{
    command->origin = pending != NULL ? api->origin : api->async_origin;
    command->sequence = pending != NULL ? pending->sequence : ++api->async_sequence;
    command->wall_ms = sr_clock_wall_ms();
    return submit(api, command, pending);
}

struct api_pending *api_propose_with(struct sr_api *api, struct sr_call *call,
                                     Strongroom__Command *command,
                                     const struct api_pending_ops *ops)
{
    sr_check(command->operation_case != STRONGROOM__COMMAND__OPERATION__NOT_SET &&
             ops->source == API_FROM_APPLY);
    bool is_write = is_plain_write(call, command);
    bool is_busy = (is_write && is_overloaded(api)) || is_apply_lagging(api);
    struct api_pending *pending = is_busy ? NULL : api_pending_add(api, call, ops);
    if (pending == NULL) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return NULL;
    }
    uint8_t request_id[SR_REQUEST_ID_BYTES];
    Strongroom__Caller caller;
    command->origin = api->origin;
    command->sequence = pending->sequence;
    command->actor = sr_unconst(call->actor);
    command->wall_ms = sr_clock_wall_ms();
    api_request_set_id(call, command, request_id);
    if (!api->hooks->prepare(api, pending, command, &caller)) {
        return NULL;
    }
    enum sr_api_error error = sr_validate_size(strongroom__command__get_packed_size(command),
                                               api->env->policy->client.max_request_bytes);
    if (error == SR_API_NONE && !api->hooks->encode(api, pending, command)) {
        return NULL;
    }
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
    call->on_fail = NULL; /* apply audits the outcome */
    return pending;
}

static void on_applied(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    unsigned tries = pending->tries + 1;
    bool retries =
        result->error != SR_API_NONE && tries < TRIES_MAX &&
        (result->error == SR_API_ENTRY_FULL || api->hooks->is_stale(pending, result->error));
    struct sr_call *call = api_pending_drop(api, pending);
    if (retries) {
        api_dispatch(api, call, tries);
    } else if (sr_api_error_has_detail(result->error)) {
        SR_AUTO(sr_buf_wipe) struct sr_buf text = {0};
        sr_buf_append_text(&text, sr_api_error_text(result->error));
        sr_buf_append(&text, result->body.data, result->body.size);
        sr_buf_append_u8(&text, 0);
        sr_call_fail(call, sr_api_error_code(result->error), (const char *)text.data);
    } else if (result->error != SR_API_NONE) {
        sr_call_fail_api(call, result->error);
    } else if (result->body.size > API_COPIED_BYTES_MAX &&
               !sr_call_reserve(call, result->body.size)) {
        sr_call_fail_api(call, SR_API_RESULT_NOT_STORED); /* the write has taken effect */
    } else {
        api_reply_with(api, call, result->revision, result->term, &result->body);
    }
}

void api_propose(struct sr_api *api, struct sr_call *call, Strongroom__Command *command)
{
    static const struct api_pending_ops ops = {
        .source = API_FROM_APPLY, .handles_errors = true, .resume = on_applied};
    (void)api_propose_with(api, call, command, &ops);
}
