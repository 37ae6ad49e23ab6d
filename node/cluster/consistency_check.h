/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the periodic consistency check across controller rounds (decision 0017). The leader proposes
 * the check and compares the reported hashes (consistency_compare.h).
 */
#ifndef SR_NODE_CLUSTER_CONSISTENCY_CHECK_H
#define SR_NODE_CLUSTER_CONSISTENCY_CHECK_H

#include <stdatomic.h>

#include "node/cluster/controller.h"

/* Initialize to zero. */
struct sr_consistency_check {
    uint64_t checked_at_ms; /* when a check was last proposed; 0: never */
    uint64_t checking_since_ms;
    uint64_t checking_index; /* of the check awaiting reports; 0: none */
    uint64_t reported_index; /* of this node's last report */
    /* See struct sr_controller_counts. */
    _Atomic uint64_t checks;
    _Atomic uint64_t diverged;
    _Atomic uint64_t inconclusive;
    atomic_bool is_inconclusive;
};

/* Advances the consistency check. Every member calls it once per controller round. May block while
 * it proposes a change (env.change). The membership must exist. */
void sr_consistency_check_tick(struct sr_consistency_check *check,
                               const struct sr_controller_options *options, uint64_t now_ms,
                               bool is_leader, const Strongroom__Membership *membership);

#endif
