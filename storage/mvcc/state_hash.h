/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the state hash, a SHA-256 chain. Each revision, compaction, grant or revocation of a
 * lease, audit block, and system record change (storage/mvcc/system_record.h) adds a link:
 *
 *    H' = SHA-256(H || revision || events of the revision, in order)
 *
 * The links cover names, values, and metadata before the node encrypts them, so two nodes that
 * applied the same entries have the same hash although their encryption keys differ. A compressed
 * value is hashed as the log has it, so the hash does not depend on any node's zstd. One thread at
 * a time.
 *
 * Members compare this hash at the same log index to detect a divergence. Because it is a chain,
 * they need not read their databases for that, and a difference never disappears again. For the
 * same reason, it does not reveal later corruption of a disk, which is left to the scrub.
 *
 * For each link, call sr_statehash_begin, then add its events, and then call sr_statehash_end. The
 * object only holds the running computation; the caller keeps the hash, and stores it with the
 * state, because it cannot be recomputed from the data.
 */
#ifndef SR_STORAGE_MVCC_STATE_HASH_H
#define SR_STORAGE_MVCC_STATE_HASH_H

#include "storage/mvcc/lease/leases.h"
#include "storage/mvcc/mvcc.h"

#define SR_STATE_HASH_BYTES 32

/* The first byte of each event. The kinds must differ, or two different changes could be hashed as
 * the same bytes. Their values are a format, so add a new kind at the end. */
enum sr_hash_kind {
    SR_HASH_PUT = 1,
    SR_HASH_ENCRYPTED_PUT,
    SR_HASH_PLAIN_SIZE, /* precedes the put of a compressed value */
    SR_HASH_DELETE,
    SR_HASH_COMPACTION,
    SR_HASH_LEASE,
    SR_HASH_AUDIT_BLOCK,
    /* A new version of a system record. */
    SR_HASH_MEMBERSHIP,
    SR_HASH_CATALOG,
    SR_HASH_USERS,
    SR_HASH_SESSIONS,
    SR_HASH_AUDIT,
    SR_HASH_ERASURE,
    SR_HASH_POLICY,
    SR_HASH_DICTIONARIES,
    SR_HASH_AUTHOR, /* no system record: precedes a put or a delete that has an author */
    SR_HASH_ORIGIN, /* likewise: precedes a put that has the time of an origin */
};

struct sr_statehash;

struct sr_statehash *sr_statehash_new(void);
void sr_statehash_free(struct sr_statehash *hash); /* accepts NULL */

/* Begins a link after @previous, and discards any unfinished one. @revision is the new revision, or
 * the current one for a change that creates none. If OpenSSL fails, sr_statehash_end reports it.
 * Callers thus check only once for each link. */
void sr_statehash_begin(struct sr_statehash *hash, const uint8_t previous[SR_STATE_HASH_BYTES],
                        int64_t revision);
/* Adds a put or a delete. @value is as stored: after compression and its subject's encryption. The
 * same bytes mean something else without those steps, so SR_HASH_PLAIN_SIZE and
 * SR_HASH_ENCRYPTED_PUT mark them. @author is packed, and may be empty. */
void sr_statehash_event(struct sr_statehash *hash, struct sr_bytes key, struct sr_bytes value,
                        struct sr_bytes author, const struct sr_version *version);
/* Adds a change of the compact revision. The removal of versions is not hashed, because each
 * node does that at its own pace. */
void sr_statehash_compaction(struct sr_statehash *hash, int64_t compact_revision);
/* Adds a change of a system record, which is replicated state other than keys, such as the users.
 * @kind is from the record's type (storage/mvcc/system_record.h), and @record is the new packed
 * record. For SR_HASH_AUDIT_BLOCK, it is the hash of the block, which already covers its
 * entries. */
void sr_statehash_system_record(struct sr_statehash *hash, enum sr_hash_kind kind,
                                struct sr_bytes record);
/* Adds the grant of @lease, or its revocation if @revoked. Neither has to change a key, so the
 * events of keys alone would not reveal that members have different leases. */
void sr_statehash_lease(struct sr_statehash *hash, const struct sr_lease *lease, bool revoked);
/* Completes the link. @ret_hash may be the array that was passed as @previous. SR_CRYPTO: any step
 * since sr_statehash_begin has failed. The change is then missing from the chain, so the caller
 * must not continue it. */
int sr_statehash_end(struct sr_statehash *hash, uint8_t ret_hash[SR_STATE_HASH_BYTES],
                     struct sr_err *err);

#endif
