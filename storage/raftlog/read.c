/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads entries from disk. The last frame is cached decrypted, with the position of the next entry,
 * so a sequential read decrypts and scans each frame only once.
 *
 * A *frame* is one write of several entries, which is authenticated as a whole, and a *segment* is
 * a file of frames. Most reads serve the start of a node or a lagging follower, and both read in
 * order.
 *
 * A synced frame never changes, and its position is never reused, so appends and truncations cannot
 * make the cache stale. The index lock is held only for the lookup, so that the writer never waits
 * for a read. A segment can therefore be *released* (deleted) during a read. reader.mutex protects
 * the cache.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/file.h"
#include "base/secret.h"
#include "storage/raftlog/internal.h"

/* A frame buffer larger than this is freed before the next frame is read, so that one large frame
 * does not occupy memory for good. It is twice the 4 MiB at which the writer splits a group of
 * entries into frames. */
#define KEPT_BYTES_MAX ((size_t)8 * 1024 * 1024)

/* An entry's location, copied because the index may change concurrently. */
struct location {
    uint64_t number;
    uint64_t offset;
    uint8_t preamble[SR_RAFTLOG_PREAMBLE_BYTES];
};

static bool locate(struct sr_raftlog *log, uint64_t entry, struct location *ret)
{
    const struct sr_raftlog_segment *segment = NULL;
    sr_raftlog_lock(&log->index_mutex);
    const struct sr_raftlog_ref *ref = sr_raftlog_index_find(&log->index, entry, &segment);
    if (ref != NULL) {
        ret->number = segment->number;
        ret->offset = ref->offset;
        memcpy(ret->preamble, segment->preamble, sizeof(ret->preamble));
    }
    sr_raftlog_unlock(&log->index_mutex);
    return ref != NULL;
}

static void close_segment(struct sr_raftlog_reader *reader)
{
    sr_aead_free(reader->aead);
    reader->aead = NULL;
    if (reader->fd >= 0) {
        close(reader->fd);
    }
    reader->fd = -1;
    reader->number = 0;
    /* Offset 0 holds the segment's header, so it can mean "no frame". The old offset could match a
     * frame of the next segment. */
    reader->offset = 0;
}

static int open_segment(struct sr_raftlog *log, const struct location *location, struct sr_err *err)
{
    struct sr_raftlog_reader *reader = &log->reader;
    char name[SR_RAFTLOG_NAME_BYTES];

    if (reader->number == location->number) {
        return SR_OK;
    }
    close_segment(reader);
    sr_raftlog_segment_name(location->number, name);
    /* Even the newest segment is opened again, because the writer closes its descriptor without
     * regard to readers. A missing file may just have been released, so sr_raftlog_read decides
     * whether that is corruption. */
    reader->fd = openat(log->dir_fd, name, O_RDONLY | O_CLOEXEC);
    if (reader->fd < 0) {
        return sr_err_errno(err, errno == ENOENT ? SR_NOT_FOUND : SR_IO, errno, "open %s", name);
    }
    /* Each segment has its own key, which is derived from its *preamble*, the start of its header.
     * The index has a copy that this process has written or verified, so the header need not be
     * read again. */
    int status = sr_raftlog_epoch_open(&log->identity, SR_RAFTLOG_MAGIC_SEGMENT, location->preamble,
                                       &reader->aead, err);
    if (status == SR_OK) {
        reader->number = location->number;
    } else {
        close_segment(reader);
    }
    return status;
}

/* The index lists only synced frames, so a short read is corruption, and not a write in
 * progress. */
static int read_exactly(int fd, uint8_t *data, size_t size, uint64_t offset, struct sr_err *err)
{
    int64_t got = sr_file_pread(fd, data, size, offset);
    if (got < 0) {
        return sr_err_errno(err, SR_IO, (int)-got, "read");
    }
    return (size_t)got == size ? SR_OK : sr_err_set(err, SR_CORRUPT, "truncated");
}

static int load_frame(struct sr_raftlog *log, uint64_t offset, struct sr_err *err)
{
    struct sr_raftlog_reader *reader = &log->reader;
    struct sr_raftlog_frame_pos position = {.number = reader->number, .offset = offset};
    uint8_t tag[SR_AEAD_TAG_BYTES];

    if (reader->offset == offset) {
        return SR_OK;
    }
    /* Invalidate the cache first, because an error below leaves the buffer partly overwritten. */
    reader->offset = 0;
    if (reader->bytes.capacity > KEPT_BYTES_MAX) {
        sr_buf_close(&reader->bytes);
    }
    sr_buf_clear(&reader->bytes);
    /* The header is authenticated by itself, so that a corrupt size cannot cause a huge
     * allocation. */
    uint8_t *bytes = sr_buf_extend(&reader->bytes, SR_RAFTLOG_SECTOR);
    SR_TRY(read_exactly(reader->fd, bytes, SR_RAFTLOG_SECTOR, offset, err));
    SR_TRY(sr_raftlog_frame_header_decrypt(reader->aead, position, bytes, &reader->frame, err));
    size_t rest = sr_raftlog_frame_bytes(reader->frame.body) - SR_RAFTLOG_SECTOR;
    if (rest > 0) {
        /* This can move the buffer, so the pointer to the first sector is not used again. */
        sr_buf_extend(&reader->bytes, rest);
        SR_TRY(read_exactly(reader->fd, reader->bytes.data + SR_RAFTLOG_SECTOR, rest,
                            offset + SR_RAFTLOG_SECTOR, err));
    }
    /* The returned tag, which links a frame to the next, is not needed here. The index has only
     * frames that this process has written or whose links it has verified, and authentication
     * covers the position. */
    SR_TRY(sr_raftlog_frame_decrypt(reader->aead, position, &reader->frame, reader->bytes.data, tag,
                                    err));
    reader->offset = offset;
    reader->at_index = reader->frame.first_index;
    reader->at_offset = 0;
    return SR_OK;
}

/* Copies entry @index out of the cached frame. Another thread can replace the frame as soon as the
 * mutex is released. */
static int copy_entry(struct sr_raftlog_reader *cached, uint64_t index, struct sr_buf *scratch,
                      struct sr_raftlog_entry *ret, struct sr_err *err)
{
    struct sr_reader reader =
        sr_reader_of(cached->bytes.data + SR_RAFTLOG_FRAME_HEADER, cached->frame.body);
    struct sr_raftlog_entry entry = {0};

    /* Entries vary in size, and can be parsed only forward. */
    if (index < cached->at_index) {
        cached->at_index = cached->frame.first_index;
        cached->at_offset = 0;
    }
    reader.offset = cached->at_offset;
    sr_check(index >= cached->at_index);
    while (cached->at_index <= index) {
        entry = sr_raftlog_entry_read(&reader);
        cached->at_index++;
        cached->at_offset = reader.offset;
    }
    if (reader.failed) {
        /* The cached position is no longer that of an entry, so the next read must load the frame
         * again. */
        cached->offset = 0;
        return sr_err_set(err, SR_CORRUPT, "its entries do not match its size");
    }
    sr_buf_clear(scratch);
    sr_buf_append(scratch, entry.data.data, entry.data.size);
    entry.data.data = scratch->data;
    *ret = entry;
    return SR_OK;
}

static int read_entry(struct sr_raftlog *log, uint64_t index, struct sr_buf *scratch,
                      struct location *location, struct sr_raftlog_entry *ret_entry,
                      struct sr_err *err)
{
    SR_TRY(open_segment(log, location, err));
    SR_TRY(load_frame(log, location->offset, err));
    return copy_entry(&log->reader, index, scratch, ret_entry, err);
}

int sr_raftlog_read(struct sr_raftlog *log, uint64_t index, struct sr_buf *scratch,
                    struct sr_raftlog_entry *ret_entry, struct sr_err *err)
{
    struct location location;
    SR_TRY(sr_raftlog_usable(log, err));
    /* Open may have skipped old segments, for which the index has no frames yet. */
    SR_TRY(sr_raftlog_old_load(log, index, err));
    if (!locate(log, index, &location)) {
        return sr_err_set(err, SR_NOT_FOUND, "entry %llu is not in the log",
                          (unsigned long long)index);
    }
    sr_raftlog_lock(&log->reader.mutex);
    int status = read_entry(log, index, scratch, &location, ret_entry, err);
    sr_raftlog_unlock(&log->reader.mutex);
    /* A release removes a segment from the index before it deletes the file. So a second lookup
     * distinguishes that race from data loss. */
    if (status == SR_NOT_FOUND && locate(log, index, &location)) {
        status = sr_err_set(err, SR_CORRUPT, "the segment is missing");
    }
    if (status == SR_OK || status == SR_NOT_FOUND) {
        return status;
    }
    sr_err_prefix(err, "read entry %llu: segment %llu: frame at %llu", (unsigned long long)index,
                  (unsigned long long)location.number, (unsigned long long)location.offset);
    /* After an I/O error, the disk cannot be trusted for writes either. A shortage of descriptors
     * has another status, and can be retried. Corruption of one frame is left to the caller,
     * because it does not make the outcome of a write unknown. */
    return status == SR_IO ? sr_raftlog_fail(log, err) : status;
}

void sr_raftlog_reader_init(struct sr_raftlog_reader *reader)
{
    reader->fd = -1;
    sr_check(pthread_mutex_init(&reader->mutex, NULL) == 0);
}

/* Called after a release. An open descriptor would keep the deleted file on disk, and the cache may
 * hold a key that is being destroyed. The entire capacity is wiped, because an earlier frame may
 * have been larger. This buffer needs that because it stays in use. The log does not wipe the
 * buffers that it frees: an erasure excludes freed memory (docs/operations/erasure.md), and a seal
 * overwrites it. */
void sr_raftlog_reader_reset(struct sr_raftlog_reader *reader)
{
    sr_raftlog_lock(&reader->mutex);
    close_segment(reader);
    sr_secret_wipe(reader->bytes.data, reader->bytes.capacity);
    sr_raftlog_unlock(&reader->mutex);
}

/* Takes no lock, because no thread may use a log that is being closed. */
void sr_raftlog_reader_close(struct sr_raftlog_reader *reader)
{
    close_segment(reader);
    sr_buf_close(&reader->bytes);
    pthread_mutex_destroy(&reader->mutex);
}
