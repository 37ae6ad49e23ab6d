/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes the index of a segment. Each item but the hash follows its size, a u32:
 *
 *    previous hash 32, excerpt, and the header and postings of each page
 *
 * A segment has old blocks that were moved to the backup targets. Its index lets a search skip the
 * download of a segment without a match. The search must still see the gaps of that time, so the
 * excerpt has the blocks that show them.
 *
 * A forged index could hide entries. So each index has the hash of the previous one, and the signed
 * checkpoint has the hash of the newest. sr_audit_segment_index_search follows that chain backward.
 */
#include "storage/audit/segment_index.h"

#include "base/check.h"
#include "storage/encryption/evp.h"

static void hash_index(struct sr_bytes index, uint8_t ret[SR_AUDIT_HASH_BYTES])
{
    struct sr_digest *digest = sr_digest_new();
    sr_check(sr_digest_begin(digest) && sr_digest_add(digest, index.data, index.size) &&
             sr_digest_end(digest, ret));
    sr_digest_free(digest);
}

static void append_item(struct sr_buf *out, const struct sr_buf *item)
{
    sr_buf_append_u32(out, (uint32_t)item->size);
    sr_buf_append(out, item->data, item->size);
}

static struct sr_bytes read_item(struct sr_reader *reader)
{
    return sr_read_bytes(reader, sr_read_u32(reader));
}

static int read_chunk(void *postings, size_t number, struct sr_bytes *ret, struct sr_err *err)
{
    (void)err;
    *ret = sr_audit_chunk(*(const struct sr_bytes *)postings, number);
    return SR_OK;
}

/* Indexes as many of @blocks as fit in one page. */
static int add_page(struct sr_reader *blocks, struct sr_buf *pages, struct sr_buf *excerpt,
                    struct sr_err *err)
{
    SR_AUTO(sr_audit_indexer_close) struct sr_audit_indexer indexer = {0};
    /* The excerpt depends on the finished page, so the same blocks are read a second time. */
    struct sr_reader again = *blocks;
    struct sr_audit_block block;
    while (sr_reader_left(blocks) > 0 && sr_audit_indexer_has_space(&indexer)) {
        if (!sr_audit_block_read(blocks, &block)) {
            return sr_err_set(err, SR_CORRUPT, "the segment has a malformed block");
        }
        SR_TRY(sr_audit_indexer_add(&indexer, &block, err));
    }
    sr_audit_indexer_finish(&indexer);
    append_item(pages, &indexer.header);
    append_item(pages, &indexer.postings);

    struct sr_bytes postings = sr_buf_bytes(&indexer.postings);
    struct sr_audit_page page = {.read = read_chunk, .arg = &postings};
    SR_TRY(sr_audit_page_open(&page, sr_buf_bytes(&indexer.header), err));
    SR_TRY(sr_audit_page_select_coverage(&page, true, err));
    while (again.offset < blocks->offset && sr_audit_block_read(&again, &block)) {
        /* The block before a selected one shows when the gap of a restore began. */
        if (block.first == page.first || block.end.number == page.last ||
            sr_audit_page_next(&page, block.first - 1) <= block.end.number + 1) {
            sr_audit_block_pack(&block, excerpt);
        }
    }
    return SR_OK;
}

int sr_audit_segment_index_build(struct sr_bytes blocks, uint8_t hash[SR_AUDIT_HASH_BYTES],
                                 struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf pages = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf excerpt = {0};
    struct sr_reader reader = sr_reader_of(blocks.data, blocks.size);
    while (sr_reader_left(&reader) > 0) {
        SR_TRY(add_page(&reader, &pages, &excerpt, err));
    }
    sr_buf_append(out, hash, SR_AUDIT_HASH_BYTES);
    append_item(out, &excerpt);
    sr_buf_append(out, pages.data, pages.size);
    hash_index(sr_buf_bytes(out), hash);
    return SR_OK;
}

static int select_in_page(struct sr_reader *reader, struct sr_audit_filters filters,
                          bool with_coverage, struct sr_audit_selection *ret, struct sr_err *err)
{
    struct sr_bytes header = read_item(reader);
    struct sr_bytes postings = read_item(reader);
    struct sr_audit_page page = {.read = read_chunk, .arg = &postings};
    SR_TRY(sr_audit_page_open(&page, header, err));
    SR_TRY(sr_audit_page_select(&page, filters, err));
    ret->may_match |= sr_audit_page_next(&page, page.first - 1) != UINT64_MAX;
    if (with_coverage) {
        SR_TRY(sr_audit_page_select_coverage(&page, sr_audit_filters_have_times(filters), err));
    }
    for (uint64_t first = sr_audit_page_next(&page, page.first - 1); first != UINT64_MAX;
         first = sr_audit_page_next(&page, first)) {
        sr_buf_append(&ret->firsts, &first, sizeof(first));
    }
    return SR_OK;
}

int sr_audit_segment_index_select(struct sr_bytes index, struct sr_audit_filters filters,
                                  bool with_coverage, struct sr_audit_selection *ret,
                                  struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(index.data, index.size);
    (void)sr_read_bytes(&reader, SR_AUDIT_HASH_BYTES);
    ret->excerpt = read_item(&reader);
    while (!reader.failed && sr_reader_left(&reader) > 0) {
        SR_TRY(select_in_page(&reader, filters, with_coverage, ret, err));
    }
    return reader.failed ? sr_err_set(err, SR_CORRUPT, "the index is truncated") : SR_OK;
}

int sr_audit_segment_index_search(struct sr_bytes index, uint8_t hash[SR_AUDIT_HASH_BYTES],
                                  struct sr_audit_filters filters, struct sr_bytes *ret_excerpt,
                                  struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(index.data, index.size);
    uint8_t actual[SR_AUDIT_HASH_BYTES];
    hash_index(index, actual);
    if (memcmp(actual, hash, sizeof(actual)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "the index does not have the expected hash");
    }
    /* This hash can be trusted only now that the index which contains it has been verified. */
    sr_read_copy(&reader, hash, SR_AUDIT_HASH_BYTES);
    struct sr_audit_selection selection = {0};
    int status = sr_audit_segment_index_select(index, filters, false, &selection, err);
    *ret_excerpt = selection.may_match ? (struct sr_bytes){0} : selection.excerpt;
    sr_buf_close(&selection.firsts);
    return status;
}
