/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the state hash (P5), a SHA-256 chain. Each revision, compaction, and system record
 * change (storage/mvcc/system_record.h) adds a link:
 *
 *    H' = SHA-256(H || revision || events of the revision, in order)
 *
 * The links cover plaintext names, values, and metadata, so two nodes that applied the same entries
 * have the same hash although their encryption keys differ. A compressed value is hashed as the log
 * has it, so the hash does not depend on any node's zstd. One thread at a time.
 */
#ifndef SR_STORAGE_MVCC_STATE_HASH_H
#define SR_STORAGE_MVCC_STATE_HASH_H

#include "storage/mvcc/lease/leases.h"
#include "storage/mvcc/mvcc.h"

#define SR_STATE_HASH_BYTES 32

struct sr_statehash;

struct sr_statehash *sr_statehash_new(void);
void sr_statehash_free(struct sr_statehash *hash); /* accepts NULL */

/* Begin a link after @previous. If OpenSSL fails, sr_statehash_end reports it. */
void sr_statehash_begin(struct sr_statehash *hash, const uint8_t previous[SR_STATE_HASH_BYTES],
                        int64_t revision);
void sr_statehash_event(struct sr_statehash *hash, struct sr_bytes key, struct sr_bytes value,
                        const struct sr_version *version);
void sr_statehash_compaction(struct sr_statehash *hash, int64_t compact_revision);
/* Adds a system record change. @event is from the record's type (storage/mvcc/system_record.h), and
 * @record is the new packed record. */
void sr_statehash_system_record(struct sr_statehash *hash, uint8_t event, struct sr_bytes record);
/* Adds the grant of @lease, or its revocation if @revoked. */
void sr_statehash_lease(struct sr_statehash *hash, const struct sr_lease *lease, bool revoked);
/* SR_CRYPTO. */
int sr_statehash_end(struct sr_statehash *hash, uint8_t ret_hash[SR_STATE_HASH_BYTES],
                     struct sr_err *err);

#endif
