/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes erasure requests, cancellations, and confirmations, as one command each.
 * node/cluster/erasure/task.c and node/backup/erasure/subject_keys.c carry them out.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 1.
 */
#include "node/api/erasure/erasure.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/secret.h"
#include "node/api/auth/auth.h"
#include "node/api/backup/backup.h"
#include "node/api/erasure/pages.h"
#include "node/api/erasure/query.h"
#include "node/api/policy/retention.h"
#include "node/backup/erasure/readable.h"
#include "node/backup/erasure/undeletable.h"
#include "node/config/config.h"
#include "proto/author.h"
#include "proto/command.h"
#include "proto/erasure_delay.h"
#include "proto/level.h"
#include "proto/member.h"
#include "proto/message.h"
#include "proto/subject.h"
#include "storage/encryption/aead.h"
#include "storage/erasure/certificate.h"
#include "storage/erasure/subject_pages.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/state/backup/backups.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/subject/erasure.h"
#include "storage/state/subject/subject_command.h"

static const struct sr_config *config_of(const struct sr_api *api)
{
    static const struct sr_config none;
    return api->env->config != NULL ? api->env->config : &none;
}

static const struct sr_policy *policy_of(const struct sr_api *api)
{
    return api->policy.version > 0 ? &api->policy.policy : &config_of(api)->policy;
}

bool api_encrypt_values(struct sr_api *api, struct api_pending *pending,
                        Strongroom__Command *command)
{
    const struct sr_policy *policy = policy_of(api);
    struct sr_call *call = pending->call;
    enum sr_api_error error =
        sr_subject_command_encrypt(api_state(api, &api_erasure_service), command,
                                   policy->erasure.subjects, policy->erasure.subjects_count);

    if (error == SR_API_SUBJECTS_UNKNOWN &&
        (command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT ||
         command->operation_case == STRONGROOM__COMMAND__OPERATION_BLOB)) {
        api_pending_drop(api, pending);
        api_reject_after_catch_up(api, call, error); /* this node may be lagging */
    } else if (error != SR_API_NONE) {
        api_pending_fail(api, pending, error);
    }
    return error == SR_API_NONE;
}

static Strongroom__ErasureChange make_change(Strongroom__ErasureChange__ChangeCase kind,
                                             Strongroom__ErasureErase *erase)
{
    switch (kind) {
    case STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE:
        return SR_ERASURE_CHANGE(ERASE, erase, erase);
    case STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL:
        return SR_ERASURE_CHANGE(CANCEL, cancel, erase);
    case STRONGROOM__ERASURE_CHANGE__CHANGE_APPROVE:
        return SR_ERASURE_CHANGE(APPROVE, approve, erase);
    default:
        sr_check(kind == STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIRM);
        return SR_ERASURE_CHANGE(CONFIRM, confirm, erase);
    }
}

static void propose_step(struct sr_api *api, struct sr_call *call, const ProtobufCMessage *message,
                         Strongroom__ErasureChange__ChangeCase kind)
{
    const Strongroom__V1__EraseRequest *request = (const Strongroom__V1__EraseRequest *)message;
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(api->env->store);
    if (state->epoch == 0 || request->subject.len > SR_KEY_BYTES_MAX) {
        api_reject_after_catch_up(api, call, SR_API_NOT_A_SUBJECT);
        return;
    }
    if (strlen(request->reason) > SR_ERASURE_TEXT_BYTES_MAX ||
        strlen(request->reference) > SR_ERASURE_REFERENCE_BYTES_MAX) {
        sr_call_fail_api(call, SR_API_REASON_INVALID);
        return;
    }
    if ((kind == STRONGROOM__ERASURE_CHANGE__CHANGE_APPROVE || request->reference[0] != 0) &&
        sr_store_feature_level(api->env->store) < SR_LEVEL_FINAL_ERASURES) {
        api_reject_after_catch_up(api, call, SR_API_UPGRADE_INCOMPLETE);
        return;
    }
    uint8_t random[SR_KEY_BYTES];
    SR_AUTO_WIPE(random);
    sr_random_bytes(random, sizeof(random));
    Strongroom__ErasureErase erase = STRONGROOM__ERASURE_ERASE__INIT;
    erase.subject = request->subject;
    erase.reason = request->reason;
    erase.random = (ProtobufCBinaryData){sizeof(random), random};
    Strongroom__Caller caller;
    (void)api_fill_caller(api, call, &caller);
    char author[SR_AUTHOR_CHARS];
    erase.requester = sr_author_of(call->actor, &caller, author);
    /* A member of release 0.9.0 would apply a cancellation that the others reject. */
    if (kind != STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL ||
        sr_store_feature_level(api->env->store) >= SR_LEVEL_IDENTITY_TOKENS) {
        erase.unchanged_since = request->unchanged_since;
    }
    if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE) {
        erase.grace_period_ms = policy_of(api)->erasure.grace_period_ms;
        erase.reference = request->reference;
    }
    if (kind == STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE ||
        kind == STRONGROOM__ERASURE_CHANGE__CHANGE_APPROVE) {
        erase.checked_ms = sr_checked_clock(sr_clock_wall_ms()).latest_ms;
    }
    if (sr_store_feature_level(api->env->store) >= SR_LEVEL_FINAL_ERASURES) {
        erase.earliest_ms = sr_checked_clock(sr_clock_wall_ms()).earliest_ms;
    }
    Strongroom__ErasureChange change = make_change(kind, &erase);
    Strongroom__Command command = SR_COMMAND(ERASURE, erasure, &change);
    api_propose(api, call, &command);
}

static void handle_erase(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    propose_step(api, call, message, STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE);
}

static void handle_erasure_cancel(struct sr_api *api, struct sr_call *call,
                                  ProtobufCMessage *message)
{
    propose_step(api, call, message, STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL);
}

static void handle_erasure_approve(struct sr_api *api, struct sr_call *call,
                                   ProtobufCMessage *message)
{
    propose_step(api, call, message, STRONGROOM__ERASURE_CHANGE__CHANGE_APPROVE);
}

static void handle_erasure_confirm(struct sr_api *api, struct sr_call *call,
                                   ProtobufCMessage *message)
{
    propose_step(api, call, message, STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIRM);
}

static void handle_record_wipe(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__RecordWipeRequest *request =
        (const Strongroom__V1__RecordWipeRequest *)message;
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(api->env->store);
    const Strongroom__KeyCopy *copy = sr_erasure_copy(state, request->id);
    Strongroom__ErasureWiped wiped = STRONGROOM__ERASURE_WIPED__INIT;
    wiped.id = request->id;
    wiped.name = copy != NULL ? copy->name : wiped.name;
    wiped.reason = request->reason;
    Strongroom__ErasureChange change = SR_ERASURE_CHANGE(WIPED, wiped, &wiped);
    Strongroom__Command command = SR_COMMAND(ERASURE, erasure, &change);
    api_propose(api, call, &command);
}

static bool has_target(const struct sr_config_backup *backup, const char *target)
{
    bool is_found = false;
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        is_found |= strcmp(backup->targets[i].name, target) == 0;
    }
    return is_found;
}

/* A target is a key holder only from its first backup, which a restored cluster may not have yet.
 */
static bool is_in_use(const struct sr_config_backup *backup, const struct sr_key_holders *holders,
                      const char *target)
{
    return sr_key_holders_have_target(holders, target) || has_target(backup, target);
}

/* Sets `destroyed` of @response, and fills its `former_holders`, which has space for all copies. */
static void list_former(const struct sr_config_backup *backup, const struct sr_key_holders *holders,
                        Strongroom__V1__ErasureStatusResponse *response)
{
    const Strongroom__ErasureState *state = response->state;
    for (size_t i = 0; i < state->n_copies; i++) {
        if (!is_in_use(backup, holders, state->copies[i]->target)) {
            response->former_holders[response->n_former_holders++] = state->copies[i];
        }
    }
    response->destroyed = holders->on_current;
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        if (!sr_key_holders_have_target(holders, backup->targets[i].name)) {
            response->destroyed = state->completed; /* it has no backup yet */
        }
    }
}

/* Omits the previous clusters of which no backup is left, so that clients do not warn of them. */
static void drop_retired(Strongroom__ErasureState *state, const Strongroom__BackupCatalog *catalog)
{
    size_t kept = 0;
    for (size_t i = 0; i < state->n_previous_clusters; i++) {
        if (!sr_readable_cluster_is_gone(catalog, state->previous_clusters[i])) {
            state->previous_clusters[kept++] = state->previous_clusters[i];
        }
    }
    state->n_previous_clusters = kept;
}

/* Sets @ret to why the targets keep the keys of erased subjects, or leaves it empty. */
static void explain_kept_keys(const struct sr_api *api, const Strongroom__ErasureState *state,
                              char ret[SR_ERR_TEXT_MAX])
{
    struct sr_witnesses witnesses;
    api_witnesses(api, &witnesses);
    const struct sr_witness *lacking = sr_witnesses_lacking(&witnesses, state->erasure_index);
    if (lacking != NULL) {
        (void)snprintf(ret, SR_ERR_TEXT_MAX, "it keeps the key until the %s %s has the erasure",
                       lacking->is_region ? "region" : "target", lacking->name);
    }
}

/* The subject keys of all superseded clusters stay at @target while it has any remainder. */
static bool keeps_keys_for_remainder(const Strongroom__BackupCatalog *catalog, const char *target)
{
    bool has_keys = false;
    bool has_remainder = false;
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        const Strongroom__SupersededBackups *backups = catalog->superseded[i];
        if (strcmp(backups->target, target) == 0) {
            has_keys |= backups->has_keys;
            has_remainder |= sr_backup_remainder(catalog, backups) != SR_REMAINDER_NONE;
        }
    }
    return has_keys && has_remainder;
}

static Strongroom__V1__ErasureDelay
delay_at(struct sr_store *store, const Strongroom__ErasureState *state, const char *name)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(store);
    const Strongroom__ErasureTarget *target = sr_erasure_target(state, name);
    return keeps_keys_for_remainder(catalog, name)   ? SR_ERASURE_DELAY(REMAINDER)
           : target->waits_for_lock                  ? SR_ERASURE_DELAY(LOCK)
           : sr_undeletable_is_reason(target->error) ? SR_ERASURE_DELAY(UNDELETABLE)
                                                     : SR_ERASURE_DELAY(NONE);
}

/* Only the member itself knows whether its old data still exists, so this is a hint, and no delay.
 */
static bool may_keep_copy(const struct sr_api *api, uint64_t member_id)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(api->env->store);
    const Strongroom__MemberInfo *member = sr_cluster_member(membership, member_id);
    const Strongroom__Repair *repair = member != NULL ? sr_member_last_repair(member) : NULL;
    return repair != NULL &&
           (repair->cause == STRONGROOM__REPAIR__CAUSE__DIVERGED || repair->was_skipped);
}

/* The memory of the key holders in a response. */
struct holder_list {
    struct sr_key_holders current;
    Strongroom__V1__KeyHolder items[SR_KEY_HOLDERS_MAX];
    Strongroom__V1__KeyHolder *pointers[SR_KEY_HOLDERS_MAX];
    Strongroom__KeyCopy *former[SR_KEY_COPIES_MAX];
    char kept[SR_ERR_TEXT_MAX];
};

/* Sets `holders`, `former_holders`, and `destroyed` of @response, from its `state`. */
static void list_holders(struct sr_api *api, struct holder_list *list,
                         Strongroom__V1__ErasureStatusResponse *response)
{
    const Strongroom__ErasureState *state = response->state;
    sr_erasure_holders(api->env->store, state, &list->current);
    list->kept[0] = 0;
    explain_kept_keys(api, state, list->kept);
    for (size_t i = 0; i < list->current.count; i++) {
        Strongroom__V1__KeyHolder *item = list->pointers[i] = &list->items[i];
        strongroom__v1__key_holder__init(item);
        item->name = list->current.list[i].name;
        item->is_target = list->current.list[i].member == 0;
        item->destroyed = list->current.list[i].destroyed;
        if (!item->is_target) {
            if (item->destroyed < state->erasures &&
                may_keep_copy(api, list->current.list[i].member)) {
                item->error = sr_unconst("if its repair has kept a copy in previous/, delete that");
            }
        } else if (!has_target(policy_of(api)->backup, item->name)) {
            item->error =
                sr_unconst("the policy has dropped it: run `strongroom backup remove-target`");
            item->delay = SR_ERASURE_DELAY(DROPPED);
        } else {
            char *error = sr_erasure_target(state, item->name)->error;
            item->error = error[0] == 0 && item->destroyed < state->erasures ? list->kept : error;
            item->delay = delay_at(api->env->store, state, item->name);
        }
    }
    response->former_holders = list->former;
    list_former(config_of(api)->backup, &list->current, response);
    response->holders = list->pointers;
    response->n_holders = state->epoch > 0 ? list->current.count : 0;
}

/* Packs the part of the status that is in memory. */
static void pack_status(struct sr_api *api, const Strongroom__ErasureState *current,
                        struct sr_buf *body)
{
    struct sr_store *store = api->env->store;
    Strongroom__V1__ErasureStatusResponse response = STRONGROOM__V1__ERASURE_STATUS_RESPONSE__INIT;
    struct holder_list holders;
    SR_SHARED Strongroom__ErasureState *state = sr_shared_copy(&current->base);
    response.state = state;
    response.subjects = sr_subjects_count(sr_store_subjects(store));
    list_holders(api, &holders, &response);
    response.grace_period_ms = policy_of(api)->erasure.grace_period_ms;
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(store);
    SR_AUTO_PTR(sr_free)
    struct sr_readable_backups *readable =
        sr_readable_backups(config_of(api)->backup, catalog, response.state->legacy,
                            sr_checked_clock(sr_clock_wall_ms()).earliest_ms);
    drop_retired(response.state, catalog);
    response.readable_backups = readable->list;
    response.n_readable_backups = readable->count;
    sr_message_append(body, &response.base);
}

static void handle_erasure_status(struct sr_api *api, struct sr_call *call,
                                  ProtobufCMessage *message)
{
    (void)message;
    api_erasure_read_status(api, call, pack_status);
}

/* Returns NULL if @subject is not a subject. */
static const Strongroom__SubjectPattern *pattern_of(const Strongroom__ErasureState *state,
                                                    struct sr_bytes subject)
{
    for (size_t i = 0;
         subject.size > 0 && subject.size <= SR_KEY_BYTES_MAX && i < state->n_patterns; i++) {
        if (sr_subject_size(state->patterns[i]->text, subject) == subject.size) {
            return state->patterns[i];
        }
    }
    return NULL;
}

/* Sets `record` and `certificate` of the response for the subject @id. */
static int read_register(struct sr_view *view, const Strongroom__ErasureState *state,
                         const uint8_t id[SR_SUBJECT_ID_BYTES], struct api_erasure_query *ret)
{
    Strongroom__V1__ErasureQueryResponse *response = &ret->response;
    struct sr_err err = {0};
    /* Apply removes the open row last, so this order cannot miss a request that is being closed. */
    SR_TRY(sr_register_load(view, id, &ret->open, &err));
    SR_TRY(sr_register_certificate(view, id, &response->certificate, &err));
    if (ret->open.exists) {
        sr_register_describe(view, state, &ret->open);
        response->record = &ret->open.record;
    }
    /* A diverged cluster can have certified the erasure of a person whom a hold has kept here. That
     * certificate would verify, although this cluster still has the records or their key. */
    if (sr_subjects_info(sr_store_subjects(view->store), id).has_key ||
        (ret->open.exists && ret->open.record.state != SR_REQUEST_STATE(COMPLETE))) {
        sr_shared_unref(response->certificate);
        response->certificate = NULL;
    }
    if (ret->open.exists) {
        return SR_OK;
    }
    if (response->certificate != NULL) {
        ret->closed = sr_unconst(sr_erasure_certificate_record(response->certificate));
    } else {
        SR_TRY(sr_register_last_dropped(view, id, &ret->closed, &err));
    }
    response->record = ret->closed;
    return SR_OK;
}

/* Opens @ret_view, which the caller closes in any case. */
static int query(struct sr_store *store, const Strongroom__ErasureState *state,
                 struct sr_bytes name, struct sr_view **ret_view, struct api_erasure_query *ret)
{
    Strongroom__V1__ErasureQueryResponse *response = &ret->response;
    SR_TRY(sr_view_open(store, ret_view, NULL));
    struct sr_view *view = *ret_view;
    struct sr_subject subject = sr_subject_named(sr_view_cipher(view), name);
    SR_TRY(read_register(view, state, subject.id, ret));
    struct sr_subject_info info = sr_subjects_info(sr_store_subjects(store), subject.id);
    response->page = info.row != SR_NO_ROW ? sr_subjects_part_of(info.row) : 0;
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_store_retention(store);
    response->held = sr_hold_set_protects(retention.holds, name);
    /* A sweep removes an erased subject from the table, but not its certificate. */
    bool is_erased = info.erased != 0 ||
                     (ret->closed != NULL && ret->closed->state == SR_REQUEST_STATE(COMPLETE));
    /* A subject that has a key again was written after its erasure, below feature level 2. The
     * state of that erasure would be taken as proof that the person is gone (decision 0399). */
    if (info.has_key || !is_erased) {
        response->state = STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__NONE;
    } else if (sr_erasure_is_pending(state, info.erased)) {
        response->state = STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__DESTROYING;
    } else {
        response->state = STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__COMPLETE;
    }
    return SR_OK;
}

static Strongroom__V1__ErasureDelay
delay_of(struct sr_api *api, const Strongroom__ErasureState *state, struct sr_bytes subject)
{
    Strongroom__V1__ErasureStatusResponse status = STRONGROOM__V1__ERASURE_STATUS_RESPONSE__INIT;
    struct holder_list holders;
    status.state = sr_unconst(state);
    list_holders(api, &holders, &status);
    return sr_erasure_delay(&status, sr_erasure_number_of(state, subject));
}

enum sr_api_error api_erasure_query(struct sr_api *api, const struct sr_call *call,
                                    struct sr_bytes name, struct api_erasure_query *ret)
{
    strongroom__v1__erasure_query_response__init(&ret->response);
    SR_SHARED const Strongroom__ErasureState *state =
        sr_store_erasure_with(api->env->store, &ret->hidden);

    const Strongroom__SubjectPattern *pattern = pattern_of(state, name);
    if (pattern == NULL) {
        return SR_API_NOT_A_SUBJECT;
    }
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    int status = query(api->env->store, state, name, &view, ret);
    if (status != SR_OK) {
        return status == SR_LIMIT ? SR_API_TOO_MANY_REQUESTS : SR_API_STOPPED;
    }
    const struct sr_hidden_subject *found = sr_hidden_set_find(ret->hidden, name);
    if (found != NULL) {
        ret->request = sr_grace_period_describe(state, policy_of(api), found);
        enum sr_api_error error = api_retention_review_erasures(view, &ret->request, 1);
        if (error != SR_API_NONE) {
            return error;
        }
        /* The date can reveal a birthday, and the permission to erase includes none to read. */
        if (ret->request.own_date != STRONGROOM__RETAIN_UNTIL__NO_DATE &&
            !api_may_read_audit(api, call)) {
            ret->request.retained_until_ms = 0;
        }
        ret->response.state = STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__HIDDEN;
        ret->response.due_ms = ret->request.due_ms;
        ret->response.request = &ret->request;
    }
    if (ret->response.state == STRONGROOM__V1__ERASURE_QUERY_RESPONSE__STATE__DESTROYING) {
        ret->response.delay = delay_of(api, state, name);
    }
    ret->response.legacy_revision = pattern->is_late ? pattern->revision : 0;
    /* A client could try Status instead, but each denial is logged and audited. */
    ret->response.may_read_status = api_may_read_audit(api, call);
    return SR_API_NONE;
}

static void handle_erasure_query(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    ProtobufCBinaryData subject = ((const Strongroom__V1__ErasureQueryRequest *)message)->subject;
    SR_AUTO(api_erasure_query_close) struct api_erasure_query found = {0};
    enum sr_api_error error = api_erasure_query(api, call, sr_bytes_from(subject), &found);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
        return;
    }
    api_reply(api, call, sr_store_revision(api->env->store), &found.response.base);
}

static void *open_erasure(struct sr_api *api)
{
    return sr_subject_encryptor_new(api->env->store);
}

static void close_erasure(void *state)
{
    sr_subject_encryptor_free(state);
}

static const struct api_method methods[] = {
    {SR_METHOD_ERASURE_ERASE, handle_erase, .flags = ADMIN_ONLY | ERASES},
    {SR_METHOD_ERASURE_CANCEL, handle_erasure_cancel, .flags = ADMIN_ONLY | ERASES},
    {SR_METHOD_ERASURE_APPROVE, handle_erasure_approve, .flags = ADMIN_ONLY | PRIVACY},
    {SR_METHOD_ERASURE_CONFIRM, handle_erasure_confirm, .flags = ADMIN_ONLY | PRIVACY},
    {SR_METHOD_ERASURE_RECORD_WIPE, handle_record_wipe, .flags = ADMIN_ONLY},
    {SR_METHOD_ERASURE_STATUS, handle_erasure_status,
     .flags = ADMIN_ONLY | READS_AUDIT | LINEARIZABLE},
    {SR_METHOD_ERASURE_LIST_DUE, api_erasure_list_due,
     .flags = ADMIN_ONLY | READS_AUDIT | LINEARIZABLE},
    {SR_METHOD_ERASURE_LIST_CLOSED, api_erasure_list_closed,
     .flags = ADMIN_ONLY | READS_AUDIT | LINEARIZABLE},
    {SR_METHOD_ERASURE_RESOLVE, api_erasure_resolve, .flags = ADMIN_ONLY | LINEARIZABLE},
    {SR_METHOD_ERASURE_QUERY, handle_erasure_query, .flags = ADMIN_ONLY | ERASES | LINEARIZABLE},
    {0},
};

const struct api_service api_erasure_service = {
    .methods = methods, .open = open_erasure, .close = close_erasure};
