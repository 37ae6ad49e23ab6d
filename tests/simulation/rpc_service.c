/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the member's side of a call: passes its messages to the service, and queues responses.
 */
#include <string.h>

#include "tests/simulation/rpc_internal.h"

uint8_t *queue_push(struct rpc *rpc, struct queue *queue, enum message_kind kind, size_t size)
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
        memcpy(queue_push(rpc, &rpc->out, kind, size), data, size);
    }
    if (kind != MESSAGE_DATA) {
        rpc->loop = NULL;
    }
}

void rpc_respond_error(struct rpc *rpc, enum sr_api_error error, const char *text)
{
    SR_AUTO(sr_buf_close) struct sr_buf message = {0};
    sr_buf_append_u32(&message, error);
    sr_buf_append_text(&message, text);
    respond(rpc, MESSAGE_ERROR, message.data, message.size);
}

/* ---- What a service does with a call ---- */

static struct rpc *rpc_of(struct sr_call *call)
{
    struct rpc *rpc = sr_container(call, struct rpc, call);
    sr_check(rpc->loop != NULL); /* a completed call must not be used */
    return rpc;
}

static void call_reply(struct sr_call *call, struct sr_buf *message)
{
    respond(rpc_of(call), MESSAGE_LAST, message->data, message->size);
    sr_buf_clear(message);
}

static bool call_has_space(struct sr_call *call)
{
    const struct rpc *rpc = rpc_of(call);
    return rpc->request.window == 0 || rpc->out.count < rpc->request.window;
}

static bool call_send(struct sr_call *call, struct sr_buf *message)
{
    if (!call_has_space(call)) {
        return false;
    }
    respond(rpc_of(call), MESSAGE_DATA, message->data, message->size);
    sr_buf_clear(message);
    return true;
}

static void call_end(struct sr_call *call)
{
    /* No client here closes its side. */
    rpc_respond_error(rpc_of(call), SR_API_NONE, "the stream has ended");
}

static void call_reject(struct sr_call *call, const struct sr_failure *failure)
{
    sr_check(failure->error != SR_API_NONE);
    rpc_respond_error(rpc_of(call), failure->error, failure->text);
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

const struct sr_call_operations rpc_operations = {.reply = call_reply,
                                                  .send = call_send,
                                                  .end = call_end,
                                                  .reject = call_reject,
                                                  .read = call_read,
                                                  .reserve = call_gather,
                                                  .resume = call_resume,
                                                  .has_space = call_has_space};

const struct rpc_request *rpc_request_of(struct sr_call *call)
{
    return call->operations == &rpc_operations ? &rpc_of(call)->request : NULL;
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
        rpc->first = queue_pop(&rpc->in);
        rpc->call.started_ns = sr_clock_monotonic_ns();
        handler->on_call(handler->arg, &rpc->call);
    } else if (handler->on_message(handler->arg, &rpc->call)) {
        sr_free(queue_pop(&rpc->in));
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
                            : queue_head(&rpc->in);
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
                queue_clear(&rpc->out); /* the responses had not left the machine */
            }
            rpc_respond_error(rpc, SR_API_TIMED_OUT_CONNECTION,
                              sr_api_error_text(SR_API_TIMED_OUT_CONNECTION));
        }
    }
}
