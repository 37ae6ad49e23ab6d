/* SPDX-License-Identifier: Apache-2.0
 *
 * Searches moved entries, one segment after another:
 *
 * 1. Select the blocks with the segment's index. If that is lost, build it from the segment.
 * 2. If no block may match, take those that show gaps from the excerpt in the index. Otherwise
 *    download the segment.
 * 3. Add the selected blocks to the result, until that is full or the time is up.
 *
 * A forward step returns what one in the database does, so that a client can verify it: its first
 * block continues the position, each selected block follows its predecessor, and its last block
 * shows where to continue.
 *
 * A step that has made progress ends before an unreadable segment. The next one then reports that
 * segment alone, so that the caller can try another target for it.
 */
#include "storage/backup/segment_search.h"

#include <stdlib.h>

#include "base/clock.h"

#define STEP_MS 1000

struct search {
    struct sr_segment_store *store;
    const struct sr_segment_scope *scope;
    const struct sr_audit_step_request *request;
    struct sr_audit_step *step;
    uint64_t entries;       /* in the result */
    struct sr_buf previous; /* the last block that was skipped, packed; empty: it was added */

    /* The current segment. */
    struct sr_audit_segment segment;
    struct sr_audit_selection selection;
    struct sr_buf built_index;
    struct sr_buf blocks; /* struct sr_audit_block, borrowed from the store or from that index */
};

static void search_close(struct search *search)
{
    sr_buf_wipe(&search->previous);
    sr_buf_close(&search->selection.firsts);
    sr_buf_wipe(&search->built_index);
    sr_buf_close(&search->blocks);
}

static bool is_backward(const struct search *search)
{
    return search->request->direction == SR_AUDIT_BACKWARD;
}

static bool has_space(const struct search *search, size_t bytes)
{
    return bytes < SR_AUDIT_STEP_BYTES &&
           (search->entries < SR_AUDIT_STEP_ENTRIES ||
            search->request->direction == SR_AUDIT_FORWARD_FOR_CLIENT);
}

/* ---- A segment ---- */

static int get_index(struct search *search, struct sr_bytes *ret, struct sr_err *err)
{
    int status = sr_segment_store_index(search->store, search->scope, &search->segment,
                                        is_backward(search), ret, err);
    /* In these cases, the download of the much larger segment would fail too. */
    if (status == SR_OK || status == SR_KEY || sr_target_is_outage(status)) {
        return status;
    }
    struct sr_bytes blocks = {0};
    uint8_t unused_hash[SR_AUDIT_HASH_BYTES] = {0};
    SR_TRY(sr_segment_store_blocks(search->store, search->scope, &search->segment, &blocks, err));
    sr_buf_wipe(&search->built_index);
    SR_TRY(sr_audit_segment_index_build(blocks, unused_hash, &search->built_index, err));
    *ret = sr_buf_bytes(&search->built_index);
    return SR_OK;
}

/* Whether the step starts or ends inside the segment, at a block that the excerpt may lack. */
static bool has_bound_inside(const struct search *search)
{
    const struct sr_audit_segment *segment = &search->segment;
    uint64_t until = search->request->until;
    return !is_backward(search) && (search->step->position > segment->after ||
                                    (until > segment->after && until < segment->last));
}

/* Steps 1 and 2. */
static int open_segment(struct search *search, struct sr_err *err)
{
    struct sr_audit_filters filters = search->request->filters;
    struct sr_audit_selection *selection = &search->selection;
    sr_buf_close(&selection->firsts);
    *selection = (struct sr_audit_selection){.may_match = filters.count == 0};
    if (filters.count > 0) {
        struct sr_bytes index = {0};
        SR_TRY(get_index(search, &index, err));
        SR_TRY(sr_audit_segment_index_select(index, filters, !is_backward(search), selection, err));
    }
    struct sr_bytes packed = selection->excerpt;
    if (selection->may_match || has_bound_inside(search)) {
        SR_TRY(
            sr_segment_store_blocks(search->store, search->scope, &search->segment, &packed, err));
    }
    struct sr_reader reader = sr_reader_of(packed.data, packed.size);
    struct sr_audit_block block = {0};
    sr_buf_clear(&search->blocks);
    while (sr_reader_left(&reader) > 0 && sr_audit_block_read(&reader, &block)) {
        sr_buf_append(&search->blocks, &block, sizeof(block));
    }
    return block.end.number == search->segment.last &&
                   sr_get_u64(block.end.hash) == search->segment.last_hash
               ? SR_OK
               : sr_err_set(err, SR_CORRUPT, "their segment does not end as its name states");
}

static int compare_numbers(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a;
    uint64_t right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static bool is_selected(const struct search *search, const struct sr_audit_block *block)
{
    const struct sr_buf *firsts = &search->selection.firsts;
    return search->request->filters.count == 0 ||
           (firsts->size > 0 &&
            bsearch(&block->first, firsts->data, firsts->size / sizeof(uint64_t), sizeof(uint64_t),
                    compare_numbers) != NULL);
}

static uint64_t count_entries(const struct sr_audit_block *block)
{
    return block->end.number - block->first + 1;
}

/* ---- Step 3. These return whether the search continues with the next segment. ---- */

static void add_previous(struct search *search)
{
    struct sr_reader reader = sr_reader_of(search->previous.data, search->previous.size);
    struct sr_audit_block block;
    if (search->previous.size > 0 && sr_audit_block_read(&reader, &block)) {
        sr_audit_block_pack(&block, &search->step->blocks);
        search->entries += count_entries(&block);
    }
    sr_buf_clear(&search->previous);
}

static bool add_forward(struct search *search)
{
    struct sr_audit_step *step = search->step;
    const struct sr_audit_block *blocks = (const void *)search->blocks.data;
    uint64_t until = search->request->until != 0 ? search->request->until : UINT64_MAX;
    for (size_t i = 0; i < search->blocks.size / sizeof(*blocks); i++) {
        if (blocks[i].end.number <= step->position) {
            continue;
        }
        if (step->blocks.size == 0 || is_selected(search, &blocks[i])) {
            add_previous(search);
            sr_audit_block_pack(&blocks[i], &step->blocks);
            search->entries += count_entries(&blocks[i]);
        } else {
            sr_buf_clear(&search->previous);
            sr_audit_block_pack(&blocks[i], &search->previous);
        }
        step->position = blocks[i].end.number;
        if (step->position >= until || !has_space(search, step->blocks.size)) {
            return false;
        }
    }
    return step->position < search->scope->moved.head.number;
}

static bool add_backward(struct search *search)
{
    struct sr_audit_step *step = search->step;
    const struct sr_audit_block *blocks = (const void *)search->blocks.data;
    size_t end = search->blocks.size / sizeof(*blocks);
    while (end > 0 && blocks[end - 1].first > step->position) {
        end--;
    }
    size_t start = end;
    for (size_t bytes = 0; start > 0 && has_space(search, bytes); start--) {
        if (is_selected(search, &blocks[start - 1])) {
            bytes += blocks[start - 1].bytes.size;
            search->entries += count_entries(&blocks[start - 1]);
        }
    }
    step->position = start > 0 ? blocks[start].first - 1 : search->segment.after;
    for (size_t i = start; i < end; i++) {
        if (is_selected(search, &blocks[i])) {
            sr_audit_block_pack(&blocks[i], &step->blocks);
        }
    }
    /* The blocks of an older segment would have to precede these. */
    return step->blocks.size == 0 && step->position > search->scope->moved.base.number;
}

/* ---- The step ---- */

/* Returns an entry of the segment that the search needs next. */
static uint64_t next_entry(const struct search *search, uint64_t irrelevant_until)
{
    const struct sr_audit_step *step = search->step;
    if (is_backward(search)) {
        return step->position;
    }
    /* The first block must continue the position, so the jump follows it. The last irrelevant
     * segment is still read, because its last block verifies the next one. */
    bool jumps = step->blocks.size > 0 && step->position < irrelevant_until &&
                 (search->request->until == 0 || search->request->until >= irrelevant_until);
    return jumps ? irrelevant_until : step->position + 1;
}

static void report_unreadable(struct search *search, bool is_listed)
{
    struct sr_audit_step *step = search->step;
    const struct sr_audit_span *moved = &search->scope->moved;
    step->result = SR_AUDIT_STEP_UNREADABLE;
    step->is_outage =
        sr_target_is_outage(step->cause.status) || (!is_listed && step->cause.status != SR_CORRUPT);
    /* During an outage, each further segment would cost another timeout. */
    if (is_backward(search)) {
        step->position = step->is_outage ? moved->base.number : search->segment.after;
    } else {
        step->position = step->is_outage ? moved->head.number : search->segment.last;
    }
}

void sr_segment_search_step(struct sr_segment_store *store, const struct sr_segment_scope *scope,
                            const struct sr_audit_step_request *request, uint64_t irrelevant_until,
                            struct sr_audit_step *ret)
{
    SR_AUTO(search_close)
    struct search search = {.store = store, .scope = scope, .request = request, .step = ret};
    uint64_t deadline_ms = sr_clock_monotonic_ms() + STEP_MS;
    ret->position = request->position;
    for (bool continues = true; continues;) {
        if (is_backward(&search) && ret->position <= irrelevant_until) {
            ret->position = scope->moved.base.number;
            break;
        }
        bool is_listed = sr_segment_store_find(store, scope, next_entry(&search, irrelevant_until),
                                               &search.segment, &ret->cause) == SR_OK;
        if (!is_listed || open_segment(&search, &ret->cause) != SR_OK) {
            if (is_listed && !sr_target_is_outage(ret->cause.status) &&
                sr_segment_store_reject(store, &search.segment)) {
                continue;
            }
            if (ret->position == request->position) {
                report_unreadable(&search, is_listed);
            }
            break;
        }
        continues = (is_backward(&search) ? add_backward : add_forward)(&search) &&
                    sr_clock_monotonic_ms() < deadline_ms;
    }
    add_previous(&search);
}
