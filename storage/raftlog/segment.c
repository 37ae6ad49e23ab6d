/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates segments and starts writing to them. A new segment is filled with zeros rather than only
 * reserved, because each sync in reserved space would also commit the file system's journal
 * (measured on ext4: 155 versus 105 us for 4 KiB).
 *
 * Segments are written with direct I/O: they are rarely read, and a small frame costs one sector
 * instead of a page. Each write is still followed by a sync, to flush the disk's cache.
 *
 * Filling takes tens of milliseconds, so another thread can prepare the next segment in advance. A
 * prepared segment is all zeros and not yet part of the log. It is added in two synced steps: first
 * its header, then its number in the vote file. Frames are written only after both.
 *
 * A *segment* is one file of the log, and a *frame* is one write of entries in it. Open relies on
 * the order above: a listed segment without a header, or an unlisted one with a frame, is
 * corruption. It also relies on the zeros to recognize an interrupted write, so old files are never
 * recycled (decision 0006).
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "storage/raftlog/internal.h"

#define ZEROS_BYTES ((size_t)256 * 1024)
/* Pause between chunks of a non-urgent segment, so that frames do not queue behind all of it. */
#define ZEROS_PAUSE_MS 4

static int fill_with_zeros(struct sr_raftlog *log, int fd, uint64_t size, struct sr_err *err)
{
    /* Reserve the space first, so that a full disk is detected before anything is written. Without
     * support for that, the writes below detect it. */
    if (fallocate(fd, 0, 0, (off_t)size) != 0 && errno != EOPNOTSUPP && errno != ENOSYS) {
        int status =
            sr_err_errno(err, SR_IO, errno, "reserve %llu bytes", (unsigned long long)size);
        return status == SR_NO_SPACE ? status : sr_raftlog_fail(log, err);
    }
    SR_AUTO(sr_buf_close) struct sr_buf buffer = {0};
    const uint8_t *zeros = memset(sr_raftlog_aligned(&buffer, ZEROS_BYTES), 0, ZEROS_BYTES);
    for (uint64_t at = 0; at < size; at += ZEROS_BYTES) {
        size_t chunk = size - at < ZEROS_BYTES ? (size_t)(size - at) : ZEROS_BYTES;
        SR_TRY(sr_raftlog_write_file(log, fd, zeros, chunk, at, "zeros", err));
        /* Buffered writes reach the disk only with the sync, so pauses between them would not
         * help. */
        if (log->is_direct && atomic_load(&log->is_prepare_throttled)) {
            (void)sr_clock_sleep(ZEROS_PAUSE_MS, NULL);
        }
    }
    return SR_OK;
}

static int fill_and_sync(struct sr_raftlog *log, int fd, const char *name, uint64_t size,
                         struct sr_err *err)
{
    SR_TRY(fill_with_zeros(log, fd, size, err));
    SR_TRY(sr_raftlog_sync_file(log, fd, name, err));
    /* The name must be durable before the vote file lists the segment. */
    return sr_raftlog_sync_file(log, log->dir_fd, "the log's directory", err);
}

/* SR_NO_SPACE leaves the log usable, because the file is not part of it yet, and the caller can try
 * again. Any other error fails the log permanently, because the disk can no longer be trusted. */
int sr_raftlog_segment_create(struct sr_raftlog *log, uint64_t number, uint64_t size, int *ret_fd,
                              struct sr_err *err)
{
    char name[SR_RAFTLOG_NAME_BYTES];
    sr_raftlog_segment_name(number, name);
    SR_TRY(sr_raftlog_unlink(log, name, err)); /* left by an earlier attempt, if any */
    int fd = openat(log->dir_fd, name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int status = SR_OK;
    if (fd < 0) {
        status = sr_err_errno(err, SR_IO, errno, "create segment %s", name);
        return status == SR_NO_SPACE ? status : sr_raftlog_fail(log, err);
    }
    sr_raftlog_make_direct(log, fd);
    status = fill_and_sync(log, fd, name, size, err);
    if (status != SR_OK) {
        sr_err_prefix(err, "create segment %s", name);
        close(fd);
        /* Return the space of the partial file. A failed log changes nothing more, and the next
         * open deletes it. */
        if (!atomic_load(&log->failed)) {
            sr_raftlog_unlink(log, name, NULL);
        }
        return status;
    }
    atomic_fetch_add(&log->disk_bytes, size);
    *ret_fd = fd;
    return SR_OK;
}

static int write_header(struct sr_raftlog *log, struct sr_raftlog_segment_header *header, int fd,
                        struct sr_aead **ret_aead, struct sr_err *err)
{
    _Alignas(SR_RAFTLOG_ALIGN) uint8_t sector[SR_RAFTLOG_SECTOR];
    SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = NULL;
    /* Each segment gets its own key, so that its nonce counter can start at 0. */
    SR_TRY(sr_raftlog_epoch_new(&log->identity, SR_RAFTLOG_MAGIC_SEGMENT, header->preamble, &aead,
                                err));
    SR_TRY(sr_raftlog_segment_header_encrypt(header, aead, sector, err));
    int status = sr_raftlog_write_file(log, fd, sector, sizeof(sector), 0, "segment header", err);
    /* The space was allocated, so SR_NO_SPACE is rare here: the file system copies on write, or the
     * kernel lacks another resource (sr_err_is_shortage). It fails the log too. The callers neither
     * remove the file nor subtract it from disk_bytes, so a retry would count it twice. */
    SR_TRY(status == SR_NO_SPACE ? sr_raftlog_fail(log, err) : status);
    SR_TRY(sr_raftlog_sync_file(log, fd, "segment header", err));
    *ret_aead = SR_TAKE(aead);
    return SR_OK;
}

/* Records segment @number in the vote file as the newest and, with @fresh, as the oldest. Without
 * that record, the loss of the last file would look like a shorter, valid log. A failed write fails
 * the log, so the fields in memory need not be restored. */
static int store_newest(struct sr_raftlog *log, uint64_t number, bool fresh, struct sr_err *err)
{
    sr_raftlog_lock(&log->vote_mutex);
    log->vote.newest = number;
    if (fresh) {
        log->vote.oldest = number;
    }
    int status = sr_raftlog_vote_store(log, err);
    sr_raftlog_unlock(&log->vote_mutex);
    return status;
}

/* Returns the first entry of the newest segment in the index, or 0 if there is none. The index is
 * empty if open is reusing the only segment. */
static uint64_t first_of_newest(struct sr_raftlog *log)
{
    uint64_t first = 0;
    sr_raftlog_lock(&log->index_mutex);
    if (log->index.count > 0) {
        const struct sr_raftlog_segment *newest = &log->index.segments[log->index.count - 1];
        first = newest->ref_count > 0 ? newest->refs[0].first_index : 0;
    }
    sr_raftlog_unlock(&log->index_mutex);
    return first;
}

/* @fresh starts a log without a predecessor: a new one, or one that continues after an installed
 * snapshot. Its indexes need not follow those of the earlier segments, so it must not link to
 * them. */
int sr_raftlog_segment_start(struct sr_raftlog *log, uint64_t number, uint64_t size, int fd,
                             bool fresh, struct sr_err *err)
{
    sr_check(fd >= 0 && fd != log->writer.fd); /* the writer's file is closed below */
    struct sr_raftlog_writer *writer = &log->writer;
    struct sr_raftlog_segment_header header = {.number = number, .size = size};
    SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = NULL;

    /* Segments are replayed in the order of their numbers. */
    sr_check(number > writer->number);
    header.next_index = log->index.last_index + 1; /* only this thread changes it */
    if (!fresh) {
        /* These fix the end of the previous segment, so that the loss of its last frames is
         * detected. */
        header.prev_end = writer->end;
        memcpy(header.prev_tag, writer->tag, sizeof(header.prev_tag));
        /* Open may skip the frames of the previous segment. This still shows which earlier entries
         * they have replaced. */
        header.prev_first = first_of_newest(log);
    }
    SR_TRY_PREFIX(write_header(log, &header, fd, &aead, err), err, "start segment %llu",
                  (unsigned long long)number);
    SR_TRY_PREFIX(store_newest(log, number, fresh, err), err, "start segment %llu",
                  (unsigned long long)number);
    sr_aead_free(writer->aead);
    if (writer->fd >= 0) {
        close(writer->fd);
    }
    *writer = (struct sr_raftlog_writer){
        .number = number, .size = size, .end = SR_RAFTLOG_SECTOR, .fd = fd, .aead = SR_TAKE(aead)};
    writer->data_key_id = sr_raftlog_epoch_key(header.preamble);
    memcpy(writer->tag, header.tag, sizeof(writer->tag));
    /* sr_raftlog_verify uses the inode to detect a replaced file, and skips that check for 0. */
    struct stat info;
    uint64_t inode = fstat(fd, &info) == 0 ? info.st_ino : 0;
    sr_raftlog_lock(&log->index_mutex);
    sr_raftlog_index_add_segment(&log->index, number, size, header.preamble)->inode = inode;
    sr_raftlog_unlock(&log->index_mutex);
    return SR_OK;
}

/* Returns the number of the next segment. The caller holds the prepare mutex. Otherwise the writer
 * could start that segment in the meantime, and creating it again would delete it. It comes from
 * the index, because the thread that prepares must not read log->writer. */
static uint64_t next_number(struct sr_raftlog *log)
{
    sr_raftlog_lock(&log->index_mutex);
    sr_check(log->index.count > 0);
    uint64_t number = log->index.segments[log->index.count - 1].number + 1;
    sr_raftlog_unlock(&log->index_mutex);
    return number;
}

/* Takes the prepared segment if it is large enough, or creates one. The caller holds the prepare
 * mutex. */
static int take_segment(struct sr_raftlog *log, uint64_t size, int *ret_fd, uint64_t *ret_size,
                        struct sr_err *err)
{
    uint64_t number = next_number(log);
    if (log->prepared_number == number) {
        bool fits = log->prepared_size >= size;
        log->prepared_number = 0;
        if (fits) {
            *ret_fd = log->prepared_fd;
            *ret_size = log->prepared_size;
            return SR_OK;
        }
        /* The file is too small for this frame, and is replaced below. */
        close(log->prepared_fd);
        atomic_fetch_sub(&log->disk_bytes, log->prepared_size);
    }
    *ret_size = size;
    return sr_raftlog_segment_create(log, number, size, ret_fd, err);
}

static int start_next(struct sr_raftlog *log, uint64_t size, bool fresh, struct sr_err *err)
{
    int fd = -1;
    SR_TRY(take_segment(log, size, &fd, &size, err));
    int status = sr_raftlog_segment_start(log, next_number(log), size, fd, fresh, err);
    if (status != SR_OK) {
        close(fd);
    }
    return status;
}

int sr_raftlog_segment_roll(struct sr_raftlog *log, uint64_t bytes, bool fresh, struct sr_err *err)
{
    /* A log that was opened read-only has no writer, and holds no lock on its directory. */
    sr_check(log->writer.fd >= 0);
    uint64_t size = log->segment_bytes;
    /* A frame never spans segments, so a large one gets a larger file, with a sector for the
     * header. The second sector is spare. The size is rounded up because direct I/O needs aligned
     * sizes, also for the last write of zeros. */
    uint64_t min_size = (bytes + (uint64_t)2 * SR_RAFTLOG_SECTOR + 4095) / 4096 * 4096;

    /* Another thread may hold the mutex while it prepares the segment. Commits now wait for that,
     * so end its pauses first. */
    sr_raftlog_set_urgent(log, true);
    sr_raftlog_lock(&log->prepare_mutex);
    int status = start_next(log, size > min_size ? size : min_size, fresh, err);
    sr_raftlog_unlock(&log->prepare_mutex);
    return status;
}

/* The header cannot be written in advance, because it records where the current segment ends. */
int sr_raftlog_prepare(struct sr_raftlog *log, struct sr_err *err)
{
    SR_TRY(sr_raftlog_usable(log, err));
    sr_raftlog_lock(&log->prepare_mutex);
    int status = SR_OK;
    if (log->prepared_number == 0) {
        uint64_t number = next_number(log);
        int fd = -1;
        status = sr_raftlog_segment_create(log, number, log->segment_bytes, &fd, err);
        if (status == SR_OK) {
            log->prepared_number = number;
            log->prepared_size = log->segment_bytes;
            log->prepared_fd = fd;
        }
    }
    sr_raftlog_unlock(&log->prepare_mutex);
    return status;
}

/* Starting at half leaves time to finish before the segment is needed. This takes no lock, because
 * the prepare mutex is held during the entire fill. */
int sr_raftlog_wants_prepare(struct sr_raftlog *log)
{
    return atomic_load(&log->prepared_number) == 0 &&
           (log->writer.end > log->writer.size / 2 ||
            atomic_load(&log->cut_number) == log->writer.number);
}

/* Urgency lasts until the thread that syncs clears it, which it does each time that it requests a
 * prepared segment. */
void sr_raftlog_set_urgent(struct sr_raftlog *log, bool urgent)
{
    atomic_store(&log->is_prepare_throttled, !urgent);
}

/* After a rotation, no further entry may use the retired data key, because that key must be kept
 * for as long as any entry needs it. A cut (sr_raftlog_cut below) is less urgent, and waits for a
 * prepared segment so that it delays no commit. */
bool sr_raftlog_segment_ends_early(struct sr_raftlog *log)
{
    return log->writer.data_key_id != sr_keyring_active_id(log->identity.keyring) ||
           (atomic_load(&log->cut_number) == log->writer.number &&
            atomic_load(&log->prepared_number) != 0);
}

/* Entries are deleted only with their entire segment, and the newest is never deleted. So this
 * returns the last entry of the segment of @index or, for the newest, requests its end and returns
 * 0. An entry that is already gone is returned unchanged. An erasure needs this, because a key that
 * is to be destroyed could otherwise stay in the log of a quiet node indefinitely. */
uint64_t sr_raftlog_cut(struct sr_raftlog *log, uint64_t index)
{
    const struct sr_raftlog_segment *segment = NULL;
    sr_raftlog_lock(&log->index_mutex);
    if (sr_raftlog_index_find(&log->index, index, &segment) != NULL) {
        const struct sr_raftlog_ref *last = &segment->refs[segment->ref_count - 1];
        index = last->first_index + last->count - 1;
        if (segment == &log->index.segments[log->index.count - 1]) {
            atomic_store(&log->cut_number, segment->number);
            index = 0;
        }
    }
    sr_raftlog_unlock(&log->index_mutex);
    return index;
}
