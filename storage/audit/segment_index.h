/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds and searches the index of a segment of moved blocks (decision 0171). It has the hash of
 * the previous segment's index, index pages, and an excerpt: the blocks that a search needs even if
 * no entry matches, including the first and the last. Any thread.
 */
#ifndef SR_STORAGE_AUDIT_SEGMENT_INDEX_H
#define SR_STORAGE_AUDIT_SEGMENT_INDEX_H

#include "storage/audit/index.h"

/* Writes the index of the packed @blocks to the empty @out. @hash is that of the previous index,
 * and becomes that of this one. SR_CORRUPT. */
int sr_audit_segment_index_build(struct sr_bytes blocks, uint8_t hash[SR_AUDIT_HASH_BYTES],
                                 struct sr_buf *out, struct sr_err *err);

/* Checks that @index has @hash, which then becomes that of the previous index. @ret_excerpt borrows
 * packed blocks from @index, or is empty if the segment may match @filters. SR_CORRUPT. */
int sr_audit_segment_index_search(struct sr_bytes index, uint8_t hash[SR_AUDIT_HASH_BYTES],
                                  struct sr_audit_filters filters, struct sr_bytes *ret_excerpt,
                                  struct sr_err *err);

#endif
