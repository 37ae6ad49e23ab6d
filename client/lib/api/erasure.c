/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the calls that request, cancel, and query the erasure of a subject.
 */
#include "client/lib/api/kv.h"
#include "proto/erasure.pb-c.h"

/* Sets result.erasure from the messages that describe it, either of which may be NULL. */
static void describe(struct call *call, const Strongroom__HiddenSubject *hidden,
                     const Strongroom__ErasureEntry *entry)
{
    struct strongroom_erasure *erasure = call_alloc(call, &call->arena, sizeof(*erasure));
    if (erasure != NULL && hidden != NULL) {
        *erasure = (struct strongroom_erasure){STRONGROOM_ERASURE_HIDDEN, hidden->time_ms,
                                               hidden->due_ms, hidden->records};
    } else if (erasure != NULL && entry != NULL) {
        *erasure = (struct strongroom_erasure){STRONGROOM_ERASURE_DESTROYING, entry->time_ms, 0,
                                               entry->records};
    }
    call->result.erasure = erasure;
}

static void on_requested(struct call *call)
{
    const Strongroom__V1__EraseResponse *response = call->response;
    if (call_is_ok(call)) {
        call->result.revision = kv_revision(call, response->header);
        describe(call, response->hidden, response->erasure);
    }
}

static void on_canceled(struct call *call)
{
    const Strongroom__V1__EraseResponse *response = call->response;
    if (call_is_ok(call)) {
        call->result.revision = kv_revision(call, response->header);
        describe(call, NULL, NULL);
    }
}

static enum strongroom_code change(struct strongroom *client, const char *path, call_step *then,
                                   struct strongroom_bytes subject, const char *reason,
                                   const struct strongroom_options *options,
                                   const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    Strongroom__V1__EraseRequest request = STRONGROOM__V1__ERASE_REQUEST__INIT;
    request.subject = binary_of(subject);
    request.reason = (char *)(uintptr_t)reason;
    if (call != NULL && (reason == NULL || options->fence != NULL)) {
        call_fail(call, STRONGROOM_INVALID, "an erasure needs a reason, and cannot be fenced");
    } else if (call != NULL) {
        call_send(call, &(struct method){path, &strongroom__v1__erase_response__descriptor},
                  CALL_WRITE, &request.base, then);
    }
    return call_run(client, call, ret);
}

enum strongroom_code strongroom_erase(struct strongroom *client, struct strongroom_bytes subject,
                                      const char *reason, const struct strongroom_options *options,
                                      const struct strongroom_result **ret)
{
    return change(client, "/strongroom.v1.Erasure/Erase", on_requested, subject, reason, options,
                  ret);
}

enum strongroom_code strongroom_erase_cancel(struct strongroom *client,
                                             struct strongroom_bytes subject, const char *reason,
                                             const struct strongroom_options *options,
                                             const struct strongroom_result **ret)
{
    return change(client, "/strongroom.v1.Erasure/Cancel", on_canceled, subject, reason, options,
                  ret);
}

static bool is_subject(const struct call *call, ProtobufCBinaryData subject)
{
    const struct key_range *wanted = call->task;
    return sr_bytes_equal((struct sr_bytes){subject.data, subject.len},
                          (struct sr_bytes){wanted->key.data, wanted->key.len});
}

static void on_status(struct call *call)
{
    const Strongroom__V1__ErasureStatusResponse *response = call->response;
    if (!call_is_ok(call)) {
        return;
    }
    if (response->state == NULL) {
        call_fail(call, STRONGROOM_PROTOCOL, "the response has no erasure state");
        return;
    }
    const Strongroom__ErasureState *state = response->state;
    const Strongroom__HiddenSubject *hidden = NULL;
    const Strongroom__ErasureEntry *entry = NULL;
    for (size_t i = 0; i < state->n_hidden; i++) {
        hidden = is_subject(call, state->hidden[i]->subject) ? state->hidden[i] : hidden;
    }
    for (size_t i = 0; i < state->n_pending; i++) {
        entry = is_subject(call, state->pending[i]->subject) ? state->pending[i] : entry;
    }
    if (hidden == NULL && entry == NULL && state->erasures - state->completed > state->n_pending) {
        call_fail(call, STRONGROOM_REJECTED, "too many erasures are incomplete to list them all");
    } else {
        call->result.revision = kv_revision(call, response->header);
        describe(call, hidden, entry);
    }
}

enum strongroom_code strongroom_erase_query(struct strongroom *client,
                                            struct strongroom_bytes subject,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    static const struct method method = {"/strongroom.v1.Erasure/Status",
                                         &strongroom__v1__erasure_status_response__descriptor};
    Strongroom__V1__ErasureStatusRequest request = STRONGROOM__V1__ERASURE_STATUS_REQUEST__INIT;
    struct call *call = call_begin(client, &options);
    struct key_range *key = call == NULL ? NULL : call_alloc(call, &call->scratch, sizeof(*key));
    if (key != NULL &&
        kv_keys(call, &call->scratch, subject, &(struct strongroom_options){0}, key)) {
        call->task = key;
        call_send(call, &method, CALL_READ | CALL_TO_LEADER, &request.base, on_status);
    }
    return call_run(client, call, ret);
}
