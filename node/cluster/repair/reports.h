/* SPDX-License-Identifier: Apache-2.0
 *
 * Records in the membership what only a running member knows, and a later repair depends on:
 *
 *   its repair key      with which a node proves that it has the member's master key
 *   an unseal           after which other members may still be sealed (decision 0370)
 *   skipped voters      whose data may be the last copy of some writes (decision 0371)
 *
 * Each function blocks for a commit if it has something to record. Any thread but an event loop.
 * They use neither the callback nor the memory of @node.
 */
#ifndef SR_NODE_CLUSTER_REPAIR_REPORTS_H
#define SR_NODE_CLUSTER_REPAIR_REPORTS_H

#include "node/cluster/repair/task.h"

/* Makes the membership have the repair key of this node's master key. The next call retries a
 * failure. */
void sr_repair_register_key(const struct sr_repair_task_options *node);
/* Withdraws the repair keys of all members, after this node has been unsealed. No member of a
 * sealed cluster could report its seal, for lack of a quorum. So each one counts as sealed until it
 * runs, and registers its key again. Returns false if the call must be repeated. */
bool sr_repair_withdraw_keys(const struct sr_repair_task_options *node);
/* Marks the voters that this node's rollback check has skipped, so that a repair keeps their data,
 * and clears this member's own mark. Returns false while a mark is missing. The node must then not
 * help to verify a repair, because that lets the repaired node destroy its old data. */
bool sr_repair_report_skips(const struct sr_repair_task_options *node);

#endif
