/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the keys of an interval at one revision, in batches. The result is the number of keys that
 * a scan would return, without those that were erased since. The first count of an interval costs a
 * scan; later ones scan only its edges (count_index.h).
 */
#ifndef SR_STORAGE_MVCC_COUNT_KEY_COUNTER_H
#define SR_STORAGE_MVCC_COUNT_KEY_COUNTER_H

#include "storage/mvcc/mvcc.h"

struct sr_key_counter;

/* Creates a counter for the keys of @interval, which must not be a single key, that are greater
 * than @after. If @after is empty, it counts them all. The bytes of interval->end must stay valid
 * until sr_key_counter_free. */
struct sr_key_counter *sr_key_counter_new(const struct sr_interval *interval, struct sr_bytes after,
                                          int64_t revision);
void sr_key_counter_free(struct sr_key_counter *counter); /* accepts NULL */

/* Continues the count in @view, which must be able to read the revision and must not be the
 * writer's: the work depends on earlier reads, so it differs between nodes. Adds the keys that it
 * finds to @count. SR_OK: finished. SR_AGAIN: @work is exhausted. Any other error means that the
 * store has failed. */
int sr_key_counter_step(struct sr_key_counter *counter, struct sr_view *view, struct sr_work *work,
                        int64_t *count, struct sr_err *err);

#endif
