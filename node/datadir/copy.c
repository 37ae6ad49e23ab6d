/* SPDX-License-Identifier: Apache-2.0
 *
 * Copies the data directory of a stopped member, so that a recovery can open it and apply its log
 * without modifying what may be the last copy of the data.
 *
 * Only the keyring, log/, and state/ are needed for that. LMDB's lock.mdb is skipped, because it
 * belongs to the processes using the original. Nothing is synced, because the copy is temporary.
 * The newest modification time is reported as a sign that the member may have been running just
 * now.
 */
#include "node/datadir/copy.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/dir.h"
#include "base/file.h"
#include "proto/file_names.h"

#define CHUNK_BYTES ((size_t)1024 * 1024)

static int copy_bytes(int in, int out, struct sr_err *err)
{
    uint8_t *chunk = sr_alloc(CHUNK_BYTES);
    uint64_t offset = 0;
    int64_t got = 0;
    int failed = 0;
    while (failed == 0 && (got = sr_file_pread(in, chunk, CHUNK_BYTES, offset)) > 0) {
        failed = sr_file_pwrite(out, chunk, (size_t)got, offset);
        offset += (uint64_t)got;
    }
    sr_free(chunk);
    failed = got < 0 ? (int)got : failed;
    return failed == 0 ? SR_OK : sr_err_errno(err, SR_IO, -failed, "copy");
}

/* Copies the open file @in to the new file @to. Raises @changed_ms to the mtime of @in. */
static int copy_open_file(int in, const char *to, uint64_t *changed_ms, struct sr_err *err)
{
    struct stat st;
    if (fstat(in, &st) != 0) {
        return sr_err_errno(err, SR_IO, errno, "stat");
    }
    uint64_t written_ms =
        (uint64_t)st.st_mtim.tv_sec * 1000 + (uint64_t)st.st_mtim.tv_nsec / 1000000;
    *changed_ms = written_ms > *changed_ms ? written_ms : *changed_ms;
    int out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (out < 0) {
        return sr_err_errno(err, SR_IO, errno, "create %s", to);
    }
    int status = copy_bytes(in, out, err);
    close(out);
    return status;
}

static int copy_file(const char *from, const char *to, const char *name, uint64_t *changed_ms,
                     struct sr_err *err)
{
    const char *source = SR_PATH(from, name);
    const char *copy = SR_PATH(to, name);
    SR_AUTO(sr_fd_close) int in = open(source, O_RDONLY | O_CLOEXEC);
    if (in < 0) {
        return sr_err_errno(err, SR_IO, errno, "open %s", source);
    }
    SR_TRY_PREFIX(copy_open_file(in, copy, changed_ms, err), err, "%s", source);
    return SR_OK;
}

/* Copies the directory @name in @from into the directory @to. It must have no subdirectories. */
static int copy_dir(const char *from, const char *to, const char *name, uint64_t *changed_ms,
                    struct sr_err *err)
{
    const char *source = SR_PATH(from, name);
    const char *copy = SR_PATH(to, name);
    if (mkdir(copy, 0700) != 0) {
        return sr_err_errno(err, SR_IO, errno, "create %s", copy);
    }
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    if (!sr_dir_read(&dir, AT_FDCWD, source)) {
        return sr_err_errno(err, SR_IO, errno, "read %s", source);
    }
    for (const char *file; (file = sr_dir_next(&dir)) != NULL;) {
        if (strcmp(file, SR_FILE_DATABASE_LOCK) != 0) {
            SR_TRY(copy_file(source, copy, file, changed_ms, err));
        }
    }
    return SR_OK;
}

int sr_copy_datadir(const char *from, const char *to, uint64_t *ret_changed_ms, struct sr_err *err)
{
    *ret_changed_ms = 0;
    if (mkdir(to, 0700) != 0) {
        return sr_err_errno(err, SR_IO, errno, "create %s", to);
    }
    /* The keyring's time is not counted, because a running node does not write it regularly. */
    uint64_t keyring_ms = 0;
    SR_TRY(copy_file(from, to, SR_FILE_KEYRING, &keyring_ms, err));
    SR_TRY(copy_dir(from, to, SR_DIR_LOG, ret_changed_ms, err));
    return copy_dir(from, to, SR_DIR_STATE, ret_changed_ms, err);
}
