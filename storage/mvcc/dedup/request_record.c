/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs, parses, encrypts, and decrypts deduplication entries. An error name that this version does
 * not know is rejected with SR_FORMAT.
 *
 * An entry is the stored result of a write with a request ID, which a retry gets instead of a
 * second execution. Entries outlive the program that wrote them, in LMDB, snapshots, and backups.
 * So an error is stored as its name, because its number and its message may change. The names are
 * thus part of the format. A body can contain records, so the buffers with packed plaintext are
 * wiped. A parsed entry has its own copy of the body, which sr_free does not wipe.
 */
#include "storage/mvcc/dedup/request_record.h"

#include <string.h>

#include "base/alloc.h"
#include "base/secret.h"

#define RECORD_FORMAT      1
#define FLAG_WITHOUT_BODY  1 /* the response was too large to keep, as opposed to empty */
#define FLAG_WROTE_NOTHING 2
/* The format, flags, revision, name, digest, and size of the error name. The entry's number is the
 * row's key, and is not repeated here. */
#define RECORD_HEADER_BYTES (1 + 1 + 8 + sizeof(struct sr_request_name) + 8 + 2)

/* Nearly all results are successes, so those take no space for a name. */
static struct sr_bytes name_of_error(enum sr_api_error error)
{
    return sr_bytes_of(error == SR_API_NONE ? "" : sr_api_error_name(error));
}

static int error_of_name(struct sr_bytes name, enum sr_api_error *ret)
{
    for (int error = 0; error < SR_API_ERROR_COUNT; error++) {
        if (sr_bytes_equal(name, name_of_error((enum sr_api_error)error))) {
            *ret = (enum sr_api_error)error;
            return SR_OK;
        }
    }
    return SR_FORMAT;
}

/* Packing is separate from encryption, because snapshots and backups carry this form to nodes with
 * other keys. The name, a hash of the ID and its caller, lets startup rebuild the table of IDs. The
 * digest reveals a different request under the same ID. */
void sr_request_record_pack(const struct sr_dedup_entry *item, struct sr_buf *out)
{
    struct sr_bytes error_name = name_of_error(item->error);
    sr_buf_append_u8(out, RECORD_FORMAT);
    sr_buf_append_u8(out, (uint8_t)((item->without_body ? FLAG_WITHOUT_BODY : 0) |
                                    (item->wrote_nothing ? FLAG_WROTE_NOTHING : 0)));
    sr_buf_append_u64(out, (uint64_t)item->revision);
    sr_buf_append(out, item->name.bytes, sizeof(item->name));
    sr_buf_append_u64(out, item->digest);
    sr_buf_append_u16(out, (uint16_t)error_name.size);
    sr_buf_append(out, error_name.data, error_name.size);
    sr_buf_append(out, item->body, item->size);
}

int sr_request_record_encrypt(struct sr_lmdb *lmdb, MDB_txn *txn, const struct sr_dedup_entry *item,
                              struct sr_buf *ret_encrypted, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf plain = {0};
    sr_request_record_pack(item, &plain);

    /* The row's key is the associated data, so that a result cannot be moved to another row. */
    uint8_t number[SR_REQUEST_KEY_BYTES];
    sr_put_u64(number, item->number);
    sr_buf_clear(ret_encrypted);
    int status =
        sr_value_encrypt(lmdb, txn, SR_DOMAIN_REQUEST, (struct sr_bytes){number, sizeof(number)},
                         sr_buf_bytes(&plain), ret_encrypted, err);
    sr_secret_wipe(plain.data, plain.size);
    return status;
}

int sr_request_record_parse(uint64_t number, struct sr_bytes plain, struct sr_dedup_entry **ret,
                            struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(plain.data, plain.size);
    uint8_t format = sr_read_u8(&reader);
    uint8_t flags = sr_read_u8(&reader);
    int64_t revision = (int64_t)sr_read_u64(&reader);
    struct sr_request_name name;
    sr_read_copy(&reader, name.bytes, sizeof(name.bytes));
    uint64_t digest = sr_read_u64(&reader);
    struct sr_bytes error_name = sr_read_bytes(&reader, sr_read_u16(&reader));
    enum sr_api_error error = SR_API_NONE;
    /* The bytes are authenticated, so anything unknown is taken for another version's format, and
     * not for corruption. Ignoring an unknown flag or error could give a retry a different result
     * than the original. */
    if (reader.failed || format != RECORD_FORMAT ||
        flags > (FLAG_WITHOUT_BODY | FLAG_WROTE_NOTHING) ||
        error_of_name(error_name, &error) != SR_OK) {
        return sr_err_set(err, SR_FORMAT, "deduplication entry %llu: unknown format %u",
                          (unsigned long long)number, format);
    }
    /* The body is last, and so needs no size. It is copied because the entry outlives @plain. The
     * entry has one owner, who frees it directly, so its reference count stays 0. */
    size_t size = sr_reader_left(&reader);
    struct sr_dedup_entry *item = sr_alloc(sizeof(*item) + size);
    *item = (struct sr_dedup_entry){.number = number,
                                    .name = name,
                                    .digest = digest,
                                    .error = error,
                                    .revision = revision,
                                    .without_body = (flags & FLAG_WITHOUT_BODY) != 0,
                                    .wrote_nothing = (flags & FLAG_WROTE_NOTHING) != 0,
                                    .size = size};
    sr_read_copy(&reader, item->body, size);
    *ret = item;
    return SR_OK;
}

int sr_request_record_decrypt(struct sr_decryptor *decryptor, MDB_txn *txn, const MDB_val *key,
                              const MDB_val *encrypted, struct sr_dedup_entry **ret,
                              struct sr_err *err)
{
    /* Both sizes come from the disk, and the subtraction below must not wrap around. */
    if (key->mv_size != SR_REQUEST_KEY_BYTES ||
        encrypted->mv_size < SR_ENCRYPTED_OVERHEAD_BYTES + RECORD_HEADER_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "deduplication entry: invalid size");
    }
    size_t size = encrypted->mv_size - SR_ENCRYPTED_OVERHEAD_BYTES;
    SR_AUTO(sr_buf_wipe) struct sr_buf buffer = {0};
    uint8_t *plain = sr_buf_extend(&buffer, size);
    SR_TRY_PREFIX(sr_value_decrypt(decryptor, txn, SR_DOMAIN_REQUEST,
                                   (struct sr_bytes){key->mv_data, key->mv_size},
                                   (struct sr_bytes){encrypted->mv_data, encrypted->mv_size}, plain,
                                   err),
                  err, "deduplication entry");
    return sr_request_record_parse(sr_get_u64(key->mv_data), (struct sr_bytes){plain, size}, ret,
                                   err);
}
