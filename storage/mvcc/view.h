/* SPDX-License-Identifier: Apache-2.0
 *
 * Reading. A view shows the state at one revision. Any thread can open one, and that is quick. It
 * holds references to the memtables and an LMDB read transaction. While it is open, LMDB cannot
 * reuse old pages. So keep a view for one request only, or for one slice of a long request.
 */
#ifndef SR_STORAGE_MVCC_VIEW_H
#define SR_STORAGE_MVCC_VIEW_H

#include "proto/api_error.h"
#include "proto/rpc.pb-c.h"
#include "storage/mvcc/store.h"

struct sr_view;

/* SR_LIMIT when SR_VIEWS_MAX are open; the store's sticky error. */
int sr_view_open(struct sr_store *store, struct sr_view **ret, struct sr_err *err);
void sr_view_close(struct sr_view *view); /* NULL is fine */
int64_t sr_view_revision(const struct sr_view *view);
int64_t sr_view_compact_revision(const struct sr_view *view);
uint64_t sr_view_applied_index(const struct sr_view *view);

/* A Range request that is answered in slices. Each slice has its own view, but all read at one
 * revision. Candidates, count, filters, sort and limit work as in etcd (docs/api.md). */
struct sr_range;

/* @request must stay valid until sr_range_free. */
struct sr_range *sr_range_new(const Etcdserverpb__RangeRequest *request);
void sr_range_free(struct sr_range *range); /* NULL is fine */

/* Continue the range, and look at up to @work_max more names. Reading a value counts as one more
 * for each KiB. SR_OK: finished. SR_AGAIN: call again with a new view. SR_INVALID: the request
 * failed, and *ret_error says why. Anything else: the store failed. The first call fixes the
 * revision. */
int sr_range_step(struct sr_range *range, struct sr_view *view, size_t work_max,
                  enum sr_api_error *ret_error, struct sr_err *err);
/* After SR_OK, call this once: it appends the packed RangeResponse, without its header, to @body.
 * If @body is empty, it takes over the range's memory. */
void sr_range_pack(struct sr_range *range, struct sr_buf *body);
/* After SR_OK: the revision for the response header, which is the store's when the range began. */
int64_t sr_range_header_revision(const struct sr_range *range);
/* How many bytes the range holds in memory. */
size_t sr_range_held_bytes(const struct sr_range *range);

/* A range whose answer is taken while it is read, so that it never holds more than two chunks of
 * SR_RANGE_CHUNK_BYTES_MAX, or of a single larger value. A step that completes a chunk returns
 * SR_AGAIN. After SR_OK, sr_range_pack gives the rest, with `more` and `count`; it has a key unless
 * there was none at all. If the revision is compacted after the first chunk, the range fails.
 * @request must ask for the order of the keys. */
struct sr_range *sr_range_new_chunked(const Etcdserverpb__RangeRequest *request);
/* A complete chunk, which is packed `kvs` of a RangeResponse. Empty: there is none. It must be
 * taken before the next step. */
struct sr_bytes sr_range_chunk(const struct sr_range *range);
void sr_range_chunk_taken(struct sr_range *range);

/* A transaction that only reads, which needs no consensus. It evaluates the compares, then the
 * ranges of the branch taken. It works in slices like a Range, all at one revision, with the same
 * functions. */
struct sr_txn_read;

/* @request is valid and only reads; it must stay valid until sr_txn_read_free. */
struct sr_txn_read *sr_txn_read_new(const Etcdserverpb__TxnRequest *request);
void sr_txn_read_free(struct sr_txn_read *read); /* NULL is fine */
int sr_txn_read_step(struct sr_txn_read *read, struct sr_view *view, size_t work_max,
                     enum sr_api_error *ret_error, struct sr_err *err);
void sr_txn_read_pack(struct sr_txn_read *read, struct sr_buf *body);
int64_t sr_txn_read_header_revision(const struct sr_txn_read *read);
size_t sr_txn_read_held_bytes(const struct sr_txn_read *read);

/* The weight of a transaction that writes: how many names its compares and ranges would look at
 * now. The node checks this before it proposes the transaction. */
struct sr_txn_cost;

/* @request is valid; it must stay valid until sr_txn_cost_free. */
struct sr_txn_cost *sr_txn_cost_new(const Etcdserverpb__TxnRequest *request);
void sr_txn_cost_free(struct sr_txn_cost *cost); /* NULL is fine */
/* As sr_range_step. SR_API_TXN_TOO_LONG: it would look at more than SR_TXN_COST_MAX names.
 * SR_REJECTED: it exceeds SR_BUDGET_WRITE_KEYS, and @err has the text for the client. */
int sr_txn_cost_step(struct sr_txn_cost *cost, struct sr_view *view, size_t work_max,
                     enum sr_api_error *ret_error, struct sr_err *err);
/* Whether @request looks at more than single keys. Only then it needs weighing. */
bool sr_txn_has_intervals(const Etcdserverpb__TxnRequest *request);

#endif
