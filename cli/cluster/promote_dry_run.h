/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom takeover promote --dry-run`. A promotion makes the standbys of a region a
 * new cluster, and loses the writes that had not reached the most advanced one, its source. The dry
 * run shows that cost first, so that the operator can choose to wait, or to restore a backup
 * instead.
 */
#ifndef SR_CLI_CLUSTER_PROMOTE_DRY_RUN_H
#define SR_CLI_CLUSTER_PROMOTE_DRY_RUN_H

#include "cli/cluster/survey.h"

/* Prints the source that @run would choose after the last run of @survey, what it lacks, and what
 * would stop the promotion. Waits up to @timeout_ms for the source to read the backup targets.
 * The source does that because this machine need not have their credentials. Changes no member, but
 * runs the plan, and so changes run->progress. Returns an exit code, which is a failure only if
 * there is no source, or if it has not read the targets in time. */
int promote_dry_run(struct survey *survey, struct sr_failover_run *run, uint64_t timeout_ms);

#endif
