/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the links of the state hash, a SHA-256 chain over all applied changes, which members
 * compare to detect a divergence. Each link starts with the previous hash, so it covers the entire
 * history, and the comparison needs no scan of the database.
 *
 * Each event is hashed as a kind byte and its fields. Sizes precede all data of variable length,
 * or different events could yield the same bytes. Integers are big-endian, so that all machines
 * agree. The encoding is a format: members that differed in it would appear to have diverged.
 *
 * A failure of OpenSSL is remembered until sr_statehash_end reports it, so callers check only
 * once for each link.
 */
#include "storage/mvcc/state_hash.h"

#include "base/alloc.h"
#include "storage/encryption/evp.h"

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
    /* Compactions, leases, and system records have no revision of their own, so this ties them to
     * the revision at which they were applied. */
    sr_put_u64(start + SR_STATE_HASH_BYTES, (uint64_t)revision);
    /* The object is reused for every link. This discards any unfinished link and its failure. */
    hash->failed = !sr_digest_begin(hash->digest);
    update(hash, start, sizeof(start));
}

void sr_statehash_event(struct sr_statehash *hash, struct sr_bytes key, struct sr_bytes value,
                        struct sr_bytes author, const struct sr_version *version)
{
    uint8_t head[1 + 4 + 4 + 4 + 5 * 8];
    if (author.size > 0) {
        head[0] = SR_HASH_AUTHOR;
        sr_put_u16(head + 1, (uint16_t)author.size);
        update(hash, head, 1 + 2);
        update(hash, author.data, author.size);
    }
    if (version->origin_ms > 0) {
        head[0] = SR_HASH_ORIGIN;
        sr_put_u64(head + 1, version->origin_ms);
        update(hash, head, 1 + 8);
    }
    /* The value is hashed as the Raft log has it, so all members hash the same bytes, and none has
     * to decompress it. Compressed bytes would mean something else in an uncompressed value, so the
     * hash must include that difference. The same holds for encryption with a subject's key, which
     * has its own kind below. Hashing that ciphertext lets old backups be verified after the key is
     * erased. */
    if (version->plain_size > 0) {
        head[0] = SR_HASH_PLAIN_SIZE;
        sr_put_u32(head + 1, version->plain_size);
        update(hash, head, 1 + 4);
    }
    head[0] = version->tombstone   ? SR_HASH_DELETE
              : version->encrypted ? SR_HASH_ENCRYPTED_PUT
                                   : SR_HASH_PUT;
    sr_put_u32(head + 1, version->sub);
    sr_put_u32(head + 5, (uint32_t)key.size);
    sr_put_u32(head + 9, (uint32_t)value.size);
    sr_put_u64(head + 13, (uint64_t)version->create_revision);
    sr_put_u64(head + 21, (uint64_t)version->mod_revision);
    sr_put_u64(head + 29, (uint64_t)version->version);
    sr_put_u64(head + 37, (uint64_t)version->lease);
    /* The commit time comes from the log entry and not from this node's clock, so it is the same on
     * all members. */
    sr_put_u64(head + 45, version->time_ms);
    update(hash, head, sizeof(head));
    update(hash, key.data, key.size);
    update(hash, value.data, value.size);
}

/* The compact revision decides what can be read, so members must agree on it. The removal of
 * versions is not hashed, because each node does that at its own pace. */
void sr_statehash_compaction(struct sr_statehash *hash, int64_t compact_revision)
{
    uint8_t event[1 + 8];
    event[0] = SR_HASH_COMPACTION;
    sr_put_u64(event + 1, (uint64_t)compact_revision);
    update(hash, event, sizeof(event));
}

/* A system record is replicated state other than keys, such as the users. Each has its own @kind,
 * because two different messages can be packed as the same bytes. */
void sr_statehash_system_record(struct sr_statehash *hash, enum sr_hash_kind kind,
                                struct sr_bytes record)
{
    uint8_t head[1 + 4];
    head[0] = (uint8_t)kind;
    sr_put_u32(head + 1, (uint32_t)record.size);
    update(hash, head, sizeof(head));
    update(hash, record.data, record.size);
}

void sr_statehash_lease(struct sr_statehash *hash, const struct sr_lease *lease, bool revoked)
{
    uint8_t event[1 + 1 + 3 * 8];
    event[0] = SR_HASH_LEASE;
    event[1] = revoked;
    sr_put_u64(event + 2, (uint64_t)lease->id);
    sr_put_u64(event + 10, (uint64_t)lease->ttl);
    /* An ID can be reused, but a number cannot. The expiry time is not hashed, because it is not
     * replicated. */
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
