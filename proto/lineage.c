/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates, searches, and copies lineages.
 */
#include "proto/lineage.h"

#include "base/buf.h"
#include "base/check.h"
#include "proto/generation.h"
#include "proto/limits.h"
#include "proto/member.h"
#include "proto/message.h"

/* Keeps sums of terms, indexes, and revisions from overflowing. */
#define NUMBER_MAX (INT64_C(1) << 60)

static bool is_valid_signature(const Strongroom__Signature *signature)
{
    return signature == NULL ||
           (signature->base.n_unknown_fields == 0 &&
            strongroom__signature__get_packed_size(signature) <= SR_PROMOTION_SIGNATURE_BYTES_MAX);
}

bool sr_promotion_is_valid(const Strongroom__Promotion *promotion)
{
    return promotion->base.n_unknown_fields == 0 && promotion->from_cluster_id != 0 &&
           promotion->cluster_id != 0 && promotion->cluster_id != promotion->from_cluster_id &&
           sr_is_name(promotion->region) && promotion->last_term < promotion->term &&
           promotion->term < NUMBER_MAX && promotion->committed_index <= promotion->last_index &&
           promotion->last_index < NUMBER_MAX && promotion->committed_revision >= 0 &&
           promotion->committed_revision < NUMBER_MAX && promotion->revision >= 0 &&
           promotion->revision < NUMBER_MAX && promotion->n_voters > 0 &&
           promotion->n_voters <= SR_MEMBERS_MAX && promotion->n_others <= SR_MEMBERS_MAX &&
           strlen(promotion->decided_by) <= SR_ACTOR_BYTES_MAX &&
           strlen(promotion->approved_by) <= SR_ACTOR_BYTES_MAX &&
           promotion->generation_number < SR_GENERATION_NUMBER_MAX &&
           is_valid_signature(promotion->signature);
}

bool sr_lineage_is_valid(const Strongroom__Lineage *lineage)
{
    if (lineage == NULL) {
        return true;
    }
    if (lineage->base.n_unknown_fields > 0 || lineage->n_promotions > SR_PROMOTIONS_MAX ||
        !sr_signed_generation_is_valid(lineage->restored)) {
        return false;
    }
    for (size_t i = 0; i < lineage->n_promotions; i++) {
        const Strongroom__Promotion *promotion = lineage->promotions[i];
        const Strongroom__Promotion *before = i > 0 ? lineage->promotions[i - 1] : NULL;
        if (!sr_promotion_is_valid(promotion) ||
            (before != NULL && (before->cluster_id != promotion->from_cluster_id ||
                                before->term >= promotion->term))) {
            return false;
        }
    }
    return true;
}

Strongroom__Promotion *sr_lineage_last(const Strongroom__Lineage *lineage)
{
    return lineage == NULL || lineage->n_promotions == 0
               ? NULL
               : lineage->promotions[lineage->n_promotions - 1];
}

const Strongroom__Promotion *sr_lineage_successor(const Strongroom__Lineage *lineage,
                                                  uint64_t cluster_id)
{
    const Strongroom__Promotion *last = sr_lineage_last(lineage);
    if (last == NULL || last->cluster_id == cluster_id) {
        return NULL;
    }
    for (size_t i = 0; i < lineage->n_promotions; i++) {
        if (lineage->promotions[i]->from_cluster_id == cluster_id) {
            return lineage->promotions[i];
        }
    }
    return NULL;
}

Strongroom__Lineage sr_lineage_with(const Strongroom__Lineage *lineage,
                                    Strongroom__SignedGeneration *restored)
{
    Strongroom__Lineage result = STRONGROOM__LINEAGE__INIT;
    result = lineage != NULL ? *lineage : result;
    result.restored = restored;
    return result;
}

uint64_t sr_lineage_term(const Strongroom__Lineage *lineage)
{
    const Strongroom__Promotion *last = sr_lineage_last(lineage);
    return last == NULL ? 0 : last->term;
}

bool sr_promotion_has_voter(const Strongroom__Promotion *promotion, uint64_t member)
{
    for (size_t i = 0; i < promotion->n_voters; i++) {
        if (promotion->voters[i] == member) {
            return true;
        }
    }
    return false;
}

Strongroom__Lineage *sr_lineage_copy(const Strongroom__Lineage *lineage)
{
    return lineage != NULL ? sr_message_copy(&lineage->base) : NULL;
}

void sr_lineage_free(Strongroom__Lineage *lineage)
{
    if (lineage != NULL) {
        sr_message_free(lineage);
    }
}

bool sr_membership_allows_promotion(const Strongroom__Membership *membership)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        if (membership->members[i]->standby) {
            return true;
        }
    }
    return sr_lineage_last(membership->lineage) != NULL;
}
