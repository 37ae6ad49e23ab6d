/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines whether all members have the same state at the same log index. A pure function for any
 * thread.
 */
#ifndef SR_NODE_CLUSTER_CONSISTENCY_COMPARE_H
#define SR_NODE_CLUSTER_CONSISTENCY_COMPARE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/consensus/core/progress.h"
#include "proto/cluster.pb-c.h"
#include "proto/limits.h"

enum sr_consistency_result {
    SR_CONSISTENCY_PENDING,     /* too few reports for that index so far */
    SR_CONSISTENCY_EQUAL,       /* all reports match, and come from a majority */
    SR_CONSISTENCY_DIVERGED,    /* some members differ from the majority */
    SR_CONSISTENCY_INCONCLUSIVE /* reports differ, and no state has a majority */
};

/* Returns the report of @member for @index, or NULL. */
const struct sr_hash_report *sr_consistency_report_of(const struct sr_hash_report *reports,
                                                      size_t count, uint64_t index,
                                                      uint64_t member);

/* Compares the reports of the members for @index. A majority is one of all voters, in which
 * those under repair count only if every voter agrees. With SR_CONSISTENCY_DIVERGED, @ret_diverged
 * holds the IDs of the diverged members.
 * @complete: no more reports will arrive. */
enum sr_consistency_result
sr_consistency_compare(const struct sr_hash_report *reports, size_t count, uint64_t index,
                       const Strongroom__Membership *membership, bool complete,
                       uint64_t ret_diverged[SR_MEMBERS_MAX], size_t *ret_diverged_count);

#endif
