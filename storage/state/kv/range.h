/* SPDX-License-Identifier: Apache-2.0
 *
 * Ranges inside a transaction. Ranges on their own are in storage/mvcc/view.h.
 */
#ifndef SR_STORAGE_STATE_KV_RANGE_H
#define SR_STORAGE_STATE_KV_RANGE_H

#include "proto/message.h"
#include "storage/mvcc/mvcc.h"

/* As sr_range_new, but at @revision, which the caller has checked; INT64_MAX: the newest. The
 * packed response is appended to @body, which may grow to @bytes_max and must not be modified
 * meanwhile. Do not call sr_range_pack for this range. */
struct sr_range *sr_range_new_at(const Etcdserverpb__RangeRequest *request, int64_t revision,
                                 struct sr_buf *body, size_t bytes_max);
/* Ends the response, as its limit would, after the record with which it reaches @bytes (0: never).
 * Call it before the first step. */
void sr_range_set_page_bytes(struct sr_range *range, size_t bytes);
/* Likewise: permits a compacted revision, if the history of all its keys is retained. */
void sr_range_read_retained(struct sr_range *range, bool is_wanted);
/* As sr_range_step, but @work may be shared with other ranges. */
int sr_range_continue(struct sr_range *range, struct sr_view *view, struct sr_work *work,
                      enum sr_api_error *ret_error, struct sr_err *err);

/* Read a single key. SR_NOT_FOUND also for an empty key or one that is too long to be stored. */
int sr_range_get(struct sr_view *view, struct sr_bytes key, int64_t revision,
                 struct sr_version *ret_version, struct sr_err *err);

/* Whether @interval, which must have an end, can contain no key. */
bool sr_interval_is_empty(const struct sr_interval *interval);

#endif
