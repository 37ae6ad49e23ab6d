/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves Policy/DescribeAccess, and removes from the policy's state what a caller may not learn.
 * Client loops.
 */
#ifndef SR_NODE_API_POLICY_DESCRIBE_ACCESS_H
#define SR_NODE_API_POLICY_DESCRIBE_ACCESS_H

#include "node/api/core/core.h"
#include "proto/index.pb-c.h"

api_handler api_describe_access;

/* Overwrites the password hash @hash with a text that shows only whether there is one. */
void api_redact_hash(char *hash);
/* Clears the counts, the failure, and the keys in @index, a shallow copy, if they are derived from
 * protected records that the client of @call may not read. */
void api_redact_index(struct sr_api *api, const struct sr_call *call,
                      Strongroom__V1__IndexStatus *index);

#endif
