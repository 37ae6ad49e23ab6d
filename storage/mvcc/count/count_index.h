/* SPDX-License-Identifier: Apache-2.0
 *
 * Caches how many keys exist in consecutive blocks of the key space (decision 0110).
 *
 * Scans measure the blocks, and apply keeps their counts current. A journal of the latest creations
 * and deletions converts a current count to the count at an earlier revision, and back. Nothing is
 * stored on disk. The counts include hidden and erased records, and memory use is bounded.
 *
 * All functions are thread-safe. Intervals must not be empty or a single key, and must not begin
 * with the empty key.
 */
#ifndef SR_STORAGE_MVCC_COUNT_COUNT_INDEX_H
#define SR_STORAGE_MVCC_COUNT_COUNT_INDEX_H

#include "storage/mvcc/mvcc.h"

struct sr_count_index;

/* Creates an index without measured blocks for a store at @revision. Blocks start with @block_keys
 * keys. The memory limit is proportional to that: about 6 MiB for 256. */
struct sr_count_index *sr_count_index_new(int64_t revision, size_t block_keys);
void sr_count_index_free(struct sr_count_index *index); /* accepts NULL */

/* Apply thread: accounts for @version of @key, before its revision is published. */
void sr_count_index_apply(struct sr_count_index *index, struct sr_bytes key,
                          const struct sr_version *version);

/* Apply thread: stops using the journal for revisions before @revision. An erasure needs this,
 * because it removes keys from earlier revisions too. */
void sr_count_index_advance(struct sr_count_index *index, int64_t revision);

/* Sums the counts at @revision of the blocks from interval->begin on, as far as they are known and
 * lie entirely in @interval. Returns false if there is no such block. Otherwise adds the sum to
 * @count, and sets @ret_end to the end of the last block ("\0": none). Charges the time to @work.
 */
bool sr_count_index_sum(struct sr_count_index *index, const struct sr_interval *interval,
                        int64_t revision, struct sr_work *work, int64_t *count,
                        struct sr_buf *ret_end);

/* Sets @ret_end to the end of the block that contains @key ("\0": none), and @ret_is_first to
 * whether the block begins with @key. Returns how many keys a new block should have. */
size_t sr_count_index_block(struct sr_count_index *index, struct sr_bytes key,
                            struct sr_buf *ret_end, bool *ret_is_first);

/* Makes @interval a block, which had @count keys at @revision. Does nothing if the journal does not
 * reach back to @revision, or if a bound is longer than any key. */
void sr_count_index_record(struct sr_count_index *index, const struct sr_interval *interval,
                           int64_t revision, int64_t count);

#endif
