/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the archive of a backup directly from its target, and verifies it against the backup's
 * signed manifest. It needs no disk space, and memory for one group of 8 MiB. Unlike a download
 * (fetch.h), it cannot resume, and the archive must stay at the target until it has been read.
 *
 * Blocks. Use a stream and its target on one thread at a time.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_ARCHIVE_STREAM_H
#define SR_STORAGE_BACKUP_RESTORE_ARCHIVE_STREAM_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "storage/backup/manifest.h"
#include "storage/target/target.h"

/* The caller sets the first two fields, which are borrowed, and zeroes the rest. */
struct sr_archive_stream {
    struct sr_target *target;
    const atomic_bool *stopping; /* once it is set, reads soon fail with SR_CLOSED; may be NULL */

    /* For the caller to read. */
    uint64_t fetched_bytes;             /* downloaded, of all archives */
    const struct sr_manifest *manifest; /* of the current archive; NULL: none was started */
    /* Why that archive could not be read; or SR_OK. This distinguishes such an error from one that
     * the consumer of the bytes has found. */
    struct sr_err err;

    /* Private: the current group. */
    uint8_t *group;
    size_t group_size; /* according to the manifest */
    size_t filled;     /* bytes of it that were read */
    size_t at;         /* bytes of it that were passed on */
    uint64_t offset;   /* where it starts in the archive */
};

/* Starts with the archive of @manifest, which is borrowed, and abandons any previous one. The
 * caller must have checked the manifest's signer, or matching digests prove nothing. */
void sr_archive_stream_begin(struct sr_archive_stream *stream, const struct sr_manifest *manifest);

/* For sr_archive_source.get; @arg is the stream. Copies up to @size verified bytes to @data, and
 * sets @ret_size to their number, which is 0 at the end. SR_CORRUPT: truncated or edited.
 * SR_NOT_FOUND: the archive is missing. SR_AGAIN: it changed while it was read. SR_CLOSED: stopping
 * was set. Any other status comes from the target. The errors do not always name the archive. */
int sr_archive_stream_get(void *arg, void *data, size_t size, size_t *ret_size, struct sr_err *err);

/* Verifies the rest of the archive, and discards it. Fails like sr_archive_stream_get. */
int sr_archive_stream_drain(struct sr_archive_stream *stream, struct sr_err *err);

/* Frees the memory of @stream. The fields for the caller stay valid. */
void sr_archive_stream_close(struct sr_archive_stream *stream);

#endif
