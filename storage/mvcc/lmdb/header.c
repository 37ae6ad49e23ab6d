/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs and unpacks the long and short forms of a version's header.
 *
 * The header is the metadata of one put or delete; header.h has the layouts. The long form has
 * fixed-width fields, and is for snapshots and backups. LMDB stores every header twice, in its
 * index and after the value, and so uses the short form, with varints. The parsers read from a disk
 * or a peer, so they report an invalid header as an error. No form has the version's revision,
 * which callers store beside the header.
 */
#include "storage/mvcc/lmdb/header.h"

#include "base/check.h"
#include "proto/limits.h"
#include "storage/mvcc/version_author.h"

/* These flags share a word with the value size, which request limits keep far below them.
 * ENCRYPTED_BIT refers to the key of the value's subject, not to the encryption of the database. */
#define TOMBSTONE_BIT  UINT32_C(0x80000000)
#define ENCRYPTED_BIT  UINT32_C(0x40000000)
#define COMPRESSED_BIT UINT32_C(0x20000000)
#define AUTHOR_BIT     UINT32_C(0x10000000)
#define ORIGIN_BIT     UINT32_C(0x08000000)
#define FLAG_BITS      (TOMBSTONE_BIT | ENCRYPTED_BIT | COMPRESSED_BIT | AUTHOR_BIT | ORIGIN_BIT)
/* In the short form, this flag shares a word with the author's size. */
#define SHORT_ORIGIN_BIT 0x8000
_Static_assert(SR_VERSION_AUTHOR_BYTES_MAX < SHORT_ORIGIN_BIT, "the flag is no part of a size");

static int invalid_header(int64_t revision, struct sr_err *err)
{
    return sr_err_set(err, SR_CORRUPT, "revision %lld: invalid header", (long long)revision);
}

/* Only a compressed value has a plain size, so other headers save these bytes. Returns the end of
 * the output. */
static uint8_t *pack_plain_size(uint8_t *out, const struct sr_version *version)
{
    if (version->plain_size == 0) {
        return out;
    }
    sr_put_u32(out, version->plain_size);
    return out + 4;
}

/* Reads the size of a value before compression. Readers allocate that many bytes, so it must not
 * exceed what a client can put. It cannot be 0, which means that a value is not compressed. A
 * tombstone, the version that a delete writes, has no value to compress. */
static void read_plain_size(struct sr_reader *reader, bool is_compressed,
                            struct sr_version *version)
{
    version->plain_size = is_compressed ? sr_read_u32(reader) : 0;
    if (is_compressed && (version->tombstone || version->plain_size == 0 ||
                          version->plain_size > SR_REQUEST_BYTES_CEILING)) {
        reader->failed = true;
    }
}

void sr_header_pack(uint8_t *out, const struct sr_version *version)
{
    sr_check((version->value_size & FLAG_BITS) == 0);
    sr_put_u64(out, (uint64_t)version->create_revision);
    sr_put_u64(out + 8, (uint64_t)version->version);
    sr_put_u64(out + 16, (uint64_t)version->lease);
    sr_put_u32(out + 24, version->sub);
    sr_put_u32(out + 28, version->value_size | (version->tombstone ? TOMBSTONE_BIT : 0) |
                             (version->encrypted ? ENCRYPTED_BIT : 0) |
                             (version->author_size > 0 ? AUTHOR_BIT : 0) |
                             (version->origin_ms > 0 ? ORIGIN_BIT : 0) |
                             (version->plain_size > 0 ? COMPRESSED_BIT : 0));
    sr_put_u64(out + 32, version->time_ms);
    uint8_t *end = pack_plain_size(out + 40, version);
    if (version->author_size > 0) {
        sr_put_u16(end, version->author_size);
        end += 2;
    }
    if (version->origin_ms > 0) {
        sr_put_u64(end, version->origin_ms);
    }
}

int sr_header_read(struct sr_reader *reader, int64_t revision, struct sr_version *ret_version,
                   struct sr_err *err)
{
    const uint8_t *in = sr_read_bytes(reader, 40).data;
    if (in == NULL) {
        return invalid_header(revision, err);
    }
    uint32_t size = sr_get_u32(in + 28);
    struct sr_version version = {
        .create_revision = (int64_t)sr_get_u64(in),
        .mod_revision = revision,
        .version = (int64_t)sr_get_u64(in + 8),
        .lease = (int64_t)sr_get_u64(in + 16),
        .sub = sr_get_u32(in + 24),
        .time_ms = sr_get_u64(in + 32),
        .value_size = size & ~FLAG_BITS,
        .encrypted = (size & ENCRYPTED_BIT) != 0,
        .tombstone = (size & TOMBSTONE_BIT) != 0,
    };

    read_plain_size(reader, (size & COMPRESSED_BIT) != 0, &version);
    if ((size & AUTHOR_BIT) != 0) {
        version.author_size = sr_read_u16(reader);
        if (version.author_size == 0 || version.author_size > SR_VERSION_AUTHOR_BYTES_MAX) {
            return invalid_header(revision, err);
        }
    }
    if ((size & ORIGIN_BIT) != 0 && (version.origin_ms = sr_read_u64(reader)) == 0) {
        return invalid_header(revision, err);
    }
    /* This version will be stored in the short form, which cannot represent a create revision
     * outside this range, or a negative version. It would also turn an encrypted value with version
     * 0 into a tombstone. */
    if (reader->failed || version.create_revision < 0 || version.create_revision > revision ||
        version.version < 0 || (version.encrypted && (version.tombstone || version.version == 0))) {
        return invalid_header(revision, err);
    }
    *ret_version = version;
    return SR_OK;
}

/* Packs the fields common to index and record, and returns the end of the output. One bit flags
 * both a tombstone (version 0) and an encrypted value (any other version). */
static uint8_t *pack_short(uint8_t *out, const struct sr_version *version)
{
    /* For a put, the difference is usually much smaller than the revision, and so takes fewer
     * bytes. */
    out = sr_put_varint(out, (uint64_t)(version->mod_revision - version->create_revision));
    out = sr_put_varint(out, (uint64_t)version->version << 1 |
                                 (version->tombstone || version->encrypted));
    out = sr_put_varint(out, (uint64_t)version->lease);
    out = sr_put_varint(out, version->time_ms);
    if (version->origin_ms == 0) {
        sr_put_u16(out, version->author_size);
        return out + 2;
    }
    sr_put_u16(out, (uint16_t)(version->author_size | SHORT_ORIGIN_BIT));
    return sr_put_varint(out + 2, version->origin_ms);
}

static void unpack_short(struct sr_reader *reader, struct sr_version *version)
{
    uint64_t age = sr_read_varint(reader);
    uint64_t number = sr_read_varint(reader);

    /* A greater age would make the create revision negative. */
    reader->failed = reader->failed || age > (uint64_t)version->mod_revision;
    version->create_revision = (int64_t)((uint64_t)version->mod_revision - age);
    version->version = (int64_t)(number >> 1);
    version->tombstone = number == 1;
    version->encrypted = number > 1 && (number & 1) != 0;
    version->lease = (int64_t)sr_read_varint(reader);
    version->time_ms = sr_read_varint(reader);
    uint16_t author_size = sr_read_u16(reader);
    bool has_origin = (author_size & SHORT_ORIGIN_BIT) != 0;
    version->author_size = (uint16_t)(author_size & ~SHORT_ORIGIN_BIT);
    version->origin_ms = has_origin ? sr_read_varint(reader) : 0;
    reader->failed = reader->failed || (has_origin && version->origin_ms == 0);
}

/* A failure of the reader persists, so this one test covers all earlier fields. The packers leave
 * no spare bytes, so any that remain mean that the header was misread. After an error, @version is
 * partly overwritten and must not be used. */
static int unpack_end(struct sr_reader *reader, bool is_compressed, struct sr_version *version,
                      struct sr_err *err)
{
    read_plain_size(reader, is_compressed, version);
    return reader->failed || reader->offset != reader->size
               ? invalid_header(version->mod_revision, err)
               : SR_OK;
}

/* Only the index stores sub and the value size. A lookup needs the former to find the record, and
 * gets the latter without reading it. A record has sub in its row's key, and implies the size. */
size_t sr_header_pack_index(uint8_t out[SR_ANY_HEADER_BYTES], const struct sr_version *version)
{
    uint8_t *end = sr_put_varint(pack_short(out, version), version->sub);
    /* Records are padded to hide the sizes of their values. Index rows are not, so the length of
     * a varint would reveal more about the size than the record does. */
    sr_put_u32(end, version->value_size | (version->plain_size > 0 ? COMPRESSED_BIT : 0));
    return (size_t)(pack_plain_size(end + 4, version) - out);
}

size_t sr_header_pack_record(uint8_t out[SR_ANY_HEADER_BYTES], const struct sr_version *version)
{
    uint8_t *last = pack_plain_size(pack_short(out, version), version);
    /* The header follows a value of unknown size, so the reader finds its start from this last
     * byte. The value comes first so that a reader can decrypt a record into its result and cut off
     * the rest. */
    *last = (uint8_t)(last + 1 - out);
    return *last;
}

int sr_header_unpack_index(struct sr_bytes in, struct sr_version *version, struct sr_err *err)
{
    struct sr_reader reader = {.data = in.data, .size = in.size};

    unpack_short(&reader, version);
    version->sub = (uint32_t)sr_read_varint(&reader);
    uint32_t size = sr_read_u32(&reader);
    version->value_size = size & ~COMPRESSED_BIT;
    return unpack_end(&reader, (size & COMPRESSED_BIT) != 0, version, err);
}

int sr_header_unpack_record(struct sr_bytes in, struct sr_version *version, struct sr_err *err)
{
    size_t size = in.size > 0 ? in.data[in.size - 1] : 0;
    int64_t revision = version->mod_revision;

    if (size == 0 || size > in.size) {
        return invalid_header(revision, err);
    }
    struct sr_reader reader = {.data = in.data + in.size - size, .size = size - 1};
    unpack_short(&reader, version);
    if (version->author_size > in.size - size) {
        return invalid_header(revision, err);
    }
    version->value_size = (uint32_t)(in.size - size - version->author_size);
    /* This form has no flag for compression. Any remaining bytes are the plain size. */
    return unpack_end(&reader, sr_reader_left(&reader) > 0, version, err);
}
