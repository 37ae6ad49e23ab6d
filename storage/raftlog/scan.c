/* SPDX-License-Identifier: Apache-2.0
 *
 * Scans an entire segment, authenticating and decrypting every frame, so that corruption is
 * detected at startup or by a scrub rather than only when a follower needs an entry.
 *
 * A *segment* is a file that is filled with zeros before use, and a *frame* is one synced write in
 * it. A disk writes each sector atomically, but in any order. A failed authentication alone cannot
 * distinguish a torn frame, which must be dropped, from a corrupt one, which may hold an
 * acknowledged write (decision 0006). An older segment has no such ambiguity, because its successor
 * records where it ends.
 *
 * In the newest segment, the last valid frame is followed by one of:
 * - only zeros: the end of the log
 * - a torn write: some sectors of one frame, at least one of them still zeros, followed only by
 *   zeros. If its header is missing, its end is unknown, so all later bytes count as part of
 *   it unless they include a valid frame header
 * - anything else: corruption
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/file.h"
#include "storage/raftlog/internal.h"

/* A segment being scanned, entirely in memory. */
struct scan {
    struct sr_raftlog *log;
    struct sr_raftlog_index *index; /* receives its frames */
    uint64_t number;
    uint8_t *bytes;
    uint64_t size;
    uint64_t file_size;
    struct sr_aead *aead;
};

/* Reads the segment's file, up to @limit bytes (0: all). Only open passes 0, for the newest segment
 * and an unused one after it. An older segment is read only up to its recorded end, because a torn
 * frame that an earlier open dropped may follow. It needs no sync here, having been synced before
 * its successor was started. */
static int load(struct scan *scan, uint64_t limit, struct sr_err *err)
{
    char name[SR_RAFTLOG_NAME_BYTES];
    struct stat stat;
    int64_t size;

    sr_raftlog_segment_name(scan->number, name);
    SR_AUTO(sr_fd_close) int fd = openat(scan->log->dir_fd, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        /* Callers request only segments that should exist, so a missing file means lost entries. A
         * caller that can race with a deletion checks for that afterward. */
        return errno == ENOENT ? sr_err_set(err, SR_CORRUPT, "it is missing")
                               : sr_err_errno(err, SR_IO, errno, "open");
    }
    if (limit == 0) {
        /* A crashed process may have left its last frame only in the page cache. The node will
         * treat what it reads here as durable, so it must be. */
        SR_TRY(sr_raftlog_sync_file(scan->log, fd, name, err));
    }
    if (fstat(fd, &stat) != 0) {
        return sr_err_errno(err, SR_IO, errno, "stat");
    }
    /* Read the disk, not the cache, which can hide corruption, or hold pages whose write has
     * failed. */
    posix_fadvise(fd, 0, (off_t)limit, POSIX_FADV_DONTNEED);
    scan->file_size = (uint64_t)stat.st_size;
    scan->size = limit != 0 && limit < scan->file_size ? limit : scan->file_size;
    /* The size comes from the file, so a failed allocation must not abort the node. Nothing depends
     * on the extra byte. */
    scan->bytes = sr_try_alloc(scan->size + 1);
    if (scan->bytes == NULL) {
        return sr_err_set(err, SR_LIMIT, "out of memory for its %llu bytes",
                          (unsigned long long)scan->size);
    }
    size = sr_file_pread(fd, scan->bytes, scan->size, 0);
    if (size < 0) {
        return sr_err_errno(err, SR_IO, (int)-size, "read");
    }
    if ((uint64_t)size != scan->size) {
        return sr_err_set(err, SR_CORRUPT, "it shrank while it was read");
    }
    return SR_OK;
}

/* The bytes now hold decrypted entries, but are not wiped. An erasure makes no promise about freed
 * memory (docs/operations/erasure.md). */
static void unload(struct scan *scan)
{
    sr_aead_free(scan->aead);
    sr_free(scan->bytes);
}

static int decrypt_header(struct scan *scan, struct sr_raftlog_segment_header *ret,
                          struct sr_err *err)
{
    if (scan->size < SR_RAFTLOG_SECTOR) {
        return sr_err_set(err, SR_CORRUPT, "truncated to %llu bytes",
                          (unsigned long long)scan->size);
    }
    SR_TRY(sr_raftlog_segment_header_decrypt(&scan->log->identity, scan->bytes, ret, &scan->aead,
                                             err));
    /* The header is authentic, but the file may have been renamed or copied. */
    if (ret->number != scan->number) {
        return sr_err_set(err, SR_CORRUPT, "its header has segment number %llu",
                          (unsigned long long)ret->number);
    }
    return SR_OK;
}

static struct sr_raftlog_frame_pos position_of(const struct scan *scan, uint64_t offset)
{
    return (struct sr_raftlog_frame_pos){.number = scan->number, .offset = offset};
}

static bool rest_is_zero(const struct scan *scan, uint64_t offset)
{
    return offset >= scan->size || sr_raftlog_is_zero(scan->bytes + offset, scan->size - offset);
}

static bool has_zero_sector(const uint8_t *bytes, uint64_t size)
{
    for (uint64_t at = 0; at < size; at += SR_RAFTLOG_SECTOR) {
        if (sr_raftlog_is_zero(bytes + at, SR_RAFTLOG_SECTOR)) {
            return true;
        }
    }
    return false;
}

/* Whether the all-zero sector at @offset is followed only by a torn write of the same frame. A
 * valid header after it would belong to a later frame, which was written only after this one was
 * synced, so this frame would be corrupt. */
static bool header_never_written(const struct scan *scan, uint64_t offset)
{
    struct sr_raftlog_frame frame;
    for (uint64_t at = offset + SR_RAFTLOG_SECTOR; at + SR_RAFTLOG_SECTOR <= scan->size;
         at += SR_RAFTLOG_SECTOR) {
        if (sr_get_u32(scan->bytes + at) == SR_RAFTLOG_FRAME_MAGIC &&
            sr_raftlog_frame_header_decrypt(scan->aead, position_of(scan, at), scan->bytes + at,
                                            &frame, NULL) == SR_OK) {
            return false;
        }
    }
    return true;
}

/* Returns the bytes from @offset to the last nonzero byte, rounded up to sectors. The number is
 * reported, and keeps open from reusing a segment that is not clean. */
static uint64_t torn_bytes(const struct scan *scan, uint64_t offset)
{
    uint64_t end = scan->size;
    while (end > offset && scan->bytes[end - 1] == 0) {
        end--;
    }
    return (end - offset + SR_RAFTLOG_SECTOR - 1) / SR_RAFTLOG_SECTOR * SR_RAFTLOG_SECTOR;
}

/* Checks that a decrypted body holds the entries that its header declares. The rest is padding.
 * Open compares @term_max with the stored term, to detect an outdated vote file. Entries that a
 * later frame discards count too, because their term was stored before they were written. */
static int check_entries(const struct sr_raftlog_frame *frame, const uint8_t *body,
                         uint64_t *term_max, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(body, frame->body);
    for (uint32_t i = 0; i < frame->count && !reader.failed; i++) {
        struct sr_raftlog_entry entry = sr_raftlog_entry_read(&reader);
        if (!reader.failed && entry.term > *term_max) {
            *term_max = entry.term;
        }
    }
    if (reader.failed || !sr_raftlog_is_zero(body + reader.offset, sr_reader_left(&reader))) {
        return sr_err_set(err, SR_CORRUPT, "its entries do not match its size");
    }
    return SR_OK;
}

/* Checks that the frame continues the log read so far, and adds it to the index. */
static int accept_frame(struct scan *scan, struct sr_raftlog_scan *found,
                        const struct sr_raftlog_frame *frame, const uint8_t *tag,
                        struct sr_err *err)
{
    struct sr_raftlog_index *index = scan->index;
    /* A truncation overwrites nothing. A frame records it, and continues the log at that index. */
    uint64_t next = frame->truncate_from != 0 ? frame->truncate_from : index->last_index + 1;

    /* An authentic frame at the right position can still belong to another copy of the log. */
    if (memcmp(frame->prev_tag, found->tag, sizeof(frame->prev_tag)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "its chain value does not match the previous frame");
    }
    /* The index asserts that there are no gaps, but input from the disk must cause an error
     * instead. */
    if (next > index->last_index + 1 || (frame->count > 0 && frame->first_index != next)) {
        return sr_err_set(err, SR_CORRUPT, "its indexes do not follow the previous frame");
    }
    sr_raftlog_index_add_frame(index, frame, found->end);
    memcpy(found->tag, tag, sizeof(found->tag));
    found->end += sr_raftlog_frame_bytes(frame->body);
    return SR_OK;
}

/* Verifies the rest of the frame at found->end, whose header is valid. @ret_more: whether the log
 * continues after it. */
static int scan_body(struct scan *scan, struct sr_raftlog_scan *found,
                     const struct sr_raftlog_frame *frame, bool newest, bool *ret_more,
                     struct sr_err *err)
{
    uint8_t *bytes = scan->bytes + found->end;
    uint64_t total = sr_raftlog_frame_bytes(frame->body);
    uint8_t tag[SR_AEAD_TAG_BYTES];

    /* A torn write cannot cause this, because the file has its full size before any frame is
     * written. */
    if (total > scan->size - found->end) {
        return sr_err_set(err, SR_CORRUPT, "truncated");
    }
    /* Check before decryption, which modifies the bytes. A complete frame has no all-zero sector,
     * because each holds ciphertext, the header, or the end marker. A torn frame can be dropped
     * because its sync never returned, so this node has not acknowledged it. Corruption that zeroes
     * a sector of the last frame looks the same, and is not detected. */
    if (newest && has_zero_sector(bytes, total)) {
        /* A later frame is written only after this one is synced, so this one was once complete. */
        if (!rest_is_zero(scan, found->end + total)) {
            return sr_err_set(err, SR_CORRUPT, "incomplete, but not the last frame");
        }
        found->dropped = torn_bytes(scan, found->end);
        *ret_more = false;
        return SR_OK;
    }
    SR_TRY(sr_raftlog_frame_decrypt(scan->aead, position_of(scan, found->end), frame, bytes, tag,
                                    err));
    SR_TRY(check_entries(frame, bytes + SR_RAFTLOG_FRAME_HEADER, &found->term_max, err));
    SR_TRY(accept_frame(scan, found, frame, tag, err));
    *ret_more = true;
    return SR_OK;
}

static int scan_frame(struct scan *scan, struct sr_raftlog_scan *found, bool newest, bool *ret_more,
                      struct sr_err *err)
{
    struct sr_raftlog_frame frame;
    const uint8_t *sector = scan->bytes + found->end;

    if (scan->size - found->end < SR_RAFTLOG_SECTOR) {
        return sr_err_set(err, SR_CORRUPT, "truncated");
    }
    /* This is the end of the log, or a torn frame whose later sectors were written before its
     * header. */
    if (newest && sr_raftlog_is_zero(sector, SR_RAFTLOG_SECTOR)) {
        if (!header_never_written(scan, found->end)) {
            return sr_err_set(err, SR_CORRUPT, "missing, but later frames exist");
        }
        found->dropped = torn_bytes(scan, found->end);
        *ret_more = false;
        return SR_OK;
    }
    SR_TRY(sr_raftlog_frame_header_decrypt(scan->aead, position_of(scan, found->end), sector,
                                           &frame, err));
    return scan_body(scan, found, &frame, newest, ret_more, err);
}

static int scan_frames(struct scan *scan, struct sr_raftlog_scan *found, uint64_t end,
                       struct sr_err *err)
{
    bool newest = end == 0;
    bool more = true;
    uint64_t limit = newest ? scan->size : end;
    size_t count = 0;

    while (more && found->end < limit) {
        SR_TRY_PREFIX(scan_frame(scan, found, newest, &more, err), err, "frame %zu at %llu", count,
                      (unsigned long long)found->end);
        count++;
    }
    if (!newest && found->end != end) {
        return sr_err_set(err, SR_CORRUPT, "ends at offset %llu, but its successor expects %llu",
                          (unsigned long long)found->end, (unsigned long long)end);
    }
    return SR_OK;
}

/* @end is the end of the segment as recorded in its successor's header, or 0 for the newest
 * segment. After an error, @index can hold part of the segment, and the caller discards it. No lock
 * is taken, because @index is private to the caller, or the log is not open yet. */
int sr_raftlog_scan_segment(struct sr_raftlog *log, struct sr_raftlog_index *index, uint64_t number,
                            uint64_t end, struct sr_raftlog_scan *ret, struct sr_err *err)
{
    SR_AUTO(unload) struct scan scan = {.log = log, .index = index, .number = number};
    struct sr_raftlog_scan found = {.end = SR_RAFTLOG_SECTOR};

    SR_TRY(load(&scan, end, err));
    SR_TRY(decrypt_header(&scan, &found.header, err));
    found.size = scan.file_size;
    /* Each frame includes the tag of what precedes it, which for the first is the header. */
    memcpy(found.tag, found.header.tag, sizeof(found.tag));
    /* Earlier segments may have been deleted, so the first one defines where the log starts. */
    if (index->count == 0) {
        index->last_index = found.header.next_index - 1;
    } else if (found.header.next_index != index->last_index + 1) {
        return sr_err_set(err, SR_CORRUPT, "the segment starts at index %llu instead of %llu",
                          (unsigned long long)found.header.next_index,
                          (unsigned long long)index->last_index + 1);
    }
    /* A newest segment that was cut at a frame boundary would look like a shorter, valid log. Older
     * ones may have been trimmed on purpose. */
    if (end == 0 && found.header.size != scan.file_size) {
        return sr_err_set(err, SR_CORRUPT, "the segment has %llu bytes instead of %llu",
                          (unsigned long long)scan.file_size,
                          (unsigned long long)found.header.size);
    }
    sr_raftlog_index_add_segment(index, number, found.size, found.header.preamble);
    SR_TRY(scan_frames(&scan, &found, end, err));
    *ret = found;
    return SR_OK;
}

/* Reads only the first sector. That is enough to learn where the previous segment ends, and lets
 * open skip the frames of old segments. */
int sr_raftlog_scan_header(struct sr_raftlog *log, uint64_t number,
                           struct sr_raftlog_segment_header *ret, struct sr_err *err)
{
    SR_AUTO(unload) struct scan scan = {.log = log, .number = number};
    SR_TRY(load(&scan, SR_RAFTLOG_SECTOR, err));
    return decrypt_header(&scan, ret, err);
}

/* Checks the segment after the newest one in the vote file, before open deletes it. A crash can
 * leave it with zeros, or with only a header. Frames are written only once the vote file lists it.
 * A frame thus shows that the vote file is an older copy, and the deletion would lose entries. */
int sr_raftlog_scan_unused(struct sr_raftlog *log, uint64_t number, struct sr_err *err)
{
    SR_AUTO(unload) struct scan scan = {.log = log, .number = number};
    struct sr_raftlog_segment_header header;
    SR_TRY(load(&scan, 0, err));
    if (!rest_is_zero(&scan, 0)) {
        SR_TRY(decrypt_header(&scan, &header, err));
        if (!rest_is_zero(&scan, SR_RAFTLOG_SECTOR)) {
            return sr_err_set(err, SR_CORRUPT,
                              "in use, but not listed in the vote file: the vote file is outdated");
        }
    }
    return SR_OK;
}
