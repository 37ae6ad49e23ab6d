/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the Raft log on disk, in encrypted, append-only segments. All calls are synchronous, and
 * the log has no threads of its own.
 *
 *   DIR/vote            the term, the vote, and the numbers of the newest and oldest segment
 *   DIR/manifest        libraft's last snapshot metadata: index, term, configuration
 *   DIR/<16 hex>.seg    segments, filled with zeros when created, numbered without gaps
 *
 * A segment is a header followed by frames. Each frame starts at a 512-byte boundary and holds one
 * group write: new entries, a truncation from some index onward, or both. A frame's authentication
 * covers its position in the log and the previous frame's tag, so a modified, removed, repeated, or
 * reordered frame or segment is detected.
 *
 * After a crash, the log must distinguish a torn write from corruption. It assumes only that a disk
 * writes a 512-byte sector atomically. Only the last frame may be incomplete; at least one of its
 * sectors must still be all zeros, and only zeros may follow it. Such a frame is taken as never
 * synced, and is dropped. If its header is the missing sector, its end is unknown, and it is enough
 * that no valid frame header follows. Anything else is SR_CORRUPT, and the node must be rebuilt.
 *
 * Use from one thread at a time, unless noted otherwise. After SR_IO from a write or from
 * sr_raftlog_read, all further such calls fail. If its cause was a shortage (struct sr_err), the
 * disk is intact, and the log can be opened again.
 *
 * A corrupt frame is not dropped, because it may hold an acknowledged write (decision 0006). The
 * exception is corruption that zeroes entire sectors at the end of the log, which looks like a torn
 * write. An I/O error is final because the kernel may discard the pages that it could not write, so
 * that a second sync would succeed without them. The *data key* is the node's key in the keyring;
 * after a rotation, the previous one is *retired*.
 */
#ifndef SR_STORAGE_RAFTLOG_RAFTLOG_H
#define SR_STORAGE_RAFTLOG_RAFTLOG_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/metrics.h"
#include "storage/encryption/keyring.h"

struct sr_raftlog;

/* These equal the values in libraft's raft.h, so that entries pass between the two without
 * translation. The log does not interpret them. */
enum sr_entry_type { SR_ENTRY_COMMAND = 1, SR_ENTRY_BARRIER = 2, SR_ENTRY_CONFIGURATION = 3 };

struct sr_raftlog_entry {
    uint64_t term;
    uint32_t type; /* enum sr_entry_type */
    struct sr_bytes data;
};

/* Disk operations, which tests can replace. Each returns 0 or -errno. */
struct sr_raftlog_disk {
    int (*write)(void *arg, int fd, const void *data, size_t size, uint64_t offset);
    int (*sync)(void *arg, int fd); /* syncs a file's data and size, or a directory */
    void *arg;
    /* These operate on names in the directory @dir_fd. NULL: the real functions. */
    int (*rename)(void *arg, int dir_fd, const char *from, const char *to);
    int (*unlink)(void *arg, int dir_fd, const char *name);
};
extern const struct sr_raftlog_disk sr_raftlog_disk_real;

struct sr_raftlog_options {
    const char *dir; /* must exist */
    /* Borrowed until the log is closed. */
    const struct sr_keyring *keyring;
    /* Both IDs are stored in each file, so that a node never adopts another member's votes or
     * entries. */
    uint64_t cluster_id;
    uint64_t member_id;
    size_t segment_bytes;               /* 0: 16 MiB */
    const struct sr_raftlog_disk *disk; /* NULL: the real one */
    /* Direct I/O is the default, because a small frame then costs a sector instead of a page. Both
     * modes sync each frame, and are equally durable. */
    bool is_buffered; /* write segments through the page cache, even where O_DIRECT works */
    /* At open, about this many bytes of the newest segments are read, plus the oldest segment and
     * the headers of those in between, which are verified when an entry is first read from them. 0:
     * read everything. Old entries are seldom needed, mostly by a lagging follower, and reading
     * them all would delay each start. */
    uint64_t check_bytes_max;
    /* Verifies the log, but modifies nothing and takes no lock. Only reads may follow. This is for
     * checking a stopped node, whose start a lock would reject. */
    bool is_read_only;
};

/* The position of a log entry. Zero for an empty log. */
struct sr_log_position {
    uint64_t term;
    uint64_t index;
};

/* A detected rollback of this log (decision 0025). The log stores it, but does not interpret it. A
 * rollback is the return of the directory to an older copy. The node must not vote for a log that
 * ends before this position, even after a restart. */
struct sr_rollback_finding {
    uint64_t member;                 /* that detected it; 0: there is no finding */
    struct sr_log_position position; /* the end of that member's log */
};

/* The state of the log when it was opened. */
struct sr_raftlog_state {
    uint64_t term;
    uint64_t voted_for;
    uint64_t first_index; /* of the oldest entry kept on disk; last_index + 1 when there is none */
    uint64_t last_index;
    /* The size of the torn write that open has dropped. It is only reported to the operator. */
    uint64_t dropped_bytes;
    struct sr_rollback_finding finding;
};

/* Opens or creates the log. SR_CORRUPT, SR_FORMAT, SR_KEY (files of another member or data key),
 * SR_REJECTED (another process has the log open), SR_NOT_FOUND (no directory), SR_LIMIT (no memory
 * for a segment), SR_IO, SR_NO_SPACE. The error names the segment, frame, and offset. A corrupt log
 * is not modified. */
int sr_raftlog_open(const struct sr_raftlog_options *options, struct sr_raftlog **ret,
                    struct sr_raftlog_state *ret_state, struct sr_err *err);
/* Discards what was not synced, as a crash would. */
void sr_raftlog_close(struct sr_raftlog *log); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_raftlog_close, struct sr_raftlog *);

/* Appends copies of @count entries, which are buffered until the next sr_raftlog_sync. Many entries
 * can thus share one write. */
void sr_raftlog_append(struct sr_raftlog *log, const struct sr_raftlog_entry *entries,
                       size_t count);
/* Returns the index that the next appended entry gets. Call it on the thread that appends. Entries
 * carry no index, so the caller uses this to check that it counts as the log does. */
uint64_t sr_raftlog_next_index(const struct sr_raftlog *log);
/* Discards all entries from @index onward. This also reaches the disk with the next
 * sr_raftlog_sync, in order with the surrounding appends. A follower does this when a new leader
 * replaces its uncommitted entries. */
void sr_raftlog_truncate(struct sr_raftlog *log, uint64_t index);
/* Writes and syncs all appends and truncations since the last call; they are durable on SR_OK. The
 * terms of new entries must already have been stored with sr_raftlog_set_vote. SR_IO: the log has
 * failed permanently. SR_NO_SPACE: what is not durable stays queued for a retry, which is the
 * entire group, or its remainder if it exceeded 4 MiB and was split into several frames. The terms
 * come first because open takes an entry of a later term as evidence of an outdated vote file. */
int sr_raftlog_sync(struct sr_raftlog *log, struct sr_err *err);

/* Preallocates the next segment, which takes tens of milliseconds, so that sr_raftlog_sync need not
 * wait for it. Does nothing if one is ready. Intended for a thread other than the one that syncs.
 * SR_NO_SPACE is harmless, because a sync creates the segment itself if it needs one; SR_IO is
 * fatal. */
int sr_raftlog_prepare(struct sr_raftlog *log, struct sr_err *err);
/* Unless @urgent, sr_raftlog_prepare pauses periodically so that syncs can use the disk. Only the
 * thread that syncs may clear it, or the pauses could resume while a sync waits for the segment.
 * Any thread may set it, as does a sync that needs the segment. */
void sr_raftlog_set_urgent(struct sr_raftlog *log, bool urgent);
/* Whether sr_raftlog_prepare is due: the current segment is more than half full or sr_raftlog_cut
 * has requested its end, and no next one is ready. Starting at half leaves time to finish before
 * the segment is needed. Call on the thread that syncs. */
int sr_raftlog_wants_prepare(struct sr_raftlog *log);

/* Stores and syncs the term and the vote. Raft needs them on disk before it responds, or a node
 * could vote twice in a term (Raft thesis, section 3.8). @term must not decrease. May run
 * concurrently with appends and syncs. */
int sr_raftlog_set_vote(struct sr_raftlog *log, uint64_t term, uint64_t voted_for,
                        struct sr_err *err);
/* Stores and syncs @finding with the vote, under the same threading rules. It overwrites the file
 * in place, and so needs no free space unless the file system copies on write. */
int sr_raftlog_set_finding(struct sr_raftlog *log, const struct sr_rollback_finding *finding,
                           struct sr_err *err);

/* Reads entry @index, which must be synced. @ret_entry->data points into @scratch. SR_NOT_FOUND:
 * the entry is not in the log. SR_NO_SPACE, SR_LIMIT: descriptors or memory have run out, so retry
 * later. SR_CORRUPT, SR_KEY, SR_FORMAT, SR_IO. May run concurrently with appends and syncs. */
int sr_raftlog_read(struct sr_raftlog *log, uint64_t index, struct sr_buf *scratch,
                    struct sr_raftlog_entry *ret_entry, struct sr_err *err);

/* Reads from disk and authenticates the newest closed segment with a number below @below, and sets
 * @ret_number and @ret_bytes to its number and the bytes verified, by which the caller continues
 * and paces itself. SR_NOT_FOUND, without @err, if there is none; SR_CORRUPT, SR_KEY, SR_FORMAT,
 * SR_IO. SR_LIMIT, SR_NO_SPACE: retry later. Any thread. Repeated calls find corruption before a
 * follower needs the entries. */
int sr_raftlog_scrub(struct sr_raftlog *log, uint64_t below, uint64_t *ret_number,
                     uint64_t *ret_bytes, struct sr_err *err);

/* Checks that the directory still holds the open log: the current vote, the manifest, and all
 * segments at their full size. Reads no frames. SR_CORRUPT: the log could not be reopened, or would
 * lack writes. SR_IO, SR_NO_SPACE: unknown. Any thread that may block; @err must not be NULL.
 * Writes to a deleted or replaced file still succeed, so only this check reveals the loss before
 * the next start. */
int sr_raftlog_verify(struct sr_raftlog *log, struct sr_err *err);

/* Atomically replaces and syncs the snapshot metadata, encrypted, in the file `manifest`. @data is
 * libraft's configuration and buffer as node/consensus packs them. Any thread. Store it before
 * releasing the entries that it covers, because the node cannot start from a shortened log without
 * it. */
int sr_raftlog_put_metadata(struct sr_raftlog *log, const void *data, size_t size,
                            struct sr_err *err);
/* Reads the snapshot metadata. SR_NOT_FOUND if there is none yet. */
int sr_raftlog_get_metadata(struct sr_raftlog *log, struct sr_buf *ret_data, struct sr_err *err);

/* Deletes the segments that have no entry above @index. The vote file names the new oldest segment
 * first, so the next open finishes a deletion that a crash has interrupted. One call deletes about
 * @bytes, or 1/32 of those segments if that is more. SR_AGAIN, without @err: some remain. May be
 * called from another thread. It works in steps because syncs stall while a disk discards large
 * files. The newest segment always stays, because it records where the log continues. */
int sr_raftlog_release(struct sr_raftlog *log, uint64_t index, uint64_t bytes, struct sr_err *err);
/* Returns the index up to which the log must be released to remove the synced entry @index from
 * disk. 0: it is in the newest segment, which is then closed early, by the first sync after a
 * sr_raftlog_prepare. Does not block. Any thread. Entries are deleted only with their entire
 * segment, so the result can be above @index. This is for entries that must not stay on disk, such
 * as one with the key of an erased person. On a quiet node, their segment might otherwise never
 * fill. */
uint64_t sr_raftlog_cut(struct sr_raftlog *log, uint64_t index);
/* Re-encrypts the vote and the manifest with the active data key; new frames use it automatically.
 * SR_OK: no file of the log needs another key. SR_AGAIN, without @err: a segment does, and must be
 * released first. Any thread that may block. A retired key must be kept until this succeeds, or the
 * log could not be opened again. */
int sr_raftlog_reencrypt(struct sr_raftlog *log, struct sr_err *err);
/* Returns the index up to which the log must be released for sr_raftlog_reencrypt to succeed, or 0
 * if no entry uses a retired key. Does not block. Any thread. */
uint64_t sr_raftlog_last_retired_key_index(struct sr_raftlog *log);
/* Discards the entire log and continues after @index, when a snapshot is installed. Unlike a
 * truncation, this can skip past the last entry. The term and the vote stay, or the node could vote
 * twice in a term. A crash leaves either the old log or the empty one, and SR_NO_SPACE leaves the
 * old one. Call it on the thread that appends. */
int sr_raftlog_reset(struct sr_raftlog *log, uint64_t index, struct sr_err *err);

/* Returns the age in milliseconds of the oldest unfinished sr_raftlog_sync or update of the vote or
 * the finding, or 0 if there is none. Any thread. A hung disk returns no error, so another thread
 * must notice it in this way. */
uint64_t sr_raftlog_stall_ms(const struct sr_raftlog *log);
/* Returns the size of the segments on disk. Any thread. On a nearly full disk, the node decides by
 * this whether shortening the log would help. */
uint64_t sr_raftlog_disk_bytes(const struct sr_raftlog *log);
/* Bytes written and syncs since the log was opened, and the duration of group writes including
 * their sync. Any thread. */
struct sr_raftlog_metrics {
    struct sr_counter bytes_written;
    struct sr_counter syncs;
    struct sr_histogram sync_duration;
};
const struct sr_raftlog_metrics *sr_raftlog_metrics(const struct sr_raftlog *log);

#endif
