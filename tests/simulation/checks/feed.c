/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares a member's change feed with the history that the model derives from the log. The feed
 * starts as early as the member must serve it, which for a retained register is before its compact
 * revision. It is read in small pages, so that each position is used.
 */
#include <string.h>

#include "proto/message.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/history/changes.h"
#include "tests/simulation/world.h"

#define PAGE_CHANGES 7

#define TYPE(name)   STRONGROOM__V1__CHANGE__TYPE__##name

static uint64_t add_change(uint64_t hash, int type, int64_t revision, struct sr_bytes key)
{
    int64_t numbers[] = {type, revision};
    return check_hash(check_hash(hash, numbers, sizeof(numbers)), key.data, key.size);
}

/* Whether the model has a deletion at @revision. A repeated erasure has none. */
static bool has_deletion(const struct model *model, int64_t revision)
{
    for (size_t i = model->event_count; i-- > 0 && model->events[i].revision >= revision;) {
        if (model->events[i].revision == revision) {
            return model->events[i].created == 0;
        }
    }
    return false;
}

/* Returns a hash of the changes, or 1 if the feed is rejected. */
static uint64_t read_feed(const struct model *model, struct sr_view *view,
                          Strongroom__V1__ChangesRequest request)
{
    Strongroom__V1__ChangesResponse *page = NULL;
    uint64_t hash = 0;
    do {
        SR_AUTO(sr_buf_close) struct sr_buf body = {0};
        struct sr_err err = {0};
        int status = sr_changes_page(&request, view, &body, &err);
        strongroom__v1__changes_response__free_unpacked(page, NULL);
        if (status != SR_OK) {
            return 1;
        }
        page = strongroom__v1__changes_response__unpack(NULL, body.size, body.data);
        for (size_t i = 0; i < page->n_changes; i++) {
            const Strongroom__V1__Change *change = page->changes[i];
            bool erases = change->type == TYPE(ERASE);
            if (!erases || has_deletion(model, change->revision)) {
                hash = add_change(hash, (int)change->type, change->revision,
                                  sr_bytes_from(erases ? change->subject : change->key));
            }
        }
        request.position = page->position;
    } while (page->more);
    strongroom__v1__changes_response__free_unpacked(page, NULL);
    return hash;
}

/* Each subject has one record, which only its erasure deletes. */
static bool is_erased_by(const struct model *model, size_t put, int64_t revision)
{
    for (size_t i = put + 1; i < model->event_count && model->events[i].revision <= revision; i++) {
        if (model->events[i].created == 0 &&
            strcmp(model->events[i].key, model->events[put].key) == 0) {
            return true;
        }
    }
    return false;
}

static uint64_t expected_feed(const struct model *model,
                              const Strongroom__V1__ChangesRequest *request, int64_t revision)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < model->event_count && model->events[i].revision <= revision; i++) {
        const struct model_event *event = &model->events[i];
        bool is_subject = strncmp(event->key, ERASURES_PREFIX, strlen(ERASURES_PREFIX)) == 0;
        int type = event->created != 0 ? TYPE(PUT) : is_subject ? TYPE(ERASE) : TYPE(DELETE);
        if (event->revision > request->after_revision &&
            model_is_within(event->key, sr_bytes_from(request->key),
                            sr_bytes_from(request->range_end)) &&
            !(is_subject && type == TYPE(PUT) && is_erased_by(model, i, revision))) {
            hash = add_change(hash, type, event->revision, sr_bytes_of(event->key));
        }
    }
    return hash;
}

static void compare(struct member *member, struct sr_view *view, const char *key, const char *end,
                    int64_t after)
{
    const struct model *model = &member->world->model;
    int64_t restored = sr_timeline_restored_at(&view->state.timeline);
    Strongroom__V1__ChangesRequest request = STRONGROOM__V1__CHANGES_REQUEST__INIT;
    request.key = sr_binary_from(sr_bytes_of(key));
    request.range_end = sr_binary_from(sr_bytes_of(end));
    after = after > restored ? after : restored;
    request.after_revision = after > 1 ? after : 1;
    request.limit = PAGE_CHANGES;
    if (read_feed(model, view, request) != expected_feed(model, &request, sr_view_revision(view))) {
        world_violate(member->world,
                      "at revision %lld, the feed of %s on member %zu differs from the log's",
                      (long long)sr_view_revision(view), key, member->at + 1);
    }
}

void model_check_feed(struct member *member, struct sr_view *view, const char *retained_key)
{
    compare(member, view, retained_key, "", member->world->model.policy_compacted);
    compare(member, view, ERASURES_PREFIX, ERASURES_PREFIX "~", sr_view_compact_revision(view));
}
