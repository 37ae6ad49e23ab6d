/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads, writes, and atomically replaces files, and makes them durable.
 */
#ifndef SR_BASE_FILE_H
#define SR_BASE_FILE_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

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

#endif
