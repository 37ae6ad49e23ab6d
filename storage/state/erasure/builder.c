/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and installs the next erasure state. Opening brings its key holders up to date with the
 * members and the backup targets, so that no command can complete an erasure without a new holder.
 */
#include "storage/state/erasure/builder.h"

#include "base/alloc.h"
#include "proto/cluster.pb-c.h"
#include "proto/message.h"
#include "storage/state/backup/backups.h"
#include "storage/state/core/context.h"

/* Gives the builder an entry for each current key holder. A member needs one even before its first
 * report, because sr_erasure_builder_of recognizes a removed member by its entry in @old. */
static void list_holders(struct sr_erasure_builder *builder, const Strongroom__ErasureState *old)
{
    Strongroom__ErasureState *state = &builder->state;
    SR_SHARED const Strongroom__Membership *members =
        sr_system_record_current(builder->store, SR_SYSTEM_MEMBERSHIP);
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_current(builder->store, SR_SYSTEM_CATALOG);
    sr_erasure_holders_of(members, catalog, old, &builder->holders);
    state->members = builder->members;
    state->targets = builder->targets;
    state->n_members = state->n_targets = 0;
    for (size_t i = 0; i < builder->holders.count; i++) {
        struct sr_key_holder *holder = &builder->holders.list[i];
        if (holder->member != 0) {
            builder->member_copies[i] = *sr_erasure_member(old, holder->member);
            builder->member_copies[i].id = holder->member;
            builder->member_copies[i].name = holder->name;
            builder->members[state->n_members++] = &builder->member_copies[i];
        } else {
            builder->target_copies[i] = *sr_erasure_target(old, holder->name);
            builder->target_copies[i].name = holder->name;
            builder->targets[state->n_targets++] = &builder->target_copies[i];
        }
    }
}

struct sr_erasure_builder *sr_erasure_builder_of(struct sr_store *store,
                                                 const Strongroom__ErasureState *old)
{
    struct sr_erasure_builder *builder = sr_zalloc(sizeof(*builder));
    builder->store = store;
    builder->state = *old;
    for (size_t i = 0; i < old->n_patterns; i++) {
        builder->patterns[i] = old->patterns[i];
    }
    for (size_t i = 0; i < old->n_pending; i++) {
        builder->pending[i] = old->pending[i];
    }
    for (size_t i = 0; i < old->n_previous_clusters; i++) {
        builder->previous[i] = old->previous_clusters[i];
    }
    builder->state.patterns = builder->patterns;
    builder->state.pending = builder->pending;
    builder->state.previous_clusters = builder->previous;
    list_holders(builder, old);
    sr_key_copies_edit(&builder->state, &builder->copies);
    sr_key_copies_add_removed(&builder->state, old);
    return builder;
}

bool sr_erasure_may_advance(const struct sr_erasure_builder *builder, ProtobufCBinaryData random)
{
    return random.len == SR_KEY_BYTES && builder->state.key_epoch < UINT32_MAX &&
           builder->state.key_epoch == builder->store->apply.subjects.epoch;
}

void sr_erasure_enter_epoch(Strongroom__ErasureState *state, ProtobufCBinaryData random)
{
    uint8_t tag[SR_KEY_BYTES];
    sr_subject_derive(random.data, SR_DERIVE_TAG, sr_bytes_of(""), tag);
    state->epoch_tag = sr_get_u32(tag);
    state->key_epoch++;
}

void sr_erasure_mark_complete(Strongroom__ErasureState *state, uint64_t number, uint64_t wall_ms)
{
    uint64_t unlisted = number - state->completed;
    state->completed = number;
    state->completed_ms = wall_ms;
    while (state->n_pending > 0 && state->pending[0]->number <= number) {
        state->pending++;
        state->n_pending--;
        unlisted--;
    }
    /* Each erasure has started an epoch of its own, so the bound can advance by one for each
     * unlisted erasure that is now complete. It is cleared once the list has all incomplete
     * ones. */
    state->unlisted_epoch = state->erasures - number > state->n_pending
                                ? state->unlisted_epoch + (uint32_t)unlisted
                                : 0;
}

int sr_erasure_builder_install(struct sr_erasure_builder *builder, struct sr_statehash *hash,
                               struct sr_err *err)
{
    struct sr_store *store = builder->store;
    struct sr_buf packed = {0};
    builder->state.epoch++;
    builder->state.hidden_count = sr_hidden_set_summary(sr_subjects_hidden(store->subjects)).count;
    sr_message_append(&packed, &builder->state.base);
    struct sr_system_record *system_record = sr_system_record_new(sr_buf_bytes(&packed), NULL);
    sr_buf_close(&packed);
    int status = sr_erasure_state_check(store, system_record, err);
    if (status != SR_OK) {
        sr_system_record_unref(system_record);
        return status;
    }
    /* The subject table is stored separately, so the applied state must name the point of it that
     * matches this erasure state. */
    store->apply.subjects = sr_subjects_point(store->subjects);
    return sr_system_record_install(store, hash, SR_SYSTEM_ERASURE, system_record, err);
}
