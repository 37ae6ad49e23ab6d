/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the hidden subject of a key by binary search.
 */
#include "storage/mvcc/erasure/hidden.h"

#include "storage/mvcc/store_internal.h"

const struct sr_hidden_subject *sr_hidden_find(const struct sr_system_record *erasure,
                                               struct sr_bytes key)
{
    const struct sr_hidden *hidden = erasure == NULL ? NULL : erasure->hidden;
    for (size_t low = 0, high = hidden == NULL ? 0 : hidden->count; low < high;) {
        size_t middle = low + (high - low) / 2;
        struct sr_bytes prefix = hidden->list[middle].prefix;
        struct sr_bytes start = {key.data, key.size < prefix.size ? key.size : prefix.size};
        int order = sr_bytes_compare(start, prefix);
        if (order == 0) {
            return &hidden->list[middle];
        }
        low = order > 0 ? middle + 1 : low;
        high = order > 0 ? high : middle;
    }
    return NULL;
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

uint32_t sr_view_hidden_epoch(const struct sr_view *view)
{
    const struct sr_system_record *erasure = erasure_of(view);
    return erasure == NULL || erasure->hidden == NULL ? 0 : erasure->hidden->epoch;
}
