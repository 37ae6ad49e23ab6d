/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the subject patterns of other clusters that a restored or recovered cluster cannot have. A
 * pattern in the policy defines which key prefix belongs to one subject, a person. An erasure
 * destroys that subject's key.
 *
 * A record has one subject, whose key encrypts it. Two clusters that have diverged can have added
 * overlapping patterns. The records of one then cannot be erased by the subjects of the other, and
 * no merge can change that. So it is a loss, and the operator chooses whose records to start from.
 */
#ifndef SR_CLI_OFFLINE_TAKEOVER_PATTERNS_H
#define SR_CLI_OFFLINE_TAKEOVER_PATTERNS_H

#include "cli/util/consent.h"
#include "storage/policy/policy.h"

/* Adds and prints a loss for each pattern in @rows that overlaps a different one of @parent, which
 * is the policy of the cluster whose records are taken. @rows has the merged control rows of all
 * sources, including their policy and their erasures. Call it before the operator's consent, or
 * erased people would stay readable without notice. It cannot fail: an invalid row is skipped here,
 * and is rejected when it is installed. */
void takeover_list_pattern_conflicts(struct losses *losses, const struct sr_policy *parent,
                                     struct sr_bytes rows);

#endif
