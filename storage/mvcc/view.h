/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides views, each a read snapshot at one revision. Any thread can open one cheaply. A view
 * holds references to the memtables and an LMDB read transaction, which prevents LMDB from reusing
 * old pages, so keep it for only one request or one batch of a long request.
 *
 * Writes continue while a view is open, and do not change the versions that it sees. Only an
 * erasure can make their values unreadable. One thread at a time may use a view.
 *
 * This header also declares the reads that span several views, which storage/state implements.
 * They run in batches, so that a large read neither blocks its thread nor makes the database
 * grow. Versions never change, so each batch can read at the same revision until that is
 * compacted.
 */
#ifndef SR_STORAGE_MVCC_VIEW_H
#define SR_STORAGE_MVCC_VIEW_H

#include "proto/api_error.h"
#include "proto/rpc.pb-c.h"
#include "storage/mvcc/store.h"

struct sr_view;

/* Opens a view of the published state. Close it before the store. SR_LIMIT: SR_VIEWS_MAX are
 * open, each of which takes one of LMDB's reader slots. If the store has failed, returns its
 * error. */
int sr_view_open(struct sr_store *store, struct sr_view **ret, struct sr_err *err);
void sr_view_close(struct sr_view *view); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_view_close, struct sr_view *);
/* The newest revision that @view sees, and its compact revision (-1: never compacted). */
int64_t sr_view_revision(const struct sr_view *view);
int64_t sr_view_compact_revision(const struct sr_view *view);
/* Whether @revision, which is not a future one, was compacted or was skipped by a restore. A read
 * must then be rejected, because the remaining versions need not be those that a client saw at that
 * revision. */
bool sr_view_lacks_revision(const struct sr_view *view, int64_t revision);
/* The oldest revision at which a watch may start: the compact revision, or the first one since the
 * last restore. A client with an earlier one may have seen changes that the restore lost. */
int64_t sr_view_watch_revision(const struct sr_view *view);

/* A Range request that is executed in batches. Each batch has its own view, but all read at one
 * revision. Candidates, count, filters, sort, and limit work as in etcd (docs/api.md). */
struct sr_range;

/* Creates a range read. @request is not copied, and must stay valid until sr_range_free. */
struct sr_range *sr_range_new(const Etcdserverpb__RangeRequest *request);
void sr_range_free(struct sr_range *range); /* accepts NULL */

/* Continues the range, examining up to @work_max more keys; reading a value counts as one more per
 * KiB. SR_OK: finished. SR_AGAIN: call again with a new view. SR_COMMAND_REJECTED: @err has the
 * error for the client (proto/rejection.h). Any other error means that the store failed. The first
 * call chooses the revision.
 *
 * The range starts again if a compaction may have removed versions that it needs, or if an erasure
 * would leave it with only some of a person's records. After a few restarts it is rejected, because
 * it might otherwise never finish. */
int sr_range_step(struct sr_range *range, struct sr_view *view, size_t work_max,
                  struct sr_err *err);
/* After SR_OK, call this once: it appends the packed RangeResponse, without its header, to @body.
 * If @body is empty, it can take over the range's memory. That saves copying a large response. The
 * header is left to the caller, which knows the current Raft term. */
void sr_range_pack(struct sr_range *range, struct sr_buf *body);
/* After SR_OK: the revision for the response header, which is the store's when the range last
 * started. The revision of the last view could be later than the records that were read, and a
 * watch that continued from it would miss changes. */
int64_t sr_range_header_revision(const struct sr_range *range);
/* How many bytes the range holds in memory. It grows with each step, so the caller can enforce
 * its memory budget between them. */
size_t sr_range_held_bytes(const struct sr_range *range);

/* Creates a range whose response is consumed while it is read, so that it never holds more than two
 * chunks of SR_RANGE_CHUNK_BYTES_MAX, or of a single larger value. A step that completes a chunk
 * returns SR_AGAIN. After SR_OK, sr_range_pack yields the rest, with `more` and `count`, and at
 * least one key unless the result is empty. After the first chunk, the range is rejected instead of
 * starting again, which would repeat keys and mix two revisions. @request must sort by key. Any
 * other order would need the entire result before its first chunk. */
struct sr_range *sr_range_new_chunked(const Etcdserverpb__RangeRequest *request);
/* The buffer for a complete chunk, which is a packed RangeStreamResponse. Empty: there is none. The
 * range owns it, and the caller must clear it before the next step. The caller can delay that step
 * until its client has caught up, so a slow client does not make chunks accumulate. */
struct sr_buf *sr_range_chunk(struct sr_range *range);

/* A read-only transaction, which changes nothing and so need not be applied through the Raft log.
 * It evaluates the compares, then the ranges of the branch taken. Like a Range, it runs in batches
 * at one revision, with equivalent functions. Separate ranges would not do, because a write could
 * come between a compare and the reads that depend on it. */
struct sr_txn_read;

/* Creates a read-only transaction. @request must be valid, and outlive the result. */
struct sr_txn_read *sr_txn_read_new(const Etcdserverpb__TxnRequest *request);
void sr_txn_read_free(struct sr_txn_read *read); /* accepts NULL */
int sr_txn_read_step(struct sr_txn_read *read, struct sr_view *view, size_t work_max,
                     struct sr_err *err);
void sr_txn_read_pack(struct sr_txn_read *read, struct sr_buf *body);
int64_t sr_txn_read_header_revision(const struct sr_txn_read *read);
size_t sr_txn_read_held_bytes(const struct sr_txn_read *read);

#endif
