/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the subjects that each identity reads, for audit.max_subjects_per_hour (decision 0220).
 * Client loops. A call must have its identity (api_assign_identity).
 */
#ifndef SR_NODE_API_CORE_SUBJECT_READS_H
#define SR_NODE_API_CORE_SUBJECT_READS_H

#include "node/api/core/core.h"

/* Counts the subject of @key, if it has one, as read by the client of @call. */
void api_count_subject_of(const struct sr_call *call, struct sr_bytes key);
/* The sr_call.on_response of a method with records_in: counts the subject of each record in the
 * packed @response. Counting a response twice has no further effect. */
void api_count_subjects_in(const struct sr_call *call, struct sr_bytes response);

#endif
