/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the control rows of a snapshot or a backup until its reader needs them. Later flushes
 * replace rows, and a pin does not prevent that, so all are read at the start. But each subject can
 * have a row, for its retain-until date or its erasure, and those need not fit in memory. Any one
 * thread.
 */
#ifndef SR_STORAGE_SNAPSHOT_CONTROL_CHUNKS_H
#define SR_STORAGE_SNAPSHOT_CONTROL_CHUNKS_H

#include "storage/encryption/aead.h"
#include "storage/mvcc/view.h"

/* Zeroed, it has no chunks. */
struct sr_control_chunks {
    struct sr_control_chunk *list;
    size_t count;
    /* The temporary file, which exists only if `aead` is not NULL. */
    struct sr_aead *aead;
    int fd;
    uint64_t file_bytes;
};

/* Fills the zeroed @chunks with the flushed rows of @view from the revision @since on, sorted by
 * ID.
 * @dir is where a temporary file may be created. Unless @holds is NULL, the rows of legal holds are
 * also appended to that. Fails as sr_control_read. Close @chunks in any case. */
int sr_control_chunks_load(struct sr_control_chunks *chunks, struct sr_view *view, int64_t since,
                           const char *dir, struct sr_buf *holds, struct sr_err *err);
/* Appends the chunk @number, which is below chunks->count, to @out, with its kind. SR_REJECTED: the
 * temporary file cannot be read, which does not mean that the store is faulty. */
int sr_control_chunks_get(struct sr_control_chunks *chunks, size_t number, struct sr_buf *out,
                          struct sr_err *err);
/* Wipes the rows, and removes the file. */
void sr_control_chunks_close(struct sr_control_chunks *chunks);

#endif
