/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements locks and elections as a queue. Each candidate puts a key with its lease under the
 * name, and the oldest key holds the lock. Each candidate watches only its predecessor, so a
 * release wakes one waiter.
 *
 *    grant ──► put our key ──► read the predecessor ──none──► held
 *                                   ▲         └──► watch that key ──┐
 *                                   └───────────────────────────────┘
 *
 * The server's Lock service does the same, but loses the queue position if its node fails.
 *
 * Invariants:
 * 1. The create revision of a candidate's key is both its place in the queue and its fencing token.
 * 2. Only a read decides who holds the lock. A watch is just a reason to read again, so it may lose
 *    events or fire needlessly.
 * 3. A candidate that fails, for whatever reason, revokes its lease. Its key would otherwise block
 *    everyone behind it.
 *
 * The whole acquisition is one call. Its steps run on its owner's thread, with the mutex.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/lib/api/lease.h"
#include "client/lib/api/watch.h"

#define LEASE_DIGITS "0123456789abcdef" /* as many as the longest id has */
/* Tolerance for a deadline that expires during the read between two watches. */
#define RECENT_MS 500

/* The state of a candidate or an observer. */
struct queue {
    struct strongroom_bytes prefix;
    struct key_range keys;
    struct strongroom_stream *watch;
    call_step *check; /* after each change */
    struct strongroom_lock lock;
    struct strongroom_bytes value;
    int64_t seen;        /* -1: the observer does not wait */
    uint64_t blocked_ms; /* when a predecessor was last known to exist; 0: never */
    uint64_t promotions; /* when the last read was started */
};

/* The state of a background call that verifies a held lock after each promotion. */
struct guard {
    struct key_range keys;
    int64_t token;
    int64_t lease;
    bool is_checking; /* counted in replacement.lock_checks */
};

static void leave_queue(struct call *call)
{
    struct queue *queue = call->task;
    stream_free(queue->watch);
    if (!call_is_ok(call) && queue->lock.lease != 0) {
        enum strongroom_code code = call->result.code;
        /* This shows the application whether another client held the lock, or the cluster was just
         * unreachable. */
        call->result.count = (code == STRONGROOM_TIMEOUT || code == STRONGROOM_UNAVAILABLE) &&
                             queue->blocked_ms != 0 &&
                             call->client->now_ms - queue->blocked_ms <= RECENT_MS;
        lease_abandon(call->client, call->caller, queue->lock.lease);
    }
}

/* NULL: there is no call, or it has failed. */
static struct queue *new_queue(struct call *call, struct strongroom_bytes name, call_step *check)
{
    static const struct strongroom_options below = {.flags = STRONGROOM_PREFIX};
    struct queue *queue = call == NULL ? NULL : call_alloc(call, &call->scratch, sizeof(*queue));
    if (queue == NULL) {
        return NULL;
    }
    call->task = queue;
    call->cleanup = leave_queue;
    queue->check = check;
    /* This checks that the longest key fits, and then keeps only "name/" of it. */
    queue->prefix =
        (struct strongroom_bytes){kv_key_below(call, name, LEASE_DIGITS).data, name.size + 1};
    return call_is_ok(call) && kv_keys(call, &call->scratch, queue->prefix, &below, &queue->keys)
               ? queue
               : NULL;
}

static void on_change(struct call *call)
{
    struct queue *queue = call->task;
    /* A live watch would have reported the release, so the predecessor has existed until now. */
    if (stream_is_live(queue->watch)) {
        queue->blocked_ms = call->client->now_ms;
    }
    stream_free(queue->watch);
    queue->watch = NULL;
    /* A watch that has lost events, to a compaction or a promotion, is replaced by a read too. */
    if (call_is_ok(call) || call->result.code == STRONGROOM_COMPACTED) {
        queue->check(call);
    }
}

/* Waits for a change to the key that @call has just read, or to any key if it read none. */
static void await_change(struct call *call)
{
    struct queue *queue = call->task;
    const struct strongroom_result *read = &call->result;
    sr_check(queue->watch == NULL);
    queue->watch = read->record_count > 0
                       ? watch_after(call, read->records[0].key, 0, read->revision)
                       : watch_after(call, queue->prefix, STRONGROOM_PREFIX, read->revision);
    if (queue->watch != NULL) {
        stream_read(queue->watch, call, on_change);
    }
}

/* Reads the oldest key or, if @before > 0, the newest key created before that revision. */
static void read_by_age(struct call *call, struct key_range keys, int64_t before, call_step *then)
{
    struct operation get;
    operation_get(&get, keys, &(struct strongroom_options){.limit = 1});
    get.get.sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    get.get.sort_order = before > 0 ? ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND
                                    : ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    get.get.max_create_revision = before > 0 ? before - 1 : 0;
    kv_send(call, &get.op, CALL_READ, then);
}

/* ---- Holders ----
 *
 * A promotion may have lost the holder's key, or the release of an earlier holder. A fence does not
 * detect the latter, so the holder then gives up its lease. */

static void set_checking(struct call *call, bool is_checking)
{
    struct guard *guard = call->task;
    sr_check(call->client->replacement.lock_checks >= (size_t)guard->is_checking);
    call->client->replacement.lock_checks -= guard->is_checking;
    call->client->replacement.lock_checks += is_checking;
    guard->is_checking = is_checking;
}

static void end_guard(struct call *call)
{
    set_checking(call, false);
}

static call_step verify_lock;

static void on_holder(struct call *call)
{
    const struct guard *guard = call->task;
    if (kv_read_response(call) && call->result.record_count == 1 &&
        call->result.records[0].create_revision == guard->token) {
        set_checking(call, false);
        call->deadline_ms = CALL_NEVER;
        keepalive_wait(call, guard->lease, verify_lock);
    } else {
        lease_give_up(call, guard->lease, "the promoted cluster did not confirm its lock");
    }
}

static void verify_lock(struct call *call)
{
    const struct guard *guard = call->task;
    if (call_is_ok(call)) {
        set_checking(call, true);
        /* Fenced calls wait for this read, so it must end. The lock is worthless after its
         * lease. */
        call->deadline_ms =
            call->client->now_ms + (uint64_t)keepalive_left_ms(call->client, guard->lease);
        read_by_age(call, guard->keys, 0, on_holder);
    }
}

/* Starts the guard of the lock that @call has acquired. False: @call has failed. */
static bool start_guard(struct call *call)
{
    static const struct strongroom_options below = {.flags = STRONGROOM_PREFIX};
    const struct queue *queue = call->task;
    struct call *background = call_new_for(call->client, call->caller, NULL);
    struct guard *guard =
        background == NULL ? NULL : call_alloc(background, &background->scratch, sizeof(*guard));
    if (guard != NULL) {
        *guard = (struct guard){.token = queue->lock.token, .lease = queue->lock.lease};
    }
    if (guard == NULL ||
        !kv_keys(background, &background->scratch, queue->prefix, &below, &guard->keys)) {
        call_drop(background);
        call_fail_no_memory(call);
        return false;
    }
    background->task = guard;
    background->cleanup = end_guard;
    keepalive_wait(background, guard->lease, verify_lock);
    /* The lease is no longer kept alive, so there is nothing to guard. */
    if (background->state == CALL_HELD) {
        call_drop(background);
    }
    return true;
}

/* ---- Candidates ---- */

static void on_acquired(struct call *call)
{
    struct queue *queue = call->task;
    const struct replacement *replacement = &call->client->replacement;
    if (queue->promotions != replacement->promotions) { /* the old cluster may have responded */
        queue->check(call);
    } else if (!replacement->follows_takeovers || start_guard(call)) {
        call->result = (struct strongroom_result){
            .revision = call->result.revision, .lease = queue->lock.lease, .lock = &queue->lock};
    }
}

static void on_predecessor(struct call *call)
{
    struct queue *queue = call->task;
    /* EXPIRED means that our own key is gone, and gets a better message below. */
    if (!kv_read_response(call) && call->result.code != STRONGROOM_EXPIRED) {
        return;
    }
    int64_t left_ms = keepalive_left_ms(call->client, queue->lock.lease);
    queue->blocked_ms = call->result.record_count > 0 ? call->client->now_ms : 0;
    /* The key may still exist, but the cluster could delete it at any moment. */
    if (!call_is_ok(call) || left_ms == 0) {
        call_fail(call, STRONGROOM_EXPIRED, "the lease expired while waiting for the lock");
    } else if (call->result.record_count == 0) {
        on_acquired(call);
    } else if (call->result.records[0].lease == 0) {
        /* A key without a lease is no candidate, and would never expire. */
        call->result.hint = "choose a name with no records below it, such as locks/NAME";
        call_fail(call, STRONGROOM_INVALID,
                  "name has a record below it, which would block the lock forever");
    } else if ((call->flags & STRONGROOM_TRY) != 0) {
        call->result.hint = "try again later, or wait for it";
        call_fail(call, STRONGROOM_UNAVAILABLE, "the lock is held by another client");
    } else {
        await_change(call);
        /* Check again when the lease would expire without a renewal. */
        call->wake_ms = call->client->now_ms + (uint64_t)left_ms;
    }
}

static void check_predecessor(struct call *call)
{
    struct queue *queue = call->task;
    queue->promotions = call->client->replacement.promotions;
    read_by_age(call, queue->keys, queue->lock.token, on_predecessor);
}

static void on_joined(struct call *call)
{
    struct queue *queue = call->task;
    const struct strongroom_result *result = &call->result;
    if (!kv_read_response(call)) {
        /* What the put has not found is its lease. */
        call->result.code =
            result->code == STRONGROOM_NOT_FOUND ? STRONGROOM_EXPIRED : result->code;
        return;
    }
    /* An earlier attempt may have created the key, and has then determined our place. */
    bool existed = result->response_count == 1 && result->responses[0].record_count == 1;
    queue->lock.token =
        existed ? result->responses[0].records[0].create_revision : result->revision;
    call->fence = &queue->lock; /* each read also verifies that our key still exists */
    check_predecessor(call);
}

static void on_lease(struct call *call)
{
    struct queue *queue = call->task;
    struct strongroom_lock *lock = &queue->lock;
    if (!lease_read_grant(call)) {
        return;
    }
    char digits[sizeof(LEASE_DIGITS)];
    lock->lease = call->result.lease;
    size_t size = (size_t)snprintf(digits, sizeof(digits), "%" PRIx64, (uint64_t)lock->lease);
    sr_check(queue->prefix.size + size <= sizeof(lock->key));
    memcpy(mempcpy(lock->key, queue->prefix.data, queue->prefix.size), digits, size);
    lock->key_size = queue->prefix.size + size;

    /* The transaction puts the key if it is absent, and reads it otherwise. So it is safe to retry
     * without a request ID, also against etcd. */
    ProtobufCBinaryData key = {lock->key_size, (uint8_t *)lock->key};
    struct operation parts[3];
    Etcdserverpb__Compare absent;
    Etcdserverpb__Compare *condition =
        condition_make(&absent, STRONGROOM_VERSION_OF, key, STRONGROOM_EQUAL, 0);
    Etcdserverpb__RequestOp *put =
        operation_put(&parts[0], key, binary_of(queue->value),
                      &(struct strongroom_options){.lease = lock->lease});
    Etcdserverpb__RequestOp *get = operation_get(&parts[1], (struct key_range){.key = key}, NULL);
    Etcdserverpb__RequestOp *join = operation_if(&parts[2], &condition, 1, &put, 1);
    join->request_txn->failure = &get;
    join->request_txn->n_failure = 1;
    kv_send(call, join, CALL_LEASED_WRITE, on_joined);
}

enum strongroom_code strongroom_campaign(struct strongroom *client, struct strongroom_bytes name,
                                         struct strongroom_bytes value, int64_t ttl_seconds,
                                         const struct strongroom_options *options,
                                         const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    struct queue *queue = new_queue(call, name, check_predecessor);
    const char *copy = queue == NULL ? NULL : call_copy(call, &call->scratch, value);
    if (copy != NULL) {
        queue->value = (struct strongroom_bytes){copy, value.size};
        /* The wait can be longer than the TTL. */
        call->flags &= ~(uint32_t)STRONGROOM_NO_RENEWAL;
        lease_grant(call, ttl_seconds, on_lease);
    }
    return call_run(client, call, ret);
}

enum strongroom_code strongroom_acquire(struct strongroom *client, struct strongroom_bytes name,
                                        int64_t ttl_seconds,
                                        const struct strongroom_options *options,
                                        const struct strongroom_result **ret)
{
    return strongroom_campaign(client, name, strongroom_text(""), ttl_seconds, options, ret);
}

enum strongroom_code strongroom_release(struct strongroom *client,
                                        const struct strongroom_lock *lock,
                                        const struct strongroom_options *options,
                                        const struct strongroom_result **ret)
{
    if (lock == NULL) {
        return result_without_call(RESULT_NULL_ARGUMENT, ret);
    }
    /* A holder may pass the options of its writes. A release needs no fence, because it cannot
     * affect a later holder, which has another lease. */
    struct strongroom_options unfenced =
        options != NULL ? *options : (struct strongroom_options){0};
    unfenced.fence = NULL;
    return strongroom_lease_revoke(client, lock->lease, &unfenced, ret);
}

enum strongroom_code strongroom_proclaim(struct strongroom *client,
                                         const struct strongroom_lock *lock,
                                         struct strongroom_bytes value,
                                         const struct strongroom_options *options,
                                         const struct strongroom_result **ret)
{
    if (lock == NULL) {
        return result_without_call(RESULT_NULL_ARGUMENT, ret);
    }
    struct strongroom_options fenced = options != NULL ? *options : (struct strongroom_options){0};
    /* A call has only one fence, and this one needs its own lock for that. */
    if (fenced.fence != NULL && fenced.fence->lease != lock->lease) {
        return result_without_call(RESULT_UNSUPPORTED_FENCE, ret);
    }
    fenced.fence = lock;
    fenced.lease = lock->lease;
    return strongroom_put(client, (struct strongroom_bytes){lock->key, lock->key_size}, value,
                          &fenced, ret);
}

/* ---- Observers ---- */

static void on_leader(struct call *call)
{
    const struct queue *queue = call->task;
    if (!kv_read_response(call) ||
        (call->result.record_count > 0 && call->result.records[0].mod_revision != queue->seen)) {
        return;
    }
    if (queue->seen < 0) {
        call_fail(call, STRONGROOM_NOT_FOUND, "the election has no leader");
    } else {
        await_change(call);
    }
}

static void check_leader(struct call *call)
{
    read_by_age(call, ((struct queue *)call->task)->keys, 0, on_leader);
}

enum strongroom_code strongroom_observe(struct strongroom *client, struct strongroom_bytes name,
                                        int64_t seen, const struct strongroom_options *options,
                                        const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    struct queue *queue = new_queue(call, name, check_leader);
    if (queue != NULL) {
        queue->seen = seen;
        check_leader(call);
    }
    return call_run(client, call, ret);
}

enum strongroom_code strongroom_leader(struct strongroom *client, struct strongroom_bytes name,
                                       const struct strongroom_options *options,
                                       const struct strongroom_result **ret)
{
    return strongroom_observe(client, name, -1, options, ret);
}
