/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the hidden subject of a key as a view sees it.
 */
#include "storage/mvcc/erasure/hidden.h"

#include "storage/mvcc/store_internal.h"

static const struct sr_hidden_set *hidden_of(const struct sr_view *view)
{
    return sr_hidden_of(view == view->store->writer ? view->store->system_records[SR_SYSTEM_ERASURE]
                                                    : view->erasure);
}

const struct sr_hidden_subject *sr_view_find_hidden(const struct sr_view *view, struct sr_bytes key)
{
    const struct sr_hidden_subject *now = sr_hidden_set_find(hidden_of(view), key);
    if (view->guard != NULL && view->guard->first_page != 0 && now != NULL) {
        view->guard->is_disturbed |= now->revision > view->guard->first_page;
    }
    if (view->guard == NULL || view->guard->erasure == view->erasure) {
        return now;
    }
    const struct sr_hidden_subject *before =
        sr_hidden_set_find(sr_hidden_of(view->guard->erasure), key);
    view->guard->is_disturbed |= before == NULL && now != NULL;
    return before != NULL ? before : now;
}

void sr_view_show_hidden(struct sr_view *view)
{
    view->shows_hidden = true;
}

const struct sr_hidden_subject *sr_view_hides(const struct sr_view *view, struct sr_bytes key)
{
    return view->shows_hidden ? NULL : sr_view_find_hidden(view, key);
}

const struct sr_hidden_subject *sr_view_next_hidden(const struct sr_view *view, struct sr_bytes key)
{
    const struct sr_hidden_subject *now = sr_hidden_set_seek(hidden_of(view), key);
    const struct sr_hidden_subject *before =
        view->guard == NULL ? NULL : sr_hidden_set_seek(sr_hidden_of(view->guard->erasure), key);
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
