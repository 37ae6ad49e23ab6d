/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the erasure state as a system record (storage/mvcc/system_record.h), and caches its
 * patterns for the put path.
 */
#ifndef SR_STORAGE_STATE_ERASURE_ERASURE_STATE_H
#define SR_STORAGE_STATE_ERASURE_ERASURE_STATE_H

#include "proto/backup.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "storage/mvcc/system_record.h"
#include "storage/state/erasure/erasure.h"
#include "storage/state/kv/revision.h"

#define SR_PREVIOUS_CLUSTERS_MAX 16

/* One thread's copy of the patterns. Zero-initialize it. */
struct sr_subject_patterns {
    uint64_t epoch; /* of the erasure state */
    uint32_t key_epoch;
    size_t count;
    struct {
        char text[SR_SUBJECT_PATTERN_BYTES_MAX + 1];
        uint32_t key_epoch;
    } list[SR_SUBJECT_PATTERNS_MAX];
};

/* Updates @patterns from @system_record, which may be NULL. */
void sr_subject_patterns_update(struct sr_subject_patterns *patterns,
                                const struct sr_system_record *system_record);
/* The size of the subject of @key, by the patterns that held in @key_epoch. 0: it has none. */
size_t sr_subject_patterns_match(const struct sr_subject_patterns *patterns, struct sr_bytes key,
                                 uint32_t key_epoch);

/* Returns the pattern of @state that matches @key, or NULL. Patterns never overlap. */
const Strongroom__SubjectPattern *sr_erasure_pattern_of(const Strongroom__ErasureState *state,
                                                        struct sr_bytes key);

/* See struct sr_system_record_type. */
int sr_erasure_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                           struct sr_err *err);
void sr_erasure_state_published(struct sr_store *store,
                                const struct sr_system_record *system_record);
/* As sr_erasure_holders, for this membership and catalog. */
void sr_erasure_holders_of(const Strongroom__Membership *members,
                           const Strongroom__BackupCatalog *catalog,
                           const Strongroom__ErasureState *state, struct sr_key_holders *ret);

/* Apply thread: execute @command, which was proposed at @wall_ms. Fails only if the store fails. */
int sr_erasure_apply(struct sr_change *change, const Strongroom__ErasureChange *command,
                     uint64_t wall_ms, struct sr_reply *reply, enum sr_api_error *ret_error,
                     struct sr_err *err);
/* For a takeover, on a store without threads: erases the subject @id at once, because another
 * cluster has done so. The caller has checked for a hold. request->subject is its prefix. It is
 * empty if the store has no record of the subject, which must then have a key; only that is
 * destroyed. Fails only if the store fails.
 */
int sr_erasure_repeat(struct sr_change *change, const uint8_t id[SR_SUBJECT_ID_BYTES],
                      Strongroom__ErasureErase *request, uint64_t wall_ms,
                      enum sr_api_error *ret_error, struct sr_err *err);
/* Apply thread: after a change of the membership, record removed members as former key holders.
 * Unless it is 0, the cluster @abandoned_id may have key holders and cancellations that this one
 * lacks: it becomes a former key holder, and the grace periods restart. Fails only if the store
 * fails. */
int sr_erasure_apply_membership(struct sr_store *store, struct sr_statehash *hash,
                                uint64_t abandoned_id, struct sr_err *err);

#endif
