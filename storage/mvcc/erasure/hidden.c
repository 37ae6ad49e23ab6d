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

const struct sr_hidden_subject *sr_view_find_hidden(const struct sr_view *view, struct sr_bytes key)
{
    const struct sr_hidden_subject *now = sr_hidden_find(erasure_of(view), key);
    if (view->guard != NULL && view->guard->first_page != 0 && now != NULL) {
        view->guard->is_disturbed |= now->revision > view->guard->first_page;
    }
    if (view->guard == NULL || view->guard->erasure == view->erasure) {
        return now;
    }
    const struct sr_hidden_subject *before = sr_hidden_find(view->guard->erasure, key);
    view->guard->is_disturbed |= before == NULL && now != NULL;
    return before != NULL ? before : now;
}

const struct sr_hidden_subject *sr_view_hides(const struct sr_view *view, struct sr_bytes key)
{
    return view->shows_hidden ? NULL : sr_view_find_hidden(view, key);
}

const struct sr_hidden_subject *sr_view_next_hidden(const struct sr_view *view, struct sr_bytes key)
{
    const struct sr_hidden_subject *now = find_next(erasure_of(view), key);
    const struct sr_hidden_subject *before =
        view->guard == NULL ? NULL : find_next(view->guard->erasure, key);
    return before != NULL && (now == NULL || sr_bytes_compare(before->prefix, now->prefix) < 0)
               ? before
               : now;
}

void sr_view_guard(struct sr_view *view, struct sr_read_guard *guard)
{
    view->guard = guard;
    if (guard != NULL && !guard->is_started) {
        guard->erasure = view->erasure == NULL ? NULL : sr_system_record_ref(view->erasure);
        guard->key_epoch = view->state.subjects.epoch;
        guard->is_started = true;
    }
}

void sr_read_guard_reset(struct sr_read_guard *guard)
{
    sr_system_record_unref(guard->erasure);
    *guard = (struct sr_read_guard){0};
}
