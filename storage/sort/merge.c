/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the sources of a merge in a binary heap, ordered by their current items. The root has the
 * item that was returned last. It advances only in the next call, because that overwrites the item.
 */
#include "storage/sort/merge.h"

#include "base/alloc.h"
#include "base/check.h"
#include "base/secret.h"

struct cursor {
    struct sr_sort_item item; /* `packed` is NULL at the end */
    struct sr_sort_source rest;
};

struct sr_sort_merge {
    bool has_started;
    size_t count;
    size_t count_max;
    struct cursor heap[];
};

struct sr_sort_merge *sr_sort_merge_new(size_t sources_max)
{
    struct sr_sort_merge *merge = sr_zalloc(sizeof(*merge) + sources_max * sizeof(struct cursor));
    merge->count_max = sources_max;
    return merge;
}

void sr_sort_merge_free(struct sr_sort_merge *merge)
{
    if (merge == NULL) {
        return;
    }
    for (size_t i = 0; i < merge->count; i++) {
        sr_run_free(merge->heap[i].rest.run);
    }
    sr_secret_wipe(merge->heap, merge->count_max * sizeof(struct cursor));
    sr_free(merge);
}

static int advance(struct cursor *cursor, struct sr_err *err)
{
    const uint8_t *packed = NULL;
    if (cursor->rest.run != NULL) {
        SR_TRY(sr_run_read(cursor->rest.run, &packed, err));
    } else if (cursor->rest.count > 0) {
        packed = cursor->rest.items->packed;
        cursor->rest.items++;
        cursor->rest.count--;
    }
    cursor->item = packed != NULL ? sr_sort_item_of(packed) : (struct sr_sort_item){0};
    return SR_OK;
}

int sr_sort_merge_add(struct sr_sort_merge *merge, struct sr_sort_source source, struct sr_err *err)
{
    sr_check(!merge->has_started && merge->count < merge->count_max);
    struct cursor *cursor = &merge->heap[merge->count++];
    cursor->rest = source;
    SR_TRY(advance(cursor, err));
    sr_check(cursor->item.packed != NULL);
    return SR_OK;
}

static void sift_down(struct sr_sort_merge *merge, size_t at)
{
    struct cursor *heap = merge->heap;
    const struct cursor moved = heap[at];
    for (size_t child = 2 * at + 1; child < merge->count; child = 2 * at + 1) {
        if (child + 1 < merge->count) {
            child += sr_sort_is_before(&heap[child + 1].item, &heap[child].item);
        }
        if (!sr_sort_is_before(&heap[child].item, &moved.item)) {
            break;
        }
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = moved;
}

int sr_sort_merge_next(struct sr_sort_merge *merge, const uint8_t **ret_packed, struct sr_err *err)
{
    struct cursor *root = merge->heap;
    if (!merge->has_started) {
        merge->has_started = true;
        for (size_t parents = merge->count / 2; parents > 0; parents--) {
            sift_down(merge, parents - 1);
        }
    } else if (merge->count > 0) {
        SR_TRY(advance(root, err));
        if (root->item.packed == NULL) {
            sr_run_free(root->rest.run);
            *root = merge->heap[--merge->count];
        }
        sift_down(merge, 0);
    }
    *ret_packed = merge->count > 0 ? root->item.packed : NULL;
    return SR_OK;
}
