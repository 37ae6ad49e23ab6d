/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the log table of LMDB in order of revision: each event with its name, header and value.
 *
 * An event is one put or delete, and `sub` is its position within its revision. Watches, snapshots,
 * backups, and the scrub read events this way. The reader also checks each leaf in which it finds
 * the start of an event, because LMDB does not, and a backup that skipped an event would lack it
 * permanently.
 *
 * A reader belongs to one thread and one read transaction. It finds a leaf from the address of a
 * key, which works only in LMDB's map, and a write transaction has its changed pages elsewhere. Its
 * buffers are reused for each event.
 */
#ifndef SR_STORAGE_MVCC_LMDB_EVENT_READER_H
#define SR_STORAGE_MVCC_LMDB_EVENT_READER_H

#include "storage/mvcc/lmdb/record.h"

struct sr_event {
    struct sr_bytes key; /* decrypted; valid until the reader reads again */
    struct sr_version version;
    /* These are set once the event is decrypted, and are valid for as long as the key. */
    struct sr_bytes value;
    struct sr_bytes author; /* packed (storage/mvcc/version_author.h) */
};

/* The caller sets decryptor and cursor, which are borrowed. Everything else starts as zero. LMDB
 * has a record in several rows (chunks), which avoids overflow pages. They form one ciphertext, so
 * the reader joins them in `record`. That and `fields` carry the event from sr_event_find to
 * sr_event_decrypt. */
struct sr_event_reader {
    struct sr_decryptor *decryptor;
    MDB_cursor *cursor; /* on the log table, in one read transaction */
    /* The leaf that was checked last, as its address divided by the page size. This saves a check
     * for each further event in it. A page cannot change within a transaction, but LMDB may reuse
     * it in a later one. This is set even if the check fails, so after SR_CORRUPT the reader must
     * only be closed. */
    uintptr_t checked_page;
    struct sr_buf record;    /* of the last event */
    struct sr_record fields; /* parsed from @record */
    struct sr_buf key;       /* its key */
    struct sr_buf plain;     /* its value and its author */
};

/* Reads, decrypts, and verifies the first event at or after (@revision, @sub); its position is
 * authenticated with it, so a moved record is rejected. SR_NOT_FOUND, without @err, if there is
 * none; SR_CORRUPT, SR_KEY, SR_IO. The event can be a later one, because compaction leaves holes,
 * and the caller does not know how many events a revision has. To continue, pass the event's
 * revision and its sub plus 1. */
int sr_event_read(struct sr_event_reader *reader, int64_t revision, uint32_t sub,
                  struct sr_event *ret, struct sr_err *err);
/* The same in two steps. The first finds the name and the position (in @ret->version), neither yet
 * authenticated. The second is needed only for events that the caller uses. It must directly follow
 * the first. A watch thus skips the values of other keys
 * without decrypting them. The price is that a corrupt name can make it skip a wanted event, so
 * snapshots and backups use sr_event_read. */
int sr_event_find(struct sr_event_reader *reader, int64_t revision, uint32_t sub,
                  struct sr_event *ret, struct sr_err *err);
int sr_event_decrypt(struct sr_event_reader *reader, struct sr_event *event, struct sr_err *err);
void sr_event_reader_close(struct sr_event_reader *reader); /* wipes the plaintext */

#endif
