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
#include "proto/rejection.h"
#include "proto/subject.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/core/context.h"
#include "storage/state/erasure/grace_period.h"
#include "storage/state/erasure/key_copies.h"
#include "storage/state/erasure/legacy.h"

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
    for (size_t i = 0; i < membership->n_abandoned_clusters; i++) {
        uint64_t id = membership->abandoned_clusters[i];
        if (sr_erasure_copy(&builder->state, id) == NULL) {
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
    /* That cluster may have added members and targets after it stored this state. */
    (void)sr_key_copies_add(state, STRONGROOM__KEY_COPY__KIND__CLUSTER, state->cluster_id);
    add_abandoned_clusters(builder);
    /* The old cluster's backups may have any subject up to here, so sweeps keep those rows while
     * such backups may exist. */
    state->inherited_revision = builder->store->apply.revision;
    /* This index, like that of `legacy` below, refers to the old log, which this cluster does not
     * have. */
    state->key_index = 0;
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

int sr_erasure_configure(struct sr_erasure_builder *builder, const struct sr_change *change,
                         const Strongroom__ErasureConfigure *command, struct sr_err *err)
{
    size_t first_added = builder->state.n_patterns;
    SR_TRY(sr_reject(err, configure(builder, command)));
    return classify_patterns(builder, change, first_added, err);
}
