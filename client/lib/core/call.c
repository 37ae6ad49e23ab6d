/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the call state machine and its memory. Finished calls are cached with their buffers,
 * so that the next call allocates nothing.
 *
 * Invariants:
 * 1. The state determines the list that `link` is in:
 *
 *       QUEUED  client.sendable or client.delayed
 *       SENT    the calls of its endpoint
 *       PARKED  the list of what it waits for, or none
 *       READY   client.background_calls or client.completions; none for a blocking call
 *       HELD    none
 *
 * 2. A call is in client.active, where the tick enforces its deadline, unless it is held or ready.
 * 3. Finishing or failing a call runs no step, but only hands the call to its owner. So it is safe
 *    inside a callback of nghttp2, and while iterating over a list of calls.
 * 4. No stream refers to a call that is not SENT. A late response cannot reach it, or its next
 *    user.
 * 5. Once a write may have taken effect, every failure is reported as OUTCOME_UNKNOWN, until the
 *    cluster has settled the question or the call sends its next request.
 *
 * Everything runs with the mutex. Only call_advance releases it, and only for a held call of the
 * application, which other threads may then mark as canceled, but do not otherwise change.
 */
#include "client/lib/core/call.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "proto/message.h"

#define SPARE_CALLS_MAX 1024
#define SPARE_BYTES_MAX ((size_t)16 << 10)
#define ARENA_BYTES_MAX ((size_t)2 << 30)
/* Servers have a lower limit, unless etcd is configured otherwise. */
#define REQUEST_BYTES_MAX ((size_t)64 << 20)
/* Larger responses are unpacked without the mutex, so they do not block other calls. */
#define LOCKED_UNPACK_BYTES_MAX ((size_t)64 << 10)

struct call *call_new(struct strongroom *client, void *task)
{
    if (client->is_closed) {
        return NULL;
    }
    struct call *call = NULL;
    if (client->spare_count > 0) {
        sr_check(!sr_list_is_empty(&client->spare));
        /* The last one that was used is the most likely to be in the processor's cache. */
        call = call_of(client->spare.previous);
        sr_list_remove(&call->link);
        client->spare_count--;
        memset(call, 0, offsetof(struct call, request));
    } else {
        call = sr_try_zalloc(sizeof(*call));
        if (call == NULL) {
            return NULL;
        }
        sr_arena_init(&call->arena, ARENA_BYTES_MAX);
        sr_arena_init(&call->scratch, ARENA_BYTES_MAX);
    }
    client->references++;
    sr_list_init(&call->link);
    sr_list_init(&call->active);
    sr_list_init(&call->cancel_link);
    call->client = client;
    call->generation = client->replacement.generation;
    call->is_background = true;
    call->task = task;
    call->deadline_ms = CALL_NEVER;
    call->input = &call->response_buf;
    /* These are too large to clear for each call. */
    call->url[0] = 0;
    call->message[0] = 0;
    server_error_clear(&call->error);
    return call;
}

struct call *call_new_for(struct strongroom *client, const struct strongroom_caller *caller,
                          void *task)
{
    struct call *call = call_new(client, task);
    if (call != NULL) {
        call->caller = call_copy_caller(call, &call->scratch, caller);
    }
    if (call != NULL && !call_is_ok(call)) {
        call_drop(call);
        return NULL;
    }
    return call;
}

static void free_call(struct call *call)
{
    sr_check(call->cleanup == NULL);
    sr_buf_close(&call->request);
    sr_buf_close(&call->response_buf);
    sr_arena_close(&call->arena);
    sr_arena_close(&call->scratch);
    sr_free(call);
}

void call_free_spares(struct strongroom *client)
{
    sr_list_each (at, &client->spare) {
        free_call(call_of(at));
    }
    sr_list_init(&client->spare);
    client->spare_count = 0;
}

static void run_once(struct call *call, call_step **slot)
{
    call_step *step = *slot;
    /* The step may set the next one. */
    *slot = NULL;
    if (step != NULL) {
        step(call);
    }
}

void call_dequeue(struct call *call)
{
    if (call->state == CALL_SENT) {
        sr_check(call->attempt.connection != NULL &&
                 call->attempt.sent_bytes <= call->request.size);
        /* A server executes only a complete request. One that counts as sent may still be in our
         * buffer, which errs on the safe side. A caller that knows better resets sent_bytes
         * first. */
        call->outcome_unknown |=
            call_has(call, CALL_CHANGES) && call->attempt.sent_bytes == call->request.size;
        if (call->attempt.stream_id != 0) {
            connection_reset_stream(call->attempt.connection, call->attempt.stream_id);
        }
        call->state = CALL_QUEUED;
    }
    sr_list_remove(&call->link);
}

void call_drop(struct call *call)
{
    if (call == NULL) {
        return;
    }
    struct strongroom *client = call->client;
    sr_check(call->waiter == NULL && client->references > 0);
    call_dequeue(call);
    sr_list_remove(&call->active);
    sr_list_remove(&call->cancel_link);
    run_once(call, &call->cleanup);
    client->references--;
    /* Nothing would free the spares of a closed client. And without the limit on their size, a few
     * large values would occupy memory for as long as the client lives. */
    if (client->is_closed || client->spare_count == SPARE_CALLS_MAX ||
        call->request.capacity > SPARE_BYTES_MAX || call->response_buf.capacity > SPARE_BYTES_MAX) {
        free_call(call);
        return;
    }
    sr_arena_reset(&call->arena);
    sr_arena_reset(&call->scratch);
    sr_list_append(&client->spare, &call->link);
    client->spare_count++;
}

void call_release(struct call *call)
{
    sr_check(call->state == CALL_HELD);
    if (call->is_kept) {
        call->is_kept = false;
    } else {
        call_drop(call);
    }
}

static void make_sendable(struct call *call)
{
    sr_check(call->state == CALL_QUEUED);
    struct sr_list *sendable = &call->client->sendable;
    /* Appending to the first element inserts before it. A lease could expire while its renewal
     * waits behind thousands of calls. */
    sr_list_append(call_has(call, CALL_URGENT) ? sendable->next : sendable, &call->link);
    call->client->has_work = true;
}

void call_delay(struct call *call, uint64_t ms)
{
    struct strongroom *client = call->client;
    sr_check(call->state == CALL_QUEUED);
    call->wake_ms = client->now_ms + ms;
    sr_list_remove(&call->link);
    if (ms == 0) {
        make_sendable(call);
    } else {
        sr_list_append(&client->delayed, &call->link);
    }
}

void call_wake_delayed(struct strongroom *client)
{
    /* Those that still cannot be sent are delayed again, so a needless wake is harmless. */
    sr_list_each (at, &client->delayed) {
        call_delay(call_of(at), 0);
    }
}

static void deliver(struct call *call)
{
    sr_check(call->state == CALL_READY);
    struct strongroom *client = call->client;
    if (call->is_background) {
        sr_list_append(&client->background_calls, &call->link);
        client->has_work = true;
    } else if (call->done != NULL) {
        sr_list_append(&client->completions, &call->link);
    } else if (call->waiter != NULL) {
        /* The driver sleeps in epoll_wait, where the condition variable does not reach it. A call
         * without a waiter is still with its own thread, which checks it before it sleeps. */
        client->has_work |= call->waiter == client->driver;
        pthread_cond_signal(&call->waiter->cond);
    }
}

void call_finish(struct call *call)
{
    sr_check(!call->is_finished);
    call_dequeue(call);
    sr_list_remove(&call->active);
    call->state = CALL_READY;
    deliver(call);
}

void call_fail(struct call *call, enum strongroom_code code, const char *format, ...)
{
    sr_check(code != STRONGROOM_OK);
    /* An argument may be the call's own message, which vsnprintf must not overwrite as it reads. */
    char text[CALL_MESSAGE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    memcpy(call->message, text, strlen(text) + 1);
    if (call->state != CALL_HELD) {
        call_finish(call);
    }
    /* call_finish may just have set outcome_unknown. A repeat that fails before it is sent has
     * revealed nothing about the original. */
    call->result.code =
        call->outcome_unknown || call->is_repeat ? STRONGROOM_OUTCOME_UNKNOWN : code;
}

void call_fail_no_memory(struct call *call)
{
    call_fail(call, STRONGROOM_NO_MEMORY, "out of memory");
}

void *call_alloc(struct call *call, struct sr_arena *arena, size_t size)
{
    void *memory = sr_arena_alloc(arena, size);
    if (memory == NULL) {
        call_fail_no_memory(call);
        return NULL;
    }
    return memset(memory, 0, size);
}

char *call_copy(struct call *call, struct sr_arena *arena, struct strongroom_bytes bytes)
{
    /* The limit keeps the sum from wrapping around. The arena rejects that size anyway. */
    char *copy =
        call_alloc(call, arena, (bytes.size < ARENA_BYTES_MAX ? bytes.size : ARENA_BYTES_MAX) + 1);
    return copy == NULL || bytes.size == 0 ? copy : memcpy(copy, bytes.data, bytes.size);
}

/* Clears the previous step's result and enters @state. Returns false if the call has failed. */
static bool activate(struct call *call, enum call_state state, call_step *then)
{
    struct strongroom *client = call->client;
    sr_check(call->state == CALL_HELD && !call->is_finished);
    sr_check(state == CALL_QUEUED || state == CALL_PARKED);
    struct strongroom_request_id id = call->result.request_id;
    /* A result describes only the last request. Steps keep what they need in their task. */
    call->result = (struct strongroom_result){
        .request_id = call->is_repeat ? id : (struct strongroom_request_id){{0}}};
    call->message[0] = 0;
    server_error_clear(&call->error);
    call->outcome_unknown = false;
    call->response_type = NULL;
    call->state = state;
    call->then = then;
    sr_list_append(&client->active, &call->active);
    /* A shutdown, a cancellation, or a replacement does not fail a call that is held or ready, so
     * each is checked again here. Background calls outlast a shutdown, because strongroom_close
     * still revokes leases and cancels request IDs. */
    if (call->is_background ? client->is_closed : client->is_shut_down) {
        call_fail(call, STRONGROOM_CANCELLED, "the client was shut down");
    } else if (call->is_canceled) {
        call_fail(call, STRONGROOM_CANCELLED, "the call was canceled");
    } else if (call->generation != client->replacement.generation && !call_has(call, CALL_PROBE)) {
        /* What the call has read so far came from another cluster. A probe is how the client finds
         * the next one. */
        call_fail(call, STRONGROOM_REPLACED, "%s", client->replacement.message);
    } else if (state == CALL_PARKED && client->now_ms >= call->deadline_ms) {
        call_fail(call, STRONGROOM_TIMEOUT,
                  "deadline exceeded"); /* a tick might never observe it */
    } else if (!call->is_background) {
        client_use_fast_tick(client);
    }
    return call_is_ok(call);
}

void call_park(struct call *call, struct sr_list *list, uint64_t wake_ms, call_step *then)
{
    call->wake_ms = wake_ms;
    if (activate(call, CALL_PARKED, then) && list != NULL) {
        sr_list_append(list, &call->link);
    }
}

/* Whether a takeover keeps the effect of this method only together with its request ID. It merges
 * other changes from the backups without their IDs, so a retry would apply those twice (decision
 * 0420). Locks and the publication of a blob use these methods too. */
static bool may_continue_after_takeover(const char *path)
{
    static const enum sr_method_id methods[] = {SR_METHOD_KV_PUT, SR_METHOD_KV_TXN,
                                                SR_METHOD_KV_DELETE_RANGE, SR_METHOD_LEASE_GRANT,
                                                SR_METHOD_LEASE_REVOKE};
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
        if (strcmp(path, sr_method(methods[i])->path) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns the buffer for the @size bytes of the request, or NULL if the call has failed. */
static uint8_t *enqueue(struct call *call, const char *path,
                        const ProtobufCMessageDescriptor *response_type, unsigned traits,
                        size_t size, call_step *then)
{
    sr_check((traits & CALL_STREAM) == 0 || call->on_data != NULL);
    sr_check((traits & CALL_HAS_ID) == 0 || (traits & CALL_CHANGES) != 0);
    /* The application accepts a second execution, which spares the cluster from storing an ID. A
     * repeat must keep its ID, or it would not get the original response. */
    if ((traits & CALL_HAS_ID) != 0 && (call->flags & STRONGROOM_REPEATABLE) != 0 &&
        !call->is_repeat) {
        traits = (traits & ~(unsigned)CALL_HAS_ID) | CALL_REPEATABLE;
    }
    if ((traits & CALL_CHANGES) != 0 && !may_continue_after_takeover(path)) {
        traits |= CALL_ONE_CLUSTER;
    }
    call->is_repeat &= (traits & CALL_HAS_ID) != 0;
    if (!activate(call, CALL_QUEUED, then)) {
        return NULL;
    }
    call->path = path;
    call->response_type = response_type;
    call->traits = traits;
    call->tries = 0;
    call->failovers = 0;
    call->awaited_renewal = 0;
    call->omits_end_user = false;
    call->wake_ms = 0;
    /* From here on, a repeat is like a call whose first attempt may have arrived, and so keeps its
     * request ID. */
    call->outcome_unknown = call->is_repeat;
    call->is_repeat = false;
    sr_buf_clear(&call->request);
    if (size > REQUEST_BYTES_MAX) {
        call->result.hint = CALL_HINT_TOO_LARGE;
        call_fail(call, STRONGROOM_INVALID, "the request is too large: it has %zu bytes", size);
        return NULL;
    }
    if (!sr_buf_try_reserve(&call->request, GRPC_PREFIX_BYTES + size)) {
        call_fail_no_memory(call);
        return NULL;
    }
    make_sendable(call);
    /* This cannot allocate, and so cannot abort. The caller fills in the body before the mutex is
     * released, and so before anything is sent. */
    uint8_t *prefix = sr_buf_extend(&call->request, GRPC_PREFIX_BYTES + size);
    prefix[0] = 0;
    sr_put_u32(prefix + 1, (uint32_t)size);
    return prefix + GRPC_PREFIX_BYTES;
}

void call_send(struct call *call, enum sr_method_id method, unsigned traits,
               const ProtobufCMessage *request, call_step *then)
{
    const struct sr_method *declared = sr_method(method);
    sr_check(request->descriptor == declared->request);
    uint8_t *body = enqueue(call, declared->path, declared->response, traits,
                            protobuf_c_message_get_packed_size(request), then);
    if (body != NULL) {
        protobuf_c_message_pack(request, body);
    }
}

void call_send_empty(struct call *call, enum sr_method_id method, unsigned traits, call_step *then)
{
    (void)enqueue(call, sr_method(method)->path, sr_method(method)->response, traits, 0, then);
}

void call_send_packed(struct call *call, const char *path, unsigned traits,
                      struct strongroom_bytes request, call_step *then)
{
    uint8_t *body = enqueue(call, path, NULL, traits, request.size, then);
    if (body != NULL && request.size > 0) {
        memcpy(body, request.data, request.size);
    }
}

bool call_unpack(struct call *call, const ProtobufCMessageDescriptor *descriptor,
                 struct sr_bytes packed)
{
    struct sr_err err;
    /* The previous response ends here, so a call that repeats its steps does not grow. */
    sr_arena_reset(&call->arena);
    call->response = sr_message_unpack(descriptor, &call->arena, packed.data, packed.size, &err);
    if (call->response == NULL) {
        call_fail(call, err.status == SR_LIMIT ? STRONGROOM_NO_MEMORY : STRONGROOM_PROTOCOL,
                  "invalid response: %s", err.text);
    }
    return call->response != NULL;
}

static void unpack_response(struct call *call)
{
    sr_check(call->response_buf.size >= GRPC_PREFIX_BYTES);
    struct sr_bytes packed = {call->response_buf.data + GRPC_PREFIX_BYTES,
                              call->response_buf.size - GRPC_PREFIX_BYTES};
    /* A background call has no owner that protects it, so another thread could drop it
     * meanwhile. */
    bool is_long = packed.size > LOCKED_UNPACK_BYTES_MAX && !call->is_background;
    if (is_long) {
        client_unlock(call->client);
    }
    (void)call_unpack(call, call->response_type, packed);
    if (is_long) {
        client_lock(call->client);
    }
}

bool call_advance(struct call *call)
{
    sr_check(call->state == CALL_READY);
    sr_list_remove(&call->link);
    call->state = CALL_HELD;
    if (call_is_ok(call) && call->response_type != NULL && !call_has(call, CALL_STREAM)) {
        unpack_response(call);
    }
    /* The step also runs after a failure, so that it can recover or undo its work. */
    run_once(call, &call->then);
    if (call->state != CALL_HELD) {
        return false;
    }
    call->is_finished = true;
    /* A write that may still take effect can be canceled until its result is freed. */
    if (call->is_background || call->result.code != STRONGROOM_OUTCOME_UNKNOWN) {
        sr_list_remove(&call->cancel_link);
    }
    run_once(call, &call->cleanup);
    sr_check(call->is_background || call->client->call_count > 0);
    call->client->call_count -= !call->is_background;
    return true;
}

static struct strongroom_bytes text_or_empty(const char *text)
{
    return strongroom_text(text != NULL ? text : "");
}

const struct strongroom_caller *call_copy_caller(struct call *call, struct sr_arena *arena,
                                                 const struct strongroom_caller *caller)
{
    struct strongroom_caller *copy = caller == NULL ? NULL : call_alloc(call, arena, sizeof(*copy));
    if (copy != NULL) {
        copy->on_behalf_of = call_copy(call, arena, text_or_empty(caller->on_behalf_of));
        copy->purpose = call_copy(call, arena, text_or_empty(caller->purpose));
        copy->correlation_id = call_copy(call, arena, text_or_empty(caller->correlation_id));
        /* The other texts are sent unless they are empty, and this one unless it is NULL. */
        if (caller->end_user_token != NULL) {
            copy->end_user_token = call_copy(call, arena, strongroom_text(caller->end_user_token));
        }
    }
    return call_is_ok(call) ? copy : NULL;
}
