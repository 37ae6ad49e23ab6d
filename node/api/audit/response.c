/* SPDX-License-Identifier: Apache-2.0
 *
 * Stands between a service and the transport of its call, so that no method that returns records
 * can send them without an entry, and none needs code for that.
 *
 *    service ──message──► held ──► its keys are proposed ──► applied ──► transport
 *
 * The keys of all messages that arrive while one event is in progress form the next *batch*, so a
 * busy watch needs one commit for many messages. Messages leave in their order, also those without
 * keys. A stream holds about as much here as its transport does, and then has no space.
 *
 * Every completion, failure, and cancellation of a call passes through this file, which then
 * restores the transport's operations. An entry can be committed although the call is interrupted,
 * but never the reverse.
 */
#include "node/api/audit/response.h"

#include <string.h>

#include "base/clock.h"
#include "base/text/escape.h"
#include "node/api/core/shares.h"
#include "proto/history.pb-c.h"
#include "proto/key_pattern.h"
#include "proto/kv.pb-c.h"
#include "proto/message.h"

/* Of the keys in one event. A response can name a million subjects, but a command must be small. */
#define EVENT_KEYS_BYTES_MAX ((size_t)256 * 1024)

struct held_message {
    struct sr_list link;
    struct sr_buf bytes;
    uint64_t batch; /* that must be recorded first; 0: none */
    bool is_reply;  /* the only message of a unary call */
};

struct api_audited_response {
    struct sr_list link; /* in a list of struct api_audit */
    struct sr_api *api;
    struct sr_call *call;
    const struct sr_call_operations *transport;
    enum api_response_kind kind;
    char *user;
    /* Of each event. Its keys are those of the next batch. */
    struct sr_audit_description next;
    bool needs_entry; /* even if the next batch has no keys */
    bool has_entry;   /* so further ones are continuations */

    /* The batch in progress. */
    uint64_t started_batches, recorded_batches;
    struct sr_buf keys;
    size_t recorded_bytes, proposed_bytes; /* of those keys */
    /* Waits for the event. The call itself can be waiting for something else meanwhile. */
    struct sr_call waiter;

    struct sr_list messages;
    size_t held_bytes;
    size_t reserved_bytes;   /* by the service, which shares the call's account with held_bytes */
    bool wants_space;        /* the service waits for a wakeup */
    bool is_finished;        /* the service has replied, or has closed its stream */
    enum sr_api_error error; /* with which the next poll fails the open stream */
};

/* ---- The event ---- */

bool api_audit_omit_spanning_reads(struct sr_api *api)
{
    struct sr_audit_description *description = &api_audit(api)->description;
    struct sr_buf *keys = &description->keys;
    struct sr_reader reader = sr_reader_of(keys->data, keys->size);
    struct sr_audit_key key;
    size_t kept = 0;
    for (size_t at = 0; sr_audit_keys_next(&reader, &key); at = reader.offset) {
        if (key.use != SR_AUDIT_READ ||
            !sr_audit_key_spans_subjects(api_audit_patterns(api), &key)) {
            memmove(keys->data + kept, keys->data + at, reader.offset - at);
            kept += reader.offset - at;
            continue;
        }
        SR_AUTO(sr_buf_wipe) struct sr_buf text = {0};
        (void)sr_escape(key.begin, false, &text);
        sr_buf_append_text(&text, " .. ");
        (void)sr_escape(key.end, false, &text);
        sr_buf_append_u8(&text, 0);
        sr_audit_detail_text(description, SR_AUDIT_REQUESTED, (const char *)text.data);
    }
    bool has_omitted = kept < keys->size;
    keys->size = kept;
    return has_omitted;
}

/* The adjacent keys of one subject in a message, or one key outside any subject. */
struct run {
    struct sr_audit_patterns patterns;
    const Strongroom__V1__AuditPolicy *policy;
    struct sr_buf *out;
    struct sr_bytes subject, first_key;
    bool has_other_keys;
};

/* A subject with several keys is named by its prefix, which keeps the entry small. */
static void end_run(const struct run *run)
{
    if (run->has_other_keys) {
        sr_audit_keys_add_prefix(run->out, SR_AUDIT_READ, run->subject);
    } else if (run->first_key.size > 0) {
        sr_audit_keys_add(run->out, SR_AUDIT_READ, run->first_key, (struct sr_bytes){0});
    }
}

static bool starts_with(struct sr_bytes key, struct sr_bytes prefix)
{
    return key.size >= prefix.size &&
           sr_bytes_equal((struct sr_bytes){key.data, prefix.size}, prefix);
}

static bool is_audited(const Strongroom__V1__AuditPolicy *policy, struct sr_bytes key)
{
    size_t size = 0;
    for (size_t i = 0; i < policy->n_read_prefixes; i++) {
        if (sr_pattern_match(policy->read_prefixes[i], NULL, key, &size)) {
            return true;
        }
    }
    return false;
}

static void visit_key(void *arg, struct sr_bytes key)
{
    struct run *run = arg;
    if (!is_audited(run->policy, key) || sr_bytes_equal(key, run->first_key)) {
        return;
    }
    if (run->subject.size > 0 && starts_with(key, run->subject)) {
        run->has_other_keys = true;
        return;
    }
    end_run(run);
    run->subject = sr_audit_subject_of(run->patterns, key);
    run->first_key = key;
    run->has_other_keys = false;
}

/* Returns the field in which a response of @type names records. Each is a KeyValue, except that a
 * lease lists bare keys, and that the purge in a change feed has only a key. */
static const ProtobufCFieldDescriptor *key_field(const ProtobufCMessageDescriptor *type)
{
    if (type == &etcdserverpb__lease_time_to_live_response__descriptor) {
        return protobuf_c_message_descriptor_get_field_by_name(type, "keys");
    }
    return protobuf_c_message_descriptor_get_field_by_name(
        type == &strongroom__v1__changes_response__descriptor ? &strongroom__v1__change__descriptor
                                                              : &mvccpb__key_value__descriptor,
        "key");
}

/* Adds the audited keys of @message to the next batch. Returns whether it has any. */
static bool add_keys(struct api_audited_response *response, struct sr_bytes message)
{
    const ProtobufCMessageDescriptor *type = sr_method_find(response->call->path)->response;
    struct run run = {.patterns = api_audit_patterns(response->api),
                      .policy = api_audit_state(response->api)->policy,
                      .out = &response->next.keys};
    const struct sr_field_visitor visitor = {
        .field = key_field(type), .visit = visit_key, .arg = &run};
    sr_message_visit(type, message, &visitor);
    end_run(&run);
    return run.first_key.size > 0;
}

/* ---- Closing ---- */

static void free_message(struct api_audited_response *response, struct held_message *message)
{
    sr_list_remove(&message->link);
    response->held_bytes -= message->bytes.size;
    sr_buf_close(&message->bytes);
    sr_free(message);
}

static struct held_message *first_message(const struct api_audited_response *response)
{
    return sr_list_is_empty(&response->messages)
               ? NULL
               : sr_container(response->messages.next, struct held_message, link);
}

static void free_response(struct api_audited_response *response)
{
    if (response->waiter.state != NULL) {
        api_pending_drop(response->api, response->waiter.state);
    }
    while (first_message(response) != NULL) {
        free_message(response, first_message(response));
    }
    sr_list_remove(&response->link);
    sr_audit_description_close(&response->next);
    sr_buf_wipe(&response->keys);
    sr_free(response->user);
    sr_free(response);
}

/* Discards the held messages of @call, and gives it back to its transport. */
static void detach(struct sr_call *call)
{
    struct api_audited_response *response = SR_TAKE(call->audited_response);
    call->operations = response->transport;
    free_response(response);
}

static void stall(struct api_audited_response *response)
{
    sr_list_remove(&response->link);
    sr_list_append(&api_audit(response->api)->stalled_responses, &response->link);
}

/* Handles an event that was not committed. An open stream may be sending at this moment, so it
 * fails only in the next poll. Mere overload does not cancel a watch, whose client might not resume
 * it. */
static void fail(struct api_audited_response *response, enum sr_api_error error)
{
    if (response->is_finished) {
        /* Any other error would let the client of a write conclude that it has had no effect. */
        sr_call_fail_api(response->call, response->kind == API_RESPONSE_OF_WRITE
                                             ? SR_API_RESULT_NOT_STORED
                                             : error);
        return;
    }
    response->error = error != SR_API_TOO_MANY_REQUESTS ? error : SR_API_NONE;
    stall(response);
}

/* ---- Recording and sending ---- */

static void advance(struct api_audited_response *response);

static struct api_audited_response *response_of_waiter(struct sr_call *waiter)
{
    return sr_container(waiter, struct api_audited_response, waiter);
}

static void on_recorded(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    (void)result;
    struct api_audited_response *response = response_of_waiter(api_pending_drop(api, pending));
    response->has_entry = true;
    response->recorded_bytes = response->proposed_bytes;
    if (response->recorded_bytes == response->keys.size) {
        response->recorded_batches++;
        sr_buf_wipe(&response->keys);
    }
    advance(response);
}

static void on_not_recorded(struct sr_call *waiter, const struct sr_failure *failure)
{
    fail(response_of_waiter(waiter), failure->error);
}

/* Starts the event for the next keys of the batch in progress. */
static void describe_event(struct api_audited_response *response)
{
    struct sr_audit_description *event = &api_audit(response->api)->description;
    struct sr_reader rest = sr_reader_of(response->keys.data, response->keys.size);
    rest.offset = response->recorded_bytes;
    struct sr_bytes keys = sr_audit_keys_take(&rest, EVENT_KEYS_BYTES_MAX);
    response->proposed_bytes = rest.offset;
    sr_audit_description_clear(event);
    sr_buf_append(&event->operation, response->next.operation.data, response->next.operation.size);
    sr_buf_append_text(&event->operation, response->has_entry ? ".continued" : "");
    sr_buf_append(&event->detail, response->next.detail.data, response->next.detail.size);
    sr_buf_append(&event->keys, keys.data, keys.size);
}

static enum sr_api_error propose(struct api_audited_response *response)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER, .resume = on_recorded};
    struct sr_api *api = response->api;
    struct sr_call *call = response->call;
    /* A unary call was checked when it was admitted, but a stream can last for days. */
    if (!response->is_finished && !api_accepts_audited_reads(api)) {
        return SR_API_NO_SPACE;
    }
    if (!response->is_finished && api_exceeds(call->identity, SR_RESOURCE_AUDIT)) {
        return SR_API_SHARE_EXCEEDED;
    }
    response->waiter.identity = call->identity;
    response->waiter.is_admitted = call->is_admitted && response->is_finished;
    struct api_pending *pending = api_pending_add(api, &response->waiter, &ops);
    if (pending == NULL) {
        return SR_API_TOO_MANY_REQUESTS;
    }
    describe_event(response);
    enum sr_api_error error = api_audit_propose(api, call, response->user, "admitted", pending);
    if (error != SR_API_NONE) {
        api_pending_drop(api, pending);
    }
    return error;
}

/* Proposes the next event, if one is needed and none is in progress. */
static enum sr_api_error record(struct api_audited_response *response)
{
    bool is_idle = response->recorded_batches == response->started_batches;
    if (is_idle && (response->next.keys.size > 0 || response->needs_entry)) {
        response->keys = SR_TAKE(response->next.keys);
        response->recorded_bytes = 0;
        response->needs_entry = false;
        response->started_batches++;
        is_idle = false;
    }
    return is_idle || response->waiter.state != NULL ? SR_API_NONE : propose(response);
}

static bool reserve_held(struct api_audited_response *response)
{
    return response->transport->reserve(response->call,
                                        response->reserved_bytes + response->held_bytes);
}

/* Sends the messages of a stream that are recorded. */
static void send_recorded(struct api_audited_response *response)
{
    struct held_message *message = NULL;
    while ((message = first_message(response)) != NULL && !message->is_reply &&
           message->batch <= response->recorded_batches) {
        size_t size = message->bytes.size;
        if (!response->transport->send(response->call, &message->bytes)) {
            stall(response);
            break;
        }
        response->held_bytes -= size - message->bytes.size; /* the transport has emptied it */
        free_message(response, message);
    }
    /* Each send has replaced the call's account. The memory is in use either way. */
    (void)reserve_held(response);
    if (message == NULL && SR_TAKE(response->wants_space)) {
        sr_mailbox_wake(response->api->mailbox);
    }
}

/* Completes the finished call, whose keys are all recorded, unless it still has to send some. */
static void complete(struct api_audited_response *response)
{
    struct sr_call *call = response->call;
    struct held_message *message = first_message(response);
    if (message == NULL) {
        detach(call);
        sr_call_end(call);
    } else if (message->is_reply) {
        SR_AUTO(sr_buf_close) struct sr_buf reply = SR_TAKE(message->bytes);
        detach(call);
        call->operations->reply(call, &reply);
    }
}

/* Does whatever is possible now. That can complete a finished call, and free @response. */
static void advance(struct api_audited_response *response)
{
    enum sr_api_error error = response->error != SR_API_NONE ? response->error : record(response);
    if (error != SR_API_NONE) {
        fail(response, error);
        return;
    }
    send_recorded(response);
    if (response->is_finished && response->recorded_batches == response->started_batches) {
        complete(response);
    }
}

/* ---- The operations of the call ---- */

/* Appends @bytes to the held messages, and leaves it empty. */
static void hold(struct api_audited_response *response, struct sr_buf *bytes, bool needs_entry,
                 bool is_reply)
{
    struct held_message *message = sr_zalloc(sizeof(*message));
    message->batch = needs_entry ? response->started_batches + 1 : 0;
    message->is_reply = is_reply;
    response->held_bytes += bytes->size;
    /* A small message is usually in the loop's large buffer. */
    if (bytes->size > API_COPIED_BYTES_MAX) {
        message->bytes = SR_TAKE(*bytes);
    } else {
        sr_buf_append(&message->bytes, bytes->data, bytes->size);
        sr_buf_clear(bytes);
    }
    sr_list_init(&message->link);
    sr_list_append(&response->messages, &message->link);
}

static void on_reply(struct sr_call *call, struct sr_buf *message)
{
    struct api_audited_response *response = call->audited_response;
    bool is_small = message->size <= API_COPIED_BYTES_MAX;
    response->is_finished = true;
    response->reserved_bytes = 0; /* that was for this message */
    (void)add_keys(response, sr_buf_bytes(message));
    hold(response, message, true, true);
    /* Small responses are otherwise sent at once, so nothing has limited their total yet. */
    if (!reserve_held(response) && is_small && response->kind == API_RESPONSE_OF_READ) {
        sr_call_fail_api(call, SR_API_TOO_MANY_REQUESTS);
        return;
    }
    sr_call_enter(call, SR_STAGE_REPLICATION, sr_clock_monotonic_ns());
    advance(response);
}

static bool on_has_space(struct sr_call *call)
{
    struct api_audited_response *response = call->audited_response;
    response->wants_space = first_message(response) != NULL;
    return response->transport->has_space(call) && !response->wants_space;
}

static bool on_send(struct sr_call *call, struct sr_buf *message)
{
    struct api_audited_response *response = call->audited_response;
    bool is_holding = first_message(response) != NULL;
    /* The keys are added only once the message is certain to be taken. */
    if (!response->transport->has_space(call) ||
        (is_holding && response->held_bytes + message->size > SR_STREAM_BYTES_WAITING_MAX)) {
        response->wants_space = is_holding;
        return false;
    }
    bool needs_entry = add_keys(response, sr_buf_bytes(message)) || response->needs_entry;
    response->reserved_bytes = 0; /* as after any send */
    if (!needs_entry && !is_holding) {
        return response->transport->send(call, message);
    }
    hold(response, message, needs_entry, false);
    advance(response);
    return true;
}

static void on_end(struct sr_call *call)
{
    call->audited_response->is_finished = true;
    call->audited_response->reserved_bytes = 0;
    advance(call->audited_response);
}

static void on_reject(struct sr_call *call, const struct sr_failure *failure)
{
    detach(call);
    call->operations->reject(call, failure);
}

static bool on_read(struct sr_call *call)
{
    return call->audited_response->transport->read(call);
}

static bool on_reserve(struct sr_call *call, size_t size)
{
    struct api_audited_response *response = call->audited_response;
    bool fits = response->transport->reserve(call, size + response->held_bytes);
    response->reserved_bytes = fits ? size : response->reserved_bytes;
    return fits;
}

static void on_resume(struct sr_call *call)
{
    call->audited_response->transport->resume(call);
}

void api_audit_response(struct sr_api *api, struct sr_call *call, const char *user,
                        enum api_response_kind kind)
{
    static const struct sr_call_operations waiter_operations = {.reject = on_not_recorded};
    static const struct sr_call_operations operations = {.reply = on_reply,
                                                         .send = on_send,
                                                         .end = on_end,
                                                         .reject = on_reject,
                                                         .read = on_read,
                                                         .reserve = on_reserve,
                                                         .resume = on_resume,
                                                         .has_space = on_has_space,
                                                         .cancel = detach};
    if (call->audited_response != NULL) {
        return;
    }
    const struct sr_audit_description *event = &api_audit(api)->description;
    struct api_audited_response *response = sr_zalloc(sizeof(*response));
    *response = (struct api_audited_response){
        .api = api,
        .call = call,
        .transport = call->operations,
        .kind = kind,
        .user = sr_strdup(user),
        .needs_entry = kind != API_RESPONSE_OF_WATCH,
        .has_entry = kind != API_RESPONSE_OF_READ,
        .waiter = {.operations = &waiter_operations, .path = call->path, .is_long_running = true}};
    sr_buf_append(&response->next.operation, event->operation.data, event->operation.size);
    if (kind != API_RESPONSE_OF_WATCH) { /* whose details are those of only one watcher */
        sr_buf_append(&response->next.detail, event->detail.data, event->detail.size);
    }
    if (kind == API_RESPONSE_OF_READ) { /* such as the compares of a transaction */
        sr_buf_append(&response->next.keys, event->keys.data, event->keys.size);
    }
    sr_list_init(&response->messages);
    sr_list_init(&response->link);
    sr_list_append(&api_audit(api)->responses, &response->link);
    call->audited_response = response;
    call->operations = &operations;
}

void api_audited_responses_poll(struct sr_api *api)
{
    struct api_audit *audit = api_audit(api);
    /* A response that stalls again goes to the end, behind this mark. */
    struct sr_list end;
    sr_list_init(&end);
    sr_list_append(&audit->stalled_responses, &end);
    while (audit->stalled_responses.next != &end) {
        struct api_audited_response *response =
            sr_container(audit->stalled_responses.next, struct api_audited_response, link);
        sr_list_remove(&response->link);
        sr_list_append(&audit->responses, &response->link);
        if (response->error != SR_API_NONE && !response->is_finished) {
            api_stream_fail(api, response->call->stream, response->error);
        } else {
            advance(response);
        }
    }
    sr_list_remove(&end);
}

void api_audited_responses_close(struct api_audit *audit)
{
    struct sr_list *lists[] = {&audit->responses, &audit->stalled_responses};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        while (!sr_list_is_empty(lists[i])) {
            free_response(sr_container(lists[i]->next, struct api_audited_response, link));
        }
    }
}
