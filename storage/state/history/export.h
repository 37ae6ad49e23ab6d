/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the pages of History.Export (proto/history.proto, decision 0248): the records of a range at
 * one revision, or their changes since another, and the names of the subjects that are left out.
 */
#ifndef SR_STORAGE_STATE_HISTORY_EXPORT_H
#define SR_STORAGE_STATE_HISTORY_EXPORT_H

#include "proto/history.pb-c.h"
#include "storage/mvcc/view.h"

/* Reads one page on the thread of @view, and appends the packed ExportResponse, without its header,
 * to @body. The caller authorizes the request's interval. The page ends when its work exceeds a few
 * batches of a range, so it can be empty although more follow.
 *
 * Rejects the request (proto/rejection.h) with REVISION_BOUNDS, EXPORT_PATTERN, or EXPORT_AFTER if
 * it is invalid, and with FUTURE_REVISION, COMPACTED, or SINCE_COMPACTED if a revision cannot be
 * read. Any other error means that the store has failed, or that a value cannot be decoded. Discard
 * @body after any error. */
int sr_export_page(const Strongroom__V1__ExportRequest *request, struct sr_view *view,
                   struct sr_buf *body, struct sr_err *err);

#endif
