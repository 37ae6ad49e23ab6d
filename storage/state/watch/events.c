/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the stored puts and deletes of a view (storage/mvcc/events.h), and packs them for watchers,
 * on the thread of the view.
 *
 * A watcher can start in the past, but must not get a value that a read would not return. This
 * concerns subjects, the persons whose values are encrypted with a key of their own. A request for
 * erasure first hides a subject for a grace period, and then destroys its key. The old versions
 * stay stored in both cases, so they are filtered here.
 */
#include "storage/state/watch/events.h"

#include "base/alloc.h"
#include "proto/kv.pb-c.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/state/range/response.h"

struct sr_event_iter {
    struct sr_events events;
    struct sr_buf decrypted; /* the current event's value, if it was encrypted */
    size_t previous_bytes;   /* packed since the last event was read, and not charged yet */
};

/* Callers check this for each new view, because a watcher would silently miss the events that a
 * compaction has removed. */
bool sr_event_iter_is_available(const struct sr_view *view, int64_t revision)
{
    return sr_events_are_available(view, revision);
}

struct sr_event_iter *sr_event_iter_open(struct sr_view *view, struct sr_event_position position,
                                         const struct sr_event_filter *filter)
{
    struct sr_event_iter *iter = sr_alloc(sizeof(*iter));
    iter->decrypted = (struct sr_buf){0};
    iter->previous_bytes = 0;
    sr_events_open(&iter->events, view, position.revision, position.sub, filter);
    return iter;
}

void sr_event_iter_close(struct sr_event_iter *iter)
{
    if (iter != NULL) {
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

/* Prepares the current event for watchers. Returns false if it must be omitted. */
static bool prepare_event(struct sr_event_iter *iter)
{
    struct sr_events *events = &iter->events;
    /* Internal keys, such as the chunks of blobs, are stored as versions but are not records. */
    if (sr_key_is_internal(events->key)) {
        return false;
    }
    const struct sr_hidden_subject *hidden = sr_view_hides(events->view, events->key);
    /* A delete has no value, and a watcher that missed it would keep its copy of the record. So
     * deletes are sent even for a hidden subject. */
    if (hidden == NULL || events->version.tombstone) {
        return !events->version.encrypted || decrypt_value(iter);
    }
    /* Hiding a subject puts each of its records again, at hidden->revision. Watchers get those puts
     * as deletes, so that they drop their copies. The subject's other puts are omitted. */
    events->version = (struct sr_version){.mod_revision = events->version.mod_revision,
                                          .sub = events->version.sub,
                                          .time_ms = events->version.time_ms,
                                          .tombstone = true};
    events->value = (struct sr_bytes){0};
    return events->version.mod_revision == hidden->revision;
}

int sr_event_iter_next(struct sr_event_iter *iter, size_t *work, struct sr_watch_event *ret,
                       struct sr_err *err)
{
    struct sr_work left = {.left = *work};
    /* Packing has no budget of its own, so previous values are charged here, one unit for each KiB.
     * Otherwise, small events with large predecessors could block the thread. */
    sr_work_spend(&left, iter->previous_bytes / 1024);
    iter->previous_bytes = 0;
    int status = sr_events_next(&iter->events, &left, err);
    /* Omitted events cost work too, so a long run of them ends with SR_AGAIN. */
    while (status == SR_OK && !prepare_event(iter)) {
        status = sr_events_next(&iter->events, &left, err);
    }
    *work = left.left;
    *ret = (struct sr_watch_event){.revision = iter->events.version.mod_revision,
                                   .time_ms = iter->events.version.time_ms,
                                   .key = iter->events.key,
                                   .is_delete = iter->events.version.tombstone};
    return status;
}

/* The position also passes omitted events, so a batch makes progress even if it returns none. */
struct sr_event_position sr_event_position(const struct sr_event_iter *iter)
{
    return (struct sr_event_position){iter->events.revision, iter->events.sub};
}

/* Appends the version that the event has replaced. If that is hidden or erased (SR_NOT_FOUND), or
 * cannot be decoded (SR_KEY), the event is sent without it, because the watcher must still learn of
 * the change. */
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
    int status = with_previous ? pack_previous(events, buf, err) : SR_OK;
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
