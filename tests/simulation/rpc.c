/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the client's side of a call, and its timing. A call is freed once both the client and
 * the service are done with it.
 */
#include "tests/simulation/rpc.h"

#include <string.h>

#include "tests/simulation/rpc_internal.h"

/* ---- The client's side ---- */

void rpc_send(struct rpc *rpc, const ProtobufCMessage *message)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    protobuf_c_message_pack(message, queue_push(rpc, &rpc->in, MESSAGE_DATA, size));
}

void rpc_start(struct world *world, struct rpc **handle, const struct rpc_request *request)
{
    struct member *member = &world->members[request->member];
    struct rpc *rpc = sr_zalloc(sizeof(*rpc));
    sr_check(*handle == NULL);
    *handle = rpc;
    *rpc = (struct rpc){.call = {.operations = &rpc_operations,
                                 .path = request->path,
                                 .actor = request->actor != NULL ? request->actor : SR_ROOT,
                                 .token = rpc->token,
                                 .deadline_ns = UINT64_MAX,
                                 .has_request_id = request->request_id != 0,
                                 .client = {rpc->client, sizeof(rpc->client)}},
                        .world = world,
                        .request = *request,
                        .handle = handle,
                        .number = ++world->rpcs.started,
                        .client = {sizeof(uint64_t)}};
    rpc->deadline_ns = request->timeout_ns == 0 ? WORLD_NEVER : world->now_ns + request->timeout_ns;
    rpc->next_ns = rpc->deadline_ns;
    users_token(request->token, rpc->token);
    sr_put_u64(rpc->call.request_id, request->request_id);
    bool is_anonymous = world_has_bug(world, WORLD_BUG_AUDIT_GAP) && world_chance(world, 50);
    sr_put_u64(rpc->client + 1, is_anonymous ? 0 : request->op);
    sr_list_init(&rpc->in.messages);
    sr_list_init(&rpc->out.messages);
    sr_list_init(&rpc->link);
    sr_list_append(&world->rpcs.list, &rpc->link);
    world_trace(world, "rpc %llu: %s at member %zu", (unsigned long long)rpc->number,
                strrchr(request->path, '/') + 1, request->member + 1);
    if (!member->alive || !member_has_clients(member)) {
        rpc_respond_error(rpc, SR_API_STOPPED, sr_api_error_text(SR_API_STOPPED));
        return;
    }
    rpc->loop = &member->api.loops[world_random(world, member->api.loop_count)];
    if (world->faults.on && world_chance(world, 200)) { /* a packet is lost and sent again */
        rpc->in.last_ns = world->now_ns + world_random(world, 1000 * WORLD_MS);
    }
    rpc_send(rpc, request->message);
}

void rpc_cancel(struct rpc **handle)
{
    struct rpc *rpc = *handle;
    if (rpc != NULL) {
        *handle = NULL;
        rpc->handle = NULL;
        rpc->deadline_ns = WORLD_NEVER;
        queue_clear(&rpc->out);
        (void)queue_push(rpc, &rpc->in, MESSAGE_ERROR, 0);
    }
}

static void fail(struct rpc *rpc, enum sr_api_error error, const char *text)
{
    world_trace(rpc->world, "rpc %llu: error %d", (unsigned long long)rpc->number, (int)error);
    rpc_cancel(rpc->handle);
    rpc->request.on_error(rpc->world, rpc->request.arg, error, text);
}

void rpcs_fail_all(struct world *world)
{
    sr_list_each (at, &world->rpcs.list) {
        struct rpc *rpc = sr_container(at, struct rpc, link);
        if (rpc->handle != NULL) {
            fail(rpc, SR_API_TIMED_OUT_CONNECTION, sr_api_error_text(SR_API_TIMED_OUT_CONNECTION));
        }
    }
}

static void receive(struct rpc *rpc, const struct message *message)
{
    if (message->kind == MESSAGE_ERROR) {
        fail(rpc, (enum sr_api_error)sr_get_u32(message->data),
             (const char *)message->data + sizeof(uint32_t));
        return;
    }
    ProtobufCMessage *response =
        protobuf_c_message_unpack(rpc->request.response, NULL, message->size, message->data);
    sr_check(response != NULL);
    world_trace(rpc->world, "rpc %llu: response", (unsigned long long)rpc->number);
    if (message->kind == MESSAGE_LAST) {
        rpc_cancel(rpc->handle);
    } else if (rpc->loop != NULL && rpc->out.count + 1 == rpc->request.window) {
        member_loop_wake(rpc->loop); /* the window has space again */
    }
    rpc->request.on_response(rpc->world, rpc->request.arg, response);
    protobuf_c_message_free_unpacked(response, NULL);
}

bool rpc_is_outcome_unknown(enum sr_api_error error)
{
    return error == SR_API_TIMED_OUT || error == SR_API_TIMED_OUT_LEADER ||
           error == SR_API_TIMED_OUT_CONNECTION || error == SR_API_DEADLINE ||
           error == SR_API_OUTCOME_UNKNOWN;
}

/* USER_EMPTY: the member knows that authentication is enabled, but not the user yet. */
bool rpc_is_transient(enum sr_api_error error)
{
    return rpc_is_outcome_unknown(error) || error == SR_API_NO_LEADER ||
           error == SR_API_NOT_FOR_LEARNER || error == SR_API_LEADER_CHANGED ||
           error == SR_API_TOO_MANY_REQUESTS || error == SR_API_THROTTLED ||
           error == SR_API_STOPPED || error == SR_API_NO_SPACE || error == SR_API_USER_EMPTY ||
           error == SR_API_QUARANTINED;
}

/* ---- Scheduling ---- */

void rpcs_init(struct world *world)
{
    sr_list_init(&world->rpcs.list);
    world->rpcs.delay_max_ns = world_skewed(world, 100000, 8 * WORLD_MS);
}

static void free_rpc(struct rpc *rpc)
{
    sr_list_remove(&rpc->link);
    queue_clear(&rpc->in);
    queue_clear(&rpc->out);
    sr_free(rpc->first);
    sr_free(rpc);
}

void rpcs_close(struct world *world)
{
    sr_list_each (at, &world->rpcs.list) {
        free_rpc(sr_container(at, struct rpc, link));
    }
}

uint64_t rpcs_next(const struct world *world)
{
    uint64_t next = WORLD_NEVER;
    sr_list_each (at, &world->rpcs.list) {
        world_earlier(&next, sr_container(at, struct rpc, link)->next_ns);
    }
    return next;
}

static void step(struct rpc *rpc)
{
    uint64_t now_ns = rpc->world->now_ns;
    while (rpc->out.count > 0 && queue_head(&rpc->out)->at_ns <= now_ns) {
        struct message *message = queue_pop(&rpc->out);
        receive(rpc, message);
        sr_free(message);
    }
    if (rpc->deadline_ns <= now_ns) {
        fail(rpc, SR_API_DEADLINE, sr_api_error_text(SR_API_DEADLINE));
    }
    rpc->next_ns = rpc->out.count > 0 ? queue_head(&rpc->out)->at_ns : WORLD_NEVER;
    world_earlier(&rpc->next_ns, rpc->deadline_ns);
    sr_list_each (at, &rpc->in.messages) {
        struct message *message = sr_container(at, struct message, link);
        if (message->at_ns <= now_ns) {
            message->at_ns = WORLD_NEVER;
            if (rpc->loop != NULL) {
                member_loop_wake(rpc->loop);
            }
        }
        world_earlier(&rpc->next_ns, message->at_ns);
    }
}

void rpcs_step(struct world *world)
{
    sr_list_each (at, &world->rpcs.list) {
        struct rpc *rpc = sr_container(at, struct rpc, link);
        if (rpc->next_ns <= world->now_ns) {
            step(rpc);
        }
        if (rpc->handle == NULL && rpc->loop == NULL) {
            free_rpc(rpc);
        }
    }
}
