/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the digests of an archive for its manifest: SHA-256 of each group of 8 MiB. Unlike one
 * digest of the entire file, they allow an interrupted download to resume.
 */
#ifndef SR_STORAGE_BACKUP_ARCHIVE_DIGEST_H
#define SR_STORAGE_BACKUP_ARCHIVE_DIGEST_H

#include "storage/backup/archive.h"

#define SR_ARCHIVE_GROUP_BYTES  ((size_t)8 * 1024 * 1024)
#define SR_ARCHIVE_DIGEST_BYTES 32

struct sr_archive_digest;

/* Creates a digest of an archive's bytes. @next: the sink that gets the bytes afterwards; NULL:
 * none. Borrowed. */
struct sr_archive_digest *sr_archive_digest_new(const struct sr_archive_sink *next);
void sr_archive_digest_free(struct sr_archive_digest *digest); /* accepts NULL */
/* The sink to write to. It counts and hashes the bytes, and passes them on. Valid until free. */
const struct sr_archive_sink *sr_archive_digest_sink(struct sr_archive_digest *digest);

struct sr_archive_digests {
    uint64_t bytes;
    const uint8_t *groups; /* @group_count times SR_ARCHIVE_DIGEST_BYTES; the last may be short */
    size_t group_count;
};
/* Finish the digests. Call it once, at the end. @ret points into @digest. SR_CRYPTO. */
int sr_archive_digest_end(struct sr_archive_digest *digest, struct sr_archive_digests *ret,
                          struct sr_err *err);

#endif
