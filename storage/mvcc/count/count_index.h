/* SPDX-License-Identifier: Apache-2.0
 *
 * Caches how many keys exist in consecutive blocks of the key space (decision 0110).
 *
 * Every Range response has the number of keys in its range, even with a limit. If each page had
 * to scan them all, paging would take quadratic time. Later pages are read at the revision of
 * the first, so counts must also be available for recent revisions. Whatever this cache does not
 * know, key_counter.h scans.
 *
 * Scans measure the blocks, and apply keeps their counts current. A journal of the latest creations
 * and deletions converts a current count to the count at an earlier revision, and back. Nothing is
 * stored on disk, where counts would need a format, a scrub, and more random writes. The counts
 * include the records that are hidden while their erasure is pending, because hiding adds no
 * version. The caller must scan the blocks that have such records.
 *
 * All functions are thread-safe. Intervals must not be empty or a single key, and must not begin
 * with the empty key, because their bounds become those of blocks, and the first block begins with
 * "\0". Ends are copied out, because another thread may merge the blocks at any time.
 */
#ifndef SR_STORAGE_MVCC_COUNT_COUNT_INDEX_H
#define SR_STORAGE_MVCC_COUNT_COUNT_INDEX_H

#include "storage/mvcc/mvcc.h"

struct sr_count_index;

/* Creates an index without measured blocks for a store at @revision, which is as far back as its
 * journal reaches. Blocks start with @block_keys keys, which is about the most that a count scans
 * at each edge of its range. The memory limit is proportional to that: about 6 MiB for 256. */
struct sr_count_index *sr_count_index_new(int64_t revision, size_t block_keys);
void sr_count_index_free(struct sr_count_index *index); /* accepts NULL */

/* Apply thread: accounts for @version of @key, before its revision is published. Otherwise a
 * reader of that revision could get a count that lacks the change. */
void sr_count_index_apply(struct sr_count_index *index, struct sr_bytes key,
                          const struct sr_version *version);

/* Apply thread: stops using the journal for revisions before @revision. An erasure needs this,
 * because it removes keys from earlier revisions too, and undoing its deletions would count them
 * again. Call it before the erasure is published. */
void sr_count_index_advance(struct sr_count_index *index, int64_t revision);

/* Sums the counts at @revision of the blocks from interval->begin on, as far as they are known and
 * lie entirely in @interval. Returns false if there is no such block. Otherwise adds the sum to
 * @count, and sets @ret_end to the end of the last block ("\0": none). Charges the time to @work.
 * The caller scans from there, because a count does not show how the keys are distributed within a
 * block. */
bool sr_count_index_sum(struct sr_count_index *index, const struct sr_interval *interval,
                        int64_t revision, struct sr_work *work, int64_t *count,
                        struct sr_buf *ret_end);

/* Sets @ret_end to the end of the block that contains @key ("\0": none), and @ret_is_first to
 * whether the block begins with @key. Returns how many keys a new block should have. A scan stops
 * at that end, because the next block may be known. It records a short piece only if that is an
 * entire block, which @ret_is_first helps to decide. The size can grow when the index merges blocks
 * to stay within its memory. */
size_t sr_count_index_block(struct sr_count_index *index, struct sr_bytes key,
                            struct sr_buf *ret_end, bool *ret_is_first);

/* Makes @interval a block, which had @count keys at @revision. Does nothing if the journal does not
 * reach back to @revision, or if a bound is longer than SR_KEY_BYTES_MAX + 1. Without the journal,
 * the count could not be brought up to date. The extra byte allows for the position directly after
 * a key. Longer bounds come only from requests. The count is also dropped if another scan has split
 * the interval. The caller need not know, because a missing count only costs another scan. */
void sr_count_index_record(struct sr_count_index *index, const struct sr_interval *interval,
                           int64_t revision, int64_t count);

#endif
