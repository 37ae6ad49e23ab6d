/* SPDX-License-Identifier: Apache-2.0
 *
 * Sorts the results of a Range that is not in key order. It keeps each candidate with the value
 * that it is sorted by. With a limit it drops the rest early, so "the newest of a million keys"
 * takes little memory.
 */
#ifndef SR_STORAGE_STATE_KV_RANGE_SORT_H
#define SR_STORAGE_STATE_KV_RANGE_SORT_H

#include "storage/mvcc/mvcc.h"

struct sr_range_sorter;

/* NULL when @request needs no sorting. @request must outlive the sorter. */
struct sr_range_sorter *sr_range_sorter_new(const Etcdserverpb__RangeRequest *request);
void sr_range_sorter_free(struct sr_range_sorter *sorter); /* accepts NULL */

/* Add a candidate, which is copied. SR_LIMIT (without @err) when all of them take more than
 * SR_RESPONSE_BYTES_MAX. */
int sr_range_sorter_add(struct sr_range_sorter *sorter, struct sr_view *view, struct sr_bytes key,
                        const struct sr_version *version, struct sr_err *err);
/* The next candidate in order, after all were added. False at the limit or the end. The key is
 * valid until the next call. */
bool sr_range_sorter_next(struct sr_range_sorter *sorter, struct sr_bytes *ret_key);
/* How much memory the candidates take. */
size_t sr_range_sorter_held_bytes(const struct sr_range_sorter *sorter);

#endif
