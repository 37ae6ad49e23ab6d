/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads deduplication entries from the store by number, for a snapshot or an incremental stream.
 * For use inside storage/ only.
 */
#ifndef SR_STORAGE_SNAPSHOT_REQUESTS_H
#define SR_STORAGE_SNAPSHOT_REQUESTS_H

#include "storage/mvcc/store_internal.h"
#include "storage/snapshot/format.h"

/* Append the requests from *@number up to, but not including, @end to @chunk until it is full.
 * *@number becomes the next one to read. SR_CORRUPT: one is missing. */
int sr_snapshot_requests_add(struct sr_store *store, struct sr_view *view, uint64_t *number,
                             uint64_t end, struct sr_buf *chunk, struct sr_err *err);
/* Finds the numbers of the requests applied at revisions @first to @until. @ret_end is one past the
 * last; both results are equal if there are none. */
int sr_snapshot_requests_find(struct sr_store *store, struct sr_view *view, int64_t first,
                              int64_t until, uint64_t *ret_first, uint64_t *ret_end,
                              struct sr_err *err);
/* Finds the entries in the table that have not expired according to @clock. SR_CORRUPT. */
int sr_snapshot_requests_retained(struct sr_store *store, struct sr_view *view,
                                  const struct sr_request_clock *clock, uint64_t *ret_first,
                                  uint64_t *ret_count, struct sr_err *err);

#endif
