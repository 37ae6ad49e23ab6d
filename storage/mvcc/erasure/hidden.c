/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the hidden subject of a key by binary search.
 */
#include "storage/mvcc/erasure/hidden.h"

#include "storage/mvcc/store_internal.h"

/* Compares @key with the range of keys that begin with @prefix. */
static int compare(struct sr_bytes key, struct sr_bytes prefix)
{
    key.size = key.size < prefix.size ? key.size : prefix.size;
    return sr_bytes_compare(key, prefix);
}

static const struct sr_hidden_subject *find_next(const struct sr_system_record *erasure,
                                                 struct sr_bytes key)
{
    const struct sr_hidden *hidden = erasure == NULL ? NULL : erasure->hidden;
    size_t count = hidden == NULL ? 0 : hidden->count;
    size_t low = 0;
    for (size_t high = count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (compare(key, hidden->list[middle].prefix) > 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < count ? &hidden->list[low] : NULL;
}

const struct sr_hidden_subject *sr_hidden_find(const struct sr_system_record *erasure,
                                               struct sr_bytes key)
{
    const struct sr_hidden_subject *next = find_next(erasure, key);
    return next != NULL && compare(key, next->prefix) == 0 ? next : NULL;
}

static const struct sr_system_record *erasure_of(const struct sr_view *view)
{
    return view == view->store->writer ? view->store->system_records[SR_SYSTEM_ERASURE]
                                       : view->erasure;
}

const struct sr_hidden_subject *sr_view_hides(const struct sr_view *view, struct sr_bytes key)
{
    return view->shows_hidden ? NULL : sr_hidden_find(erasure_of(view), key);
}

const struct sr_hidden_subject *sr_view_next_hidden(const struct sr_view *view, struct sr_bytes key)
{
    return find_next(erasure_of(view), key);
}

uint32_t sr_view_hidden_epoch(const struct sr_view *view)
{
    const struct sr_system_record *erasure = erasure_of(view);
    return erasure == NULL || erasure->hidden == NULL ? 0 : erasure->hidden->epoch;
}
