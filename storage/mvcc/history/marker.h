/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines markers, which record in the history what happens to records without a put or a delete
 * (decision 0265). A purge removes the earlier versions of one record. A subject, which is a person
 * whose records share a key prefix, can be hidden, restored, and erased.
 *
 * A marker is the tombstone of an internal key that has its kind and its *name*, which is the
 * record's key or the subject's prefix. As a version, it has a place in the order of revisions, and
 * reaches snapshots and backups. The create_revision of a purge or an erasure is its *bound*: it
 * removes the versions before that revision.
 *
 *    key     internal prefix, kind u8, name
 *    value   empty
 *
 * If the key would reach the size limit, it is *abbreviated*: it has the start of the name and the
 * SHA-256 of the entire name, and the value has the rest of the name. Thread-safe.
 */
#ifndef SR_STORAGE_MVCC_HISTORY_MARKER_H
#define SR_STORAGE_MVCC_HISTORY_MARKER_H

#include "proto/internal_key.h"
#include "storage/mvcc/interval.h"

/* The values are stored, and differ from the letters of all other internal keys. */
enum sr_marker_kind {
    SR_MARKER_NONE = 0,
    SR_MARKER_PURGE = 'K',
    SR_MARKER_ERASE = 'P',
    SR_MARKER_HIDE = 'H',
    SR_MARKER_RESTORE = 'R',
};

#define SR_MARKER_HEAD_BYTES (SR_INTERNAL_PREFIX_BYTES + 1)

/* Returns SR_MARKER_NONE unless @key is a marker's. */
static inline enum sr_marker_kind sr_marker_kind_of(struct sr_bytes key)
{
    if (key.size <= SR_MARKER_HEAD_BYTES || !sr_key_is_internal(key)) {
        return SR_MARKER_NONE;
    }
    uint8_t kind = key.data[SR_MARKER_HEAD_BYTES - 1];
    bool is_marker = kind == SR_MARKER_PURGE || kind == SR_MARKER_ERASE || kind == SR_MARKER_HIDE ||
                     kind == SR_MARKER_RESTORE;
    return is_marker ? (enum sr_marker_kind)kind : SR_MARKER_NONE;
}

/* Sets the empty @out to the key of the marker for @name. */
void sr_marker_key(enum sr_marker_kind kind, struct sr_bytes name, struct sr_buf *out);
/* Returns the value of the marker for @name, which borrows from that. */
struct sr_bytes sr_marker_value(struct sr_bytes name);

/* In the following, @marker must be the key of a marker. */

/* Returns the name, or only its start if it is abbreviated. The result borrows from @marker. */
struct sr_bytes sr_marker_name_start(struct sr_bytes marker);
/* Replaces @out by the entire name. @value is the marker's. */
void sr_marker_name(struct sr_bytes marker, struct sr_bytes value, struct sr_buf *out);
/* Returns an interval that includes the keys of the marker's record or subject. It borrows from
 * @marker and the empty @end. */
struct sr_interval sr_marker_interval(struct sr_bytes marker, struct sr_buf *end);
/* Whether @marker applies to @key, which is in its interval. The interval of an abbreviated name
 * also has the keys of other names with the same start. */
bool sr_marker_covers(struct sr_bytes marker, struct sr_bytes key);

#endif
