/* SPDX-License-Identifier: Apache-2.0
 *
 * Executes one command of a Raft log entry, on the apply thread. Every node must reach the same
 * state, so nothing here uses a clock or random numbers. A subject, below, is a person whose
 * records are encrypted with a key of their own, which an erasure destroys.
 *
 * A client that gets no response retries with the same request ID, and its write must take effect
 * only once. So the steps are: authorize the caller, look for a stored result, check that the
 * cluster accepts the command now, execute it, and store its result. There is no rollback, so all
 * checks of an operation precede its first change of a key.
 *
 * A command without an operation is a cancellation. It marks its request ID, so that no command
 * with that ID is executed afterward (decision 0302).
 *
 * A step that rejects the command returns SR_COMMAND_REJECTED (proto/rejection.h). set_outcome
 * turns that into the client's error. Every other status passes through, and stops the node.
 */
#include "base/check.h"
#include "proto/access_change.h"
#include "proto/attribution.h"
#include "proto/budgets.h"
#include "proto/command.h"
#include "proto/limits.h"
#include "proto/lineage.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/validate.h"
#include "storage/mvcc/dedup/request_ids.h"
#include "storage/mvcc/version_author.h"
#include "storage/state/apply_internal.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/backup/catalog.h"
#include "storage/state/blob/source.h"
#include "storage/state/cluster/membership.h"
#include "storage/state/core/context.h"
#include "storage/state/erasure/erasure_command.h"
#include "storage/state/erasure/former_clusters.h"
#include "storage/state/history/purged_result.h"
#include "storage/state/index/update.h"
#include "storage/state/kv/blob_command.h"
#include "storage/state/kv/origin.h"
#include "storage/state/kv/revision.h"
#include "storage/state/kv/txn.h"
#include "storage/state/lease/lease.h"
#include "storage/state/lease/lease_access.h"
#include "storage/state/lease/renewal.h"
#include "storage/state/policy/admission.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/policy/safeguards.h"
#include "storage/state/policy_change/policy_command.h"
#include "storage/state/subject/subject_command.h"
#include "storage/state/subject/subject_result.h"
#include "storage/state/takeover/install_command.h"
#include "storage/state/takeover/promotion.h"
#include "storage/state/users/users_state.h"
#include "storage/state/values/command_values.h"

/* The request is validated here because apply must not trust the node that proposed it. The
 * checks are not shared with check_put in kv/txn.c, because etcd orders them differently there. */
static int apply_put(struct sr_change *change, const Etcdserverpb__PutRequest *request,
                     struct sr_reply *reply, struct sr_err *err)
{
    SR_TRY(sr_reject(err, sr_validate_put(request)));
    struct sr_lease lease;
    if (request->lease != 0 && !sr_lease_find(change->store, request->lease, &lease)) {
        return sr_reject(err, SR_API_LEASE_NOT_FOUND); /* checked before the key, as in etcd */
    }
    /* These flags keep a part of the current version, so there must be one. */
    if (request->ignore_value || request->ignore_lease) {
        struct sr_version version;
        int status =
            sr_range_get(change->view, sr_bytes_from(request->key), INT64_MAX, &version, err);
        if (status == SR_NOT_FOUND) {
            return sr_reject(err, SR_API_KEY_NOT_FOUND);
        }
        SR_TRY(status);
    }
    /* A blob is a large value that is stored in chunks. If the put refers to one, that may have
     * changed since the command was built, and the record must not refer to chunks that are
     * gone. */
    SR_TRY(sr_blob_check(change->view, request, err));
    SR_TRY(sr_origin_check(change, request, err));
    SR_TRY(sr_cost_put(change->cost, request, err));
    SR_AUTO(sr_index_plan_close) struct sr_index_plan indexes = {.change = change};
    /* The uncompressed sizes are read through a cursor. Planning uses a copy, because sr_change_put
     * must read the same size again. */
    struct sr_plain_sizes sizes = *change->plain_sizes;
    sr_index_plan_put(&indexes, request, sr_plain_sizes_next(&sizes, request));
    /* This also rejects a put that exceeds its cost budget, so it is needed without indexes too. */
    SR_TRY(sr_index_plan_check(&indexes, &reply->buf, err));
    SR_TRY(sr_change_put(change, request, reply, err));
    return sr_index_plan_commit(&indexes, err);
}

/* The range is measured first, because a deletion that is too large cannot be stopped halfway.
 * Unlike a put, a delete cannot violate an index, so it needs no plan, and removes the index
 * entries with each key. */
static int apply_delete(struct sr_change *change, const Etcdserverpb__DeleteRangeRequest *request,
                        struct sr_reply *reply, struct sr_err *err)
{
    SR_TRY(sr_reject(err, sr_validate_delete_range(request)));
    const struct sr_interval keys = {sr_bytes_from(request->key),
                                     sr_bytes_from(request->range_end)};
    SR_TRY(sr_cost_delete(change->cost, &keys, request->prev_kv, err));
    SR_TRY(sr_reject(err, sr_cost_error(change->cost)));
    return sr_change_delete_range(change, request, reply, err);
}

/* The compact revision must not move back, because those versions may be gone. As in etcd,
 * repeating it is an error too. */
static int apply_compaction(struct sr_store *store, struct sr_statehash *hash,
                            const Etcdserverpb__CompactionRequest *request, struct sr_err *err)
{
    SR_TRY(sr_reject(err, sr_validate_compaction(request)));
    if (request->revision <= store->apply.compact_revision) {
        return sr_reject(err, SR_API_COMPACTED);
    }
    if (request->revision > store->apply.revision) {
        return sr_reject(err, SR_API_FUTURE_REVISION);
    }
    return sr_compact(store, hash, request->revision, err);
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
                         struct sr_reply *reply, struct sr_err *err)
{
    struct sr_statehash *hash = store->apply_context->hash;
    uint64_t before = membership_epoch(store);
    SR_TRY(is_promotion(command) ? sr_promotion_apply(store, hash, command->cluster->promotion, err)
                                 : sr_cluster_apply(store, hash, command->cluster, reply, err));
    /* The epoch counts the changes of the membership. A removed member's disk still has the keys of
     * subjects, so after each change the erasure state must record such members. */
    if (membership_epoch(store) == before) {
        return SR_OK;
    }
    /* A promotion makes the standbys a new cluster, and abandons the last changes of its
     * predecessor. Those may have canceled an erasure or another pending action. So the grace
     * periods restart, which leaves time to cancel again. */
    uint64_t abandoned_id =
        is_promotion(command) ? sr_lineage_last(command->cluster->promotion)->from_cluster_id : 0;
    SR_TRY(sr_erasure_apply_membership(store, hash, abandoned_id, err));
    return abandoned_id != 0 ? sr_policy_restart_actions(store, command->wall_ms, err) : SR_OK;
}

/* The entry that ends the erasures' wait for a survey also lists the clusters that it has found. */
static int apply_backup(struct sr_change *change, const Strongroom__BackupChange *command,
                        struct sr_err *err)
{
    SR_TRY(sr_backup_apply(change->store, change->hash, command, err));
    return command->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE_SURVEY
               ? sr_former_clusters_apply(change->store, command->survey->unlisted_clusters,
                                          command->survey->n_unlisted_clusters, err)
               : SR_OK;
}

/* The limit comes from the replicated policy, so that all nodes reject the same transactions. */
static size_t txn_ops_max(struct sr_store *store)
{
    const struct sr_policy *policy = sr_policy_current(store);
    return policy != NULL ? policy->client.max_txn_ops : SR_TXN_OPS_MAX;
}

/* Identifies the user to whom a new lease belongs while it has no keys, or returns 0 for any. */
static uint64_t grantor_of(struct sr_store *store, const Strongroom__Command *command)
{
    return sr_users_auth_enabled(store) && command->user != NULL
               ? sr_lease_grantor(store->apply_context->access, command)
               : 0;
}

/* Passes @command, from a log entry of @term, to its feature, which writes @reply or rejects it.
 * Fails only if the store fails, or with SR_FORMAT for an operation that this version does not
 * know. */
static int dispatch(struct sr_change *change, const Strongroom__Command *command, uint64_t term,
                    struct sr_reply *reply, struct sr_err *err)
{
    struct sr_store *store = change->store;
    switch (command->operation_case) {
    case STRONGROOM__COMMAND__OPERATION_PUT:
        return apply_put(change, command->put, reply, err);
    case STRONGROOM__COMMAND__OPERATION_DELETE_RANGE:
        return apply_delete(change, command->delete_range, reply, err);
    case STRONGROOM__COMMAND__OPERATION_TXN:
        sr_count(&store->metrics.txns, 1);
        SR_TRY(sr_reject(err, sr_validate_txn(command->txn, txn_ops_max(store))));
        return sr_txn_execute(change, command->txn, reply, err);
    case STRONGROOM__COMMAND__OPERATION_COMPACTION:
        return apply_compaction(store, change->hash, command->compaction, err);
    case STRONGROOM__COMMAND__OPERATION_CLUSTER:
        return apply_cluster(store, command, reply, err);
    case STRONGROOM__COMMAND__OPERATION_BACKUP:
        return apply_backup(change, command->backup, err);
    case STRONGROOM__COMMAND__OPERATION_LEASE:
        /* The term lets apply ignore an expiry that an earlier leader has decided, because another
         * leader may have renewed the lease since. */
        return sr_lease_apply(change, command->lease, term, grantor_of(store, command), reply, err);
    case STRONGROOM__COMMAND__OPERATION_BLOB:
        return sr_blob_apply(change, command->blob, err);
    case STRONGROOM__COMMAND__OPERATION_AUDIT:
        return sr_audit_execute(store, command->audit, err);
    case STRONGROOM__COMMAND__OPERATION_AUTH:
        return sr_policy_apply_access(change, command, reply, err);
    case STRONGROOM__COMMAND__OPERATION_ERASURE:
        return sr_erasure_apply(change, command->erasure, command->wall_ms, reply, err);
    case STRONGROOM__COMMAND__OPERATION_POLICY:
        return sr_policy_apply(change, command, reply, err);
    case STRONGROOM__COMMAND__OPERATION_CONTROL_INSTALL:
        return sr_control_install_apply(change, command, err);
    default:
        /* A newer node executes this command, so a rejection would make the states diverge. */
        return sr_err_set(err, SR_FORMAT, "this version does not support the operation");
    }
}

/* Returns the packed author of the versions that @command writes, which is in @out. Only a client's
 * own puts and deletes have one. The end user of an erasure can be the erased person, whom its
 * tombstones must not name. */
static struct sr_bytes author_of_versions(const Strongroom__Command *command,
                                          uint8_t out[SR_VERSION_AUTHOR_BYTES_MAX])
{
    bool has_author = command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT ||
                      command->operation_case == STRONGROOM__COMMAND__OPERATION_DELETE_RANGE ||
                      command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN ||
                      (command->operation_case == STRONGROOM__COMMAND__OPERATION_LEASE &&
                       command->lease->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_REVOKE);
    if (!has_author) {
        return (struct sr_bytes){0};
    }
    char text[SR_AUTHOR_CHARS];
    const char *name = command->actor;
    if (command->user != NULL && command->user->user[0] != 0) {
        /* Records are written with the user's permissions, so a login is named even over the
         * certificate of an administrator. */
        Strongroom__Caller caller = *command->user;
        caller.administrator = false;
        name = sr_author_of(command->actor, &caller, text);
    }
    struct sr_bytes stated = sr_bytes_from(command->attribution);
    struct sr_version_author author = {
        .name = sr_bytes_of(name),
        .on_behalf_of = sr_attribution_get(stated, SR_ON_BEHALF_OF),
        .purpose = sr_attribution_get(stated, SR_PURPOSE),
        .is_end_user_verified = sr_attribution_get(stated, SR_END_USER_VERIFIED).size > 0};
    return sr_version_author_pack(&author, out);
}

static int execute(struct sr_store *store, const Strongroom__Command *command, uint64_t term,
                   struct sr_reply *reply, struct sr_err *err)
{
    /* This command only fetches the result of a write that preceded its cancellation. It gets here
     * if the request ID has expired meanwhile, and must not repeat that write. */
    if (command->is_canceled) {
        return sr_reject(err, SR_API_REQUEST_CANCELED);
    }
    /* The values arrive compressed, so the command carries their uncompressed sizes. Those come
     * from another node, and are validated before any put uses them. */
    SR_AUTO(sr_plain_sizes_close) struct sr_plain_sizes plain_sizes = {0};
    SR_TRY(sr_reject(err, sr_plain_sizes_open(&plain_sizes, command)));
    struct sr_apply_context *context = store->apply_context;
    struct sr_change change = sr_change_begin(store, context->hash);
    /* This collects the keys for the audit entry that the request does not name, such as those of a
     * revoked lease. */
    change.touched = context->audit->is_enabled ? &context->audit->description.keys : NULL;
    change.patterns = context->patterns;
    change.cost = &context->cost;
    uint8_t author[SR_VERSION_AUTHOR_BYTES_MAX];
    change.author = author_of_versions(command, author);
    change.cost->author_weight = change.author.size / SR_COST_UNIT_BYTES;
    change.plain_sizes = &plain_sizes;
    /* If the receiving node has seen rows for all subjects of the puts, and those are still valid,
     * the puts skip their lookups. */
    change.subjects_known = sr_subjects_are_known(store, command);
    int status = dispatch(&change, command, term, reply, err);
    /* There is no rollback, so a command must be rejected before it changes its first key. */
    sr_check(status != SR_COMMAND_REJECTED || change.events == 0);
    SR_TRY(status);
    return sr_change_end(&change, err);
}

/* Returns the size limit of a response. @wanted means that a caller on this node waits for it.
 * Otherwise it is built only to be stored for retries. A wanted response may use what the entry's
 * other responses leave. The limit differs between nodes, so it must never decide what is stored.
 * It is therefore at least twice the storable size, since a response is slightly larger while it is
 * being built. */
static size_t body_limit(const struct sr_apply_context *context, bool wanted)
{
    const size_t min_bytes = (size_t)2 * SR_DEDUP_RESULT_BYTES_MAX;
    const size_t max_bytes = sr_budget_cap(SR_BUDGET_RESPONSES, SR_RESPONSE_BYTES_MAX);
    /* All responses of a log entry are held until it is published, so they share the limit. */
    size_t left = max_bytes > context->body_bytes ? max_bytes - context->body_bytes : 0;
    return wanted && left > min_bytes ? left : min_bytes;
}

/* Authorizes @command again, because permissions may have changed since the receiving node checked
 * them. Nothing succeeds after its permission is revoked, not even a duplicate. The later lookup
 * compares a digest of the request, so a client cannot obtain a stored result by sending its ID
 * with another request that is still permitted. */
static int check_caller(struct sr_store *store, const Strongroom__Command *command,
                        struct sr_err *err)
{
    struct sr_access *access = store->apply_context->access;
    /* An earlier command of this same log entry may have changed the permissions. */
    sr_access_follow(access, store);
    /* Revoked certificates and former administrators must be rejected even while the authentication
     * of users is disabled. */
    SR_TRY(sr_reject(err, sr_policy_admit(store, command)));
    if (!sr_users_auth_enabled(store)) {
        return SR_OK;
    }
    SR_TRY(sr_reject(err, sr_access_authorize(access, command)));
    /* An origin names another author, and starts the retention early. Not even root may do that. */
    if (sr_command_origins(command) > 0 &&
        !sr_access_has_role(access, command->user, SR_ROLE_IMPORT_HISTORY)) {
        return sr_reject(err, SR_API_ORIGIN_DENIED);
    }
    /* Even an authorized administrator may not discard the replicas or the history of protected
     * keys alone, by removing members or compacting. */
    SR_TRY(sr_reject(err, sr_safeguards_check(store, command)));
    /* Revoking a lease deletes its keys, so using one needs the permission for them. Only apply
     * knows which keys it has at this point of the log. */
    SR_TRY(sr_lease_access(&store->apply_context->cost, access, command, err));
    /* This comes last, because it caches the user as permitted to renew the leases of the puts. */
    sr_renewal_note_puts(store, access, command);
    return SR_OK;
}

/* The names of a request ID. A result may contain records, so it belongs to its user. But if only
 * that name were tried, a retry would be executed again when authentication was enabled between the
 * two attempts. */
struct request_names {
    struct sr_request_name anonymous;
    struct sr_request_name own; /* for a new result; the same name if there is no user */
};

static int name_request(const Strongroom__Command *command, struct request_names *ret,
                        struct sr_err *err)
{
    SR_TRY(sr_request_name(command, "", &ret->anonymous, err));
    ret->own = ret->anonymous;
    return command->user == NULL || *command->user->user == 0
               ? SR_OK
               : sr_request_name(command, command->user->user, &ret->own, err);
}

/* Looks up a stored result, as sr_requests_find does. */
static int find_original_result(struct sr_store *store, const struct request_names *names,
                                uint64_t digest, struct sr_outcome *outcome, struct sr_err *err)
{
    int status = sr_requests_find(store, &names->anonymous, digest, outcome, err);
    return status == SR_NOT_FOUND ? sr_requests_find(store, &names->own, digest, outcome, err)
                                  : status;
}

static bool has_result(const struct sr_store *store, const struct request_names *names,
                       unsigned operation)
{
    struct sr_request_name anonymous = sr_request_name_for(names->anonymous, operation);
    struct sr_request_name own = sr_request_name_for(names->own, operation);
    return sr_requests_contain(store, &anonymous) || sr_requests_contain(store, &own);
}

static bool is_canceled(const struct sr_store *store, const struct request_names *names)
{
    return has_result(store, names, STRONGROOM__COMMAND__OPERATION__NOT_SET);
}

/* A cancellation does not state the operation of its write, so this tries each one. */
static bool was_executed(const struct sr_store *store, const struct request_names *names)
{
    const ProtobufCMessageDescriptor *type = &strongroom__command__descriptor;
    for (unsigned i = 0; i < type->n_fields; i++) {
        if ((type->fields[i].flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 &&
            has_result(store, names, type->fields[i].id)) {
            return true;
        }
    }
    return false;
}

/* Applies a cancellation, whatever the alarms are, because it changes no record. Its outcome is
 * SR_API_REQUEST_CANCELED, or an empty success if the write came first. It must not have that
 * write's result, because the caller's permissions were not checked. */
static int cancel_request(struct sr_store *store, const struct request_names *names,
                          struct sr_outcome *outcome, struct sr_err *err)
{
    struct sr_audit_context *audit = store->apply_context->audit;
    sr_buf_append_text(&audit->description.operation, "cancel_request");
    bool is_new = !is_canceled(store, names);
    if (is_new && sr_requests_are_full(store)) {
        return sr_reject(err, SR_API_TOO_MANY_REQUESTS);
    }
    outcome->error = SR_API_REQUEST_CANCELED;
    outcome->revision = store->apply.revision;
    /* The mark is needed even if the ID has a result, which may be that of another operation. */
    if (is_new) {
        sr_requests_add(store, &names->own, 0, outcome, false);
    }
    bool is_too_late = was_executed(store, names);
    if (is_too_late) {
        outcome->error = SR_API_NONE;
    }
    outcome->is_stored = !is_too_late;
    audit->skip_entry = !is_new || is_too_late; /* the request has its entry already */
    return SR_OK;
}

/* Responds to a duplicate with the stored result in @outcome. */
static int repeat_result(struct sr_store *store, const Strongroom__Command *command,
                         struct sr_outcome *outcome, struct sr_err *err)
{
    if (outcome->error == SR_API_REQUEST_ID_REUSED) {
        /* The result belongs to another request, so this is audited as any rejected command. */
        return sr_reject(err, SR_API_REQUEST_ID_REUSED);
    }
    /* A duplicate writes nothing, but its result may disclose records again. */
    sr_audit_duplicate(store, command, outcome);
    outcome->is_stored = true;
    if (outcome->error != SR_API_NONE) {
        return SR_OK; /* its body is not a response */
    }
    /* A stored result with a subject's values is encrypted, so that it does not outlive the erasure
     * of that subject. */
    SR_TRY(sr_subject_result_decrypt(store, outcome, err));
    return store->apply.purge_revision > outcome->revision
               ? sr_purged_result_withhold(store->writer, command, outcome, err)
               : SR_OK;
}

/* Rejects @command if an alarm, a full table of request IDs, or the state of its subjects keeps it
 * from running now. */
static int admit(struct sr_store *store, const Strongroom__Command *command, struct sr_err *err)
{
    SR_TRY(sr_reject(err, sr_cluster_check_alarms(store, command)));
    /* Evicting an ID instead would let the retry of another client execute twice. */
    if (command->request_id.len > 0 && sr_requests_are_full(store)) {
        return sr_reject(err, SR_API_TOO_MANY_REQUESTS);
    }
    int status = sr_subject_command_admit(store, store->apply_context->patterns, command, err);
    /* The values were encrypted for subject keys that have changed since. The receiving node
     * proposes the command again, and that attempt gets the audit entry. */
    store->apply_context->audit->skip_entry =
        sr_rejection(status, err) == SR_API_SUBJECT_KEY_CHANGED;
    return status;
}

/* Records the @status of a command in @outcome. This is the only place where a rejection becomes an
 * outcome. Any other failure is returned, because other nodes may have applied the command. */
static int set_outcome(const struct sr_store *store, int status, struct sr_outcome *outcome,
                       const struct sr_err *err)
{
    outcome->error = sr_rejection(status, err);
    outcome->revision = store->apply.revision;
    return sr_ignore_rejection(status);
}

/* Stores a rejection with the detail at the start of its @description, such as the name of an
 * index. The rest can name a record, and would outlast its erasure, so a retry does not get it. */
static void store_rejection(struct sr_store *store, const struct sr_request_name *name,
                            uint64_t digest, const struct sr_outcome *outcome,
                            const struct sr_buf *description)
{
    struct sr_outcome stored = {.error = outcome->error, .revision = outcome->revision};
    if (sr_api_error_detail_name(outcome->error) != NULL && description->size > 0) {
        sr_buf_append(&stored.body, description->data,
                      strnlen((const char *)description->data, description->size));
        sr_buf_append_u8(&stored.body, 0);
    }
    sr_requests_add(store, name, digest, &stored, false);
    sr_buf_close(&stored.body);
}

/* Executes @command. If it has a request ID, stores its outcome under @name. That includes most
 * rejections, or a delayed duplicate could succeed after its client has received the error. */
static int execute_and_store(struct sr_store *store, const Strongroom__Command *command,
                             const struct sr_request_name *name, bool wanted,
                             struct sr_outcome *outcome, struct sr_err *err)
{
    bool has_id = command->request_id.len > 0;
    /* A retry can reach any node, so all of them build a response that has a request ID. */
    struct sr_reply reply = {.wanted = wanted || has_id,
                             .limit = body_limit(store->apply_context, wanted)};
    int64_t before = store->apply.revision;
    SR_AUTO(sr_buf_close) struct sr_buf subjects = {0};
    /* Collect the subjects whose values are in the response, to encrypt the stored result. */
    store->writer->response_subjects = has_id ? &subjects : NULL;
    int status = execute(store, command, outcome->term, &reply, err);
    store->writer->response_subjects = NULL;
    /* The writes of a command share one revision, so that readers see all or none of them. The
     * exceptions are a promotion, which skips revisions, and the installation of another cluster's
     * changes, which repeats each erasure and purge in a revision of its own. */
    sr_check(store->apply.revision - before <= 1 || is_promotion(command) ||
             command->operation_case == STRONGROOM__COMMAND__OPERATION_CONTROL_INSTALL);
    if (status == SR_OK) {
        /* Discard the response if its last fields have taken it beyond the limit. */
        (void)sr_reply_fits(&reply);
        outcome->body = reply.buf;
        reply.buf = (struct sr_buf){0};
    }
    /* After a rejection, the buffer can describe it (sr_api_error_has_body). */
    SR_AUTO(sr_buf_close) struct sr_buf description = SR_TAKE(reply.buf);
    SR_TRY(set_outcome(store, status, outcome, err));
    outcome->wrote_nothing = command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN &&
                             outcome->revision == before;
    /* After these errors, the receiving node builds the command again, possibly with the same ID.
     * If this outcome were stored, each new attempt would only get the same error. */
    outcome->is_stored = has_id && outcome->error != SR_API_MEMBERSHIP_CHANGED &&
                         !sr_api_error_defers_command(outcome->error);
    if (outcome->is_stored && sr_api_error_has_body(outcome->error)) {
        store_rejection(store, name, command->request_digest, outcome, &description);
    } else if (outcome->is_stored) {
        SR_TRY(sr_subject_result_store(store, name, command->request_digest, outcome,
                                       reply.too_large, &subjects, err));
    }
    if (sr_api_error_has_body(outcome->error)) {
        outcome->body = SR_TAKE(description);
    }
    /* The limit is this node's own, so this error is set only after the result was stored. The
     * command has run, and a client whose write took effect must be able to recognize that. */
    if (reply.too_large) {
        outcome->error =
            outcome->revision > before ? SR_API_RESULT_NOT_STORED : SR_API_RESPONSE_TOO_LARGE;
    }
    return SR_OK;
}

static int execute_unless_duplicate(struct sr_store *store, const Strongroom__Command *command,
                                    bool wanted, struct sr_outcome *outcome, struct sr_err *err)
{
    struct request_names names = {0};
    SR_TRY(check_caller(store, command, err));
    if (command->request_id.len > 0) {
        SR_TRY(name_request(command, &names, err));
        if (command->operation_case == STRONGROOM__COMMAND__OPERATION__NOT_SET) {
            return cancel_request(store, &names, outcome, err);
        }
        int status = find_original_result(store, &names, command->request_digest, outcome, err);
        if (status != SR_NOT_FOUND) {
            SR_TRY(status);
            return repeat_result(store, command, outcome, err);
        }
        if (is_canceled(store, &names)) {
            outcome->is_stored = true; /* every attempt gets this error */
            return sr_reject(err, SR_API_REQUEST_CANCELED);
        }
    }
    /* This follows the lookup. Otherwise, a new alarm would report a failure to the retry of a
     * write that has succeeded. */
    SR_TRY(admit(store, command, err));
    return execute_and_store(store, command, &names.own, wanted, outcome, err);
}

int sr_execute_once(struct sr_store *store, const Strongroom__Command *command, bool wanted,
                    struct sr_outcome *outcome, struct sr_err *err)
{
    int status = execute_unless_duplicate(store, command, wanted, outcome, err);
    /* This rejection preceded the execution, and is not stored under the request ID. Unless that is
     * canceled, the same request may succeed later, for example once an alarm is cleared. */
    return status == SR_COMMAND_REJECTED ? set_outcome(store, status, outcome, err) : status;
}
