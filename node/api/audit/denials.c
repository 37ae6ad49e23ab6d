/* SPDX-License-Identifier: Apache-2.0
 *
 * Audits calls that fail before they reach the log. A client must not be able to fill the disks
 * with rejections, or crowd out those of others. So each certificate or account has a budget for
 * each kind of rejection. Rejections beyond it are counted, and the count becomes an entry.
 *
 * Anyone who reaches a port can call it without proving an identity. Such a caller must not choose
 * any key or text of an entry, which would appear in people's exports. On the console port, which
 * more networks reach, it gets no entry at all, like a failed handshake.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/secret.h"
#include "node/api/audit/audit.h"
#include "node/api/auth/auth.h"
#include "node/api/core/shares.h"
#include "proto/message.h"
#include "storage/audit/key_list.h"

#define BUDGET    200
#define REFILL    2 /* each REFILL_NS */
#define REFILL_NS UINT64_C(10000000000)

/* For the keys of an event, and for its detail. */
#define DENIAL_BYTES_MAX 1024
/* For the message of its error, within that detail. */
#define REASON_BYTES_MAX 200

static struct api_audit_budget *budget_of(struct api_audit *audit, const char *actor,
                                          const char *kind, bool is_unidentified)
{
    struct api_audit_budget *unused = NULL;
    for (size_t i = 0; i < API_AUDIT_BUDGETS - 1; i++) {
        struct api_audit_budget *budget = &audit->budgets[i];
        if (budget->kind != NULL && strcmp(budget->kind, kind) == 0 &&
            strcmp(budget->actor, actor) == 0 && budget->is_unidentified == is_unidentified) {
            return budget;
        }
        unused = unused == NULL && budget->spent == 0 && budget->suppressed == 0 ? budget : unused;
    }
    if (unused == NULL) {
        return &audit->budgets[API_AUDIT_BUDGETS - 1];
    }
    (void)snprintf(unused->actor, sizeof(unused->actor), "%s", actor);
    unused->kind = kind;
    unused->is_unidentified = is_unidentified;
    return unused;
}

/* Harmless errors must not use up the entries for guessed passwords and forbidden keys. */
static const char *kind_of(const char *outcome)
{
    static const enum sr_api_error separate[] = {
        SR_API_AUTHENTICATION_FAILED, SR_API_PERMISSION_DENIED,    SR_API_NOT_ADMINISTRATOR,
        SR_API_EXPORT_DENIED,         SR_API_ATTRIBUTION_REQUIRED, SR_API_TOKEN_REJECTED,
        SR_API_END_USER_REJECTED,     SR_API_END_USER_REQUIRED,    SR_API_CONSOLE_DENIED,
        SR_API_END_USER_DENIED};
    for (size_t i = 0; i < sizeof(separate) / sizeof(separate[0]); i++) {
        if (strcmp(outcome, sr_audit_outcome(separate[i])) == 0) {
            return sr_audit_outcome(separate[i]);
        }
    }
    return "REJECTED";
}

/* Charges the entry of @call to its client's budget. False: the budget is exhausted. */
static bool charge_entry(struct sr_api *api, const struct sr_call *call, const char *kind)
{
    struct api_audit_budget *budget =
        budget_of(api_audit(api), call->identity->share->name, kind, false);
    size_t cost = 1 + call->message.size / DENIAL_BYTES_MAX;
    if (budget->spent + cost > BUDGET) {
        return false;
    }
    budget->spent += (unsigned)cost;
    return true;
}

bool api_audit_has_space(struct sr_api *api, const struct sr_call *call)
{
    return !api_audit_is_on(api) || api_accepts_audited_reads(api) ||
           api_is_named_admin(api, call) ||
           (api->env->policy->cluster.administrators_count == 0 &&
            api_permits_root(api, call) == SR_API_NONE) ||
           charge_entry(api, call, "space");
}

static bool can_record(const struct sr_api *api)
{
    struct sr_consensus_info info;
    sr_consensus_info(api->env->consensus, &info);
    return info.leader != 0 && api_accepts_audited_reads(api);
}

/* A text that is cut gets its closing quote, or it would swallow the details that follow it. */
static void truncate_detail(struct sr_buf *detail)
{
    if (detail->size <= DENIAL_BYTES_MAX) {
        return;
    }
    detail->size = DENIAL_BYTES_MAX - 1;
    bool is_quoted = false;
    for (size_t i = 0; i < detail->size; i++) {
        is_quoted ^= detail->data[i] == '"';
    }
    if (is_quoted) {
        sr_buf_append_u8(detail, '"');
    }
}

/* @user is the result of api_audit_describe. That of a failed login is only a claim. */
static bool is_unidentified_caller(const struct sr_call *call, const char *user)
{
    return call->is_anonymous &&
           (user[0] == 0 ||
            sr_method_find(call->path)->request == &etcdserverpb__authenticate_request__descriptor);
}

static void record(struct sr_api *api, const struct sr_call *call, const char *user,
                   const char *outcome, bool is_unidentified)
{
    struct sr_audit_description *description = &api_audit(api)->description;
    struct api_audit_budget *budget =
        budget_of(api_audit(api), api_actor(call), kind_of(outcome), is_unidentified);
    truncate_detail(&description->detail);
    if (sr_audit_keys_truncate(&description->keys, DENIAL_BYTES_MAX)) {
        sr_audit_detail(description, "more_keys", "1");
    }
    if (budget->spent < BUDGET && can_record(api) &&
        api_audit_propose(api, call, user, outcome, NULL) == SR_API_NONE) {
        budget->spent++;
    } else if (budget->suppressed++ == 0) {
        budget->first_ms = sr_clock_wall_ms();
    }
}

/* The reason for rejecting an unverified token quotes that token only within parentheses. */
static void add_reason_without_excerpt(struct sr_audit_description *description, const char *text)
{
    const char *begin = strstr(text, " (");
    const char *end = begin != NULL ? strrchr(begin, ')') : NULL;
    char reason[REASON_BYTES_MAX + 1];
    (void)snprintf(reason, sizeof(reason), "%.*s%s",
                   begin != NULL ? (int)(begin - text) : REASON_BYTES_MAX, text,
                   end != NULL ? end + 1 : "");
    sr_audit_detail_text(description, "reason", reason);
}

/* @token_error is the message with which the caller's identity token was rejected, or NULL. */
static void record_unidentified(struct sr_api *api, const struct sr_call *call, const char *user,
                                const char *outcome, const char *token_error)
{
    struct sr_audit_description *description = &api_audit(api)->description;
    sr_buf_clear(&description->keys);
    sr_buf_clear(&description->detail);
    if (token_error != NULL) {
        add_reason_without_excerpt(description, token_error);
    }
    record(api, &(struct sr_call){.actor = "", .client = call->client}, user, outcome, true);
}

void api_audit_rejected(struct sr_api *api, const struct sr_call *call, const char *user,
                        const char *outcome)
{
    if (is_unidentified_caller(call, user)) {
        record_unidentified(api, call, user, outcome, NULL);
    } else {
        record(api, call, user, outcome, false);
    }
}

/* A call can fail before its token is examined, as with NOT_ON_CONSOLE, so this examines it. */
static bool has_signed_token(struct sr_api *api, const struct sr_call *call)
{
    Strongroom__Caller caller;
    (void)api_identify(api, call, &caller);
    return api_token_identity(call)[0] != 0;
}

static void log_unaudited(const struct sr_call *call, enum sr_api_error error)
{
    static struct sr_log_rate rate; /* its own, so that a flood hides no other denial */
    unsigned suppressed = 0;
    if (sr_log_rate_allows(&rate, &suppressed)) {
        sr_log(SR_LOG_WARN, "audit", "console call denied: its token is not verified",
               "method=%s error=%s suppressed=%u", call->path, sr_audit_outcome(error), suppressed);
    }
}

static void wipe_password(ProtobufCMessage *message)
{
    const ProtobufCFieldDescriptor *field =
        message == NULL
            ? NULL
            : protobuf_c_message_descriptor_get_field_by_name(message->descriptor, "password");
    if (field != NULL) {
        char *password = *(char **)((char *)message + field->offset);
        sr_secret_wipe(password, strlen(password));
    }
}

void api_audit_on_fail(void *arg, const struct sr_call *call, const struct sr_failure *failure)
{
    struct sr_api *api = arg;
    enum sr_api_error error = failure->error;
    /* Transient errors are not denials, and a node that returns them can rarely record them. But
     * during an outage of its issuer, a forged token gets no other error. */
    if (!api_audit_is_on(api) ||
        (failure->code == SR_GRPC_UNAVAILABLE && error != SR_API_ISSUER_KEY_UNAVAILABLE) ||
        failure->code == SR_GRPC_DEADLINE_EXCEEDED || error == SR_API_TOO_MANY_REQUESTS) {
        return;
    }
    if (call->is_console && call->is_anonymous && !has_signed_token(api, call)) {
        log_unaudited(call, error);
        return;
    }
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    ProtobufCMessage *message = sr_message_unpack(sr_method_find(call->path)->request, &arena,
                                                  call->message.data, call->message.size, NULL);
    const char *user = api_audit_describe(api, call, message);
    wipe_password(message);
    if (is_unidentified_caller(call, user)) {
        record_unidentified(api, call, user, sr_audit_outcome(error),
                            error == SR_API_TOKEN_REJECTED ? failure->text : NULL);
        return;
    }
    /* The declared message would add nothing to the name of the error. */
    if (failure->text != sr_api_error_text(error) && failure->detail == NULL) {
        /* The text can repeat a part of the request, which without quotes could pass for further
         * details. */
        char reason[REASON_BYTES_MAX + 1];
        (void)snprintf(reason, sizeof(reason), "%.*s", REASON_BYTES_MAX, failure->text);
        sr_audit_detail_text(&api_audit(api)->description, "reason", reason);
    }
    record(api, call, user, sr_audit_outcome(error), false);
}

static bool record_suppressed(struct sr_api *api, const struct api_audit_budget *budget)
{
    static const char operation[] = "audit.left_out";
    struct sr_audit_description *description = &api_audit(api)->description;
    sr_audit_description_clear(description);
    sr_buf_append(&description->operation, operation, strlen(operation));
    sr_audit_detail(description, "rejections", "%" PRIu64, budget->suppressed);
    sr_audit_detail(description, "first_ms", "%" PRIu64, budget->first_ms);
    if (budget->is_unidentified) {
        sr_audit_detail(description, "unidentified", "1");
    }
    return api_audit_propose(api, &(struct sr_call){.actor = budget->actor}, "",
                             budget->kind != NULL ? budget->kind : "REJECTED", NULL) == SR_API_NONE;
}

void api_audit_tick(struct sr_api *api, uint64_t now_ns)
{
    struct api_audit *audit = api_audit(api);
    if (now_ns - audit->refilled_ns < REFILL_NS) {
        return;
    }
    audit->refilled_ns = now_ns;
    for (size_t i = 0; i < API_AUDIT_BUDGETS; i++) {
        struct api_audit_budget *budget = &audit->budgets[i];
        budget->spent -= budget->spent < REFILL ? budget->spent : REFILL;
        if (budget->suppressed > 0 && can_record(api) && record_suppressed(api, budget)) {
            budget->suppressed = 0;
        }
    }
}
