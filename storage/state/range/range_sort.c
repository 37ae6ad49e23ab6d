/* SPDX-License-Identifier: Apache-2.0
 *
 * Sorts the records of a Range by revision, version, value, or descending key. The store scans only
 * in ascending key order, so all candidates are added in that order before the first is returned.
 * An item is a copy, because the scan's memory does not outlive its batch. It has the value only if
 * that is compared, and the caller reads the values of the remaining keys afterward.
 *
 * Sorting must not block the thread for long, so the candidates are never sorted all at once. They
 * are sorted in runs of a few thousand. A heap merges the runs on the way out. With a limit, the
 * runs are cut to it whenever they hold twice as many. That is checked only at the end of a run, so
 * even a limit of 1 holds an entire run in memory.
 *
 * Candidates that compare equal stay in key order, in both directions. etcd does not promise an
 * order for them, but does the same for short lists.
 */
#include "storage/state/range/range_sort.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/limits.h"
#include "storage/mvcc/erasure/subject_value.h"

/* Bounds the duration of one call of qsort_r. The order does not depend on this number. */
#define RUN_ITEMS ((size_t)4096)

struct item {
    int64_t number;    /* what it is sorted by, unless by key or value */
    uint64_t position; /* in key order */
    uint32_t key_size;
    uint32_t value_size; /* kept only for sorting by it */
    uint8_t bytes[];     /* key, value */
};

/* A sorted run, and how many of its items have been taken. */
struct run {
    struct item **items;
    size_t count;
    size_t taken;
};

struct sr_range_sorter {
    const Etcdserverpb__RangeRequest *request;
    bool descending;
    int64_t first; /* only the first candidates take part, this many; 0: all */
    /* The unsorted items, which become the next run. */
    struct item *pending[RUN_ITEMS];
    size_t pending_count;
    struct run *runs;
    size_t run_count;
    size_t run_capacity;
    size_t run_items; /* in all runs */
    size_t held_bytes;
    uint64_t seen;
    uint64_t returned;
    bool finished;        /* the runs are a heap */
    struct item *current; /* the item taken last, whose key the caller still uses */
    /* Reused to decode each value. */
    struct sr_buf value;
};

struct sr_range_sorter *sr_range_sorter_new(const Etcdserverpb__RangeRequest *request)
{
    bool by_key = request->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY;
    bool descending = request->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    bool unordered = request->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE;
    bool filtered = request->min_mod_revision != 0 || request->max_mod_revision != 0 ||
                    request->min_create_revision != 0 || request->max_create_revision != 0;
    /* The scan already has ascending key order, and a count has no order. */
    if ((by_key && !descending) || request->count_only) {
        return NULL;
    }
    struct sr_range_sorter *sorter = sr_zalloc(sizeof(*sorter));
    sorter->request = request;
    sorter->descending = descending;
    /* Without an order or a filter, etcd reads only one key more than the limit, and sorts those by
     * the target. Clients must get the same records here. A limit of INT64_MAX excludes no key, and
     * adding 1 would overflow. */
    if (unordered && !filtered && request->limit > 0 && request->limit < INT64_MAX) {
        sorter->first = request->limit + 1;
    }
    return sorter;
}

/* The header and the item's pointer in its run count too. With short keys they are most of the
 * memory, which the bound would otherwise miss. */
static size_t held_by(const struct item *item)
{
    return sizeof(*item) + sizeof(void *) + item->key_size + item->value_size;
}

static void drop(struct sr_range_sorter *sorter, struct item *item)
{
    sorter->held_bytes -= held_by(item);
    sr_free(item);
}

void sr_range_sorter_free(struct sr_range_sorter *sorter)
{
    if (sorter == NULL) {
        return;
    }
    for (size_t i = 0; i < sorter->pending_count; i++) {
        sr_free(sorter->pending[i]);
    }
    for (size_t i = 0; i < sorter->run_count; i++) {
        struct run *run = &sorter->runs[i];
        /* The items that were taken have another owner, or are freed. */
        for (size_t at = run->taken; at < run->count; at++) {
            sr_free(run->items[at]);
        }
        sr_free(run->items);
    }
    sr_free(sorter->runs);
    sr_free(sorter->current);
    sr_buf_close(&sorter->value);
    sr_free(sorter);
}

static int compare_items(const void *left, const void *right, void *arg)
{
    const struct sr_range_sorter *sorter = arg;
    const struct item *a = *(struct item *const *)left;
    const struct item *b = *(struct item *const *)right;
    int order = (a->number > b->number) - (a->number < b->number);
    if (sorter->request->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE) {
        order = sr_bytes_compare((struct sr_bytes){a->bytes + a->key_size, a->value_size},
                                 (struct sr_bytes){b->bytes + b->key_size, b->value_size});
    } else if (sorter->request->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY) {
        /* Items were added in key order, so their positions compare as their keys do. */
        order = (a->position > b->position) - (a->position < b->position);
    }
    /* Neither qsort_r nor the heap is stable, so ties need an explicit order. */
    if (order == 0) {
        return (a->position > b->position) - (a->position < b->position);
    }
    return sorter->descending ? -order : order;
}

/* ---- Runs ---- */

static void add_run(struct sr_range_sorter *sorter, struct item **items, size_t count)
{
    if (sorter->run_count == sorter->run_capacity) {
        sorter->run_capacity = sorter->run_capacity == 0 ? 16 : 2 * sorter->run_capacity;
        sorter->runs = sr_realloc(sorter->runs, sorter->run_capacity * sizeof(struct run));
    }
    sorter->runs[sorter->run_count++] = (struct run){.items = items, .count = count};
    sorter->run_items += count;
}

static struct item **head(const struct sr_range_sorter *sorter, size_t position)
{
    return &sorter->runs[position].items[sorter->runs[position].taken];
}

/* Moves the run at @position down the heap, until its next item precedes those of its children. */
static void sift_down(struct sr_range_sorter *sorter, size_t position)
{
    for (;;) {
        size_t child = 2 * position + 1;
        if (child >= sorter->run_count) {
            return;
        }
        if (child + 1 < sorter->run_count &&
            compare_items(head(sorter, child + 1), head(sorter, child), sorter) < 0) {
            child++;
        }
        if (compare_items(head(sorter, position), head(sorter, child), sorter) < 0) {
            return;
        }
        struct run moved = sorter->runs[position];
        sorter->runs[position] = sorter->runs[child];
        sorter->runs[child] = moved;
        position = child;
    }
}

static void make_heap(struct sr_range_sorter *sorter)
{
    for (size_t position = sorter->run_count / 2; position-- > 0;) {
        sift_down(sorter, position);
    }
}

/* Removes the first item in sort order, which the caller then owns. NULL: there is none. */
static struct item *pop_smallest(struct sr_range_sorter *sorter)
{
    if (sorter->run_count == 0) {
        return NULL;
    }
    struct run *run = &sorter->runs[0];
    struct item *item = run->items[run->taken++];
    sorter->run_items--;
    /* An empty run must leave the heap, because each comparison reads a run's next item. */
    if (run->taken == run->count) {
        sr_free(run->items);
        *run = sorter->runs[--sorter->run_count];
    }
    sift_down(sorter, 0);
    return item;
}

/* Keeps only the first @limit items, as one run. The others can never be in the result. */
static void truncate_runs(struct sr_range_sorter *sorter, size_t limit)
{
    struct item **best = sr_calloc(limit, sizeof(struct item *));
    struct item *item = NULL;
    make_heap(sorter);
    for (size_t i = 0; i < limit; i++) {
        best[i] = pop_smallest(sorter);
    }
    while ((item = pop_smallest(sorter)) != NULL) {
        drop(sorter, item);
    }
    add_run(sorter, best, limit);
}

static void end_run(struct sr_range_sorter *sorter)
{
    uint64_t limit = sorter->request->limit > 0 ? (uint64_t)sorter->request->limit : UINT64_MAX;
    /* The heap cannot hold an empty run, because it compares the next item of each. */
    if (sorter->pending_count == 0) {
        return;
    }
    qsort_r(sorter->pending, sorter->pending_count, sizeof(struct item *), compare_items, sorter);
    add_run(sorter, sr_memdup(sorter->pending, sorter->pending_count * sizeof(struct item *)),
            sorter->pending_count);
    sorter->pending_count = 0;
    /* Each cut merges all items. Waiting until it drops half of them spreads that cost. The cut
     * itself is one call, whose duration grows with the limit. Dividing avoids an overflow of twice
     * the limit. */
    if (sorter->run_items / 2 >= limit) {
        truncate_runs(sorter, limit);
    }
}

static int64_t number_of(const Etcdserverpb__RangeRequest *request,
                         const struct sr_version *version)
{
    switch (request->sort_target) {
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VERSION:
        return version->version;
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE:
        return version->create_revision;
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__MOD:
        return version->mod_revision;
    default:
        return 0;
    }
}

int sr_range_sorter_add(struct sr_range_sorter *sorter, struct sr_view *view, struct sr_bytes key,
                        const struct sr_version *version, struct sr_err *err)
{
    sr_check(!sorter->finished);
    if (sorter->first > 0 && sorter->seen >= (uint64_t)sorter->first) {
        return SR_OK;
    }
    bool by_value = sorter->request->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    sr_buf_clear(&sorter->value);
    /* The stored bytes may be compressed or encrypted, and would sort differently. */
    int status = by_value ? sr_view_plain_value(view, key, version, &sorter->value, err) : SR_OK;
    if (status != SR_OK) {
        /* The value's encryption key was erased after the view was opened, or apply cannot decode
         * the value. The response would omit that record too, so it needs no place in the order. */
        return status == SR_NOT_FOUND ? SR_OK : status;
    }
    struct item *item = sr_alloc(sizeof(*item) + key.size + sorter->value.size);
    *item = (struct item){.number = number_of(sorter->request, version),
                          .position = sorter->seen++,
                          .key_size = (uint32_t)key.size,
                          .value_size = (uint32_t)sorter->value.size};
    memcpy(item->bytes, key.data, key.size);
    if (sorter->value.size > 0) {
        memcpy(item->bytes + key.size, sorter->value.data, sorter->value.size);
    }
    sorter->held_bytes += held_by(item);
    sorter->pending[sorter->pending_count++] = item;
    if (sorter->pending_count == RUN_ITEMS) {
        end_run(sorter);
    }
    /* Without this bound, one request could copy the entire store into memory. It is checked after
     * the cut above, so that dropped items do not count. */
    return sorter->held_bytes > SR_RESPONSE_BYTES_MAX ? SR_LIMIT : SR_OK;
}

bool sr_range_sorter_next(struct sr_range_sorter *sorter, struct sr_bytes *ret_key)
{
    int64_t limit = sorter->request->limit;
    if (!sorter->finished) {
        end_run(sorter);
        make_heap(sorter);
        sorter->finished = true;
    }
    if (sorter->current != NULL) {
        drop(sorter, sorter->current);
    }
    /* The runs are cut only when they hold twice the limit, so they can still have more items than
     * the request allows. */
    sorter->current =
        limit > 0 && sorter->returned == (uint64_t)limit ? NULL : pop_smallest(sorter);
    if (sorter->current == NULL) {
        return false;
    }
    sorter->returned++;
    *ret_key = (struct sr_bytes){sorter->current->bytes, sorter->current->key_size};
    return true;
}

size_t sr_range_sorter_held_bytes(const struct sr_range_sorter *sorter)
{
    return sorter->held_bytes;
}
