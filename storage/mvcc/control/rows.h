/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines control rows and their merge (docs/formats/control-rows.md, decision 0202).
 *
 * A takeover (a restore, recovery, or promotion that creates a new cluster) can start from an old
 * backup or a stale disk. Records may then go back in time, but a deleted user, a legal hold, or an
 * erasure must not. So each such fact is a row, with the stamp of its last change. A deleted fact
 * stays as a tombstone, or an older source would bring it back.
 *
 * There is one rule for any number of sources: of the rows with one ID, the highest stamp wins.
 * Their contents break a tie. This is commutative, associative, and idempotent, so the order in
 * which a takeover reads its sources does not matter. Nothing here knows what a value means.
 *
 * A list is packed rows, one after the other. A merged list is sorted by ID, and has each ID once.
 * The functions keep no state, and any thread may call them.
 */
#ifndef SR_STORAGE_MVCC_CONTROL_ROWS_H
#define SR_STORAGE_MVCC_CONTROL_ROWS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

/* The row's kind u8, and the first 16 bytes of the SHA-256 of its name. A tombstone thus does
 * not keep the name of what was deleted. */
#define SR_CONTROL_ID_BYTES 17
/* This layer knows only a few kinds. The row of a legal hold has an extra field. It and those of a
 * subject's erasure, of its retain-until date, and of the register of erasures can be looked up.
 * The open and the closed requests of that register can also be listed. */
#define SR_CONTROL_HOLD_KIND            9
#define SR_CONTROL_ERASURE_KIND         14
#define SR_CONTROL_DATE_KIND            16
#define SR_CONTROL_OPEN_REQUEST_KIND    17
#define SR_CONTROL_CERTIFICATE_KIND     18
#define SR_CONTROL_DROPPED_REQUEST_KIND 19
#define SR_CONTROL_LAST_REGISTER_KIND   21

/* Whether rows of @kind belong to the register of erasures (storage/state/erasure/register.h). */
static inline bool sr_control_is_register_kind(uint8_t kind)
{
    return kind >= SR_CONTROL_OPEN_REQUEST_KIND && kind <= SR_CONTROL_LAST_REGISTER_KIND;
}

/* Where a row was changed. Stamps are ordered by these fields, in this order. Each takeover
 * starts a higher generation, and log indexes are comparable only within one cluster. The start
 * time and the ID order two clusters with the same generation. */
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
    /* The time and the author are shown to the operator who reviews a merge. The time only breaks
     * ties between equal stamps, so a wrong clock cannot reorder the changes of a cluster. */
    uint64_t time_ms;       /* of the change, since 1970 */
    struct sr_bytes author; /* the certificate or user that made it; borrowed; may be empty */
    struct sr_bytes value;  /* a packed ControlValue; borrowed; empty: this is a tombstone */
    /* Only for a legal hold: the revision from which it keeps history in the store that has the row
     * (LegalHold.revision). It is no part of the value or the order, because each store has its own
     * history. */
    int64_t retained_from;
};

/* Returns a negative number, zero, or a positive number, as memcmp does. A takeover uses this
 * outside a merge, for example to find the source with the latest policy. */
int sr_control_stamp_compare(struct sr_control_stamp a, struct sr_control_stamp b);
/* Appends the four fields of @stamp to @out, each as u64. */
void sr_control_stamp_pack(struct sr_control_stamp stamp, struct sr_buf *out);
/* The reverse. If @packed is empty, the result is below every real stamp. */
struct sr_control_stamp sr_control_stamp_unpack(struct sr_bytes packed);

/* Appends @row to the list @out, from which it must not borrow, because @out may be reallocated.
 * Aborts if the size of the author exceeds 16 bits, or that of the value 32. */
void sr_control_row_pack(const struct sr_control_row *row, struct sr_buf *out);
/* Reads the next row of a list. @ret borrows from it. False at the end, or if the row is malformed,
 * which sets reader->failed. */
bool sr_control_row_read(struct sr_reader *reader, struct sr_control_row *ret);

/* The remaining functions require lists without malformed rows. Some abort on one, so check a list
 * from outside with sr_control_row_read first. */

/* Makes @list a merged list: keeps only the row with the highest stamp of each ID. To merge several
 * sources, concatenate their lists first. The old buffer is wiped, because rows can have password
 * hashes, so rows that borrow from it become invalid. */
void sr_control_merge(struct sr_buf *list);
/* Appends to @out each row of @other that a merge with @own would add or replace. Both are merged
 * lists, and so is the result. A merge into a store needs these rows, to show the operator what
 * will change and to carry out only that. */
void sr_control_newer(struct sr_bytes own, struct sr_bytes other, struct sr_buf *out);

/* Finds the rows of a merged list by their IDs. It borrows from the list. Packed rows vary in size,
 * so the list itself does not allow a binary search. */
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
