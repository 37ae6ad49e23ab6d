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

/* The blocks of a segment that a search needs. Zero it, and close @firsts after use. */
struct sr_audit_selection {
    struct sr_buf firsts;    /* the first entry of each, as an ascending array of uint64_t */
    bool may_match;          /* otherwise the excerpt has them all, each with its predecessor */
    struct sr_bytes excerpt; /* packed blocks, borrowed from the index */
};

/* Selects the blocks that may match @filters, and with @with_coverage, those that show what the log
 * does not cover. The caller must have authenticated @index. SR_CORRUPT. */
int sr_audit_segment_index_select(struct sr_bytes index, struct sr_audit_filters filters,
                                  bool with_coverage, struct sr_audit_selection *ret,
                                  struct sr_err *err);

#endif
