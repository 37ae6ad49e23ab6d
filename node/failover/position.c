/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares logs by their positions alone.
 */
#include "node/failover/position.h"

#include "proto/lineage.h"

bool sr_position_is_ahead(const struct sr_position *a, const struct sr_position *b)
{
    return a->last_term > b->last_term ||
           (a->last_term == b->last_term && a->last_index > b->last_index);
}

/* A more up-to-date log is not sufficient, because it can still lack an entry that a later leader
 * committed (Raft thesis, figure 3.7). Each of these is sufficient:
 *
 *   - The source has applied as much, and committed entries are the same everywhere.
 *   - The member's entry and the source's last one are from the same leader (log matching).
 *   - The source's last entry is from the leader that committed it, or from a later one (leader
 *     completeness). */
bool sr_position_contains(const struct sr_position *source, const struct sr_position *member)
{
    return member->applied_index <= source->applied_index ||
           (member->applied_index <= source->last_index &&
            (member->applied_term == source->last_term || member->term <= source->last_term));
}

static bool is_other(const Strongroom__Promotion *promotion, uint64_t member)
{
    for (size_t i = 0; i < promotion->n_others; i++) {
        if (promotion->others[i] == member) {
            return true;
        }
    }
    return false;
}

/* A member that took no part may have the last copy of acknowledged writes in its log. It stops
 * instead of discarding them. */
static bool can_follow(const struct sr_position *position, uint64_t member,
                       const Strongroom__Promotion *promotion)
{
    struct sr_position source = {.last_index = promotion->last_index,
                                 .last_term = promotion->last_term,
                                 .applied_index = promotion->committed_index};
    return position->last_term < promotion->term && sr_position_contains(&source, position) &&
           (sr_promotion_has_voter(promotion, member) ||
            (is_other(promotion, member) && !sr_position_is_ahead(position, &source)));
}

bool sr_position_can_follow(const struct sr_position *position, uint64_t member,
                            uint64_t cluster_id, const Strongroom__Lineage *lineage)
{
    uint64_t first_term = sr_lineage_successor(lineage, cluster_id)->term;
    for (size_t i = 0; i < lineage->n_promotions; i++) {
        const Strongroom__Promotion *promotion = lineage->promotions[i];
        if (promotion->term >= first_term && !can_follow(position, member, promotion)) {
            return false;
        }
    }
    return true;
}
