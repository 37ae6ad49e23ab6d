/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom cluster promote --dry-run`.
 */
#ifndef SR_CLIENT_CLI_CLUSTER_PROMOTE_DRY_RUN_H
#define SR_CLIENT_CLI_CLUSTER_PROMOTE_DRY_RUN_H

#include "client/cli/cluster/survey.h"

/* Prints the source that @run would choose after the last run of @survey, what it lacks, and what
 * would stop the promotion. Waits up to @timeout_ms for the source to read the backup targets.
 * Changes no member. Returns an exit code. */
int promote_dry_run(struct survey *survey, struct sr_failover_run *run, uint64_t timeout_ms);

#endif
