/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs and unpacks commands, and checks that they contain the fields that apply needs.
 */
#include "proto/command.h"

#include "base/check.h"
#include "proto/identity.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "proto/validate.h"

/* Names the missing operation, or returns NULL. Unknown fields have already been rejected, so a
 * command that is empty in this version is empty in every version. */
static const char *missing_field(const Strongroom__Command *command)
{
    switch (command->operation_case) {
    case STRONGROOM__COMMAND__OPERATION__NOT_SET: /* a cancellation has only a request ID */
        return command->is_canceled && command->request_id.len > 0 ? NULL : "an operation";
    case STRONGROOM__COMMAND__OPERATION_CLUSTER:
        return command->cluster->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE__NOT_SET
                   ? "a cluster change"
                   : NULL;
    case STRONGROOM__COMMAND__OPERATION_BACKUP:
        return command->backup->change_case == STRONGROOM__BACKUP_CHANGE__CHANGE__NOT_SET
                   ? "a backup change"
                   : NULL;
    case STRONGROOM__COMMAND__OPERATION_LEASE:
        return command->lease->change_case == STRONGROOM__LEASE_CHANGE__CHANGE__NOT_SET
                   ? "a lease change"
                   : NULL;
    case STRONGROOM__COMMAND__OPERATION_BLOB:
        return command->blob->change_case == STRONGROOM__BLOB_CHANGE__CHANGE__NOT_SET
                   ? "a blob change"
                   : NULL;
    case STRONGROOM__COMMAND__OPERATION_AUTH:
        return command->auth->change_case == STRONGROOM__AUTH_CHANGE__CHANGE__NOT_SET
                   ? "an auth change"
                   : NULL;
    case STRONGROOM__COMMAND__OPERATION_AUDIT:
        return command->audit->change_case == STRONGROOM__V1__AUDIT_CHANGE__CHANGE__NOT_SET
                   ? "an audit change"
                   : NULL;
    case STRONGROOM__COMMAND__OPERATION_ERASURE:
        return command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE__NOT_SET
                   ? "an erasure change"
                   : NULL;
    case STRONGROOM__COMMAND__OPERATION_POLICY:
        return command->policy->change_case == STRONGROOM__V1__POLICY_CHANGE__CHANGE__NOT_SET
                   ? "a policy change"
                   : NULL;
    default:
        return NULL;
    }
}

/* The memory and time of a permission check grow with the roles. No user bounds those of a token,
 * so a member could otherwise repeat one until every node runs out of memory. */
static bool is_valid_grant(const Strongroom__TokenGrant *grant)
{
    bool is_valid = grant->n_roles <= (size_t)SR_ISSUER_RULES_MAX * SR_ISSUER_RULE_ROLES_MAX &&
                    grant->n_claims <= SR_TOKEN_CLAIMS_MAX;
    for (size_t i = 0; is_valid && i < grant->n_roles; i++) {
        is_valid = strlen(grant->roles[i]) <= SR_USER_NAME_BYTES_MAX &&
                   (i == 0 || strcmp(grant->roles[i - 1], grant->roles[i]) < 0);
    }
    return is_valid;
}

static bool has_valid_grants(const Strongroom__Caller *caller)
{
    return (caller->end_user == NULL || is_valid_grant(caller->end_user)) &&
           (caller->token == NULL ||
            (strlen(caller->user) <= SR_TOKEN_IDENTITY_BYTES_MAX &&
             sr_token_identity_parse(caller->user, NULL) && is_valid_grant(caller->token)));
}

const Strongroom__Command *sr_command_unpack(struct sr_arena *arena, struct sr_bytes packed,
                                             struct sr_err *err)
{
    const Strongroom__Command *command = (const Strongroom__Command *)sr_message_unpack_known(
        &strongroom__command__descriptor, arena, packed.data, packed.size, err);
    if (command == NULL) {
        return NULL;
    }
    const char *missing = missing_field(command);
    if (missing != NULL) {
        (void)sr_err_set(err, SR_INVALID, "a command without %s", missing);
        return NULL;
    }
    if (command->user != NULL && !has_valid_grants(command->user)) {
        (void)sr_err_set(err, SR_INVALID, "invalid name or roles of an identity token");
        return NULL;
    }
    if (command->request_id.len != 0 && command->request_id.len != SR_REQUEST_ID_BYTES) {
        (void)sr_err_set(err, SR_INVALID, "invalid request ID of %zu bytes",
                         command->request_id.len);
        return NULL;
    }
    return command;
}

int sr_command_check(struct sr_bytes packed, struct sr_err *err)
{
    struct sr_err local = {0};
    struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    bool valid = sr_command_unpack(&arena, packed, &local) != NULL;
    sr_arena_close(&arena);
    if (!valid && err != NULL) {
        *err = local;
    }
    return valid ? SR_OK : local.status;
}

static bool is_own_disk(const Strongroom__AlarmInfo *alarm, uint64_t member)
{
    return alarm->member_id == member && alarm->alarm == ETCDSERVERPB__ALARM_TYPE__NOSPACE;
}

static bool change_allows_standby(const Strongroom__ClusterChange *change, uint64_t member)
{
    switch (change->change_case) {
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_PUBLISH:
        return change->publish->id == member;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_REPAIR_KEY:
        return change->repair_key->id == member;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_RAISE:
        return is_own_disk(change->raise, member);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_CLEAR:
        return is_own_disk(change->clear, member);
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_CHECK: /* truncating its log needs a new entry */
        return true;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_RESTARTING: /* a switchover can demote the holder */
        return change->restarting == 0;
    default:
        return false;
    }
}

static bool allows_standby(const Strongroom__Command *command, uint64_t member)
{
    switch (command->operation_case) {
    case STRONGROOM__COMMAND__OPERATION__NOT_SET: /* a cancellation */
    case STRONGROOM__COMMAND__OPERATION_PUT:
    case STRONGROOM__COMMAND__OPERATION_DELETE_RANGE:
    case STRONGROOM__COMMAND__OPERATION_TXN:
        return true;
    case STRONGROOM__COMMAND__OPERATION_BLOB:
        return command->blob->change_case != STRONGROOM__BLOB_CHANGE__CHANGE_COLLECT;
    case STRONGROOM__COMMAND__OPERATION_LEASE:
        return command->lease->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_GRANT ||
               command->lease->change_case == STRONGROOM__LEASE_CHANGE__CHANGE_REVOKE;
    case STRONGROOM__COMMAND__OPERATION_AUTH:
        return command->auth->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_LOGIN ||
               command->auth->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_FAILED_LOGIN ||
               command->auth->change_case == STRONGROOM__AUTH_CHANGE__CHANGE_USES;
    case STRONGROOM__COMMAND__OPERATION_AUDIT: /* pruning takes the reports of two members */
        return command->audit->change_case == STRONGROOM__V1__AUDIT_CHANGE__CHANGE_EVENT ||
               command->audit->change_case ==
                   STRONGROOM__V1__AUDIT_CHANGE__CHANGE_NOTE_MASTER_KEY ||
               (command->audit->change_case == STRONGROOM__V1__AUDIT_CHANGE__CHANGE_PRUNE &&
                command->audit->prune->member_id == member);
    case STRONGROOM__COMMAND__OPERATION_ERASURE:
        return command->erasure->change_case == STRONGROOM__ERASURE_CHANGE__CHANGE_MEMBER &&
               command->erasure->member->id == member;
    case STRONGROOM__COMMAND__OPERATION_CLUSTER:
        return change_allows_standby(command->cluster, member);
    case STRONGROOM__COMMAND__OPERATION_POLICY: /* the leader still fetches the keys itself */
        return command->policy->change_case ==
               STRONGROOM__V1__POLICY_CHANGE__CHANGE_REQUEST_ISSUER_KEYS;
    default:
        return false;
    }
}

bool sr_command_puts(const Strongroom__Command *command)
{
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_BLOB) {
        return command->blob->change_case == STRONGROOM__BLOB_CHANGE__CHANGE_CREATE ||
               command->blob->change_case == STRONGROOM__BLOB_CHANGE__CHANGE_WRITE;
    }
    return command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT ||
           (command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN &&
            sr_txn_has_put(command->txn));
}

/* The decoder bounds the nesting. */
static size_t count_origins(const Etcdserverpb__TxnRequest *txn)
{
    size_t count = 0;
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *op =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            count += op->request_put->origin != NULL;
        } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            count += count_origins(op->request_txn);
        }
    }
    return count;
}

size_t sr_command_origins(const Strongroom__Command *command)
{
    if (command->operation_case == STRONGROOM__COMMAND__OPERATION_TXN) {
        return count_origins(command->txn);
    }
    return command->operation_case == STRONGROOM__COMMAND__OPERATION_PUT &&
           command->put->origin != NULL;
}

bool sr_command_allows_standby(struct sr_bytes packed, uint64_t member)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    const Strongroom__Command *command = sr_command_unpack(&arena, packed, &(struct sr_err){0});
    return command != NULL && allows_standby(command, member);
}

enum sr_api_error sr_command_pack(const Strongroom__Command *command, struct sr_buf *out)
{
    size_t size = strongroom__command__get_packed_size(command);
    size_t before = out->size;
    bool may_have_grown =
        command->key_epoch != 0 || command->plain_sizes.len > 0 || command->revocation_id != 0;
    if (size > (may_have_grown ? SR_ENCRYPTED_COMMAND_BYTES_MAX : SR_REQUEST_BYTES_CEILING)) {
        return SR_API_REQUEST_TOO_LARGE;
    }
    sr_check(strongroom__command__pack(command, sr_buf_extend(out, size)) == size);
    int status = sr_command_check((struct sr_bytes){out->data + before, size}, NULL);
    if (status == SR_OK) {
        return SR_API_NONE;
    }
    sr_check(status == SR_LIMIT); /* our own commands are never malformed */
    out->size = before;
    return SR_API_REQUEST_TOO_LARGE;
}

const Strongroom__BlobUpload *sr_blob_change_upload(const Strongroom__BlobChange *change)
{
    switch (change->change_case) {
    case STRONGROOM__BLOB_CHANGE__CHANGE_CREATE:
        return change->create;
    case STRONGROOM__BLOB_CHANGE__CHANGE_WRITE:
        return change->write;
    case STRONGROOM__BLOB_CHANGE__CHANGE_ABORT:
        return change->abort;
    default:
        return NULL;
    }
}

const Strongroom__ErasureErase *sr_erasure_change_request(const Strongroom__ErasureChange *change)
{
    switch (change->change_case) {
    case STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE:
        return change->erase;
    case STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL:
        return change->cancel;
    case STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIRM:
        return change->confirm;
    case STRONGROOM__ERASURE_CHANGE__CHANGE_DESTROY:
        return change->destroy;
    case STRONGROOM__ERASURE_CHANGE__CHANGE_APPROVE:
        return change->approve;
    case STRONGROOM__ERASURE_CHANGE__CHANGE_SUSPEND:
        return change->suspend;
    case STRONGROOM__ERASURE_CHANGE__CHANGE_EXPIRE:
        return change->expire;
    case STRONGROOM__ERASURE_CHANGE__CHANGE_CERTIFY:
        return change->certify;
    default:
        return NULL;
    }
}
