/* SPDX-License-Identifier: Apache-2.0
 *
 * A control row is one fact, such as a user or an erasure, that must not roll back when a new
 * cluster takes over from old backups or disks. The new cluster merges the rows of all its
 * sources. For each ID, the row with the highest stamp wins, so the order of the sources does
 * not matter. A deleted fact is a row with an empty value (a tombstone). The merge keeps it, or
 * an older source could bring the fact back.
 *
 * A list is packed rows, one after the other. Integers are big-endian:
 *
 *    ID 17, stamp: four u64; revision u64, time u64, size u16 and author, size u32 and value;
 *    for a legal hold that is no tombstone, its retained-from revision u64
 */
#include "storage/mvcc/control/rows.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/cleanup.h"

/* ---- Order ---- */

static int compare_numbers(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

/* Each takeover starts a higher generation. The log index comes last, because it is comparable only
 * within one cluster. Two takeovers that are unaware of each other can choose the same generation.
 * The start time and the cluster ID then order them. */
int sr_control_stamp_compare(struct sr_control_stamp a, struct sr_control_stamp b)
{
    int order = compare_numbers(a.generation, b.generation);
    order = order != 0 ? order : compare_numbers(a.start_ms, b.start_ms);
    order = order != 0 ? order : compare_numbers(a.cluster_id, b.cluster_id);
    return order != 0 ? order : compare_numbers(a.index, b.index);
}

/* Orders two rows with one ID; the greater one wins. A cluster whose disks were rolled back
 * reuses log indexes, so different rows can have one stamp. Their contents then decide, or the
 * result of a merge would depend on the order of its sources. The lower value wins, which favors
 * a tombstone. The two revisions are ignored, because each store has its own for the same row. */
static int compare_versions(const struct sr_control_row *a, const struct sr_control_row *b)
{
    int order = sr_control_stamp_compare(a->stamp, b->stamp);
    order = order != 0 ? order : sr_bytes_compare(b->value, a->value);
    order = order != 0 ? order : compare_numbers(a->time_ms, b->time_ms);
    return order != 0 ? order : sr_bytes_compare(a->author, b->author);
}

static int compare_ids(const struct sr_control_row *a, const struct sr_control_row *b)
{
    return memcmp(a->id, b->id, SR_CONTROL_ID_BYTES);
}

/* Sorts by ID, with the winner of each ID first. */
static int compare_for_merge(const void *a, const void *b)
{
    int order = compare_ids(a, b);
    return order != 0 ? order : compare_versions(b, a);
}

/* ---- Lists ---- */

/* Whether @row has retained_from, the revision from which a legal hold keeps history. That differs
 * between stores, so it is outside the value, which a merge compares. A released hold keeps no
 * history. */
static bool is_hold(const struct sr_control_row *row)
{
    return row->id[0] == SR_CONTROL_HOLD_KIND && row->value.size > 0;
}

void sr_control_row_pack(const struct sr_control_row *row, struct sr_buf *out)
{
    /* A truncated size would make readers misparse all later rows. A row that was read from a list
     * always fits. */
    sr_check(row->author.size <= UINT16_MAX && row->value.size <= UINT32_MAX);
    /* Rows can have password hashes, which a reallocation would leave in freed memory. */
    size_t fixed_bytes = sizeof(row->id) + (6 + is_hold(row)) * sizeof(uint64_t) +
                         sizeof(uint16_t) + sizeof(uint32_t);
    size_t size = fixed_bytes + row->author.size + row->value.size;
    size_t end = out->size + size;
    sr_buf_reserve_wiping(out, size);
    sr_buf_append(out, row->id, sizeof(row->id));
    sr_control_stamp_pack(row->stamp, out);
    sr_buf_append_u64(out, (uint64_t)row->revision);
    sr_buf_append_u64(out, row->time_ms);
    sr_buf_append_u16(out, (uint16_t)row->author.size);
    sr_buf_append(out, row->author.data, row->author.size);
    sr_buf_append_u32(out, (uint32_t)row->value.size);
    sr_buf_append(out, row->value.data, row->value.size);
    if (is_hold(row)) {
        sr_buf_append_u64(out, (uint64_t)row->retained_from);
    }
    sr_check(out->size == end);
}

bool sr_control_row_read(struct sr_reader *reader, struct sr_control_row *ret)
{
    /* A list has no count, so lists can be concatenated, or split between rows. Its end is detected
     * here, so that reader->failed is set only for a truncated row. */
    if (reader->failed || sr_reader_left(reader) == 0) {
        return false;
    }
    sr_read_copy(reader, ret->id, sizeof(ret->id));
    ret->stamp = sr_control_stamp_unpack(sr_read_bytes(reader, 4 * sizeof(uint64_t)));
    ret->revision = (int64_t)sr_read_u64(reader);
    ret->time_ms = sr_read_u64(reader);
    ret->author = sr_read_bytes(reader, sr_read_u16(reader));
    ret->value = sr_read_bytes(reader, sr_read_u32(reader));
    ret->retained_from = is_hold(ret) ? (int64_t)sr_read_u64(reader) : 0;
    return !reader->failed;
}

/* Packed rows vary in size, so sorting and binary search need this array. It keeps the list's
 * order, and borrows the authors and values from it. */
struct sr_control_index sr_control_index_of(struct sr_bytes list)
{
    struct sr_control_index index = {0};
    struct sr_reader reader = sr_reader_of(list.data, list.size);
    struct sr_control_row row;
    while (sr_control_row_read(&reader, &row)) {
        index.count++;
    }
    /* Callers must have validated any list that comes from outside. */
    sr_check(!reader.failed);
    /* Nothing depends on the spare element. */
    index.rows = sr_calloc(index.count + 1, sizeof(*index.rows));
    reader = sr_reader_of(list.data, list.size);
    for (size_t i = 0; i < index.count; i++) {
        sr_check(sr_control_row_read(&reader, &index.rows[i]));
    }
    return index;
}

void sr_control_index_close(struct sr_control_index *index)
{
    sr_free(index->rows);
    *index = (struct sr_control_index){0};
}

static int compare_with_id(const void *id, const void *row)
{
    return memcmp(id, ((const struct sr_control_row *)row)->id, SR_CONTROL_ID_BYTES);
}

const struct sr_control_row *sr_control_index_find(const struct sr_control_index *index,
                                                   const uint8_t id[SR_CONTROL_ID_BYTES])
{
    /* A zeroed or closed index has a null array, which must not be passed to bsearch. */
    return index->count == 0
               ? NULL
               : bsearch(id, index->rows, index->count, sizeof(*index->rows), compare_with_id);
}

/* ---- The merge ---- */

void sr_control_merge(struct sr_buf *list)
{
    SR_AUTO(sr_control_index_close)
    struct sr_control_index all = sr_control_index_of(sr_buf_bytes(list));
    struct sr_buf merged = {0};
    /* Rows can have password hashes. So the result must not be reallocated, which would leave
     * copies, and the old list is wiped once the sorted rows no longer borrow from it. */
    sr_buf_reserve(&merged, list->size);
    qsort(all.rows, all.count, sizeof(*all.rows), compare_for_merge);
    for (size_t i = 0; i < all.count; i++) {
        if (i == 0 || compare_ids(&all.rows[i - 1], &all.rows[i]) != 0) {
            sr_control_row_pack(&all.rows[i], &merged);
        }
    }
    sr_buf_wipe(list);
    *list = merged;
}

/* A merge into a store needs only the rows that would change it, to show them to the operator and
 * to carry out their effects. */
void sr_control_newer(struct sr_bytes own, struct sr_bytes other, struct sr_buf *out)
{
    struct sr_reader own_reader = sr_reader_of(own.data, own.size);
    struct sr_reader other_reader = sr_reader_of(other.data, other.size);
    struct sr_control_row known;
    struct sr_control_row candidate;
    /* Both lists are sorted by ID, so one pass through each suffices. */
    bool has_known = sr_control_row_read(&own_reader, &known);
    while (sr_control_row_read(&other_reader, &candidate)) {
        while (has_known && compare_ids(&known, &candidate) < 0) {
            has_known = sr_control_row_read(&own_reader, &known);
        }
        if (!has_known || compare_ids(&known, &candidate) != 0 ||
            compare_versions(&candidate, &known) > 0) {
            sr_control_row_pack(&candidate, out);
        }
    }
}

void sr_control_stamp_pack(struct sr_control_stamp stamp, struct sr_buf *out)
{
    sr_buf_append_u64(out, stamp.generation);
    sr_buf_append_u64(out, stamp.start_ms);
    sr_buf_append_u64(out, stamp.cluster_id);
    sr_buf_append_u64(out, stamp.index);
}

struct sr_control_stamp sr_control_stamp_unpack(struct sr_bytes packed)
{
    struct sr_reader reader = sr_reader_of(packed.data, packed.size);
    struct sr_control_stamp stamp;
    stamp.generation = sr_read_u64(&reader);
    stamp.start_ms = sr_read_u64(&reader);
    stamp.cluster_id = sr_read_u64(&reader);
    stamp.index = sr_read_u64(&reader);
    return stamp;
}
