/* SPDX-License-Identifier: Apache-2.0
 *
 * The Raft log on disk: encrypted segments that only grow at their end. All calls are synchronous,
 * and the log has no threads of its own.
 *
 *   DIR/vote            the term, the vote, and the numbers of the newest and oldest segment
 *   DIR/manifest        libraft's last snapshot metadata: index, term, configuration
 *   DIR/<16 hex>.seg    segments, filled with zeros when created, numbered without gaps
 *
 * A segment has a header and then frames. Each frame starts at a 512-byte boundary and holds one
 * group write: new entries, or the fact that all entries from some index on are void. A frame's
 * authentication covers its place in the log and the tag of the frame before it. So the log notices
 * when a frame or a segment was changed, removed, repeated or swapped.
 *
 * After a crash, the log must tell an unfinished write from damage. It relies on one fact: a disk
 * writes a 512-byte sector whole or not at all. Only the last frame may be incomplete. At least one
 * of its sectors must still be all zeros, and only zeros may follow it. Such a frame was never
 * synced and never acknowledged, so the log drops it. Anything else is SR_CORRUPT, and the node
 * must be rebuilt.
 *
 * One thread at a time, unless a comment says otherwise. After any SR_IO the log refuses
 * everything.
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

/* The disk as a table of functions, so that tests can replace it. Each returns 0 or -errno. */
struct sr_raftlog_disk {
    int (*write)(void *arg, int fd, const void *data, size_t size, uint64_t offset);
    int (*sync)(void *arg, int fd); /* syncs a file's data and size, or a directory */
    void *arg;
    /* Act on names in the directory @dir_fd. NULL: the real functions. */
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
    /* The open reads about so much of the newest segments, the oldest one, and the headers of those
     * between. They are checked when an entry is wanted from them. 0: it reads everything. */
    uint64_t check_bytes_max;
    /* The open makes its checks, but changes nothing and takes no lock. Only reads may follow. */
    bool is_read_only;
};

/* An entry of a log. Zero for an empty log. */
struct sr_log_position {
    uint64_t term;
    uint64_t index;
};

/* A detected rollback of this log (decision 0025). The log stores it, but does not interpret it. */
struct sr_rollback_finding {
    uint64_t member;                 /* that detected it; 0: there is no finding */
    struct sr_log_position position; /* the end of that member's log */
};

/* What the log found when it was opened. */
struct sr_raftlog_state {
    uint64_t term;
    uint64_t voted_for;
    uint64_t first_index; /* of the oldest entry kept on disk; last_index + 1 when there is none */
    uint64_t last_index;
    uint64_t dropped_bytes; /* of an unsynced tail */
    struct sr_rollback_finding finding;
};

/* Open the log, or create it. SR_CORRUPT, SR_FORMAT, SR_KEY (files of another member or another
 * data key), SR_REJECTED (another process has the log open), SR_IO, SR_NO_SPACE. The text names the
 * segment, the frame and the offset. When the log is damaged, nothing on disk is changed. */
int sr_raftlog_open(const struct sr_raftlog_options *options, struct sr_raftlog **ret,
                    struct sr_raftlog_state *ret_state, struct sr_err *err);
void sr_raftlog_close(struct sr_raftlog *log); /* NULL is fine */

/* Add @count entries after the last one. They are copied and stay in memory until the next
 * sr_raftlog_sync. */
void sr_raftlog_append(struct sr_raftlog *log, const struct sr_raftlog_entry *entries,
                       size_t count);
/* Make all entries from @index on void. This too takes effect on disk with the next
 * sr_raftlog_sync, in order with the appends around it. */
void sr_raftlog_truncate(struct sr_raftlog *log, uint64_t index);
/* Write all that was appended and truncated since the last call, and sync it. It is durable when
 * this returns 0. The terms of the new entries must have been set by sr_raftlog_set_vote before.
 * SR_IO: the log has failed for good. SR_NO_SPACE: what is not durable stays queued, so the caller
 * may try again later. That is the whole group, or the rest of it if it was larger than 4 MiB. */
int sr_raftlog_sync(struct sr_raftlog *log, struct sr_err *err);

/* Create the next segment before it is needed, which takes tens of milliseconds. sr_raftlog_sync
 * then need not wait for it. Does nothing when a segment is ready. Meant for another thread than
 * the one that syncs. SR_NO_SPACE is harmless, SR_IO is not. */
int sr_raftlog_prepare(struct sr_raftlog *log, struct sr_err *err);
/* Without @urgent, sr_raftlog_prepare pauses now and then, so that syncs get their turn at the
 * disk: only the thread that syncs may say so. Any thread may ask for hurry, and a sync that needs
 * the segment does. */
void sr_raftlog_set_urgent(struct sr_raftlog *log, bool urgent);
/* Whether it is time to call sr_raftlog_prepare: the current segment is half full, and no next one
 * is ready. For the thread that syncs. */
int sr_raftlog_wants_prepare(struct sr_raftlog *log);

/* Store and sync the term and the vote. @term never decreases. Another thread may call this during
 * appends and syncs. */
int sr_raftlog_set_vote(struct sr_raftlog *log, uint64_t term, uint64_t voted_for,
                        struct sr_err *err);
/* Store and sync @finding next to the vote, with the same rules for threads. Needs no free space.
 */
int sr_raftlog_set_finding(struct sr_raftlog *log, const struct sr_rollback_finding *finding,
                           struct sr_err *err);

/* Read entry @index, which must be synced. @ret_entry->data points into @scratch. SR_NOT_FOUND when
 * the log does not hold the entry. Another thread may call this during appends and syncs. */
int sr_raftlog_read(struct sr_raftlog *log, uint64_t index, struct sr_buf *scratch,
                    struct sr_raftlog_entry *ret_entry, struct sr_err *err);

/* Read the newest finished segment with a number below @below from the disk, and authenticate all
 * of it. @ret_number says which it was, and @ret_bytes how large. SR_NOT_FOUND, without @err, when
 * there is none; SR_CORRUPT, SR_KEY, SR_FORMAT, SR_IO. SR_LIMIT, SR_NO_SPACE: try again. Any
 * thread. */
int sr_raftlog_scrub(struct sr_raftlog *log, uint64_t below, uint64_t *ret_number,
                     uint64_t *ret_bytes, struct sr_err *err);

/* Check that the directory still holds the open log: the current vote, the manifest, and all
 * segments at their full size. Reads no frames. SR_CORRUPT: the log could not be opened again, or
 * would lack writes. SR_IO, SR_NO_SPACE: unknown. Any thread that may block; @err is not NULL. */
int sr_raftlog_verify(struct sr_raftlog *log, struct sr_err *err);

/* Replace the snapshot metadata in the file `manifest`, atomically, and sync it. @data is libraft's
 * configuration and buffer as node/consensus packs them. It is stored encrypted. Any thread. */
int sr_raftlog_put_metadata(struct sr_raftlog *log, const void *data, size_t size,
                            struct sr_err *err);
/* Read the snapshot metadata. SR_NOT_FOUND when there is none yet. */
int sr_raftlog_get_metadata(struct sr_raftlog *log, struct sr_buf *ret_data, struct sr_err *err);

/* Delete the segments in which no entry is above @index. This only frees disk space. A crash at any
 * step does no harm. One call deletes about @bytes, or a 32nd of those segments if that is more.
 * SR_AGAIN, without @err: some are left. Another thread may call this. */
int sr_raftlog_release(struct sr_raftlog *log, uint64_t index, uint64_t bytes, struct sr_err *err);
/* Up to where the log must be released, so that entry @index, which is synced, leaves the disk. 0:
 * it is in the newest segment. That one then ends early, with the first sync after a
 * sr_raftlog_prepare. Does not block. Any thread. */
uint64_t sr_raftlog_cut(struct sr_raftlog *log, uint64_t index);
/* Seal vote and manifest under the keyring's active data key. New frames take it by themselves.
 * SR_OK: no file of the log needs another key any more. SR_AGAIN, without @err: a segment does, and
 * must be released first. Any thread that may block. */
int sr_raftlog_reencrypt(struct sr_raftlog *log, struct sr_err *err);
/* Up to where the log must be released for that; 0: no entry is in the way. Does not block. Any
 * thread. */
uint64_t sr_raftlog_last_retired_key_index(struct sr_raftlog *log);
/* Drop the whole log and continue after @index. For an installed snapshot, which replaces the
 * log. */
int sr_raftlog_reset(struct sr_raftlog *log, uint64_t index, struct sr_err *err);

/* For how many milliseconds the oldest unfinished write of the log or the vote has been running. 0:
 * no write is running. Any thread. */
uint64_t sr_raftlog_stall_ms(const struct sr_raftlog *log);
/* Bytes that the segments take on disk. Any thread. */
uint64_t sr_raftlog_disk_bytes(const struct sr_raftlog *log);
/* Bytes written and syncs since the log was opened, and how long the group writes took, with their
 * sync. Any thread. */
struct sr_raftlog_metrics {
    struct sr_counter bytes_written;
    struct sr_counter syncs;
    struct sr_histogram sync_duration;
};
const struct sr_raftlog_metrics *sr_raftlog_metrics(const struct sr_raftlog *log);

#endif
