/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the versions of keys, for History.List (proto/history.proto). A Range shows one revision,
 * and a Watch reads the events of all keys. This lists each key's puts and deletes within bounds,
 * in either order, at a cost that does not depend on the history of other keys. It includes history
 * that is retained beyond a compaction, and omits the records of persons who are erased or wait for
 * that.
 */
#ifndef SR_STORAGE_STATE_HISTORY_VERSIONS_H
#define SR_STORAGE_STATE_HISTORY_VERSIONS_H

#include "proto/history.pb-c.h"
#include "proto/response_tags.h"
#include "storage/mvcc/mvcc.h"

/* Reads one page on the thread of @view, and appends the packed HistoryResponse, without its
 * header, to @body. The header is left to the caller, which knows the Raft term. The caller
 * authorizes the request's interval.
 *
 * So that it does not block the thread, the page ends early when its work exceeds a few batches of
 * a range. It can then even be empty, and only a missing token marks the end. The token holds all
 * state, so the node keeps nothing between pages. It fixes the revision of the first page, so that
 * later writes do not appear.
 *
 * Rejects the request (proto/rejection.h) with:
 * - REVISION_BOUNDS or TIME_BOUNDS, if those are invalid;
 * - PAGE_TOKEN, if the token is malformed, outside the authorized interval, or from other bounds or
 *   the other order;
 * - COMPACTED, if the token's revision is gone or, with oldest_first, its next version;
 * - READ_ERASED, if the page meets a record that was hidden or erased since the first page.
 *
 * In the last two cases, continuing would silently omit versions, so the client must start again.
 * Any other error means that the store has failed, or that a value cannot be decoded. Discard @body
 * after any error. */
int sr_versions_list(const Strongroom__V1__HistoryRequest *request, struct sr_view *view,
                     struct sr_buf *body, struct sr_err *err);

/* Appends the fields of a Version message for @version, which @view has returned, to @body. The
 * caller has checked that it may be shown. SR_NOT_FOUND, without @err: its subject was erased since
 * the view was opened, and nothing is appended. Other errors are those of sr_response_key_value. */
int sr_versions_append_fields(struct sr_buf *body, struct sr_view *view, struct sr_bytes key,
                              const struct sr_version *version, bool with_value,
                              struct sr_err *err);
/* Appends the field @tag, which is an Origin message, for an imported version. @author is what
 * sr_view_author has returned for it. */
void sr_versions_append_origin(struct sr_buf *body, enum sr_response_tag tag, uint64_t origin_ms,
                               struct sr_bytes author);

#endif
