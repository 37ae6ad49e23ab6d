/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the calls that request, cancel, and query the erasure of a subject, and those for
 * legal holds and retain-until dates. Each is one request, and the server decides what is allowed.
 *
 * The changes cannot be fenced, because only a transaction can check a fence, and they cannot be
 * part of one. They stay with their cluster after a takeover (CALL_ONE_CLUSTER in core/call.c).
 */
#include "client/lib/api/kv.h"
#include "proto/erasure.pb-c.h"
#include "proto/policy.pb-c.h"

/* Sets result.erasure from the messages that describe it, either of which may be NULL. */
static void describe(struct call *call, const Strongroom__HiddenSubject *hidden,
                     const Strongroom__ErasureEntry *entry)
{
    struct strongroom_erasure *erasure = call_alloc(call, &call->arena, sizeof(*erasure));
    if (erasure != NULL && hidden != NULL) {
        *erasure = (struct strongroom_erasure){STRONGROOM_ERASURE_HIDDEN, hidden->time_ms,
                                               hidden->due_ms, hidden->records, false};
    } else if (erasure != NULL && entry != NULL) {
        *erasure = (struct strongroom_erasure){STRONGROOM_ERASURE_DESTROYING, entry->time_ms, 0,
                                               entry->records, false};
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

static void on_policy_changed(struct call *call)
{
    const Strongroom__V1__PolicyChangeResponse *response = call->response;
    if (call_is_ok(call)) {
        call->result.revision = kv_revision(call, response->header);
        call->result.number = (int64_t)response->pending_id;
    }
}

static enum strongroom_code change(struct strongroom *client, enum sr_method_id method,
                                   call_step *then, struct strongroom_bytes subject,
                                   const char *reason, const struct strongroom_options *options,
                                   const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    Strongroom__V1__EraseRequest request = STRONGROOM__V1__ERASE_REQUEST__INIT;
    request.subject = binary_of(subject);
    request.reason = (char *)(uintptr_t)reason;
    if (call != NULL && reason == NULL) {
        call_fail(call, STRONGROOM_INVALID, "an erasure needs a reason");
    } else if (call != NULL) {
        call_send(call, method, CALL_WRITE, &request.base, then);
    }
    return call_run(client, call, ret);
}

enum strongroom_code strongroom_erase(struct strongroom *client, struct strongroom_bytes subject,
                                      const char *reason, const struct strongroom_options *options,
                                      const struct strongroom_result **ret)
{
    return change(client, SR_METHOD_ERASURE_ERASE, on_requested, subject, reason, options, ret);
}

enum strongroom_code strongroom_erase_cancel(struct strongroom *client,
                                             struct strongroom_bytes subject, const char *reason,
                                             const struct strongroom_options *options,
                                             const struct strongroom_result **ret)
{
    return change(client, SR_METHOD_ERASURE_CANCEL, on_canceled, subject, reason, options, ret);
}

/* on_queried passes the server's number on, so that an application can distinguish a state of a
 * newer server from those that it knows. */
#define CHECK_STATE(NAME)                                                                          \
    _Static_assert((int)STRONGROOM_ERASURE_##NAME ==                                               \
                       (int)STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__##NAME,                 \
                   #NAME " has its number in erasure.proto")
CHECK_STATE(NONE);
CHECK_STATE(HIDDEN);
CHECK_STATE(DESTROYING);
CHECK_STATE(COMPLETE);

static void on_queried(struct call *call)
{
    const Strongroom__V1__ErasureQueryResponse *response = call->response;
    struct strongroom_erasure *erasure =
        call_is_ok(call) ? call_alloc(call, &call->arena, sizeof(*erasure)) : NULL;
    if (erasure != NULL) {
        erasure->state = (enum strongroom_erasure_state)response->state;
        erasure->due_ms = response->due_ms;
        erasure->is_held = response->held;
        call->result.erasure = erasure;
        call->result.revision = kv_revision(call, response->header);
    }
}

enum strongroom_code strongroom_erase_query(struct strongroom *client,
                                            struct strongroom_bytes subject,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    Strongroom__V1__ErasureQueryRequest request = STRONGROOM__V1__ERASURE_QUERY_REQUEST__INIT;
    struct call *call = call_begin(client, &options);
    request.subject = binary_of(subject);
    if (call != NULL) {
        call_send(call, SR_METHOD_ERASURE_QUERY, CALL_READ, &request.base, on_queried);
    }
    return call_run(client, call, ret);
}

static enum strongroom_code change_hold(struct strongroom *client, enum sr_method_id method,
                                        struct strongroom_bytes subject, const char *case_name,
                                        const char *reason,
                                        const struct strongroom_options *options,
                                        const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    Strongroom__V1__HoldRequest request = STRONGROOM__V1__HOLD_REQUEST__INIT;
    request.subject = binary_of(subject);
    request.case_name = (char *)(uintptr_t)case_name;
    request.reason = (char *)(uintptr_t)reason;
    if (call != NULL && (case_name == NULL || reason == NULL)) {
        call_fail(call, STRONGROOM_INVALID, "a hold needs a case and a reason");
    } else if (call != NULL) {
        call_send(call, method, CALL_WRITE, &request.base, on_policy_changed);
    }
    return call_run(client, call, ret);
}

enum strongroom_code strongroom_hold(struct strongroom *client, struct strongroom_bytes subject,
                                     const char *case_name, const char *reason,
                                     const struct strongroom_options *options,
                                     const struct strongroom_result **ret)
{
    return change_hold(client, SR_METHOD_POLICY_HOLD, subject, case_name, reason, options, ret);
}

enum strongroom_code strongroom_hold_release(struct strongroom *client,
                                             struct strongroom_bytes subject, const char *case_name,
                                             const char *reason,
                                             const struct strongroom_options *options,
                                             const struct strongroom_result **ret)
{
    return change_hold(client, SR_METHOD_POLICY_RELEASE_HOLD, subject, case_name, reason, options,
                       ret);
}

enum strongroom_code strongroom_retention_set(struct strongroom *client,
                                              struct strongroom_bytes subject,
                                              const char *retain_until, const char *reason,
                                              const struct strongroom_options *options,
                                              const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    Strongroom__V1__SetRetentionRequest request = STRONGROOM__V1__SET_RETENTION_REQUEST__INIT;
    request.subject = binary_of(subject);
    request.reason = (char *)(uintptr_t)reason;
    request.remove = retain_until == NULL;
    if (retain_until != NULL) {
        request.retain_until = (char *)(uintptr_t)retain_until;
    }
    if (call != NULL && reason == NULL) {
        call_fail(call, STRONGROOM_INVALID, "a retain-until date needs a reason");
    } else if (call != NULL) {
        call_send(call, SR_METHOD_POLICY_SET_RETENTION, CALL_WRITE, &request.base,
                  on_policy_changed);
    }
    return call_run(client, call, ret);
}

static void on_retention(struct call *call)
{
    const Strongroom__V1__GetRetentionResponse *response = call->response;
    if (call_is_ok(call)) {
        call->result.revision = kv_revision(call, response->header);
        call->result.retain_until = response->retain_until;
        call->result.number = (int64_t)response->pending_id;
    }
}

enum strongroom_code strongroom_retention_get(struct strongroom *client,
                                              struct strongroom_bytes subject,
                                              const struct strongroom_options *options,
                                              const struct strongroom_result **ret)
{
    Strongroom__V1__GetRetentionRequest request = STRONGROOM__V1__GET_RETENTION_REQUEST__INIT;
    struct call *call = call_begin(client, &options);
    request.subject = binary_of(subject);
    if (call != NULL) {
        call_send(call, SR_METHOD_POLICY_GET_RETENTION, CALL_READ, &request.base, on_retention);
    }
    return call_run(client, call, ret);
}
