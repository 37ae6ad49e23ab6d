/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the restrictions, such as a legal hold or a revocation, that `takeover recover` would drop
 * if its disk and the old cluster's backups were of different histories (decision 0343).
 */
#ifndef SR_CLI_OFFLINE_TAKEOVER_CONFLICTS_H
#define SR_CLI_OFFLINE_TAKEOVER_CONFLICTS_H

#include "base/buf.h"
#include "cli/util/consent.h"

/* The control rows of one cluster, from two sources. All is borrowed. */
struct takeover_histories {
    uint64_t cluster_id;
    struct sr_bytes disk;    /* a merged list */
    struct sr_bytes backups; /* not merged: every version that was read at one target */
};

/* Adds and prints a loss for each such restriction, unless @losses has it already. Call it before
 * the operator's consent. It cannot fail: an invalid row is rejected when it is installed. */
void takeover_list_conflicts(struct losses *losses, const struct takeover_histories *histories);

#endif
