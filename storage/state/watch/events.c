/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the stored puts and deletes of a view (storage/mvcc/events.h), and packs them for watchers,
 * on the thread of the view.
 *
 * A watcher can start in the past, but must not get a value that a read would not return. This
 * concerns subjects, the persons whose values are encrypted with a key of their own. A request for
 * erasure first hides a subject for a grace period, and then destroys its key. The old versions
 * stay stored in both cases, so they are filtered here.
 *
 * Hiding a subject, or restoring it, writes only a marker. etcd's watchers know only puts and
 * deletes, so the iterator *expands* the marker: it scans the subject at that revision, and returns
 * a delete or a put for each record.
 */
#include "storage/state/watch/events.h"

#include "base/alloc.h"
#include "proto/access_change.h"
#include "proto/kv.pb-c.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/range/response.h"

/* The marker that is being expanded. */
struct expansion {
    struct sr_scan *scan; /* NULL: there is none */
    bool hides;
    struct sr_version marker;
    struct sr_buf subject;
    struct sr_buf end;
    struct sr_interval
        keys;            /* borrows from the two buffers above, from `start`, and from the limit */
    struct sr_buf start; /* where an earlier iterator has stopped; empty: at the subject */
    struct sr_buf next_key;
    struct sr_buf value; /* of the current record, as stored */
};

struct sr_event_iter {
    struct sr_events events;
    const struct sr_event_filter *filter; /* the caller's; NULL: all keys */
    struct sr_event_filter with_markers;  /* that of `events` */
    const struct sr_interval *limit;      /* NULL: none */
    struct expansion expansion;
    struct sr_buf decrypted; /* the current event's value, if it was encrypted */
    size_t previous_bytes;   /* packed since the last event was read, and not charged yet */
};

/* Callers check this for each new view, because a watcher would silently miss the events that a
 * compaction has removed. */
bool sr_event_iter_is_available(const struct sr_view *view, int64_t revision)
{
    return sr_events_are_available(view, revision);
}

static bool is_expanded(struct sr_bytes key)
{
    enum sr_marker_kind kind = sr_marker_kind_of(key);
    return kind == SR_MARKER_HIDE || kind == SR_MARKER_RESTORE;
}

static bool wants_key(const void *arg, struct sr_bytes key)
{
    const struct sr_event_iter *iter = arg;
    /* Other internal keys, such as the chunks of blobs, are stored as versions but are not records.
     */
    if (sr_key_is_internal(key)) {
        return is_expanded(key);
    }
    return iter->filter == NULL || iter->filter->wants(iter->filter->arg, key);
}

static void end_expansion(struct expansion *expansion)
{
    sr_scan_close(expansion->scan);
    sr_buf_wipe(&expansion->subject);
    sr_buf_wipe(&expansion->end);
    sr_buf_wipe(&expansion->start);
    sr_buf_wipe(&expansion->next_key);
    sr_buf_wipe(&expansion->value);
    *expansion = (struct expansion){0};
}

struct sr_event_iter *sr_event_iter_open(struct sr_view *view, struct sr_event_position position,
                                         const struct sr_event_filter *filter)
{
    struct sr_event_iter *iter = sr_zalloc(sizeof(*iter));
    iter->filter = filter;
    iter->with_markers = (struct sr_event_filter){wants_key, iter};
    sr_events_open(&iter->events, view, position.revision, position.sub, &iter->with_markers);
    return iter;
}

void sr_event_iter_limit(struct sr_event_iter *iter, const struct sr_interval *keys)
{
    iter->limit = keys;
}

void sr_event_iter_resume(struct sr_event_iter *iter, struct sr_bytes next_key)
{
    if (next_key.size > 0 && iter->events.sub > 0) {
        iter->events.sub--; /* to read the marker again */
        sr_buf_append(&iter->expansion.start, next_key.data, next_key.size);
    }
}

struct sr_bytes sr_event_iter_next_key(const struct sr_event_iter *iter)
{
    return sr_buf_bytes(&iter->expansion.next_key);
}

void sr_event_iter_close(struct sr_event_iter *iter)
{
    if (iter != NULL) {
        end_expansion(&iter->expansion);
        sr_events_close(&iter->events);
        sr_buf_wipe(&iter->decrypted);
        sr_free(iter);
    }
}

/* Decrypts the value of the current event, in a copy, because the original may be shared with other
 * readers. Returns false if the subject was erased or the ciphertext is invalid. The event is then
 * skipped, since an error would keep every watcher from passing this revision. Only a faulty member
 * writes an invalid ciphertext, and all members store the same bytes, so another node could not
 * supply the value either. */
static bool decrypt_value(struct sr_event_iter *iter)
{
    struct sr_events *events = &iter->events;
    sr_buf_clear(&iter->decrypted);
    sr_buf_append(&iter->decrypted, events->value.data, events->value.size);
    int status = sr_view_decrypt(events->view, events->key, &iter->decrypted, NULL);
    events->value = sr_buf_bytes(&iter->decrypted);
    /* Packing takes the length from the version, whose size still includes the overhead of the
     * encryption. */
    events->version.value_size = (uint32_t)iter->decrypted.size;
    return status == SR_OK;
}

/* Starts to expand the current event, which is a marker, unless none of its records is needed. */
static int begin_expansion(struct sr_event_iter *iter, struct sr_work *work, struct sr_err *err)
{
    struct expansion *expansion = &iter->expansion;
    struct sr_events *events = &iter->events;
    expansion->hides = sr_marker_kind_of(events->key) == SR_MARKER_HIDE;
    expansion->marker = events->version;
    sr_marker_name(events->key, events->value, &expansion->subject);
    struct sr_bytes subject = sr_buf_bytes(&expansion->subject);
    sr_append_prefix_end(subject, &expansion->end);
    expansion->keys =
        (struct sr_interval){expansion->start.size > 0 ? sr_buf_bytes(&expansion->start) : subject,
                             sr_buf_bytes(&expansion->end)};
    int64_t revision = events->version.mod_revision;
    int64_t erased = revision;
    SR_TRY(sr_view_marker_bound(events->view, SR_MARKER_ERASE, subject, INT64_MAX, &erased, err));
    sr_work_spend(work, 2 * sr_key_weight(subject));
    /* A later erasure has deletes of its own, and has destroyed the values. */
    if (erased > revision ||
        (iter->limit != NULL && !sr_interval_narrow(&expansion->keys, iter->limit))) {
        end_expansion(expansion);
        return SR_OK;
    }
    sr_buf_append(&expansion->next_key, expansion->keys.begin.data, expansion->keys.begin.size);
    SR_TRY(sr_scan_open(events->view, &expansion->keys, revision, NULL, &expansion->scan, err));
    sr_scan_include_hidden(expansion->scan);
    return SR_OK;
}

/* Whether watchers may get the put or the delete in iter->events. SR_NOT_FOUND: they may not. */
static int check_visible(struct sr_event_iter *iter, struct sr_err *err)
{
    struct sr_events *events = &iter->events;
    /* A delete has no value, and a watcher that missed it would keep its copy of the record. So
     * deletes are sent even for a hidden subject. */
    if (events->version.tombstone) {
        return SR_OK;
    }
    if (sr_view_hides(events->view, events->key) != NULL) {
        return SR_NOT_FOUND;
    }
    SR_TRY(sr_view_check_purged(events->view, INT64_MAX, events->key, &events->version, err));
    return !events->version.encrypted || decrypt_value(iter) ? SR_OK : SR_NOT_FOUND;
}

/* Turns the next record of the expansion into the current event. SR_NOT_FOUND: it is omitted, or
 * the expansion is complete. SR_AGAIN: @work is exhausted. */
static int expand(struct sr_event_iter *iter, struct sr_work *work, struct sr_err *err)
{
    struct expansion *expansion = &iter->expansion;
    struct sr_events *events = &iter->events;
    int status = sr_scan_step(expansion->scan, work, &events->key, &events->version, err);
    struct sr_bytes last = sr_scan_position(expansion->scan);
    if (status == SR_NOT_FOUND) {
        end_expansion(expansion);
    } else if (last.size > 0) {
        sr_buf_clear(&expansion->next_key);
        sr_buf_append(&expansion->next_key, last.data, last.size);
        sr_buf_append_u8(&expansion->next_key, 0);
    }
    SR_TRY(status);
    if (!wants_key(iter, events->key)) {
        return SR_NOT_FOUND;
    }
    sr_buf_clear(&expansion->value);
    if (expansion->hides) {
        events->version = (struct sr_version){.tombstone = true};
    } else {
        /* A marker in a memtable can be read although it is compacted. A version that this has
         * removed was replaced by a later event, which the watcher will get. */
        if (expansion->marker.mod_revision < sr_view_compact_revision(events->view)) {
            SR_TRY(sr_view_check_retained(events->view, events->key, &events->version, err));
        }
        SR_TRY(sr_view_value(events->view, events->key, &events->version, &expansion->value, err));
        sr_work_spend_value(work, &events->version);
    }
    events->value = sr_buf_bytes(&expansion->value);
    /* A client resumes its watch after the mod_revision of its last event. With the record's own,
     * it would go back in time. */
    events->version.mod_revision = expansion->marker.mod_revision;
    events->version.time_ms = expansion->marker.time_ms;
    return check_visible(iter, err);
}

/* Omitted events cost work too, so a long run of them ends with SR_AGAIN. */
static int find_event(struct sr_event_iter *iter, struct sr_work *work, struct sr_err *err)
{
    int status = SR_NOT_FOUND;
    while (status == SR_NOT_FOUND) {
        if (iter->expansion.scan != NULL) {
            status = expand(iter, work, err);
            continue;
        }
        SR_TRY(sr_events_next(&iter->events, work, err));
        if (is_expanded(iter->events.key)) {
            SR_TRY(begin_expansion(iter, work, err));
        } else {
            status = check_visible(iter, err);
        }
    }
    return status;
}

int sr_event_iter_next(struct sr_event_iter *iter, size_t *work, struct sr_watch_event *ret,
                       struct sr_err *err)
{
    struct sr_work left = {.left = *work};
    /* Packing has no budget of its own, so previous values are charged here, one unit for each KiB.
     * Otherwise, small events with large predecessors could block the thread. */
    sr_work_spend(&left, iter->previous_bytes / 1024);
    iter->previous_bytes = 0;
    int status = find_event(iter, &left, err);
    *work = left.left;
    *ret = (struct sr_watch_event){.revision = iter->events.version.mod_revision,
                                   .time_ms = iter->events.version.time_ms,
                                   .key = iter->events.key,
                                   .is_delete = iter->events.version.tombstone,
                                   .is_of_marker = iter->expansion.scan != NULL};
    return status;
}

/* The position also passes omitted events, so a batch makes progress even if it returns none. */
struct sr_event_position sr_event_position(const struct sr_event_iter *iter)
{
    return (struct sr_event_position){iter->events.revision, iter->events.sub};
}

/* Appends the version that the event has replaced. If that is hidden, purged, or erased
 * (SR_NOT_FOUND), or cannot be decoded (SR_KEY), the event is sent without it, because the watcher
 * must still learn of the change. */
static int pack_previous(struct sr_events *events, struct sr_buf *buf, struct sr_err *err)
{
    const struct sr_version *version = &events->version;
    int64_t before = version->mod_revision - 1;
    struct sr_version previous;
    /* A new key has no predecessor. A compacted one is omitted even if this node still stores it,
     * so that the result does not depend on how far the node has removed versions. */
    if (version->create_revision == version->mod_revision ||
        before < sr_view_compact_revision(events->view)) {
        return SR_OK;
    }
    int status = sr_view_get(events->view, events->key, before, &previous, err);
    if (status != SR_OK) {
        return status == SR_NOT_FOUND || status == SR_KEY ? SR_OK : status;
    }
    status = sr_response_key_value(buf, SR_TAG_EVENT_PREV_KV, events->view, events->key, &previous,
                                   true, err);
    return status == SR_NOT_FOUND || status == SR_KEY ? SR_OK : status;
}

int sr_event_iter_pack(struct sr_event_iter *iter, struct sr_buf *buf, bool with_previous,
                       struct sr_err *err)
{
    struct sr_events *events = &iter->events;
    size_t before = buf->size;
    size_t event = sr_response_begin(buf, SR_TAG_WATCH_EVENTS);
    sr_response_number(buf, SR_TAG_EVENT_TYPE,
                       events->version.tombstone ? MVCCPB__EVENT__EVENT_TYPE__DELETE
                                                 : MVCCPB__EVENT__EVENT_TYPE__PUT);
    /* Only now is the value decompressed, because most events have no watcher. */
    if (sr_response_known_value(buf, SR_TAG_EVENT_KV, events->view, events->key, &events->version,
                                events->value, NULL) != SR_OK) {
        buf->size = before; /* an invalid frame is skipped, like an invalid ciphertext */
        return SR_OK;
    }
    size_t plain_end = buf->size;
    /* To a watcher, a restored record is new, and a hidden one must not be sent again. */
    int status =
        with_previous && iter->expansion.scan == NULL ? pack_previous(events, buf, err) : SR_OK;
    if (status != SR_OK) {
        /* The buffer may hold earlier events, and must not end with half of one. */
        buf->size = before;
        return status;
    }
    /* The event's own value was charged when it was read. */
    iter->previous_bytes += buf->size - plain_end;
    sr_response_end(buf, event);
    return SR_OK;
}
