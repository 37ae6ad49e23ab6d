/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the erasure state as a system record (storage/mvcc/system_record.h), and caches its
 * patterns for the put path.
 *
 * A subject is a person whose records share a key prefix and one encryption key, which an erasure
 * destroys. The patterns define which prefixes are subjects. Two counters appear here. The state's
 * epoch counts all of its changes. The key epoch advances only when patterns or subjects change in
 * a way that can affect a put that is already encrypted.
 */
#ifndef SR_STORAGE_STATE_SUBJECT_ERASURE_STATE_H
#define SR_STORAGE_STATE_SUBJECT_ERASURE_STATE_H

#include "proto/backup.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "storage/mvcc/system_record.h"
#include "storage/state/core/change.h"
#include "storage/state/subject/erasure.h"

/* The most IDs of earlier clusters that the state lists, so that the erasure status can name the
 * clusters that had its keys. Commands copy the list into an array of this size. In a full list,
 * the last ID is replaced, so the limit never prevents a restore. */
#define SR_PREVIOUS_CLUSTERS_MAX 16

/* One thread's copy of the patterns, so that a put can match its key without a lock. Each pattern
 * has the first key epoch in which it applies. Zero-initialize it. `epoch` shows whether the copy
 * is outdated. A command carries `key_epoch`, from which apply determines the patterns that its
 * proposer knew. */
struct sr_subject_patterns {
    uint64_t epoch; /* of the erasure state */
    uint32_t key_epoch;
    size_t count;
    struct {
        char text[SR_SUBJECT_PATTERN_BYTES_MAX + 1];
        uint32_t key_epoch;
    } list[SR_SUBJECT_PATTERNS_MAX];
};

/* Updates @patterns from @system_record, which is NULL until subjects are configured. An unchanged
 * epoch copies nothing, so this is cheap enough for each command. */
void sr_subject_patterns_update(struct sr_subject_patterns *patterns,
                                const struct sr_system_record *system_record);
/* Returns the size of the prefix of @key that is its subject, by the patterns that held in
 * @key_epoch, or 0 if it has none. A prefix beyond SR_KEY_BYTES_MAX is no subject, since no stored
 * key can have it. A command has not encrypted its values for a pattern that was added after its
 * epoch. UINT32_MAX selects all patterns. */
size_t sr_subject_patterns_match(const struct sr_subject_patterns *patterns, struct sr_bytes key,
                                 uint32_t key_epoch);

/* Returns the pattern of @state that matches @key, or NULL. Patterns never overlap, or one key
 * could belong to two subjects. An erasure needs the pattern itself, which shows whether the
 * subject can have values from before it was added. */
const Strongroom__SubjectPattern *sr_erasure_pattern_of(const Strongroom__ErasureState *state,
                                                        struct sr_bytes key);

/* A callback of struct sr_system_record_type: unpacks @system_record, and attaches the table's
 * current hidden subjects, so the table must be updated first. A subject is hidden while its
 * erasure is requested. Attaching them gives readers the set that belongs to this version of the
 * record. SR_CORRUPT: the record is malformed, for example because a list would overflow the array
 * into which commands copy it. */
int sr_erasure_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                           struct sr_err *err);
/* Another callback: updates the metrics when @system_record becomes visible. */
void sr_erasure_state_published(struct sr_store *store,
                                const struct sr_system_record *system_record);
/* As sr_erasure_holders, for this membership and catalog. Apply passes its current ones, because
 * the published versions can differ between members. */
void sr_erasure_holders_of(const Strongroom__Membership *members,
                           const Strongroom__BackupCatalog *catalog,
                           const Strongroom__ErasureState *state, struct sr_key_holders *ret);

#endif
