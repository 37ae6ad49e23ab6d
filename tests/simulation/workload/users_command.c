/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the calls of users and of the administrator, as requests or as packed commands. Numbers
 * stand for tokens and for the hashes of passwords.
 */
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "node/cluster/join_token.h"
#include "proto/command.h"
#include "tests/simulation/world.h"

/* A command under construction. */
struct builder {
    const struct call *call;
    struct sr_arena arena;
    char password[24];
    uint8_t number[sizeof(uint64_t)];
    uint8_t token_hash[SR_SESSION_TOKEN_BYTES];
};

#define MAKE(builder, type) make(builder, &type##__descriptor)

static void *space(struct builder *builder, size_t size)
{
    void *memory = sr_arena_alloc(&builder->arena, size);
    sr_check(memory != NULL);
    return memory;
}

static void *make(struct builder *builder, const ProtobufCMessageDescriptor *descriptor)
{
    void *message = space(builder, descriptor->sizeof_message);
    protobuf_c_message_init(descriptor, message);
    return message;
}

/* ---- Names ---- */

char *users_name(size_t user)
{
    static char names[PERMISSIONS_NO_USER + 1][8] = {"ann", "bob", "sue", SR_ROOT, ""};
    return names[user];
}

static char *role_name(size_t role)
{
    static char names[PERMISSIONS_ROLES + 1][8] = {"clerk", "guard", "teller", SR_ROOT};
    return names[role];
}

Strongroom__Caller *users_root(const struct world *world)
{
    static Strongroom__Caller root = STRONGROOM__CALLER__INIT;
    root.user = users_name(PERMISSIONS_ROOT);
    return world->options.users ? &root : NULL;
}

void users_token(uint64_t number, char ret[USERS_TOKEN_BYTES])
{
    snprintf(ret, USERS_TOKEN_BYTES, "%.0llu", (unsigned long long)number);
}

void users_token_hash(uint64_t number, uint8_t ret[SR_SESSION_TOKEN_BYTES])
{
    char token[USERS_TOKEN_BYTES];
    users_token(number, token);
    sr_token_hash(token, strlen(token), ret);
}

static ProtobufCBinaryData key_of(unsigned key)
{
    static uint8_t names[PERMISSIONS_KEYS + 1][3] = {"u0", "u1", "u2", "u3", "u4"};
    return (ProtobufCBinaryData){2, names[key]};
}

static ProtobufCBinaryData end_of(struct span span)
{
    return span.to == span.from ? (ProtobufCBinaryData){0} : key_of(span.to);
}

/* ---- Keys ---- */

static Etcdserverpb__RangeRequest *range_of(struct builder *builder)
{
    Etcdserverpb__RangeRequest *request = MAKE(builder, etcdserverpb__range_request);
    request->key = key_of(builder->call->span.from);
    request->range_end = end_of(builder->call->span);
    return request;
}

static Etcdserverpb__RequestOp *put_op(struct builder *builder, unsigned key, bool with_previous)
{
    Etcdserverpb__RequestOp *op = MAKE(builder, etcdserverpb__request_op);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = MAKE(builder, etcdserverpb__put_request);
    op->request_put->key = key_of(key);
    op->request_put->value = (ProtobufCBinaryData){sizeof(uint64_t), builder->number};
    op->request_put->prev_kv = with_previous;
    return op;
}

static Etcdserverpb__RequestOp *delete_op(struct builder *builder)
{
    Etcdserverpb__RequestOp *op = MAKE(builder, etcdserverpb__request_op);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op->request_delete_range = MAKE(builder, etcdserverpb__delete_range_request);
    op->request_delete_range->key = key_of(builder->call->span.from);
    op->request_delete_range->range_end = end_of(builder->call->span);
    op->request_delete_range->prev_kv = builder->call->with_previous;
    return op;
}

static Etcdserverpb__TxnRequest *empty_txn(struct builder *builder)
{
    Etcdserverpb__TxnRequest *txn = MAKE(builder, etcdserverpb__txn_request);
    txn->compare = space(builder, sizeof(void *));
    txn->success = space(builder, 2 * sizeof(void *));
    txn->failure = space(builder, sizeof(void *));
    return txn;
}

static Etcdserverpb__TxnRequest *inner_txn(struct builder *builder)
{
    Etcdserverpb__TxnRequest *txn = empty_txn(builder);
    Etcdserverpb__Compare *compare = MAKE(builder, etcdserverpb__compare);
    compare->key = key_of(builder->call->compared);
    compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    txn->compare[txn->n_compare++] = compare;
    txn->success[txn->n_success++] = put_op(builder, builder->call->span.from, false);
    txn->failure[txn->n_failure++] = delete_op(builder);
    return txn;
}

static Etcdserverpb__TxnRequest *outer_txn(struct builder *builder)
{
    Etcdserverpb__TxnRequest *txn = empty_txn(builder);
    Etcdserverpb__RequestOp *op = MAKE(builder, etcdserverpb__request_op);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    op->request_txn = inner_txn(builder);
    txn->success[txn->n_success++] = op;
    if (builder->call->beside < PERMISSIONS_KEYS) {
        txn->success[txn->n_success++] = put_op(builder, builder->call->beside, false);
    }
    return txn;
}

/* ---- Users and roles ---- */

static void change_user(struct builder *builder, Strongroom__AuthChange *change)
{
    char *name = users_name(builder->call->user);
    switch (builder->call->kind) {
    case CALL_ADD_USER:
        change->change_case = STRONGROOM__AUTH_CHANGE__CHANGE_USER_ADD;
        change->user_add = MAKE(builder, etcdserverpb__auth_user_add_request);
        change->user_add->name = name;
        change->user_add->hashedpassword = builder->password;
        break;
    case CALL_DELETE_USER:
        change->change_case = STRONGROOM__AUTH_CHANGE__CHANGE_USER_DELETE;
        change->user_delete = MAKE(builder, etcdserverpb__auth_user_delete_request);
        change->user_delete->name = name;
        break;
    case CALL_PASSWORD:
        change->change_case = STRONGROOM__AUTH_CHANGE__CHANGE_USER_PASSWORD;
        change->user_password = MAKE(builder, etcdserverpb__auth_user_change_password_request);
        change->user_password->name = name;
        change->user_password->hashedpassword = builder->password;
        break;
    case CALL_GRANT_ROLE:
        change->change_case = STRONGROOM__AUTH_CHANGE__CHANGE_USER_GRANT;
        change->user_grant = MAKE(builder, etcdserverpb__auth_user_grant_role_request);
        change->user_grant->user = name;
        change->user_grant->role = role_name(builder->call->role);
        break;
    default:
        change->change_case = STRONGROOM__AUTH_CHANGE__CHANGE_USER_REVOKE;
        change->user_revoke = MAKE(builder, etcdserverpb__auth_user_revoke_role_request);
        change->user_revoke->name = name;
        change->user_revoke->role = role_name(builder->call->role);
        break;
    }
}

static Authpb__Permission *permission_of(struct builder *builder)
{
    static const Authpb__Permission__Type types[] = {
        [PERMISSIONS_READ] = AUTHPB__PERMISSION__TYPE__READ,
        [PERMISSIONS_WRITE] = AUTHPB__PERMISSION__TYPE__WRITE,
        [PERMISSIONS_READ | PERMISSIONS_WRITE] = AUTHPB__PERMISSION__TYPE__READWRITE,
    };
    Authpb__Permission *permission = MAKE(builder, authpb__permission);
    permission->permtype = types[builder->call->granted];
    permission->key = key_of(builder->call->span.from);
    permission->range_end = end_of(builder->call->span);
    if (builder->call->role == PERMISSIONS_ROOT) { /* its only grant is on all keys */
        static uint8_t zero[] = {0};
        permission->key = permission->range_end = (ProtobufCBinaryData){sizeof(zero), zero};
    }
    return permission;
}

static void change_role(struct builder *builder, Strongroom__AuthChange *change)
{
    char *name = role_name(builder->call->role);
    switch (builder->call->kind) {
    case CALL_ADD_ROLE:
        change->change_case = STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_ADD;
        change->role_add = MAKE(builder, etcdserverpb__auth_role_add_request);
        change->role_add->name = name;
        break;
    case CALL_DELETE_ROLE:
        change->change_case = STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_DELETE;
        change->role_delete = MAKE(builder, etcdserverpb__auth_role_delete_request);
        change->role_delete->role = name;
        break;
    case CALL_GRANT:
        change->change_case = STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_GRANT;
        change->role_grant = MAKE(builder, etcdserverpb__auth_role_grant_permission_request);
        change->role_grant->name = name;
        change->role_grant->perm = permission_of(builder);
        break;
    default:
        change->change_case = STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_REVOKE;
        change->role_revoke = MAKE(builder, etcdserverpb__auth_role_revoke_permission_request);
        change->role_revoke->role = name;
        change->role_revoke->key = key_of(builder->call->span.from);
        change->role_revoke->range_end = end_of(builder->call->span);
        break;
    }
}

static Strongroom__AuthChange *change_of(struct builder *builder, const Strongroom__Caller *caller)
{
    Strongroom__AuthChange *change = MAKE(builder, strongroom__auth_change);
    if (builder->call->kind == CALL_LOGIN) {
        change->change_case = STRONGROOM__AUTH_CHANGE__CHANGE_LOGIN;
        change->login = MAKE(builder, strongroom__login);
        change->login->user = caller->user;
        change->login->password_revision = caller->password_revision;
        users_token_hash(builder->call->number, builder->token_hash);
        change->login->token_sha256 =
            (ProtobufCBinaryData){sizeof(builder->token_hash), builder->token_hash};
    } else if (builder->call->kind == CALL_ENABLE) {
        change->change_case = STRONGROOM__AUTH_CHANGE__CHANGE_ENABLE;
        change->enable = MAKE(builder, etcdserverpb__auth_enable_request);
    } else if (builder->call->kind < CALL_ADD_ROLE) {
        change_user(builder, change);
    } else {
        change_role(builder, change);
    }
    return change;
}

/* ---- Commands ---- */

static void set_operation(struct builder *builder, Strongroom__Command *command)
{
    const struct call *call = builder->call;
    if (call->kind == CALL_PUT) {
        command->operation_case = STRONGROOM__COMMAND__OPERATION_PUT;
        command->put = put_op(builder, call->span.from, call->with_previous)->request_put;
    } else if (call->kind == CALL_DELETE) {
        command->operation_case = STRONGROOM__COMMAND__OPERATION_DELETE_RANGE;
        command->delete_range = delete_op(builder)->request_delete_range;
    } else if (call->kind == CALL_NESTED) {
        command->operation_case = STRONGROOM__COMMAND__OPERATION_TXN;
        command->txn = outer_txn(builder);
    } else {
        command->operation_case = STRONGROOM__COMMAND__OPERATION_AUTH;
        command->auth = change_of(builder, command->user);
    }
}

static void builder_init(struct builder *builder, const struct call *call)
{
    *builder = (struct builder){.call = call};
    sr_arena_init(&builder->arena, (size_t)1024 * 1024);
    snprintf(builder->password, sizeof(builder->password), "%llu",
             (unsigned long long)call->number);
    sr_put_u64(builder->number, call->number);
}

/* Unique among all clients. */
static uint64_t request_id_of(const struct call *call)
{
    return call->with_id ? USERS_ORIGIN << 32 | call->number : 0;
}

void users_start(struct world *world, struct rpc **handle, const struct call *call,
                 struct rpc_request request)
{
    struct builder builder;
    builder_init(&builder, call);
    if (call->kind == CALL_READ) {
        request.path = "/etcdserverpb.KV/Range";
        request.message = &range_of(&builder)->base;
        request.response = &etcdserverpb__range_response__descriptor;
    } else if (call->kind == CALL_PUT) {
        request.path = "/etcdserverpb.KV/Put";
        request.message =
            &put_op(&builder, call->span.from, call->with_previous)->request_put->base;
        request.response = &etcdserverpb__put_response__descriptor;
    } else if (call->kind == CALL_DELETE) {
        request.path = "/etcdserverpb.KV/DeleteRange";
        request.message = &delete_op(&builder)->request_delete_range->base;
        request.response = &etcdserverpb__delete_range_response__descriptor;
    } else {
        sr_check(call->kind == CALL_NESTED);
        request.path = "/etcdserverpb.KV/Txn";
        request.message = &outer_txn(&builder)->base;
        request.response = &etcdserverpb__txn_response__descriptor;
    }
    request.request_id = request_id_of(call);
    rpc_start(world, handle, &request);
    sr_arena_close(&builder.arena);
}

void users_pack(const struct call *call, Strongroom__Caller *caller, uint64_t sequence,
                uint64_t wall_ms, struct sr_buf *ret)
{
    struct builder builder;
    uint8_t id[SR_REQUEST_ID_BYTES] = {0};
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    builder_init(&builder, call);
    sr_put_u64(id, request_id_of(call));
    command.origin = USERS_ORIGIN;
    command.sequence = sequence;
    command.user = caller;
    command.wall_ms = wall_ms;
    command.request_id = (ProtobufCBinaryData){call->with_id ? sizeof(id) : 0, id};
    set_operation(&builder, &command);
    sr_check(sr_command_pack(&command, ret) == SR_API_NONE);
    sr_arena_close(&builder.arena);
}
