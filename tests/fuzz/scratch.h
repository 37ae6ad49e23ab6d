/* SPDX-License-Identifier: Apache-2.0
 *
 * Supports fuzzers that read files. Provides a temporary directory, in memory if possible, and
 * deterministic randomness, so that an input always produces the same bytes on disk.
 */
#ifndef SR_TESTS_FUZZ_SCRATCH_H
#define SR_TESTS_FUZZ_SCRATCH_H

#include <limits.h>

#include "base/buf.h"
#include "storage/encryption/keyring.h"

#define SCRATCH_CLUSTER UINT64_C(0xc1)
#define SCRATCH_MEMBER  UINT64_C(0xa1)

extern const uint8_t scratch_master_key[SR_KEY_BYTES + 1];

/* Creates the directory on the first call. Exits on failure. */
const char *scratch_dir(void);
void scratch_path(const char *name, char out[PATH_MAX]);
/* @name may be in a directory that scratch_make_dir has made. */
void scratch_make_dir(const char *name);
void scratch_write(const char *name, const void *data, size_t size);
/* Appends the file to @out, and returns its size. */
size_t scratch_read(const char *name, struct sr_buf *out);
/* Removes the files, but not the subdirectories, of directory @name. */
void scratch_empty(const char *name);
/* Returns the process's keyring, creating it on the first call. */
const struct sr_keyring *scratch_keyring(void);

#endif
