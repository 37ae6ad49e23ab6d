/* SPDX-License-Identifier: Apache-2.0
 *
 * The stored form of a record's list of index entries (entries.h). Each changed entry is looked up
 * in such a list, which can have thousands of names. Without a binary search, the cost of one put
 * would be quadratic. Integers are big-endian, and an empty list stays empty:
 *
 *    the number of names u16; the offset u32 of each in the list, in ascending order of the names;
 *    the list, in which each name follows its size u8
 *
 * Sets are built by this node and authenticated, so they are not validated. Thread-safe.
 */
#ifndef SR_STORAGE_MVCC_INDEX_NAME_SET_H
#define SR_STORAGE_MVCC_INDEX_NAME_SET_H

#include "base/buf.h"

#define SR_NAME_SET_COUNT_BYTES  2
#define SR_NAME_SET_OFFSET_BYTES 4

/* Fills the empty @out with the set of @list, and returns its bytes. The caller wipes it. */
struct sr_bytes sr_name_set_pack(struct sr_bytes list, struct sr_buf *out);
/* Returns the list of @set, from which it borrows. */
struct sr_bytes sr_name_set_list(struct sr_bytes set);
/* Returns a reader of that list. */
static inline struct sr_reader sr_name_set_reader(struct sr_bytes set)
{
    struct sr_bytes list = sr_name_set_list(set);
    return sr_reader_of(list.data, list.size);
}
bool sr_name_set_has(struct sr_bytes set, struct sr_bytes name);

#endif
