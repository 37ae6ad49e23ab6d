/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes and decodes the metadata of libraft's last snapshot, which is stored with the log:
 *
 *   format u8 = 1, index u64, term u64, configuration index u64,
 *   length u32 and configuration (libraft's encoding), length u32 and data
 */
#include "node/consensus/core/internal.h"

#define METADATA_FORMAT 1

void sr_core_metadata_pack(const struct sr_core_metadata *metadata, struct sr_buf *out)
{
    sr_buf_append_u8(out, METADATA_FORMAT);
    sr_buf_append_u64(out, metadata->index);
    sr_buf_append_u64(out, metadata->term);
    sr_buf_append_u64(out, metadata->configuration_index);
    sr_buf_append_u32(out, (uint32_t)metadata->configuration.size);
    sr_buf_append(out, metadata->configuration.data, metadata->configuration.size);
    sr_buf_append_u32(out, (uint32_t)metadata->data.size);
    sr_buf_append(out, metadata->data.data, metadata->data.size);
}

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
    if (reader.failed || sr_reader_left(&reader) > 0) {
        return sr_err_set(err, SR_CORRUPT, "snapshot metadata: invalid length of %zu bytes",
                          data.size);
    }
    if (format != METADATA_FORMAT) {
        return sr_err_set(err, SR_FORMAT, "snapshot metadata: unknown format %u", format);
    }
    if (metadata.index == 0 || metadata.term == 0 || metadata.configuration_index == 0 ||
        metadata.configuration_index > metadata.index) {
        return sr_err_set(
            err, SR_CORRUPT,
            "snapshot metadata: invalid index %llu, term %llu, or configuration index %llu",
            (unsigned long long)metadata.index, (unsigned long long)metadata.term,
            (unsigned long long)metadata.configuration_index);
    }
    if (sr_core_configuration_check(metadata.configuration, err) != SR_OK) {
        return sr_err_prefix(err, "snapshot metadata");
    }
    *ret_metadata = metadata;
    return SR_OK;
}
