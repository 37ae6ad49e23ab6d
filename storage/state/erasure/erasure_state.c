/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates and reads the erasure state.
 */
#include "storage/state/erasure/erasure_state.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/backup.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "proto/message.h"
#include "proto/subject.h"
#include "storage/encryption/archive_key.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/kv/range.h"

enum { PENDING, PROBLEMS }; /* cached fields */

static bool is_valid(const Strongroom__ErasureState *state)
{
    for (size_t i = 0; i < state->n_patterns; i++) {
        if (!sr_subject_pattern_is_valid(state->patterns[i]->text)) {
            return false;
        }
    }
    return state->clock_id > 0 && state->epoch > 0 && state->epoch < INT64_MAX &&
           state->key_epoch > 0 && state->completed <= state->erasures &&
           state->n_patterns <= SR_SUBJECT_PATTERNS_MAX &&
           state->n_pending <= SR_ERASURES_LISTED_MAX &&
           state->n_members + state->n_targets <= SR_KEY_HOLDERS_MAX &&
           state->n_copies <= SR_KEY_COPIES_MAX &&
           state->n_previous_clusters <= SR_PREVIOUS_CLUSTERS_MAX;
}

int sr_erasure_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                           struct sr_err *err)
{
    struct sr_arena arena;
    sr_arena_init(&arena, (size_t)SR_UNPACK_BYTES_MAX);
    const Strongroom__ErasureState *state =
        (const Strongroom__ErasureState *)sr_message_unpack_known(
            &strongroom__erasure_state__descriptor, &arena, system_record->packed,
            system_record->size, NULL);
    system_record->epoch = state != NULL && is_valid(state) ? state->epoch : 0;
    if (system_record->epoch > 0) {
        sr_check(sr_system_record_unpack(system_record, state->base.descriptor) != NULL);
        system_record->hidden = sr_hidden_set_ref(sr_subjects_hidden(store->subjects));
        system_record->cached[PENDING] = (unsigned)(state->erasures - state->completed);
        for (size_t i = 0; i < state->n_targets; i++) {
            system_record->cached[PROBLEMS] += state->targets[i]->error[0] != 0;
        }
    }
    sr_arena_close(&arena);
    return system_record->epoch > 0 ? SR_OK
                                    : sr_err_set(err, SR_CORRUPT, "erasure state: malformed");
}

void sr_erasure_state_published(struct sr_store *store,
                                const struct sr_system_record *system_record)
{
    sr_gauge_set(&store->metrics.hidden_subjects,
                 (int64_t)sr_hidden_set_summary(system_record->hidden).count);
    sr_gauge_set(&store->metrics.erasures_pending, system_record->cached[PENDING]);
    sr_gauge_set(&store->metrics.erasure_problems, system_record->cached[PROBLEMS]);
}

const Strongroom__ErasureState *sr_store_erasure_at(struct sr_store *store,
                                                    struct sr_subjects_point *ret_point,
                                                    uint64_t *ret_index)
{
    pthread_mutex_lock(&store->mutex);
    const Strongroom__ErasureState *state =
        sr_system_record_message_locked(store, SR_SYSTEM_ERASURE);
    *ret_point = store->published.subjects;
    *ret_index = store->published.applied_index;
    pthread_mutex_unlock(&store->mutex);
    return state;
}

const Strongroom__ErasureState *sr_store_erasure_with(struct sr_store *store,
                                                      struct sr_hidden_set **ret_hidden)
{
    pthread_mutex_lock(&store->mutex);
    const Strongroom__ErasureState *state =
        sr_system_record_message_locked(store, SR_SYSTEM_ERASURE);
    *ret_hidden = sr_hidden_set_ref(sr_hidden_of(store->published_records[SR_SYSTEM_ERASURE]));
    pthread_mutex_unlock(&store->mutex);
    return state;
}

const Strongroom__ErasureState *sr_store_erasure(struct sr_store *store)
{
    return sr_system_record_message(store, SR_SYSTEM_ERASURE);
}

bool sr_erasure_is_inherited(const struct sr_store *store, const Strongroom__ErasureState *state)
{
    return state->epoch > 0 && state->cluster_id != store->options.cluster_id;
}

bool sr_erasure_is_pending(const Strongroom__ErasureState *state, uint32_t key_epoch)
{
    return key_epoch > state->key_epoch ||
           (state->n_pending > 0 && key_epoch >= state->pending[0]->key_epoch) ||
           (state->unlisted_epoch != 0 && key_epoch >= state->unlisted_epoch);
}

bool sr_erasure_is_compacted(const struct sr_store *store, int64_t revision)
{
    return atomic_load(&store->compacted_to) >= revision;
}

/* ---- Patterns ---- */

bool sr_erasure_has_pattern(const Strongroom__ErasureState *state, const char *text)
{
    for (size_t i = 0; i < state->n_patterns; i++) {
        if (strcmp(state->patterns[i]->text, text) == 0) {
            return true;
        }
    }
    return false;
}

const Strongroom__SubjectPattern *sr_erasure_pattern_of(const Strongroom__ErasureState *state,
                                                        struct sr_bytes key)
{
    for (size_t i = 0; i < state->n_patterns; i++) {
        if (sr_subject_size(state->patterns[i]->text, key) > 0) {
            return state->patterns[i];
        }
    }
    return NULL;
}

void sr_subject_patterns_update(struct sr_subject_patterns *patterns,
                                const struct sr_system_record *system_record)
{
    if (system_record == NULL || system_record->epoch == patterns->epoch) {
        return;
    }
    const Strongroom__ErasureState *state = system_record->message;
    patterns->epoch = state->epoch;
    patterns->key_epoch = state->key_epoch;
    patterns->count = state->n_patterns;
    for (size_t i = 0; i < state->n_patterns; i++) {
        (void)snprintf(patterns->list[i].text, sizeof(patterns->list[i].text), "%s",
                       state->patterns[i]->text);
        patterns->list[i].key_epoch = state->patterns[i]->key_epoch;
    }
}

size_t sr_subject_patterns_match(const struct sr_subject_patterns *patterns, struct sr_bytes key,
                                 uint32_t key_epoch)
{
    for (size_t i = 0; i < patterns->count; i++) {
        size_t size = sr_subject_size(patterns->list[i].text, key);
        if (size > 0 && size <= SR_KEY_BYTES_MAX && patterns->list[i].key_epoch <= key_epoch) {
            return size;
        }
    }
    return 0;
}

/* ---- Key holders ---- */

const Strongroom__ErasureMember *sr_erasure_member(const Strongroom__ErasureState *state,
                                                   uint64_t id)
{
    static const Strongroom__ErasureMember none = STRONGROOM__ERASURE_MEMBER__INIT;
    for (size_t i = 0; i < state->n_members; i++) {
        if (state->members[i]->id == id) {
            return state->members[i];
        }
    }
    return &none;
}

const Strongroom__ErasureTarget *sr_erasure_target(const Strongroom__ErasureState *state,
                                                   const char *name)
{
    static const Strongroom__ErasureTarget none = STRONGROOM__ERASURE_TARGET__INIT;
    for (size_t i = 0; i < state->n_targets; i++) {
        if (strcmp(state->targets[i]->name, name) == 0) {
            return state->targets[i];
        }
    }
    return &none;
}

Strongroom__KeyCopy *sr_erasure_copy(const Strongroom__ErasureState *state, uint64_t id)
{
    for (size_t i = 0; i < state->n_copies; i++) {
        if (state->copies[i]->id == id) {
            return state->copies[i];
        }
    }
    return NULL;
}

bool sr_key_holders_have_target(const struct sr_key_holders *holders, const char *name)
{
    for (size_t i = 0; i < holders->count; i++) {
        if (holders->list[i].member == 0 && strcmp(holders->list[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

static void add_holder(struct sr_key_holders *holders, const char *name, uint64_t member,
                       uint64_t destroyed, uint64_t confirmed)
{
    holders->completed = confirmed < holders->completed ? confirmed : holders->completed;
    if (holders->count < SR_KEY_HOLDERS_MAX) {
        struct sr_key_holder *holder = &holders->list[holders->count++];
        *holder = (struct sr_key_holder){.member = member, .destroyed = destroyed};
        (void)snprintf(holder->name, sizeof(holder->name), "%s", name);
    }
}

void sr_erasure_holders_of(const Strongroom__Membership *members,
                           const Strongroom__BackupCatalog *catalog,
                           const Strongroom__ErasureState *state, struct sr_key_holders *ret)
{
    ret->count = 0;
    ret->completed = members->n_members > 0 ? state->erasures : 0;
    for (size_t i = 0; i < members->n_members; i++) {
        const Strongroom__MemberInfo *member = members->members[i];
        uint64_t destroyed = sr_erasure_member(state, member->id)->destroyed;
        add_holder(ret, member->name, member->id, destroyed, destroyed);
    }
    ret->on_members = ret->completed;
    for (size_t i = 0; i < catalog->n_chain; i++) {
        const Strongroom__BackupChain *chain = catalog->chain[i];
        const Strongroom__ErasureTarget *target = sr_erasure_target(state, chain->target);
        if (chain->kind == SR_ARCHIVE_FULL) {
            add_holder(ret, chain->target, 0, target->destroyed, target->confirmed);
        }
    }
    ret->on_current = ret->completed;
    for (size_t i = 0; i < state->n_copies; i++) {
        uint64_t destroyed = state->copies[i]->destroyed;
        ret->completed = destroyed < ret->completed ? destroyed : ret->completed;
        if (destroyed < ret->on_current &&
            sr_key_holders_have_target(ret, state->copies[i]->target)) {
            ret->on_current = destroyed;
        }
    }
}

void sr_erasure_holders(struct sr_store *store, const Strongroom__ErasureState *state,
                        struct sr_key_holders *ret)
{
    SR_SHARED const Strongroom__Membership *members =
        sr_system_record_message(store, SR_SYSTEM_MEMBERSHIP);
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_message(store, SR_SYSTEM_CATALOG);
    sr_erasure_holders_of(members, catalog, state, ret);
}
