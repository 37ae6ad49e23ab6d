/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs and unpacks the header of an incremental stream. Versions, requests, and
 * the trailer are shared with snapshots, in format.c.
 */
#include "storage/snapshot/incremental_format.h"

#define MAGIC       "SRCHANGE"
#define MAGIC_BYTES 8
#define FLAGS_KNOWN                                                                                \
    (SR_INCREMENTAL_FLAG_LEASES | SR_INCREMENTAL_FLAG_USERS | SR_INCREMENTAL_FLAG_AUDIT |          \
     SR_INCREMENTAL_FLAG_POLICY | SR_INCREMENTAL_FLAG_DICTIONARIES | SR_INCREMENTAL_FLAG_TIMELINE)

void sr_incremental_header_pack(const struct sr_incremental_header *header, struct sr_buf *out)
{
    const struct sr_incremental_info *info = &header->info;

    sr_buf_append_u8(out, SR_INCREMENTAL_HEADER);
    sr_buf_append(out, MAGIC, MAGIC_BYTES);
    sr_buf_append_u32(out, SR_INCREMENTAL_FORMAT);
    sr_buf_append_u32(out, 0);
    sr_buf_append_u32(out, (header->has_leases ? SR_INCREMENTAL_FLAG_LEASES : 0) |
                               (header->has_users ? SR_INCREMENTAL_FLAG_USERS : 0) |
                               (header->has_policy ? SR_INCREMENTAL_FLAG_POLICY : 0) |
                               (header->has_dictionaries ? SR_INCREMENTAL_FLAG_DICTIONARIES : 0) |
                               (header->has_timeline ? SR_INCREMENTAL_FLAG_TIMELINE : 0) |
                               (header->has_audit ? SR_INCREMENTAL_FLAG_AUDIT : 0));
    sr_buf_append_u64(out, header->cluster_id);
    sr_buf_append_u64(out, (uint64_t)info->since);
    sr_buf_append_u64(out, (uint64_t)info->until);
    sr_buf_append_u64(out, info->index);
    sr_buf_append_u64(out, info->term);
    sr_buf_append_u64(out, (uint64_t)info->compact_revision);
    sr_buf_append_u8(out, info->at_point);
    sr_buf_append(out, info->state_hash, sizeof(info->state_hash));
    if (header->has_audit) {
        sr_audit_span_pack(&info->audit, out);
        sr_audit_span_pack(&header->audit_log, out);
        sr_buf_append_u32(out, (uint32_t)header->audit_record.size);
        sr_buf_append(out, header->audit_record.data, header->audit_record.size);
    }
    if (header->has_users) {
        sr_buf_append_u32(out, (uint32_t)header->users_record.size);
        sr_buf_append(out, header->users_record.data, header->users_record.size);
    }
    if (header->has_policy) {
        sr_buf_append_u32(out, (uint32_t)header->policy_record.size);
        sr_buf_append(out, header->policy_record.data, header->policy_record.size);
    }
    if (header->has_dictionaries) {
        sr_buf_append_u32(out, (uint32_t)header->dictionaries.size);
        sr_buf_append(out, header->dictionaries.data, header->dictionaries.size);
    }
    if (header->has_timeline) {
        sr_timeline_pack(&info->timeline, sr_buf_extend(out, SR_TIMELINE_BYTES));
    }
}

/* Magic, format and flags. */
static int check_start(struct sr_reader *reader, struct sr_incremental_header *ret,
                       struct sr_err *err)
{
    uint8_t kind = sr_read_u8(reader);
    struct sr_bytes magic = sr_read_bytes(reader, MAGIC_BYTES);
    uint32_t format = sr_read_u32(reader);
    uint32_t incompatible;

    (void)sr_read_u32(reader); /* compatible */
    incompatible = sr_read_u32(reader);
    if (reader->failed || kind != SR_INCREMENTAL_HEADER ||
        !sr_bytes_equal(magic, (struct sr_bytes){(const uint8_t *)MAGIC, MAGIC_BYTES})) {
        return sr_err_set(err, SR_CORRUPT, "not an incremental backup header");
    }
    if (format != SR_INCREMENTAL_FORMAT || (incompatible & ~FLAGS_KNOWN) != 0) {
        return sr_err_set(err, SR_FORMAT, "unsupported incremental backup format %u, features 0x%x",
                          (unsigned)format, (unsigned)incompatible);
    }
    ret->has_audit = (incompatible & SR_INCREMENTAL_FLAG_AUDIT) != 0;
    ret->has_users = (incompatible & SR_INCREMENTAL_FLAG_USERS) != 0;
    ret->has_policy = (incompatible & SR_INCREMENTAL_FLAG_POLICY) != 0;
    ret->has_dictionaries = (incompatible & SR_INCREMENTAL_FLAG_DICTIONARIES) != 0;
    ret->has_timeline = (incompatible & SR_INCREMENTAL_FLAG_TIMELINE) != 0;
    ret->has_leases = (incompatible & SR_INCREMENTAL_FLAG_LEASES) != 0;
    return SR_OK;
}

static int read_timeline(struct sr_reader *reader, struct sr_incremental_info *info,
                         struct sr_err *err)
{
    struct sr_bytes packed = sr_read_bytes(reader, SR_TIMELINE_BYTES);
    return !reader->failed && sr_timeline_unpack(packed.data, info->until, &info->timeline)
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "invalid timeline in an incremental backup header");
}

int sr_incremental_header_unpack(struct sr_bytes chunk, struct sr_incremental_header *ret,
                                 struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(chunk.data, chunk.size);
    struct sr_incremental_header header = {0};
    struct sr_incremental_info *info = &header.info;
    uint8_t at_point;
    SR_TRY(check_start(&reader, &header, err));
    header.cluster_id = sr_read_u64(&reader);
    info->since = (int64_t)sr_read_u64(&reader);
    info->until = (int64_t)sr_read_u64(&reader);
    info->index = sr_read_u64(&reader);
    info->term = sr_read_u64(&reader);
    info->compact_revision = (int64_t)sr_read_u64(&reader);
    at_point = sr_read_u8(&reader);
    info->at_point = at_point == 1;
    sr_read_copy(&reader, info->state_hash, sizeof(info->state_hash));
    if (header.has_audit) {
        sr_audit_span_read(&reader, &info->audit);
        sr_audit_span_read(&reader, &header.audit_log);
        header.audit_record = sr_read_bytes(&reader, sr_read_u32(&reader));
    }
    if (header.has_users) {
        header.users_record = sr_read_bytes(&reader, sr_read_u32(&reader));
    }
    if (header.has_policy) {
        header.policy_record = sr_read_bytes(&reader, sr_read_u32(&reader));
    }
    if (header.has_dictionaries) {
        header.dictionaries = sr_read_bytes(&reader, sr_read_u32(&reader));
    }
    if (header.has_timeline) {
        SR_TRY(read_timeline(&reader, info, err));
    }
    if (reader.failed || sr_reader_left(&reader) > 0 || at_point > 1 || info->since < 0 ||
        info->since > info->until || info->until == INT64_MAX || info->index == 0 ||
        info->compact_revision < -1 || info->compact_revision > info->until) {
        return sr_err_set(err, SR_CORRUPT, "invalid incremental backup header");
    }
    *ret = header;
    return SR_OK;
}
