/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads segments that have a successor, and are therefore immutable. Opening the log may leave them
 * unread. The index then has an estimate from their headers: each holds the entries from its own
 * first index to that of its successor.
 *
 * The estimate is wrong where a frame has truncated and replaced entries of an earlier segment,
 * with these consequences:
 *   1. An entry is never in an earlier segment than estimated, so none is released too soon.
 *   2. An entry is read only when neither its segment nor any later one is unread.
 *   3. The log may prove to start earlier than reported at open, with entries that were released.
 *
 * No lock is held while a file is read. A segment that is released in the meantime is not an error.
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

static int read_successor(struct sr_raftlog *log, uint64_t number,
                          struct sr_raftlog_segment_header *ret, struct sr_err *err)
{
    SR_TRY(in_segment(sr_raftlog_scan_header(log, number + 1, ret, err), number + 1, err));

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
    if (memcmp(ret->tag, next.prev_tag, sizeof(ret->tag)) != 0 ||
        next.next_index != index->last_index + 1) {
        status = sr_err_set(err, SR_CORRUPT, "its end does not match its successor's header");
    }
    return in_segment(status, number, err);
}

/* ---- Skipping a segment at open ---- */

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
    return *ret_size < min_size ? sr_err_set(err, SR_CORRUPT, "truncated") : SR_OK;
}

int sr_raftlog_old_skip(struct sr_raftlog *log, uint64_t number, struct sr_raftlog_scan *ret,
                        struct sr_err *err)
{
    struct sr_raftlog_segment_header next = {0};
    struct sr_raftlog_frame estimate = {.first_index = log->index.last_index + 1};
    SR_TRY(read_successor(log, number, &next, err));
    SR_TRY(in_segment(sr_raftlog_scan_header(log, number, &ret->header, err), number, err));
    SR_TRY(in_segment(read_size(log, number, next.prev_end, &ret->size, err), number, err));
    if (next.next_index < estimate.first_index) {
        estimate.truncate_from = next.next_index;
    } else {
        estimate.count = (uint32_t)(next.next_index - estimate.first_index);
    }
    struct sr_raftlog_segment *segment =
        sr_raftlog_index_add_segment(&log->index, number, ret->size, ret->header.preamble);
    segment->unread = true;
    sr_raftlog_index_add_frame(&log->index, &estimate, 0);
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

/* Verifies segment @number. If it is the newest unread one, adds its frames to the index. */
static int read_segment(struct sr_raftlog *log, uint64_t number, uint64_t *ret_bytes,
                        struct sr_err *err)
{
    struct sr_raftlog_index *index = &log->index;
    struct sr_raftlog_index read = {0};
    struct sr_raftlog_scan scan = {0};
    int status = sr_raftlog_old_scan(log, &read, number, &scan, err);

    sr_raftlog_lock(&log->index_mutex);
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

/* Returns the next segment that must be read to locate @entry, or 0. */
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
    return status == SR_IO ? sr_raftlog_fail(log, err) : status;
}

/* Drops a scrubbed segment from the page cache, so that it does not displace useful pages. */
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

int sr_raftlog_scrub(struct sr_raftlog *log, uint64_t below, uint64_t *ret_number,
                     uint64_t *ret_bytes, struct sr_err *err)
{
    sr_raftlog_lock(&log->index_mutex);
    uint64_t oldest = log->index.segments[0].number;
    uint64_t newest = log->index.segments[log->index.count - 1].number;
    sr_raftlog_unlock(&log->index_mutex);

    below = below < newest ? below : newest;
    if (below <= oldest) {
        return SR_NOT_FOUND;
    }
    SR_TRY(read_segment(log, below - 1, ret_bytes, err));
    drop_from_cache(log, below - 1);
    *ret_number = below - 1;
    return SR_OK;
}
