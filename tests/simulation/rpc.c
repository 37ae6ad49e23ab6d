/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements a call as two queues of messages. It is freed once both the client and the service are
 * done with it.
 */
#include "tests/simulation/rpc.h"

#include <string.h>

#include "base/alloc.h"
#include "tests/simulation/world.h"

enum message_kind {
    MESSAGE_DATA,
    MESSAGE_LAST, /* the response of a unary call */
    MESSAGE_ERROR /* to the client: its text. To the member: the call is canceled */
};

struct message {
    struct sr_list link;
    enum message_kind kind;
    uint64_t at_ns; /* WORLD_NEVER: it has arrived, and waits for the loop */
    size_t size;
    uint8_t data[];
};

struct queue {
    struct sr_list messages;
    size_t count;
    uint64_t last_ns;
};

struct rpc {
    struct sr_call call;
    struct sr_list link;
    struct world *world;
    struct rpc_request request;
    struct rpc **handle;      /* NULL: the client is done */
    struct member_loop *loop; /* NULL: the service is done */
    struct queue in;
    struct queue out;
    struct message *first; /* NULL: the service does not know the call yet */
    uint64_t number;
    uint64_t deadline_ns;
    uint64_t next_ns;
    bool is_blocked; /* the service has rejected a message, and has not resumed the call */
    uint8_t client[1 + sizeof(uint64_t)];
    char token[USERS_TOKEN_BYTES];
};

/* ---- Queues ---- */

static struct message *head(const struct queue *queue)
{
    return queue->count == 0 ? NULL : sr_container(queue->messages.next, struct message, link);
}

static struct message *pop(struct queue *queue)
{
    struct message *message = head(queue);
    sr_list_remove(&message->link);
    queue->count--;
    return message;
}

static void clear(struct queue *queue)
{
    while (queue->count > 0) {
        sr_free(pop(queue));
    }
}

/* Returns where the caller puts the @size bytes. A zero follows them. */
static uint8_t *push(struct rpc *rpc, struct queue *queue, enum message_kind kind, size_t size)
{
    struct world *world = rpc->world;
    struct message *message = sr_zalloc(sizeof(*message) + size + 1);
    uint64_t most_ns = world->rpcs.delay_max_ns + (queue == &rpc->out ? rpc->request.read_ns : 0);
    uint64_t at_ns = world->now_ns + 1 + world_random(world, most_ns);
    queue->last_ns = at_ns > queue->last_ns ? at_ns : queue->last_ns;
    message->kind = kind;
    message->at_ns = queue->last_ns;
    message->size = size;
    sr_list_init(&message->link);
    sr_list_append(&queue->messages, &message->link);
    queue->count++;
    world_earlier(&rpc->next_ns, message->at_ns);
    return message->data;
}

static void respond(struct rpc *rpc, enum message_kind kind, const void *data, size_t size)
{
    if (rpc->handle != NULL) {
        memcpy(push(rpc, &rpc->out, kind, size), data, size);
    }
    if (kind != MESSAGE_DATA) {
        rpc->loop = NULL;
    }
}

static void respond_error(struct rpc *rpc, const char *text)
{
    respond(rpc, MESSAGE_ERROR, text, strlen(text));
}

/* ---- What a service does with a call ---- */

static struct rpc *rpc_of(struct sr_call *call)
{
    struct rpc *rpc = sr_container(call, struct rpc, call);
    sr_check(rpc->loop != NULL); /* a call that has ended must not be used */
    return rpc;
}

static void call_reply(struct sr_call *call, struct sr_buf *message)
{
    respond(rpc_of(call), MESSAGE_LAST, message->data, message->size);
    sr_buf_clear(message);
}

static bool call_has_room(struct sr_call *call)
{
    const struct rpc *rpc = rpc_of(call);
    return rpc->request.window == 0 || rpc->out.count < rpc->request.window;
}

static bool call_send(struct sr_call *call, struct sr_buf *message)
{
    if (!call_has_room(call)) {
        return false;
    }
    respond(rpc_of(call), MESSAGE_DATA, message->data, message->size);
    sr_buf_clear(message);
    return true;
}

static void call_end(struct sr_call *call)
{
    respond_error(rpc_of(call), "the stream has ended"); /* no client here closes its side */
}

static void call_refuse(struct sr_call *call, enum sr_grpc_code code, const char *text)
{
    sr_check(code != SR_GRPC_OK);
    respond_error(rpc_of(call), text);
}

static bool call_read(struct sr_call *call)
{
    (void)call;
    return true;
}

static bool call_gather(struct sr_call *call, size_t size)
{
    (void)call;
    (void)size;
    return true;
}

static void call_resume(struct sr_call *call)
{
    struct rpc *rpc = rpc_of(call);
    rpc->is_blocked = false;
    member_loop_wake(rpc->loop);
}

static const struct sr_call_operations operations = {.reply = call_reply,
                                                     .send = call_send,
                                                     .end = call_end,
                                                     .refuse = call_refuse,
                                                     .read = call_read,
                                                     .gather = call_gather,
                                                     .resume = call_resume,
                                                     .has_room = call_has_room};

const struct rpc_request *rpc_request_of(struct sr_call *call)
{
    return call->operations == &operations ? &rpc_of(call)->request : NULL;
}

/* ---- The member's side ---- */

static void cancel_in_service(struct rpc *rpc)
{
    const struct sr_rpc_handler *handler = &rpc->loop->handler;
    if (rpc->first != NULL) {
        handler->on_cancel(handler->arg, &rpc->call);
    }
    rpc->loop = NULL;
}

static void serve_message(struct rpc *rpc, const struct message *message)
{
    const struct sr_rpc_handler *handler = &rpc->loop->handler;
    if (message->kind == MESSAGE_ERROR) {
        cancel_in_service(rpc);
        return;
    }
    rpc->call.message = (struct sr_bytes){message->data, message->size};
    if (rpc->first == NULL) {
        rpc->first = pop(&rpc->in);
        rpc->call.started_ns = sr_clock_monotonic_ns();
        handler->on_call(handler->arg, &rpc->call);
    } else if (handler->on_message(handler->arg, &rpc->call)) {
        sr_free(pop(&rpc->in));
    } else {
        rpc->is_blocked = true;
    }
}

static void serve(struct rpc *rpc, bool all)
{
    while (rpc->loop != NULL && rpc->in.count > 0) {
        /* Flow control holds back messages, but not a cancellation, which is the last one. */
        const struct message *message =
            rpc->is_blocked ? sr_container(rpc->in.messages.previous, struct message, link)
                            : head(&rpc->in);
        if ((!all && message->at_ns != WORLD_NEVER) ||
            (rpc->is_blocked && message->kind != MESSAGE_ERROR)) {
            return;
        }
        serve_message(rpc, message);
    }
}

void rpcs_serve(struct member_loop *loop, bool all)
{
    sr_list_each (at, &loop->member->world->rpcs.list) {
        struct rpc *rpc = sr_container(at, struct rpc, link);
        if (rpc->loop == loop) {
            serve(rpc, all);
        }
    }
}

void rpcs_disconnect(struct member_loop *loop)
{
    struct world *world = loop->member->world;
    sr_list_each (at, &world->rpcs.list) {
        struct rpc *rpc = sr_container(at, struct rpc, link);
        bool is_open = rpc->loop == loop;
        if (is_open) {
            cancel_in_service(rpc);
        }
        if (rpc->request.member == loop->member->at && rpc->loop == NULL &&
            (is_open || rpc->out.count > 0)) {
            if (world_chance(world, 2)) {
                clear(&rpc->out); /* the responses had not left the machine */
            }
            respond_error(rpc, sr_api_error_text(SR_API_TIMED_OUT_CONNECTION));
        }
    }
}

/* ---- The client's side ---- */

void rpc_send(struct rpc *rpc, const ProtobufCMessage *message)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    protobuf_c_message_pack(message, push(rpc, &rpc->in, MESSAGE_DATA, size));
}

void rpc_start(struct world *world, struct rpc **handle, const struct rpc_request *request)
{
    struct member *member = &world->members[request->member];
    struct rpc *rpc = sr_zalloc(sizeof(*rpc));
    sr_check(*handle == NULL);
    *handle = rpc;
    *rpc = (struct rpc){.call = {.operations = &operations,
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
    if (!member->alive) {
        respond_error(rpc, sr_api_error_text(SR_API_STOPPED));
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
        clear(&rpc->out);
        (void)push(rpc, &rpc->in, MESSAGE_ERROR, 0);
    }
}

static void fail(struct rpc *rpc, const char *text)
{
    enum sr_api_error error = sr_api_error_of_text(text);
    world_trace(rpc->world, "rpc %llu: error %d", (unsigned long long)rpc->number, (int)error);
    rpc_cancel(rpc->handle);
    rpc->request.on_error(rpc->world, rpc->request.arg, error, text);
}

static void receive(struct rpc *rpc, const struct message *message)
{
    if (message->kind == MESSAGE_ERROR) {
        fail(rpc, (const char *)message->data);
        return;
    }
    ProtobufCMessage *response =
        protobuf_c_message_unpack(rpc->request.response, NULL, message->size, message->data);
    sr_check(response != NULL);
    world_trace(rpc->world, "rpc %llu: response", (unsigned long long)rpc->number);
    if (message->kind == MESSAGE_LAST) {
        rpc_cancel(rpc->handle);
    } else if (rpc->loop != NULL && rpc->out.count + 1 == rpc->request.window) {
        member_loop_wake(rpc->loop); /* there is room again */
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

/* USER_EMPTY: the member proposed the write before it knew that authentication is enabled. */
bool rpc_is_transient(enum sr_api_error error)
{
    return rpc_is_outcome_unknown(error) || error == SR_API_NO_LEADER ||
           error == SR_API_LEADER_CHANGED || error == SR_API_TOO_MANY_REQUESTS ||
           error == SR_API_STOPPED || error == SR_API_NO_SPACE || error == SR_API_USER_EMPTY;
}

/* ---- Time ---- */

void rpcs_init(struct world *world)
{
    sr_list_init(&world->rpcs.list);
    world->rpcs.delay_max_ns = world_skewed(world, 100000, 8 * WORLD_MS);
}

static void free_rpc(struct rpc *rpc)
{
    sr_list_remove(&rpc->link);
    clear(&rpc->in);
    clear(&rpc->out);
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
    while (rpc->out.count > 0 && head(&rpc->out)->at_ns <= now_ns) {
        struct message *message = pop(&rpc->out);
        receive(rpc, message);
        sr_free(message);
    }
    if (rpc->deadline_ns <= now_ns) {
        fail(rpc, sr_api_error_text(SR_API_DEADLINE));
    }
    rpc->next_ns = rpc->out.count > 0 ? head(&rpc->out)->at_ns : WORLD_NEVER;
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
