/* SPDX-License-Identifier: Apache-2.0
 *
 * Takes the events of a view (storage/mvcc/events.h) and packs them for watchers, with the previous
 * version of the key if that is wanted.
 */
#include "storage/state/watch/events.h"

#include "base/alloc.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/state/kv/response.h"

enum { RESPONSE_EVENTS = 11 };
enum { EVENT_TYPE = 1, EVENT_KV = 2, EVENT_PREV_KV = 3 };
enum { TYPE_DELETE = 1 };

struct sr_event_iter {
    struct sr_events events;
    struct sr_buf decrypted; /* the current event's value, if it was encrypted */
    size_t previous_bytes;   /* packed since the last event was read, and not charged yet */
};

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

/* Decrypts the value of the current event. Returns false if its key is gone; the event is
 * skipped. */
static bool decrypt_value(struct sr_event_iter *iter)
{
    struct sr_events *events = &iter->events;
    sr_buf_clear(&iter->decrypted);
    sr_buf_append(&iter->decrypted, events->value.data, events->value.size);
    int status = sr_view_decrypt(events->view, events->key, &iter->decrypted, NULL);
    events->value = sr_buf_bytes(&iter->decrypted);
    events->version.value_size = (uint32_t)iter->decrypted.size;
    return status == SR_OK;
}

/* Prepare the current event for watchers. False: it is left out. */
static bool prepare_event(struct sr_event_iter *iter)
{
    struct sr_events *events = &iter->events;
    if (sr_key_is_internal(events->key)) {
        return false;
    }
    const struct sr_hidden_subject *hidden = sr_view_hides(events->view, events->key);
    if (hidden == NULL || events->version.tombstone) {
        return !events->version.encrypted || decrypt_value(iter);
    }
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
    sr_work_spend(&left, iter->previous_bytes / 1024);
    iter->previous_bytes = 0;
    int status = sr_events_next(&iter->events, &left, err);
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

struct sr_event_position sr_event_position(const struct sr_event_iter *iter)
{
    return (struct sr_event_position){iter->events.revision, iter->events.sub};
}

/* Append the version of the current key before the event, if it may still be read. */
static int pack_previous(struct sr_events *events, struct sr_buf *buf, struct sr_err *err)
{
    const struct sr_version *version = &events->version;
    int64_t before = version->mod_revision - 1;
    struct sr_version previous;
    if (version->create_revision == version->mod_revision ||
        before < sr_view_compact_revision(events->view)) {
        return SR_OK;
    }
    int status = sr_view_get(events->view, events->key, before, &previous, err);
    if (status != SR_OK) {
        return status == SR_NOT_FOUND || status == SR_KEY ? SR_OK : status;
    }
    status = sr_response_key_value(buf, SR_RESPONSE_BYTES(EVENT_PREV_KV), events->view, events->key,
                                   &previous, true, err);
    return status == SR_NOT_FOUND || status == SR_KEY ? SR_OK : status;
}

int sr_event_iter_pack(struct sr_event_iter *iter, struct sr_buf *buf, bool with_previous,
                       struct sr_err *err)
{
    struct sr_events *events = &iter->events;
    size_t before = buf->size;
    size_t event = sr_response_begin(buf, SR_RESPONSE_BYTES(RESPONSE_EVENTS));
    sr_response_number(buf, SR_RESPONSE_NUMBER(EVENT_TYPE),
                       events->version.tombstone ? TYPE_DELETE : 0);
    /* Only now is the value decompressed, because most events have no watcher. */
    if (sr_response_known_value(buf, SR_RESPONSE_BYTES(EVENT_KV), events->view, events->key,
                                &events->version, events->value, NULL) != SR_OK) {
        buf->size = before; /* an invalid frame is skipped, like an invalid ciphertext */
        return SR_OK;
    }
    size_t plain_end = buf->size;
    int status = with_previous ? pack_previous(events, buf, err) : SR_OK;
    if (status != SR_OK) {
        buf->size = before;
        return status;
    }
    iter->previous_bytes += buf->size - plain_end;
    sr_response_end(buf, event);
    return SR_OK;
}
