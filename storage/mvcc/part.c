/* SPDX-License-Identifier: Apache-2.0
 *
 * Versions of replicated parts, and their way through the store: installed by a command, published
 * to readers, and written to LMDB by the next flush.
 */
#include "storage/mvcc/part.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"
#include "storage/mvcc/state_hash.h"
#include "storage/mvcc/store_internal.h"

/* ---- One version ---- */

struct sr_part *sr_part_new(struct sr_bytes packed, struct sr_part_secret *secret)
{
    struct sr_part *part = sr_zalloc(sizeof(*part) + packed.size);
    atomic_init(&part->references, 1);
    part->secret = secret;
    part->size = packed.size;
    memcpy(part->packed, packed.data, packed.size);
    return part;
}

struct sr_part *sr_part_ref(struct sr_part *part)
{
    if (part != NULL) {
        size_t before = atomic_fetch_add_explicit(&part->references, 1, memory_order_relaxed);
        sr_check(before > 0);
    }
    return part;
}

void sr_part_unref(struct sr_part *part)
{
    if (part != NULL &&
        atomic_fetch_sub_explicit(&part->references, 1, memory_order_acq_rel) == 1) {
        sr_part_secret_unref(part->secret);
        sr_free(part->hidden);
        sr_free(part);
    }
}

struct sr_part_secret *sr_part_secret_new(struct sr_bytes secret)
{
    struct sr_part_secret *shared = sr_secret_alloc(sizeof(*shared) + secret.size);
    atomic_init(&shared->references, 1);
    shared->size = secret.size;
    memcpy(shared->bytes, secret.data, secret.size);
    return shared;
}

struct sr_part_secret *sr_part_secret_ref(struct sr_part_secret *secret)
{
    atomic_fetch_add_explicit(&secret->references, 1, memory_order_relaxed);
    return secret;
}

void sr_part_secret_unref(struct sr_part_secret *secret)
{
    if (secret != NULL &&
        atomic_fetch_sub_explicit(&secret->references, 1, memory_order_acq_rel) == 1) {
        sr_secret_free(secret, sizeof(*secret) + secret->size);
    }
}

/* ---- Disk ---- */

/* Append value @name of `meta`, if it exists. */
static int read_decrypted(struct sr_decryptor *decryptor, MDB_txn *txn, const char *name,
                       struct sr_buf *out, struct sr_err *err)
{
    size_t size = 0;
    size_t before = out->size;
    int status = sr_meta_plaintext_size(decryptor->lmdb, txn, name, &size, err);
    if (status == SR_NOT_FOUND) {
        return SR_OK;
    }
    if (status == SR_OK) {
        status = sr_meta_get_decrypted(decryptor, txn, name, sr_buf_extend(out, size), size, err);
    }
    if (status != SR_OK) {
        out->size = before;
    }
    return status;
}

int sr_part_read(const struct sr_part_row *row, struct sr_decryptor *decryptor, MDB_txn *txn,
                 struct sr_buf *ret_packed, struct sr_buf *ret_secret, struct sr_err *err)
{
    int status = read_decrypted(decryptor, txn, row->name, ret_packed, err);
    if (status == SR_OK && row->secret_name != NULL) {
        status = read_decrypted(decryptor, txn, row->secret_name, ret_secret, err);
    }
    return status;
}

/* Make a version from bytes that come from outside, and check it. */
static int part_open(const struct sr_store *store, enum sr_part_id id, struct sr_bytes packed,
                     struct sr_bytes secret, struct sr_part **ret, struct sr_err *err)
{
    const struct sr_part_row *row = &store->part_rows[id];
    if (secret.size != row->secret_bytes) {
        return sr_err_set(err, SR_CORRUPT, "%s: a secret of %zu bytes", row->name, secret.size);
    }
    struct sr_part *part =
        sr_part_new(packed, secret.size == 0 ? NULL : sr_part_secret_new(secret));
    int status = row->check(store, part, err);
    if (status != SR_OK) {
        sr_part_unref(part);
        return status;
    }
    *ret = part;
    return SR_OK;
}

static int load_one(struct sr_store *store, MDB_txn *txn, enum sr_part_id id, struct sr_err *err)
{
    const struct sr_part_row *row = &store->part_rows[id];
    struct sr_buf packed = {0};
    struct sr_buf secret = {0};
    struct sr_part *part = NULL;
    int status = sr_part_read(row, &store->decryptor, txn, &packed, &secret, err);
    if (status == SR_OK && packed.size > 0) {
        status = part_open(store, id, (struct sr_bytes){packed.data, packed.size},
                           (struct sr_bytes){secret.data, secret.size}, &part, err);
    }
    sr_buf_close(&packed);
    sr_buf_wipe(&secret);
    if (status != SR_OK || part == NULL) {
        return status;
    }
    store->parts[id] = part;
    store->parts_durable[id] = sr_part_ref(part);
    if (row->loaded != NULL) {
        row->loaded(store, part);
    }
    return SR_OK;
}

int sr_parts_load(struct sr_store *store, MDB_txn *txn, struct sr_err *err)
{
    int status = SR_OK;
    for (unsigned id = 0; status == SR_OK && id < SR_PARTS; id++) {
        status = load_one(store, txn, (enum sr_part_id)id, err);
    }
    sr_parts_publish(store);
    return status;
}

int sr_parts_write(struct sr_store *store, MDB_txn *txn, struct sr_part *const parts[SR_PARTS],
                   struct sr_err *err)
{
    int status = SR_OK;
    for (size_t id = 0; status == SR_OK && id < SR_PARTS; id++) {
        const struct sr_part_row *row = &store->part_rows[id];
        const struct sr_part *part = parts[id];
        const struct sr_part *durable = store->parts_durable[id];
        if (part == NULL || part == durable) {
            continue;
        }
        status = sr_meta_put_encrypted(&store->lmdb, txn, row->name,
                                    (struct sr_bytes){part->packed, part->size}, err);
        if (status == SR_OK && part->secret != NULL &&
            (durable == NULL || durable->secret != part->secret)) {
            status =
                sr_meta_put_encrypted(&store->lmdb, txn, row->secret_name,
                                   (struct sr_bytes){part->secret->bytes, part->secret->size}, err);
        }
    }
    return status;
}

/* ---- In the making, and published ---- */

static void replace(struct sr_part **place, struct sr_part *part)
{
    sr_part_unref(*place);
    *place = part;
}

int sr_part_import(struct sr_store *store, enum sr_part_id id, struct sr_bytes packed,
                   struct sr_bytes secret, struct sr_err *err)
{
    sr_check(id < SR_PARTS);
    struct sr_part *part = NULL;
    int status = packed.size == 0 ? SR_OK : part_open(store, id, packed, secret, &part, err);
    if (status == SR_OK) {
        replace(&store->parts[id], part);
    }
    return status;
}

int sr_part_install(struct sr_store *store, struct sr_statehash *hash, enum sr_part_id id,
                    struct sr_part *next, struct sr_err *err)
{
    sr_check(id < SR_PARTS);
    const struct sr_part *before = store->parts[id];
    sr_check(next->epoch > (before == NULL ? 0 : before->epoch)); /* shows readers the change */
    sr_check((next->secret != NULL) == (store->part_rows[id].secret_name != NULL));
    replace(&store->parts[id], next);
    sr_statehash_begin(hash, store->apply.hash, store->apply.revision);
    sr_statehash_part(hash, store->part_rows[id].event,
                      (struct sr_bytes){next->packed, next->size});
    return sr_statehash_end(hash, store->apply.hash, err);
}

void sr_parts_publish(struct sr_store *store)
{
    for (size_t id = 0; id < SR_PARTS; id++) {
        struct sr_part *part = store->parts[id];
        if (part == store->parts_published[id]) {
            continue;
        }
        replace(&store->parts_published[id], sr_part_ref(part));
        atomic_store(&store->part_epochs[id], part->epoch);
        if (store->part_rows[id].published != NULL) {
            store->part_rows[id].published(store, part);
        }
    }
}

struct sr_part *sr_part_published(struct sr_store *store, enum sr_part_id id)
{
    sr_check(id < SR_PARTS);
    pthread_mutex_lock(&store->mutex);
    struct sr_part *part = sr_part_ref(store->parts_published[id]);
    pthread_mutex_unlock(&store->mutex);
    return part;
}

void sr_parts_ref(struct sr_part *const from[SR_PARTS], struct sr_part *ret[SR_PARTS])
{
    for (size_t id = 0; id < SR_PARTS; id++) {
        ret[id] = sr_part_ref(from[id]);
    }
}

void sr_parts_drop(struct sr_part *parts[SR_PARTS])
{
    for (size_t id = 0; id < SR_PARTS; id++) {
        replace(&parts[id], NULL);
    }
}
