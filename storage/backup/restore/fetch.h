/* SPDX-License-Identifier: Apache-2.0
 *
 * Downloads the archive of a backup from a target (a bucket or a directory) into a local directory,
 * and verifies it against the backup's signed manifest. An archive can take hours to download, so
 * an interrupted download resumes where it stopped. No key is needed, because the manifest's
 * digests are of the encrypted bytes.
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
    /* Must exist. No other process may download into it, because the files are not locked. */
    const char *dir;
    /* Writes the data back to the disk as it arrives (base/file.h), because a large backlog would
     * delay the syncs of a node on the same disk. */
    bool is_background;
    /* Any thread may set it, and the download then soon fails with SR_CLOSED. May be NULL. */
    const atomic_bool *stopping;
    /* Called as data arrives: @bytes of the archive of @manifest are on disk. That decreases when a
     * group is downloaded again. An archive that was already complete causes no call. Optional. */
    void (*progress)(void *arg, const struct sr_manifest *manifest, uint64_t bytes);
    void *arg;
    /* These add up over all calls, and are only reported. They show the operator how much was
     * transferred, and how much resuming has saved. */
    uint64_t fetched_bytes; /* total downloaded */
    uint64_t kept_bytes;    /* total kept from earlier attempts */
};

/* The path of the archive of @manifest, whether or not it is there yet. SR_INVALID: the path is too
 * long. It depends only on the directory and the object's name, so that both a later attempt and
 * the code that restores the archive find the file. */
int sr_fetch_path(const struct sr_fetch *fetch, const struct sr_manifest *manifest,
                  char ret_path[PATH_MAX], struct sr_err *err);

/* Ensures that the archive of @manifest is at sr_fetch_path, complete and verified. SR_CORRUPT:
 * truncated or edited. SR_NOT_FOUND: the target does not have it. SR_NO_SPACE or SR_IO: the local
 * directory. SR_AGAIN: the object changed during the download. SR_INVALID: the path is too long.
 * SR_CLOSED: fetch->stopping was set. Any other status comes from the target. A failure leaves
 * NAME.part for the next attempt. Even a complete file is hashed again, because a crash may have
 * kept its name and lost its data. The caller must have checked the manifest's signer, or matching
 * digests prove nothing. */
int sr_fetch_archive(struct sr_fetch *fetch, const struct sr_manifest *manifest,
                     struct sr_err *err);

/* Computes how many bytes of the @count archives of @manifests are still to be downloaded, and how
 * many bytes are free on the disk, so that the caller can fail before a long download. It goes by
 * the sizes of the files, and verifies nothing, because a bad part is truncated before it is
 * downloaded again. SR_IO. SR_INVALID: a path is too long. */
int sr_fetch_space(const struct sr_fetch *fetch, const struct sr_manifest *const *manifests,
                   size_t count, uint64_t *ret_needed, uint64_t *ret_free, struct sr_err *err);

#endif
