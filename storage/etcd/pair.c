/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes a version of a key as etcd stores it.
 */
#include "storage/etcd/pair.h"

#include "proto/kv.pb-c.h"

static ProtobufCBinaryData binary(struct sr_bytes bytes)
{
    /* protobuf-c takes no const pointers, but writes nothing to what it packs. */
    union {
        const uint8_t *in;
        uint8_t *out;
    } pointer = {.in = bytes.data};
    return (ProtobufCBinaryData){bytes.size, pointer.out};
}

size_t etcd_pair_pack(const struct sr_snapshot_version *item, uint8_t name[ETCD_TOMBSTONE_BYTES],
                      struct sr_buf *value)
{
    const struct sr_version *version = &item->version;
    Mvccpb__KeyValue pair = MVCCPB__KEY_VALUE__INIT;
    pair.key = binary(item->key);
    if (!version->tombstone) {
        pair.create_revision = version->create_revision;
        pair.mod_revision = version->mod_revision;
        pair.version = version->version;
        pair.value = binary(item->value);
        pair.lease = version->lease;
    }
    sr_buf_clear(value);
    (void)mvccpb__key_value__pack(&pair,
                                  sr_buf_extend(value, mvccpb__key_value__get_packed_size(&pair)));
    etcd_revision_pack(name, version->mod_revision, version->sub);
    name[ETCD_REVISION_BYTES] = ETCD_TOMBSTONE;
    return version->tombstone ? ETCD_TOMBSTONE_BYTES : ETCD_REVISION_BYTES;
}

int etcd_pair_decrypt(struct sr_subject_cipher *cipher, struct sr_snapshot_version *item,
                      struct sr_buf *plain, struct sr_err *err)
{
    if (!item->version.encrypted) {
        return SR_OK;
    }
    sr_buf_reserve(plain, item->value.size);
    int status = sr_subject_decrypt(cipher, item->key, item->value, plain->data, err);
    if (status == SR_OK) {
        item->value = (struct sr_bytes){plain->data, item->value.size - SR_SUBJECT_OVERHEAD_BYTES};
    }
    return status;
}
