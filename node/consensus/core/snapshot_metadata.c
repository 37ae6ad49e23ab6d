/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes and decodes the metadata of libraft's last snapshot, which is stored with the log:
 *
 *   format u8 = 1, index u64, term u64, configuration index u64,
 *   length u32 and configuration (libraft's encoding), length u32 and data
 *
 * The snapshot holds no copy of the state, which is in the database. The metadata replaces the
 * entries that were compacted: their last index and term, to check the next AppendEntries, and the
 * configuration (the members and their roles) at that point (Raft thesis, chapter 5). The data is
 * the buffer that libraft requires of the state machine, and only repeats the index.
 *
 * Integers are big-endian. There is no checksum, because storage/raftlog encrypts and authenticates
 * the file.
 */
#include "node/consensus/core/internal.h"

/* The number keeps this version from misreading the metadata of a later one. */
#define METADATA_FORMAT 1

void sr_core_metadata_pack(const struct sr_core_metadata *metadata, struct sr_buf *out)
{
    sr_buf_append_u8(out, METADATA_FORMAT);
    sr_buf_append_u64(out, metadata->index);
    sr_buf_append_u64(out, metadata->term);
    /* libraft identifies its committed configuration by the index of that entry, which a restart
     * may no longer find in the log. */
    sr_buf_append_u64(out, metadata->configuration_index);
    sr_buf_append_u32(out, (uint32_t)metadata->configuration.size);
    sr_buf_append(out, metadata->configuration.data, metadata->configuration.size);
    sr_buf_append_u32(out, (uint32_t)metadata->data.size);
    sr_buf_append(out, metadata->data.data, metadata->data.size);
}

/* The configuration and the data in the result point into @data. The result is set only on
 * success. */
int sr_core_metadata_unpack(struct sr_bytes data, struct sr_core_metadata *ret_metadata,
                            struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(data.data, data.size);
    uint8_t format = sr_read_u8(&reader);
    struct sr_core_metadata metadata = {0};
    metadata.index = sr_read_u64(&reader);
    metadata.term = sr_read_u64(&reader);
    metadata.configuration_index = sr_read_u64(&reader);
    metadata.configuration = sr_read_bytes(&reader, sr_read_u32(&reader));
    metadata.data = sr_read_bytes(&reader, sr_read_u32(&reader));
    /* A read past the end returns zeros and sets reader.failed, so one check covers all fields. */
    if (reader.failed || sr_reader_left(&reader) > 0) {
        return sr_err_set(err, SR_CORRUPT, "snapshot metadata: invalid length of %zu bytes",
                          data.size);
    }
    /* A format with another layout has usually failed above already, and is reported as corrupt. */
    if (format != METADATA_FORMAT) {
        return sr_err_set(err, SR_FORMAT, "snapshot metadata: unknown format %u", format);
    }
    /* libraft takes 0 to mean "none", and does not check these values. Every log starts with a
     * configuration, and a snapshot cannot include a later one than its last entry. */
    if (metadata.index == 0 || metadata.term == 0 || metadata.configuration_index == 0 ||
        metadata.configuration_index > metadata.index) {
        return sr_err_set(
            err, SR_CORRUPT,
            "snapshot metadata: invalid index %llu, term %llu, or configuration index %llu",
            (unsigned long long)metadata.index, (unsigned long long)metadata.term,
            (unsigned long long)metadata.configuration_index);
    }
    /* libraft's decoder trusts its input. Authentication of the file does not replace these checks,
     * because metadata is also built from the state of a received snapshot or a backup. */
    if (sr_core_configuration_check(metadata.configuration, err) != SR_OK) {
        return sr_err_prefix(err, "snapshot metadata");
    }
    *ret_metadata = metadata;
    return SR_OK;
}
