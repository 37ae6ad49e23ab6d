/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the versions of keys, for History.List (proto/history.proto).
 */
#ifndef SR_STORAGE_STATE_HISTORY_VERSIONS_H
#define SR_STORAGE_STATE_HISTORY_VERSIONS_H

#include "proto/history.pb-c.h"
#include "storage/mvcc/view.h"

/* Reads one page in @view, and appends the packed HistoryResponse, without its header, to @body.
 * The page ends early when its work exceeds a few batches of a range. With @shows_authors, it reads
 * the authors from the audit log. SR_INVALID: the request failed with *ret_error. Any other error
 * means that the store has failed, or that a value cannot be decoded. */
int sr_versions_list(const Strongroom__V1__HistoryRequest *request, struct sr_view *view,
                     bool shows_authors, struct sr_buf *body, enum sr_api_error *ret_error,
                     struct sr_err *err);

#endif
