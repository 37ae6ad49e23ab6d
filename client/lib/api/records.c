/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements updates, counters, and journals as a read followed by a compare-and-swap.
 *
 * A repeat cannot resend the same transaction, because the key may have changed. Instead it sends
 * one that never succeeds, under the old request ID. If the original took effect, its stored
 * response is returned. Otherwise the ID is consumed, and the original can never take effect. The
 * call does not continue under a new ID, because a second repeat would not know that ID. A request
 * tag, a hash of the arguments, identifies both transactions as the same write.
 *
 * Asynchronous calls that conflict form a queue per key, and only the first retries. Otherwise n
 * concurrent appends would take about n * n / 2 transactions. Synchronous calls do not queue,
 * because their thread may be the one that has to dispatch the others.
 *
 * The steps run on the thread of the call's owner. They hold the mutex, except while the
 * application's `modify` runs.
 */
#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/api/kv.h"

#define BACKOFF_INITIAL_MS 4
#define BACKOFF_MAX_MS     64
#define NUMBER_BYTES       24
#define FIRST_ENTRY        "00000000000000000001"

struct change {
    struct sr_list link; /* in client.contenders, or in no list */
    struct call *call;
    struct key_range keys; /* the one that is read */
    /* Send the write for @current, whose version is 0 if there is none; or finish the call. */
    void (*write)(struct call *call, const struct strongroom_record *current);
    unsigned conflicts;
    int64_t last_mod_revision; /* that the last write compared with; -1: no write yet */
    strongroom_modify *modify; /* NULL: the key holds a number */
    void *arg;
    int64_t amount;
    struct strongroom_bytes entry_key; /* of a journal */
    struct strongroom_bytes entry;
    uint8_t tag[EVP_MAX_MD_SIZE];
};

/* False: the call has failed. */
static bool read_number(struct call *call, const struct strongroom_record *record, int64_t *ret)
{
    char text[NUMBER_BYTES] = {0};
    char *end = NULL;
    /* A value that is too long stays empty, and so is rejected below. A missing record counts as
     * 0. */
    memcpy(text, record->value.data, record->value.size < sizeof(text) ? record->value.size : 0);
    errno = 0;
    *ret = strtoll(text, &end, 10);
    if (record->version != 0 &&
        (errno != 0 || end == text || (size_t)(end - text) != record->value.size)) {
        call_fail(call, STRONGROOM_INVALID, "the value is not a 64-bit decimal number");
    }
    return call_is_ok(call);
}

static void on_read(struct call *call)
{
    struct change *change = call->task;
    if (!kv_read_response(call)) {
        return;
    }
    struct strongroom_record current =
        call->result.record_count > 0 ? call->result.records[0] : kv_record(NULL);
    /* The last write has failed although the counter is unchanged, so its other condition did.
     * Every retry would fail in the same way. */
    if (change->entry_key.size > 0 && current.mod_revision == change->last_mod_revision) {
        call_fail(call, STRONGROOM_INVALID,
                  "the next journal entry already exists; the journal's counter key was modified");
        return;
    }
    change->last_mod_revision = current.mod_revision;
    change->write(call, &current);
}

static void read_current(struct call *call)
{
    struct operation get;
    if (call_is_ok(call)) { /* reading at the leader reduces conflicts */
        kv_send(call, operation_get(&get, ((struct change *)call->task)->keys, NULL),
                CALL_READ | CALL_TO_LEADER, on_read);
    }
}

/* The first queued change of the same key as @change, or NULL. */
static struct change *first_contender(const struct change *change)
{
    sr_list_each (at, &change->call->client->contenders) {
        struct change *other = sr_container(at, struct change, link);
        if (other->keys.key.len == change->keys.key.len &&
            memcmp(other->keys.key.data, change->keys.key.data, change->keys.key.len) == 0) {
            return other;
        }
    }
    return NULL;
}

static void leave_contenders(struct call *call)
{
    struct change *change = call->task;
    bool was_first = first_contender(change) == change;
    sr_list_remove(&change->link);
    struct change *next = was_first ? first_contender(change) : NULL;
    /* One that is not parked has already failed, and passes the turn on in its own cleanup. */
    if (next != NULL && next->call->state == CALL_PARKED) {
        call_finish(next->call);
    }
}

static void on_first_conflict(struct call *call)
{
    struct change *change = call->task;
    /* Only a call that has met a conflict joins the queue, so the usual case never searches it. */
    if (call->done != NULL) {
        sr_list_append(&call->client->contenders, &change->link);
        call->cleanup = leave_contenders;
    }
    if (call->done != NULL && first_contender(change) != change) {
        call_park(call, NULL, CALL_NEVER, read_current);
    } else {
        read_current(call);
    }
}

static void on_written(struct call *call)
{
    struct change *change = call->task;
    struct strongroom_result *result = &call->result;
    if (!kv_read_response(call)) {
        return;
    }
    /* This is a repeat, and its transaction has consumed the ID. So the outcome is now known. */
    if (!result->succeeded && change->last_mod_revision < 0) {
        call->outcome_unknown = false;
        result->hint = "make the call again without options.repeat";
        call_fail(call, STRONGROOM_TIMEOUT, "the original call had no effect");
    } else if (!result->succeeded && change->conflicts++ == 0) {
        on_first_conflict(call);
    } else if (!result->succeeded) {
        call_park(call, NULL,
                  call->client->now_ms + client_backoff_ms(call->client, change->conflicts - 2,
                                                           BACKOFF_INITIAL_MS, BACKOFF_MAX_MS),
                  read_current);
    } else if (change->modify == NULL &&
               (result->response_count < 2 || result->responses[1].record_count != 1)) {
        call_fail(call, STRONGROOM_PROTOCOL, "the response does not match the transaction");
    } else if (change->modify == NULL) {
        (void)read_number(call, result->responses[1].records, &result->number);
    }
}

/* Reads a number back in the transaction, so that the deduplicated response contains it. */
static void write_if_unchanged(struct call *call, const struct strongroom_record *current,
                               struct strongroom_bytes value)
{
    const struct change *change = call->task;
    bool has_entry = change->entry_key.size > 0;
    struct operation parts[4];
    Etcdserverpb__Compare compares[2];
    Etcdserverpb__Compare *conditions[] = {
        condition_make(&compares[0], STRONGROOM_MOD_REVISION_OF, change->keys.key, STRONGROOM_EQUAL,
                       current->mod_revision),
        condition_make(&compares[1], STRONGROOM_VERSION_OF, binary_of(change->entry_key),
                       STRONGROOM_EQUAL, 0),
    };
    Etcdserverpb__RequestOp *ops[] = {
        /* A put without the lease would detach the record from it. */
        operation_put(&parts[0], change->keys.key, binary_of(value),
                      &(struct strongroom_options){.lease = current->lease}),
        operation_get(&parts[1], change->keys, NULL),
        operation_put(&parts[2], binary_of(change->entry_key), binary_of(change->entry), NULL),
    };
    size_t op_count = has_entry ? 3 : change->modify == NULL ? 2 : 1;
    kv_send(call, operation_if(&parts[3], conditions, has_entry ? 2 : 1, ops, op_count), CALL_WRITE,
            on_written);
}

static void write_modified(struct call *call, const struct strongroom_record *current)
{
    const struct change *change = call->task;
    struct strongroom_bytes value = {"", 0};
    /* The callback may be slow, or use the client. @current stays valid, because the call is
     * held. */
    client_unlock(call->client);
    bool is_changed = change->modify(change->arg, current->version != 0 ? current : NULL, &value);
    client_lock(call->client);
    if (is_changed) {
        write_if_unchanged(call, current, value);
    }
}

static void write_sum(struct call *call, const struct strongroom_record *current)
{
    const struct change *change = call->task;
    char text[NUMBER_BYTES];
    int64_t number = 0;
    if (!read_number(call, current, &number)) {
        return;
    }
    if (__builtin_add_overflow(number, change->amount, &number)) {
        call_fail(call, STRONGROOM_INVALID, "adding amount would overflow 64 bits");
        return;
    }
    if (change->entry_key.size > 0) {
        sr_check(change->entry_key.size == change->keys.key.len + sizeof(FIRST_ENTRY));
        char *digits = (char *)binary_of(change->entry_key).data + change->keys.key.len + 1;
        /* The fixed width makes the order of the keys that of the numbers. */
        snprintf(digits, sizeof(FIRST_ENTRY), "%020" PRId64, number);
    }
    snprintf(text, sizeof(text), "%" PRId64, number);
    write_if_unchanged(call, current, strongroom_text(text));
}

static bool make_tag(struct change *change)
{
    /* The key's length is included, so that no other key and entry give the same bytes. */
    uint8_t head[17] = {(uint8_t)((change->modify != NULL) | (change->entry_key.size > 0) << 1)};
    sr_put_u64(head + 1, (uint64_t)change->amount);
    sr_put_u64(head + 9, change->keys.key.len);
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    bool is_made = hash != NULL && EVP_DigestInit_ex(hash, EVP_sha256(), NULL) == 1 &&
                   EVP_DigestUpdate(hash, head, sizeof(head)) == 1 &&
                   EVP_DigestUpdate(hash, change->keys.key.data, change->keys.key.len) == 1 &&
                   EVP_DigestUpdate(hash, change->entry.data, change->entry.size) == 1 &&
                   EVP_DigestFinal_ex(hash, change->tag, NULL) == 1;
    EVP_MD_CTX_free(hash);
    return is_made;
}

static void begin_change(struct call *call, struct strongroom_bytes key, struct change wanted)
{
    struct change *change =
        call_is_ok(call) ? call_alloc(call, &call->scratch, sizeof(*change)) : NULL;
    if (change == NULL ||
        !kv_keys(call, &call->scratch, key, &(struct strongroom_options){0}, &wanted.keys)) {
        return;
    }
    *change = wanted;
    change->call = call;
    sr_list_init(&change->link);
    change->last_mod_revision = -1;
    if (!make_tag(change)) {
        call_fail_no_memory(call);
        return;
    }
    call->tag = change->tag;
    call->task = change;
    call->flags &= ~(uint32_t)STRONGROOM_REPEATABLE; /* our own write would look like a conflict */
    /* No record has the revision -1. */
    if (call->is_repeat) {
        write_if_unchanged(call, &(struct strongroom_record){.mod_revision = -1},
                           strongroom_text(""));
    } else {
        read_current(call);
    }
}

enum strongroom_code strongroom_update(struct strongroom *client, struct strongroom_bytes key,
                                       strongroom_modify *modify, void *arg,
                                       const struct strongroom_options *options,
                                       const struct strongroom_result **ret)
{
    struct call *call = call_begin_fenced(client, &options);
    if (call != NULL && modify == NULL) {
        call_fail(call, STRONGROOM_INVALID, "modify is NULL");
    } else if (call != NULL) {
        begin_change(call, key,
                     (struct change){.write = write_modified, .modify = modify, .arg = arg});
    }
    return call_run(client, call, ret);
}

enum strongroom_code strongroom_counter_add(struct strongroom *client, struct strongroom_bytes key,
                                            int64_t amount,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    struct call *call = call_begin_fenced(client, &options);
    if (call != NULL) {
        begin_change(call, key, (struct change){.write = write_sum, .amount = amount});
    }
    return call_run(client, call, ret);
}

enum strongroom_code strongroom_journal_append(struct strongroom *client,
                                               struct strongroom_bytes name,
                                               struct strongroom_bytes entry,
                                               const struct strongroom_options *options,
                                               const struct strongroom_result **ret)
{
    struct call *call = call_begin_fenced(client, &options);
    if (call != NULL) {
        struct change append = {.write = write_sum, .amount = 1};
        append.entry_key = kv_key_below(call, name, FIRST_ENTRY);
        append.entry =
            (struct strongroom_bytes){call_copy(call, &call->scratch, entry), entry.size};
        begin_change(call, name, append);
    }
    return call_run(client, call, ret);
}
