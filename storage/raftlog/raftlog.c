/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the log. Appended entries are buffered in memory. A sync encrypts them as one *frame*, or
 * as several if they are large. Each frame takes one write and one fdatasync.
 *
 * Truncating the tail overwrites nothing: a new frame records which entries are discarded.
 * Truncating the head deletes entire segments, after the vote file names the new oldest one.
 *
 * A *segment* is a zero-filled file of the log, and the *vote file* lists the range of segments.
 * Recovery distinguishes an interrupted write from corruption by two invariants (decision 0006): a
 * frame is written only after the previous one is synced, and only zeros follow the last frame.
 *
 * One thread appends, truncates, and syncs. It alone changes index.last_index, and so reads it
 * without the lock. Other threads may read and release entries.
 */
#include "storage/raftlog/raftlog.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "storage/raftlog/internal.h"

/* A buffer larger than this is freed after use. Smaller ones are reused, but one burst should not
 * occupy memory for good. */
#define KEPT_BYTES_MAX ((size_t)16 * 1024 * 1024)
/* Each release step deletes at least 1/STEP_SHARE of the remainder, so the steps grow if the writer
 * adds segments faster than steps of a fixed size would delete them. */
#define STEP_SHARE 32

/* ---- Buffering ---- */

void sr_raftlog_append(struct sr_raftlog *log, const struct sr_raftlog_entry *entries, size_t count)
{
    struct sr_raftlog_pending *pending = &log->pending;
    for (size_t i = 0; i < count; i++) {
        /* Sizes are stored in 32 bits, which must also hold the frame's padding. */
        sr_check(entries[i].data.size <= UINT32_MAX / 4);
        if (pending->count == pending->capacity) {
            pending->capacity = pending->capacity == 0 ? 64 : pending->capacity * 2;
            pending->starts =
                sr_realloc(pending->starts, pending->capacity * sizeof(*pending->starts));
        }
        pending->starts[pending->count++] = pending->body.size;
        sr_buf_append_u64(&pending->body, entries[i].term);
        sr_buf_append_u32(&pending->body, entries[i].type);
        sr_buf_append_u32(&pending->body, (uint32_t)entries[i].data.size);
        sr_buf_append(&pending->body, entries[i].data.data, entries[i].data.size);
        if (entries[i].term > pending->term_max) {
            pending->term_max = entries[i].term;
        }
    }
}

uint64_t sr_raftlog_next_index(const struct sr_raftlog *log)
{
    return log->pending.base + log->pending.count + 1;
}

void sr_raftlog_truncate(struct sr_raftlog *log, uint64_t index)
{
    struct sr_raftlog_pending *pending = &log->pending;
    sr_check(index > 0);
    /* Entries after base exist only in the buffer, so the disk needs no record of their removal. */
    if (index > pending->base) {
        size_t keep = (size_t)(index - pending->base - 1);
        if (keep < pending->count) {
            pending->body.size = pending->starts[keep];
            pending->count = keep;
        }
        return;
    }
    /* The truncation reaches synced entries, so the next frame must record it. It can replace a
     * pending truncation, which started after base and is thus included. */
    pending->body.size = 0;
    pending->count = 0;
    pending->base = index - 1;
    pending->truncate_from = index;
}

static void pending_clear(struct sr_raftlog_pending *pending, uint64_t base)
{
    if (pending->body.capacity > KEPT_BYTES_MAX) {
        sr_buf_close(&pending->body);
    }
    sr_buf_clear(&pending->body);
    pending->count = 0;
    pending->base = base;
    pending->truncate_from = 0;
    pending->term_max = 0;
}

/* Returns how many entries, starting at @from, fit in one frame. An entry is never split, so the
 * first is taken whatever its size. The result is 0 for a frame that only truncates. Frames are
 * limited because reading one entry decrypts its entire frame. */
static size_t group_count(const struct sr_raftlog_pending *pending, size_t from, size_t *ret_bytes)
{
    size_t start = from < pending->count ? pending->starts[from] : pending->body.size;
    size_t to = from;
    size_t bytes = 0;
    while (to < pending->count) {
        size_t end = to + 1 < pending->count ? pending->starts[to + 1] : pending->body.size;
        if (to > from && end - start > SR_RAFTLOG_BODY_BYTES_MAX) {
            break;
        }
        bytes = end - start;
        to++;
    }
    *ret_bytes = bytes;
    return to - from;
}

/* ---- Writing ---- */

/* Handles a write of @bytes that ran out of space in a preallocated segment, which happens on
 * copy-on-write file systems. The remains of the frame could later follow a shorter one, and the
 * next open would find corruption. So this overwrites them with zeros, or fails the log if it
 * cannot. */
static int undo_write(struct sr_raftlog *log, size_t bytes, struct sr_err *err)
{
    /* @err keeps the original cause. */
    struct sr_err second;
    const uint8_t *zeros = memset(sr_raftlog_aligned(&log->frame, bytes), 0, bytes);
    if (sr_raftlog_write_file(log, log->writer.fd, zeros, bytes, log->writer.end, "zeros",
                              &second) != SR_OK ||
        sr_raftlog_sync_file(log, log->writer.fd, "zeros", &second) != SR_OK) {
        return sr_raftlog_fail(log, err);
    }
    return SR_NO_SPACE;
}

/* Encrypts, writes, and syncs one frame, and then makes it visible to readers. */
static int write_frame(struct sr_raftlog *log, struct sr_raftlog_frame *frame,
                       struct sr_bytes entries, struct sr_err *err)
{
    struct sr_raftlog_writer *writer = &log->writer;
    size_t bytes = sr_raftlog_frame_bytes(frame->body);
    uint8_t tag[SR_AEAD_TAG_BYTES];

    /* A frame that leaves a gap would make the next open fail. */
    sr_check(frame->truncate_from == 0 ? frame->first_index == log->index.last_index + 1
                                       : frame->first_index == frame->truncate_from &&
                                             frame->first_index <= log->index.last_index);
    /* A frame never spans segments. A segment also ends early after a key rotation, or when its
     * entries are to be deleted soon. */
    if (bytes > writer->size - writer->end || sr_raftlog_segment_ends_early(log)) {
        SR_TRY(sr_raftlog_segment_roll(log, bytes, false, err));
    }
    sr_check(writer->end % SR_RAFTLOG_SECTOR == 0 && bytes <= writer->size - writer->end);
    struct sr_raftlog_frame_pos position = {.number = writer->number, .offset = writer->end};
    uint8_t *ciphertext = sr_raftlog_aligned(&log->frame, bytes);
    /* Each frame includes the previous one's tag, so that a missing or reordered frame is
     * detected. */
    memcpy(frame->prev_tag, writer->tag, sizeof(frame->prev_tag));
    SR_TRY(sr_raftlog_frame_encrypt(writer->aead, position, frame, entries, ciphertext, tag, err));
    int status =
        sr_raftlog_write_file(log, writer->fd, ciphertext, bytes, writer->end, "frame", err);
    if (status == SR_NO_SPACE) {
        return undo_write(log, bytes, err);
    }
    SR_TRY(status);
    SR_TRY(sr_raftlog_sync_file(log, writer->fd, "frame", err));
    sr_raftlog_lock(&log->index_mutex);
    sr_raftlog_index_add_frame(&log->index, frame, writer->end);
    sr_raftlog_unlock(&log->index_mutex);
    /* The writer advances only after the sync, so that a retry has the same position and the same
     * predecessor. The retry takes new counters, and so repeats no nonce. */
    memcpy(writer->tag, tag, sizeof(tag));
    writer->end += bytes;
    if (log->frame.capacity > KEPT_BYTES_MAX) {
        sr_buf_close(&log->frame);
    }
    return SR_OK;
}

/* Removes the first @done entries, which are now on disk. */
static void pending_written(struct sr_raftlog_pending *pending, size_t done)
{
    size_t cut = done < pending->count ? pending->starts[done] : pending->body.size;
    for (size_t i = done; i < pending->count; i++) {
        pending->starts[i - done] = pending->starts[i] - cut;
    }
    sr_buf_consume(&pending->body, cut);
    pending->count -= done;
    pending->base += done;
    pending->truncate_from = 0;
}

/* Writes all pending entries, in as many frames as needed. */
static int write_pending(struct sr_raftlog *log, struct sr_err *err)
{
    struct sr_raftlog_pending *pending = &log->pending;
    size_t done = 0;
    int status = SR_OK;

    /* This runs at least once, because a truncation without entries needs a frame too. */
    do {
        size_t bytes = 0;
        struct sr_raftlog_frame frame = {.first_index = pending->base + done + 1};
        frame.count = (uint32_t)group_count(pending, done, &bytes);
        frame.body = (uint32_t)sr_raftlog_body_bytes(bytes);
        /* In a later frame, the truncation would discard the entries that were just written. */
        frame.truncate_from = done == 0 ? pending->truncate_from : 0;
        const uint8_t *body = frame.count > 0 ? pending->body.data + pending->starts[done] : NULL;
        status = write_frame(log, &frame, (struct sr_bytes){body, bytes}, err);
        if (status != SR_OK) {
            if (done > 0) {
                /* The earlier frames are durable. A retry must repeat neither them nor the
                 * truncation. */
                pending_written(pending, done);
            }
            sr_err_prefix(err, "sync the log");
            return status;
        }
        done += frame.count;
    } while (done < pending->count);
    sr_check(pending->base + done == log->index.last_index);
    pending_clear(pending, pending->base + done);
    return SR_OK;
}

int sr_raftlog_sync(struct sr_raftlog *log, struct sr_err *err)
{
    const struct sr_raftlog_pending *pending = &log->pending;
    uint64_t start = sr_clock_monotonic_ns();

    SR_TRY(sr_raftlog_usable(log, err));
    if (pending->count == 0 && pending->truncate_from == 0) {
        return SR_OK;
    }
    /* Open takes an entry with a later term than the vote file as evidence that the file is
     * outdated, and fails. The caller must therefore store the term first. */
    sr_check(pending->term_max <= atomic_load(&log->durable_term));
    /* A hung disk returns no error, so other threads watch this time. */
    atomic_store(&log->sync_since_ns, start);
    int status = write_pending(log, err);
    atomic_store(&log->sync_since_ns, 0);
    SR_TRY(status);
    sr_histogram_observe(&log->metrics.sync_duration, sr_clock_monotonic_ns() - start);
    return SR_OK;
}

uint64_t sr_raftlog_stall_ms(const struct sr_raftlog *log)
{
    uint64_t sync_ns = atomic_load(&log->sync_since_ns);
    uint64_t vote_ns = atomic_load(&log->vote_since_ns);
    /* Take the older of the two writes; 0 means that none is in progress. */
    uint64_t since_ns = sync_ns == 0 || (vote_ns != 0 && vote_ns < sync_ns) ? vote_ns : sync_ns;
    uint64_t now_ns = since_ns == 0 ? 0 : sr_clock_monotonic_ns();
    return now_ns < since_ns ? 0 : (now_ns - since_ns) / 1000000;
}

/* ---- Dropping the prefix ---- */

/* Deletes the @count oldest segments, in memory and on disk. The vote file must already be updated.
 * Otherwise a crash would leave it naming a missing segment, which is corruption. The deletions
 * need no sync, because open repeats them. */
static int drop_segments(struct sr_raftlog *log, size_t count, struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) uint64_t *numbers = sr_calloc(count, sizeof(*numbers));
    uint64_t freed = 0;
    int status = SR_OK;

    sr_raftlog_lock(&log->index_mutex);
    for (size_t i = 0; i < count; i++) {
        numbers[i] = log->index.segments[i].number;
        freed += log->index.segments[i].size;
    }
    /* The index goes first, because readers take a missing file that is still listed for
     * corruption. The slow deletions then run without the lock, which each sync needs. */
    sr_raftlog_index_drop_segments(&log->index, count);
    sr_raftlog_unlock(&log->index_mutex);
    for (size_t i = 0; i < count && status == SR_OK; i++) {
        char name[SR_RAFTLOG_NAME_BYTES];
        sr_check(numbers[i] < log->vote.oldest);
        sr_raftlog_segment_name(numbers[i], name);
        status = sr_raftlog_unlink(log, name, err);
    }
    /* After an error, this subtracts files that remain. The log has then failed, and the next open
     * deletes them and counts again. */
    atomic_fetch_sub(&log->disk_bytes, freed);
    return status;
}

/* Returns how many of the @releasable oldest segments to delete in one step. Syncs stall while a
 * disk discards deleted blocks, so a large release is spread out. */
static size_t step_count(const struct sr_raftlog_index *index, size_t releasable, uint64_t bytes)
{
    size_t count = 0;
    for (uint64_t sum = 0; count < releasable && (sum < bytes || count <= releasable / STEP_SHARE);
         count++) {
        sum += index->segments[count].size;
    }
    return count;
}

static int release_segments(struct sr_raftlog *log, size_t count, uint64_t oldest,
                            struct sr_err *err)
{
    sr_raftlog_lock(&log->vote_mutex);
    sr_check(oldest <= log->vote.newest);
    /* This needs no undo, because a failed write of the vote file fails the log. */
    log->vote.oldest = oldest;
    int status = sr_raftlog_vote_store(log, err);
    sr_raftlog_unlock(&log->vote_mutex);
    SR_TRY(status);
    return drop_segments(log, count, err);
}

int sr_raftlog_release(struct sr_raftlog *log, uint64_t index, uint64_t bytes, struct sr_err *err)
{
    SR_TRY(sr_raftlog_usable(log, err));
    /* This keeps the oldest segments in place between counting and deleting them. */
    sr_raftlog_lock(&log->release_mutex);
    sr_raftlog_lock(&log->index_mutex);
    size_t releasable = sr_raftlog_index_releasable(&log->index, index);
    size_t count = step_count(&log->index, releasable, bytes);
    sr_check(count < log->index.count); /* the newest always stays */
    uint64_t oldest = log->index.segments[count].number;
    sr_raftlog_unlock(&log->index_mutex);
    int status = SR_OK;
    if (count > 0) {
        status = release_segments(log, count, oldest, err);
    }
    sr_raftlog_unlock(&log->release_mutex);
    if (count > 0) {
        /* The reader may have a deleted file open, which keeps its space in use, and may cache
         * decrypted entries that were meant to be destroyed. */
        sr_raftlog_reader_reset(&log->reader);
    }
    SR_TRY(status);
    return count < releasable ? SR_AGAIN : SR_OK;
}

/* Empties the log when a snapshot at @index replaces the state. A truncation cannot do that,
 * because @index may be beyond the last entry, and frames must not leave a gap. So the new segment
 * has no link to a predecessor.
 *
 * The node does this before consensus starts, and then reopens the log. So no reader sees the
 * intermediate index, and the reader's cache need not be reset as after a release. */
int sr_raftlog_reset(struct sr_raftlog *log, uint64_t index, struct sr_err *err)
{
    SR_TRY(sr_raftlog_usable(log, err));
    sr_raftlog_lock(&log->release_mutex);
    sr_raftlog_lock(&log->index_mutex);
    uint64_t last_index = log->index.last_index;
    log->index.last_index = index; /* the next segment starts after this */
    size_t count = log->index.count;
    sr_raftlog_unlock(&log->index_mutex);
    /* One write of the vote file makes the new segment both the oldest and the newest. A crash thus
     * leaves either the old log or the empty one. */
    int status = sr_raftlog_segment_roll(log, 0, true, err);
    if (status == SR_OK) {
        status = drop_segments(log, count, err);
        pending_clear(&log->pending, index);
    } else {
        /* After a lack of space, the old log remains in use. */
        sr_raftlog_lock(&log->index_mutex);
        log->index.last_index = last_index;
        sr_raftlog_unlock(&log->index_mutex);
    }
    sr_raftlog_unlock(&log->release_mutex);
    return status;
}

uint64_t sr_raftlog_disk_bytes(const struct sr_raftlog *log)
{
    return atomic_load(&log->disk_bytes);
}

const struct sr_raftlog_metrics *sr_raftlog_metrics(const struct sr_raftlog *log)
{
    return &log->metrics;
}
