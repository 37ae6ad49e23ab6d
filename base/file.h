/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads, writes, and atomically replaces files, and makes them durable.
 */
#ifndef SR_BASE_FILE_H
#define SR_BASE_FILE_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"

/* Writes "@dir/@name" to @out, and returns @out. A result that does not fit is never truncated: it
 * becomes a path on which every system call fails with ENOTDIR. Async-signal-safe. */
const char *sr_path_join(char out[PATH_MAX], const char *dir, const char *name);
/* The same, in a buffer that lives until the end of the enclosing block or SR_TRY. */
#define SR_PATH(dir, name) sr_path_join((char[PATH_MAX]){0}, dir, name)

/* Returns whether @dir/@name exists. If not, errno has the reason. */
bool sr_file_exists(const char *dir, const char *name);

/* Appends the content of @path to @out. A NUL follows it, which the size does not include. The
 * caller closes @out, also after an error: SR_NOT_FOUND, SR_LIMIT (@out exceeds @bytes_max), SR_IO,
 * SR_NO_SPACE. Not for keys, which belong in the memory of base/secret.h. */
int sr_file_read(const char *path, size_t bytes_max, struct sr_buf *out, struct sr_err *err);
/* The same for the rest of the open file or pipe @fd. */
int sr_file_read_fd(int fd, size_t bytes_max, struct sr_buf *out, struct sr_err *err);

/* Closes *@fd unless it is negative, and sets it to -1. Preserves errno. For SR_AUTO. */
void sr_fd_close(int *fd);

/* Reads @size bytes at @offset of @fd, or fewer at end of file. Returns the count, or -errno. */
int64_t sr_file_pread(int fd, void *data, size_t size, uint64_t offset);
/* Write all of @data at @offset. Returns 0 or -errno. */
int sr_file_pwrite(int fd, const void *data, size_t size, uint64_t offset);
/* Syncs the directory @path, which makes its entries durable. Errors: SR_IO. */
int sr_file_sync_dir(const char *path, struct sr_err *err);
/* Syncs the directory that contains @path. */
int sr_file_sync_parent(const char *path, struct sr_err *err);

/* Check that @path still names the open file or directory @fd. SR_CORRUPT: it was removed,
 * replaced, or unmounted. SR_IO, SR_NO_SPACE. */
int sr_file_verify_open(const char *path, int fd, struct sr_err *err);

/* Write @data to the file @path and sync it. A new file gets mode 0600, an old one is overwritten.
 * SR_IO, SR_NO_SPACE. */
int sr_file_write(const char *path, const void *data, size_t size, struct sr_err *err);
/* Atomically replaces the content of @path with @data, using the temporary file "@path.new". A
 * crash leaves either the old or the new content. Errors: SR_IO, SR_NO_SPACE. */
int sr_file_replace(const char *path, const void *data, size_t size, struct sr_err *err);

/* Overwrites the file @fd, which held keys, with zeros and syncs it. Best effort: not every disk
 * overwrites in place, and errors are ignored. */
void sr_shred(int fd);

/* ---- Write-behind ----
 *
 * Flushes a large, sequentially written file incrementally. Otherwise dirty pages accumulate, and
 * the next sync of any file on the disk, such as the Raft log, could wait for gigabytes of them.
 * Not thread-safe. */

struct sr_write_behind {
    int fd;
    off_t on_disk;   /* written back up to this offset */
    off_t submitted; /* writeback started up to this offset */
    bool read_soon;
};

/* Starts at @offset of the borrowed @fd. Call it again to rewind. @read_soon keeps the data in the
 * page cache, for a file that is read back immediately. */
void sr_write_behind_begin(struct sr_write_behind *behind, int fd, uint64_t offset, bool read_soon);
/* Reports that the file has been written up to @offset. May block. This does not make the file
 * durable: it writes no metadata and does not flush the disk's cache, so sync the file at the end.
 * Returns 0 or -errno. */
int sr_write_behind_to(struct sr_write_behind *behind, uint64_t offset);

#endif
