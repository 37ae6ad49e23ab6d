/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores a run, which is a sequence of packed items, encrypted in a temporary file. A run is
 * written once, and then read once. A file and its runs belong to one thread at a time. The errors
 * are those of sorter.h.
 */
#ifndef SR_STORAGE_SORT_RUN_H
#define SR_STORAGE_SORT_RUN_H

#include "base/file.h"

/* The unit of encryption. A run holds one block in memory while it is written or read. */
#define SR_RUN_BLOCK_BYTES ((size_t)32 * 1024)

/* Holds consecutive runs, of which only the last can be unfinished. Set the first two fields, set
 * `fd` to -1, and zero the rest. The first write creates the file, and the owner closes it. */
struct sr_run_file {
    const char *dir;
    uint64_t disk_reserve_bytes;
    int fd;
    uint64_t size_bytes;
    uint64_t freed_bytes; /* of those, what has been returned to the file system */
    struct sr_write_behind behind;
};

/* Closes and thereby deletes @file, if it was created. Call it once. */
void sr_run_file_close(struct sr_run_file *file);
/* Returns the disk space of all such files of this process. They have no names, so a listing of
 * their directory misses them. Any thread. */
uint64_t sr_run_files_bytes(void);

struct sr_run;
/* Starts a run at the end of @file, which must outlive it. */
struct sr_run *sr_run_new(struct sr_run_file *file);
void sr_run_free(struct sr_run *run); /* destroys its key; accepts NULL */
SR_DEFINE_AUTO_PTR(sr_run_free, struct sr_run *);

/* Appends the item @packed (item.h). */
int sr_run_write(struct sr_run *run, const uint8_t *packed, struct sr_err *err);
/* Writes the last block, and frees its memory. */
int sr_run_finish(struct sr_run *run, struct sr_err *err);
/* Returns the next item, which is valid until the next call, or NULL at the end. */
int sr_run_read(struct sr_run *run, const uint8_t **ret_packed, struct sr_err *err);

#endif
