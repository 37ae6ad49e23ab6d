/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides views, each a read snapshot at one revision. Any thread can open one cheaply. A view
 * holds references to the memtables and an LMDB read transaction, which prevents LMDB from reusing
 * old pages, so keep it for only one request or one batch of a long request.
 */
#ifndef SR_STORAGE_MVCC_VIEW_H
#define SR_STORAGE_MVCC_VIEW_H

#include "proto/api_error.h"
#include "proto/rpc.pb-c.h"
#include "storage/mvcc/store.h"

struct sr_view;

/* SR_LIMIT when SR_VIEWS_MAX are open; the store's sticky error. */
int sr_view_open(struct sr_store *store, struct sr_view **ret, struct sr_err *err);
void sr_view_close(struct sr_view *view); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_view_close, struct sr_view *);
int64_t sr_view_revision(const struct sr_view *view);
int64_t sr_view_compact_revision(const struct sr_view *view);
/* Whether @revision, which is not a future one, was compacted or was skipped by a restore. */
bool sr_view_lacks_revision(const struct sr_view *view, int64_t revision);
/* The oldest revision at which a watch may start: the compact revision, or the first one since the
 * last restore. A client with an earlier one may have seen changes that the restore lost. */
int64_t sr_view_watch_revision(const struct sr_view *view);

/* A Range request that is executed in batches. Each batch has its own view, but all read at one
 * revision. Candidates, count, filters, sort, and limit work as in etcd (docs/api.md). */
struct sr_range;

/* Creates a range read. @request must stay valid until sr_range_free. */
struct sr_range *sr_range_new(const Etcdserverpb__RangeRequest *request);
void sr_range_free(struct sr_range *range); /* accepts NULL */

/* Continues the range, examining up to @work_max more keys; reading a value counts as one more per
 * KiB. SR_OK: finished. SR_AGAIN: call again with a new view. SR_INVALID: the request failed with
 * *ret_error. Any other error means that the store failed. The first call fixes the revision. */
int sr_range_step(struct sr_range *range, struct sr_view *view, size_t work_max,
                  enum sr_api_error *ret_error, struct sr_err *err);
/* After SR_OK, call this once: it appends the packed RangeResponse, without its header, to @body.
 * If @body is empty, it takes over the range's memory. */
void sr_range_pack(struct sr_range *range, struct sr_buf *body);
/* After SR_OK: the revision for the response header, which is the store's when the range began. */
int64_t sr_range_header_revision(const struct sr_range *range);
/* How many bytes the range holds in memory. */
size_t sr_range_held_bytes(const struct sr_range *range);

/* Creates a range whose response is consumed while it is read, so that it never holds more than two
 * chunks of SR_RANGE_CHUNK_BYTES_MAX, or of a single larger value. A step that completes a chunk
 * returns SR_AGAIN. After SR_OK, sr_range_pack yields the rest, with `more` and `count`, and at
 * least one key unless the result is empty. If the revision is compacted after the first chunk, the
 * range fails. @request must sort by key. */
struct sr_range *sr_range_new_chunked(const Etcdserverpb__RangeRequest *request);
/* The buffer for a complete chunk, which is a packed RangeStreamResponse. Empty: there is none. The
 * range owns it, and the caller must clear it before the next step. */
struct sr_buf *sr_range_chunk(struct sr_range *range);

/* A read-only transaction, which needs no consensus. It evaluates the compares, then the ranges of
 * the branch taken. Like a Range, it runs in batches at one revision, with equivalent functions. */
struct sr_txn_read;

/* Creates a read-only transaction. @request must be valid, and outlive the result. */
struct sr_txn_read *sr_txn_read_new(const Etcdserverpb__TxnRequest *request);
void sr_txn_read_free(struct sr_txn_read *read); /* accepts NULL */
int sr_txn_read_step(struct sr_txn_read *read, struct sr_view *view, size_t work_max,
                     enum sr_api_error *ret_error, struct sr_err *err);
void sr_txn_read_pack(struct sr_txn_read *read, struct sr_buf *body);
int64_t sr_txn_read_header_revision(const struct sr_txn_read *read);
size_t sr_txn_read_held_bytes(const struct sr_txn_read *read);

#endif
