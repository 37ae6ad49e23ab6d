/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens the log. It is first read and verified without being modified. The vote file names the
 * newest segment N and the oldest segment K:
 *
 *   below K     a crash interrupted their deletion: delete them
 *   K .. N      must all exist, and each must continue the previous one
 *   N + 1       prepared, or started but not yet in the vote file; it has no frame: delete it
 *   any other   inconsistent with the vote file: corruption
 *
 * This process then starts its own segment with a new salt: N + 1, or N again if N has no frame.
 * The new header records where N ends, so anything that an unsynced write left beyond that point is
 * never read.
 *
 * A *segment* is a file of the log, and a *frame* is one synced write in it. The salt determines
 * the segment's key. Continuing with the old key could repeat the nonce of a write that a crash
 * interrupted. Verification comes first so that a corrupt log stays as it was found. It is never
 * repaired, because a node that silently loses entries or its vote can make the cluster lose
 * acknowledged writes.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/dir.h"
#include "proto/file_names.h"
#include "storage/raftlog/internal.h"

/* Space is allocated and freed in entire segments, while each new one costs several syncs. The size
 * is not part of the format, because each header records its own. */
#define SEGMENT_BYTES_DEFAULT ((size_t)16 * 1024 * 1024)
/* A segment must hold its header and a frame, which take at least a sector each. */
#define SEGMENT_BYTES_MIN ((size_t)4096)
/* Size of the small segment that lets the log open on a full disk. A node that could not start
 * could never be made to free space. */
#define SEGMENT_BYTES_SPARE ((size_t)128 * 1024)
/* trim leaves an unused tail below this size, because it would free little. */
#define WASTE_BYTES_MAX ((uint64_t)64 * 1024)

struct found {
    bool vote;
    struct sr_raftlog_scan newest;
    uint64_t dropped;
    uint64_t term_max;
    uint64_t segment_bytes; /* of all files */
};

/* ---- Listing the directory ---- */

struct listing {
    uint64_t *numbers; /* of segments, ascending */
    size_t count;
    size_t capacity;
    bool metadata;
    bool temporary;
};

/* Accepts only the exact name of a segment. strtoull alone would also accept other files, such as a
 * copy with a suffix, which would then count as segments. Numbers start at 1, because 0 means
 * "none" in the vote file. */
static bool parse_name(const char *name, uint64_t *ret)
{
    char again[SR_RAFTLOG_NAME_BYTES];
    uint64_t number = strtoull(name, NULL, 16);
    sr_raftlog_segment_name(number, again);
    *ret = number;
    return number != 0 && strcmp(name, again) == 0;
}

static void add_name(struct listing *listing, const char *name)
{
    uint64_t number = 0;
    listing->metadata |= strcmp(name, SR_FILE_MANIFEST) == 0;
    listing->temporary |= strcmp(name, "manifest.tmp") == 0;
    if (!parse_name(name, &number)) {
        return;
    }
    if (listing->count == listing->capacity) {
        listing->capacity = listing->capacity == 0 ? 16 : listing->capacity * 2;
        listing->numbers =
            sr_realloc(listing->numbers, listing->capacity * sizeof(*listing->numbers));
    }
    listing->numbers[listing->count++] = number;
}

static int compare_numbers(const void *a, const void *b)
{
    const uint64_t *x = a;
    const uint64_t *y = b;
    return (*x > *y) - (*x < *y);
}

/* Fills @ret, which must be zeroed. The caller frees ret->numbers, even after an error. */
static int list_directory(struct sr_raftlog *log, struct listing *ret, struct sr_err *err)
{
    sr_check(ret->count == 0);
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    if (!sr_dir_read(&dir, log->dir_fd, ".")) {
        return sr_err_errno(err, SR_IO, errno, "list the directory");
    }
    for (const char *name; (name = sr_dir_next(&dir)) != NULL;) {
        add_name(ret, name);
    }
    /* Recovery does not depend on this order. It only makes errors and deletions independent of the
     * order of the directory. */
    if (ret->count > 0) {
        qsort(ret->numbers, ret->count, sizeof(*ret->numbers), compare_numbers);
    }
    return SR_OK;
}

/* ---- Verification ---- */

/* Whether verification of old segment @number can be deferred. That of the oldest cannot: only its
 * frames show where the log starts. Reading all old segments would delay the start. One is verified
 * later, by the background scrub or when a lagging follower or the replay of unapplied entries
 * needs it. */
static bool can_defer(const struct sr_raftlog *log, uint64_t number)
{
    return log->check_bytes_max != 0 && number != log->vote.oldest &&
           log->vote.newest - number >= log->check_bytes_max / log->segment_bytes;
}

static int check_segment(struct sr_raftlog *log, uint64_t number, struct found *found,
                         struct sr_err *err)
{
    struct sr_raftlog_scan scan = {0};

    /* Only the newest segment has no successor that records its end. The end 0 makes the scan find
     * it, and drop a last frame that a crash left incomplete. */
    if (number == log->vote.newest) {
        SR_TRY_PREFIX(sr_raftlog_scan_segment(log, &log->index, number, 0, &scan, err), err,
                      "segment %llu", (unsigned long long)number);
    } else if (can_defer(log, number)) {
        SR_TRY(sr_raftlog_old_skip(log, number, &scan, err));
    } else {
        SR_TRY(sr_raftlog_old_scan(log, &log->index, number, &scan, err));
    }
    /* Segments are checked in ascending order, so the newest is assigned last. */
    found->newest = scan;
    found->dropped += scan.dropped;
    found->segment_bytes += scan.size;
    if (scan.term_max > found->term_max) {
        found->term_max = scan.term_max;
    }
    return SR_OK;
}

/* Checks segments that are newer than those listed in the vote file. A frame is written only after
 * its segment is listed, so a frame in such a segment shows an outdated vote file. Deleting that
 * segment would lose entries. */
static int check_unknown_segments(struct sr_raftlog *log, const struct listing *listing,
                                  struct sr_err *err)
{
    for (size_t i = 0; i < listing->count; i++) {
        uint64_t number = listing->numbers[i];
        int status = SR_OK;
        if (number > log->vote.newest + 1) {
            status = sr_err_set(err, SR_CORRUPT, "not listed in the vote file");
        } else if (number == log->vote.newest + 1) {
            status = sr_raftlog_scan_unused(log, number, err);
        }
        SR_TRY_PREFIX(status, err, "segment %llu", (unsigned long long)number);
    }
    return SR_OK;
}

static int check_all(struct sr_raftlog *log, const struct listing *listing, struct found *found,
                     struct sr_err *err)
{
    const struct sr_raftlog_vote *vote = &log->vote;
    SR_TRY(sr_raftlog_vote_load(log, &found->vote, err));
    /* The vote file is created first. If other files exist without it, this is not a new log, and
     * treating it as one could let the node vote twice in a term. */
    if (vote->newest == 0 && listing->metadata) {
        return sr_err_set(err, SR_CORRUPT, "the vote file is missing, but there is a manifest");
    }
    if (!found->vote && listing->count > 0) {
        return sr_err_set(err, SR_CORRUPT, "the vote file is missing, but there are segments");
    }
    SR_TRY(check_unknown_segments(log, listing, err));
    /* In a new log, oldest is 0. */
    for (uint64_t number = vote->oldest; number != 0 && number <= vote->newest; number++) {
        SR_TRY(check_segment(log, number, found, err));
    }
    /* A term is stored before any of its entries, so the vote file is outdated. */
    if (found->term_max > vote->term) {
        return sr_err_set(err, SR_CORRUPT,
                          "found an entry of term %llu, but the vote file has term %llu",
                          (unsigned long long)found->term_max, (unsigned long long)vote->term);
    }
    return SR_OK;
}

/* ---- Starting to write ---- */

/* The deletions need no sync: if a crash undoes them, the next open repeats them. */
static int delete_unknown_segments(struct sr_raftlog *log, const struct listing *listing,
                                   struct sr_err *err)
{
    /* This is the snapshot metadata of a write that did not reach its rename, and so never took
     * effect. */
    if (listing->temporary) {
        SR_TRY(sr_raftlog_unlink(log, "manifest.tmp", err));
    }
    for (size_t i = 0; i < listing->count; i++) {
        uint64_t number = listing->numbers[i];
        if (number < log->vote.oldest || number > log->vote.newest) {
            char name[SR_RAFTLOG_NAME_BYTES];
            sr_raftlog_segment_name(number, name);
            SR_TRY(sr_raftlog_unlink(log, name, err));
        }
    }
    return SR_OK;
}

/* Reuses the newest segment, which has no frame, so that restarts of an idle node do not add files.
 * It is removed from the index here, and sr_raftlog_segment_start adds it again with a new header.
 * Overwriting the header is safe, because it is one sector, which is written atomically, and no
 * frame needs its old salt. */
static int reuse_segment(struct sr_raftlog *log, const struct found *found, int *ret_fd,
                         struct sr_err *err)
{
    char name[SR_RAFTLOG_NAME_BYTES];
    sr_raftlog_segment_name(log->vote.newest, name);
    int fd = openat(log->dir_fd, name, O_RDWR | O_CLOEXEC);
    if (fd < 0) {
        return sr_err_errno(err, SR_IO, errno, "open %s", name);
    }
    struct sr_raftlog_segment *last = &log->index.segments[log->index.count - 1];
    sr_check(last->number == log->vote.newest && last->ref_count == 0);
    sr_free(last->refs);
    log->index.count--;
    /* The new header must link to the same predecessor as the one that it replaces. */
    log->writer.end = found->newest.header.prev_end;
    memcpy(log->writer.tag, found->newest.header.prev_tag, sizeof(log->writer.tag));
    sr_raftlog_make_direct(log, fd);
    *ret_fd = fd;
    return SR_OK;
}

static int create_segment(struct sr_raftlog *log, uint64_t number, uint64_t *ret_size, int *ret_fd,
                          struct sr_err *err)
{
    *ret_size = log->segment_bytes;
    int status = sr_raftlog_segment_create(log, number, *ret_size, ret_fd, err);
    if (status == SR_NO_SPACE && *ret_size > SEGMENT_BYTES_SPARE) {
        *ret_size = SEGMENT_BYTES_SPARE;
        status = sr_raftlog_segment_create(log, number, *ret_size, ret_fd, err);
    }
    return status;
}

/* Frees the unused tail of the previous segment, because each restart would otherwise waste up to
 * an entire segment. The next open reads only up to the end that the successor's header records,
 * and accepts either size. So there is no sync, and errors are ignored. */
static void trim(struct sr_raftlog *log, uint64_t number, const struct sr_raftlog_scan *scan)
{
    char name[SR_RAFTLOG_NAME_BYTES];
    if (scan->size - scan->end < WASTE_BYTES_MAX) {
        return;
    }
    sr_raftlog_segment_name(number, name);
    int fd = openat(log->dir_fd, name, O_WRONLY | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    if (ftruncate(fd, (off_t)scan->end) == 0) {
        atomic_fetch_sub(&log->disk_bytes, scan->size - scan->end);
        /* The new segment is last in the index. With the old size, sr_raftlog_verify would report
         * this one as truncated. */
        log->index.segments[log->index.count - 2].size = scan->end;
    }
    close(fd);
}

static int start_log(struct sr_raftlog *log, const struct listing *listing,
                     const struct found *found, struct sr_err *err)
{
    uint64_t newest = log->vote.newest;
    uint64_t number = newest + 1;
    uint64_t size = found->newest.size;
    /* A segment with the remains of an interrupted write cannot be reused. Recovery relies on
     * finding only zeros after the last frame. */
    bool unused =
        newest != 0 && found->newest.end == SR_RAFTLOG_SECTOR && found->newest.dropped == 0;
    int fd = -1;

    SR_TRY(delete_unknown_segments(log, listing, err));
    /* The log is new, or a crash interrupted the creation of its vote file. */
    if (log->vote_fd < 0) {
        SR_TRY(sr_raftlog_vote_create(log, err));
    }
    /* Votes get a new key too, before starting the segment writes the vote file. */
    SR_TRY(sr_raftlog_vote_start(log, err));
    atomic_fetch_add(&log->disk_bytes, found->segment_bytes);
    if (unused) {
        number = newest;
        SR_TRY(reuse_segment(log, found, &fd, err));
    } else {
        /* The new header takes its link to the predecessor from the writer. */
        log->writer.end = found->newest.end;
        memcpy(log->writer.tag, found->newest.tag, sizeof(log->writer.tag));
        SR_TRY(create_segment(log, number, &size, &fd, err));
    }
    if (newest == 0) {
        log->vote.oldest = number;
    }
    int status = sr_raftlog_segment_start(log, number, size, fd, newest == 0, err);
    if (status != SR_OK) {
        close(fd);
        return status;
    }
    /* Trim only now. For as long as a segment is the newest, open requires its full size. */
    if (newest != 0 && !unused) {
        trim(log, newest, &found->newest);
    }
    return SR_OK;
}

/* ---- Open and close ---- */

static struct sr_raftlog *new_log(const struct sr_raftlog_options *options)
{
    struct sr_raftlog *log = sr_zalloc(sizeof(*log));
    size_t segment_bytes =
        options->segment_bytes == 0 ? SEGMENT_BYTES_DEFAULT : options->segment_bytes;

    log->identity.keyring = options->keyring;
    log->identity.cluster_id = options->cluster_id;
    log->identity.member_id = options->member_id;
    /* Tests replace the disk operations to inject errors and crashes, and may omit the last two. */
    log->disk = options->disk != NULL ? *options->disk : sr_raftlog_disk_real;
    log->disk.rename = log->disk.rename != NULL ? log->disk.rename : sr_raftlog_disk_real.rename;
    log->disk.unlink = log->disk.unlink != NULL ? log->disk.unlink : sr_raftlog_disk_real.unlink;
    log->dir = sr_strdup(options->dir);
    log->check_bytes_max = options->check_bytes_max;
    /* sr_raftlog_close also runs after a failed open, and must not close descriptor 0. */
    log->dir_fd = -1;
    log->vote_fd = -1;
    log->writer.fd = -1;
    log->prepared_fd = -1;
    if (segment_bytes < SEGMENT_BYTES_MIN) {
        segment_bytes = SEGMENT_BYTES_MIN;
    }
    /* The fallback for a rejected direct write is in the real write function, which a test's disk
     * need not use. */
    log->is_direct = !options->is_buffered && options->disk == NULL;
    /* Direct I/O needs aligned sizes, also for the last write that fills a segment with zeros. */
    log->segment_bytes = (segment_bytes + 4095) / 4096 * 4096;
    pthread_mutex_t *mutexes[] = {&log->index_mutex, &log->vote_mutex, &log->prepare_mutex,
                                  &log->release_mutex, &log->metadata_mutex};
    for (size_t i = 0; i < sizeof(mutexes) / sizeof(mutexes[0]); i++) {
        sr_check(pthread_mutex_init(mutexes[i], NULL) == 0);
    }
    sr_raftlog_reader_init(&log->reader);
    return log;
}

static int open_directory(struct sr_raftlog *log, bool is_read_only, struct sr_err *err)
{
    log->dir_fd = open(log->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (log->dir_fd < 0) {
        return sr_err_errno(err, errno == ENOENT ? SR_NOT_FOUND : SR_IO, errno, "open");
    }
    /* A second writer would delete and overwrite this one's segments. The lock ends with the
     * process, so a crash leaves none behind. A read-only open, which checks a stopped node,
     * changes nothing. It takes no lock, which would make a concurrent start of that node fail. */
    if (!is_read_only && flock(log->dir_fd, LOCK_EX | LOCK_NB) != 0) {
        return errno == EWOULDBLOCK ? sr_err_set(err, SR_REJECTED, "in use by another process")
                                    : sr_err_errno(err, SR_IO, errno, "lock");
    }
    return SR_OK;
}

static int load_log(const struct sr_raftlog_options *options, struct listing *listing,
                    struct found *found, struct sr_raftlog *log, struct sr_err *err)
{
    SR_TRY(open_directory(log, options->is_read_only, err));
    SR_TRY(list_directory(log, listing, err));
    SR_TRY(check_all(log, listing, found, err));
    if (!options->is_read_only) {
        SR_TRY(start_log(log, listing, found, err));
    }
    return SR_OK;
}

int sr_raftlog_open(const struct sr_raftlog_options *options, struct sr_raftlog **ret,
                    struct sr_raftlog_state *ret_state, struct sr_err *err)
{
    struct listing listing = {0};
    struct found found = {0};
    SR_AUTO_PTR(sr_raftlog_close) struct sr_raftlog *log = new_log(options);

    int status = load_log(options, &listing, &found, log, err);
    sr_free(listing.numbers);
    SR_TRY_PREFIX(status, err, "raft log %s", log->dir);
    /* A log without a snapshot has no manifest. sr_raftlog_verify needs this to distinguish that
     * from a manifest that is deleted later. */
    atomic_store(&log->has_metadata, listing.metadata);
    log->pending.base = log->index.last_index;
    /* Loading the vote file has synced it, so entries of its term may be written at once. */
    atomic_store(&log->durable_term, log->vote.term);
    *ret_state = (struct sr_raftlog_state){
        .term = log->vote.term,
        .voted_for = log->vote.voted_for,
        .first_index = sr_raftlog_index_first(&log->index),
        .last_index = log->index.last_index,
        .dropped_bytes = found.dropped,
        .finding = log->vote.finding,
    };
    *ret = SR_TAKE(log);
    return SR_OK;
}

static void close_fd(int fd)
{
    if (fd >= 0) {
        close(fd);
    }
}

void sr_raftlog_close(struct sr_raftlog *log)
{
    if (log == NULL) {
        return;
    }
    sr_aead_free(log->writer.aead);
    sr_aead_free(log->vote_aead);
    sr_raftlog_reader_close(&log->reader);
    sr_raftlog_index_close(&log->index);
    sr_buf_close(&log->pending.body);
    sr_buf_close(&log->frame);
    sr_free(log->pending.starts);
    close_fd(log->writer.fd);
    close_fd(log->vote_fd);
    /* Once the prepared segment has been taken, prepared_fd is stale. */
    close_fd(log->prepared_number != 0 ? log->prepared_fd : -1);
    close_fd(log->dir_fd);
    pthread_mutex_t *mutexes[] = {&log->index_mutex, &log->vote_mutex, &log->prepare_mutex,
                                  &log->release_mutex, &log->metadata_mutex};
    for (size_t i = 0; i < sizeof(mutexes) / sizeof(mutexes[0]); i++) {
        pthread_mutex_destroy(mutexes[i]);
    }
    sr_free(log->dir);
    sr_free(log);
}
