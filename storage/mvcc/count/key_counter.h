/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts the keys of an interval at one revision, in batches. The result is the number of keys that
 * a scan would return, without those that were erased since. The first count of an interval costs a
 * scan; later ones use cached counts, and usually scan only its edges (count_index.h).
 *
 * A Range response has the count of its entire range even if it returns one page, so a scan for
 * each page would make paging quadratic. Batches keep a long count from blocking its thread. The
 * counter holds no scan or transaction between them, so each may use a new view. The fixed revision
 * keeps later writes from affecting the result. An erasure removes a person's records from all
 * revisions, which is why it affects an earlier count. One thread at a time.
 */
#ifndef SR_STORAGE_MVCC_COUNT_KEY_COUNTER_H
#define SR_STORAGE_MVCC_COUNT_KEY_COUNTER_H

#include "storage/mvcc/mvcc.h"

struct sr_key_counter;

/* Creates a counter for the keys of @interval that are greater than @after. A range passes the last
 * key that it has already counted, or an empty @after to count all. @interval must not be a single
 * key, whose empty end the counter cannot compare with other bounds. interval->end is borrowed
 * until sr_key_counter_free; the other bytes are copied. */
struct sr_key_counter *sr_key_counter_new(const struct sr_interval *interval, struct sr_bytes after,
                                          int64_t revision);
void sr_key_counter_free(struct sr_key_counter *counter); /* accepts NULL */

/* Continues the count in @view. The caller must check that each new view can still read the
 * revision, because the counter does not hold back compaction. Adds to @count, so that one total
 * covers the caller's own keys and all batches. SR_OK: finished. SR_AGAIN: @work is exhausted. Any
 * other error means that the store has failed, and the counter can only be freed.
 *
 * @view must not be that of apply. The work depends on what this node has cached, but a command
 * must exceed its budget on all members or on none. */
int sr_key_counter_step(struct sr_key_counter *counter, struct sr_view *view, struct sr_work *work,
                        int64_t *count, struct sr_err *err);

#endif
