/* SPDX-License-Identifier: Apache-2.0
 *
 * Measures and removes directory trees, without following the symbolic links in them.
 */
#include "base/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/buf.h"

/* Throttled removal frees this much between pauses: a gigabyte takes five seconds. */
#define STEP_BYTES    ((off_t)2 * 1024 * 1024)
#define STEP_PAUSE_NS (10 * 1000 * 1000L)

uint64_t sr_tree_bytes(const char *path)
{
    char *const roots[] = {sr_unconst(path), NULL}; /* fts does not write there */
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    if (walk == NULL) {
        return 0;
    }
    uint64_t bytes = 0;
    for (const FTSENT *entry = fts_read(walk); entry != NULL; entry = fts_read(walk)) {
        if (entry->fts_info == FTS_F) {
            bytes += (uint64_t)entry->fts_statp->st_blocks * S_BLKSIZE;
        }
    }
    (void)fts_close(walk);
    return bytes;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *walk)
{
    (void)st;
    (void)type;
    (void)walk;
    return remove(path);
}

/* Truncates the file in steps. If that fails, unlinking frees the rest. */
static void truncate_slowly(const char *path, off_t size, const atomic_bool *stop)
{
    const struct timespec pause = {.tv_nsec = STEP_PAUSE_NS};
    int fd = open(path, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
    while (fd >= 0 && size > STEP_BYTES && (stop == NULL || !atomic_load(stop))) {
        size -= STEP_BYTES;
        if (ftruncate(fd, size) != 0) {
            break;
        }
        (void)nanosleep(&pause, NULL);
    }
    if (fd >= 0) {
        close(fd);
    }
}

int sr_tree_remove_slowly(const char *path, const atomic_bool *stop, struct sr_err *err)
{
    char *const roots[] = {sr_unconst(path), NULL}; /* fts does not write there */
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    const FTSENT *entry = NULL;
    while (walk != NULL && (entry = fts_read(walk)) != NULL) {
        /* A file that consists mostly of holes needs no pauses, however long it is. */
        if (entry->fts_info == FTS_F && entry->fts_statp->st_blocks * S_BLKSIZE > STEP_BYTES) {
            truncate_slowly(entry->fts_path, entry->fts_statp->st_size, stop);
        }
    }
    if (walk != NULL) {
        (void)fts_close(walk);
    }
    return sr_tree_remove(path, err);
}

int sr_tree_remove(const char *path, struct sr_err *err)
{
    if (nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS) != 0 && errno != ENOENT) {
        return sr_err_errno(err, SR_IO, errno, "remove %s", path);
    }
    return SR_OK;
}
