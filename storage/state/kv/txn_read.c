/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs read-only transactions in batches on the client event loops:
 *
 *    compares ──path──► check ranges ──► each range in order ──► done
 *
 * A read uses one revision, although each batch may have a different view. If compaction removes
 * that revision, or an erasure some of its records, the read restarts at a newer one. Nothing has
 * been sent yet, so this is invisible to the client.
 */
#include "base/alloc.h"
#include "base/check.h"
#include "proto/limits.h"
#include "proto/validate.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/state/kv/response.h"
#include "storage/state/kv/txn_path.h"

#define RESTARTS_MAX 3

enum { TXN_SUCCEEDED = 2, TXN_RESPONSES = 3 };
enum { OP_RANGE = 1, RANGE_HEADER = 1, HEADER_REVISION = 3 };

struct sr_txn_read {
    const Etcdserverpb__TxnRequest *request;
    int64_t revision; /* 0: not started */
    int64_t oldest;   /* the oldest revision that it reads */
    unsigned restarts;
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

static int reject_read(enum sr_api_error error, enum sr_api_error *ret_error, struct sr_err *err)
{
    *ret_error = error;
    return sr_err_set(err, SR_INVALID, "%s", sr_api_error_text(error));
}

struct sr_txn_read *sr_txn_read_new(const Etcdserverpb__TxnRequest *request)
{
    sr_check(sr_txn_is_read_only(request));
    struct sr_txn_read *read = sr_zalloc(sizeof(*read));
    read->request = request;
    return read;
}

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

/* Start, or check that neither compaction nor an erasure has removed what is read. */
static int start_or_restart(struct sr_txn_read *read, struct sr_view *view,
                            enum sr_api_error *ret_error, struct sr_err *err)
{
    bool is_erased = read->guard.is_disturbed;
    if (is_erased || (read->revision != 0 && read->oldest < sr_view_compact_revision(view))) {
        if (read->restarts == RESTARTS_MAX) {
            return reject_read(is_erased ? SR_API_READ_ERASED : SR_API_COMPACTED, ret_error, err);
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

/* Choose the branch, and check that the revisions of its ranges can be read. */
static int decide(struct sr_txn_read *read, struct sr_view *view, struct sr_work *work,
                  enum sr_api_error *ret_error, struct sr_err *err)
{
    SR_TRY(sr_txn_path_decide(&read->path, read->request, view, read->revision, work, err));
    read->path.offset = 0;
    bool succeeded = sr_txn_path_next(&read->path);
    read->branch = sr_txn_branch_of(read->request, succeeded);
    for (size_t i = 0; i < read->branch.count; i++) {
        int64_t revision = read->branch.ops[i]->request_range->revision;
        if (revision > read->revision) {
            return reject_read(SR_API_FUTURE_REVISION, ret_error, err);
        }
        if (revision != 0 && sr_view_lacks_revision(view, revision)) {
            return reject_read(SR_API_COMPACTED, ret_error, err);
        }
        if (revision > 0 && revision < read->oldest) {
            read->oldest = revision;
        }
    }
    sr_response_number(&read->body, SR_RESPONSE_NUMBER(TXN_SUCCEEDED), succeeded);
    read->decided = true;
    return SR_OK;
}

static void begin_range(struct sr_txn_read *read)
{
    const Etcdserverpb__RangeRequest *request = read->branch.ops[read->done]->request_range;
    int64_t revision = request->revision > 0 ? request->revision : read->revision;
    read->response = sr_response_begin(&read->body, SR_RESPONSE_BYTES(TXN_RESPONSES));
    read->operation = sr_response_begin(&read->body, SR_RESPONSE_BYTES(OP_RANGE));
    size_t header = sr_response_begin(&read->body, SR_RESPONSE_BYTES(RANGE_HEADER));
    sr_response_number(&read->body, SR_RESPONSE_NUMBER(HEADER_REVISION), read->revision);
    sr_response_end(&read->body, header);
    read->range = sr_range_new_at(request, revision, &read->body, SR_RESPONSE_BYTES_MAX);
}

static int read_ranges(struct sr_txn_read *read, struct sr_view *view, struct sr_work *work,
                       enum sr_api_error *ret_error, struct sr_err *err)
{
    while (read->done < read->branch.count) {
        if (work->left == 0) {
            return SR_AGAIN;
        }
        if (read->range == NULL) {
            begin_range(read);
        }
        SR_TRY(sr_range_continue(read->range, view, work, ret_error, err));
        if (read->body.size > SR_RESPONSE_BYTES_MAX) {
            return reject_read(SR_API_RESPONSE_TOO_LARGE, ret_error, err);
        }
        sr_range_free(read->range);
        read->range = NULL;
        sr_response_end(&read->body, read->operation);
        sr_response_end(&read->body, read->response);
        read->done++;
    }
    return SR_OK;
}

static int decide_and_read(struct sr_txn_read *read, struct sr_view *view, struct sr_work *work,
                           enum sr_api_error *ret_error, struct sr_err *err)
{
    if (!read->decided) {
        SR_TRY(decide(read, view, work, ret_error, err));
    }
    return read_ranges(read, view, work, ret_error, err);
}

int sr_txn_read_step(struct sr_txn_read *read, struct sr_view *view, size_t work_max,
                     enum sr_api_error *ret_error, struct sr_err *err)
{
    struct sr_work work = {.left = work_max};
    SR_TRY(start_or_restart(read, view, ret_error, err));
    sr_view_guard(view, &read->guard);
    int status = decide_and_read(read, view, &work, ret_error, err);
    sr_view_guard(view, NULL);
    SR_TRY(status);
    return read->guard.is_disturbed ? SR_AGAIN : SR_OK;
}

void sr_txn_read_pack(struct sr_txn_read *read, struct sr_buf *body)
{
    sr_check(read->decided && read->done == read->branch.count);
    if (body->size > 0) {
        sr_buf_append(body, read->body.data, read->body.size);
        return;
    }
    sr_buf_close(body);
    *body = read->body;
    read->body = (struct sr_buf){0};
}

int64_t sr_txn_read_header_revision(const struct sr_txn_read *read)
{
    return read->revision;
}

size_t sr_txn_read_held_bytes(const struct sr_txn_read *read)
{
    return read->body.size + (read->range == NULL ? 0 : sr_range_held_bytes(read->range));
}
