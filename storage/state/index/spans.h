/* SPDX-License-Identifier: Apache-2.0
 *
 * Translates the values and bounds of a lookup into ranges of entry names. A request has only text,
 * which in a plain field can match both a number and a string. So it selects one *span* of names
 * for each combination of types. Thread-safe.
 */
#ifndef SR_STORAGE_STATE_INDEX_SPANS_H
#define SR_STORAGE_STATE_INDEX_SPANS_H

#include "base/buf.h"
#include "proto/api_error.h"
#include "proto/index.pb-c.h"
#include "proto/limits.h"

/* The names from low up to, but not including, high. Both have the capacity for any name. */
struct sr_span {
    struct sr_buf low, high;
};
void sr_span_close(struct sr_span *span); /* wipes it */
bool sr_span_has(const struct sr_span *span, struct sr_bytes name);

/* Disjoint spans in ascending order. */
struct sr_spans {
    struct sr_span list[1 << SR_INDEX_FIELDS_MAX];
    size_t count;
    size_t head_size; /* of the start that all names share, before their tuples */
};
void sr_spans_close(struct sr_spans *spans);

/* Returns FIND_FIELDS, FIND_BOUND, or FIND_TIME if @request does not fit the fields of @index. */
enum sr_api_error sr_spans_check(const Strongroom__V1__IndexStatus *index,
                                 const Strongroom__V1__FindRequest *request);
/* Fills the zeroed @ret for a @request that sr_spans_check has accepted. */
void sr_spans_open(struct sr_spans *ret, const Strongroom__V1__IndexStatus *index,
                   const Strongroom__V1__FindRequest *request);

#endif
