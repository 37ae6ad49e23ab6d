/* SPDX-License-Identifier: Apache-2.0
 *
 * The replica check as it goes on from round to round of the controller (decision 0017). The leader
 * asks for it and compares what comes (consistency_compare.h).
 */
#ifndef SR_NODE_CLUSTER_CONSISTENCY_CHECK_H
#define SR_NODE_CLUSTER_CONSISTENCY_CHECK_H

#include <stdatomic.h>

#include "node/cluster/controller.h"

/* All zeros at first. */
struct sr_consistency_check {
    uint64_t checked_at_ms; /* when one was last asked for; 0: never */
    uint64_t checking_since_ms;
    uint64_t checking_index; /* we wait for reports on it; 0: no check is under way */
    uint64_t reported_index; /* our own last report */
    /* See struct sr_controller_counts. */
    _Atomic uint64_t checks;
    _Atomic uint64_t diverged;
    _Atomic uint64_t inconclusive;
};

/* One round, on every member. It may block for as long as env.change does. There must be a cluster
 * record. */
void sr_consistency_check_tick(struct sr_consistency_check *check,
                               const struct sr_controller_options *options, uint64_t now_ms,
                               bool is_leader, const Strongroom__Membership *membership);

#endif
