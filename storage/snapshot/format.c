/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs and unpacks the records of a snapshot, and computes its id and running hash. What is
 * unpacked may come from another node or from a backup, so every size and range is checked first.
 */
#include "storage/snapshot/format.h"

#include <openssl/evp.h>
#include <string.h>

#include "base/check.h"
#include "storage/mvcc/dedup/request_record.h"
#include "storage/mvcc/lmdb/record.h"
#include "storage/state/system_records.h"

#define MAGIC       "SRIMAGE\n"
#define MAGIC_BYTES 8

/* ---- Header ---- */

_Static_assert(SR_BATCH_BYTES_MAX <= SR_SNAPSHOT_CHUNK_BYTES_MAX, "a chunk holds any version");

/* Returns the flags for the optional sections of @header. */
static uint32_t flags_of(const struct sr_snapshot_header *header)
{
    uint32_t flags = header->state.leases_granted > 0 ? SR_SNAPSHOT_FLAG_LEASES : 0;
    flags |= header->state.audit.head.number > 0 ? SR_SNAPSHOT_FLAG_AUDIT : 0;
    flags |= header->state.subjects.epoch > 0 ? SR_SNAPSHOT_FLAG_SUBJECTS : 0;
    flags |= header->state.control.index > 0 ? SR_SNAPSHOT_FLAG_CONTROL : 0;
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        flags |= header->system_records[id].packed.size > 0
                     ? sr_system_record_types[id].snapshot_flag
                     : 0;
    }
    return flags;
}

static uint32_t known_flags(void)
{
    uint32_t flags = SR_SNAPSHOT_FLAG_LEASES | SR_SNAPSHOT_FLAG_AUDIT | SR_SNAPSHOT_FLAG_SUBJECTS |
                     SR_SNAPSHOT_FLAG_CONTROL;
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        sr_check((flags & sr_system_record_types[id].snapshot_flag) == 0);
        flags |= sr_system_record_types[id].snapshot_flag;
    }
    return flags;
}

static void pack_system_records(const struct sr_snapshot_header *header, struct sr_buf *out)
{
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        const struct sr_snapshot_system_record *record = &header->system_records[id];
        if (record->packed.size == 0 && sr_system_record_types[id].snapshot_flag != 0) {
            continue;
        }
        sr_check(record->packed.size == 0 ||
                 record->secret.size == sr_system_record_types[id].secret_bytes);
        sr_buf_append_u32(out, (uint32_t)record->packed.size);
        sr_buf_append(out, record->packed.data, record->packed.size);
        sr_buf_append(out, record->secret.data, record->secret.size);
    }
}

static void read_system_records(struct sr_reader *reader, uint32_t flags,
                                struct sr_snapshot_header *ret)
{
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        const struct sr_system_record_type *type = &sr_system_record_types[id];
        if ((type->snapshot_flag & ~flags) != 0) {
            continue;
        }
        ret->system_records[id].packed = sr_read_bytes(reader, sr_read_u32(reader));
        ret->system_records[id].secret = sr_read_bytes(reader, type->secret_bytes);
        if (type->snapshot_flag != 0 && ret->system_records[id].packed.size == 0) {
            reader->failed = true;
        }
    }
}

void sr_snapshot_header_pack(const struct sr_snapshot_header *header, struct sr_buf *out)
{
    const struct sr_state *state = &header->state;

    sr_check(out->size == 0); /* it has a chunk of its own */
    sr_buf_append_u8(out, SR_SNAPSHOT_HEADER);
    sr_buf_append(out, MAGIC, MAGIC_BYTES);
    sr_buf_append_u32(out, SR_SNAPSHOT_FORMAT);
    sr_buf_append_u32(out, 0);
    sr_buf_append_u32(out, flags_of(header));
    sr_buf_append_u64(out, header->cluster_id);
    sr_buf_append_u64(out, state->applied_index);
    sr_buf_append_u64(out, state->term);
    sr_buf_append_u64(out, state->configuration_index);
    sr_buf_append_u64(out, (uint64_t)state->revision);
    sr_buf_append_u64(out, (uint64_t)state->compact_revision);
    sr_buf_append(out, state->hash, sizeof(state->hash));
    sr_buf_append_u64(out, header->request_first);
    sr_buf_append_u64(out, header->request_count);
    sr_buf_append_u16(out, state->configuration_size);
    sr_buf_append(out, state->configuration, state->configuration_size);
    pack_system_records(header, out);
    sr_request_clock_pack(&state->requests, sr_buf_extend(out, SR_REQUEST_CLOCK_BYTES));
    sr_timeline_pack(&state->timeline, sr_buf_extend(out, SR_TIMELINE_BYTES));
    if (state->leases_granted > 0) {
        sr_buf_append_u64(out, state->leases_granted);
        sr_buf_append_u64(out, header->lease_count);
    }
    if (state->audit.head.number > 0) {
        sr_audit_span_pack(&state->audit, out);
    }
    if (state->subjects.epoch > 0) {
        sr_buf_append_u32(out, state->subjects.epoch);
        sr_buf_append_u32(out, state->subjects.rows);
        sr_buf_append_u64(out, state->subjects.version);
    }
    if (state->control.index > 0) {
        sr_buf_append_u64(out, state->control.index);
        sr_buf_append_u64(out, (uint64_t)state->control.revision);
    }
}

/* Magic, format and flags. */
static int check_start(struct sr_reader *reader, uint32_t *ret_features, struct sr_err *err)
{
    uint8_t kind = sr_read_u8(reader);
    struct sr_bytes magic = sr_read_bytes(reader, MAGIC_BYTES);
    uint32_t format = sr_read_u32(reader);
    uint32_t incompatible;

    (void)sr_read_u32(reader); /* compatible */
    incompatible = sr_read_u32(reader);
    if (reader->failed || kind != SR_SNAPSHOT_HEADER ||
        !sr_bytes_equal(magic, (struct sr_bytes){(const uint8_t *)MAGIC, MAGIC_BYTES})) {
        return sr_err_set(err, SR_CORRUPT, "not a snapshot header");
    }
    if (format != SR_SNAPSHOT_FORMAT || (incompatible & ~known_flags()) != 0) {
        return sr_err_set(err, SR_FORMAT, "unsupported snapshot format %u, features 0x%x",
                          (unsigned)format, (unsigned)incompatible);
    }
    *ret_features = incompatible;
    return SR_OK;
}

static bool is_valid(const struct sr_snapshot_header *header)
{
    const struct sr_state *state = &header->state;

    return state->applied_index > 0 && state->configuration_index <= state->applied_index &&
           state->revision >= 1 && state->revision < SR_SNAPSHOT_END &&
           state->compact_revision >= -1 && state->compact_revision <= state->revision &&
           header->request_count <= SR_DEDUP_TIMED_ENTRIES_MAX &&
           header->request_first == state->requests.first &&
           header->request_first <= UINT64_MAX - header->request_count &&
           header->lease_count <= state->leases_granted && header->lease_count <= SR_LEASES_MAX;
}

static void read_optional_sections(struct sr_reader *reader, uint32_t features,
                                   struct sr_snapshot_header *header)
{
    struct sr_state *state = &header->state;
    if ((features & SR_SNAPSHOT_FLAG_LEASES) != 0) {
        state->leases_granted = sr_read_u64(reader);
        header->lease_count = sr_read_u64(reader);
        reader->failed |= state->leases_granted == 0;
    }
    if ((features & SR_SNAPSHOT_FLAG_AUDIT) != 0) {
        sr_audit_span_read(reader, &state->audit);
    }
    if ((features & SR_SNAPSHOT_FLAG_SUBJECTS) != 0) {
        state->subjects.epoch = sr_read_u32(reader);
        state->subjects.rows = sr_read_u32(reader);
        state->subjects.version = sr_read_u64(reader);
        reader->failed |= state->subjects.epoch == 0;
    }
    if ((features & SR_SNAPSHOT_FLAG_CONTROL) != 0) {
        state->control.index = sr_read_u64(reader);
        state->control.revision = (int64_t)sr_read_u64(reader);
        reader->failed |= state->control.index == 0;
    }
}

int sr_snapshot_header_unpack(struct sr_bytes chunk, struct sr_snapshot_header *ret,
                              struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(chunk.data, chunk.size);
    struct sr_snapshot_header header = {0};
    struct sr_state *state = &header.state;
    uint8_t clock[SR_REQUEST_CLOCK_BYTES] = {0};
    uint8_t timeline[SR_TIMELINE_BYTES];
    uint32_t features = 0;
    SR_TRY(check_start(&reader, &features, err));
    header.cluster_id = sr_read_u64(&reader);
    state->applied_index = sr_read_u64(&reader);
    state->term = sr_read_u64(&reader);
    state->configuration_index = sr_read_u64(&reader);
    state->revision = (int64_t)sr_read_u64(&reader);
    state->compact_revision = (int64_t)sr_read_u64(&reader);
    sr_read_copy(&reader, state->hash, sizeof(state->hash));
    header.request_first = sr_read_u64(&reader);
    header.request_count = sr_read_u64(&reader);
    state->configuration_size = sr_read_u16(&reader);
    if (state->configuration_size > SR_CONFIGURATION_BYTES_MAX) {
        return sr_err_set(err, SR_FORMAT, "Raft configuration is too large (%u bytes)",
                          (unsigned)state->configuration_size);
    }
    sr_read_copy(&reader, state->configuration, state->configuration_size);
    read_system_records(&reader, features, &header);
    sr_read_copy(&reader, clock, sizeof(clock));
    int status = sr_request_clock_unpack(clock, &state->requests, err);
    sr_read_copy(&reader, timeline, sizeof(timeline));
    reader.failed |= !sr_timeline_unpack(timeline, state->revision, &state->timeline);
    read_optional_sections(&reader, features, &header);
    if (status != SR_OK || reader.failed || sr_reader_left(&reader) > 0 || !is_valid(&header)) {
        return sr_err_set(err, SR_CORRUPT, "invalid snapshot header");
    }
    *ret = header;
    return SR_OK;
}

/* ---- Hashes ---- */

int sr_snapshot_id(struct sr_bytes header, uint8_t ret_id[SR_SNAPSHOT_ID_BYTES], struct sr_err *err)
{
    uint8_t digest[EVP_MAX_MD_SIZE];

    if (EVP_Digest(header.data, header.size, digest, NULL, EVP_sha256(), NULL) != 1) {
        return sr_err_set(err, SR_CRYPTO, "SHA-256 failed");
    }
    memcpy(ret_id, digest, SR_SNAPSHOT_ID_BYTES);
    return SR_OK;
}

int sr_snapshot_content_add(uint8_t content[SR_SNAPSHOT_HASH_BYTES], uint64_t number,
                            struct sr_bytes data, struct sr_err *err)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    uint8_t digest[EVP_MAX_MD_SIZE];
    uint8_t start[SR_SNAPSHOT_HASH_BYTES + 8];
    bool done;

    memcpy(start, content, SR_SNAPSHOT_HASH_BYTES);
    sr_put_u64(start + SR_SNAPSHOT_HASH_BYTES, number);
    done = context != NULL && EVP_DigestInit_ex2(context, EVP_sha256(), NULL) == 1 &&
           EVP_DigestUpdate(context, start, sizeof(start)) == 1 &&
           EVP_DigestUpdate(context, data.data, data.size) == 1 &&
           EVP_DigestFinal_ex(context, digest, NULL) == 1;
    EVP_MD_CTX_free(context);
    if (!done) {
        return sr_err_set(err, SR_CRYPTO, "SHA-256 failed");
    }
    memcpy(content, digest, SR_SNAPSHOT_HASH_BYTES);
    return SR_OK;
}

/* ---- Records ---- */

void sr_snapshot_request_pack(const struct sr_dedup_entry *item, struct sr_buf *chunk)
{
    size_t offset;

    sr_buf_append_u64(chunk, item->number);
    sr_buf_append_u32(chunk, 0);
    offset = chunk->size;
    sr_request_record_pack(item, chunk);
    sr_put_u32(chunk->data + offset - 4, (uint32_t)(chunk->size - offset));
}

int sr_snapshot_request_read(struct sr_reader *reader, struct sr_dedup_entry **ret,
                             struct sr_err *err)
{
    uint64_t number = sr_read_u64(reader);
    struct sr_bytes record = sr_read_bytes(reader, sr_read_u32(reader));

    if (reader->failed) {
        return sr_err_set(err, SR_CORRUPT, "truncated deduplication entry");
    }
    return sr_request_record_parse(number, record, ret, err);
}

size_t sr_snapshot_version_bytes(const struct sr_snapshot_version *version)
{
    return 8 + 2 + sr_header_bytes(&version->version) + version->key.size + version->value.size +
           version->author.size;
}

void sr_snapshot_version_pack(const struct sr_snapshot_version *version, struct sr_buf *chunk)
{
    sr_check(version->key.size > 0 && version->key.size <= SR_KEY_BYTES_MAX);
    sr_check(version->value.size == version->version.value_size);
    sr_check(version->author.size == version->version.author_size);
    sr_buf_append_u64(chunk, (uint64_t)version->version.mod_revision);
    sr_buf_append_u16(chunk, (uint16_t)version->key.size);
    sr_header_pack(sr_buf_extend(chunk, sr_header_bytes(&version->version)), &version->version);
    sr_buf_append(chunk, version->key.data, version->key.size);
    sr_buf_append(chunk, version->value.data, version->value.size);
    sr_buf_append(chunk, version->author.data, version->author.size);
}

int sr_snapshot_version_read(struct sr_reader *reader, struct sr_snapshot_version *ret,
                             struct sr_err *err)
{
    uint64_t revision = sr_read_u64(reader);
    uint16_t key_size = sr_read_u16(reader);

    if (reader->failed || revision == 0 || revision >= SR_SNAPSHOT_END || key_size == 0 ||
        key_size > SR_KEY_BYTES_MAX) {
        return sr_err_set(err, SR_CORRUPT, "truncated or invalid key version");
    }
    SR_TRY(sr_header_read(reader, (int64_t)revision, &ret->version, err));
    ret->key = sr_read_bytes(reader, key_size);
    ret->value = sr_read_bytes(reader, ret->version.value_size);
    ret->author = sr_read_bytes(reader, ret->version.author_size);
    if (reader->failed) {
        return sr_err_set(err, SR_CORRUPT, "truncated key version");
    }
    return SR_OK;
}

void sr_snapshot_trailer_pack(const struct sr_snapshot_position *position, struct sr_buf *chunk)
{
    sr_buf_append_u8(chunk, SR_SNAPSHOT_TRAILER);
    sr_buf_append_u64(chunk, position->requests);
    sr_buf_append_u64(chunk, position->versions);
    sr_buf_append_u64(chunk, position->bytes);
}

int sr_snapshot_trailer_check(struct sr_bytes data, const struct sr_snapshot_position *position,
                              struct sr_err *err)
{
    struct sr_buf expected = {0};
    bool same;

    sr_snapshot_trailer_pack(position, &expected);
    same = sr_bytes_equal(data, sr_buf_bytes(&expected));
    sr_buf_close(&expected);
    return same ? SR_OK
                : sr_err_set(err, SR_CORRUPT, "trailer counts do not match the preceding chunks");
}

/* ---- Position ---- */

void sr_snapshot_position_pack(const struct sr_snapshot_position *position,
                               uint8_t out[SR_SNAPSHOT_POSITION_BYTES])
{
    uint8_t *at = out + SR_SNAPSHOT_ID_BYTES;

    memcpy(out, position->id, SR_SNAPSHOT_ID_BYTES);
    sr_put_u64(at, position->chunk);
    sr_put_u64(at + 8, position->bytes);
    sr_put_u64(at + 16, position->request);
    sr_put_u64(at + 24, (uint64_t)position->revision);
    sr_put_u64(at + 32, position->requests);
    sr_put_u64(at + 40, position->versions);
    sr_put_u32(at + 48, position->sub);
    memcpy(at + 52, position->content, SR_SNAPSHOT_HASH_BYTES);
}

void sr_snapshot_position_unpack(const uint8_t in[SR_SNAPSHOT_POSITION_BYTES],
                                 struct sr_snapshot_position *ret)
{
    const uint8_t *at = in + SR_SNAPSHOT_ID_BYTES;

    *ret = (struct sr_snapshot_position){
        .chunk = sr_get_u64(at),
        .bytes = sr_get_u64(at + 8),
        .request = sr_get_u64(at + 16),
        .revision = (int64_t)sr_get_u64(at + 24),
        .requests = sr_get_u64(at + 32),
        .versions = sr_get_u64(at + 40),
        .sub = sr_get_u32(at + 48),
    };
    memcpy(ret->id, in, SR_SNAPSHOT_ID_BYTES);
    memcpy(ret->content, at + 52, SR_SNAPSHOT_HASH_BYTES);
}
