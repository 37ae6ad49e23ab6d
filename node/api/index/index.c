/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves the Index service. The audit entry of a Find names the records that it returns, which are
 * known only after the read. So that one commit is usually enough, the node predicts them:
 *
 *    predict the keys locally ─► audit them ─► read ─┬─ the same keys ───────────────► respond
 *    not audited: read index ──────────────────┘     └─ other keys ─► audit those ─► respond
 */
#include "node/api/index/index.h"

#include <stdio.h>

#include "node/api/audit/audit.h"
#include "node/api/auth/auth.h"
#include "node/api/core/shares.h"
#include "node/api/policy/describe_access.h"
#include "node/api/policy/policy.h"
#include "proto/command.h"
#include "proto/key_pattern.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/policy/index_definition.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/index/extract.h"
#include "storage/state/index/find.h"

/* ---- Find ---- */

struct lookup {
    struct sr_find page;
    struct sr_buf audited; /* the keys in its audit entry, if has_entry */
    bool has_entry;
    bool needs_entry;
    bool is_prediction;
    int64_t revision;
    uint64_t term;
};

/* What the step of one batch needs. It is in the arena of that batch. */
struct reader {
    struct sr_find_options options;
    enum sr_api_error error;
    struct sr_access *access; /* NULL: authentication is disabled */
    Strongroom__Caller caller;
};

static struct lookup *lookup_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct lookup);
}

static void lookup_close(struct lookup *lookup)
{
    sr_find_close(&lookup->page);
    sr_buf_wipe(&lookup->audited);
}

static void destroy_find(struct api_pending *pending)
{
    lookup_close(lookup_of(pending));
}

static void reset_find(struct api_pending *pending)
{
    sr_find_close(&lookup_of(pending)->page);
}

static bool may_read(void *arg, struct sr_bytes key)
{
    struct reader *reader = arg;
    return reader->access == NULL || sr_access_permits(reader->access, &reader->caller,
                                                       SR_RIGHT_READ, key, (struct sr_bytes){0});
}

/* Completes @reader. No error depends on which records exist. */
static enum sr_api_error admit(struct sr_api *api, struct reader *reader,
                               struct api_pending *pending, struct sr_view *view,
                               struct api_batch *batch)
{
    struct sr_find_options *options = &reader->options;
    api_access_refresh(api);
    enum sr_api_error error =
        api->policy.version == 0 ? SR_API_POLICY_UNKNOWN
                                 : api_permits_request(api, pending->call, &options->request->base);
    if (error != SR_API_NONE ||
        (error = api_identify(api, pending->call, &reader->caller)) != SR_API_NONE ||
        (error = sr_find_prepare(&lookup_of(pending)->page, view, options->request,
                                 &options->index)) != SR_API_NONE) {
        return error;
    }
    reader->access = NULL;
    if (api_auth_is_enabled(api) &&
        (reader->access = api_lend_access(api, &reader->caller, batch)) == NULL) {
        return SR_API_TOO_MANY_REQUESTS;
    }
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    const struct sr_interval keys =
        sr_index_interval(options->index, sr_bytes_from(options->request->prefix), &end);
    if (reader->access != NULL &&
        sr_access_needs_attribution(reader->access, &reader->caller, keys.begin, keys.end)) {
        return SR_API_ATTRIBUTION_REQUIRED;
    }
    /* Even without a result, the duration would show whether a person has a value. */
    if (reader->access != NULL &&
        !sr_access_reads_any(reader->access, &reader->caller, keys.begin, keys.end)) {
        return SR_API_PERMISSION_DENIED;
    }
    lookup_of(pending)->needs_entry |= api_audit_is_on(api) && api_audit_covers(api, &keys);
    return SR_API_NONE;
}

/* A rejection is left to the step, which ignores that of a prediction. */
static int authorize_find(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                          struct api_batch *batch)
{
    struct reader *reader = sr_arena_alloc(batch->arena, sizeof(*reader));
    const void *request = api_unpack_request_into(batch->arena, pending->call);
    if (reader == NULL || request == NULL) {
        return sr_reject(&batch->err, SR_API_TOO_MANY_REQUESTS);
    }
    *reader = (struct reader){.options = {.request = request,
                                          .permits = may_read,
                                          .arg = reader,
                                          .omits_body = lookup_of(pending)->is_prediction}};
    reader->options.short_work = batch->work_max < SR_READ_BATCH_KEYS ? batch->work_max : 0;
    reader->error = admit(api, reader, pending, view, batch);
    batch->input = reader;
    return SR_OK;
}

static int step_find(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    struct lookup *lookup = lookup_of(pending);
    const struct reader *reader = batch->input;
    int status = reader->error == SR_API_NONE && (lookup->needs_entry || !lookup->is_prediction)
                     ? sr_find_step(&lookup->page, &reader->options, view, &batch->err)
                     : sr_reject(&batch->err, reader->error);
    lookup->revision = sr_view_revision(view);
    batch->held_bytes = lookup->page.body.size + lookup->page.keys.size;
    bool is_long = status == SR_AGAIN && reader->options.short_work == 0;
    if (lookup->is_prediction && (status == SR_COMMAND_REJECTED || is_long)) {
        lookup->needs_entry = false; /* the state may be stale, or a prediction costs too much */
        return SR_OK;
    }
    return status;
}

static void respond(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    (void)result;
    SR_AUTO(lookup_close) struct lookup lookup = SR_TAKE(*lookup_of(pending));
    api_reply_with(api, api_pending_drop(api, pending), lookup.revision, lookup.term,
                   &lookup.page.body);
}

/* Suspends @call until an audit entry with @keys is applied. NULL: the call has failed. */
static struct api_pending *audit_keys(struct sr_api *api, struct sr_call *call,
                                      const struct sr_buf *keys, const struct api_pending_ops *ops)
{
    const Strongroom__V1__FindRequest *request = (const void *)api_unpack_request(api, call);
    const char *user = api_audit_describe(api, call, (const void *)request);
    if (request != NULL) { /* not for a rejected call, in which it may be a misplaced value */
        sr_audit_detail_text(&api_audit(api)->description, "index", request->index);
    }
    sr_arena_reset(&api->arena);
    sr_buf_append(&api_audit(api)->description.keys, keys->data, keys->size);
    if (api_exceeds(call->identity, SR_RESOURCE_AUDIT)) {
        api_fail_share(call, SR_API_SHARE_EXCEEDED, SR_RESOURCE_AUDIT);
        return NULL;
    }
    struct api_pending *pending = api_suspend(api, call, ops);
    if (pending == NULL) {
        return NULL;
    }
    *lookup_of(pending) = (struct lookup){0};
    enum sr_api_error error = api_accepts_audited_reads(api)
                                  ? api_audit_propose(api, call, user, "admitted", pending)
                                  : SR_API_NO_SPACE;
    if (error != SR_API_NONE) {
        api_pending_fail(api, pending, error);
        return NULL;
    }
    return pending;
}

static void finish_find(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    static const struct api_pending_ops ops = {
        .source = API_FROM_CLUSTER, .resume = respond, .destroy = destroy_find};
    struct lookup *lookup = lookup_of(pending);
    lookup->term = term;
    if (!lookup->needs_entry ||
        (lookup->has_entry &&
         sr_bytes_equal(sr_buf_bytes(&lookup->audited), sr_buf_bytes(&lookup->page.keys)))) {
        respond(api, pending, NULL);
        return;
    }
    SR_AUTO(lookup_close) struct lookup held = SR_TAKE(*lookup);
    pending = audit_keys(api, api_pending_drop(api, pending), &held.page.keys, &ops);
    if (pending != NULL) {
        *lookup_of(pending) = SR_TAKE(held);
    }
}

static void finish_prediction(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .read = authorize_find,
                                               .step = step_find,
                                               .finish = finish_find,
                                               .reset = reset_find,
                                               .destroy = destroy_find};
    (void)term;
    SR_AUTO(lookup_close) struct lookup predicted = SR_TAKE(*lookup_of(pending));
    struct sr_call *call = api_pending_drop(api, pending);
    pending = predicted.needs_entry ? audit_keys(api, call, &predicted.page.keys, &ops)
                                    : api_suspend(api, call, &ops);
    if (pending == NULL) {
        return;
    }
    *lookup_of(pending) = (struct lookup){.audited = SR_TAKE(predicted.page.keys),
                                          .has_entry = predicted.needs_entry};
    if (!predicted.needs_entry) { /* an audit event is as good as a read index */
        (void)api_read_index(api, pending);
    }
}

static void handle_find(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_pending_ops ops = {.source = API_FROM_NONE,
                                               .read = authorize_find,
                                               .step = step_find,
                                               .finish = finish_prediction,
                                               .reset = reset_find};
    (void)message;
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending != NULL) {
        *lookup_of(pending) = (struct lookup){.is_prediction = true};
        api_schedule_read(api, pending);
    }
}

/* ---- Administration ---- */

static void handle_create(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__IndexCreateRequest *request = (const void *)message;
    /* Apply cannot check this, because release 0.9.0 accepts such an index, and may have one. */
    const char *rule = sr_pattern_check_no_claim(request->keys);
    if (rule != NULL) {
        char text[SR_ERR_TEXT_MAX];
        (void)snprintf(text, sizeof(text), "%s: keys: %s", sr_api_error_text(SR_API_INDEX_INVALID),
                       rule);
        sr_call_fail(call, SR_API_INDEX_INVALID, text);
        return;
    }
    unsigned level = sr_index_feature_level(request);
    /* A member of an earlier release would stop at a command with a field that it does not know. */
    if (level > 1 && level > sr_store_feature_level(api->env->store)) {
        sr_call_fail_api(call, SR_API_UPGRADE_INCOMPLETE);
        return;
    }
    api_policy_propose(api, call, SR_POLICY_CHANGE(CREATE_INDEX, create_index, (void *)message));
}

static void handle_drop(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    api_policy_propose(api, call, SR_POLICY_CHANGE(DROP_INDEX, drop_index, (void *)message));
}

static void handle_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    struct sr_store *store = api->env->store;
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(store);
    Strongroom__V1__IndexListResponse response = STRONGROOM__V1__INDEX_LIST_RESPONSE__INIT;
    Strongroom__V1__IndexStatus indexes[SR_INDEXES_MAX];
    Strongroom__V1__IndexStatus *list[SR_INDEXES_MAX];
    Strongroom__Caller caller;
    (void)api_identify(api, call, &caller);
    bool sees_all = api_may_read_audit(api, call);
    for (size_t i = 0; i < state->n_indexes; i++) {
        indexes[i] = *state->indexes[i];
        if (!sees_all && !sr_access_reads_pattern(api_access(api), &caller, indexes[i].keys)) {
            continue;
        }
        /* A member that has installed a snapshot lacks the entries of a failed build. */
        if (indexes[i].failure == STRONGROOM__V1__INDEX_STATUS__FAILURE__NONE) {
            indexes[i].records = sr_entries_count(store, indexes[i].id, SR_ENTRY_INDEXED);
            indexes[i].skipped = sr_entries_count(store, indexes[i].id, SR_ENTRY_SKIPPED);
        }
        api_redact_index(api, call, &indexes[i]);
        list[response.n_indexes++] = &indexes[i];
    }
    response.indexes = list;
    api_reply(api, call, sr_store_revision(store), &response.base);
}

static const struct api_method methods[] = {
    {SR_METHOD_INDEX_FIND, handle_find, .flags = 0, .returns_records = true},
    {SR_METHOD_INDEX_CREATE, handle_create, .flags = ADMIN_ONLY},
    {SR_METHOD_INDEX_DROP, handle_drop, .flags = ADMIN_ONLY},
    {SR_METHOD_INDEX_LIST, handle_list, .flags = LINEARIZABLE},
    {0},
};

const struct api_service api_index_service = {.methods = methods};
