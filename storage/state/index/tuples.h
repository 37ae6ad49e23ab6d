/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the tuples of a record in one index: the combinations of one value for each field
 * (docs/formats/index-entries.md). The result depends only on the arguments. Thread-safe.
 */
#ifndef SR_STORAGE_STATE_INDEX_TUPLES_H
#define SR_STORAGE_STATE_INDEX_TUPLES_H

#include "proto/limits.h"
#include "storage/state/index/value.h"

#define SR_INDEX_CAUSE(name) STRONGROOM__V1__INDEX_CONFLICT__CAUSE__##name

struct sr_index_document {
    const struct sr_json_value *root; /* NULL: the record is not JSON */
    /* It has an integer beyond 64 bits, which was rounded to a double. */
    bool is_rounded;
    size_t steps; /* the work so far, in all indexes; at most about SR_INDEX_STEPS_MAX */
};

struct sr_index_tuple {
    uint32_t offset; /* in `bytes` */
    uint8_t size;
    bool is_complete; /* no field is missing */
};

/* Distinct tuples in ascending order. Zero `bytes` and `count` at first, and wipe `bytes`. */
struct sr_index_tuples {
    struct sr_buf bytes;
    size_t count;
    struct sr_index_tuple list[SR_INDEX_ENTRIES_MAX];
};

/* Replaces @tuples with those of @document in the valid @index, and adds to the document's steps.
 * Returns NONE, or why the index cannot take the record: TOO_MANY_VALUES for more than @max tuples
 * (at most SR_INDEX_ENTRIES_MAX) or too many steps, INVALID_TIME, or INVALID_JSON for a number that
 * may have been rounded. */
Strongroom__V1__IndexConflict__Cause sr_index_find_tuples(const Strongroom__V1__IndexStatus *index,
                                                          struct sr_index_document *document,
                                                          size_t max,
                                                          struct sr_index_tuples *tuples);

static inline struct sr_bytes sr_index_tuple_at(const struct sr_index_tuples *tuples, size_t i)
{
    return (struct sr_bytes){tuples->bytes.data + tuples->list[i].offset, tuples->list[i].size};
}

#endif
