/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a member can continue in a promoted cluster (decision 0119). The functions are
 * pure.
 */
#ifndef SR_NODE_FAILOVER_POSITION_H
#define SR_NODE_FAILOVER_POSITION_H

#include <stdbool.h>

#include "proto/cluster.pb-c.h"

/* The Raft state of a member whose log no longer changes. */
struct sr_position {
    uint64_t term;
    uint64_t last_index; /* of its log */
    uint64_t last_term;
    uint64_t applied_index;
    uint64_t applied_term;
};

/* Whether the log at @a is more up to date than that at @b (Raft thesis, section 3.6.1). */
bool sr_position_is_ahead(const struct sr_position *a, const struct sr_position *b);
/* Whether the log at @source is known to have all entries that the member at @member has applied.
 */
bool sr_position_contains(const struct sr_position *source, const struct sr_position *member);
/* Whether @member, at @position in the cluster @cluster_id, can follow the last cluster of
 * @lineage, which has a successor of @cluster_id. */
bool sr_position_can_follow(const struct sr_position *position, uint64_t member,
                            uint64_t cluster_id, const Strongroom__Lineage *lineage);

#endif
