/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the keys of requests, and searches such lists.
 *
 * The log must show who has seen or changed a record. One request can do both, so each item has a
 * use. A write that returns the previous value is also a read, and a comparison is listed because
 * its result reveals something about the value. A range is stored by its bounds, and not by the
 * keys that it had, so a search tests whether a key is within it.
 */
#include "storage/audit/key_list.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "proto/blob.pb-c.h"
#include "proto/command.pb-c.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "proto/methods.h"
#include "proto/subject_export.pb-c.h"

static const struct sr_bytes single_key = {0};
static const struct sr_bytes no_end = {(const uint8_t *)"", 1};

static void add_bound(struct sr_buf *keys, struct sr_bytes bound)
{
    uint8_t varint[10];
    /* One byte more than the longest key keeps the order of the bound relative to all valid
     * keys. */
    size_t size = bound.size <= SR_KEY_BYTES_MAX ? bound.size : SR_KEY_BYTES_MAX + 1;
    sr_buf_append(keys, varint, (size_t)(sr_put_varint(varint, size) - varint));
    sr_buf_append(keys, bound.data, size);
}

void sr_audit_keys_add(struct sr_buf *keys, enum sr_audit_use use, struct sr_bytes begin,
                       struct sr_bytes end)
{
    sr_buf_append_u8(keys, (uint8_t)use);
    add_bound(keys, begin);
    add_bound(keys, end);
}

void sr_audit_keys_add_prefix(struct sr_buf *keys, enum sr_audit_use use, struct sr_bytes prefix)
{
    struct sr_bytes end = {prefix.data,
                           prefix.size < SR_KEY_BYTES_MAX ? prefix.size : SR_KEY_BYTES_MAX};
    /* The end is the prefix with its last byte raised, and 0xff cannot be raised. */
    while (end.size > 0 && end.data[end.size - 1] == 0xff) {
        end.size--;
    }
    sr_audit_keys_add(keys, use, prefix, end.size > 0 ? end : no_end);
    if (end.size > 0) {
        /* The end was appended last, so its copy is raised in place. */
        keys->data[keys->size - 1]++;
    }
}

static void add_write(struct sr_buf *keys, enum sr_audit_use use, bool also_reads,
                      struct sr_bytes begin, struct sr_bytes end)
{
    if (also_reads) {
        sr_audit_keys_add(keys, SR_AUDIT_READ, begin, end);
    }
    sr_audit_keys_add(keys, use, begin, end);
}

static void add_branch(struct sr_buf *keys, Etcdserverpb__RequestOp *const *ops, size_t count,
                       struct sr_reader *path)
{
    for (size_t i = 0; i < count; i++) {
        switch (ops[i]->request_case) {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            (void)sr_audit_keys_of(keys, &ops[i]->request_range->base);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            (void)sr_audit_keys_of(keys, &ops[i]->request_put->base);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            (void)sr_audit_keys_of(keys, &ops[i]->request_delete_range->base);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
            sr_audit_keys_of_txn(keys, ops[i]->request_txn, path);
            break;
        default:
            break;
        }
    }
}

void sr_audit_keys_of_txn(struct sr_buf *keys, const Etcdserverpb__TxnRequest *txn,
                          struct sr_reader *path)
{
    /* Without a path, it is unknown which branch runs, so both are listed. */
    bool succeeded = path != NULL && sr_read_u8(path) != 0;
    for (size_t i = 0; i < txn->n_compare; i++) {
        sr_audit_keys_add(keys, SR_AUDIT_COMPARE, sr_bytes_from(txn->compare[i]->key),
                          sr_bytes_from(txn->compare[i]->range_end));
    }
    if (succeeded || path == NULL) {
        add_branch(keys, txn->success, txn->n_success, path);
    }
    if (!succeeded) {
        add_branch(keys, txn->failure, txn->n_failure, path);
    }
}

bool sr_audit_keys_of(struct sr_buf *keys, const ProtobufCMessage *request)
{
    if (request->descriptor == &etcdserverpb__put_request__descriptor) {
        const Etcdserverpb__PutRequest *put = (const void *)request;
        if (put->blob != NULL && put->blob->copy.len > 0) {
            sr_audit_keys_add(keys, SR_AUDIT_READ, sr_bytes_from(put->blob->copy), single_key);
        }
        add_write(keys, SR_AUDIT_PUT, put->prev_kv, sr_bytes_from(put->key), single_key);
    } else if (request->descriptor == &strongroom__v1__blob_read_request__descriptor) {
        const Strongroom__V1__BlobReadRequest *read = (const void *)request;
        sr_audit_keys_add(keys, SR_AUDIT_READ, sr_bytes_from(read->key), single_key);
    } else if (request->descriptor == &strongroom__v1__blob_upload_request__descriptor) {
        const Strongroom__V1__BlobUploadRequest *upload = (const void *)request;
        sr_audit_keys_add(keys, SR_AUDIT_ABOUT, sr_bytes_from(upload->key), single_key);
    } else if (request->descriptor == &strongroom__blob_upload__descriptor) {
        const Strongroom__BlobUpload *upload = (const void *)request;
        sr_audit_keys_add(keys, SR_AUDIT_ABOUT, sr_bytes_from(upload->key), single_key);
    } else if (request->descriptor == &strongroom__v1__subject_export_request__descriptor) {
        const Strongroom__V1__SubjectExportRequest *export = (const void *)request;
        sr_audit_keys_add_prefix(keys, SR_AUDIT_READ, sr_bytes_from(export->subject));
    } else if (request->descriptor == &etcdserverpb__range_request__descriptor) {
        const Etcdserverpb__RangeRequest *range = (const void *)request;
        sr_audit_keys_add(keys, SR_AUDIT_READ, sr_bytes_from(range->key),
                          sr_bytes_from(range->range_end));
    } else if (request->descriptor == &etcdserverpb__delete_range_request__descriptor) {
        const Etcdserverpb__DeleteRangeRequest *range = (const void *)request;
        add_write(keys, SR_AUDIT_DELETE, range->prev_kv, sr_bytes_from(range->key),
                  sr_bytes_from(range->range_end));
    } else if (request->descriptor == &etcdserverpb__txn_request__descriptor) {
        sr_audit_keys_of_txn(keys, (const void *)request, NULL);
    } else {
        return false;
    }
    return true;
}

bool sr_audit_keys_of_fields(struct sr_buf *keys, const ProtobufCMessage *request)
{
    struct sr_request_keys named = sr_request_keys(request);
    /* Elsewhere, a field `key` alone need not name a record, and could be a secret. */
    if (named.is_read || named.is_range) {
        sr_audit_keys_add(keys, named.is_read ? SR_AUDIT_READ : SR_AUDIT_ABOUT,
                          sr_bytes_from(named.key), sr_bytes_from(named.range_end));
    }
    return named.is_read;
}

bool sr_audit_keys_next(struct sr_reader *reader, struct sr_audit_key *ret)
{
    ret->use = (enum sr_audit_use)sr_read_u8(reader);
    ret->begin = sr_read_bytes(reader, sr_read_varint(reader));
    ret->end = sr_read_bytes(reader, sr_read_varint(reader));
    return !reader->failed;
}

static int compare_items(const void *a, const void *b)
{
    return sr_bytes_compare(((const struct sr_audit_key *)a)->begin,
                            ((const struct sr_audit_key *)b)->begin);
}

void sr_audit_keys_sort(struct sr_buf *keys)
{
    SR_AUTO(sr_buf_close) struct sr_buf array = {0};
    struct sr_reader reader = sr_reader_of(keys->data, keys->size);
    for (struct sr_audit_key key; sr_audit_keys_next(&reader, &key);) {
        sr_buf_append(&array, &key, sizeof(key));
    }
    struct sr_audit_key *items = (void *)array.data;
    size_t count = array.size / sizeof(*items);
    if (count < 2) {
        return;
    }
    /* The items point into the old buffer, so the sorted list needs a new one. */
    struct sr_buf unsorted = SR_TAKE(*keys);
    qsort(items, count, sizeof(*items), compare_items);
    for (size_t i = 0; i < count; i++) {
        sr_audit_keys_add(keys, items[i].use, items[i].begin, items[i].end);
    }
    sr_buf_wipe(&unsorted);
}

struct sr_bytes sr_audit_keys_take(struct sr_reader *reader, size_t bytes_max)
{
    struct sr_reader ahead = *reader;
    struct sr_audit_key key;
    size_t size = 0;
    if (sr_reader_left(reader) <= bytes_max) {
        return sr_read_bytes(reader, sr_reader_left(reader));
    }
    while (sr_audit_keys_next(&ahead, &key) &&
           (size == 0 || ahead.offset - reader->offset <= bytes_max)) {
        size = ahead.offset - reader->offset;
    }
    return sr_read_bytes(reader, size);
}

bool sr_audit_keys_truncate(struct sr_buf *keys, size_t bytes_max)
{
    /* The limit on a bound below must not wrap around. */
    sr_check(bytes_max >= 1024);
    struct sr_reader reader = sr_reader_of(keys->data, keys->size);
    struct sr_audit_key key;
    if (keys->size <= bytes_max) {
        return false;
    }
    keys->size = sr_audit_keys_take(&reader, bytes_max).size;
    reader = sr_reader_of(keys->data, keys->size);
    /* The first item is always taken, even if it alone is too long. */
    if (keys->size > bytes_max && sr_audit_keys_next(&reader, &key)) {
        struct sr_buf first = {0};
        size_t max = bytes_max / 2 - 8;
        key.begin.size = key.begin.size < max ? key.begin.size : max;
        key.end.size = key.end.size < max ? key.end.size : max;
        sr_audit_keys_add(&first, key.use, key.begin, key.end);
        sr_buf_wipe(keys);
        *keys = first;
    }
    return true;
}

bool sr_audit_keys_match(struct sr_bytes keys, struct sr_bytes wanted, bool is_prefix)
{
    struct sr_reader reader = sr_reader_of(keys.data, keys.size);
    struct sr_audit_key key;
    while (sr_audit_keys_next(&reader, &key)) {
        /* A key or a range that starts below the prefix then compares as equal to it. */
        if (is_prefix && key.begin.size > wanted.size) {
            key.begin.size = wanted.size;
        }
        int order = sr_bytes_compare(key.begin, wanted);
        if (order == 0 || (order < 0 && (sr_bytes_equal(key.end, no_end) ||
                                         sr_bytes_compare(wanted, key.end) < 0))) {
            return true;
        }
    }
    return false;
}
