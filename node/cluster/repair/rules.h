/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a member may be repaired, and when (decision 0366). A *repair* gives a member a
 * new ID and a new copy of the data, at the request of its own node.
 *
 * No acknowledged write depends on these rules. A repair is a log entry, which a quorum must commit
 * without the node that has lost its data, and the old ID never votes again. The rules keep a
 * repair from costing availability, and from hiding a machine that keeps failing.
 *
 * Pure functions for any thread. @member belongs to @membership, and times are since 1970.
 */
#ifndef SR_NODE_CLUSTER_REPAIR_RULES_H
#define SR_NODE_CLUSTER_REPAIR_RULES_H

#include "base/err.h"
#include "node/consensus/core/progress.h"
#include "proto/peer.pb-c.h"

/* A member is not repaired again after this many repairs in a row that were never verified. */
#define SR_REPAIR_FAILURES_MAX 3

/* Returns the number of repairs of @member in the day before @now_ms. */
unsigned sr_repair_count_recent(const Strongroom__MemberInfo *member, uint64_t now_ms);

/* Checks that @member may be repaired at all. @per_day is the policy's repair.max_per_day.
 * SR_REJECTED, or SR_AGAIN until the daily limit has passed, with the reason in @err. */
int sr_repair_check_allowed(const Strongroom__Membership *membership,
                            const Strongroom__MemberInfo *member, unsigned per_day, uint64_t now_ms,
                            struct sr_err *err);

/* Checks that a new copy of @copy_bytes fits into a node's RepairRequest.free_bytes. Otherwise the
 * member would give up its vote, and never catch up. SR_AGAIN. */
int sr_repair_check_space(uint64_t free_bytes, uint64_t copy_bytes, struct sr_err *err);

/* Returns the current ID of the cluster with @membership and the @original_id. */
uint64_t sr_repair_cluster_id(const Strongroom__Membership *membership, uint64_t original_id);

/* Checks that the data that @request describes is that of @member, in the cluster with the original
 * ID @cluster_id, and determines the cause to record. SR_REJECTED. */
int sr_repair_check_request(const Strongroom__Membership *membership,
                            const Strongroom__MemberInfo *member, uint64_t cluster_id,
                            const Strongroom__RepairRequest *request,
                            Strongroom__Repair__Cause *ret_cause, struct sr_err *err);

/* Checks that the other members can spare @member now, according to the leader's @count entries of
 * @progress: they are a healthy quorum with verified data, and none of them is being repaired.
 * SR_AGAIN. */
int sr_repair_check_others(const Strongroom__Membership *membership,
                           const Strongroom__MemberInfo *member,
                           const struct sr_member_progress *progress, size_t count, uint64_t now_ms,
                           struct sr_err *err);

/* Whether @member is under repair, has caught up, and has its role, so that a consistency check can
 * verify it. */
bool sr_repair_awaits_check(const Strongroom__MemberInfo *member,
                            const struct sr_member_progress *progress, size_t count);

#endif
