/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs the subject table as a head and pages (decision 0167), for files, snapshots, and targets.
 * A page has the version of the table at its last change, which is the same on all members.
 * Integers are big-endian.
 *
 *    head     the epoch of the epoch key u32, that key 32, salt 32
 *    page     version u64, and SR_SUBJECT_PAGE_ROWS rows; the last page may have fewer
 *    row      ID 16, key 32 (or zeros), its epoch u32, erased u32, created u64, unused u64,
 *             size u16 of the prefix if it is hidden, and otherwise 0
 *    hidden   follows its row: prefix, size u8 and requester, size u16 and reason, and as u64:
 *             revision, time, records, last write, grace period, due date, clock ID, deadline,
 *             deleted; then has more records u8
 *
 * Any thread may pack, as of a point that is pinned or not yet destroyed. For other points, the
 * functions return SR_REJECTED. The caller wipes what they append.
 */
#ifndef SR_STORAGE_ERASURE_SUBJECT_PAGES_H
#define SR_STORAGE_ERASURE_SUBJECT_PAGES_H

#include "proto/limits.h"
#include "storage/erasure/subject_table.h"

#define SR_SUBJECT_HEAD_BYTES   (4 + SR_KEY_BYTES + SR_KEY_BYTES)
#define SR_SUBJECT_ROW_BYTES    (SR_SUBJECT_ID_BYTES + SR_KEY_BYTES + 26)
#define SR_SUBJECT_HIDDEN_BYTES 76 /* without the strings */
#define SR_SUBJECT_PAGE_ROWS    4096u
#define SR_SUBJECT_PAGES_MAX    (SR_SUBJECTS_MAX / SR_SUBJECT_PAGE_ROWS)
#define SR_SUBJECT_PAGE_BYTES_MAX                                                                  \
    (8 + SR_HIDDEN_BYTES_MAX / SR_HIDDEN_LONG_FACTOR +                                             \
     (size_t)SR_SUBJECT_PAGE_ROWS * (SR_SUBJECT_ROW_BYTES + SR_SUBJECT_HIDDEN_BYTES +              \
                                     SR_HIDDEN_LONG_BYTES + SR_HIDDEN_LONG_TEXT_BYTES))

static inline uint32_t sr_subjects_pages(struct sr_subjects_point point)
{
    return (point.rows + SR_SUBJECT_PAGE_ROWS - 1) / SR_SUBJECT_PAGE_ROWS;
}

/* A part is the head, which has the number 0, or a page from 1 to sr_subjects_pages. */
#define SR_SUBJECT_HEAD 0u

static inline uint32_t sr_subjects_part_of(uint32_t row)
{
    return 1 + row / SR_SUBJECT_PAGE_ROWS;
}

/* Gets the version of @part as of @point. That of the head is local to this table. */
int sr_subjects_part_version(struct sr_subjects *table, struct sr_subjects_point point,
                             uint32_t part, uint64_t *ret, struct sr_err *err);
/* Appends @part as of @point to @out, and leaves space for an authentication tag. */
int sr_subjects_pack(struct sr_subjects *table, struct sr_subjects_point point, uint32_t part,
                     struct sr_buf *out, struct sr_err *err);
/* Derives a key for the packed @page that depends on all of its content. SR_CRYPTO. */
int sr_subjects_page_key(const struct sr_subjects *table, struct sr_bytes page,
                         uint8_t ret_key[SR_KEY_BYTES], struct sr_err *err);

/* Writer thread: loads the next @parts of a table that was packed as of @point, whose version may
 * be 0 if it is unknown. The caller checks the number of rows at the end. SR_CORRUPT. */
int sr_subjects_unpack(struct sr_subjects *table, struct sr_subjects_point point,
                       struct sr_bytes parts, struct sr_err *err);

#endif
