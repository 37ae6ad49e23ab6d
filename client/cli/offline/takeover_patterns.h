/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the subject patterns of other sources that the new cluster cannot have.
 *
 * A record has one subject, whose key encrypts it. Two clusters that have diverged can have added
 * overlapping patterns. The records of one then cannot be erased by the subjects of the other, and
 * no merge can change that. So it is a loss, and the operator chooses whose records to start from.
 */
#ifndef SR_CLIENT_CLI_OFFLINE_TAKEOVER_PATTERNS_H
#define SR_CLIENT_CLI_OFFLINE_TAKEOVER_PATTERNS_H

#include "client/cli/util/consent.h"
#include "storage/policy/policy.h"

/* Adds a loss for each pattern in the merged list @rows that overlaps one of @parent, which is the
 * policy of the cluster whose records are taken. */
void takeover_list_pattern_conflicts(struct losses *losses, const struct sr_policy *parent,
                                     struct sr_bytes rows);

#endif
