/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the change feed, for History.Changes (proto/history.proto, decision 0266).
 */
#ifndef SR_STORAGE_STATE_HISTORY_CHANGES_H
#define SR_STORAGE_STATE_HISTORY_CHANGES_H

#include "proto/history.pb-c.h"
#include "storage/mvcc/mvcc.h"

/* Reads one page on the thread of @view, and appends the packed ChangesResponse, without its
 * header, to the empty @body. The caller authorizes the request's interval, whose key must not be
 * empty.
 * @view must be as new as any in which the position was issued. The work is that of a few batches
 * of a range, so a page can be empty and still have a successor.
 *
 * SR_COMMAND_REJECTED: the request is invalid, or its position is compacted or replaced. Any other
 * error means that the store has failed, or that a value cannot be decoded. Discard @body then. */
int sr_changes_page(const Strongroom__V1__ChangesRequest *request, struct sr_view *view,
                    struct sr_buf *body, struct sr_err *err);

#endif
