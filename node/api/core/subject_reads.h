/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the subjects that each identity reads, for audit.max_subjects_per_hour (decision 0220). A
 * subject is a person whose records share a key prefix, and an identity is a user or a certificate.
 *
 * This counts the node's own responses, which includes reads that are not audited. Apply adds the
 * audited reads of the other nodes (storage/state/usage.c). The counts only cause an alert, because
 * a wrong limit must not withhold a record.
 *
 * The functions run on a client loop. A call must have its identity (api_assign_identity), through
 * which they find the counter and the policy.
 */
#ifndef SR_NODE_API_CORE_SUBJECT_READS_H
#define SR_NODE_API_CORE_SUBJECT_READS_H

#include "node/api/core/core.h"

/* Counts the subject of @key, if it has one, as read by the client of @call. This is for a response
 * that does not contain the key, such as a chunk of a blob. */
void api_count_subject_of(const struct sr_call *call, struct sr_bytes key);
/* The sr_call.on_response of a method with returns_records: counts the subject of each record in
 * the packed @response. The counter is a set of subjects, so a response that takes several
 * attempts to send counts once. */
void api_count_subjects_in(const struct sr_call *call, struct sr_bytes response);

#endif
