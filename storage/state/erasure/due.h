/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the subjects whose retention period has passed, for Erasure.ListDue (proto/erasure.proto).
 */
#ifndef SR_STORAGE_STATE_ERASURE_DUE_H
#define SR_STORAGE_STATE_ERASURE_DUE_H

#include "storage/mvcc/view.h"
#include "storage/policy/policy.h"

struct sr_change;

/* Apply thread: records that @change cancels the erasure that was requested at the revision
 * @requested. Both rewrite the records, which must not restart their period. Fails only if the
 * store fails. */
int sr_due_note_cancellation(struct sr_change *change, int64_t requested, struct sr_err *err);
/* Reads one page in @view, with the work of one batch of a range, and appends the packed
 * ListDueResponse, without its header, to @body. SR_INVALID, without @err: @token is malformed. Any
 * other error means that the store has failed. */
int sr_due_list(struct sr_view *view, const struct sr_policy *policy, uint64_t now_ms,
                struct sr_bytes token, struct sr_buf *body, struct sr_err *err);

#endif
