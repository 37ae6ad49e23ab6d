/* SPDX-License-Identifier: Apache-2.0
 *
 * Interprets the statuses of members and of erasures, for the report and the command. Any thread.
 */
#ifndef SR_NODE_REPORT_STATUSES_H
#define SR_NODE_REPORT_STATUSES_H

#include "proto/erasure.pb-c.h"
#include "proto/strongroom.pb-c.h"

typedef Strongroom__V1__MemberStatusResponse Members;
typedef Strongroom__V1__Member Member;

/* Returns the standby with the least lag, or NULL if there is none. */
const Member *members_best_standby(const Members *members);
/* Returns its name, or "(not joined)" for a member slot without a node. */
const char *member_name(const Member *member);

/* Returns "location", "member", "cluster", or "others". */
const char *erase_copy_kind(const Strongroom__KeyCopy *copy);
/* Returns when the last readable backup expires, in Unix milliseconds, or 0 if that is unknown. */
uint64_t erase_last_expiry_ms(const Strongroom__V1__ErasureStatusResponse *status);

#endif
