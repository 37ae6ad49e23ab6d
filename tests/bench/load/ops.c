/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the requests and checks the responses. Messages are packed and scanned by hand, because
 * the load generator must not be the bottleneck.
 */
#include <stdio.h>
#include <string.h>

#include "tests/bench/load/load.h"

#define PLAIN_KEY   "/bench/key-0000000000000"
#define SUBJECT_KEY "person/00000000-0000-0000-0000-000000000000/observation/0000"
/* A prime, so that a sweep visits every key. */
#define SWEEP_STEP UINT64_C(2654435761)

struct load_seen load_seen;

static uint64_t cursor;        /* the next key or lease of an operation that visits each in turn */
static uint64_t page_revision; /* of the first page */
static uint64_t watchers;      /* that were created */

static size_t key_bytes(void)
{
    return load_options.per_subject > 0 ? sizeof(SUBJECT_KEY) - 1 : sizeof(PLAIN_KEY) - 1;
}

/* Writes key_bytes() bytes. */
static void name_key(uint8_t *name, uint64_t number)
{
    memcpy(name, load_options.per_subject > 0 ? SUBJECT_KEY : PLAIN_KEY, key_bytes());
    if (load_options.per_subject > 0) {
        load_uuid(name + strlen("person/"), number / load_options.per_subject);
        number %= load_options.per_subject;
    }
    for (size_t i = key_bytes(); number > 0; i--, number /= 10) {
        name[i - 1] = (uint8_t)('0' + number % 10);
    }
}

static uint64_t key_number(uint64_t index)
{
    return load_options.first_key + index * load_options.stride;
}

/* ---- Requests ---- */

static void put_field(struct sr_buf *out, unsigned tag, uint64_t value)
{
    sr_buf_append_u8(out, (uint8_t)tag);
    for (; value >= 0x80; value >>= 7) {
        sr_buf_append_u8(out, (uint8_t)(value | 0x80));
    }
    sr_buf_append_u8(out, (uint8_t)value);
}

static void put_number(struct sr_buf *out, unsigned field, uint64_t value)
{
    put_field(out, field << 3, value);
}

/* Returns the space for the field's content. */
static uint8_t *put_bytes(struct sr_buf *out, unsigned field, size_t size)
{
    put_field(out, field << 3 | 2, size);
    return sr_buf_extend(out, size);
}

/* Appends the message @inner as a field, and empties it. */
static void put_message(struct sr_buf *out, unsigned field, struct sr_buf *inner)
{
    memcpy(put_bytes(out, field, inner->size), inner->data, inner->size);
    sr_buf_clear(inner);
}

static void put_key(struct sr_buf *out, unsigned field, uint64_t number)
{
    name_key(put_bytes(out, field, key_bytes()), number);
}

static void put_record(struct sr_buf *out, uint64_t number)
{
    put_key(out, 1, number);
    uint8_t *value = put_bytes(out, 2, load_options.value_bytes);
    load_record(value, load_options.value_bytes);
    if (load_options.op != LOAD_CHANGE && load_options.per_subject > 0) {
        load_uuid(value + LOAD_RECORD_ID_AT, number);
    }
}

static void put_success(struct sr_buf *out, uint64_t number)
{
    static struct sr_buf put;
    static struct sr_buf operation;
    put_record(&put, number);
    put_message(&operation, 2, &put); /* request_put */
    put_message(out, 2, &operation);  /* success */
}

static void put_transaction(struct sr_buf *out)
{
    for (uint64_t i = 0; i < load_options.per_call && cursor < load_options.keys; i++) {
        put_success(out, key_number(cursor++));
    }
}

static void put_update(struct load_client *client)
{
    static struct sr_buf compare;
    put_number(&compare, 2, 2); /* target: MOD */
    put_key(&compare, 3, client->key);
    put_number(&compare, 6, client->mod_revision);
    put_message(&client->request, 1, &compare);
    put_success(&client->request, client->key);
}

/* Sets @name to the first key of a random subject. Returns the size of the subject's prefix. */
static size_t choose_subject(struct load_client *client, uint8_t name[sizeof(SUBJECT_KEY)])
{
    client->key = key_number(load_random() % load_options.keys);
    client->key -= client->key % load_options.per_subject;
    name_key(name, client->key);
    return strlen("person//") + LOAD_UUID_BYTES;
}

static void put_lookup_within(struct load_client *client)
{
    uint8_t name[sizeof(SUBJECT_KEY)] = {0};
    size_t size = choose_subject(client, name);
    put_field(&client->request, 1 << 3 | 2, strlen("id"));
    sr_buf_append_text(&client->request, "id");
    memcpy(put_bytes(&client->request, 5, size), name, size); /* prefix */
    put_number(&client->request, 6, 1);                       /* descending */
    put_number(&client->request, 7, load_options.per_call);   /* limit */
    put_number(&client->request, 15, 1);                      /* all */
}

/* Requests the prefix of a random subject. */
static void put_list(struct load_client *client)
{
    uint8_t name[sizeof(SUBJECT_KEY)] = {0};
    size_t size = choose_subject(client, name);
    memcpy(put_bytes(&client->request, 1, size), name, size);
    name[size - 1]++;
    memcpy(put_bytes(&client->request, 2, size), name, size);
}

static void put_range(struct load_client *client)
{
    client->key = key_number(cursor);
    if (load_options.per_subject > 0 &&
        load_options.op == LOAD_RANGE) { /* the names of subjects are in no order */
        memcpy(put_bytes(&client->request, 1, strlen("person/")), "person/", strlen("person/"));
        memcpy(put_bytes(&client->request, 2, strlen("person0")), "person0", strlen("person0"));
    } else {
        put_key(&client->request, 1, client->key);
        put_key(&client->request, 2, key_number(load_options.keys));
    }
    put_number(&client->request, 3, load_options.per_call);
    put_number(&client->request, 4, page_revision);
    put_number(&client->request, 9, load_options.op == LOAD_COUNT);
}

static void put_watcher(struct load_client *client)
{
    static struct sr_buf create;
    client->key = key_number(cursor++);
    client->stays_open = true;
    put_key(&create, 1, client->key);
    if (load_options.per_call > 1) {
        put_key(&create, 2, client->key + load_options.per_call);
    }
    put_number(&create, 3, load_options.revision);
    put_message(&client->request, 1, &create);
}

/* Appends the request's fields. Returns its path, or NULL if there is no further request. */
static const char *put_request(struct load_client *client, struct sr_buf *out)
{
    bool is_over = cursor >= load_options.keys;
    switch (client->op) {
    case LOAD_PUT:
    case LOAD_CHANGE:
        client->key = key_number(load_random() % load_options.keys);
        put_record(out, client->key);
        return "/etcdserverpb.KV/Put";
    case LOAD_FILL:
        put_transaction(out);
        return is_over ? NULL : "/etcdserverpb.KV/Txn";
    case LOAD_GET:
        client->key = key_number(load_random() % load_options.keys);
        put_key(out, 1, client->key);
        return "/etcdserverpb.KV/Range";
    case LOAD_FIND:
        client->key = key_number(load_random() % load_options.keys);
        put_field(out, 1 << 3 | 2, strlen("id"));
        sr_buf_append(out, "id", strlen("id"));
        load_uuid(put_bytes(out, 2, LOAD_UUID_BYTES), client->key);
        return "/strongroom.v1.Index/Find";
    case LOAD_WITHIN:
        put_lookup_within(client);
        return "/strongroom.v1.Index/Find";
    case LOAD_UPDATE:
        put_update(client);
        return "/etcdserverpb.KV/Txn";
    case LOAD_SWEEP:
        client->key = key_number(cursor++ * SWEEP_STEP % load_options.keys);
        put_key(out, 1, client->key);
        return "/etcdserverpb.KV/Range";
    case LOAD_LIST:
        put_list(client);
        return "/etcdserverpb.KV/Range";
    case LOAD_RANGE:
    case LOAD_COUNT:
    case LOAD_PAGES:
        put_range(client);
        cursor += load_options.op == LOAD_PAGES ? load_options.per_call : 0;
        return is_over ? NULL : "/etcdserverpb.KV/Range";
    case LOAD_STREAM:
        put_range(client);
        return "/etcdserverpb.KV/RangeStream";
    case LOAD_WATCH:
        put_watcher(client);
        return "/etcdserverpb.Watch/Watch";
    case LOAD_GRANT:
        put_number(out, 1, load_options.ttl);
        put_number(out, 2, ++cursor);
        return is_over ? NULL : "/etcdserverpb.Lease/LeaseGrant";
    case LOAD_RENEW:
        put_number(out, 1, 1 + cursor++ % load_options.keys);
        return "/etcdserverpb.Lease/LeaseKeepAlive";
    case LOAD_COMPACT:
        put_number(out, 1, load_options.revision);
        return "/etcdserverpb.KV/Compact";
    default:
        return "/etcdserverpb.Maintenance/Status";
    }
}

static bool build_request(struct load_client *client, enum load_op op)
{
    client->op = op;
    sr_buf_clear(&client->request);
    sr_buf_append(&client->request, "\0\0\0\0\0", 5);
    client->path = put_request(client, &client->request);
    sr_put_u32(client->request.data + 1, (uint32_t)client->request.size - 5);
    sr_buf_clear(&client->response);
    client->messages = client->items = client->count = 0;
    return client->path != NULL;
}

bool load_next_request(struct load_client *client)
{
    enum load_op op = load_options.op;
    if (op == LOAD_MIX || op == LOAD_UPDATE) {
        op = op == LOAD_MIX && load_random() % 10 == 0 ? LOAD_PUT : LOAD_GET;
    }
    return !client->stays_open && build_request(client, op);
}

bool load_next_step(struct load_client *client)
{
    return load_options.op == LOAD_UPDATE && client->op == LOAD_GET &&
           build_request(client, LOAD_UPDATE);
}

/* ---- Responses ---- */

struct field {
    unsigned number; /* 0: the end of the message */
    uint64_t value;  /* or the length */
    struct sr_reader content;
};

static void expect(bool condition, const char *what)
{
    if (!condition) {
        load_die("wrong result", what);
    }
}

static struct field next_field(struct sr_reader *message)
{
    struct field field = {0};
    if (sr_reader_left(message) > 0) {
        uint64_t tag = sr_read_varint(message);
        field.number = (unsigned)(tag >> 3);
        field.value = sr_read_varint(message);
        struct sr_bytes content = sr_read_bytes(message, (tag & 7) == 2 ? field.value : 0);
        field.content = sr_reader_of(content.data, content.size);
        expect(!message->failed, "a truncated message");
    }
    return field;
}

static struct field find_field(struct sr_reader message, unsigned number)
{
    struct field field;
    do {
        field = next_field(&message);
    } while (field.number != 0 && field.number != number);
    return field;
}

/* Checks that a KeyValue has a key from @first to @last, and a whole record. */
static void check_record(struct sr_reader record, uint64_t first, uint64_t last)
{
    uint8_t low[sizeof(SUBJECT_KEY)];
    uint8_t high[sizeof(SUBJECT_KEY)];
    name_key(low, first);
    name_key(high, last);
    struct field field = find_field(record, 1);
    struct sr_bytes key = sr_read_bytes(&field.content, field.value);
    bool spans_subjects = load_options.per_subject > 0 && load_options.op == LOAD_RANGE;
    expect(key.size == key_bytes() && (spans_subjects || (memcmp(key.data, low, key.size) >= 0 &&
                                                          memcmp(key.data, high, key.size) <= 0)),
           "an unexpected key");
    field = find_field(record, 5);
    struct sr_bytes value = sr_read_bytes(&field.content, field.value);
    expect(value.size == load_options.value_bytes && value.data[0] == '{' &&
               value.data[value.size - 1] == '}',
           "an unexpected value");
}

static void take_range(struct load_client *client, struct sr_reader message)
{
    for (struct field field; (field = next_field(&message)).number != 0;) {
        if (field.number == 2 && client->op == LOAD_WITHIN) { /* in the order of the index */
            check_record(field.content, client->key, client->key + load_options.per_subject - 1);
            client->items++;
        } else if (field.number == 2) {
            uint64_t number = client->key + client->items++;
            check_record(field.content, number, number);
            client->mod_revision = find_field(field.content, 3).value;
        } else if (field.number == 4) {
            client->count = field.value;
        }
    }
}

static void take_events(struct load_client *client, struct sr_reader message)
{
    for (struct field field; (field = next_field(&message)).number != 0;) {
        expect(field.number != 4, "a watcher was canceled");
        if (field.number == 3 && ++watchers == load_options.clients) {
            puts("watching");
            fflush(stdout);
        } else if (field.number == 11) {
            check_record(find_field(field.content, 2).content, client->key,
                         client->key + load_options.per_call - 1);
            expect(++client->items <= load_options.events, "too many events");
        }
    }
}

static void take_message(struct load_client *client, struct sr_reader message)
{
    enum load_op op = client->op;
    if (op == LOAD_STREAM) {
        message = find_field(message, 1).content;
    }
    struct sr_reader header = find_field(message, 1).content;
    uint64_t revision = find_field(header, 3).value;
    uint64_t term = find_field(header, 4).value;
    load_seen.revision = revision > load_seen.revision ? revision : load_seen.revision;
    load_seen.term = term > load_seen.term ? term : load_seen.term;
    client->messages++;
    if (op >= LOAD_GET && op <= LOAD_STREAM) {
        page_revision = op == LOAD_PAGES && page_revision == 0 ? revision : page_revision;
        take_range(client, message);
    } else if (op == LOAD_WATCH) {
        take_events(client, message);
    } else if (op == LOAD_RENEW) {
        load_seen.lost_leases += find_field(message, 3).value == 0; /* TTL */
    } else if (op == LOAD_STATUS) {
        load_seen.is_leader = find_field(message, 4).value == find_field(header, 2).value;
    }
}

bool load_receive(struct load_client *client, struct sr_bytes bytes)
{
    struct sr_buf *all = &client->response;
    sr_buf_append(all, bytes.data, bytes.size);
    size_t at = 0;
    while (all->size - at >= 5 && all->size - at - 5 >= sr_get_u32(all->data + at + 1)) {
        size_t size = sr_get_u32(all->data + at + 1);
        take_message(client, sr_reader_of(all->data + at + 5, size));
        at += 5 + size;
    }
    if (at > 0) {
        sr_buf_consume(all, at);
    }
    return client->stays_open && client->items == load_options.events;
}

void load_check_complete(const struct load_client *client)
{
    enum load_op op = client->op;
    expect(client->messages > 0 && client->response.size == 0, "an incomplete response");
    if (op == LOAD_WATCH) {
        expect(client->items == load_options.events, "too few events");
    } else if (op >= LOAD_GET && op <= LOAD_STREAM) {
        uint64_t count = op < LOAD_LIST      ? 1
                         : op <= LOAD_WITHIN ? load_options.per_subject
                                             : key_number(load_options.keys) - client->key;
        uint64_t limit = load_options.per_call;
        uint64_t keys = limit > 0 && limit < count ? limit : count;
        expect(client->items == (op == LOAD_COUNT ? 0 : keys), "the number of keys");
        expect(op == LOAD_FIND || op == LOAD_WITHIN || client->count == count, "the count");
    }
}
