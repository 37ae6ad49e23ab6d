/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives, validates, and compares generations (decision 0200).
 *
 * A store is a first cluster and all clusters that have replaced it in a takeover: a restore from
 * backups, a recovery from disks, or a promotion of standbys. A replaced cluster may return, so all
 * nodes must agree on which cluster is current, without communicating. A generation gives that
 * order. It consists of a number, a start time, and a cluster ID, which are compared in that order.
 * A cluster stops for good when it finds a higher generation of its store that is validly signed.
 *
 * A lineage is the record of the takeovers that led to a cluster: the last restore or recovery, and
 * the promotions since then.
 */
#include "proto/generation.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/limits.h"

#define ED25519_KEY_BYTES       32
#define ED25519_SIGNATURE_BYTES 64

Strongroom__Generation sr_generation_first(uint64_t cluster_id)
{
    Strongroom__Generation generation = STRONGROOM__GENERATION__INIT;
    /* A store has the ID of its first cluster. The start time stays 0, so that this generation
     * follows from the cluster ID alone, and need not be stored. */
    generation.store_id = cluster_id;
    generation.number = 1;
    generation.cluster_id = cluster_id;
    return generation;
}

/* A promotion adds only 1, so the next multiple of the step is also above a later promotion of the
 * old standbys. The restored cluster may have a new CA, and be unable to verify that promotion. If
 * the promotion were higher, both clusters would serve (decision 0212). */
uint64_t sr_generation_restored_number(uint64_t highest)
{
    return (highest / SR_GENERATION_RESTORE_STEP + 1) * SR_GENERATION_RESTORE_STEP;
}

Strongroom__Generation sr_generation_of_promotion(const Strongroom__Promotion *promotion)
{
    Strongroom__Generation generation = sr_generation_first(promotion->cluster_id);
    /* A rehearsal, which is only an exercise, starts another store. Otherwise it, or a cluster
     * promoted from it, would supersede production. */
    if (!promotion->rehearsal) {
        generation.store_id = promotion->store_id;
        generation.number = promotion->generation_number;
        generation.start_ms = promotion->started_ms;
    }
    return generation;
}

Strongroom__Generation sr_generation_of_lineage(const Strongroom__Lineage *lineage)
{
    /* A restore inherits no promotions, so any that the lineage has are later than it. */
    if (lineage != NULL && lineage->n_promotions > 0) {
        return sr_generation_of_promotion(lineage->promotions[lineage->n_promotions - 1]);
    }
    if (lineage != NULL && lineage->restored != NULL) {
        return *lineage->restored->generation;
    }
    return (Strongroom__Generation)STRONGROOM__GENERATION__INIT;
}

Strongroom__Generation sr_generation_of(const Strongroom__Membership *membership,
                                        const Strongroom__Lineage *lineage, uint64_t cluster_id)
{
    /* The lineage comes first, because a node that has just followed a promotion has it in its data
     * directory before the membership shows it. A node's own lineage lists only promotions, so a
     * restore is looked up in the membership. */
    if (lineage != NULL && lineage->n_promotions > 0) {
        return sr_generation_of_lineage(lineage);
    }
    return membership->restored != NULL ? *membership->restored->generation
                                        : sr_generation_first(cluster_id);
}

/* Generations arrive from targets and from other clusters. Callers use 0 for "none", in both IDs
 * and in the number. An operator's signature covers only the four known fields, so it would not
 * protect an unknown one. The limit keeps the next number from overflowing. */
bool sr_generation_is_valid(const Strongroom__Generation *generation)
{
    return generation != NULL && generation->base.n_unknown_fields == 0 &&
           generation->store_id != 0 && generation->cluster_id != 0 && generation->number > 0 &&
           generation->number < SR_GENERATION_NUMBER_MAX;
}

bool sr_signed_generation_is_valid(const Strongroom__SignedGeneration *restored)
{
    /* A cluster that was never restored or recovered has no signed generation. */
    if (restored == NULL) {
        return true;
    }
    /* The code that verifies the signatures reads keys and values of exactly these sizes. */
    for (size_t i = 0; i < restored->n_signatures; i++) {
        const Strongroom__KeySignature *signature = restored->signatures[i];
        if (signature->base.n_unknown_fields > 0 ||
            signature->public_key.len != ED25519_KEY_BYTES ||
            signature->value.len != ED25519_SIGNATURE_BYTES) {
            return false;
        }
    }
    return restored->base.n_unknown_fields == 0 && sr_generation_is_valid(restored->generation) &&
           restored->signing_key.len == ED25519_KEY_BYTES &&
           restored->n_signatures <= SR_TAKEOVER_SIGNATURES_MAX;
}

bool sr_generation_equals(const Strongroom__Generation *a, const Strongroom__Generation *b)
{
    return a->store_id == b->store_id && a->number == b->number && a->start_ms == b->start_ms &&
           a->cluster_id == b->cluster_id;
}

bool sr_generation_is_higher(const Strongroom__Generation *a, const Strongroom__Generation *b)
{
    /* Unrelated stores can share a target, and must never stop each other. */
    if (a->store_id != b->store_id) {
        return false;
    }
    if (a->number != b->number) {
        return a->number > b->number;
    }
    /* Two takeovers that did not see each other can have the same number. The later one then wins.
     * The cluster ID breaks a tie, because otherwise neither cluster would stop. */
    return a->start_ms != b->start_ms ? a->start_ms > b->start_ms : a->cluster_id > b->cluster_id;
}

const char *sr_generation_text(const Strongroom__Generation *generation,
                               char out[SR_GENERATION_TEXT_BYTES])
{
    (void)snprintf(out, SR_GENERATION_TEXT_BYTES, "cluster %016" PRIx64 " (generation %" PRIu64 ")",
                   generation->cluster_id, generation->number);
    return out;
}
