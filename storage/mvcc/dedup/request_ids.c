/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores and looks up deduplicated results: in the ring (request_ring.h) until they are flushed,
 * then in the `request` table.
 *
 * A client that gets no response retries its write with the same request ID, and must get the
 * first result instead of a second execution. Each ID gets a name (a hash) and the next number.
 * The ring, in memory, maps the names of all retained IDs to their numbers, so a new ID needs no
 * disk access.
 *
 * Numbers are consecutive, and expire oldest first by a replicated clock. All members must
 * retain exactly the same IDs, or only some would execute a retry. The apply thread owns the
 * ring; the flush thread only sees each memtable's list of results.
 */
#include "storage/mvcc/dedup/request_ids.h"

#include <openssl/evp.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/limits.h"
#include "storage/mvcc/dedup/request_record.h"
#include "storage/mvcc/dedup/request_ring.h"

/* Maximum number of expired results deleted per transaction. This bounds a flush when many expire
 * at once. Later flushes delete the rest. Those rows are harmless, because lookups go through the
 * ring, and startup skips them. */
#define REMOVED_MAX 100000

void sr_requests_tick(struct sr_store *store, uint64_t wall_ms)
{
    struct sr_requests *requests = store->requests;
    struct sr_request_clock *clock = &store->apply.requests;
    sr_request_clock_tick(clock, wall_ms, requests->next);
    while (requests->first < clock->first) {
        sr_request_ring_evict(requests);
    }
}

/* Apply rejects new IDs while this is true. Evicting an ID early instead would let another client's
 * retry be executed twice. */
bool sr_requests_are_full(const struct sr_store *store)
{
    return sr_requests_count(store) >= store->options.timed_requests_max;
}

/* The entries of a snapshot keep their numbers, because the replicated clock expires them by
 * number. So the ring must start where that clock does. */
void sr_requests_start(struct sr_store *store)
{
    sr_request_ring_start(store->requests, store->apply.requests.first);
}

/* A result may contain records, so the name includes the caller: its certificate's name (the
 * actor) and its user. The operation is included so that a result always has the expected type. */
int sr_request_name(const Strongroom__Command *command, const char *user,
                    struct sr_request_name *ret, struct sr_err *err)
{
    struct sr_buf text = {0};
    sr_check(command->request_id.len == SR_REQUEST_ID_BYTES);
    sr_buf_append(&text, command->request_id.data, SR_REQUEST_ID_BYTES);
    sr_buf_append(&text, command->actor, strnlen(command->actor, SR_ACTOR_BYTES_MAX));
    if (*user != 0) {
        /* Without a separator, different pairs of actor and user could yield the same text. */
        sr_buf_append_u8(&text, 0);
        sr_buf_append(&text, user, strlen(user));
    }
    uint8_t digest[EVP_MAX_MD_SIZE];
    bool is_hashed = EVP_Digest(text.data, text.size, digest, NULL, EVP_sha256(), NULL) == 1;
    sr_buf_close(&text);
    if (!is_hashed) {
        return sr_err_set(err, SR_CRYPTO, "request id: SHA-256 failed");
    }
    /* Millions of names stay in memory, so only 120 bits are kept. That still makes it infeasible
     * to match the name of another caller's request. */
    memcpy(ret->bytes, digest, sizeof(ret->bytes));
    *ret = sr_request_name_for(*ret, command->operation_case);
    return SR_OK;
}

/* The operation is not hashed, so that a write finds its cancellation without a second digest. */
struct sr_request_name sr_request_name_for(struct sr_request_name name, unsigned operation)
{
    sr_check(operation <= UINT8_MAX);
    name.bytes[sizeof(name.bytes) - 1] = (uint8_t)operation;
    return name;
}

bool sr_requests_contain(const struct sr_store *store, const struct sr_request_name *name)
{
    return sr_request_ring_has(store->requests, name);
}

static void copy_result(const struct sr_dedup_entry *item, uint64_t digest, struct sr_outcome *ret)
{
    /* This is another request under the same ID. Returning the stored result would acknowledge a
     * write that never happened. */
    if (item->digest != digest) {
        ret->error = SR_API_REQUEST_ID_REUSED;
        return;
    }
    /* An empty body would pass for a real response. This error shows the client that the request
     * was executed, but that its response is not available. */
    ret->error = item->without_body ? SR_API_RESULT_NOT_STORED : item->error;
    ret->revision = item->revision;
    ret->wrote_nothing = item->wrote_nothing;
    sr_buf_append(&ret->body, item->body, item->size);
}

/* Reads a result from LMDB. This is rare, so it uses a new transaction; an older one might not see
 * the result yet. */
static int find_on_disk(struct sr_store *store, uint64_t number, const struct sr_request_name *name,
                        uint64_t digest, struct sr_outcome *ret, struct sr_err *err)
{
    sr_lmdb_enter(&store->lmdb);
    SR_AUTO_PTR(mdb_txn_abort) MDB_txn *txn = NULL;
    SR_AUTO(sr_decryptor_close) struct sr_decryptor decryptor;
    sr_decryptor_init(&decryptor, &store->lmdb);
    SR_AUTO_PTR(sr_free) struct sr_dedup_entry *item = NULL;
    uint8_t key_bytes[SR_REQUEST_KEY_BYTES];
    sr_put_u64(key_bytes, number);
    MDB_val key = {sizeof(key_bytes), key_bytes};
    MDB_val value = {0};
    int code = mdb_txn_begin(store->lmdb.env, NULL, MDB_RDONLY, &txn);
    if (code == 0) {
        code = mdb_get(txn, store->lmdb.request, &key, &value);
    }
    if (code == MDB_NOTFOUND) {
        /* The ring has this ID, so the request was executed. SR_NOT_FOUND would make this member
         * execute it again. */
        return sr_err_set(err, SR_CORRUPT, "deduplication entry %llu is missing",
                          (unsigned long long)number);
    }
    if (code != 0) {
        return sr_lmdb_failed(code, "read deduplication entry", err);
    }
    SR_TRY(sr_request_record_decrypt(&decryptor, txn, &key, &value, &item, err));
    /* Decryption proves only that the row was written under this number. If it disagrees with the
     * ring, returning it could reveal another caller's records. */
    if (memcmp(&item->name, name, sizeof(*name)) != 0) {
        return sr_err_set(err, SR_CORRUPT,
                          "deduplication entry %llu belongs to a different request",
                          (unsigned long long)number);
    }
    copy_result(item, digest, ret);
    return SR_OK;
}

int sr_requests_find(struct sr_store *store, const struct sr_request_name *name, uint64_t digest,
                     struct sr_outcome *ret, struct sr_err *err)
{
    struct sr_requests *requests = store->requests;
    /* The flush thread cannot free the results in the ring, so each lookup and addition does. They
     * would otherwise stay in memory until they expire. */
    sr_request_ring_drop_durable(requests);
    const struct sr_dedup_entry *unflushed = NULL;
    uint64_t number = 0;
    if (!sr_request_ring_find(requests, name, &number, &unflushed)) {
        return SR_NOT_FOUND;
    }
    if (unflushed != NULL) {
        copy_result(unflushed, digest, ret);
        return SR_OK;
    }
    return find_on_disk(store, number, name, digest, ret, err);
}

/* Queues @item to be flushed with @active. */
static void add_to_table(struct sr_memtable *active, struct sr_dedup_entry *item)
{
    if (active->dedup_last == NULL) {
        active->dedup = item;
    } else {
        active->dedup_last->next = item;
    }
    active->dedup_last = item;
    /* This counts toward the memtable's size limit, because a result stays in memory until a
     * flush. */
    active->dedup_bytes += sizeof(*item) + item->size;
}

void sr_requests_add(struct sr_store *store, const struct sr_request_name *name, uint64_t digest,
                     const struct sr_outcome *outcome, bool without_body)
{
    struct sr_requests *requests = store->requests;
    /* The ID of a large result is still stored, so that a retry is not executed again. */
    if (outcome->body.size > SR_DEDUP_RESULT_BYTES_MAX) {
        without_body = true;
    }
    size_t size = without_body ? 0 : outcome->body.size;
    struct sr_dedup_entry *item = sr_alloc(sizeof(*item) + size);
    *item = (struct sr_dedup_entry){.number = requests->next,
                                    .name = *name,
                                    .digest = digest,
                                    .error = outcome->error,
                                    .revision = outcome->revision,
                                    .without_body = without_body,
                                    .wrote_nothing = outcome->wrote_nothing,
                                    .size = size};
    /* One reference is the ring's, and the other is that of the memtable's list. */
    atomic_init(&item->references, 2);
    atomic_init(&item->durable, false);
    if (size > 0) {
        memcpy(item->body, outcome->body.data, size);
    }
    sr_request_ring_drop_durable(requests);
    sr_request_ring_add(requests, store->options.timed_requests_max, name, item);
    add_to_table(store->active, item);
}

int sr_requests_import(struct sr_store *store, const struct sr_dedup_entry *from,
                       struct sr_err *err)
{
    struct sr_requests *requests = store->requests;
    /* The ring requires consecutive numbers and unique names. This entry comes from a snapshot,
     * so a violation must be an error instead of an abort. */
    if (from->number != requests->next || sr_request_ring_has(requests, &from->name)) {
        return sr_err_set(err, SR_CORRUPT, "deduplication entry %llu is out of order",
                          (unsigned long long)from->number);
    }
    struct sr_dedup_entry *item = sr_memdup(from, sizeof(*from) + from->size);
    item->next = NULL;
    atomic_init(&item->references, 2);
    atomic_init(&item->durable, false);
    sr_request_ring_drop_durable(requests);
    sr_request_ring_add(requests, store->options.timed_requests_max, &item->name, item);
    add_to_table(store->active, item);
    return SR_OK;
}

/* This is for incremental backups. The restored state may already have the entry, and numbers
 * its entries by itself. */
int sr_requests_install(struct sr_store *store, const struct sr_dedup_entry *from,
                        struct sr_err *err)
{
    const struct sr_requests *requests = store->requests;
    struct sr_dedup_entry *item;
    int status;

    if (sr_request_ring_has(requests, &from->name)) {
        return SR_OK;
    }
    item = sr_memdup(from, sizeof(*from) + from->size);
    item->number = requests->next;
    status = sr_requests_import(store, item, err);
    sr_free(item);
    return status;
}

size_t sr_requests_count(const struct sr_store *store)
{
    return (size_t)(store->requests->next - store->requests->first);
}

int sr_requests_load(struct sr_store *store, MDB_txn *txn, struct sr_decryptor *decryptor,
                     struct sr_err *err)
{
    SR_AUTO_PTR(sr_requests_free)
    struct sr_requests *requests = sr_request_ring_new(store->hash_key);
    const struct sr_request_clock *clock = &store->apply.requests;
    uint8_t first[SR_REQUEST_KEY_BYTES];
    SR_AUTO_PTR(mdb_cursor_close) MDB_cursor *cursor = NULL;
    MDB_val key = {sizeof(first), first};
    MDB_val value = {0};
    sr_put_u64(first, clock->first); /* expired entries may not have been removed yet */
    sr_request_ring_start(requests, clock->first);
    int code = mdb_cursor_open(txn, store->lmdb.request, &cursor);
    if (code == 0) {
        code = mdb_cursor_get(cursor, &key, &value, MDB_SET_RANGE);
    }
    for (; code == 0; code = mdb_cursor_get(cursor, &key, &value, MDB_NEXT)) {
        SR_AUTO_PTR(sr_free) struct sr_dedup_entry *item = NULL;
        SR_TRY(sr_request_record_decrypt(decryptor, txn, &key, &value, &item, err));
        /* A gap means that an ID is lost, and a duplicate name would abort in the ring. Only the
         * name is kept, because a retry can read the result from LMDB. */
        if (item->number == requests->next && !sr_request_ring_has(requests, &item->name)) {
            sr_request_ring_add(requests, store->options.timed_requests_max, &item->name, NULL);
        } else {
            return sr_err_set(err, SR_CORRUPT, "deduplication entry %llu is out of order",
                              (unsigned long long)item->number);
        }
    }
    if (code != MDB_NOTFOUND) {
        return sr_lmdb_failed(code, "read deduplication entries", err);
    }
    store->requests = SR_TAKE(requests);
    return SR_OK;
}

/* Deletes up to REMOVED_MAX results before number @first from LMDB. */
static int remove_expired(struct sr_store *store, MDB_txn *txn, uint64_t first, struct sr_err *err)
{
    MDB_cursor *cursor = NULL;
    MDB_val key = {0};
    MDB_val value = {0};
    int code = mdb_cursor_open(txn, store->lmdb.request, &cursor);
    for (int i = 0; code == 0 && i < REMOVED_MAX; i++) {
        code = mdb_cursor_get(cursor, &key, &value, MDB_FIRST);
        if (code != 0 || key.mv_size != SR_REQUEST_KEY_BYTES || sr_get_u64(key.mv_data) >= first) {
            break;
        }
        /* The digest authenticates which rows exist. Without this update, its next check would
         * report the removal as corruption. */
        sr_table_digest_remove(&store->lmdb.digests, SR_DIGEST_REQUEST, key);
        code = mdb_cursor_del(cursor, 0);
    }
    mdb_cursor_close(cursor);
    return code == 0 || code == MDB_NOTFOUND
               ? SR_OK
               : sr_lmdb_failed(code, "remove expired deduplication entries", err);
}

/* The clock is stored in the same transaction as the IDs. After a restart, this node thus
 * expires them at the same log entries as the other members. */
static int write_clock(struct sr_store *store, MDB_txn *txn, const struct sr_request_clock *clock,
                       struct sr_err *err)
{
    uint8_t packed[SR_REQUEST_CLOCK_BYTES];
    sr_request_clock_pack(clock, packed);
    return sr_meta_put_encrypted(&store->lmdb, txn, SR_REQUEST_CLOCK_NAME,
                                 (struct sr_bytes){packed, sizeof(packed)}, err);
}

int sr_requests_write(struct sr_store *store, MDB_txn *txn, struct sr_dedup_entry *list,
                      const struct sr_request_clock *clock, bool may_remove, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf encrypted = {0};
    for (struct sr_dedup_entry *item = list; item != NULL; item = item->next) {
        uint8_t key_bytes[SR_REQUEST_KEY_BYTES];
        sr_check(item->next == NULL || item->next->number > item->number);
        sr_put_u64(key_bytes, item->number);
        SR_TRY(sr_request_record_encrypt(&store->lmdb, txn, item, &encrypted, err));
        MDB_val key = {sizeof(key_bytes), key_bytes};
        MDB_val value = {encrypted.size, encrypted.data};
        int code = sr_table_digest_put(&store->lmdb.digests, SR_DIGEST_REQUEST, txn,
                                       store->lmdb.request, key, value);
        if (code != 0) {
            return sr_lmdb_failed(code, "write deduplication entry", err);
        }
    }
    SR_TRY(write_clock(store, txn, clock, err));
    /* A snapshot that is being read may still need entries that have expired since it began. */
    return may_remove ? remove_expired(store, txn, clock->first, err) : SR_OK;
}

void sr_requests_release(struct sr_dedup_entry *list)
{
    while (list != NULL) {
        struct sr_dedup_entry *next = list->next;
        /* This thread must not touch the ring. The flag lets the apply thread drop its reference,
         * and guarantees that a transaction that it begins afterward sees the row. Closing the
         * store also releases lists that were never flushed, but no lookup follows then. */
        atomic_store_explicit(&list->durable, true, memory_order_release);
        sr_dedup_entry_unref(list);
        list = next;
    }
}
