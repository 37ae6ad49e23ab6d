/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares the history of a register with the model's, whatever the member has compacted or
 * received in a snapshot.
 */
#include "proto/message.h"
#include "storage/state/history/versions.h"
#include "tests/simulation/world.h"

#define KEY "r0"

/* Returns a hash of the revisions that @view lists, newest first. */
static uint64_t listed_history(struct sr_view *view)
{
    Strongroom__V1__HistoryRequest request = STRONGROOM__V1__HISTORY_REQUEST__INIT;
    Strongroom__V1__HistoryResponse *page = NULL;
    uint64_t hash = 0;
    request.key = sr_binary_from(sr_bytes_of(KEY));
    do {
        SR_AUTO(sr_buf_close) struct sr_buf body = {0};
        struct sr_err err;
        sr_check(sr_versions_list(&request, view, &body, &err) == SR_OK);
        strongroom__v1__history_response__free_unpacked(page, NULL);
        page = strongroom__v1__history_response__unpack(NULL, body.size, body.data);
        for (size_t i = 0; i < page->n_versions; i++) {
            int64_t numbers[] = {page->versions[i]->kv->mod_revision,
                                 page->versions[i]->kv->create_revision};
            hash = check_hash(hash, numbers, sizeof(numbers));
        }
        request.page_token = page->next_page_token;
    } while (request.page_token.len > 0);
    strongroom__v1__history_response__free_unpacked(page, NULL);
    return hash;
}

static uint64_t expected_history(const struct model *model, int64_t revision)
{
    uint64_t hash = 0;
    bool is_last = false;
    for (size_t i = model->event_count; i-- > 0 && !is_last;) {
        const struct model_event *event = &model->events[i];
        if (event->revision <= revision && strcmp(event->key, KEY) == 0) {
            int64_t numbers[] = {event->revision, event->created};
            is_last = event->revision <= model->policy_compacted;
            hash =
                is_last && event->created == 0 ? hash : check_hash(hash, numbers, sizeof(numbers));
        }
    }
    return hash;
}

void model_check_history(struct member *member)
{
    struct world *world = member->world;
    const struct model *model = &world->model;
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    int64_t revision = sr_store_revision(member->store);
    if (world->config.policy.storage.retention_count == 0 || model->policy_revision == 0 ||
        revision <= model->policy_revision) {
        return;
    }
    sr_check(sr_view_open(member->store, &view, NULL) == SR_OK);
    if (listed_history(view) != expected_history(model, revision)) {
        world_violate(world,
                      "at revision %lld, the retained history of member %zu differs from the log's",
                      (long long)revision, member->at + 1);
    }
    /* Each check reads the entire feed, so it also covers the revisions since the last one. After
     * every flush, it would take a third of a run's time. */
    if (revision % 4 == 0) {
        model_check_feed(member, view, KEY);
    }
}
