/* SPDX-License-Identifier: Apache-2.0
 *
 * Downloads an archive into a directory. An interrupted download resumes where it stopped.
 *
 *   target ──► DIR/NAME.part, its groups of 8 MiB compared with the manifest ──► DIR/NAME
 *
 * Complete groups that an earlier attempt left in DIR/NAME.part are kept if their digests match the
 * manifest. The rest is downloaded. A group that does not match is downloaded once more, because it
 * may have been corrupted in transit; after that the archive is rejected. Nothing is synced: if a
 * crash loses data, the digests detect it.
 *
 * Blocks. Use it on one thread at a time.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_FETCH_H
#define SR_STORAGE_BACKUP_RESTORE_FETCH_H

#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "storage/backup/manifest.h"
#include "storage/target/target.h"

struct sr_fetch {
    struct sr_target *target;
    const char *dir;             /* must exist, and is used exclusively */
    bool is_background;          /* the disk is shared: pace the writes (base/file.h) */
    const atomic_bool *stopping; /* NULL: never. Set it from any thread: SR_CLOSED, soon */
    /* Called periodically: @bytes of the archive of @manifest are downloaded. Optional. */
    void (*progress)(void *arg, const struct sr_manifest *manifest, uint64_t bytes);
    void *arg;
    uint64_t fetched_bytes; /* total downloaded */
    uint64_t kept_bytes;    /* total kept from earlier attempts */
};

/* The path of the archive of @manifest, whether or not it is there yet. SR_INVALID: the path is too
 * long. */
int sr_fetch_path(const struct sr_fetch *fetch, const struct sr_manifest *manifest,
                  char ret_path[PATH_MAX], struct sr_err *err);

/* Ensures that the archive of @manifest is at sr_fetch_path, complete and verified. SR_CORRUPT:
 * truncated or edited. SR_NOT_FOUND: the target does not have it. SR_NO_SPACE or SR_IO: the local
 * directory. SR_CLOSED. Any other status comes from the target. */
int sr_fetch_archive(struct sr_fetch *fetch, const struct sr_manifest *manifest,
                     struct sr_err *err);

/* How many bytes of the @count archives of @manifests are still to be downloaded, and how many
 * bytes are free on the disk. SR_IO. */
int sr_fetch_space(const struct sr_fetch *fetch, const struct sr_manifest *const *manifests,
                   size_t count, uint64_t *ret_needed, uint64_t *ret_free, struct sr_err *err);

#endif
