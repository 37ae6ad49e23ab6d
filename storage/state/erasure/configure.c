/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds subject patterns, which define the key prefixes that are subjects. Patterns can only be
 * added, because the stored values depend on them.
 *
 * The same command gives a cluster its own erasure state: the first pattern creates it, and after a
 * takeover, the predecessor's is adopted. Each of these changes starts a key epoch.
 */
#include "storage/state/erasure/configure.h"

#include "proto/cluster.pb-c.h"
#include "proto/level.h"
#include "proto/rejection.h"
#include "proto/subject.h"
#include "storage/erasure/certificate.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/state/core/context.h"
#include "storage/state/erasure/former_clusters.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/erasure/key_copies.h"
#include "storage/state/erasure/legacy.h"
#include "storage/state/erasure/register.h"

static bool add_pattern(struct sr_erasure_builder *builder, char *text)
{
    Strongroom__ErasureState *state = &builder->state;
    if (!sr_subject_pattern_is_valid(text) || state->n_patterns == SR_SUBJECT_PATTERNS_MAX) {
        return false;
    }
    /* With overlapping patterns, one key could belong to two subjects. */
    for (size_t i = 0; i < state->n_patterns; i++) {
        if (sr_subject_patterns_overlap(state->patterns[i]->text, text)) {
            return false;
        }
    }
    Strongroom__SubjectPattern *pattern = &builder->added[state->n_patterns];
    strongroom__subject_pattern__init(pattern);
    pattern->text = text;
    /* The pattern applies from the epoch that configure is about to start. Commands that were
     * prepared earlier have unencrypted values for it. */
    pattern->key_epoch = state->key_epoch + 1;
    pattern->revision = builder->store->apply.revision;
    builder->patterns[state->n_patterns++] = pattern;
    return true;
}

/* Adds the other clusters that the takeover has superseded, because they have subject keys too.
 * Adding a former holder cannot fail, because a full list merges its oldest entries. The ignored
 * result is only the new entry. */
static void add_abandoned_clusters(struct sr_erasure_builder *builder)
{
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(builder->store, SR_SYSTEM_MEMBERSHIP);
    bool remembers_wipes = sr_apply_feature_level(builder->store) >= SR_LEVEL_FINAL_ERASURES;
    for (size_t i = 0; i < membership->n_abandoned_clusters; i++) {
        uint64_t id = membership->abandoned_clusters[i];
        /* The list has the parent too, whose wipe a successor's state may have recorded. */
        if (remembers_wipes ? sr_former_cluster_is_unlisted(&builder->state, id)
                            : sr_erasure_copy(&builder->state, id) == NULL) {
            (void)sr_key_copies_add(&builder->state, STRONGROOM__KEY_COPY__KIND__CLUSTER, id);
        }
    }
}

/* Resets a state that comes from the cluster from which this one was created. */
static void inherit(struct sr_erasure_builder *builder)
{
    Strongroom__ErasureState *state = &builder->state;
    /* In a full list, the new ID replaces the last. The list lets the status warn that the backups
     * of those clusters may still exist. */
    state->n_previous_clusters += state->n_previous_clusters < SR_PREVIOUS_CLUSTERS_MAX;
    builder->previous[state->n_previous_clusters - 1] = state->cluster_id;
    /* That cluster may have added members and targets after it stored this state. A promotion may
     * have listed it already, and a recorded wipe removes only one entry. */
    if (sr_apply_feature_level(builder->store) < SR_LEVEL_FINAL_ERASURES ||
        sr_erasure_copy(state, state->cluster_id) == NULL) {
        (void)sr_key_copies_add(state, STRONGROOM__KEY_COPY__KIND__CLUSTER, state->cluster_id);
    }
    add_abandoned_clusters(builder);
    /* The old cluster's backups may have any subject up to here, so sweeps keep those rows while
     * such backups may exist. */
    state->inherited_revision = builder->store->apply.revision;
    /* This index, like that of `legacy` below, refers to the old log, which this cluster does not
     * have. */
    state->key_index = 0;
    state->repeated = 0;
    /* This index was of the old log too. The erasures now wait until the backups have the current
     * entry. That creates no revision, so it is noted as a change that needs a prompt backup. */
    state->erasure_index = builder->store->apply.applied_index + 1;
    sr_control_note_change(builder->store);
    /* The targets' progress was reported by the old cluster, and must be reported again. */
    state->n_targets = 0;
    state->last_compacted = 0; /* its revision may be of another history; a restore compacts */
    /* A backup from before a pattern has legacy values up to its own last revision. */
    for (size_t i = 0; i < state->n_patterns; i++) {
        if (state->patterns[i]->revision > builder->store->apply.revision) {
            state->patterns[i]->revision = builder->store->apply.revision;
        }
    }
    if (state->legacy != NULL) {
        state->legacy->index = 0;
    }
    /* This cluster may lack the old one's last cancellations, so administrators get the full time
     * again. */
    sr_grace_periods_restart(state);
}

/* Members that left before the first pattern have no subject keys, but may have legacy values. */
static void add_earlier_members(struct sr_erasure_builder *builder)
{
    /* At revision 1, no record has ever been written. */
    if (builder->store->apply.revision <= 1) {
        return;
    }
    SR_SHARED const Strongroom__Membership *membership =
        sr_system_record_current(builder->store, SR_SYSTEM_MEMBERSHIP);
    for (size_t i = 0; i < membership->n_removed; i++) {
        (void)sr_key_copies_add(&builder->state, STRONGROOM__KEY_COPY__KIND__MEMBER,
                                membership->removed[i]);
    }
}

/* Adds the patterns of @command. It also creates the first state, or adopts an inherited one. */
static enum sr_api_error configure(struct sr_erasure_builder *builder,
                                   const Strongroom__ErasureConfigure *command)
{
    Strongroom__ErasureState *state = &builder->state;
    struct sr_store *store = builder->store;
    size_t before = state->n_patterns;
    if (!sr_erasure_may_advance(builder, command->random) || before + command->n_patterns == 0) {
        return SR_API_ERASURE_INVALID;
    }
    for (size_t i = 0; i < command->n_patterns; i++) {
        if (!sr_erasure_has_pattern(state, command->patterns[i]) &&
            !add_pattern(builder, command->patterns[i])) {
            return SR_API_SUBJECT_PATTERN;
        }
    }
    if (state->epoch == 0) {
        add_earlier_members(builder);
        sr_former_clusters_add_earlier(builder);
        /* The subject keys at a target are stored under this ID. Restored clusters keep it, and so
         * find those of their predecessors. */
        state->lineage = command->lineage;
        /* In a hidden subject, clock 0 means that its grace period has not started. */
        state->clock_id = 1;
        /* The first epoch key follows from this command alone, so the log reveals it up to here. */
        state->key_index = store->apply.applied_index + 1;
    } else if (sr_erasure_is_inherited(store, state)) {
        inherit(builder);
    } else if (state->n_patterns == before) {
        return SR_API_NONE; /* another member already configured it */
    }
    state->cluster_id = store->options.cluster_id;
    sr_subjects_advance(store->subjects, command->random.data);
    sr_erasure_enter_epoch(state, command->random);
    return SR_API_NONE;
}

/* Sets `is_late` of the patterns from @first on, which records that they may have legacy values. */
static int classify_patterns(struct sr_erasure_builder *builder, const struct sr_change *change,
                             size_t first, struct sr_err *err)
{
    for (size_t i = first; i < builder->state.n_patterns; i++) {
        bool is_late = false;
        SR_TRY(sr_legacy_pattern_is_late(change, builder->patterns[i]->text, &is_late, err));
        builder->patterns[i]->is_late = is_late;
        if (is_late) { /* the log has legacy values, even after the history is compacted */
            builder->state.key_index = builder->store->apply.applied_index + 1;
        }
    }
    return SR_OK;
}

/* Sets @ret to a reference to the record in the certificate of the subject @id, or to NULL. */
static int find_certified(struct sr_store *store, const uint8_t id[SR_SUBJECT_ID_BYTES],
                          const Strongroom__ErasureRecord **ret, struct sr_err *err)
{
    SR_SHARED Strongroom__ErasureCertificate *certificate = NULL;
    SR_TRY(sr_register_certificate(store->writer, id, &certificate, err));
    *ret = certificate != NULL ? sr_erasure_certificate_record(certificate) : NULL;
    return SR_OK;
}

/* The erasures up to `number` became complete at `time_ms`. */
struct completion {
    uint64_t number;
    uint64_t time_ms;
};

/* Raises @ret to the last listed erasure that has a certificate. */
static int certified_in_list(struct sr_erasure_builder *builder, struct completion *ret,
                             struct sr_err *err)
{
    struct sr_store *store = builder->store;
    for (size_t i = 0; i < builder->state.n_pending; i++) {
        const Strongroom__ErasureEntry *entry = builder->state.pending[i];
        SR_SHARED const Strongroom__ErasureRecord *record = NULL;
        struct sr_subject subject =
            sr_subject_named(sr_view_cipher(store->writer), sr_bytes_from(entry->subject));
        SR_TRY(find_certified(store, subject.id, &record, err));
        /* Another time shows that a takeover has found the key again, and has repeated the erasure.
         */
        if (record != NULL && record->erased_ms == entry->time_ms) {
            *ret = (struct completion){entry->number, record->end->time_ms};
        }
    }
    return SR_OK;
}

/* Likewise for the erasures that the list omits. The subject table does not have their numbers. But
 * they become complete in order, so those without a certificate are the last ones. This scans the
 * table in memory, once in a takeover, and only if more were incomplete than the list holds. */
static int certified_beyond_list(struct sr_erasure_builder *builder, struct completion *ret,
                                 struct sr_err *err)
{
    const Strongroom__ErasureState *state = &builder->state;
    struct sr_subjects *table = builder->store->subjects;
    uint32_t rows = state->unlisted_epoch != 0 ? sr_subjects_rows(table) : 0;
    uint64_t incomplete =
        state->repeated; /* their certificates do not cover this cluster's disks */
    uint64_t time_ms = 0;
    for (uint32_t row = 0; row < rows; row++) {
        if (sr_subjects_row_info(table, row).erased < state->unlisted_epoch) {
            continue;
        }
        SR_SHARED const Strongroom__ErasureRecord *record = NULL;
        uint8_t id[SR_SUBJECT_ID_BYTES];
        sr_subjects_row_id(table, row, id);
        SR_TRY(find_certified(builder->store, id, &record, err));
        if (record == NULL || record->cluster_id != state->cluster_id) {
            incomplete++;
        } else if (record->end->time_ms > time_ms) {
            time_ms = record->end->time_ms;
        }
    }
    if (time_ms != 0 && state->erasures > ret->number + incomplete) {
        *ret = (struct completion){state->erasures - incomplete, time_ms};
    }
    return SR_OK;
}

/* A restore gets the erasure state with the subject keys, which are stored before an erasure can be
 * complete. This completes the erasures that have certificates, or they would wait for the wipe of
 * machines that had destroyed the key long ago. */
static int catch_up_with_certificates(struct sr_erasure_builder *builder, struct sr_err *err)
{
    Strongroom__ErasureState *state = &builder->state;
    struct completion certified = {.number = state->completed};
    SR_TRY(certified_in_list(builder, &certified, err));
    SR_TRY(certified_beyond_list(builder, &certified, err));
    if (certified.number == state->completed) {
        return SR_OK;
    }
    sr_erasure_mark_complete(state, certified.number, certified.time_ms);
    for (size_t i = 0; i < state->n_copies; i++) {
        uint64_t *destroyed = &state->copies[i]->destroyed;
        *destroyed = *destroyed > state->completed ? *destroyed : state->completed;
    }
    return SR_OK;
}

/* Adds the erasures of an inherited state, and those that a takeover has @merged, to the known
 * ones. */
static void note_known_erasures(struct sr_erasure_builder *builder, struct sr_bytes merged)
{
    Strongroom__ErasureState *state = &builder->state;
    struct sr_known_erasures *known = &builder->known;
    *known = (struct sr_known_erasures){0};
    sr_known_erasures_add_list(known, sr_bytes_from(state->known_erasures));
    if (sr_erasure_is_inherited(builder->store, state)) {
        sr_known_erasures_add(known, state->cluster_id, state->erasure_index);
    }
    sr_known_erasures_add_list(known, merged);
    state->known_erasures = (ProtobufCBinaryData){known->size, known->bytes};
}

int sr_erasure_configure(struct sr_erasure_builder *builder, const struct sr_change *change,
                         const Strongroom__ErasureConfigure *command, struct sr_err *err)
{
    size_t first_added = builder->state.n_patterns;
    if (sr_erasure_is_inherited(builder->store, &builder->state)) {
        SR_TRY(catch_up_with_certificates(builder, err));
    }
    if (sr_apply_feature_level(builder->store) >= SR_LEVEL_FINAL_ERASURES) {
        note_known_erasures(builder, sr_bytes_from(command->known_erasures));
    }
    SR_TRY(sr_reject(err, configure(builder, command)));
    return classify_patterns(builder, change, first_added, err);
}
