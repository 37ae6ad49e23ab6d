/* SPDX-License-Identifier: Apache-2.0
 *
 * Takes a step of a search in the whole audit log, wherever its next entries are (decision 0405).
 *
 *    1 ... expired | moved to the backup targets | in the database ... head
 *
 * Entries can be moved, or expire, between two steps. So each step determines again where they are.
 */
#ifndef SR_STORAGE_STATE_AUDIT_AUDIT_STEP_H
#define SR_STORAGE_STATE_AUDIT_AUDIT_STEP_H

#include "storage/audit/step.h"
#include "storage/mvcc/store.h"
#include "storage/mvcc/view.h"

/* Fills the zeroed @ret, on the thread of @view, which is a view of @store. Without a source for
 * the @moved entries, they are UNREADABLE. A backward search must not start after the head. The
 * errors are those of sr_audit_search: a failure of a target is a result, and no error. */
int sr_audit_take_step(struct sr_store *store, struct sr_view *view, struct sr_moved_source *moved,
                       const struct sr_audit_step_request *request, struct sr_audit_step *ret,
                       struct sr_err *err);

#endif
