/* SPDX-License-Identifier: Apache-2.0
 *
 * The replica check: do all members have the same state at the same index of the log? A pure
 * function for any thread.
 */
#ifndef SR_NODE_CLUSTER_CONSISTENCY_COMPARE_H
#define SR_NODE_CLUSTER_CONSISTENCY_COMPARE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/consensus/core/progress.h"
#include "proto/limits.h"

enum sr_consistency_result {
    SR_CONSISTENCY_PENDING, /* too few have reported on that index yet */
    SR_CONSISTENCY_EQUAL,   /* all reports are equal, and come from more than half of the members */
    SR_CONSISTENCY_DIVERGED,    /* some differ from more than half of the members */
    SR_CONSISTENCY_INCONCLUSIVE /* they differ, and no state is that of more than half of the
                                   members */
};

/* Compare what the @members have reported on @index. For SR_CONSISTENCY_DIVERGED, @ret_diverged has
 * the ids of those that differ. @complete: no more reports will come. */
enum sr_consistency_result
sr_consistency_compare(const struct sr_hash_report *reports, size_t count, uint64_t index,
                       const uint64_t *members, size_t member_count, bool complete,
                       uint64_t ret_diverged[SR_MEMBERS_MAX], size_t *ret_diverged_count);

#endif
