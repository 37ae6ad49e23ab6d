/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares what the files of the Raft log share. The on-disk formats, with sizes in bytes and all
 * integers big-endian:
 *
 *   preamble   magic 8, version 4, compatible flags 4, incompatible flags 4, data key id 4,
 *              cluster 8, member 8, key check 8, salt 32
 *   segment    sector 0: preamble, number 8, index of the next entry 8, file size 8, end of the
 *              predecessor 8, chain value of the predecessor 16, first entry of the predecessor 8;
 *              its tag in the last 16 bytes
 *   frame      magic 4, flags 4, body size 4, entry count 4, first index 8, truncate-from 8,
 *              counter 8, previous chain value 16, tag of all these 16; encrypted body and tag;
 *              zeros; end marker 4. A multiple of the sector size, with no all-zero sector.
 *   body       for each entry: term 8, type 4, size 4, data; then zeros, to hide their size
 *   vote       two slots of a sector: preamble, sequence 8, counter 8, encrypted {term, voted for,
 *              newest segment, oldest segment, rollback finding: member, term, index} and
 *              tag, zeros
 *   manifest   preamble, size 8, encrypted data and tag
 *
 * The chain value is the tag of the last frame or, before the first frame, of the segment header.
 * Each frame and segment header includes the previous chain value, which links them all.
 *
 * Lock order: release, prepare, vote, index. The reader and manifest locks are not nested with the
 * log's other locks. Append, truncate, sync, and reset must be called from one thread.
 *
 * A *segment* is one file of the log, and a *frame* is one synced write in it. A *tag* is the
 * authenticator of an encryption. An *epoch* is the use of one key, which is derived from the
 * node's data key and the random salt in a preamble. Counters serve as nonces, and a crash loses
 * track of them, so a process never writes in the epoch of an earlier one.
 *
 * Segments are filled with zeros beforehand. An all-zero sector in the last frame thus shows an
 * interrupted write, as opposed to corruption (decision 0006). The vote file names the oldest and
 * the newest segment, because the chain cannot reveal a missing file at either end.
 */
#ifndef SR_STORAGE_RAFTLOG_INTERNAL_H
#define SR_STORAGE_RAFTLOG_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "storage/encryption/aead.h"
#include "storage/raftlog/raftlog.h"

/* The unit that a disk is assumed to write atomically. Frames never share a sector, so that a write
 * cannot harm a frame that is already synced. */
#define SR_RAFTLOG_SECTOR         512
#define SR_RAFTLOG_ALIGN          4096 /* of buffers for direct I/O */
#define SR_RAFTLOG_PREAMBLE_BYTES 80
#define SR_RAFTLOG_FRAME_HEADER   72
#define SR_RAFTLOG_FRAME_MAGIC    UINT32_C(0x53524652)
/* A group is split into frames with at most this many bytes of entries, before padding. A larger
 * entry gets a frame of its own. Reading one entry decrypts its entire frame, so this bounds the
 * cost of a read. */
#define SR_RAFTLOG_BODY_BYTES_MAX ((size_t)4 * 1024 * 1024)
#define SR_RAFTLOG_NAME_BYTES     24

#define SR_RAFTLOG_MAGIC_SEGMENT  "SRLOGSEG"
#define SR_RAFTLOG_MAGIC_VOTE     "SRLOGVOT"
#define SR_RAFTLOG_MAGIC_METADATA "SRLOGMAN"

/* ---- Formats: storage/raftlog/format.c ---- */

/* Each preamble names its owner, so that the files of another member are rejected. */
struct sr_raftlog_identity {
    const struct sr_keyring *keyring;
    uint64_t cluster_id;
    uint64_t member_id;
};

/* Starts an epoch: generates a salt, writes the preamble to @out, and returns its AEAD context. */
int sr_raftlog_epoch_new(const struct sr_raftlog_identity *identity, const char *magic,
                         uint8_t out[SR_RAFTLOG_PREAMBLE_BYTES], struct sr_aead **ret,
                         struct sr_err *err);
/* Returns the ID of the data key in @preamble. */
uint32_t sr_raftlog_epoch_key(const uint8_t preamble[SR_RAFTLOG_PREAMBLE_BYTES]);
/* Creates the AEAD context for a preamble read from disk. SR_CORRUPT, SR_FORMAT, SR_KEY. */
int sr_raftlog_epoch_open(const struct sr_raftlog_identity *identity, const char *magic,
                          const uint8_t in[SR_RAFTLOG_PREAMBLE_BYTES], struct sr_aead **ret,
                          struct sr_err *err);

struct sr_raftlog_segment_header {
    uint8_t preamble[SR_RAFTLOG_PREAMBLE_BYTES];
    uint64_t number;
    /* The index that the next entry had when the segment was started. It shows where the log
     * continues if the earlier segments are deleted and this one has no frame. */
    uint64_t next_index;
    /* The size of the file, which reveals a newest segment that was cut short. */
    uint64_t size;
    /* Where the predecessor's last valid frame ends, or 0 without a predecessor. Anything after
     * that is the remains of an interrupted write, and is never read. */
    uint64_t prev_end;
    /* The first entry that the predecessor held when this segment was started, or 0 if it held
     * none. It shows which earlier entries the predecessor has replaced, without reading its
     * frames. */
    uint64_t prev_first;
    uint8_t prev_tag[SR_AEAD_TAG_BYTES];
    uint8_t tag[SR_AEAD_TAG_BYTES]; /* set by encrypt and decrypt */
};

/* Authenticates the header, which stays readable. This must be the first use of @aead, because the
 * counter is not stored. */
int sr_raftlog_segment_header_encrypt(struct sr_raftlog_segment_header *header,
                                      struct sr_aead *aead, uint8_t out[SR_RAFTLOG_SECTOR],
                                      struct sr_err *err);
/* On success, the caller owns @ret_aead, which decrypts the segment's frames. */
int sr_raftlog_segment_header_decrypt(const struct sr_raftlog_identity *identity,
                                      const uint8_t in[SR_RAFTLOG_SECTOR],
                                      struct sr_raftlog_segment_header *ret,
                                      struct sr_aead **ret_aead, struct sr_err *err);

struct sr_raftlog_frame {
    uint32_t body;  /* bytes */
    uint32_t count; /* of entries */
    uint64_t first_index;
    /* The entries from here on are discarded before this frame's are added; 0: none. A truncation
     * thus overwrites nothing. */
    uint64_t truncate_from;
    /* The nonce of the header's tag. The body uses the next value. */
    uint64_t counter;
    uint8_t prev_tag[SR_AEAD_TAG_BYTES];
};

/* A frame's position, which its authentication tags cover. A valid frame that is copied elsewhere
 * therefore fails authentication. */
struct sr_raftlog_frame_pos {
    uint64_t number;
    uint64_t offset;
};

/* Returns the size on disk of a frame with a body of @body bytes. */
size_t sr_raftlog_frame_bytes(size_t body);
/* Returns the body size for @entries bytes of entries: padded to a size class, and then to the end
 * of the frame's last sector. */
size_t sr_raftlog_body_bytes(size_t entries);
/* Pads @entries to frame->body bytes and encrypts them to @out, which must hold
 * sr_raftlog_frame_bytes. Uses two counter values. @ret_tag receives the new chain value. */
int sr_raftlog_frame_encrypt(struct sr_aead *aead, struct sr_raftlog_frame_pos position,
                             struct sr_raftlog_frame *frame, struct sr_bytes entries, uint8_t *out,
                             uint8_t ret_tag[SR_AEAD_TAG_BYTES], struct sr_err *err);
/* Verifies only the header, which is in the first sector of a frame. It has its own tag, so that
 * the size can be trusted even if the body is incomplete. */
int sr_raftlog_frame_header_decrypt(struct sr_aead *aead, struct sr_raftlog_frame_pos position,
                                    const uint8_t *in, struct sr_raftlog_frame *ret,
                                    struct sr_err *err);
/* Verifies and decrypts the rest of a frame in place. The body then starts at
 * SR_RAFTLOG_FRAME_HEADER. */
int sr_raftlog_frame_decrypt(struct sr_aead *aead, struct sr_raftlog_frame_pos position,
                             const struct sr_raftlog_frame *frame, uint8_t *bytes,
                             uint8_t ret_tag[SR_AEAD_TAG_BYTES], struct sr_err *err);
/* Reads the next entry of a body. Past the end of the body, sets reader->failed. */
struct sr_raftlog_entry sr_raftlog_entry_read(struct sr_reader *reader);

bool sr_raftlog_is_zero(const uint8_t *data, size_t size);
void sr_raftlog_segment_name(uint64_t number, char out[SR_RAFTLOG_NAME_BYTES]);

/* ---- The index in memory: storage/raftlog/index.c ---- */

/* A frame that has live entries. */
struct sr_raftlog_ref {
    uint64_t first_index;
    uint64_t offset;
    uint32_t count; /* of live entries, without those truncated later */
};

struct sr_raftlog_segment {
    uint64_t number;
    uint64_t size; /* of the file */
    /* The inode of the file that this process wrote, to detect its replacement; otherwise 0. */
    uint64_t inode;
    uint8_t preamble[SR_RAFTLOG_PREAMBLE_BYTES];
    struct sr_raftlog_ref *refs;
    size_t ref_count;
    size_t ref_capacity;
    /* Open skipped its frames to save time, so one ref stands for all of them (old_segments.c). */
    bool unread;
};

/* The segments, oldest first, and the live frames in each. The functions below do not lock. Their
 * results point into the index, and are valid only while the caller holds index_mutex. */
struct sr_raftlog_index {
    struct sr_raftlog_segment *segments;
    size_t count;
    size_t capacity;
    uint64_t last_index;
};

void sr_raftlog_index_close(struct sr_raftlog_index *index);
struct sr_raftlog_segment *sr_raftlog_index_add_segment(struct sr_raftlog_index *index,
                                                        uint64_t number, uint64_t size,
                                                        const uint8_t *preamble);
void sr_raftlog_index_drop_segments(struct sr_raftlog_index *index, size_t count);
/* Adds a frame of the newest segment: applies its truncation first, then its entries. */
void sr_raftlog_index_add_frame(struct sr_raftlog_index *index,
                                const struct sr_raftlog_frame *frame, uint64_t offset);
/* Replaces the summary for the segment at @position with the frames moved out of @read, an index of
 * only that segment. No later segment may be unread, because its frames can have replaced entries
 * of this one. */
void sr_raftlog_index_fill(struct sr_raftlog_index *index, size_t position,
                           struct sr_raftlog_index *read);
/* Returns the oldest live entry, or last_index + 1 if there is none. */
uint64_t sr_raftlog_index_first(const struct sr_raftlog_index *index);
/* Returns the frame that holds @entry, or NULL. */
const struct sr_raftlog_ref *sr_raftlog_index_find(const struct sr_raftlog_index *index,
                                                   uint64_t entry,
                                                   const struct sr_raftlog_segment **ret_segment);
/* Counts the oldest segments that hold no entry above @entry, excluding the newest segment. That
 * one is being written, and records where the log continues. */
size_t sr_raftlog_index_releasable(const struct sr_raftlog_index *index, uint64_t entry);

/* ---- The log ---- */

struct sr_raftlog_vote {
    /* Counts the writes. Its parity selects the slot, and the slot with the higher one is current.
     * A write thus never overwrites the latest state. */
    uint64_t sequence;
    uint64_t term;
    uint64_t voted_for;
    uint64_t newest; /* newest segment; 0: none was ever created */
    uint64_t oldest;
    /* Evidence that this directory has returned to an older copy. It restricts the node's vote, and
     * so must survive a restart like the vote itself. */
    struct sr_rollback_finding finding;
};

/* The segment that receives new frames. */
struct sr_raftlog_writer {
    uint64_t number;
    uint64_t size;
    uint64_t end; /* offset of the next frame */
    /* When this is no longer the active key, the segment ends, so that no new entry needs a retired
     * key. */
    uint32_t data_key_id;
    int fd;
    struct sr_aead *aead;
    uint8_t tag[SR_AEAD_TAG_BYTES]; /* chain value */
};

/* Entries and a truncation that wait for the next sync. */
struct sr_raftlog_pending {
    struct sr_buf body;
    /* Where each entry starts in body, so that a truncation or the end of a frame can cut between
     * entries without parsing them. */
    size_t *starts;
    size_t count;
    size_t capacity;
    uint64_t base; /* index of the entry before the first one in body */
    /* Checked against the stored term, because a log with an entry of a later term cannot be
     * opened. */
    uint64_t term_max;
    uint64_t truncate_from; /* 0: none */
};

/* The last frame that was read, decrypted. Reading its entries in order thus decrypts it once, and
 * at_index saves parsing it from the start for each. */
struct sr_raftlog_reader {
    pthread_mutex_t mutex;
    int fd;
    uint64_t number; /* segment that fd and aead belong to; 0: none */
    struct sr_aead *aead;
    uint64_t offset; /* of the frame in bytes; 0: none */
    struct sr_raftlog_frame frame;
    struct sr_buf bytes;
    uint64_t at_index; /* index of the entry that starts at at_offset in the body */
    size_t at_offset;
};

struct sr_raftlog {
    struct sr_raftlog_identity identity;
    struct sr_raftlog_disk disk;
    char *dir;
    int dir_fd;
    uint64_t segment_bytes;
    bool is_direct;
    /* Open verifies about this much of the newest segments (0: all), so that a long log does not
     * delay the start. */
    uint64_t check_bytes_max;
    /* The first thread to fail sets failing, fills in failure, and then sets failed. With one flag,
     * another thread could read a partly written error. */
    atomic_bool failing;
    atomic_bool failed;    /* the failure is written */
    struct sr_err failure; /* the first, which later calls repeat */
    /* A copy of the synced vote.term. The thread that appends reads it without vote_mutex, which is
     * held during a sync. */
    atomic_uint_fast64_t durable_term;
    atomic_uint_fast64_t disk_bytes;
    /* A hung disk returns no error, so another thread watches these times. There are two, because
     * entries and votes are written concurrently. */
    _Atomic uint64_t sync_since_ns; /* this and the next: start of the current write; 0: none */
    _Atomic uint64_t vote_since_ns;
    struct sr_raftlog_metrics metrics;

    /* These three belong to the thread that appends. */
    struct sr_raftlog_writer writer;
    struct sr_raftlog_pending pending;
    struct sr_buf frame; /* being written */

    /* Never held during I/O, so that the consensus loop can query the index. */
    pthread_mutex_t index_mutex;
    struct sr_raftlog_index index;

    pthread_mutex_t vote_mutex;
    int vote_fd;
    struct sr_raftlog_vote vote;
    uint8_t vote_preamble[SR_RAFTLOG_PREAMBLE_BYTES];
    struct sr_aead *vote_aead;

    /* Filling a segment with zeros would delay a commit, so another thread prepares the next one.
     * This mutex is held while a segment is created or started, so that two threads do not create
     * the same one. The atomic fields can be read without waiting for that. */
    pthread_mutex_t prepare_mutex;
    atomic_uint_fast64_t prepared_number; /* 0: none */
    /* This segment is to be closed early, because it has an entry that must not stay on disk, and
     * the newest segment cannot be deleted. */
    atomic_uint_fast64_t cut_number;
    uint64_t prepared_size;
    int prepared_fd;
    /* The filling pauses between chunks, so that frames do not queue behind it on the disk. This is
     * cleared when a thread waits for the segment or for the thread that fills it. */
    atomic_bool is_prepare_throttled;

    /* Serializes release and reset, which count the oldest segments first, and delete them
     * later. */
    pthread_mutex_t release_mutex;
    /* Serializes the writers of the manifest, which share one temporary file. */
    pthread_mutex_t metadata_mutex;
    /* The manifest, which holds libraft's snapshot metadata, has existed. Its absence is then data
     * loss, and not a log before its first snapshot. */
    atomic_bool has_metadata;
    struct sr_raftlog_reader reader;
};

void sr_raftlog_lock(pthread_mutex_t *mutex);
void sr_raftlog_unlock(pthread_mutex_t *mutex);

/* ---- Disk: storage/raftlog/disk.c ---- */

/* Enables direct I/O on @fd, if it is configured and the file system supports it. */
void sr_raftlog_make_direct(const struct sr_raftlog *log, int fd);
/* Returns @size bytes in @buf, aligned for direct I/O. Discards the previous content. */
uint8_t *sr_raftlog_aligned(struct sr_buf *buf, size_t size);
/* Writes and syncs count in the metrics. An error fails the log permanently, because the kernel may
 * have discarded unwritten pages. The exceptions are a write that runs out of space, and the
 * deletion of a missing file. */
int sr_raftlog_write_file(struct sr_raftlog *log, int fd, const void *data, size_t size,
                          uint64_t offset, const char *what, struct sr_err *err);
int sr_raftlog_sync_file(struct sr_raftlog *log, int fd, const char *what, struct sr_err *err);
int sr_raftlog_unlink(struct sr_raftlog *log, const char *name, struct sr_err *err);
/* Fails the log permanently, because its disk cannot be trusted. Returns SR_IO, and keeps the text
 * of @err. */
int sr_raftlog_fail(struct sr_raftlog *log, struct sr_err *err);
/* Returns SR_IO if the log has already failed. */
int sr_raftlog_usable(const struct sr_raftlog *log, struct sr_err *err);

/* ---- Reading: storage/raftlog/read.c ---- */

void sr_raftlog_reader_init(struct sr_raftlog_reader *reader);
/* Closes the open segment, and discards its key and the decrypted frame. Otherwise a deleted
 * segment would keep its disk space, and its entries would stay in memory. */
void sr_raftlog_reader_reset(struct sr_raftlog_reader *reader);
void sr_raftlog_reader_close(struct sr_raftlog_reader *reader);

/* ---- Segments: storage/raftlog/segment.c ---- */

/* Creates segment @number with @size zeros, and syncs the file and its directory. */
int sr_raftlog_segment_create(struct sr_raftlog *log, uint64_t number, uint64_t size, int *ret_fd,
                              struct sr_err *err);
/* Starts writing to segment @number. On success, the log owns @fd. Updates the header, the vote
 * file, the index, and the writer. With @fresh, the segment has no predecessor, and the caller
 * deletes all earlier ones. That is for a new log, or for one that continues after a snapshot,
 * whose indexes need not follow the old ones. */
int sr_raftlog_segment_start(struct sr_raftlog *log, uint64_t number, uint64_t size, int fd,
                             bool fresh, struct sr_err *err);
/* Whether the next frame goes to a new segment, even if it fits in this one. That lets old entries,
 * or a retired data key, be removed without waiting for the segment to fill. */
bool sr_raftlog_segment_ends_early(struct sr_raftlog *log);
/* Switches to the next segment, which has space for at least a frame of @bytes. */
int sr_raftlog_segment_roll(struct sr_raftlog *log, uint64_t bytes, bool fresh, struct sr_err *err);

/* ---- Vote: storage/raftlog/vote.c ---- */

/* Reads the vote file into log->vote. @ret_found is false if the file is missing, or if a crash
 * interrupted its creation. */
int sr_raftlog_vote_load(struct sr_raftlog *log, bool *ret_found, struct sr_err *err);
int sr_raftlog_vote_create(struct sr_raftlog *log, struct sr_err *err);
/* Starts an epoch for the votes that this process writes. */
int sr_raftlog_vote_start(struct sr_raftlog *log, struct sr_err *err);
/* Writes log->vote to the next slot and syncs it. The caller holds the vote mutex. */
int sr_raftlog_vote_store(struct sr_raftlog *log, struct sr_err *err);

/* Checks that the file named "vote" is the open one, and has at least @sequence. Writes to a
 * deleted or replaced file still succeed, but the next start would not find the vote. */
int sr_raftlog_vote_verify(struct sr_raftlog *log, uint64_t sequence, struct sr_err *err);
/* Rewrites both slots with the active data key. Open decrypts both, so neither may need a retired
 * key. */
int sr_raftlog_vote_reencrypt(struct sr_raftlog *log, struct sr_err *err);

/* ---- Recovery: storage/raftlog/scan.c, storage/raftlog/open.c ---- */

/* The result of reading one segment. */
struct sr_raftlog_scan {
    struct sr_raftlog_segment_header header;
    uint64_t size;    /* of the file */
    uint64_t end;     /* after the last good frame */
    uint64_t dropped; /* bytes of an incomplete frame after it */
    uint8_t tag[SR_AEAD_TAG_BYTES];
    /* The highest term of its entries. One above the stored term reveals an outdated vote file. */
    uint64_t term_max;
};

/* Reads segment @number, verifies it up to @end, and adds its frames to @index. For the newest
 * segment @end is 0, and it is verified up to its last complete frame. */
int sr_raftlog_scan_segment(struct sr_raftlog *log, struct sr_raftlog_index *index, uint64_t number,
                            uint64_t end, struct sr_raftlog_scan *ret, struct sr_err *err);
/* Reads only the header of segment @number. */
int sr_raftlog_scan_header(struct sr_raftlog *log, uint64_t number,
                           struct sr_raftlog_segment_header *ret, struct sr_err *err);
/* Checks that segment @number was prepared but never used. A frame in it would show that the vote
 * file is an outdated copy. */
int sr_raftlog_scan_unused(struct sr_raftlog *log, uint64_t number, struct sr_err *err);

/* ---- Segments that have a successor: storage/raftlog/old_segments.c ---- */

/* Verifies segment @number up to the end recorded in its successor, and adds its frames to
 * @index. */
int sr_raftlog_old_scan(struct sr_raftlog *log, struct sr_raftlog_index *index, uint64_t number,
                        struct sr_raftlog_scan *ret, struct sr_err *err);
/* At open: adds segment @number to the index as unread. Sets only header and size in @ret. */
int sr_raftlog_old_skip(struct sr_raftlog *log, uint64_t number, struct sr_raftlog_scan *ret,
                        struct sr_err *err);
/* Reads unread segments until the position of @entry in the index is exact. Any thread. */
int sr_raftlog_old_load(struct sr_raftlog *log, uint64_t entry, struct sr_err *err);

#endif
