/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the log table of LMDB in order of revision: each event with its name, header and value.
 */
#ifndef SR_STORAGE_MVCC_LMDB_EVENT_READER_H
#define SR_STORAGE_MVCC_LMDB_EVENT_READER_H

#include "storage/mvcc/lmdb/record.h"

struct sr_event {
    struct sr_bytes key; /* decrypted; valid until the reader reads again */
    struct sr_version version;
};

/* The caller sets decryptor and cursor, which are borrowed. Everything else starts as zero. */
struct sr_event_reader {
    struct sr_decryptor *decryptor;
    MDB_cursor *cursor;      /* on the log table, in one read transaction */
    uintptr_t checked_page;  /* address divided by page size */
    struct sr_buf record;    /* of the last event */
    struct sr_record fields; /* parsed from @record */
    struct sr_buf key;       /* its key */
    struct sr_buf plain;     /* its value */
};

/* Reads, decrypts, and verifies the first event at or after (@revision, @sub); its header must
 * match its position. SR_NOT_FOUND, without @err, if there is none; SR_CORRUPT, SR_KEY, SR_IO. */
int sr_event_read(struct sr_event_reader *reader, int64_t revision, uint32_t sub,
                  struct sr_event *ret, struct sr_err *err);
/* The same in two steps. The first finds the name and the position (in @ret->version), neither yet
 * authenticated. The second is needed only for events that the caller uses. */
int sr_event_find(struct sr_event_reader *reader, int64_t revision, uint32_t sub,
                  struct sr_event *ret, struct sr_err *err);
int sr_event_decrypt(struct sr_event_reader *reader, struct sr_event *event, struct sr_err *err);
void sr_event_reader_close(struct sr_event_reader *reader); /* wipes */

#endif
