/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates and reads the erasure state, the replicated record of the subject patterns and of the
 * progress of erasures (decision 0062). A subject is a person whose records share a key prefix and
 * one encryption key, and an erasure destroys that key.
 *
 * Erasures are numbered, and each holder of the keys reports the number up to which it has
 * destroyed them. The cluster may claim only the minimum of those numbers as complete, because any
 * remaining copy of a key still decrypts the backups.
 */
#include "storage/state/subject/erasure_state.h"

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
#include "storage/state/range/range.h"

/* Commands copy the lists into arrays of these sizes, so a longer one from a disk or a snapshot
 * must not be loaded. The clock and the epochs start at 1, because 0 means "none yet". Counting
 * changes never takes the epoch to INT64_MAX, and below that an increment cannot wrap it to 0. More
 * completed erasures than erasures would make future ones count as complete. */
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
           state->n_wiped_clusters <= SR_WIPED_CLUSTERS_MAX &&
           state->n_previous_clusters <= SR_PREVIOUS_CLUSTERS_MAX;
}

int sr_erasure_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                           struct sr_err *err)
{
    struct sr_arena arena;
    sr_arena_init(&arena, (size_t)SR_UNPACK_BYTES_MAX);
    /* Unknown fields are rejected, because a node that ignored one could diverge from the
     * others. */
    const Strongroom__ErasureState *state =
        (const Strongroom__ErasureState *)sr_message_unpack_known(
            &strongroom__erasure_state__descriptor, &arena, system_record->packed,
            system_record->size, NULL);
    system_record->epoch = state != NULL && is_valid(state) ? state->epoch : 0;
    if (system_record->epoch > 0) {
        /* The first copy is freed with the arena. This one stays with the record, for its
         * readers. */
        sr_check(sr_system_record_unpack(system_record, state->base.descriptor) != NULL);
        /* The hidden subjects, whose erasure is requested, are stored in the subject table. This
         * reference gives readers the version of them that belongs to this record. */
        system_record->hidden = sr_hidden_set_ref(sr_subjects_hidden(store->subjects));
        system_record->cached.erasures_pending = (unsigned)(state->erasures - state->completed);
        system_record->cached.erasures_locked = (unsigned)sr_erasures_waiting_for_locks(state);
        for (size_t i = 0; i < state->n_targets; i++) {
            const Strongroom__ErasureTarget *target = state->targets[i];
            system_record->cached.erasure_problems +=
                target->error[0] != 0 && !target->waits_for_lock;
        }
    }
    sr_arena_close(&arena);
    return system_record->epoch > 0 ? SR_OK
                                    : sr_err_set(err, SR_CORRUPT, "erasure state: malformed");
}

/* The check only computes the numbers. They are reported here, so that the metrics show the version
 * that readers see. */
void sr_erasure_state_published(struct sr_store *store,
                                const struct sr_system_record *system_record)
{
    sr_gauge_set(&store->metrics.hidden_subjects,
                 (int64_t)sr_hidden_set_summary(system_record->hidden).count);
    sr_gauge_set(&store->metrics.erasures_pending, system_record->cached.erasures_pending);
    sr_gauge_set(&store->metrics.erasures_locked, system_record->cached.erasures_locked);
    sr_gauge_set(&store->metrics.erasure_problems, system_record->cached.erasure_problems);
}

const Strongroom__ErasureState *sr_store_erasure_at(struct sr_store *store,
                                                    struct sr_subjects_point *ret_point,
                                                    uint64_t *ret_index)
{
    /* Apply publishes under this mutex, so all three results are from the same log entry. */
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

/* A restore or a recovery copies the state of another cluster, whose holders are not this one's.
 * With epoch 0 there is no state yet, so its empty cluster ID means nothing. */
bool sr_erasure_is_inherited(const struct sr_store *store, const Strongroom__ErasureState *state)
{
    return state->epoch > 0 && state->cluster_id != store->options.cluster_id;
}

/* Each erasure starts a key epoch, and they complete in order. So one may be incomplete if it is
 * newer than @state, or not older than the first incomplete one. That one is at the start of
 * `pending` or, if that omits it, not before unlisted_epoch. The list omits erasures because its
 * length is limited. */
bool sr_erasure_is_pending(const Strongroom__ErasureState *state, uint32_t key_epoch)
{
    return key_epoch > state->key_epoch ||
           (state->n_pending > 0 && key_epoch >= state->pending[0]->key_epoch) ||
           (state->unlisted_epoch != 0 && key_epoch >= state->unlisted_epoch);
}

/* Values that are older than their pattern have no subject key to destroy. Their erasure waits
 * until a compaction has removed them from this node's database. */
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

/* Patterns never overlap, so the first match is the only one. Unlike sr_subject_patterns_match,
 * this returns the pattern itself, which shows an erasure whether the subject can have older
 * values. */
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

/* Each thread has its own copy of the patterns, so that a put can match its key without a lock. */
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

/* A pattern that was added after @key_epoch is ignored, because a command of that epoch has not
 * encrypted its values for it. UINT32_MAX selects all patterns. */
size_t sr_subject_patterns_match(const struct sr_subject_patterns *patterns, struct sr_bytes key,
                                 uint32_t key_epoch)
{
    for (size_t i = 0; i < patterns->count; i++) {
        size_t size = sr_subject_size(patterns->list[i].text, key);
        /* An erasure copies its subject into a buffer of the size of a key, and relies on this
         * limit. */
        if (size > 0 && size <= SR_KEY_BYTES_MAX && patterns->list[i].key_epoch <= key_epoch) {
            return size;
        }
    }
    return 0;
}

/* ---- Key holders ---- */

/* This and the next function return zeros for a holder that has not reported yet. It thus counts as
 * having destroyed nothing, and delays completion. */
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

/* Only @confirmed counts toward completion. For a target it can lag behind @destroyed, because a
 * member that still had the keys could have uploaded them again. The minimum is taken even if the
 * list is full, so an unlisted holder could not make an erasure complete too early. */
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
    /* ret->completed is a running minimum, which is saved after the members and after the targets.
     * Without a membership, the holders are unknown, so nothing counts as complete. */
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
        /* A target has a chain for each kind of backup, and must be listed only once. */
        if (chain->kind == SR_ARCHIVE_FULL) {
            add_holder(ret, chain->target, 0, target->destroyed, target->confirmed);
        }
    }
    ret->on_current = ret->completed;
    /* The copies are all other storage that has received keys. Each delays completion, but only the
     * location that a target uses now is a current holder. */
    for (size_t i = 0; i < state->n_copies; i++) {
        uint64_t destroyed = state->copies[i]->destroyed;
        ret->completed = destroyed < ret->completed ? destroyed : ret->completed;
        if (destroyed < ret->on_current &&
            sr_key_holders_have_target(ret, state->copies[i]->target)) {
            ret->on_current = destroyed;
        }
    }
}

/* The three records can be from different log entries. That cannot complete an erasure too early,
 * because apply computes the holders again from its own records before it accepts a completion. */
void sr_erasure_holders(struct sr_store *store, const Strongroom__ErasureState *state,
                        struct sr_key_holders *ret)
{
    SR_SHARED const Strongroom__Membership *members =
        sr_system_record_message(store, SR_SYSTEM_MEMBERSHIP);
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_message(store, SR_SYSTEM_CATALOG);
    sr_erasure_holders_of(members, catalog, state, ret);
}
