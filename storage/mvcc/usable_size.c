/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the proportions in which a node divides its disk, and what counts as a copy of the state.
 */
#include "storage/mvcc/usable_size.h"

#include "base/file.h"
#include "base/tree.h"
#include "proto/file_names.h"
#include "storage/sort/run.h"

/* The excess is for the subject keys, the sort files, the pages that a copy frees while it is
 * built, and the writes that arrive meanwhile. */
#define COPY_PERCENT 125
/* No compaction or delete frees the retained log, so it gets at most this fraction of the disk. */
#define LOG_DIVISOR 4

uint64_t sr_copy_bytes(uint64_t in_use_bytes)
{
    return in_use_bytes / 100 * COPY_PERCENT;
}

uint64_t sr_log_retention_bytes(uint64_t configured_bytes, uint64_t disk_bytes)
{
    uint64_t most = disk_bytes / LOG_DIVISOR;
    return configured_bytes < most ? configured_bytes : most;
}

uint64_t sr_usable_bytes(uint64_t capacity_bytes, uint64_t file_bytes)
{
    uint64_t usable = capacity_bytes / (100 + COPY_PERCENT) * 100;
    if (file_bytes <= usable) {
        return usable;
    }
    /* The file has grown into the space of the copy, which cannot use the file's free pages. */
    return capacity_bytes > file_bytes ? (capacity_bytes - file_bytes) / COPY_PERCENT * 100 : 0;
}

uint64_t sr_measure_copies(const char *data_dir)
{
    /* The node deletes each of these by itself. Data that stays until a person deletes it does not
     * belong here, because the next copy could not have its space. That includes DIR/previous,
     * where a repair may keep a diverged copy. */
    static const char *const names[] = {SR_DIR_RESTORE_TEST, SR_DIR_REENCRYPT, SR_DIR_INCOMING,
                                        SR_DIR_REPLACED};
    uint64_t bytes = sr_run_files_bytes();
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        bytes += sr_tree_bytes(SR_PATH(data_dir, names[i]));
    }
    return bytes;
}
