/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks that the files of an open log are still in place for the next start. The log writes
 * through descriptors that stay valid if its files are deleted or replaced, so it would not notice
 * otherwise.
 *
 * Without this check, a node would keep acknowledging writes that its next start cannot find. It
 * covers the directory, the vote file, the manifest (libraft's snapshot metadata), and the
 * segments, which hold the entries. To be cheap enough to repeat, it leaves reading the entries to
 * sr_raftlog_scrub.
 *
 * The first attempt reads without a lock, so that a slow disk delays no writer. It can race with a
 * write, so a failure of the vote file or the manifest counts only if it repeats under the writer's
 * lock. A finding is only returned, and does not fail the log, whose open descriptors still work.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>

#include "base/file.h"
#include "storage/raftlog/internal.h"

static int verify_vote_locked(struct sr_raftlog *log, struct sr_err *err)
{
    /* After a failed write, the sequence in memory is ahead of the file. That must not be reported
     * as an older copy. */
    SR_TRY(sr_raftlog_usable(log, err));
    return sr_raftlog_vote_verify(log, log->vote.sequence, err);
}

static int verify_vote(struct sr_raftlog *log, struct sr_err *err)
{
    /* The sequence counts the writes of the vote file. The lock is held during each, so this one is
     * on disk unless its write failed, and a file with a lower one is an older copy. A higher one
     * is accepted, because another write may follow the unlock. */
    sr_raftlog_lock(&log->vote_mutex);
    uint64_t sequence = log->vote.sequence;
    sr_raftlog_unlock(&log->vote_mutex);
    if (sr_raftlog_vote_verify(log, sequence, err) == SR_OK) {
        return SR_OK;
    }
    sr_raftlog_lock(&log->vote_mutex);
    int status = verify_vote_locked(log, err);
    sr_raftlog_unlock(&log->vote_mutex);
    return status;
}

static int verify_manifest(struct sr_raftlog *log, struct sr_err *err)
{
    struct sr_buf data = {0};
    /* A log has no manifest before its first snapshot. */
    int status = atomic_load(&log->has_metadata) ? sr_raftlog_get_metadata(log, &data, err) : SR_OK;
    if (status != SR_OK) {
        sr_raftlog_lock(&log->metadata_mutex);
        status = sr_raftlog_get_metadata(log, &data, err);
        sr_raftlog_unlock(&log->metadata_mutex);
    }
    sr_buf_close(&data);
    /* The manifest did exist. Once older entries are deleted, the node cannot start without it. */
    return status == SR_NOT_FOUND ? sr_err_set(err, SR_CORRUPT, "manifest was removed") : status;
}

/* Copies the oldest segment with a number of at least @number. False: there is none. The caller
 * iterates by number and on copies, because old segments can be released (deleted) while it does
 * not hold the lock. */
static bool find_segment(struct sr_raftlog *log, uint64_t number, struct sr_raftlog_segment *ret)
{
    sr_raftlog_lock(&log->index_mutex);
    /* The index is never empty, because the newest segment is never released. */
    uint64_t oldest = log->index.segments[0].number;
    /* Segments are numbered without gaps. */
    uint64_t position = number > oldest ? number - oldest : 0;
    bool is_found = position < log->index.count;
    if (is_found) {
        *ret = log->index.segments[position];
    }
    sr_raftlog_unlock(&log->index_mutex);
    return is_found;
}

static int verify_segment(const struct sr_raftlog *log, const struct sr_raftlog_segment *segment,
                          struct sr_err *err)
{
    char name[SR_RAFTLOG_NAME_BYTES];
    struct stat info;
    sr_raftlog_segment_name(segment->number, name);
    if (fstatat(log->dir_fd, name, &info, 0) != 0) {
        /* Only a missing file proves a loss. After another error, the state of the segment is
         * unknown. */
        return sr_err_errno(err, errno == ENOENT ? SR_CORRUPT : SR_IO, errno, "%s", name);
    }
    /* A segment has its full size from its creation, so this does not race with appends. Only a
     * shorter file has lost frames, so a longer one is not reported. */
    if ((uint64_t)info.st_size < segment->size) {
        return sr_err_set(err, SR_CORRUPT, "%s was truncated", name);
    }
    /* A copy under the same name would not receive the writes. The inode is known only for segments
     * that this process has written. The others receive no writes, and are read by name, so an
     * identical copy does no harm. */
    return segment->inode == 0 || segment->inode == info.st_ino
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "%s was replaced", name);
}

static int verify_segments(struct sr_raftlog *log, struct sr_err *err)
{
    struct sr_raftlog_segment segment = {0};
    while (find_segment(log, segment.number + 1, &segment)) {
        struct sr_raftlog_segment again;
        int status = verify_segment(log, &segment, err);
        /* A released segment is removed from the index before it is deleted. So the error counts
         * only if the segment is still listed. */
        if (status != SR_OK && find_segment(log, segment.number, &again) &&
            again.number == segment.number) {
            return status;
        }
    }
    return SR_OK;
}

static int verify_files(struct sr_raftlog *log, struct sr_err *err)
{
    SR_TRY(verify_vote(log, err));
    SR_TRY(verify_manifest(log, err));
    return verify_segments(log, err);
}

int sr_raftlog_verify(struct sr_raftlog *log, struct sr_err *err)
{
    /* The checks through dir_fd would pass even if the directory had been moved, or hidden by a
     * mount. */
    SR_TRY(sr_file_verify_open(log->dir, log->dir_fd, err));
    int status = verify_files(log, err);
    /* This process has read or written these files, so a wrong key or format means that they have
     * changed. The caller fails the node for SR_CORRUPT, but would only report these two. */
    if (status == SR_KEY || status == SR_FORMAT) {
        status = err->status = SR_CORRUPT;
    }
    SR_TRY_PREFIX(status, err, "raft log %s", log->dir);
    return SR_OK;
}
