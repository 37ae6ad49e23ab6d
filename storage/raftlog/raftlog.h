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
 * group write: new entries, or a truncation from some index onward. A frame's authentication covers
 * its position in the log and the previous frame's tag, so a modified, removed, repeated, or
 * reordered frame or segment is detected.
 *
 * After a crash, the log must distinguish a torn write from corruption. It assumes only that a disk
 * writes a 512-byte sector atomically. Only the last frame may be incomplete; at least one of its
 * sectors must still be all zeros, and only zeros may follow it. Such a frame was never synced or
 * acknowledged, and is dropped. Anything else is SR_CORRUPT, and the node must be rebuilt.
 *
 * Use from one thread at a time, unless noted otherwise. After any SR_IO, all calls fail. If its
 * cause was a shortage (struct sr_err), the disk is intact, and the log can be opened again.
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

/* The values of raft.h. The log does not interpret them. */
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
    const struct sr_keyring *keyring;
    uint64_t cluster_id;
    uint64_t member_id;
    size_t segment_bytes;               /* 0: 16 MiB */
    const struct sr_raftlog_disk *disk; /* NULL: the real one */
    bool is_buffered; /* write segments through the page cache, even where O_DIRECT works */
    /* At open, about this many bytes of the newest segments are read, plus the oldest segment and
     * the headers of those in between, which are verified when an entry is first read from them. 0:
     * read everything. */
    uint64_t check_bytes_max;
    /* Verifies the log, but modifies nothing and takes no lock. Only reads may follow. */
    bool is_read_only;
};

/* The position of a log entry. Zero for an empty log. */
struct sr_log_position {
    uint64_t term;
    uint64_t index;
};

/* A detected rollback of this log (decision 0025). The log stores it, but does not interpret it. */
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
    uint64_t dropped_bytes; /* of an unsynced tail */
    struct sr_rollback_finding finding;
};

/* Opens or creates the log. SR_CORRUPT, SR_FORMAT, SR_KEY (files of another member or data key),
 * SR_REJECTED (another process has the log open), SR_IO, SR_NO_SPACE. The error names the segment,
 * frame, and offset. A corrupt log is not modified. */
int sr_raftlog_open(const struct sr_raftlog_options *options, struct sr_raftlog **ret,
                    struct sr_raftlog_state *ret_state, struct sr_err *err);
void sr_raftlog_close(struct sr_raftlog *log); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_raftlog_close, struct sr_raftlog *);

/* Appends copies of @count entries, which are buffered until the next sr_raftlog_sync. */
void sr_raftlog_append(struct sr_raftlog *log, const struct sr_raftlog_entry *entries,
                       size_t count);
/* Returns the index that the next appended entry gets. Call it on the thread that appends. */
uint64_t sr_raftlog_next_index(const struct sr_raftlog *log);
/* Discards all entries from @index onward. This also reaches the disk with the next
 * sr_raftlog_sync, in order with the surrounding appends. */
void sr_raftlog_truncate(struct sr_raftlog *log, uint64_t index);
/* Writes and syncs all appends and truncations since the last call; they are durable on SR_OK. The
 * terms of new entries must already have been stored with sr_raftlog_set_vote. SR_IO: the log has
 * failed permanently. SR_NO_SPACE: what is not durable stays queued for a retry, which is the
 * entire group, or its remainder if it exceeded 4 MiB. */
int sr_raftlog_sync(struct sr_raftlog *log, struct sr_err *err);

/* Preallocates the next segment, which takes tens of milliseconds, so that sr_raftlog_sync need not
 * wait for it. Does nothing if one is ready. Intended for a thread other than the one that syncs.
 * SR_NO_SPACE is harmless; SR_IO is fatal. */
int sr_raftlog_prepare(struct sr_raftlog *log, struct sr_err *err);
/* Unless @urgent, sr_raftlog_prepare pauses periodically so that syncs can use the disk. Only the
 * thread that syncs may clear it. Any thread may set it, as does a sync that needs the segment. */
void sr_raftlog_set_urgent(struct sr_raftlog *log, bool urgent);
/* Whether sr_raftlog_prepare is due: the current segment is half full, and no next one is ready.
 * Call on the thread that syncs. */
int sr_raftlog_wants_prepare(struct sr_raftlog *log);

/* Stores and syncs the term and the vote. @term must not decrease. May run concurrently with
 * appends and syncs. */
int sr_raftlog_set_vote(struct sr_raftlog *log, uint64_t term, uint64_t voted_for,
                        struct sr_err *err);
/* Stores and syncs @finding with the vote, under the same threading rules. Needs no free space. */
int sr_raftlog_set_finding(struct sr_raftlog *log, const struct sr_rollback_finding *finding,
                           struct sr_err *err);

/* Reads entry @index, which must be synced. @ret_entry->data points into @scratch. SR_NOT_FOUND:
 * the entry is not in the log. May run concurrently with appends and syncs. */
int sr_raftlog_read(struct sr_raftlog *log, uint64_t index, struct sr_buf *scratch,
                    struct sr_raftlog_entry *ret_entry, struct sr_err *err);

/* Reads from disk and authenticates the newest closed segment with a number below @below, and sets
 * @ret_number and @ret_bytes to its number and size. SR_NOT_FOUND, without @err, if there is none;
 * SR_CORRUPT, SR_KEY, SR_FORMAT, SR_IO. SR_LIMIT, SR_NO_SPACE: retry later. Any thread. */
int sr_raftlog_scrub(struct sr_raftlog *log, uint64_t below, uint64_t *ret_number,
                     uint64_t *ret_bytes, struct sr_err *err);

/* Checks that the directory still holds the open log: the current vote, the manifest, and all
 * segments at their full size. Reads no frames. SR_CORRUPT: the log could not be reopened, or would
 * lack writes. SR_IO, SR_NO_SPACE: unknown. Any thread that may block; @err must not be NULL. */
int sr_raftlog_verify(struct sr_raftlog *log, struct sr_err *err);

/* Atomically replaces and syncs the snapshot metadata, encrypted, in the file `manifest`. @data is
 * libraft's configuration and buffer as node/consensus packs them. Any thread. */
int sr_raftlog_put_metadata(struct sr_raftlog *log, const void *data, size_t size,
                            struct sr_err *err);
/* Reads the snapshot metadata. SR_NOT_FOUND if there is none yet. */
int sr_raftlog_get_metadata(struct sr_raftlog *log, struct sr_buf *ret_data, struct sr_err *err);

/* Deletes the segments that have no entry above @index. This only frees disk space, and is
 * crash-safe at every step. One call deletes about @bytes, or 1/32 of those segments if that is
 * more. SR_AGAIN, without @err: some remain. May be called from another thread. */
int sr_raftlog_release(struct sr_raftlog *log, uint64_t index, uint64_t bytes, struct sr_err *err);
/* Returns the index up to which the log must be released to remove the synced entry @index from
 * disk. 0: it is in the newest segment, which is then closed early, by the first sync after a
 * sr_raftlog_prepare. Does not block. Any thread. */
uint64_t sr_raftlog_cut(struct sr_raftlog *log, uint64_t index);
/* Re-encrypts the vote and the manifest with the active data key; new frames use it automatically.
 * SR_OK: no file of the log needs another key. SR_AGAIN, without @err: a segment does, and must be
 * released first. Any thread that may block. */
int sr_raftlog_reencrypt(struct sr_raftlog *log, struct sr_err *err);
/* Returns the index up to which the log must be released for sr_raftlog_reencrypt to succeed, or 0
 * if no entry uses a retired key. Does not block. Any thread. */
uint64_t sr_raftlog_last_retired_key_index(struct sr_raftlog *log);
/* Discards the entire log and continues after @index, when a snapshot is installed. */
int sr_raftlog_reset(struct sr_raftlog *log, uint64_t index, struct sr_err *err);

/* Returns the age in milliseconds of the oldest unfinished write of the log or the vote, or 0 if
 * there is none. Any thread. */
uint64_t sr_raftlog_stall_ms(const struct sr_raftlog *log);
/* Returns the size of the segments on disk. Any thread. */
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
