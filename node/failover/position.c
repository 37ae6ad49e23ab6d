/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares Raft logs by their positions alone.
 *
 * A promoted cluster continues the log of one standby, the source. Raft replaces the entries of a
 * follower that differ from that log, but it cannot undo applied ones. A member that had applied an
 * entry which the source lacks would silently have another state than the rest. So a member follows
 * only if the positions prove that this is not the case, and otherwise stops.
 */
#include "node/failover/position.h"

#include "proto/lineage.h"

/* The term counts first, as in an election, because a longer log of an older term may end in
 * entries that a later leader has replaced (Raft thesis, section 3.6.1). */
bool sr_position_is_ahead(const struct sr_position *a, const struct sr_position *b)
{
    return a->last_term > b->last_term ||
           (a->last_term == b->last_term && a->last_index > b->last_index);
}

/* A more up-to-date log is not sufficient, because it can still lack an entry that a later leader
 * committed (Raft thesis, figure 3.7). Each of these is sufficient, the last two only if the
 * source's log reaches the index of the member's last applied entry:
 *
 *   - The source has applied as much, and committed entries are the same everywhere.
 *   - The member's entry and the source's last one are from the same leader (log matching).
 *   - The source's last entry is from the leader that committed it, or from a later one (leader
 *     completeness). */
bool sr_position_contains(const struct sr_position *source, const struct sr_position *member)
{
    /* The term of the committing leader is not known, but it is at most the member's current
     * term. */
    return member->applied_index <= source->applied_index ||
           (member->applied_index <= source->last_index &&
            (member->applied_term == source->last_term || member->term <= source->last_term));
}

/* Whether @member took no part in @promotion, but remains a member of the new cluster. A member
 * that is neither that nor a new voter was removed by the promotion, and cannot follow. */
static bool is_other(const Strongroom__Promotion *promotion, uint64_t member)
{
    for (size_t i = 0; i < promotion->n_others; i++) {
        if (promotion->others[i] == member) {
            return true;
        }
    }
    return false;
}

/* A member that took no part, and is ahead of the source, may have the last copy of acknowledged
 * writes in its log. It stops instead of discarding them. A new voter is exempt, because its log
 * was considered when the source was chosen. */
static bool can_follow(const struct sr_position *position, uint64_t member,
                       const Strongroom__Promotion *promotion)
{
    /* The source applies its whole log, but only the entries up to committed_index are known to be
     * committed in the old cluster, and so to be the same on every member. */
    struct sr_position source = {.last_index = promotion->last_index,
                                 .last_term = promotion->last_term,
                                 .applied_index = promotion->committed_index};
    /* Raft identifies an entry by its index and term. An old entry whose term had reached that of
     * the promotion could pass for one of the new cluster. */
    return position->last_term < promotion->term && sr_position_contains(&source, position) &&
           (sr_promotion_has_voter(promotion, member) ||
            (is_other(promotion, member) && !sr_position_is_ahead(position, &source)));
}

bool sr_position_can_follow(const struct sr_position *position, uint64_t member,
                            uint64_t cluster_id, const Strongroom__Lineage *lineage)
{
    /* The member may have missed several promotions, and each can have dropped entries. So all are
     * checked, except those that precede its own cluster. Terms rise along a lineage, so those have
     * a lower term. The caller guarantees that @lineage has a successor of @cluster_id. */
    uint64_t first_term = sr_lineage_successor(lineage, cluster_id)->term;
    for (size_t i = 0; i < lineage->n_promotions; i++) {
        const Strongroom__Promotion *promotion = lineage->promotions[i];
        if (promotion->term >= first_term && !can_follow(position, member, promotion)) {
            return false;
        }
    }
    return true;
}
