/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs and unpacks the long and short forms of a version's header.
 */
#include "storage/mvcc/lmdb/header.h"

#include "base/check.h"

#define TOMBSTONE_BIT UINT32_C(0x80000000)
#define ENCRYPTED_BIT UINT32_C(0x40000000)

static int invalid_header(int64_t revision, struct sr_err *err)
{
    return sr_err_set(err, SR_CORRUPT, "revision %lld: invalid header", (long long)revision);
}

void sr_header_pack(uint8_t out[SR_HEADER_BYTES], const struct sr_version *version)
{
    sr_check((version->value_size & (TOMBSTONE_BIT | ENCRYPTED_BIT)) == 0);
    sr_put_u64(out, (uint64_t)version->create_revision);
    sr_put_u64(out + 8, (uint64_t)version->version);
    sr_put_u64(out + 16, (uint64_t)version->lease);
    sr_put_u32(out + 24, version->sub);
    sr_put_u32(out + 28, version->value_size | (version->tombstone ? TOMBSTONE_BIT : 0) |
                             (version->encrypted ? ENCRYPTED_BIT : 0));
}

int sr_header_unpack(const uint8_t in[SR_HEADER_BYTES], int64_t revision,
                     struct sr_version *ret_version, struct sr_err *err)
{
    uint32_t size = sr_get_u32(in + 28);
    struct sr_version version = {
        .create_revision = (int64_t)sr_get_u64(in),
        .mod_revision = revision,
        .version = (int64_t)sr_get_u64(in + 8),
        .lease = (int64_t)sr_get_u64(in + 16),
        .sub = sr_get_u32(in + 24),
        .value_size = size & ~(TOMBSTONE_BIT | ENCRYPTED_BIT),
        .encrypted = (size & ENCRYPTED_BIT) != 0,
        .tombstone = (size & TOMBSTONE_BIT) != 0,
    };

    if (version.create_revision < 0 || version.create_revision > revision || version.version < 0 ||
        (version.encrypted && (version.tombstone || version.version == 0))) {
        return invalid_header(revision, err);
    }
    *ret_version = version;
    return SR_OK;
}

/* Packs the fields common to index and record, and returns the end of the output. One bit flags
 * both a tombstone (version 0) and an encrypted value (any other version). */
static uint8_t *pack_short(uint8_t *out, const struct sr_version *version)
{
    out = sr_put_varint(out, (uint64_t)(version->mod_revision - version->create_revision));
    out = sr_put_varint(out, (uint64_t)version->version << 1 |
                                 (version->tombstone || version->encrypted));
    return sr_put_varint(out, (uint64_t)version->lease);
}

static void unpack_short(struct sr_reader *reader, struct sr_version *version)
{
    uint64_t age = sr_read_varint(reader);
    uint64_t number = sr_read_varint(reader);

    reader->failed = reader->failed || age > (uint64_t)version->mod_revision;
    version->create_revision = (int64_t)((uint64_t)version->mod_revision - age);
    version->version = (int64_t)(number >> 1);
    version->tombstone = number == 1;
    version->encrypted = number > 1 && (number & 1) != 0;
    version->lease = (int64_t)sr_read_varint(reader);
}

static int check_end(const struct sr_reader *reader, int64_t revision, struct sr_err *err)
{
    return reader->failed || reader->offset != reader->size ? invalid_header(revision, err) : SR_OK;
}

size_t sr_header_pack_index(uint8_t out[SR_ANY_HEADER_BYTES], const struct sr_version *version)
{
    uint8_t *end = sr_put_varint(pack_short(out, version), version->sub);
    sr_put_u32(end, version->value_size); /* a varint would reveal more than the padded record */
    return (size_t)(end + 4 - out);
}

size_t sr_header_pack_record(uint8_t out[SR_ANY_HEADER_BYTES], const struct sr_version *version)
{
    uint8_t *last = pack_short(out, version);
    *last = (uint8_t)(last + 1 - out);
    return *last;
}

int sr_header_unpack_index(struct sr_bytes in, struct sr_version *version, struct sr_err *err)
{
    struct sr_reader reader = {.data = in.data, .size = in.size};

    unpack_short(&reader, version);
    version->sub = (uint32_t)sr_read_varint(&reader);
    version->value_size = sr_read_u32(&reader);
    return check_end(&reader, version->mod_revision, err);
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
    version->value_size = (uint32_t)(in.size - size);
    return check_end(&reader, revision, err);
}
