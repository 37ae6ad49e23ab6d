/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a key or an interval into a response, for the Range call and for transactions.
 *
 * A range runs in batches of bounded work, each in a new view, so that a large read neither blocks
 * its thread nor makes the database grow. Versions never change, so each batch can read at the same
 * revision until that is compacted. A range belongs to one thread, and borrows its request until it
 * is freed.
 */
#ifndef SR_STORAGE_STATE_RANGE_RANGE_H
#define SR_STORAGE_STATE_RANGE_RANGE_H

#include "proto/message.h"
#include "proto/rpc.pb-c.h"
#include "storage/mvcc/mvcc.h"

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

/* Creates a range within a transaction. The transaction chooses and checks @revision, so that its
 * operations agree. INT64_MAX reads the newest versions, including the transaction's own puts.
 *
 * The fields are appended directly to the transaction's @body, which saves a copy, so do not call
 * sr_range_pack. @body must not be modified meanwhile. If a record would take it beyond @bytes_max,
 * or a sort needs too much memory, the range is rejected with RESPONSE_TOO_LARGE. The trailing
 * fields `more` and `count` are not checked, so the caller must check the final size itself. */
struct sr_range *sr_range_new_at(const Etcdserverpb__RangeRequest *request, int64_t revision,
                                 struct sr_buf *body, size_t bytes_max);
/* Ends the response, as its limit would, before the record that would exceed @bytes (0: never).
 * Call it before the first step. A page has at least one record, however large, and paging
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
