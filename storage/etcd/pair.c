/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes a version of a key as etcd stores it.
 */
#include "storage/etcd/pair.h"

#include "proto/blob.h"
#include "proto/kv.pb-c.h"
#include "proto/message.h"

size_t etcd_pair_pack(const struct sr_snapshot_version *item, uint8_t name[ETCD_TOMBSTONE_BYTES],
                      struct sr_buf *value)
{
    const struct sr_version *version = &item->version;
    Mvccpb__KeyValue pair = MVCCPB__KEY_VALUE__INIT;
    pair.key = sr_binary_from(item->key);
    if (!version->tombstone) {
        pair.create_revision = version->create_revision;
        pair.mod_revision = version->mod_revision;
        pair.version = version->version;
        pair.value = sr_binary_from(item->value);
        pair.lease = version->lease;
    }
    sr_buf_clear(value);
    sr_message_append(value, &pair.base);
    etcd_revision_pack(name, version->mod_revision, version->sub);
    name[ETCD_REVISION_BYTES] = ETCD_TOMBSTONE;
    return version->tombstone ? ETCD_TOMBSTONE_BYTES : ETCD_REVISION_BYTES;
}

static int decode(struct etcd_decoder *decoder, struct sr_view *view,
                  struct sr_snapshot_version *item, struct sr_err *err)
{
    if (item->version.encrypted) {
        struct sr_buf *out = &decoder->decrypted;
        sr_buf_reserve(out, item->value.size);
        SR_TRY(sr_subject_decrypt(sr_view_cipher(view), item->key, item->value, out->data, err));
        item->value = (struct sr_bytes){out->data, item->value.size - SR_SUBJECT_OVERHEAD_BYTES};
    }
    /* A blob keeps its key, so that an import can read its chunks. */
    if (item->version.plain_size == 0 || sr_value_is_descriptor(item->value)) {
        return SR_OK;
    }
    struct sr_buf *out = &decoder->decompressed;
    sr_buf_clear(out);
    int status = sr_view_decompress(view, &item->version, item->value, out, err);
    item->value = sr_buf_bytes(out);
    return status;
}

int etcd_pair_decode(struct etcd_decoder *decoder, struct sr_view *view,
                     struct sr_snapshot_version *item, struct sr_err *err)
{
    int status = SR_NOT_FOUND;
    if (sr_view_hides(view, item->key) == NULL) {
        status = decode(decoder, view, item, err);
        if (status == SR_NOT_FOUND) {
            (void)sr_view_is_erased(view, item->key, item->value);
        }
    }
    return decoder->guard.is_disturbed
               ? sr_err_set(err, SR_REJECTED, "%s", sr_api_error_text(SR_API_READ_ERASED))
               : status;
}

void etcd_decoder_close(struct etcd_decoder *decoder)
{
    sr_read_guard_reset(&decoder->guard);
    sr_buf_wipe(&decoder->decrypted);
    sr_buf_wipe(&decoder->decompressed);
}
