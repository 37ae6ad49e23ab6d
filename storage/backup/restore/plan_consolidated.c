/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds consolidated backups to a plan (decision 0376). Each has the changes of many incremental
 * ones, which the cluster then deletes, or leaves to expire if they are locked. A week has 60,000
 * of those, so a plan neither lists nor reads the ones that are replaced.
 *
 * 1. Open the consolidated manifests after the full backup, and keep the trusted ones.
 * 2. Note which incremental backups each replaces. Only a manifest that was opened counts, so the
 *    plan falls back on those backups, if they still exist, when it skips a corrupt one.
 * 3. Once the other incremental manifests are open, merge both kinds into one list. Backups may
 *    overlap, so the choice of the steps need not distinguish them.
 */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "storage/backup/restore/plan_internal.h"

/* The incremental backups that one consolidated backup replaces. */
struct replaced {
    uint64_t after_sequence;
    uint64_t last_sequence;
    /* A renamed target numbers its backups again, so the revisions must match too. */
    int64_t since_revision;
    int64_t until_revision;
};

void sr_plan_note_replaced(struct sr_planner *planner, const struct sr_manifest *consolidated)
{
    const Strongroom__Manifest *body = consolidated->body;
    struct replaced replaced = {body->since_sequence, body->incremental_sequence,
                                body->since_revision, body->until_revision};
    sr_buf_append(&planner->replaced, &replaced, sizeof(replaced));
}

bool sr_plan_is_replaced(const struct sr_planner *planner, uint64_t sequence, int64_t revision)
{
    const struct replaced *list = (const void *)planner->replaced.data;
    for (size_t i = planner->replaced.size / sizeof(*list); i-- > 0;) {
        if (sequence > list[i].after_sequence && sequence <= list[i].last_sequence &&
            revision >= list[i].since_revision && revision <= list[i].until_revision) {
            return true;
        }
    }
    return false;
}

static bool add_consolidated(struct sr_planner *planner, struct sr_manifest *manifest)
{
    planner->opened_consolidated[planner->opened_consolidated_count++] = manifest;
    return true;
}

/* Those beyond the bound are read too. There are few, and their links make the others trusted. */
int sr_plan_open_consolidated(struct sr_planner *planner, const struct sr_manifest *base,
                              struct sr_err *err)
{
    size_t first = 0;
    while (first < planner->consolidated_count &&
           planner->consolidated[first].revision < base->body->until_revision) {
        first++;
    }
    size_t count = planner->consolidated_count - first;
    struct sr_manifest **list = sr_calloc(count + 1, sizeof(struct sr_manifest *));
    planner->opened_consolidated = list;
    SR_TRY(sr_plan_open_each(planner, planner->consolidated + first, count, add_consolidated, err));
    /* A successor of the signer must be known before the links are followed. */
    for (size_t i = 0; i < planner->opened_consolidated_count; i++) {
        if (sr_plan_signer(planner, list[i]) == SR_PLAN_SIGNER_UNKNOWN &&
            planner->options->public_key == NULL && planner->options->signed_by == NULL) {
            return sr_plan_reject_unknown_signer(planner, list[i], err);
        }
    }
    planner->opened_consolidated_count =
        sr_plan_filter_trusted(planner, list, planner->opened_consolidated_count);
    for (size_t i = 0; i < planner->opened_consolidated_count; i++) {
        sr_plan_note_replaced(planner, list[i]);
    }
    return SR_OK;
}

uint64_t sr_plan_skip_replaced(const struct sr_planner *planner, const struct sr_manifest *base,
                               uint64_t sequence)
{
    uint64_t reached = sequence;
    for (size_t i = 0; i < planner->opened_consolidated_count; i++) {
        const Strongroom__Manifest *body = planner->opened_consolidated[i]->body;
        /* The sequences of another name of the target cannot be compared. */
        if (strcmp(body->target, base->body->target) != 0) {
            return sequence;
        }
        if (body->since_sequence <= reached && body->incremental_sequence > reached) {
            reached = body->incremental_sequence;
        }
    }
    return reached;
}

static int by_end(const void *a, const void *b)
{
    const Strongroom__Manifest *left = (*(struct sr_manifest *const *)a)->body;
    const Strongroom__Manifest *right = (*(struct sr_manifest *const *)b)->body;
    if (left->until_revision != right->until_revision) {
        return left->until_revision < right->until_revision ? -1 : 1;
    }
    if (left->index != right->index) {
        return left->index < right->index ? -1 : 1;
    }
    return (left->sequence > right->sequence) - (left->sequence < right->sequence);
}

void sr_plan_merge_consolidated(struct sr_planner *planner)
{
    struct sr_plan *plan = planner->plan;
    if (planner->opened_consolidated_count == 0) {
        return;
    }
    for (size_t i = 0; i < planner->opened_consolidated_count; i++) {
        plan->incrementals[plan->incremental_count++] = planner->opened_consolidated[i];
    }
    planner->opened_consolidated_count = 0;
    qsort(plan->incrementals, plan->incremental_count, sizeof(struct sr_manifest *), by_end);
}

void sr_plan_consolidated_close(struct sr_planner *planner)
{
    for (size_t i = 0; i < planner->opened_consolidated_count; i++) {
        sr_manifest_free(planner->opened_consolidated[i]);
    }
    sr_free(planner->opened_consolidated);
    sr_buf_close(&planner->replaced);
}
