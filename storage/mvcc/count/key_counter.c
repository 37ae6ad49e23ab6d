/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the keys of a range for a Range response. A scan for each page would make paging
 * quadratic, so this uses and fills the count index, which caches the counts of blocks of
 * consecutive keys.
 *
 * It walks the interval in key order. It sums the blocks that the index knows, and scans the rest
 * in pieces. A piece ends with its block, with the interval, or after the work for as many keys as
 * a block should have. Deleted keys count toward that work, because they also take time to scan.
 * Each piece becomes a block, except for the short ones at the edges of the interval, which would
 * fragment the index.
 *
 * The index counts hidden records too, so a block that overlaps a hidden subject is scanned.
 *
 * A subject is a person's key prefix. It is hidden from clients while its erasure is pending,
 * which adds no version and so does not update the index. Each scan therefore keeps two counts:
 * the stored keys for the index, and the visible ones for the caller.
 */
#include "storage/mvcc/count/key_counter.h"

#include "base/alloc.h"
#include "base/check.h"
#include "storage/mvcc/count/count_index.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/store_internal.h"

struct sr_key_counter {
    struct sr_bytes end;
    int64_t revision;
    struct sr_buf position; /* the keys from here on are not counted yet */
    bool is_done;
    struct {
        size_t work_left; /* 0: no piece is being scanned */
        struct sr_buf begin;
        struct sr_buf block_end;
        bool begins_block;
        int64_t stored; /* its keys so far, with hidden and erased ones */
    } piece;
};

/* Compares the ends of two intervals. SR_NO_END is the byte 0, which as bytes would sort first
 * instead of last. */
static bool ends_before(struct sr_bytes a, struct sr_bytes b)
{
    return !sr_bytes_equal(a, SR_NO_END) &&
           (sr_bytes_equal(b, SR_NO_END) || sr_bytes_compare(a, b) < 0);
}

/* Moves to @end, the end of what was counted. */
static void move_to(struct sr_key_counter *counter, struct sr_bytes end)
{
    sr_buf_clear(&counter->position);
    sr_buf_append(&counter->position, end.data, end.size);
    counter->is_done = !ends_before(end, counter->end);
}

/* Moves to the smallest key that is greater than @key. */
static void move_past(struct sr_key_counter *counter, struct sr_bytes key)
{
    sr_buf_clear(&counter->position);
    sr_buf_append(&counter->position, key.data, key.size);
    sr_buf_append_u8(&counter->position, 0);
}

struct sr_key_counter *sr_key_counter_new(const struct sr_interval *interval, struct sr_bytes after,
                                          int64_t revision)
{
    /* An empty end denotes a single key, which the comparisons of ends here do not handle. */
    sr_check(interval->end.size > 0);
    struct sr_key_counter *counter = sr_zalloc(sizeof(*counter));
    counter->end = interval->end;
    counter->revision = revision;
    /* The range has already counted the keys up to @after. An empty @after sorts before every
     * key. */
    if (sr_bytes_compare(after, interval->begin) >= 0) {
        move_past(counter, after);
    } else {
        sr_buf_append(&counter->position, interval->begin.data, interval->begin.size);
    }
    return counter;
}

void sr_key_counter_free(struct sr_key_counter *counter)
{
    if (counter != NULL) {
        /* These are plaintext key names, which are as confidential as values. */
        sr_buf_wipe(&counter->position);
        sr_buf_wipe(&counter->piece.begin);
        sr_buf_wipe(&counter->piece.block_end);
        sr_free(counter);
    }
}

/* Sums the known blocks from the position up to the next hidden subject. Returns false if no block
 * could be summed. */
static bool sum_blocks(struct sr_key_counter *counter, struct sr_view *view, struct sr_work *work,
                       int64_t *count)
{
    struct sr_interval interval = {sr_buf_bytes(&counter->position), counter->end};
    const struct sr_hidden_subject *hidden = sr_view_next_hidden(view, interval.begin);

    /* The position is inside a hidden subject, whose keys the cached counts would reveal. */
    if (hidden != NULL && sr_bytes_compare(hidden->prefix, interval.begin) <= 0) {
        return false;
    }
    if (hidden != NULL && ends_before(hidden->prefix, interval.end)) {
        interval.end = hidden->prefix;
    }
    /* Erased keys need no check here. If one was live at this revision, its block has changed
     * since, and after an erasure the index rejects such blocks. No piece is in progress, so its
     * buffer is free to receive the end. */
    if (!sr_count_index_sum(view->store->counts, &interval, counter->revision, work, count,
                            &counter->piece.block_end)) {
        return false;
    }
    move_to(counter, sr_buf_bytes(&counter->piece.block_end));
    return true;
}

/* A piece stops at the end of its block, because the next block may be known. Other threads may
 * split or merge blocks meanwhile. That is harmless, because the piece is recorded with its own
 * bounds. */
static void begin_piece(struct sr_key_counter *counter, struct sr_view *view)
{
    struct sr_bytes position = sr_buf_bytes(&counter->position);

    counter->piece.work_left = sr_count_index_block(
        view->store->counts, position, &counter->piece.block_end, &counter->piece.begins_block);
    counter->piece.stored = 0;
    sr_buf_clear(&counter->piece.begin);
    sr_buf_append(&counter->piece.begin, position.data, position.size);
}

static void record_piece(const struct sr_key_counter *counter, struct sr_view *view)
{
    struct sr_interval piece = {sr_buf_bytes(&counter->piece.begin),
                                sr_buf_bytes(&counter->position)};

    sr_count_index_record(view->store->counts, &piece, counter->revision, counter->piece.stored);
}

/* Counts the keys that @scan, which shows hidden ones, returns. Errors as for sr_scan_step. */
static int count_keys(struct sr_key_counter *counter, struct sr_view *view, struct sr_scan *scan,
                      struct sr_work *work, int64_t *count, struct sr_err *err)
{
    for (;;) {
        struct sr_bytes key;
        struct sr_version version;
        SR_TRY(sr_scan_step(scan, work, &key, &version, err));
        counter->piece.stored++;
        if (sr_view_find_hidden(view, key) != NULL) {
            continue;
        }
        /* A key that was live at this revision may have been erased since, and a range omits it. */
        int status = sr_view_check_erased(view, key, &version, counter->revision, work, err);
        if (status != SR_OK && status != SR_NOT_FOUND) {
            return status;
        }
        *count += status == SR_OK;
    }
}

/* Scans until the piece ends or @work is exhausted. */
static int scan_piece(struct sr_key_counter *counter, struct sr_view *view, struct sr_work *work,
                      int64_t *count, struct sr_err *err)
{
    struct sr_bytes block_end = sr_buf_bytes(&counter->piece.block_end);
    bool ends_block = !ends_before(counter->end, block_end);
    struct sr_interval interval = {sr_buf_bytes(&counter->position),
                                   ends_block ? block_end : counter->end};
    /* The caller's budget ends this batch, so that a long count does not block its thread. The
     * piece's budget decides the size of a block, and so carries over into the next batch. */
    size_t budget = work->left < counter->piece.work_left ? work->left : counter->piece.work_left;
    struct sr_work part = {.left = budget};
    struct sr_scan *scan = NULL;
    SR_TRY(sr_scan_open(view, &interval, counter->revision, NULL, &scan, err));
    /* The count for the index must include hidden keys. count_keys omits them from the result. */
    view->shows_hidden = true;
    int status = count_keys(counter, view, scan, &part, count, err);
    view->shows_hidden = false;
    /* The extra unit is for the seek, so that empty pieces also use up the budget. */
    sr_work_spend(work, 1 + budget - part.left);
    counter->piece.work_left -= budget - part.left;
    /* The position is in the scan's memory, so it is copied before the scan is closed. */
    if (status == SR_AGAIN) {
        move_past(counter, sr_scan_position(scan));
    }
    sr_scan_close(scan);
    /* SR_AGAIN is the end of the budget, and SR_NOT_FOUND that of the interval. After any other
     * status, the counts may be ahead of the position, so the counter cannot continue. */
    if (status != SR_AGAIN && status != SR_NOT_FOUND) {
        return status;
    }
    bool is_block = counter->piece.work_left == 0;
    /* The budget may run out at a key whose successor is the end of the interval. The piece is
     * complete then too. Otherwise the counter would continue with an empty interval, which costs
     * another seek, and possibly another batch. */
    if (status == SR_NOT_FOUND || sr_bytes_equal(sr_buf_bytes(&counter->position), interval.end)) {
        move_to(counter, interval.end);
        /* A short piece is recorded if it is an entire block, because that adds no bound. */
        is_block |= counter->piece.begins_block && ends_block;
        counter->piece.work_left = 0;
    }
    if (is_block) {
        record_piece(counter, view);
    }
    return SR_OK;
}

int sr_key_counter_step(struct sr_key_counter *counter, struct sr_view *view, struct sr_work *work,
                        int64_t *count, struct sr_err *err)
{
    /* The work depends on what this node has cached. Apply must charge the same on all members. */
    sr_check(!sr_view_is_writer(view));
    while (!counter->is_done) {
        if (work->left == 0) {
            return SR_AGAIN;
        }
        /* A piece in progress is finished first. Skipping ahead would leave keys out of the count
         * that it records. */
        if (counter->piece.work_left == 0) {
            if (sum_blocks(counter, view, work, count)) {
                continue;
            }
            begin_piece(counter, view);
        }
        SR_TRY(scan_piece(counter, view, work, count, err));
    }
    return SR_OK;
}
