/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the hidden subject of a key as a view sees it.
 *
 * A subject is a person whose records share a key prefix. While its erasure is pending, its
 * records stay stored, but are hidden at every revision. The erasure can thus still be canceled. A
 * view is a read snapshot of the store, and refers to the version of the erasure state that lists
 * the hidden subjects of its time.
 *
 * A long read uses several views, so hiding a subject in between could make it return half of
 * the records. Its guard remembers which subjects were hidden at its start. The guard becomes
 * disturbed when the read meets a subject that was hidden later, and the caller then restarts or
 * fails. Reads that do not meet the subject continue, so erasures cannot starve them.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 2.
 */
#include "storage/mvcc/erasure/hidden.h"

#include "storage/mvcc/store_internal.h"

/* The writer's view is that of apply. It must see the last command's changes, whether or not they
 * are published. Members publish to their readers at different times, and would otherwise apply a
 * command differently. */
static const struct sr_hidden_set *hidden_of(const struct sr_view *view)
{
    return sr_hidden_of(view == view->store->writer ? view->store->system_records[SR_SYSTEM_ERASURE]
                                                    : view->erasure);
}

const struct sr_hidden_subject *sr_view_find_hidden(const struct sr_view *view, struct sr_bytes key)
{
    const struct sr_hidden_subject *now = sr_hidden_set_find(hidden_of(view), key);
    /* A paged listing gets a new guard for each request, and knows only the revision of its first
     * page. Earlier pages may have records of a subject that was hidden after that revision. The
     * comparison of sets below would miss that subject, because the new guard already has it. */
    if (view->guard != NULL && view->guard->first_page != 0 && now != NULL) {
        view->guard->is_disturbed |= now->revision > view->guard->first_page;
    }
    /* Versions of the erasure state are immutable, so equal pointers mean equal sets. */
    if (view->guard == NULL || view->guard->erasure == view->erasure) {
        return now;
    }
    const struct sr_hidden_subject *before =
        sr_hidden_set_find(sr_hidden_of(view->guard->erasure), key);
    view->guard->is_disturbed |= before == NULL && now != NULL;
    /* A subject stays hidden to this read even if its erasure was canceled, because some of its
     * records may already have been skipped. */
    return before != NULL ? before : now;
}

void sr_view_show_hidden(struct sr_view *view)
{
    view->shows_hidden = true;
}

/* Ordinary reads use this. Work that must reach hidden records, such as a purge or a count of
 * stored keys, sets shows_hidden, and can still identify them with sr_view_find_hidden. */
const struct sr_hidden_subject *sr_view_hides(const struct sr_view *view, struct sr_bytes key)
{
    return view->shows_hidden ? NULL : sr_view_find_hidden(view, key);
}

/* This must consider both sets, as sr_view_find_hidden does, and returns the earlier subject. A
 * count uses it to learn how far it can rely on cached numbers, which include hidden records. It
 * omits no record, and so does not disturb the guard. */
const struct sr_hidden_subject *sr_view_next_hidden(const struct sr_view *view, struct sr_bytes key)
{
    const struct sr_hidden_subject *now = sr_hidden_set_seek(hidden_of(view), key);
    const struct sr_hidden_subject *before =
        view->guard == NULL ? NULL : sr_hidden_set_seek(sr_hidden_of(view->guard->erasure), key);
    return before != NULL && (now == NULL || sr_bytes_compare(before->prefix, now->prefix) < 0)
               ? before
               : now;
}

/* Only the first view starts the guard. If each view replaced its state, no erasure would appear to
 * be later. The caller passes NULL before the view serves another read, which must not disturb this
 * guard. */
void sr_view_guard(struct sr_view *view, struct sr_read_guard *guard)
{
    view->guard = guard;
    if (guard != NULL && !guard->is_started) {
        /* The guard outlives this view, and so needs its own reference. The epoch lets
         * subject_value.c detect an encryption key that is destroyed during the read. */
        guard->erasure = view->erasure == NULL ? NULL : sr_system_record_ref(view->erasure);
        guard->key_epoch = view->state.subjects.epoch;
        guard->purge_revision = view->state.purge_revision;
        guard->is_started = true;
    }
}

bool sr_view_disturb_if_purged(struct sr_view *view, int64_t revision)
{
    if (view->guard == NULL || view->guard->purge_revision == view->state.purge_revision ||
        atomic_load(&view->store->purge_bound) <= revision) {
        return false;
    }
    view->guard->is_disturbed = true;
    return true;
}

void sr_read_guard_reset(struct sr_read_guard *guard)
{
    sr_system_record_unref(guard->erasure);
    *guard = (struct sr_read_guard){0};
}
