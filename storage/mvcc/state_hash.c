/* SPDX-License-Identifier: Apache-2.0
 *
 * Feeds each event to SHA-256 as a kind byte and its fields. A failure is sticky, and
 * sr_statehash_end reports it.
 */
#include "storage/mvcc/state_hash.h"

#include "base/alloc.h"
#include "storage/encryption/evp.h"

enum {
    EVENT_PUT = 1,
    EVENT_DELETE = 2,
    EVENT_COMPACTION = 3,
    /* 4 and 5, among others, are system record events (storage/state/system_records.c). */
    EVENT_LEASE = 6,
    EVENT_ENCRYPTED_PUT = 12,
    EVENT_PLAIN_SIZE = 128 /* precedes the put of a compressed value */
};

struct sr_statehash {
    struct sr_digest *digest;
    bool failed;
};

struct sr_statehash *sr_statehash_new(void)
{
    struct sr_statehash *hash = sr_zalloc(sizeof(*hash));
    hash->digest = sr_digest_new();
    return hash;
}

void sr_statehash_free(struct sr_statehash *hash)
{
    if (hash == NULL) {
        return;
    }
    sr_digest_free(hash->digest);
    sr_free(hash);
}

static void update(struct sr_statehash *hash, const void *data, size_t size)
{
    if (!sr_digest_add(hash->digest, data, size)) {
        hash->failed = true;
    }
}

void sr_statehash_begin(struct sr_statehash *hash, const uint8_t previous[SR_STATE_HASH_BYTES],
                        int64_t revision)
{
    uint8_t start[SR_STATE_HASH_BYTES + 8];
    __builtin_memcpy(start, previous, SR_STATE_HASH_BYTES);
    sr_put_u64(start + SR_STATE_HASH_BYTES, (uint64_t)revision);
    hash->failed = !sr_digest_begin(hash->digest);
    update(hash, start, sizeof(start));
}

void sr_statehash_event(struct sr_statehash *hash, struct sr_bytes key, struct sr_bytes value,
                        const struct sr_version *version)
{
    uint8_t head[1 + 4 + 4 + 4 + 5 * 8];
    if (version->plain_size > 0) {
        head[0] = EVENT_PLAIN_SIZE;
        sr_put_u32(head + 1, version->plain_size);
        update(hash, head, 1 + 4);
    }
    head[0] = version->tombstone   ? EVENT_DELETE
              : version->encrypted ? EVENT_ENCRYPTED_PUT
                                   : EVENT_PUT;
    sr_put_u32(head + 1, version->sub);
    sr_put_u32(head + 5, (uint32_t)key.size);
    sr_put_u32(head + 9, (uint32_t)value.size);
    sr_put_u64(head + 13, (uint64_t)version->create_revision);
    sr_put_u64(head + 21, (uint64_t)version->mod_revision);
    sr_put_u64(head + 29, (uint64_t)version->version);
    sr_put_u64(head + 37, (uint64_t)version->lease);
    sr_put_u64(head + 45, version->time_ms);
    update(hash, head, sizeof(head));
    update(hash, key.data, key.size);
    update(hash, value.data, value.size);
}

void sr_statehash_compaction(struct sr_statehash *hash, int64_t compact_revision)
{
    uint8_t event[1 + 8];
    event[0] = EVENT_COMPACTION;
    sr_put_u64(event + 1, (uint64_t)compact_revision);
    update(hash, event, sizeof(event));
}

void sr_statehash_system_record(struct sr_statehash *hash, uint8_t event, struct sr_bytes record)
{
    uint8_t head[1 + 4];
    head[0] = event;
    sr_put_u32(head + 1, (uint32_t)record.size);
    update(hash, head, sizeof(head));
    update(hash, record.data, record.size);
}

void sr_statehash_lease(struct sr_statehash *hash, const struct sr_lease *lease, bool revoked)
{
    uint8_t event[1 + 1 + 3 * 8];
    event[0] = EVENT_LEASE;
    event[1] = revoked;
    sr_put_u64(event + 2, (uint64_t)lease->id);
    sr_put_u64(event + 10, (uint64_t)lease->ttl);
    sr_put_u64(event + 18, lease->number);
    update(hash, event, sizeof(event));
}

int sr_statehash_end(struct sr_statehash *hash, uint8_t ret_hash[SR_STATE_HASH_BYTES],
                     struct sr_err *err)
{
    if (hash->failed || !sr_digest_end(hash->digest, ret_hash)) {
        return sr_err_set(err, SR_CRYPTO, "state hash: SHA-256 failed");
    }
    return SR_OK;
}
