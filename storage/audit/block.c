/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes, hashes, and parses audit blocks. Each entry is a delta against the previous one in its
 * block:
 *
 *    mask of changed fields u16; time and revision deltas as zigzag varints;
 *    each changed field as size varint and bytes
 *
 * Consecutive entries mostly repeat their user, address, and operation, so the deltas keep the log
 * small. They start again in each block, which can therefore be read alone.
 *
 * Apply builds the blocks, and all members must arrive at the same bytes, or their chains would
 * differ. So nothing here uses a clock or random numbers, and even the salt is derived. Reading has
 * three separate steps: sr_audit_block_open checks the frame, sr_audit_link_advance the hash, and
 * sr_audit_block_each the entries. Only the second shows that a block is genuine.
 */
#include "storage/audit/block.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "storage/encryption/evp.h"

#define SALT_AT     10
#define SALT_BYTES  16
#define FRAME_BYTES (SALT_AT + SALT_BYTES)

/* Three or four full blocks fill an LMDB page. The hashes depend on this value; never change it. */
#define FULL_BYTES 1200

bool sr_audit_link_equal(const struct sr_audit_link *a, const struct sr_audit_link *b)
{
    return a->number == b->number && memcmp(a->hash, b->hash, sizeof(a->hash)) == 0;
}

void sr_audit_span_pack(const struct sr_audit_span *span, struct sr_buf *out)
{
    sr_buf_append_u64(out, span->base.number);
    sr_buf_append(out, span->base.hash, SR_AUDIT_HASH_BYTES);
    sr_buf_append_u64(out, span->head.number);
    sr_buf_append(out, span->head.hash, SR_AUDIT_HASH_BYTES);
}

void sr_audit_span_read(struct sr_reader *reader, struct sr_audit_span *ret)
{
    ret->base.number = sr_read_u64(reader);
    sr_read_copy(reader, ret->base.hash, SR_AUDIT_HASH_BYTES);
    ret->head.number = sr_read_u64(reader);
    sr_read_copy(reader, ret->head.hash, SR_AUDIT_HASH_BYTES);
    reader->failed |= ret->head.number == 0 || ret->head.number < ret->base.number ||
                      ret->head.number > INT64_MAX;
}

static void hash_after(const struct sr_audit_link *before, struct sr_bytes bytes,
                       uint8_t ret[SR_AUDIT_HASH_BYTES])
{
    struct sr_digest *digest = sr_digest_new();
    sr_check(sr_digest_begin(digest) && sr_digest_add(digest, before->hash, SR_AUDIT_HASH_BYTES) &&
             sr_digest_add(digest, bytes.data, bytes.size) && sr_digest_end(digest, ret));
    sr_digest_free(digest);
}

static void hash_block(const struct sr_audit_link *before, struct sr_bytes block,
                       uint8_t ret[SR_AUDIT_HASH_BYTES])
{
    hash_after(before, (struct sr_bytes){block.data, block.size - SR_AUDIT_HASH_BYTES}, ret);
}

/* ---- Writing ---- */

static void append_varint(struct sr_buf *out, uint64_t value)
{
    sr_buf_reserve(out, 10);
    out->size = (size_t)(sr_put_varint(out->data + out->size, value) - out->data);
}

static void append_difference(struct sr_buf *out, uint64_t *last, uint64_t value)
{
    uint64_t difference = value - *last;
    /* Each node dates its own requests, so a time can be below the previous one. The zigzag
     * encoding keeps a small negative difference short. */
    append_varint(out, difference << 1 ^ (0 - (difference >> 63)));
    *last = value;
}

bool sr_audit_builder_add(struct sr_audit_builder *builder, const struct sr_audit_entry *entry)
{
    struct sr_buf *out = &builder->bytes;
    if (builder->count == 0) {
        /* The first entry is a delta against zeros. The frame is filled in when the block is
         * finished. */
        *builder = (struct sr_audit_builder){.bytes = *out};
        sr_buf_clear(out);
        (void)sr_buf_extend(out, FRAME_BYTES);
    }
    size_t mask_at = out->size;
    uint16_t mask = 0;
    sr_buf_append_u16(out, 0);
    append_difference(out, &builder->time_ms, entry->time_ms);
    append_difference(out, &builder->revision, entry->revision);
    for (unsigned i = 0; i < SR_AUDIT_FIELDS; i++) {
        struct sr_bytes field = entry->fields[i];
        size_t max = i == SR_AUDIT_KEYS ? SR_AUDIT_KEYS_BYTES_MAX : SR_AUDIT_FIELD_BYTES_MAX;
        field.size = field.size < max ? field.size : max;
        if (!sr_bytes_equal(field, (struct sr_bytes){out->data + builder->fields[i].at,
                                                     builder->fields[i].size})) {
            mask |= (uint16_t)(1u << i);
            append_varint(out, field.size);
            /* This is an offset, because the buffer can move. */
            builder->fields[i].at = out->size;
            builder->fields[i].size = field.size;
            sr_buf_append(out, field.data, field.size);
        }
    }
    sr_put_u16(out->data + mask_at, mask);
    builder->count++;
    return out->size >= FULL_BYTES;
}

static void derive_salt(const uint8_t key[SR_AUDIT_SALT_KEY_BYTES],
                        const struct sr_audit_link *before, uint8_t ret[SALT_BYTES])
{
    uint8_t hash[SR_AUDIT_HASH_BYTES];
    hash_after(before, (struct sr_bytes){key, SR_AUDIT_SALT_KEY_BYTES}, hash);
    memcpy(ret, hash, SALT_BYTES);
}

struct sr_audit_block sr_audit_builder_finish(struct sr_audit_builder *builder,
                                              const struct sr_audit_link *head,
                                              const uint8_t salt_key[SR_AUDIT_SALT_KEY_BYTES])
{
    /* The buffer of an empty builder has no frame, or still has the previous block. */
    sr_check(builder->count > 0);
    struct sr_audit_block block;
    uint8_t *hash = sr_buf_extend(&builder->bytes, SR_AUDIT_HASH_BYTES);
    struct sr_bytes bytes = {builder->bytes.data, builder->bytes.size};
    sr_put_u64(builder->bytes.data, head->number + 1);
    sr_put_u16(builder->bytes.data + 8, builder->count);
    derive_salt(salt_key, head, builder->bytes.data + SALT_AT);
    hash_block(head, bytes, hash);
    sr_check(sr_audit_block_open(bytes, &block));
    builder->count = 0;
    return block;
}

void sr_audit_block_pack(const struct sr_audit_block *block, struct sr_buf *out)
{
    sr_buf_append_u32(out, (uint32_t)block->bytes.size);
    sr_buf_append(out, block->bytes.data, block->bytes.size);
}

/* ---- Reading ---- */

bool sr_audit_block_open(struct sr_bytes bytes, struct sr_audit_block *ret)
{
    struct sr_reader reader = sr_reader_of(bytes.data, bytes.size);
    uint64_t first = sr_read_u64(&reader);
    uint16_t count = sr_read_u16(&reader);
    /* The other functions subtract the frame and the hash from the size, and add the count to the
     * first number, without another check. */
    if (bytes.size <= FRAME_BYTES + SR_AUDIT_HASH_BYTES || bytes.size > SR_AUDIT_BLOCK_BYTES_MAX ||
        first == 0 || first > INT64_MAX || count == 0) {
        return false;
    }
    *ret = (struct sr_audit_block){.bytes = bytes, .first = first, .end.number = first + count - 1};
    memcpy(ret->end.hash, bytes.data + bytes.size - SR_AUDIT_HASH_BYTES, SR_AUDIT_HASH_BYTES);
    return true;
}

bool sr_audit_block_read(struct sr_reader *reader, struct sr_audit_block *ret)
{
    return sr_audit_block_open(sr_read_bytes(reader, sr_read_u32(reader)), ret);
}

int sr_audit_corrupt(struct sr_err *err, uint64_t number, const char *what)
{
    return sr_err_set(err, SR_CORRUPT, "at entry %" PRIu64 ": %s", number, what);
}

int sr_audit_link_advance(struct sr_audit_link *link, const struct sr_audit_block *block,
                          struct sr_err *err)
{
    uint8_t hash[SR_AUDIT_HASH_BYTES];
    /* The hash would differ too, but the numbers show what was done to the log. */
    if (block->first != link->number + 1) {
        return sr_err_set(
            err, SR_CORRUPT, "at entry %" PRIu64 ": %s: found entry %" PRIu64 " instead",
            link->number + 1, block->first > link->number ? "deleted or reordered" : "replayed",
            block->first);
    }
    hash_block(link, block->bytes, hash);
    if (memcmp(hash, block->end.hash, sizeof(hash)) != 0) {
        return sr_err_set(err, SR_CORRUPT,
                          "at entry %" PRIu64 ": edited: the block ending at entry %" PRIu64
                          " does not match its hash or the previous block",
                          block->first, block->end.number);
    }
    *link = block->end;
    return SR_OK;
}

bool sr_audit_entry_is_denial(const struct sr_audit_entry *entry)
{
    /* A read is recorded before it runs, so its outcome is only "admitted". */
    return !sr_bytes_equal(entry->fields[SR_AUDIT_OUTCOME], sr_bytes_of("ok")) &&
           !sr_bytes_equal(entry->fields[SR_AUDIT_OUTCOME], sr_bytes_of("admitted"));
}

static uint64_t read_difference(struct sr_reader *reader)
{
    uint64_t zigzag = sr_read_varint(reader);
    return zigzag >> 1 ^ (0 - (zigzag & 1));
}

int sr_audit_block_each(const struct sr_audit_block *block, sr_audit_each *each, void *arg,
                        struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(block->bytes.data + FRAME_BYTES,
                                           block->bytes.size - FRAME_BYTES - SR_AUDIT_HASH_BYTES);
    struct sr_audit_entry entry = {.number = block->first};
    for (; entry.number <= block->end.number; entry.number++) {
        unsigned mask = sr_read_u16(&reader);
        entry.time_ms += read_difference(&reader);
        entry.revision += read_difference(&reader);
        for (unsigned i = 0; i < SR_AUDIT_FIELDS; i++) {
            if ((mask >> i & 1) != 0) {
                entry.fields[i] = sr_read_bytes(&reader, sr_read_varint(&reader));
            }
        }
        /* The higher bits are for the fields of later versions. Unless they are skipped, an
         * auditor's older command would report an intact log as edited. The hash covers them. */
        for (unsigned later = mask >> SR_AUDIT_FIELDS; later != 0; later >>= 1) {
            if ((later & 1) != 0) {
                (void)sr_read_bytes(&reader, sr_read_varint(&reader));
            }
        }
        if (reader.failed || (entry.number == block->end.number && sr_reader_left(&reader) > 0)) {
            return sr_audit_corrupt(err, entry.number, "edited: malformed entry");
        }
        each(arg, &entry);
    }
    return SR_OK;
}
