/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares a member's change feed with the history that the model derives from the log. Two feeds
 * of the same keys are read, in small pages, so that many positions are used:
 *
 * - One resumes as early as the member must serve it, which for retained keys is before its compact
 *   revision. It must have each version and each erasure in order, but no version that is erased.
 * - One starts without a position, and must list the current records.
 *
 * The workload neither hides nor purges, so any such change is a violation.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/message.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/history/changes.h"
#include "tests/simulation/world.h"

#define PAGE_CHANGES 3

#define TYPE(name)   STRONGROOM__V1__CHANGE__TYPE__##name

/* @name is the key or the subject. @value is the hash of the value of a put, and otherwise 0. */
static uint64_t hash_change(int type, int64_t revision, struct sr_bytes name, uint64_t value)
{
    uint64_t numbers[] = {(uint64_t)type, (uint64_t)revision, value};
    return check_hash(check_hash(0, numbers, sizeof(numbers)), name.data, name.size);
}

/* Adds the hash of a change to that of its feed. The order counts, except in a listing, which the
 * model has by revision and the member by key. */
static uint64_t add_change(const Strongroom__V1__ChangesRequest *request, uint64_t feed,
                           uint64_t change)
{
    return request->after_revision == 0 ? feed + change : check_hash(feed, &change, sizeof(change));
}

/* ---- The member's feed ---- */

static uint64_t hash_returned(const Strongroom__V1__Change *change)
{
    uint64_t value = 0;
    if (change->type == TYPE(PUT)) {
        value = check_hash(0, change->version->kv->value.data, change->version->kv->value.len);
    }
    return hash_change((int)change->type, change->revision,
                       sr_bytes_from(change->type == TYPE(ERASE) ? change->subject : change->key),
                       value);
}

/* Sets *@ret to the hash of all pages. */
static int read_feed(struct sr_view *view, Strongroom__V1__ChangesRequest request, uint64_t *ret,
                     struct sr_err *err)
{
    Strongroom__V1__ChangesResponse *page = NULL;
    *ret = 0;
    do {
        SR_AUTO(sr_buf_close) struct sr_buf body = {0};
        int status = sr_changes_page(&request, view, &body, err);
        strongroom__v1__changes_response__free_unpacked(page, NULL);
        SR_TRY(status);
        page = strongroom__v1__changes_response__unpack(NULL, body.size, body.data);
        for (size_t i = 0; i < page->n_changes; i++) {
            *ret = add_change(&request, *ret, hash_returned(page->changes[i]));
        }
        request.position = page->position;
    } while (page->more);
    strongroom__v1__changes_response__free_unpacked(page, NULL);
    return SR_OK;
}

/* ---- The model's feed, up to the member's @revision ---- */

static bool is_selected(const Strongroom__V1__ChangesRequest *request, const char *key)
{
    return model_is_within(key, sr_bytes_from(request->key), sr_bytes_from(request->range_end));
}

static bool is_subject(const char *key)
{
    return strncmp(key, ERASURES_PREFIX, strlen(ERASURES_PREFIX)) == 0;
}

/* Returns the hash of the value that the client put. For a subject, the log has only its
 * ciphertext. */
static uint64_t plain_value(const struct model_event *put)
{
    if (!is_subject(put->key)) {
        return put->value;
    }
    char text[ERASURES_VALUE_BYTES];
    unsigned number = (unsigned)strtoul(put->key + strlen(ERASURES_PREFIX), NULL, 10);
    ProtobufCBinaryData value = erasures_value(number, text);
    return check_hash(0, value.data, value.len);
}

/* Whether the key of the event @at has no later one. */
static bool is_latest(const struct model *model, size_t at, int64_t revision)
{
    for (size_t i = at + 1; i < model->event_count && model->events[i].revision <= revision; i++) {
        if (strcmp(model->events[i].key, model->events[at].key) == 0) {
            return false;
        }
    }
    return true;
}

static uint64_t expected_listing(const struct model *model,
                                 const Strongroom__V1__ChangesRequest *request, int64_t revision)
{
    uint64_t feed = 0;
    for (size_t i = 0; i < model->event_count && model->events[i].revision <= revision; i++) {
        const struct model_event *event = &model->events[i];
        if (event->created != 0 && is_selected(request, event->key) &&
            is_latest(model, i, revision)) {
            feed = add_change(
                request, feed,
                hash_change(TYPE(PUT), revision, sr_bytes_of(event->key), plain_value(event)));
        }
    }
    return feed;
}

/* Each subject has one record, whose key is the subject. Only an erasure deletes it, and the feed
 * then has neither that delete nor the earlier puts. */
static bool is_erased(const struct model *model, size_t at, int64_t revision)
{
    const char *key = model->events[at].key;
    if (!is_subject(key)) {
        return false;
    }
    for (size_t i = at; i < model->event_count && model->events[i].revision <= revision; i++) {
        if (model->events[i].created == 0 && strcmp(model->events[i].key, key) == 0) {
            return true;
        }
    }
    return false;
}

/* Adds the erasures from *@next up to @revision, and advances *@next. They do not follow from the
 * events, because an erasure need not delete a record. */
static uint64_t add_erasures(const struct model *model,
                             const Strongroom__V1__ChangesRequest *request, uint64_t feed,
                             size_t *next, int64_t revision)
{
    for (; *next < model->erased.count && model->erased.list[*next].value <= revision; ++*next) {
        const struct model_pair *erasure = &model->erased.list[*next];
        char subject[MODEL_KEY_BYTES];
        (void)snprintf(subject, sizeof(subject), ERASURES_PREFIX "%u/", (unsigned)erasure->id);
        if (erasure->value > request->after_revision && is_selected(request, subject)) {
            feed = add_change(request, feed,
                              hash_change(TYPE(ERASE), erasure->value, sr_bytes_of(subject), 0));
        }
    }
    return feed;
}

static uint64_t expected_changes(const struct model *model,
                                 const Strongroom__V1__ChangesRequest *request, int64_t revision)
{
    uint64_t feed = 0;
    size_t next_erasure = 0;
    for (size_t i = 0; i < model->event_count && model->events[i].revision <= revision; i++) {
        const struct model_event *event = &model->events[i];
        if (event->revision > request->after_revision && is_selected(request, event->key) &&
            !is_erased(model, i, revision)) {
            bool is_put = event->created != 0;
            feed = add_erasures(model, request, feed, &next_erasure, event->revision);
            feed =
                add_change(request, feed,
                           hash_change(is_put ? TYPE(PUT) : TYPE(DELETE), event->revision,
                                       sr_bytes_of(event->key), is_put ? plain_value(event) : 0));
        }
    }
    return add_erasures(model, request, feed, &next_erasure, revision);
}

/* ---- Comparison ---- */

/* Compares the changes after the revision @after or, if that is 0, the listing. */
static void compare(struct member *member, struct sr_view *view, const char *key, const char *end,
                    int64_t after)
{
    const struct model *model = &member->world->model;
    int64_t revision = sr_view_revision(view);
    Strongroom__V1__ChangesRequest request = STRONGROOM__V1__CHANGES_REQUEST__INIT;
    request.key = sr_binary_from(sr_bytes_of(key));
    request.range_end = sr_binary_from(sr_bytes_of(end));
    request.after_revision = after;
    request.limit = PAGE_CHANGES;
    uint64_t expected = after == 0 ? expected_listing(model, &request, revision)
                                   : expected_changes(model, &request, revision);
    uint64_t returned = 0;
    struct sr_err err = {0};
    int status = read_feed(view, request, &returned, &err);
    if (status != SR_OK || returned != expected) {
        world_violate(member->world, "at revision %lld on member %zu, the %s feed of %s %s",
                      (long long)revision, member->at + 1, after == 0 ? "new" : "resumed", key,
                      status != SR_OK ? "is rejected" : "differs from the log's");
    }
}

void model_check_feed(struct member *member, struct sr_view *view, const char *retained_key)
{
    /* No feed resumes from before the retention began, or from before a takeover. */
    int64_t retained = member->world->model.policy_compacted;
    int64_t restored = sr_timeline_restored_at(&view->state.timeline);
    int64_t earliest = retained > restored ? retained : restored;
    const int64_t starts[] = {earliest > 1 ? earliest : 1, 0};
    for (size_t i = 0; i < sizeof(starts) / sizeof(starts[0]); i++) {
        compare(member, view, retained_key, "", starts[i]);
        compare(member, view, ERASURES_PREFIX, ERASURES_PREFIX "~", starts[i]);
    }
}
