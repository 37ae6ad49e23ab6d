/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a member can continue in a promoted cluster (decision 0119).
 *
 * That cluster continues the log of one standby, the source. Raft can replace the entries that
 * another member has only stored, but nothing can undo those that it has applied. So a member may
 * follow only if the source's log has all of those. The functions see only positions, and not the
 * logs, so they return false for whatever they cannot prove. They are pure.
 */
#ifndef SR_NODE_FAILOVER_POSITION_H
#define SR_NODE_FAILOVER_POSITION_H

#include <stdbool.h>

#include "proto/cluster.pb-c.h"

/* The Raft state of a member whose log no longer changes. If it could still apply entries, a
 * comparison would prove nothing about its final state. */
struct sr_position {
    /* Its current term. No later leader can have committed an entry that it has applied. So a log
     * that ends in this term or a later one, and is long enough, has all of those entries (leader
     * completeness). */
    uint64_t term;
    uint64_t last_index; /* of its log */
    uint64_t last_term;
    /* The last entry that it cannot undo. If a log that is at least as long ends in the same term,
     * both are from one leader, which proves that the log has this entry. */
    uint64_t applied_index;
    uint64_t applied_term;
};

/* Whether the log at @a is more up to date than that at @b (Raft thesis, section 3.6.1). The last
 * term counts before the length, because a longer log of an older term may end in entries that a
 * later leader has replaced. A promotion prefers the more up-to-date log as its source, to lose as
 * few writes as possible. */
bool sr_position_is_ahead(const struct sr_position *a, const struct sr_position *b);
/* Whether the log at @source is known to have all entries that the member at @member has applied.
 * Being more up to date does not imply that: the source may end in an uncommitted entry of a high
 * term, while a still later leader has committed an older entry at the same index (Raft thesis,
 * figure 3.7). */
bool sr_position_contains(const struct sr_position *source, const struct sr_position *member);
/* Whether @member, at @position in the cluster @cluster_id, can follow the last cluster of
 * @lineage. That is a list of promotions, and must include a successor of @cluster_id. Every
 * promotion from that one on is checked, because each can have dropped entries. An old voter
 * outside the promoted region cannot follow, because the promotion removes it. Nor can an absent
 * standby that is ahead of the source, because it may have the last copy of acknowledged writes. */
bool sr_position_can_follow(const struct sr_position *position, uint64_t member,
                            uint64_t cluster_id, const Strongroom__Lineage *lineage);

#endif
