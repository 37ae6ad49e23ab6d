/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the subjects whose retention period has passed, for Erasure.ListDue (proto/erasure.proto).
 * Also finds the end of that period for the review of an erasure or a purge. Times are in
 * milliseconds since 1970.
 */
#ifndef SR_STORAGE_STATE_ERASURE_DUE_H
#define SR_STORAGE_STATE_ERASURE_DUE_H

#include "storage/mvcc/view.h"
#include "storage/policy/policy.h"

struct sr_change;
struct sr_interval;

/* Apply thread: records that @change cancels the erasure that was requested at the revision
 * @requested. Both rewrite the records, which must not restart their period. Fails only if the
 * store fails. */
int sr_due_note_cancellation(struct sr_change *change, int64_t requested, struct sr_err *err);
/* Reads one page in @view, with the work of one batch of a range, and appends the packed
 * ListDueResponse, without its header, to @body. SR_INVALID, without @err: @token is malformed. Any
 * other error means that the store has failed. */
int sr_due_list(struct sr_view *view, const struct sr_policy *policy, uint64_t now_ms,
                struct sr_bytes token, struct sr_buf *body, struct sr_err *err);

/* Apply thread: sets @ret_ms to the last put or delete in @keys, which are those of one subject, or
 * to 0 if it has no version. Fails only if the store fails. */
int sr_due_last_write(struct sr_view *view, const struct sr_interval *keys, uint64_t *ret_ms,
                      struct sr_err *err);
/* Returns the longest period of any key of @subject, or 0. @policy may be NULL. Pure. */
uint64_t sr_subject_period(const struct sr_policy *policy, struct sr_bytes subject);
/* These return when the retention period of a subject or a record ends, or 0 if it has no period or
 * @last_write_ms is 0. @policy may be NULL. Pure. */
uint64_t sr_subject_retained_until(const struct sr_policy *policy, struct sr_bytes subject,
                                   uint64_t last_write_ms);
uint64_t sr_record_retained_until(const struct sr_policy *policy, struct sr_bytes key,
                                  uint64_t last_write_ms);

#endif
