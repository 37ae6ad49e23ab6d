/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines control rows and their merge (docs/formats/control-rows.md, decision 0202).
 *
 * A takeover can start from an old backup or a stale disk. Records may then go back in time, but a
 * deleted user, a legal hold, or an erasure must not. So each such fact is a row, with the stamp of
 * its last change. A deleted fact stays as a tombstone.
 *
 * There is one rule for any number of sources: of the rows with one ID, the highest stamp wins.
 * This is commutative, associative, and idempotent, so the order in which a takeover reads its
 * sources does not matter. Nothing here knows what a value means.
 *
 * A list is packed rows, one after the other. A merged list is sorted by ID, and has each ID once.
 * All functions are pure.
 */
#ifndef SR_STORAGE_MVCC_CONTROL_ROWS_H
#define SR_STORAGE_MVCC_CONTROL_ROWS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

/* The row's kind u8, and the first 16 bytes of the SHA-256 of its name. */
#define SR_CONTROL_ID_BYTES 17
/* The kind of a legal hold. */
#define SR_CONTROL_HOLD_KIND 9

/* Where a row was changed. Stamps are ordered by these fields, in this order. */
struct sr_control_stamp {
    uint64_t generation; /* this and the next two are those of the cluster's Generation */
    uint64_t start_ms;
    uint64_t cluster_id;
    uint64_t index; /* of the Raft log entry */
};

struct sr_control_row {
    uint8_t id[SR_CONTROL_ID_BYTES];
    struct sr_control_stamp stamp;
    /* Of the store that has the row, when it got it. It only selects the rows of an incremental
     * backup, and is no part of the order. */
    int64_t revision;
    uint64_t time_ms;       /* of the change, since 1970 */
    struct sr_bytes author; /* the name in the client's certificate; borrowed; may be empty */
    struct sr_bytes value;  /* a packed ControlValue; borrowed; empty: this is a tombstone */
    /* Only for a legal hold: LegalHold.revision in the store that has the row. It is no part of the
     * value or the order, because each store has its own history. */
    int64_t retained_from;
};

/* Returns a negative number, zero, or a positive number, as memcmp does. */
int sr_control_stamp_compare(struct sr_control_stamp a, struct sr_control_stamp b);

/* Appends @row to the list @out, from which it must not borrow. */
void sr_control_row_pack(const struct sr_control_row *row, struct sr_buf *out);
/* Reads the next row of a list. @ret borrows from it. False at the end, or if the row is malformed,
 * which sets reader->failed. */
bool sr_control_row_read(struct sr_reader *reader, struct sr_control_row *ret);

/* The remaining functions require lists without malformed rows. */

/* Makes @list a merged list: keeps only the row with the highest stamp of each ID. */
void sr_control_merge(struct sr_buf *list);
/* Appends to @out each row of @other that a merge with @own would add or replace. Both are merged
 * lists, and so is the result. */
void sr_control_newer(struct sr_bytes own, struct sr_bytes other, struct sr_buf *out);
/* Returns the size of the longest start of @list that has whole rows and at most @bytes_max bytes,
 * or of its first row if that is larger. */
size_t sr_control_fill(struct sr_bytes list, size_t bytes_max);

/* Finds the rows of a merged list by their IDs. It borrows from the list. */
struct sr_control_index {
    struct sr_control_row *rows; /* sorted */
    size_t count;
};

struct sr_control_index sr_control_index_of(struct sr_bytes list);
void sr_control_index_close(struct sr_control_index *index);
/* Returns the row with @id, which may be a tombstone, or NULL. */
const struct sr_control_row *sr_control_index_find(const struct sr_control_index *index,
                                                   const uint8_t id[SR_CONTROL_ID_BYTES]);

#endif
