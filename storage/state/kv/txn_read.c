/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs read-only transactions. They need no log entry, and run on the client event loops. So that a
 * large one does not block other clients, it runs in batches, each with its own view (a snapshot of
 * the store):
 *
 *    compares ──path──► check ranges ──► each range in order ──► done
 *
 * A read uses one revision, although each batch may have a different view. If compaction removes
 * that revision, or an erasure some of its records, the read restarts at a newer one. Nothing has
 * been sent yet, so the client notices only if the restarts reach their limit, or if a range names
 * a revision that is now compacted.
 */
#include "storage/state/kv/txn_read.h"

#include "base/alloc.h"
#include "base/check.h"
#include "proto/limits.h"
#include "proto/rejection.h"
#include "proto/validate.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/state/kv/txn_path.h"
#include "storage/state/range/range.h"
#include "storage/state/range/response.h"

/* Without a limit, frequent compactions or erasures could keep a long read running forever.
 * Correctness does not depend on the number. */
#define RESTARTS_MAX 3

struct sr_txn_read {
    const Etcdserverpb__TxnRequest *request;
    int64_t revision; /* 0: not started */
    int64_t oldest;   /* the oldest revision that it reads */
    unsigned restarts;
    /* An erasure removes a person's records from all revisions. The guard is disturbed if that
     * affects this read, which would return only some of them. It covers the compares and all
     * ranges. */
    struct sr_read_guard guard;
    struct sr_txn_path path;
    struct sr_txn_branch branch; /* once `decided` */
    bool decided;
    size_t done;            /* ranges of the branch */
    struct sr_range *range; /* the one in progress */
    size_t response;        /* where the range's two messages begin (sr_response_begin) */
    size_t operation;
    struct sr_buf body;
};

struct sr_txn_read *sr_txn_read_new(const Etcdserverpb__TxnRequest *request)
{
    /* The code below takes every operation for a range, and handles no nested transaction. */
    sr_check(sr_txn_is_read_only(request));
    struct sr_txn_read *read = sr_zalloc(sizeof(*read));
    read->request = request;
    return read;
}

/* Discards all progress but the count of restarts. The compares may select the other branch at a
 * newer revision, so the path is discarded too. */
static void reset(struct sr_txn_read *read)
{
    sr_range_free(read->range);
    read->range = NULL;
    sr_txn_path_close(&read->path);
    sr_buf_close(&read->body);
    sr_read_guard_reset(&read->guard);
    read->decided = false;
    read->done = 0;
    read->revision = 0;
}

void sr_txn_read_free(struct sr_txn_read *read)
{
    if (read != NULL) {
        reset(read);
        sr_free(read);
    }
}

/* Chooses the revision at the first batch, or again if a compaction or an erasure has removed
 * something that is read. A newer revision keeps the read linearizable, because it too was
 * committed before the response. */
static int start_or_restart(struct sr_txn_read *read, struct sr_view *view, struct sr_err *err)
{
    bool is_erased = read->guard.is_disturbed;
    if (is_erased || (read->revision != 0 && read->oldest < sr_view_compact_revision(view))) {
        if (read->restarts == RESTARTS_MAX) {
            return sr_reject(err, is_erased ? SR_API_READ_ERASED : SR_API_COMPACTED);
        }
        read->restarts++;
        reset(read);
    }
    if (read->revision == 0) {
        read->revision = sr_view_revision(view);
        read->oldest = read->revision;
    }
    return SR_OK;
}

/* Chooses the branch, and checks that the revisions of its ranges can be read. A range within a
 * transaction does not check that itself. */
static int decide(struct sr_txn_read *read, struct sr_view *view, struct sr_work *work,
                  struct sr_err *err)
{
    SR_TRY(sr_txn_path_decide(&read->path, read->request, view, read->revision, work, err));
    /* Deciding has left the offset at the end of the path. */
    read->path.offset = 0;
    bool succeeded = sr_txn_path_next(&read->path);
    read->branch = sr_txn_branch_of(read->request, succeeded);
    for (size_t i = 0; i < read->branch.count; i++) {
        int64_t revision = read->branch.ops[i]->request_range->revision;
        /* The view may be newer by now, but the response must show nothing after the revision in
         * its header. */
        if (revision > read->revision) {
            return sr_reject(err, SR_API_FUTURE_REVISION);
        }
        /* The revision 0 means the transaction's own. So does -1, but only until the first
         * compaction, before which the compact revision is -1. */
        if (revision != 0 && sr_view_lacks_revision(view, revision)) {
            return sr_reject(err, SR_API_COMPACTED);
        }
        /* A compaction can pass this revision while the transaction's own is still readable. */
        if (revision > 0 && revision < read->oldest) {
            read->oldest = revision;
        }
    }
    sr_response_number(&read->body, SR_TAG_TXN_SUCCEEDED, succeeded);
    read->decided = true;
    return SR_OK;
}

/* Opens a ResponseOp and its RangeResponse, to which the range appends without a copy. As in etcd,
 * the header has the transaction's revision, even if the range reads an older one. */
static void begin_range(struct sr_txn_read *read)
{
    const Etcdserverpb__RangeRequest *request = read->branch.ops[read->done]->request_range;
    int64_t revision = request->revision > 0 ? request->revision : read->revision;
    read->response = sr_response_begin(&read->body, SR_TAG_TXN_RESPONSES);
    read->operation = sr_response_begin(&read->body, SR_TAG_OP_RESPONSE_RANGE);
    size_t header = sr_response_begin(&read->body, SR_TAG_RESPONSE_HEADER);
    sr_response_number(&read->body, SR_TAG_HEADER_REVISION, read->revision);
    sr_response_end(&read->body, header);
    read->range = sr_range_new_at(request, revision, &read->body, SR_RESPONSE_BYTES_MAX);
}

static int read_ranges(struct sr_txn_read *read, struct sr_view *view, struct sr_work *work,
                       struct sr_err *err)
{
    while (read->done < read->branch.count) {
        /* The compares or the previous range may have used all work, and a range needs some to
         * start. */
        if (work->left == 0) {
            return SR_AGAIN;
        }
        if (read->range == NULL) {
            begin_range(read);
        }
        SR_TRY(sr_range_continue(read->range, view, work, err));
        /* A range checks the limit only for its records. Headers and counts can still exceed it,
         * and sr_response_end cannot encode a larger length. */
        if (read->body.size > SR_RESPONSE_BYTES_MAX) {
            return sr_reject(err, SR_API_RESPONSE_TOO_LARGE);
        }
        sr_range_free(read->range);
        read->range = NULL;
        /* The inner message ends first, because that can change the length of the outer one. */
        sr_response_end(&read->body, read->operation);
        sr_response_end(&read->body, read->response);
        read->done++;
    }
    return SR_OK;
}

static int decide_and_read(struct sr_txn_read *read, struct sr_view *view, struct sr_work *work,
                           struct sr_err *err)
{
    if (sr_view_disturb_if_purged(view, read->revision)) {
        return SR_AGAIN;
    }
    if (!read->decided) {
        SR_TRY(decide(read, view, work, err));
    }
    return read_ranges(read, view, work, err);
}

int sr_txn_read_step(struct sr_txn_read *read, struct sr_view *view, size_t work_max,
                     struct sr_err *err)
{
    struct sr_work work = {.left = work_max};
    SR_TRY(start_or_restart(read, view, err));
    sr_view_guard(view, &read->guard);
    int status = decide_and_read(read, view, &work, err);
    /* The view may serve other reads next, which must not report to this read's guard. */
    sr_view_guard(view, NULL);
    SR_TRY(status);
    /* Even a finished response is discarded if it is disturbed. The next step restarts the read. */
    return read->guard.is_disturbed ? SR_AGAIN : SR_OK;
}

/* Appends the finished response to @body. The read builds it in a buffer of its own, which a
 * restart can discard. */
void sr_txn_read_pack(struct sr_txn_read *read, struct sr_buf *body)
{
    sr_check(read->decided && read->done == read->branch.count);
    if (body->size > 0) {
        sr_buf_append(body, read->body.data, read->body.size);
        return;
    }
    /* The response may be large, so the buffer is handed over instead of copied. */
    sr_buf_close(body);
    *body = read->body;
    read->body = (struct sr_buf){0};
}

int64_t sr_txn_read_header_revision(const struct sr_txn_read *read)
{
    return read->revision;
}

/* For the node's memory budget. The range adds the candidates that it holds for sorting. */
size_t sr_txn_read_held_bytes(const struct sr_txn_read *read)
{
    return read->body.size + (read->range == NULL ? 0 : sr_range_held_bytes(read->range));
}
