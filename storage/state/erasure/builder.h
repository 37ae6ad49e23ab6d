/* SPDX-License-Identifier: Apache-2.0
 *
 * The next erasure state, while one command edits it. Other threads read the current state, and the
 * command may be rejected, so it edits a copy, which is either installed or discarded.
 *
 * In apply, or on a store without threads.
 */
#ifndef SR_STORAGE_STATE_ERASURE_BUILDER_H
#define SR_STORAGE_STATE_ERASURE_BUILDER_H

#include "proto/limits.h"
#include "proto/subject.h"
#include "storage/state/erasure/key_copies.h"
#include "storage/state/erasure/known_erasures.h"
#include "storage/state/subject/erasure_state.h"

/* The next erasure state. It borrows from the command, and from a copy of the current state, which
 * it edits. */
struct sr_erasure_builder {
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
    struct sr_key_copies copies;
    uint64_t previous[SR_PREVIOUS_CLUSTERS_MAX];
    uint64_t wiped_clusters[SR_WIPED_CLUSTERS_MAX];
    struct sr_known_erasures known;
    Strongroom__LegacyErasure legacy;
    bool repeats_erasure; /* of another cluster, where its grace period has passed */
    /* A takeover repeats a step that another cluster has decided. It has the rows of the register
     * too, so the step neither needs an approval nor records one. */
    bool is_takeover;
};

/* Returns a builder that borrows from @old and edits its messages, so @old must be a private copy.
 * Members that have left since @old was stored become former key holders here. The lists move into
 * arrays in which they can grow. They fit, because every stored state has been validated. The
 * caller frees the result with sr_free. */
struct sr_erasure_builder *sr_erasure_builder_of(struct sr_store *store,
                                                 const Strongroom__ErasureState *old);

/* Whether a new key epoch can begin with @random. Epochs are compared by their order, so the
 * counter must not wrap. The state and the subject table each count the epochs themselves, so they
 * must start from the same one. */
bool sr_erasure_may_advance(const struct sr_erasure_builder *builder, ProtobufCBinaryData random);

/* Follows the table into the key epoch that a command with @random has started. The tag
 * distinguishes two histories, such as two restores of one backup, that reach the same epoch with
 * different keys. */
void sr_erasure_enter_epoch(Strongroom__ErasureState *state, ProtobufCBinaryData random);

/* Marks the incomplete erasures up to @number as complete since @wall_ms. Their entries stay in
 * builder->pending, before the state's list. */
void sr_erasure_mark_complete(Strongroom__ErasureState *state, uint64_t number, uint64_t wall_ms);

/* Makes the builder's state the current one. Its `epoch` counts all versions of the state, unlike
 * key_epoch, which a report of progress does not advance. An invalid state fails the store instead
 * of rejecting the command, because the records and the table may have changed already. */
int sr_erasure_builder_install(struct sr_erasure_builder *builder, struct sr_statehash *hash,
                               struct sr_err *err);

#endif
