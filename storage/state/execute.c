/* SPDX-License-Identifier: Apache-2.0
 *
 * Executes one command of a log entry, if its caller is authorized and its request ID has no result
 * yet. Each operation has its case here. As in apply.c, execution must be deterministic: no clock
 * and no random numbers.
 */
#include "base/check.h"
#include "proto/budgets.h"
#include "proto/command.h"
#include "proto/limits.h"
#include "proto/lineage.h"
#include "proto/validate.h"
#include "storage/mvcc/dedup/request_ids.h"
#include "storage/state/apply_internal.h"
#include "storage/state/auth/users_state.h"
#include "storage/state/backup/catalog.h"
#include "storage/state/blob/blob_command.h"
#include "storage/state/blob/source.h"
#include "storage/state/cluster/membership.h"
#include "storage/state/cluster/promotion.h"
#include "storage/state/control/install_command.h"
#include "storage/state/erasure/subject_command.h"
#include "storage/state/erasure/subject_result.h"
#include "storage/state/index/update.h"
#include "storage/state/kv/command_values.h"
#include "storage/state/kv/revision.h"
#include "storage/state/kv/txn.h"
#include "storage/state/lease/lease.h"
#include "storage/state/lease/lease_access.h"
#include "storage/state/lease/renewal.h"
#include "storage/state/policy/admission.h"
#include "storage/state/policy/policy_command.h"
#include "storage/state/policy/safeguards.h"

static int apply_put(struct sr_change *change, const Etcdserverpb__PutRequest *request,
                     struct sr_reply *reply, enum sr_api_error *ret_error, struct sr_err *err)
{
    *ret_error = sr_validate_put(request);
    struct sr_lease lease;
    if (*ret_error == SR_API_NONE && request->lease != 0 &&
        !sr_lease_find(change->store, request->lease, &lease)) {
        *ret_error = SR_API_LEASE_NOT_FOUND; /* checked before the key, as in etcd */
    }
    if (*ret_error == SR_API_NONE && (request->ignore_value || request->ignore_lease)) {
        struct sr_version version;
        int status =
            sr_range_get(change->view, sr_bytes_from(request->key), INT64_MAX, &version, err);
        if (status == SR_NOT_FOUND) {
            *ret_error = SR_API_KEY_NOT_FOUND;
            return SR_OK;
        }
        SR_TRY(status);
    }
    SR_TRY(sr_blob_check(change->view, request, ret_error, err));
    if (*ret_error != SR_API_NONE) {
        return SR_OK;
    }
    SR_TRY(sr_cost_put(change->cost, request, err));
    SR_AUTO(sr_index_plan_close) struct sr_index_plan indexes = {.change = change};
    struct sr_plain_sizes sizes = *change->plain_sizes; /* execution reads them again */
    sr_index_plan_put(&indexes, request, sr_plain_sizes_next(&sizes, request));
    SR_TRY(sr_index_plan_check(&indexes, ret_error, &reply->buf, err));
    if (*ret_error != SR_API_NONE) {
        return SR_OK;
    }
    SR_TRY(sr_change_put(change, request, reply, err));
    return sr_index_plan_commit(&indexes, err);
}

static int apply_delete(struct sr_change *change, const Etcdserverpb__DeleteRangeRequest *request,
                        struct sr_reply *reply, enum sr_api_error *ret_error, struct sr_err *err)
{
    *ret_error = sr_validate_delete_range(request);
    if (*ret_error != SR_API_NONE) {
        return SR_OK;
    }
    const struct sr_interval keys = {sr_bytes_from(request->key),
                                     sr_bytes_from(request->range_end)};
    SR_TRY(sr_cost_delete(change->cost, &keys, request->prev_kv, err));
    *ret_error = sr_cost_error(change->cost);
    return *ret_error == SR_API_NONE ? sr_change_delete_range(change, request, reply, err) : SR_OK;
}

static int apply_compaction(struct sr_store *store, struct sr_statehash *hash,
                            const Etcdserverpb__CompactionRequest *request,
                            enum sr_api_error *ret_error, struct sr_err *err)
{
    *ret_error = sr_validate_compaction(request);
    if (*ret_error == SR_API_NONE && request->revision <= store->apply.compact_revision) {
        *ret_error = SR_API_COMPACTED;
    } else if (*ret_error == SR_API_NONE && request->revision > store->apply.revision) {
        *ret_error = SR_API_FUTURE_REVISION;
    }
    return *ret_error == SR_API_NONE ? sr_compact(store, hash, request->revision, err) : SR_OK;
}

static bool is_promotion(const Strongroom__Command *command)
{
    return command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER &&
           command->cluster->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_PROMOTION;
}

static uint64_t membership_epoch(const struct sr_store *store)
{
    const struct sr_system_record *membership = store->system_records[SR_SYSTEM_MEMBERSHIP];
    return membership == NULL ? 0 : membership->epoch;
}

static int apply_cluster(struct sr_store *store, const Strongroom__Command *command,
                         struct sr_reply *reply, enum sr_api_error *ret_error, struct sr_err *err)
{
    struct sr_statehash *hash = store->apply_context->hash;
    uint64_t before = membership_epoch(store);
    SR_TRY(is_promotion(command)
               ? sr_promotion_apply(store, hash, command->cluster->promotion, ret_error, err)
               : sr_cluster_apply(store, hash, command->cluster, reply, ret_error, err));
    if (membership_epoch(store) == before) {
        return SR_OK;
    }
    /* A promotion abandons the last changes of its predecessor. */
    uint64_t abandoned_id =
        is_promotion(command) ? sr_lineage_last(command->cluster->promotion)->from_cluster_id : 0;
    SR_TRY(sr_erasure_apply_membership(store, hash, abandoned_id, err));
    return abandoned_id != 0 ? sr_policy_restart_actions(store, command->wall_ms, err) : SR_OK;
}

static size_t txn_ops_max(struct sr_store *store)
{
    const struct sr_policy *policy = sr_policy_current(store);
    return policy != NULL ? policy->client.max_txn_ops : SR_TXN_OPS_MAX;
}

static uint64_t grantor_of(struct sr_store *store, const Strongroom__Command *command)
{
    return sr_users_auth_enabled(store) && command->user != NULL
               ? sr_lease_grantor(store->apply_context->access, command->user)
               : 0;
}

/* Execute @command. Sets error and revision of @outcome and writes @reply. Fails only if the store
 * fails, or with SR_FORMAT for an operation that this version does not know. */
static int execute_operation(struct sr_store *store, const Strongroom__Command *command,
                             struct sr_plain_sizes *plain_sizes, struct sr_outcome *outcome,
                             struct sr_reply *reply, struct sr_err *err)
{
    struct sr_change change = sr_change_begin(store, store->apply_context->hash);
    change.touched = store->apply_context->audit.is_enabled
                         ? &store->apply_context->audit.description.keys
                         : NULL;
    change.patterns = &store->apply_context->patterns;
    change.cost = &store->apply_context->cost;
    change.plain_sizes = plain_sizes;
    change.subjects_known = sr_subjects_are_known(store, command);
    switch (command->operation_case) {
    case STRONGROOM__COMMAND__OPERATION_PUT:
        SR_TRY(apply_put(&change, command->put, reply, &outcome->error, err));
        break;
    case STRONGROOM__COMMAND__OPERATION_DELETE_RANGE:
        SR_TRY(apply_delete(&change, command->delete_range, reply, &outcome->error, err));
        break;
    case STRONGROOM__COMMAND__OPERATION_TXN:
        outcome->error = sr_validate_txn(command->txn, txn_ops_max(store));
        if (outcome->error == SR_API_NONE) {
            SR_TRY(sr_txn_execute(&change, command->txn, reply, &outcome->error, err));
        }
        /* There is no rollback, so a transaction is rejected before its first change. */
        sr_check(outcome->error == SR_API_NONE || change.events == 0);
        sr_count(&store->metrics.txns, 1);
        break;
    case STRONGROOM__COMMAND__OPERATION_COMPACTION:
        SR_TRY(apply_compaction(store, store->apply_context->hash, command->compaction,
                                &outcome->error, err));
        break;
    case STRONGROOM__COMMAND__OPERATION_CLUSTER:
        SR_TRY(apply_cluster(store, command, reply, &outcome->error, err));
        break;
    case STRONGROOM__COMMAND__OPERATION_BACKUP:
        SR_TRY(sr_backup_apply(store, store->apply_context->hash, command->backup, &outcome->error,
                               err));
        break;
    case STRONGROOM__COMMAND__OPERATION_LEASE:
        SR_TRY(sr_lease_apply(&change, command->lease, outcome->term, grantor_of(store, command),
                              reply, &outcome->error, err));
        break;
    case STRONGROOM__COMMAND__OPERATION_BLOB:
        SR_TRY(sr_blob_apply(&change, command->blob, &outcome->error, err));
        break;
    case STRONGROOM__COMMAND__OPERATION_AUDIT:
        SR_TRY(sr_audit_execute(store, command->audit, err));
        break;
    case STRONGROOM__COMMAND__OPERATION_AUTH:
        SR_TRY(sr_policy_apply_access(&change, command, reply, &outcome->error, err));
        break;
    case STRONGROOM__COMMAND__OPERATION_ERASURE:
        SR_TRY(sr_erasure_apply(&change, command->erasure, command->wall_ms, reply, &outcome->error,
                                err));
        break;
    case STRONGROOM__COMMAND__OPERATION_POLICY:
        SR_TRY(sr_policy_apply(&change, command, reply, &outcome->error, err));
        break;
    case STRONGROOM__COMMAND__OPERATION_CONTROL_INSTALL:
        SR_TRY(sr_control_install_apply(&change, command, &outcome->error, err));
        break;
    default:
        return sr_err_set(err, SR_FORMAT, "this version does not support the operation");
    }
    SR_TRY(sr_change_end(&change, err));
    outcome->revision = store->apply.revision;
    return SR_OK;
}

static int execute(struct sr_store *store, const Strongroom__Command *command,
                   struct sr_outcome *outcome, struct sr_reply *reply, struct sr_err *err)
{
    struct sr_plain_sizes plain_sizes = {0};
    int status = SR_OK;
    outcome->revision = store->apply.revision;
    outcome->error =
        command->is_canceled ? SR_API_REQUEST_CANCELED : sr_plain_sizes_open(&plain_sizes, command);
    if (outcome->error == SR_API_NONE) {
        status = execute_operation(store, command, &plain_sizes, outcome, reply, err);
    }
    sr_plain_sizes_close(&plain_sizes);
    return status;
}

/* Returns the size limit of a response. Without @wanted, it is built only for deduplication; with
 * it, it may use what the entry's other responses leave. The limit differs between nodes, so it
 * must never decide what is stored. It is therefore at least twice the storable size, since a
 * response is slightly larger while it is being built. */
static size_t body_limit(const struct sr_apply_context *context, bool wanted)
{
    const size_t min_bytes = (size_t)2 * SR_DEDUP_RESULT_BYTES_MAX;
    const size_t max_bytes = sr_budget_cap(SR_BUDGET_RESPONSES, SR_RESPONSE_BYTES_MAX);
    size_t left = max_bytes > context->body_bytes ? max_bytes - context->body_bytes : 0;
    return wanted && left > min_bytes ? left : min_bytes;
}

/* Authorizes @command again, because permissions may have changed since the receiving node checked
 * them. Nothing succeeds after its permission is revoked, not even a duplicate. The digest ensures
 * that a duplicate is authorized for the request that produced the result. */
static int check_caller(struct sr_store *store, const Strongroom__Command *command,
                        enum sr_api_error *ret_error, struct sr_err *err)
{
    struct sr_access *access = store->apply_context->access;
    sr_access_follow(access, store);
    *ret_error = sr_policy_admit(store, command);
    if (*ret_error != SR_API_NONE || !sr_users_auth_enabled(store)) {
        return SR_OK;
    }
    *ret_error = sr_access_authorize(access, command);
    if (*ret_error == SR_API_NONE) {
        *ret_error = sr_safeguards_check(store, command);
    }
    if (*ret_error == SR_API_NONE) {
        SR_TRY(sr_lease_access(&store->apply_context->cost, access, command, ret_error, err));
    }
    if (*ret_error == SR_API_NONE) {
        sr_renewal_note_puts(store, access, command);
    }
    return SR_OK;
}

/* Looks up a stored result. A result may contain records, so it belongs to its user, but the first
 * attempt may predate authentication. SR_NOT_FOUND: store the result under @ret_name. */
static int find_original_result(struct sr_store *store, const Strongroom__Command *command,
                                struct sr_request_name *ret_name, struct sr_outcome *outcome,
                                struct sr_err *err)
{
    SR_TRY(sr_request_name(command, "", ret_name, err));
    int status = sr_requests_find(store, ret_name, command->request_digest, outcome, err);
    if (status != SR_NOT_FOUND || command->user == NULL || *command->user->user == 0) {
        return status;
    }
    SR_TRY(sr_request_name(command, command->user->user, ret_name, err));
    return sr_requests_find(store, ret_name, command->request_digest, outcome, err);
}

int sr_execute_once(struct sr_store *store, const Strongroom__Command *command, bool wanted,
                    struct sr_outcome *outcome, struct sr_err *err)
{
    bool has_id = command->request_id.len > 0;
    struct sr_request_name name;
    int checked = check_caller(store, command, &outcome->error, err);
    if (checked != SR_OK || outcome->error != SR_API_NONE) {
        outcome->revision = store->apply.revision;
        return checked;
    }
    if (has_id) {
        int status = find_original_result(store, command, &name, outcome, err);
        if (status == SR_OK && outcome->error == SR_API_REQUEST_ID_REUSED) {
            outcome->revision = store->apply.revision; /* audited as any rejected command */
        } else if (status == SR_OK) {
            sr_audit_duplicate(store, command, outcome);
            status = sr_subject_result_decrypt(store, outcome, err);
        }
        if (status != SR_NOT_FOUND) {
            return status;
        }
    }
    outcome->error = sr_cluster_check_alarms(store, command);
    if (outcome->error == SR_API_NONE && has_id && sr_requests_are_full(store)) {
        outcome->error = SR_API_TOO_MANY_REQUESTS;
    }
    if (outcome->error == SR_API_NONE) {
        outcome->error = sr_subject_command_admit(store, &store->apply_context->patterns, command);
        /* Its node proposes it again. */
        store->apply_context->audit.skip_entry = outcome->error == SR_API_SUBJECT_KEY_CHANGED;
    }
    if (outcome->error != SR_API_NONE) {
        outcome->revision = store->apply.revision;
        return SR_OK; /* not stored: without the alarm, the same request may succeed */
    }
    struct sr_reply reply = {.wanted = wanted || has_id,
                             .limit = body_limit(store->apply_context, wanted)};
    int64_t before = store->apply.revision;
    SR_AUTO(sr_buf_close) struct sr_buf subjects = {0};
    store->writer->response_subjects = has_id ? &subjects : NULL;
    int status = execute(store, command, outcome, &reply, err);
    store->writer->response_subjects = NULL;
    sr_check(store->apply.revision - before <= 1 || is_promotion(command) ||
             command->operation_case == STRONGROOM__COMMAND__OPERATION_CONTROL_INSTALL);
    if (status == SR_OK && outcome->error == SR_API_NONE) {
        (void)sr_reply_fits(&reply);
        outcome->body = reply.buf;
        reply.buf = (struct sr_buf){0};
    }
    SR_AUTO(sr_buf_close) struct sr_buf detail = SR_TAKE(reply.buf);
    /* After these errors the request is retried, possibly with the same ID, so this outcome
     * is not stored. */
    SR_TRY(status);
    if (has_id && outcome->error != SR_API_MEMBERSHIP_CHANGED &&
        outcome->error != SR_API_ENTRY_FULL) {
        SR_TRY(sr_subject_result_store(store, &name, command->request_digest, outcome,
                                       reply.too_large, &subjects, err));
    }
    if (sr_api_error_has_detail(outcome->error)) {
        outcome->body = SR_TAKE(detail); /* the end of the error's text, which is not stored */
    }
    if (reply.too_large) {
        outcome->error =
            outcome->revision > before ? SR_API_RESULT_NOT_STORED : SR_API_RESPONSE_TOO_LARGE;
    }
    return SR_OK;
}
