/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the stream inside an archive, chunk by chunk. Three callers use the same rules: the
 * writer before it encrypts, the reader before it returns a chunk, and the staged state before it
 * stores one. Private to storage/.
 */
#ifndef SR_STORAGE_BACKUP_ARCHIVE_CHECK_H
#define SR_STORAGE_BACKUP_ARCHIVE_CHECK_H

#include "storage/backup/archive.h"
#include "storage/mvcc/timeline.h"

/* Plain data: keep a copy to return to an earlier chunk. */
struct sr_archive_check {
    struct sr_archive_info info; /* of the chunks so far */
    struct sr_snapshot_position
        position;                /* of the next chunk; revision and sub: the lowest for a version */
    uint64_t request_count;      /* full: how many requests the archive has */
    uint64_t lease_count;        /* full: how many leases it has; incremental: 0, any number */
    uint64_t leases;             /* so far */
    bool has_leases;             /* incremental */
    struct sr_timeline timeline; /* incremental: as in its header */
    int64_t request_revision;    /* incremental: the revision of the last request */
    struct sr_audit_link audit;  /* so far */
    bool ended;
};

/* Starts checking an archive with @header. */
void sr_archive_check_begin(struct sr_archive_check *check, const struct sr_archive_header *header);
/* Check that @data is a valid next chunk, and add it to the running hash check->info.content.
 * SR_CORRUPT, with what is wrong; SR_FORMAT. */
int sr_archive_check_chunk(struct sr_archive_check *check, struct sr_bytes data,
                           struct sr_err *err);
/* The same without hashing, for a chunk whose running hash a reader in this process has computed.
 */
int sr_archive_check_hashed(struct sr_archive_check *check, const struct sr_snapshot_chunk *chunk,
                            struct sr_err *err);

#endif
