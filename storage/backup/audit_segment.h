/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads audit segments: consecutive blocks of the audit log that were moved to a backup target
 * (decision 0093, docs/formats/audit.md). A segment's name identifies its chain, its range of
 * entries, and its size:
 *
 *   audit/CLUSTER/LAST-HASH-AFTER-HASH-SIZE.srl      hexadecimal
 *
 * Its index has the same name with the extension .sri.
 *
 * These functions block. Use a reader on one thread at a time.
 */
#ifndef SR_STORAGE_BACKUP_AUDIT_SEGMENT_H
#define SR_STORAGE_BACKUP_AUDIT_SEGMENT_H

#include "storage/audit/segment_index.h"
#include "storage/encryption/archive_key.h"
#include "storage/target/target.h"

#define SR_AUDIT_SEGMENT_PREFIX "audit/"
/* Maximum number of targets, and of recovery keys, per reader. */
#define SR_AUDIT_SOURCES_MAX 64

/* The entries after @after, up to @last. The hashes are the first 8 bytes of those links. */
struct sr_audit_segment {
    uint64_t prefix_id; /* as sr_backup_prefix_id */
    uint64_t last;
    uint64_t last_hash;
    uint64_t after;
    uint64_t after_hash;
    uint64_t size; /* of the object, in bytes */
};

void sr_audit_segment_name(const struct sr_audit_segment *segment, char out[SR_TARGET_NAME_MAX]);
void sr_audit_segment_index_name(const struct sr_audit_segment *segment,
                                 char out[SR_TARGET_NAME_MAX]);
/* False: @name is not that of a segment. */
bool sr_audit_segment_parse(const char *name, struct sr_audit_segment *ret);

/* Reads audit segments from backup targets. Initialize to zero. The caller sets the fields up to
 * @arg, and keeps owning the targets and keys. A gap is a range of entries that cannot be read. */
struct sr_audit_segment_reader {
    struct sr_target *targets[SR_AUDIT_SOURCES_MAX];
    size_t target_count;
    struct sr_recovery_private *keys[SR_AUDIT_SOURCES_MAX];
    size_t key_count;   /* 0: signatures are verified, and nothing is decrypted */
    uint64_t prefix_id; /* of the cluster's own segments */
    /* A segment that was deleted or overwritten is a gap, even if the bucket keeps its version. */
    bool is_strict;
    /* Optional: segments that were unreadable. Another one with the same end takes their place. */
    const struct sr_audit_segment *rejected;
    size_t rejected_count;
    void (*on_gap)(void *arg, const char *text); /* optional */
    void (*on_listed)(void *arg, size_t count);  /* optional: a listing has found @count segments */
    void *arg;

    uint64_t missing;       /* the number of entries in all gaps so far */
    struct sr_err gap;      /* describes the last one, as SR_CORRUPT or SR_KEY */
    bool has_alternatives;  /* several listed segments have the same end */
    uint64_t until;         /* the last entry that it is prepared to read */
    struct sr_buf queue;    /* struct sr_audit_segment: those to read, the newest first */
    struct sr_buf plain;    /* the current segment, */
    struct sr_reader rest;  /* and what is left of it */
    struct sr_buf excerpts; /* struct sr_buf, for the start of @queue; empty: read the segment */
    bool is_excerpt;        /* @plain is only an excerpt */
    bool is_filtered;       /* an index may have excluded blocks before the one last returned */
    struct sr_buf index_hashes; /* for the start of @queue: indexes to rebuild and compare */
    uint64_t false_indexes;     /* how many of them differed */
    struct sr_audit_segment false_index; /* the last such segment */
};

/* Find the segments with the entries after @after, up to the link @until, and report the gaps
 * between them. Fails with the status of a target. */
int sr_audit_segments_find(struct sr_audit_segment_reader *reader, uint64_t after,
                           const struct sr_audit_link *until, struct sr_err *err);
/* After sr_audit_segments_find with @after, replaces the segments that cannot match @filters by
 * their excerpts. @index_hash is from the checkpoint. If an index is unusable, this fails, and its
 * segment and the older ones are read in full. Without filters, every segment is read, and its
 * index is rebuilt and compared: the caller must then check `false_indexes`. */
int sr_audit_segments_filter(struct sr_audit_segment_reader *reader, uint64_t after,
                             struct sr_bytes index_hash, struct sr_audit_filters filters,
                             struct sr_err *err);
/* Downloads and verifies @segment. SR_CORRUPT, SR_KEY: it is reported as a gap. Any other status
 * comes from a target. */
int sr_audit_segment_download(struct sr_audit_segment_reader *reader,
                              const struct sr_audit_segment *segment, struct sr_err *err);
/* Gets the first readable block after the entry @after, skipping gaps. It is valid until the next
 * call. The caller must follow the chain up to a trusted link: that authenticates the blocks,
 * including those that a previous cluster signed. SR_NOT_FOUND: none is left. Any other status
 * comes from a target. */
int sr_audit_segments_next(struct sr_audit_segment_reader *reader, uint64_t after,
                           struct sr_audit_block *ret, struct sr_err *err);
void sr_audit_segments_close(struct sr_audit_segment_reader *reader); /* wipes */

#endif
