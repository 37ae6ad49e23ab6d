/* SPDX-License-Identifier: Apache-2.0
 *
 * A later restore finds these backups only by the links from the last ones (plan_continued.c). So
 * they get no entry if those links may be broken: after skipped backups, or across a renaming of
 * the target, which starts new chains.
 */
#include "storage/backup/restore/restored_steps.h"

#include <string.h>

#include "proto/message.h"

static ProtobufCBinaryData digest_of(const struct sr_manifest *manifest)
{
    return sr_binary_from((struct sr_bytes){manifest->sha256, SR_MANIFEST_HASH_BYTES});
}

/* Describes @manifest in @digest, and makes @entry end with it. */
static void end_with(Strongroom__PredecessorBackups *entry, const struct sr_manifest *manifest,
                     Strongroom__ManifestDigest *digest)
{
    const Strongroom__Manifest *body = manifest->body;
    digest->kind = body->kind;
    digest->sequence = body->sequence;
    digest->revision = body->until_revision;
    digest->sha256 = digest_of(manifest);
    entry->revision = body->until_revision;
    entry->index = body->index;
    entry->audit_until = body->audit_until;
    entry->finished_ms = body->finished_ms;
}

/* The sequence covers the later ones too. It serves to detect deletions after the plan was made,
 * and the steps have survived all earlier ones. */
static void link_consolidated(const struct sr_plan *plan, Strongroom__PredecessorBackups *entry)
{
    for (size_t i = plan->incremental_count; i-- > 0;) {
        const Strongroom__Manifest *body = plan->incrementals[i]->body;
        if (body->kind != SR_ARCHIVE_CONSOLIDATED) {
            continue;
        }
        if (body->index <= entry->index &&
            entry->n_consolidated_sha256 < SR_PREDECESSOR_CONSOLIDATED_MAX) {
            entry->consolidated_sha256[entry->n_consolidated_sha256++] =
                digest_of(plan->incrementals[i]);
        }
        if (body->sequence > entry->consolidated_sequence) {
            entry->consolidated_sequence = body->sequence;
        }
    }
}

void sr_predecessors_add_plan(struct sr_predecessors *predecessors, const struct sr_plan *plan,
                              uint64_t index)
{
    const struct sr_manifest *base = sr_plan_base(plan);
    const struct sr_manifest *last = base;
    if (plan->is_salvaged) {
        return;
    }
    /* As in sr_predecessors_add_catalog, a cluster without a full backup passes on its own entry.
     */
    if (plan->continuation != NULL) {
        sr_predecessors_add(predecessors)->entry = *plan->continuation->body->predecessor;
        return;
    }
    for (size_t i = 1; i < plan->step_count && plan->steps[i]->body->index <= index; i++) {
        last = plan->steps[i];
        if (strcmp(last->body->target, base->body->target) != 0) {
            return;
        }
    }
    struct sr_predecessor_slot *slot = sr_predecessors_add(predecessors);
    slot->entry.target = base->body->target;
    slot->entry.cluster_id = plan->cluster_id;
    end_with(&slot->entry, base, &slot->full);
    for (size_t i = 1; i < plan->full_count; i++) {
        if (plan->full[i] == base) {
            slot->entry.earlier_full_sha256 =
                (ProtobufCBinaryData){SR_MANIFEST_HASH_BYTES, plan->full[i - 1]->sha256};
        }
    }
    if (last != base) {
        slot->entry.incremental = &slot->incremental;
        end_with(&slot->entry, last, &slot->incremental);
    }
    link_consolidated(plan, &slot->entry);
}
