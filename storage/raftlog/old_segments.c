/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads segments that have a successor, and are therefore immutable. Opening the log may leave them
 * unread. The index then has a summary of each, from its successor's header: which entries it
 * holds, but not where their frames are.
 *
 * The summary includes the entries of earlier segments that the segment has truncated and replaced.
 * Otherwise an erasure could release the segment with the old copy of an entry, and report the
 * entry as gone while the new copy is on disk (decision 0241).
 *
 * Reads rely only on verified frames: an entry is read when neither its segment nor any later one
 * is unread.
 *
 * No lock is held while a file is read. If a segment is released in the meantime, any error in
 * reading it is ignored, because its entries are no longer needed.
 *
 * A *segment* is a file of the log, and a *frame* is one write in it. Old entries are seldom
 * needed, mostly by a lagging follower, and reading a gigabyte of them would delay each start. They
 * are verified on first use, or by the *scrub*, the periodic check for corruption. To *release* a
 * segment is to delete it.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/raftlog/internal.h"

static int in_segment(int status, uint64_t number, struct sr_err *err)
{
    SR_TRY_PREFIX(status, err, "segment %llu", (unsigned long long)number);
    return SR_OK;
}

/* Reads the successor's header, which records where segment @number ends. The segment alone cannot
 * show that: frames that were lost at its end would look like unused space. */
static int read_successor(struct sr_raftlog *log, uint64_t number,
                          struct sr_raftlog_segment_header *ret, struct sr_err *err)
{
    SR_TRY(in_segment(sr_raftlog_scan_header(log, number + 1, ret, err), number + 1, err));

    /* Only the first segment of a log has no predecessor. To the scan, an end of 0 would mean
     * "newest segment", whose last frame may be incomplete. */
    if (ret->prev_end < SR_RAFTLOG_SECTOR) {
        return sr_err_set(err, SR_CORRUPT, "segment %llu has no predecessor in its header",
                          (unsigned long long)number + 1);
    }
    return SR_OK;
}

int sr_raftlog_old_scan(struct sr_raftlog *log, struct sr_raftlog_index *index, uint64_t number,
                        struct sr_raftlog_scan *ret, struct sr_err *err)
{
    struct sr_raftlog_segment_header next = {0};
    SR_TRY(read_successor(log, number, &next, err));
    SR_TRY(in_segment(sr_raftlog_scan_segment(log, index, number, next.prev_end, ret, err), number,
                      err));
    int status = SR_OK;
    /* Each frame includes the tag of the one before, so the last tag vouches for the entire
     * segment. This detects a valid segment from another copy of the log. */
    if (memcmp(ret->tag, next.prev_tag, sizeof(ret->tag)) != 0 ||
        next.next_index != index->last_index + 1) {
        status = sr_err_set(err, SR_CORRUPT, "its end does not match its successor's header");
    }
    return in_segment(status, number, err);
}

/* ---- Skipping a segment at open ---- */

/* Detects a truncated file without reading it. The size also counts toward the log's disk usage. */
static int read_size(struct sr_raftlog *log, uint64_t number, uint64_t min_size, uint64_t *ret_size,
                     struct sr_err *err)
{
    char name[SR_RAFTLOG_NAME_BYTES];
    struct stat info;

    sr_raftlog_segment_name(number, name);
    if (fstatat(log->dir_fd, name, &info, 0) != 0) {
        return sr_err_errno(err, SR_IO, errno, "stat");
    }
    *ret_size = (uint64_t)info.st_size;
    /* The file may be smaller than it was created, because open trims unused space. */
    return *ret_size < min_size ? sr_err_set(err, SR_CORRUPT, "truncated") : SR_OK;
}

int sr_raftlog_old_skip(struct sr_raftlog *log, uint64_t number, struct sr_raftlog_scan *ret,
                        struct sr_err *err)
{
    struct sr_raftlog_segment_header next = {0};
    SR_TRY(read_successor(log, number, &next, err));
    SR_TRY(in_segment(sr_raftlog_scan_header(log, number, &ret->header, err), number, err));
    SR_TRY(in_segment(read_size(log, number, next.prev_end, &ret->size, err), number, err));
    /* One imaginary frame stands for the segment. It starts before the end of the log if the
     * segment has replaced entries, or has only truncated them. */
    uint64_t end = log->index.last_index + 1;
    /* prev_first is 0 if the segment held no entries. Only the start of its successor then shows
     * whether it has truncated the log. */
    uint64_t first = next.prev_first != 0 ? next.prev_first : next.next_index;
    struct sr_raftlog_frame summary = {.first_index = end};
    if (first < end) {
        summary.truncate_from = summary.first_index = first;
    }
    /* The indexes come from authenticated headers. The frames are checked against the successor's
     * header when the segment is read. */
    summary.count = (uint32_t)(next.next_index - summary.first_index);
    struct sr_raftlog_segment *segment =
        sr_raftlog_index_add_segment(&log->index, number, ret->size, ret->header.preamble);
    segment->unread = true;
    /* The offset 0 is a placeholder. A read replaces the summary with the real frames before it
     * uses an offset. */
    sr_raftlog_index_add_frame(&log->index, &summary, 0);
    return SR_OK;
}

/* ---- Reading a segment while the log is open ---- */

/* Returns the position of the newest unread segment, or the number of segments if all are read. */
static size_t newest_unread(const struct sr_raftlog_index *index)
{
    for (size_t position = index->count; position-- > 0;) {
        if (index->segments[position].unread) {
            return position;
        }
    }
    return index->count;
}

/* Verifies segment @number. If it is the newest unread one, adds its frames to the index. Only then
 * have all frames been verified that may have replaced its entries. */
static int read_segment(struct sr_raftlog *log, uint64_t number, uint64_t *ret_bytes,
                        struct sr_err *err)
{
    struct sr_raftlog_index *index = &log->index;
    /* Scan into a private index, so that the writer does not wait for this read. */
    struct sr_raftlog_index read = {0};
    struct sr_raftlog_scan scan = {0};
    int status = sr_raftlog_old_scan(log, &read, number, &scan, err);

    sr_raftlog_lock(&log->index_mutex);
    /* Another thread may have released or filled the segment in the meantime. */
    size_t position = newest_unread(index);
    if (number < index->segments[0].number) {
        status = SR_OK; /* released */
    } else if (status == SR_OK && position < index->count &&
               index->segments[position].number == number) {
        sr_raftlog_index_fill(index, position, &read);
    }
    sr_raftlog_unlock(&log->index_mutex);
    sr_raftlog_index_close(&read);
    *ret_bytes = scan.end;
    return status;
}

/* Returns the next segment that must be read to locate @entry, or 0. They are read newest first, as
 * read_segment requires. A later segment matters even if that of @entry has been read, because it
 * may have replaced the entry. An entry that is not in the index needs no read, because the
 * summaries cover all entries. */
static uint64_t next_needed(struct sr_raftlog *log, uint64_t entry)
{
    const struct sr_raftlog_index *index = &log->index;
    const struct sr_raftlog_segment *holder = NULL;
    uint64_t number = 0;

    sr_raftlog_lock(&log->index_mutex);
    size_t position = newest_unread(index);
    if (position < index->count && sr_raftlog_index_find(index, entry, &holder) != NULL &&
        holder->number <= index->segments[position].number) {
        number = index->segments[position].number;
    }
    sr_raftlog_unlock(&log->index_mutex);
    return number;
}

int sr_raftlog_old_load(struct sr_raftlog *log, uint64_t entry, struct sr_err *err)
{
    uint64_t number = 0;
    uint64_t bytes = 0;
    int status = SR_OK;

    while (status == SR_OK && (number = next_needed(log, entry)) != 0) {
        status = read_segment(log, number, &bytes, err);
    }
    /* As for a write, an I/O error means that the disk cannot be trusted. A shortage of memory or
     * descriptors has another status, and can be retried. */
    return status == SR_IO ? sr_raftlog_fail(log, err) : status;
}

/* Drops a scrubbed segment from the page cache, so that it does not displace useful pages. Errors
 * are ignored, because no result depends on this, and the file may have been released. */
static void drop_from_cache(struct sr_raftlog *log, uint64_t number)
{
    char name[SR_RAFTLOG_NAME_BYTES];

    sr_raftlog_segment_name(number, name);
    int fd = openat(log->dir_fd, name, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
        close(fd);
    }
}

/* Verifies one segment per call, so that the caller can pace the scrub. Segments that were read
 * before are included, because a disk can corrupt them later. SR_NOT_FOUND ends the pass. Errors do
 * not fail the log here: the scrubber retries after a shortage, and otherwise stops the node. */
int sr_raftlog_scrub(struct sr_raftlog *log, uint64_t below, uint64_t *ret_number,
                     uint64_t *ret_bytes, struct sr_err *err)
{
    sr_raftlog_lock(&log->index_mutex);
    uint64_t oldest = log->index.segments[0].number;
    uint64_t newest = log->index.segments[log->index.count - 1].number;
    sr_raftlog_unlock(&log->index_mutex);

    /* The newest segment is still being written. The scrub moves from new to old, which also fills
     * in the index. */
    below = below < newest ? below : newest;
    if (below <= oldest) {
        return SR_NOT_FOUND;
    }
    SR_TRY(read_segment(log, below - 1, ret_bytes, err));
    drop_from_cache(log, below - 1);
    *ret_number = below - 1;
    return SR_OK;
}
