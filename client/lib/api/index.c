/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains and queries indexes (docs/formats/index.md). A write reads the record's links, and
 * replaces them if none was added meanwhile. A repeat only resolves the outcome, as in records.c.
 */
#include "client/lib/api/formats.h"
#include "client/lib/api/kv.h"
#include "proto/limits.h"

#define SECRET_BYTES_MIN 32
#define PAGE_RECORDS_MAX (SR_TXN_OPS_MAX / 2)

/* The operations of one transaction. */
struct op_list {
    size_t count;
    Etcdserverpb__RequestOp *ops[SR_TXN_OPS_MAX];
    struct operation storage[SR_TXN_OPS_MAX];
};

struct indexed_write {
    struct strongroom_bytes key;
    struct strongroom_bytes value; /* data is NULL for a deletion */
    int64_t lease;
    struct key_range links;
    bool is_repeat;
    size_t head_count;
    struct strongroom_bytes heads[STRONGROOM_TERMS_MAX]; /* distinct */
    uint8_t tag[BLOB_HASH_BYTES];
    struct op_list list;
};

struct lookup {
    struct strongroom_bytes head;
    struct key_range entries;          /* those that are not yet read */
    struct strongroom_options options; /* of the gets */
    bool more;
    struct op_list list;
};

/* Fails @call if @key could not be allocated. */
static struct key_range one_key(struct call *call, struct strongroom_bytes key)
{
    if (key.data == NULL) {
        call_fail_no_memory(call);
    }
    return (struct key_range){.key = binary_of(key)};
}

/* Its data is NULL if the call has failed. */
static struct strongroom_bytes head_of(struct call *call, struct strongroom_term term)
{
    struct strongroom_bytes head = {0};
    if (term.index == NULL || !key_is_ordinary(term.index->name)) {
        call_fail(call, STRONGROOM_INVALID, "the index's name is empty or reserved");
    } else if (term.index->secret.data == NULL || term.index->secret.size < SECRET_BYTES_MIN) {
        call_fail(call, STRONGROOM_INVALID, "the index's secret must have at least 32 bytes");
    } else {
        head = index_head(&call->scratch, term);
        (void)one_key(call, head);
    }
    return head;
}

/* ---- Writing ---- */

static bool has_head(const struct indexed_write *write, struct strongroom_bytes head)
{
    for (size_t i = 0; i < write->head_count; i++) {
        if (write->heads[i].size == head.size &&
            memcmp(write->heads[i].data, head.data, head.size) == 0) {
            return true;
        }
    }
    return false;
}

/* Adds a put of @value, or a deletion if its data is NULL. */
static void add_change(struct call *call, struct strongroom_bytes key,
                       struct strongroom_bytes value)
{
    struct indexed_write *write = call->task;
    struct op_list *list = &write->list;
    if (list->count == SR_TXN_OPS_MAX) {
        call_fail(call, STRONGROOM_INVALID, "the record has too many index links");
        return;
    }
    struct operation *operation = &list->storage[list->count];
    struct key_range range = one_key(call, key);
    list->ops[list->count++] =
        value.data == NULL ? operation_delete(operation, range, NULL)
                           : operation_put(operation, range.key, binary_of(value),
                                           &(struct strongroom_options){.lease = write->lease});
}

static void add_entry_and_link(struct call *call, struct strongroom_bytes head, const char *value)
{
    const struct indexed_write *write = call->task;
    add_change(call, key_join(&call->arena, head, write->key), strongroom_text(value));
    add_change(call, index_link(&call->arena, write->key, head), strongroom_text(value));
}

static call_step read_links;

static void on_written(struct call *call)
{
    const struct indexed_write *write = call->task;
    struct strongroom_result *result = &call->result;
    if (!kv_read_response(call)) {
        return;
    }
    if (result->succeeded) {
        result->count = result->response_count > 0 ? result->responses[0].count : 0;
        result->response_count = 0;
    } else if (write->is_repeat) {
        call->outcome_unknown = false;
        result->hint = "make the call again without options.repeat";
        call_fail(call, STRONGROOM_TIMEOUT, "the original call had no effect");
    } else {
        read_links(call);
    }
}

/* Sends the write, for the @count @links that the record had at @revision. */
static void send_write(struct call *call, const struct strongroom_record *links, size_t count,
                       int64_t revision)
{
    struct indexed_write *write = call->task;
    write->list.count = 0;
    add_change(call, write->key, write->value);
    for (size_t i = 0; i < write->head_count; i++) {
        add_entry_and_link(call, write->heads[i], "");
    }
    for (size_t i = 0; i < count; i++) {
        struct sr_bytes link = {(const uint8_t *)links[i].key.data, links[i].key.size};
        struct sr_bytes head;
        struct sr_bytes record;
        if (sr_key_is_index_link(link, &head, &record)) {
            struct strongroom_bytes old = {(const char *)head.data, head.size};
            if (!has_head(write, old)) {
                add_entry_and_link(call, old, NULL);
            }
        }
    }
    struct operation txn;
    Etcdserverpb__Compare unchanged;
    Etcdserverpb__Compare *condition = condition_make(
        &unchanged, STRONGROOM_MOD_REVISION_OF, write->links.key, STRONGROOM_LESS, revision + 1);
    condition->range_end = write->links.end;
    if (call_is_ok(call)) {
        kv_send(call, operation_if(&txn, &condition, 1, write->list.ops, write->list.count),
                CALL_WRITE, on_written);
    }
}

static void on_links(struct call *call)
{
    if (kv_read_response(call)) {
        send_write(call, call->result.records, call->result.record_count, call->result.revision);
    }
}

static void read_links(struct call *call)
{
    const struct indexed_write *write = call->task;
    const struct strongroom_options keys = {.flags = STRONGROOM_KEYS_ONLY};
    struct operation get;
    kv_send(call, operation_get(&get, write->links, &keys), CALL_READ | CALL_TO_LEADER, on_links);
}

/* Hashes the arguments, each together with the hash of those before it. False: out of memory. */
static bool make_tag(struct indexed_write *write)
{
    uint8_t pair[2 * BLOB_HASH_BYTES] = {'i', write->value.data != NULL};
    bool is_made = true;
    sr_put_u64(pair + 2, (uint64_t)write->lease);
    for (size_t i = 0; is_made && i < 2 + write->head_count; i++) {
        struct strongroom_bytes part = i == 0   ? write->key
                                       : i == 1 ? write->value
                                                : write->heads[i - 2];
        is_made = blob_hash(part, pair + BLOB_HASH_BYTES) &&
                  blob_hash((struct strongroom_bytes){(char *)pair, sizeof(pair)}, write->tag);
        memcpy(pair, write->tag, BLOB_HASH_BYTES);
    }
    return is_made;
}

/* NULL: the call has failed. */
static struct indexed_write *new_write(struct call *call, struct strongroom_bytes key)
{
    const struct strongroom_options prefix = {.flags = STRONGROOM_PREFIX};
    if (!key_is_ordinary(key)) {
        call_fail(call, STRONGROOM_INVALID, "the record's key is empty or reserved");
        return NULL;
    }
    struct indexed_write *write = call_alloc(call, &call->scratch, sizeof(*write));
    struct strongroom_bytes links = kv_key_below(call, key, &SR_INDEX_LINK_INFIX[1]);
    if (!call_is_ok(call) || !kv_keys(call, &call->scratch, links, &prefix, &write->links)) {
        return NULL;
    }
    write->key = (struct strongroom_bytes){links.data, key.size};
    write->is_repeat = call->is_repeat;
    call->task = write;
    return write;
}

static void begin_write(struct call *call, struct indexed_write *write)
{
    if (!call_is_ok(call)) {
        return;
    }
    call->tag = write->tag;
    call->flags &= ~(uint32_t)STRONGROOM_REPEATABLE; /* our own write would look like a conflict */
    if (!make_tag(write)) {
        call_fail_no_memory(call);
    } else if (write->is_repeat) {
        send_write(call, NULL, 0, -1); /* the condition never holds */
    } else {
        read_links(call);
    }
}

enum strongroom_code strongroom_indexed_put(struct strongroom *client, struct strongroom_bytes key,
                                            struct strongroom_bytes value,
                                            const struct strongroom_term *terms, size_t term_count,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    struct indexed_write *write = call == NULL ? NULL : new_write(call, key);
    if (write != NULL && term_count > STRONGROOM_TERMS_MAX) {
        call_fail(call, STRONGROOM_INVALID, "a record has at most %d terms", STRONGROOM_TERMS_MAX);
    } else if (write != NULL) {
        write->value =
            (struct strongroom_bytes){call_copy(call, &call->scratch, value), value.size};
        write->lease = options->lease;
        for (size_t i = 0; i < term_count && call_is_ok(call); i++) {
            struct strongroom_bytes head = head_of(call, terms[i]);
            if (head.data != NULL && !has_head(write, head)) {
                write->heads[write->head_count++] = head;
            }
        }
        begin_write(call, write);
    }
    return call_run(client, call, ret);
}

enum strongroom_code strongroom_indexed_delete(struct strongroom *client,
                                               struct strongroom_bytes key,
                                               const struct strongroom_options *options,
                                               const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    struct indexed_write *write = call == NULL ? NULL : new_write(call, key);
    if (write != NULL) {
        begin_write(call, write);
    }
    return call_run(client, call, ret);
}

/* ---- Looking up ---- */

static call_step read_entries;

/* Returns the records of a page, or reads the next page if it has none. */
static void end_page(struct call *call, const struct strongroom_record *records, size_t count)
{
    const struct lookup *lookup = call->task;
    if (count == 0 && lookup->more) {
        read_entries(call);
        return;
    }
    call->result = (struct strongroom_result){.records = records,
                                              .record_count = count,
                                              .count = (int64_t)count,
                                              .more = lookup->more,
                                              .revision = lookup->options.revision};
}

static void on_candidates(struct call *call)
{
    const struct strongroom_result *result = &call->result;
    struct strongroom_record *records =
        kv_read_response(call)
            ? call_alloc(call, &call->arena, (result->response_count + 1) / 2 * sizeof(*records))
            : NULL;
    size_t count = 0;
    for (size_t i = 0; records != NULL && i + 1 < result->response_count; i += 2) {
        if (result->responses[i].record_count > 0 && result->responses[i + 1].record_count > 0) {
            records[count++] = result->responses[i + 1].records[0];
        }
    }
    if (records != NULL) {
        end_page(call, records, count);
    }
}

static void add_get(struct call *call, struct strongroom_bytes key)
{
    struct lookup *lookup = call->task;
    struct op_list *list = &lookup->list;
    list->ops[list->count] =
        operation_get(&list->storage[list->count], one_key(call, key), &lookup->options);
    list->count++;
}

static void resume_after(struct call *call, struct strongroom_bytes entry)
{
    struct lookup *lookup = call->task;
    lookup->entries.key =
        one_key(call, key_join(&call->scratch, entry, (struct strongroom_bytes){"", 1})).key;
}

static void on_entries(struct call *call)
{
    struct lookup *lookup = call->task;
    const struct strongroom_result *result = &call->result;
    if (!kv_read_response(call)) {
        return;
    }
    if (lookup->options.revision == 0) {
        lookup->options.revision = result->revision;
    }
    lookup->more = result->more && result->record_count > 0;
    lookup->list.count = 0;
    for (size_t i = 0; i < result->record_count && i < PAGE_RECORDS_MAX; i++) {
        struct strongroom_bytes entry = result->records[i].key;
        size_t skipped = entry.size < lookup->head.size ? entry.size : lookup->head.size;
        struct strongroom_bytes key = {entry.data + skipped, entry.size - skipped};
        if (key_is_ordinary(key)) {
            add_get(call, index_link(&call->arena, key, lookup->head));
            add_get(call, key);
        }
    }
    if (lookup->more) {
        resume_after(call, result->records[result->record_count - 1].key);
    }
    struct operation txn;
    if (call_is_ok(call) && lookup->list.count == 0) {
        end_page(call, NULL, 0);
    } else if (call_is_ok(call)) {
        kv_send(call, operation_if(&txn, NULL, 0, lookup->list.ops, lookup->list.count),
                kv_read_traits(call->flags), on_candidates);
    }
}

static void read_entries(struct call *call)
{
    const struct lookup *lookup = call->task;
    struct operation get;
    kv_send(call, operation_get(&get, lookup->entries, &lookup->options),
            kv_read_traits(call->flags), on_entries);
}

enum strongroom_code strongroom_lookup(struct strongroom *client, struct strongroom_term term,
                                       struct strongroom_bytes after,
                                       const struct strongroom_options *options,
                                       const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    struct lookup *lookup = call == NULL ? NULL : call_alloc(call, &call->scratch, sizeof(*lookup));
    if (lookup == NULL) {
        return call_run(client, call, ret);
    }
    bool is_limited = options->limit != 0 && options->limit < PAGE_RECORDS_MAX;
    call->task = lookup;
    lookup->head = head_of(call, term);
    lookup->options =
        (struct strongroom_options){.flags = STRONGROOM_PREFIX | (call->flags & STRONGROOM_STALE),
                                    .revision = options->revision,
                                    .limit = is_limited ? options->limit : PAGE_RECORDS_MAX};
    if (call_is_ok(call) &&
        kv_keys(call, &call->scratch, lookup->head, &lookup->options, &lookup->entries) &&
        after.size > 0) {
        resume_after(call, key_join(&call->scratch, lookup->head, after));
    }
    if (call_is_ok(call)) {
        read_entries(call);
    }
    return call_run(client, call, ret);
}
