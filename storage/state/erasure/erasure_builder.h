/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares what the commands that change the erasure state share. Apply thread only.
 */
#ifndef SR_STORAGE_STATE_ERASURE_ERASURE_BUILDER_H
#define SR_STORAGE_STATE_ERASURE_ERASURE_BUILDER_H

#include "storage/state/erasure/erasure_state.h"

/* The next erasure state. It borrows from the current one and from the command. */
struct erasure_builder {
    struct sr_store *store;
    Strongroom__ErasureState state;
    struct sr_key_holders holders;
    Strongroom__SubjectPattern *patterns[SR_SUBJECT_PATTERNS_MAX];
    Strongroom__SubjectPattern added[SR_SUBJECT_PATTERNS_MAX];
    Strongroom__ErasureEntry *pending[SR_ERASURES_LISTED_MAX];
    Strongroom__ErasureEntry entry;
    Strongroom__ErasureMember *members[SR_KEY_HOLDERS_MAX];
    Strongroom__ErasureMember member_copies[SR_KEY_HOLDERS_MAX];
    Strongroom__ErasureTarget *targets[SR_KEY_HOLDERS_MAX];
    Strongroom__ErasureTarget target_copies[SR_KEY_HOLDERS_MAX];
    uint64_t previous[SR_PREVIOUS_CLUSTERS_MAX];
    Strongroom__HiddenSubject request; /* state.hidden is allocated with capacity for this one */
    Strongroom__LegacyErasure legacy;
};

/* Whether a new key epoch can begin with @random. */
static inline bool erasure_may_advance(const struct erasure_builder *builder,
                                       ProtobufCBinaryData random)
{
    return random.len == SR_KEY_BYTES && builder->state.key_epoch < UINT32_MAX &&
           builder->state.key_epoch == builder->store->apply.subjects.epoch;
}

/* erasure_request.c: execute @command, which is an erase, cancel, confirm, or destroy. Ends the
 * revision of @change. Fails only if the store fails. */
int erasure_request_apply(struct erasure_builder *builder, struct sr_change change,
                          const Strongroom__ErasureChange *command, uint64_t wall_ms,
                          struct sr_reply *reply, enum sr_api_error *ret_error, struct sr_err *err);

/* erasure_legacy.c: whether the cluster may have had a record below the new pattern @text. */
int erasure_pattern_is_late(const struct sr_change *change, const char *text, bool *ret,
                            struct sr_err *err);
/* Set `compacted` and `has_copies` of @entry, whose subject has the keys of @interval. */
int erasure_find_legacy(const struct sr_change *change, const Strongroom__ErasureState *state,
                        const struct sr_interval *interval, Strongroom__ErasureEntry *entry,
                        struct sr_err *err);

#endif
