/* SPDX-License-Identifier: Apache-2.0
 *
 * Takes a step of a search among the audit segments at one backup target (decision 0405).
 */
#ifndef SR_STORAGE_BACKUP_SEGMENT_SEARCH_H
#define SR_STORAGE_BACKUP_SEGMENT_SEARCH_H

#include "storage/audit/step.h"
#include "storage/backup/segment_store.h"

/* Fills the zeroed @ret with the result SEARCHED or UNREADABLE. The next entry of @request must be
 * within scope->moved. The entries up to @irrelevant_until, which ends a segment or is 0, are known
 * to precede the periods of all filters. Blocks for about a second, or as the target does. */
void sr_segment_search_step(struct sr_segment_store *store, const struct sr_segment_scope *scope,
                            const struct sr_audit_step_request *request, uint64_t irrelevant_until,
                            struct sr_audit_step *ret);

#endif
