/* SPDX-License-Identifier: Apache-2.0
 *
 * Extends the interface of ranges, which read a key or an interval, for transactions and for paged
 * and historical reads. The basic functions (sr_range_new, sr_range_step, sr_range_pack, and
 * sr_range_free) are in storage/mvcc/view.h.
 *
 * A range runs in steps of bounded work, so that it does not block its thread. It belongs to one
 * thread, and borrows its request until it is freed.
 */
#ifndef SR_STORAGE_STATE_RANGE_RANGE_H
#define SR_STORAGE_STATE_RANGE_RANGE_H

#include "proto/message.h"
#include "storage/mvcc/mvcc.h"

/* Creates a range within a transaction. The transaction chooses and checks @revision, so that its
 * operations agree. INT64_MAX reads the newest versions, including the transaction's own puts.
 *
 * The fields are appended directly to the transaction's @body, which saves a copy, so do not call
 * sr_range_pack. @body must not be modified meanwhile. If a record would take it beyond @bytes_max,
 * or a sort needs too much memory, the range is rejected with RESPONSE_TOO_LARGE. The trailing
 * fields `more` and `count` are not checked, so the caller must check the final size itself. */
struct sr_range *sr_range_new_at(const Etcdserverpb__RangeRequest *request, int64_t revision,
                                 struct sr_buf *body, size_t bytes_max);
/* Ends the response, as its limit would, after the record with which it reaches @bytes (0: never).
 * Call it before the first step. A page thus has at least one record, however large, and paging
 * always advances. etcd's limit counts only keys, so it cannot bound the size of a page whose
 * values are unknown. */
void sr_range_set_page_bytes(struct sr_range *range, size_t bytes);
/* Permits a compacted revision, if the policy or a legal hold retains the history of all keys of
 * the range. By default, that is rejected as in etcd. Call it before the first step, which checks
 * the revision. */
void sr_range_read_retained(struct sr_range *range, bool is_wanted);
/* Runs one step, and charges @work, which the ranges of a transaction share and which must not be
 * exhausted, or the step could make no progress. SR_OK: finished. SR_AGAIN: call again. It can
 * reject the range (proto/rejection.h), or fail as a view does. Unlike sr_range_step, it does not
 * restart after a compaction or an erasure, because the caller must then restart the entire
 * transaction. After an error, the body can have part of the result, so discard it and free the
 * range. */
int sr_range_continue(struct sr_range *range, struct sr_view *view, struct sr_work *work,
                      struct sr_err *err);

/* Reads the live version of a key that a client has named. SR_NOT_FOUND, without @err, also for an
 * empty key or one that is too long to be stored, since reading those is not an error. */
int sr_range_get(struct sr_view *view, struct sr_bytes key, int64_t revision,
                 struct sr_version *ret_version, struct sr_err *err);

/* Whether @interval, which must have an end, can contain no key. As in etcd, an interval without an
 * end is a single key, and the end SR_NO_END means all later keys. A client may send an end that is
 * not after the beginning. That is not an error, and callers use this to skip the scan. */
bool sr_interval_is_empty(const struct sr_interval *interval);

#endif
