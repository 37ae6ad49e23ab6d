/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds and commits transactions. The builder records its first error and ignores later calls, so
 * that the application has to check only the commit. A transaction that lacks a condition or an
 * operation is never sent. The builder limits only its memory: the number of operations is the
 * server's rule.
 *
 * A transaction copies its arguments into its arena, and belongs to no client. So it has no mutex,
 * and only one thread may build it at a time. A commit packs it before it returns, and does not
 * change it.
 */
#include "client/lib/api/kv.h"
#include "client/lib/core/reserved.h"

#define TXN_BYTES_MAX ((size_t)1 << 30)

struct strongroom_txn {
    struct sr_arena arena;
    const char *error;
    bool out_of_memory;
    bool writes;
    bool is_else; /* the branch that is being built */
    size_t condition_count;
    size_t op_counts[2];
    Etcdserverpb__Compare **conditions; /* these lists are in the arena: see grow_list */
    Etcdserverpb__RequestOp **ops[2];
};

struct strongroom_txn *strongroom_txn_new(void)
{
    struct strongroom_txn *txn = sr_try_zalloc(sizeof(*txn));
    if (txn != NULL) {
        sr_arena_init(&txn->arena, TXN_BYTES_MAX);
    }
    return txn;
}

void strongroom_txn_reset(struct strongroom_txn *txn)
{
    if (txn != NULL) {
        sr_arena_reset(&txn->arena);
        *txn = (struct strongroom_txn){.arena = txn->arena};
    }
}

void strongroom_txn_free(struct strongroom_txn *txn)
{
    if (txn != NULL) {
        sr_arena_close(&txn->arena);
        sr_free(txn);
    }
}

/* Records @error (may be NULL). Returns whether @txn is still valid. */
static bool check_txn(struct strongroom_txn *txn, const char *error)
{
    if (txn != NULL && txn->error == NULL) {
        txn->error = error;
    }
    return txn != NULL && txn->error == NULL && !txn->out_of_memory;
}

/* Copies the keys of a new element and allocates @size bytes for it. NULL: @txn has failed. */
static void *alloc_element(struct strongroom_txn *txn, size_t size, struct strongroom_bytes key,
                           const struct strongroom_options *options, struct key_range *ret)
{
    static const struct strongroom_options none;
    options = options != NULL ? options : &none;
    if (!check_txn(txn, key_range_validate(key, options))) {
        return NULL;
    }
    void *element = sr_arena_alloc(&txn->arena, size);
    txn->out_of_memory = element == NULL || !key_range_make(&txn->arena, key, options, ret);
    return txn->out_of_memory ? NULL : element;
}

/* Returns @list, which has @count pointers, or a copy of it, with space for one more. Its capacity
 * is the next power of two. NULL: @txn has failed. */
static void *grow_list(struct strongroom_txn *txn, void *list, size_t count)
{
    /* The list is full only if @count is 0 or a power of two. */
    if ((count & (count - 1)) != 0) {
        return list;
    }
    void *larger = sr_arena_alloc(&txn->arena, (count > 0 ? 2 * count : 1) * sizeof(void *));
    txn->out_of_memory |= larger == NULL;
    return larger != NULL && count > 0 ? memcpy(larger, list, count * sizeof(void *)) : larger;
}

void strongroom_txn_if(struct strongroom_txn *txn, enum strongroom_field field,
                       struct strongroom_bytes key, enum strongroom_relation relation,
                       int64_t number)
{
    struct key_range range;
    Etcdserverpb__Compare *compare = alloc_element(txn, sizeof(*compare), key, NULL, &range);
    /* The numbers are the application's, and condition_make asserts that it knows them. */
    bool is_known =
        ((unsigned)field <= STRONGROOM_MOD_REVISION_OF || field == STRONGROOM_LEASE_OF) &&
        (unsigned)relation <= STRONGROOM_NOT_EQUAL;
    if (compare != NULL &&
        check_txn(txn, is_known ? NULL : "a condition has an unknown field or relation") &&
        (txn->conditions = grow_list(txn, txn->conditions, txn->condition_count)) != NULL) {
        txn->conditions[txn->condition_count++] =
            condition_make(compare, field, range.key, relation, number);
    }
}

void strongroom_txn_if_value(struct strongroom_txn *txn, struct strongroom_bytes key,
                             enum strongroom_relation relation, struct strongroom_bytes value)
{
    /* This adds the condition, and the lines below turn it into one on the value. */
    strongroom_txn_if(txn, STRONGROOM_VERSION_OF, key, relation, 0);
    if (check_txn(txn, NULL)) {
        Etcdserverpb__Compare *compare = txn->conditions[txn->condition_count - 1];
        compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
        compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE;
        txn->out_of_memory = !binary_copy(&txn->arena, value, &compare->value);
    }
}

static void add_op(struct strongroom_txn *txn, Etcdserverpb__RequestOp *op,
                   const struct strongroom_options *options)
{
    size_t *count = &txn->op_counts[txn->is_else];
    Etcdserverpb__RequestOp ***ops = &txn->ops[txn->is_else];
    /* Ignoring them would leave the transaction unfenced, or apply it twice. */
    bool is_for_commit = options != NULL && (options->fence != NULL || options->repeat != NULL);
    if (check_txn(txn, is_for_commit ? "fence and repeat are options of the commit" : NULL) &&
        check_txn(txn, reserved_is_used_by_options(options) ? RESERVED_ERROR : NULL) &&
        (*ops = grow_list(txn, *ops, *count)) != NULL) {
        (*ops)[(*count)++] = op;
        txn->writes |= op->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    }
}

void strongroom_txn_get(struct strongroom_txn *txn, struct strongroom_bytes key,
                        const struct strongroom_options *options)
{
    struct key_range range;
    struct operation *get = alloc_element(txn, sizeof(*get), key, options, &range);
    if (get != NULL) {
        add_op(txn, operation_get(get, range, options), options);
    }
}

void strongroom_txn_put_with_origin(struct strongroom_txn *txn, struct strongroom_bytes key,
                                    struct strongroom_bytes value,
                                    const struct strongroom_origin *origin,
                                    const struct strongroom_options *options)
{
    struct key_range range;
    struct operation *put = alloc_element(txn, sizeof(*put), key, NULL, &range);
    if (put != NULL && check_txn(txn, USES_RESERVED(origin) ? RESERVED_ERROR : NULL)) {
        ProtobufCBinaryData copy;
        txn->out_of_memory = !binary_copy(&txn->arena, value, &copy);
        operation_put(put, range.key, copy, options);
        txn->out_of_memory |= !operation_set_origin(put, &txn->arena, origin);
        add_op(txn, &put->op, options);
    }
}

void strongroom_txn_put(struct strongroom_txn *txn, struct strongroom_bytes key,
                        struct strongroom_bytes value, const struct strongroom_options *options)
{
    strongroom_txn_put_with_origin(txn, key, value, NULL, options);
}

void strongroom_txn_delete(struct strongroom_txn *txn, struct strongroom_bytes key,
                           const struct strongroom_options *options)
{
    struct key_range range;
    struct operation *delete = alloc_element(txn, sizeof(*delete), key, options, &range);
    if (delete != NULL && check_txn(txn, operation_delete_validate(key, options))) {
        add_op(txn, operation_delete(delete, range, options), options);
    }
}

void strongroom_txn_publish_blob(struct strongroom_txn *txn, struct strongroom_bytes key,
                                 struct strongroom_bytes upload,
                                 const struct strongroom_options *options)
{
    struct key_range range;
    struct operation *put = alloc_element(txn, sizeof(*put) + UPLOAD_BYTES, key, NULL, &range);
    if (put != NULL && check_txn(txn, upload.size == UPLOAD_BYTES ? NULL : "invalid upload")) {
        add_op(
            txn,
            operation_put_blob(put, range.key, memcpy(put + 1, upload.data, upload.size), options),
            options);
    }
}

/* A move is a nested transaction of the copy and a delete. */
static void add_copy(struct strongroom_txn *txn, struct strongroom_bytes source,
                     struct strongroom_bytes key, const struct strongroom_options *options,
                     bool moves)
{
    struct key_range from, to;
    struct operation *parts = alloc_element(txn, 3 * sizeof(*parts), key, NULL, &to);
    Etcdserverpb__RequestOp **ops = alloc_element(txn, 2 * sizeof(void *), source, NULL, &from);
    if (parts != NULL && ops != NULL) {
        ops[0] = operation_put_blob(&parts[0], to.key, NULL, options);
        parts[0].blob.copy = from.key;
        ops[1] = operation_delete(&parts[1], from, NULL);
        add_op(txn, moves ? operation_if(&parts[2], NULL, 0, ops, 2) : ops[0], options);
    }
}

void strongroom_txn_copy_blob(struct strongroom_txn *txn, struct strongroom_bytes source,
                              struct strongroom_bytes key, const struct strongroom_options *options)
{
    add_copy(txn, source, key, options, false);
}

void strongroom_txn_move_blob(struct strongroom_txn *txn, struct strongroom_bytes source,
                              struct strongroom_bytes key, const struct strongroom_options *options)
{
    add_copy(txn, source, key, options, true);
}

void strongroom_txn_else(struct strongroom_txn *txn)
{
    if (txn != NULL && check_txn(txn, txn->is_else ? "more than one else" : NULL)) {
        txn->is_else = true;
    }
}

static void on_conditions(struct call *call)
{
    kv_finish(call);
    /* The application has not requested the read that send_conditions adds. */
    call->result.response_count = 0;
}

/* Adds a read, because a node serves a transaction without operations from possibly stale state. */
static void send_conditions(struct call *call, struct strongroom_txn *txn)
{
    sr_check(txn->condition_count > 0 && !txn->writes);
    const struct strongroom_options counted = {.flags = STRONGROOM_COUNT_ONLY |
                                                        (call->flags & STRONGROOM_STALE)};
    struct operation parts[2];
    Etcdserverpb__RequestOp *get =
        operation_get(&parts[0], (struct key_range){.key = txn->conditions[0]->key}, &counted);
    kv_send(call, operation_if(&parts[1], txn->conditions, txn->condition_count, &get, 1),
            kv_read_traits(call->flags), on_conditions);
}

static void send_txn(struct call *call, struct strongroom_txn *txn)
{
    /* NULL is what strongroom_txn_new returns without memory. */
    if (txn == NULL || txn->out_of_memory) {
        call_fail_no_memory(call);
    } else if (txn->error != NULL) {
        call_fail(call, STRONGROOM_INVALID, "transaction: %s", txn->error);
    } else if (txn->condition_count > 0 && txn->op_counts[0] + txn->op_counts[1] == 0) {
        send_conditions(call, txn);
    } else {
        struct operation all;
        operation_if(&all, txn->conditions, txn->condition_count, txn->ops[0], txn->op_counts[0]);
        all.txn.failure = txn->ops[1];
        all.txn.n_failure = txn->op_counts[1];
        kv_send(call, &all.op, txn->writes ? CALL_WRITE : kv_read_traits(call->flags), kv_finish);
    }
}

enum strongroom_code strongroom_commit(struct strongroom *client, const struct strongroom_txn *txn,
                                       const struct strongroom_options *options,
                                       const struct strongroom_result **ret)
{
    struct call *call = call_begin_fenced(client, &options);
    if (call != NULL) {
        send_txn(call, (struct strongroom_txn *)(uintptr_t)txn); /* protobuf-c does not use const */
    }
    return call_run(client, call, ret);
}
