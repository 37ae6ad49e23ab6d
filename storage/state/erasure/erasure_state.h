/* SPDX-License-Identifier: Apache-2.0
 *
 * The record of erasures as a replicated part (storage/mvcc/system_record.h), and its patterns in a
 * form for the path of a put.
 */
#ifndef SR_STORAGE_STATE_ERASURE_ERASURE_STATE_H
#define SR_STORAGE_STATE_ERASURE_ERASURE_STATE_H

#include "storage/mvcc/system_record.h"
#include "storage/state/erasure/erasure.h"
#include "storage/state/kv/revision.h"

#define SR_PREVIOUS_CLUSTERS_MAX 16

/* One thread's copy. All zeros at first. */
struct sr_subject_patterns {
    uint64_t epoch; /* of the record */
    uint32_t key_epoch;
    size_t count;
    struct {
        char text[SR_SUBJECT_PATTERN_BYTES_MAX + 1];
        uint32_t key_epoch;
    } list[SR_SUBJECT_PATTERNS_MAX];
};

/* Bring @patterns to @system_record, which may be NULL. */
void sr_subject_patterns_update(struct sr_subject_patterns *patterns,
                                const struct sr_system_record *system_record);
/* The size of the subject of @key, by the patterns that held in @key_epoch. 0: it has none. */
size_t sr_subject_patterns_match(const struct sr_subject_patterns *patterns, struct sr_bytes key,
                                 uint32_t key_epoch);

/* For its row. */
int sr_erasure_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                           struct sr_err *err);
void sr_erasure_state_published(struct sr_store *store,
                                const struct sr_system_record *system_record);
/* The record of @system_record, which was checked; NULL gives an empty one. Free it with
 * sr_erasure_free. */
Strongroom__ErasureState *sr_erasure_unpack(const struct sr_system_record *system_record);
/* As sr_erasure_holders, by these two parts, which may be NULL. */
void sr_erasure_holders_of(const struct sr_system_record *cluster,
                           const struct sr_system_record *backups,
                           const Strongroom__ErasureState *state, struct sr_key_holders *ret);

/* Apply thread: execute @command, which was proposed at @wall_ms. Fails only if the store fails. */
int sr_erasure_apply(struct sr_change *change, const Strongroom__ErasureChange *command,
                     uint64_t wall_ms, struct sr_reply *reply, enum sr_api_error *ret_error,
                     struct sr_err *err);

#endif
