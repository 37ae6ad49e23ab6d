/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds and searches index pages (decision 0170, docs/formats/audit.md). A page covers consecutive
 * blocks of the audit log, and depends on nothing else. It may select blocks that do not match, but
 * never omits one that does. Any thread.
 */
#ifndef SR_STORAGE_AUDIT_INDEX_H
#define SR_STORAGE_AUDIT_INDEX_H

#include "proto/audit.pb-c.h"
#include "storage/audit/block.h"

/* Entries are dated before they are committed, so their times may be this far out of order. */
#define SR_AUDIT_DISORDER_MS_MAX 60000
/* A search may omit moved entries that precede its period by more than this. Later ones can show a
 * gap that extends into the period, because a node may use outdated audit settings for a time. */
#define SR_AUDIT_SKIP_MARGIN_MS UINT64_C(86400000)
#define SR_AUDIT_FILTERS_MAX    16
/* The blocks of a page start within this many entries. */
#define SR_AUDIT_PAGE_ENTRIES 65536
/* Postings are read in chunks of this size. With its encryption, a chunk fills an LMDB page. */
#define SR_AUDIT_CHUNK_BYTES ((size_t)4050)

/* Selects the entries that match any of the borrowed filters. */
struct sr_audit_filters {
    Strongroom__V1__AuditFilter **list;
    size_t count;
};

/* Whether any of @filters has a period. Its reader must learn where the times of the log are out of
 * order (sr_audit_page_select_coverage). */
bool sr_audit_filters_have_times(struct sr_audit_filters filters);

/* ---- Building ---- */

/* Zero-initialize it, and use it for one page. */
struct sr_audit_indexer {
    uint64_t first, last; /* entries */
    size_t bytes;         /* of the blocks */
    struct sr_buf header; /* this and the next are set by sr_audit_indexer_finish */
    struct sr_buf postings;
    uint64_t min_ms, max_ms;
    uint16_t block, min_block, max_block; /* as offsets of their first entries */
    struct sr_audit_entry previous;       /* in the current block */
};

/* How many bytes of blocks a page on a node covers. */
size_t sr_audit_page_bytes(void);
/* Adds @block, which follows the previous one. The page must have space. SR_CORRUPT. */
int sr_audit_indexer_add(struct sr_audit_indexer *indexer, const struct sr_audit_block *block,
                         struct sr_err *err);
bool sr_audit_indexer_has_space(const struct sr_audit_indexer *indexer);
void sr_audit_indexer_finish(struct sr_audit_indexer *indexer);
void sr_audit_indexer_close(struct sr_audit_indexer *indexer); /* wipes */

/* Returns an upper bound on the bytes of postings for the fields that @builder has encoded since it
 * had @offset bytes. It computes no hash. */
size_t sr_audit_posting_bytes(const struct sr_audit_builder *builder, size_t offset);

/* Returns the chunk @number of @postings, which is empty after the last one. */
struct sr_bytes sr_audit_chunk(struct sr_bytes postings, size_t number);

/* ---- Searching ---- */

struct sr_audit_page {
    uint64_t first, last;
    uint64_t min_ms, max_ms;
    struct sr_bytes bounds; /* the last term of each chunk; borrowed from the header */
    /* Set by the caller. Gets a chunk, which is valid until the next call. */
    int (*read)(void *arg, size_t number, struct sr_bytes *ret, struct sr_err *err);
    void *arg;
    uint64_t selected[SR_AUDIT_PAGE_ENTRIES / 64]; /* a bit for each entry that may start a block */
};

/* Parses @header into @page, and selects nothing. SR_CORRUPT. */
int sr_audit_page_open(struct sr_audit_page *page, struct sr_bytes header, struct sr_err *err);
/* Also selects the blocks that may match @filters. Fails as `read` does. */
int sr_audit_page_select(struct sr_audit_page *page, struct sr_audit_filters filters,
                         struct sr_err *err);
/* Also selects the blocks that show what the log does not cover (decision 0132). With @with_times,
 * if two entries of the log are out of order, then so are two selected ones that span their times.
 */
int sr_audit_page_select_coverage(struct sr_audit_page *page, bool with_times, struct sr_err *err);
/* Returns the first selected entry after @after, which is at least `first` - 1, or UINT64_MAX. */
uint64_t sr_audit_page_next(const struct sr_audit_page *page, uint64_t after);

#endif
