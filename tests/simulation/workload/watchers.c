/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares each response of a watch with the model, and moves watchers between members.
 */
#include "tests/simulation/workload/watchers.h"

#include <string.h>

#include "proto/watch.pb-c.h"
#include "tests/simulation/world.h"

_Static_assert(WATCHERS >= WORLD_MEMBERS_MAX, "the history of each member is read at the end");

static const char *const all_keys[] = {"a", "z"};

/* ---- Invariant ---- */

static void report_violation(struct world *world, const struct watcher *watcher, const char *what,
                             int64_t revision)
{
    world_violate(world, "watch %llu at member %zu: %s, at revision %lld",
                  (unsigned long long)watcher->number, watcher->member + 1, what,
                  (long long)revision);
}

/* A promotion cancels the watches from before it, like a compaction. */
static int64_t oldest_revision(const struct model *model)
{
    return model->promoted > model->compacted ? model->promoted : model->compacted;
}

/* The event that must come next. NULL: the log has none yet. */
static const struct model_event *due(const struct model *model, struct watcher *watcher)
{
    for (; watcher->read < model->event_count; watcher->read++) {
        const struct model_event *event = &model->events[watcher->read];
        bool is_filtered = event->created == 0 ? watcher->no_deletes : watcher->no_puts;
        if (event->revision >= watcher->first_revision && !is_filtered &&
            model_is_within(event->key, sr_bytes_of(watcher->key),
                            sr_bytes_of(watcher->range_end))) {
            return event;
        }
    }
    return NULL;
}

static bool is_same(const Mvccpb__KeyValue *kv, const struct model_event *event)
{
    return kv != NULL &&
           sr_bytes_equal((struct sr_bytes){kv->key.data, kv->key.len}, sr_bytes_of(event->key)) &&
           kv->mod_revision == event->revision && kv->create_revision == event->created &&
           kv->version == event->version && kv->lease == event->lease &&
           check_hash(0, kv->value.data, kv->value.len) == event->value;
}

/* The previous value may be missing only if the member's view had it compacted. That view is no
 * older than the revision in the header. */
static bool previous_fits(const struct model *model, const struct watcher *watcher,
                          const Mvccpb__KeyValue *previous, const struct model_event *event)
{
    if (!watcher->with_previous || event->previous == MODEL_NONE) {
        return previous == NULL;
    }
    return previous == NULL ? event->revision <= model->compacted
                            : is_same(previous, &model->events[event->previous]);
}

static void check_event(struct world *world, struct watcher *watcher, const Mvccpb__Event *seen,
                        int64_t header_revision)
{
    const struct model_event *event = due(&world->model, watcher);
    int64_t revision = seen->kv->mod_revision;
    bool is_delete = seen->type == MVCCPB__EVENT__EVENT_TYPE__DELETE;
    if (event == NULL || revision < event->revision) {
        report_violation(world, watcher, "an event is duplicated or spurious", revision);
    } else if (revision > event->revision) {
        report_violation(world, watcher, "an event is lost or late", event->revision);
    } else if (revision > header_revision) {
        report_violation(world, watcher, "an event is newer than its header", revision);
    } else if (!is_same(seen->kv, event) || is_delete != (event->created == 0)) {
        report_violation(world, watcher, "an event differs from the log", revision);
    } else if (!previous_fits(&world->model, watcher, seen->prev_kv, event)) {
        report_violation(world, watcher, "an event has the wrong previous value", revision);
    } else {
        watcher->read++;
        world->watchers.counts.events++;
        world->watchers.counts.by_leases += event->by_lease;
    }
}

/* Checks the member's claim that the watcher has all events up to @revision. */
static void advance(struct world *world, struct watcher *watcher, int64_t revision)
{
    const struct model_event *event = due(&world->model, watcher);
    if (event != NULL && event->revision <= revision) {
        report_violation(world, watcher, "an event is lost", event->revision);
    } else if (revision > world->model.revision) {
        report_violation(world, watcher, "progress is ahead of the log", revision);
    }
    watcher->resume = revision < watcher->resume ? watcher->resume : revision + 1;
}

/* ---- Responses ---- */

static void on_canceled(struct world *world, struct watcher *watcher,
                        const Etcdserverpb__WatchResponse *response)
{
    int64_t compacted = response->compact_revision;
    rpc_cancel(&watcher->stream);
    if (compacted == 0) {
        if (!rpc_is_transient(sr_api_error_of_etcd_text(response->cancel_reason))) {
            report_violation(world, watcher, response->cancel_reason, watcher->resume);
        }
        return;
    }
    if (compacted <= watcher->resume || compacted > oldest_revision(&world->model)) {
        report_violation(world, watcher, "canceled for a compaction that the log does not have",
                         compacted);
    }
    world_trace(world, "watch %llu is compacted", (unsigned long long)watcher->number);
    world->watchers.counts.compacted++;
    if (world_has_bug(world, WORLD_BUG_WATCH_GAPS)) {
        watcher->resume = compacted;
    } else {
        watcher->number = 0;
    }
}

static void on_response(struct world *world, void *arg, const void *message)
{
    const Etcdserverpb__WatchResponse *response = message;
    struct watcher *watcher = arg;
    int64_t revision = response->header->revision;
    if (response->canceled) {
        on_canceled(world, watcher, response);
    } else if (response->created == watcher->is_created) {
        report_violation(world, watcher, "the first response, and no other, must have created set",
                         revision);
    } else if (response->created) {
        watcher->is_created = true;
        if (watcher->resume == 0) {
            watcher->resume = watcher->first_revision = revision + 1;
        }
    } else if (response->n_events == 0) {
        world->watchers.counts.progress++;
        advance(world, watcher, revision);
    } else {
        for (size_t i = 0; i < response->n_events; i++) {
            check_event(world, watcher, response->events[i], revision);
        }
        watcher->has_events = true;
        advance(world, watcher, response->events[response->n_events - 1]->kv->mod_revision);
    }
}

static void on_error(struct world *world, void *arg, enum sr_api_error error, const char *text)
{
    /* MEMBERSHIP_UNKNOWN: the watch must be audited, and the member has not applied the policy. */
    if (!rpc_is_transient(error) && error != SR_API_MEMBERSHIP_UNKNOWN) {
        report_violation(world, arg, text, ((struct watcher *)arg)->resume);
    }
}

/* ---- Requests ---- */

static void begin(struct world *world, struct watcher *watcher, const char *const keys[2],
                  int64_t revision)
{
    rpc_cancel(&watcher->stream);
    *watcher = (struct watcher){.number = ++world->watchers.begun,
                                .key = keys[0],
                                .range_end = keys[1],
                                .with_previous = world_chance(world, 2),
                                .resume = revision,
                                .first_revision = revision};
    world_trace(world, "watch %llu of %s..%s", (unsigned long long)watcher->number, keys[0],
                keys[1]);
}

/* From now, the near or far future, the past, or around the last compaction. */
static void begin_any(struct world *world, struct watcher *watcher)
{
    static const char *const keys[][2] = {
        {"a", "z"},   {"a", "z"}, {"a", "z"},  {"a", "z"}, {"lease-", "lock0"},
        {"r1", "r4"}, {"p", "q"}, {"pb", "v"}, {"r0", ""}, {"pb", ""}};
    const struct model *model = &world->model;
    int64_t some = (int64_t)world_random(world, 60);
    int64_t revisions[] = {0,
                           0,
                           model->revision + 1,
                           model->revision + 2 + some % 5,
                           model->revision + 2 + 2 * some,
                           model->revision + 200 + some,
                           model->revision > some ? model->revision - some : 1,
                           model->compacted > 1 ? model->compacted - 1 + some % 3 : 1};
    int64_t revision = revisions[world_random(world, sizeof(revisions) / sizeof(revisions[0]))];
    begin(world, watcher, keys[world_random(world, sizeof(keys) / sizeof(keys[0]))], revision);
    watcher->requests_progress = world_chance(world, 6);
    watcher->no_puts = world_chance(world, 10);
    watcher->no_deletes = world_chance(world, 10);
}

static ProtobufCBinaryData data_of(const char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
}

static void connect_to(struct world *world, struct watcher *watcher, size_t member)
{
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest__FilterType filters[] = {
        ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT,
        ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE};
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    create.key = data_of(watcher->key);
    create.range_end = data_of(watcher->range_end);
    create.start_revision = watcher->resume;
    create.start_revision += watcher->has_events && world_has_bug(world, WORLD_BUG_WATCH_SKIPS);
    create.start_revision -= watcher->has_events && world_has_bug(world, WORLD_BUG_WATCH_REPEATS);
    create.prev_kv = watcher->with_previous;
    create.progress_notify = world_chance(world, 2);
    create.filters = filters + !watcher->no_puts;
    create.n_filters = (size_t)watcher->no_puts + watcher->no_deletes;
    rpc_cancel(&watcher->stream);
    watcher->member = member;
    watcher->is_created = false;
    world->watchers.counts.resumed += watcher->has_events;
    world_trace(world, "watch %llu from %lld", (unsigned long long)watcher->number,
                (long long)create.start_revision);
    bool is_slow = world_chance(world, 4);
    rpc_start(
        world, &watcher->stream,
        &(struct rpc_request){.member = member,
                              .path = "/etcdserverpb.Watch/Watch",
                              .message = &request.base,
                              .response = &etcdserverpb__watch_response__descriptor,
                              .window = is_slow ? 1 + world_random(world, 3) : 0,
                              .read_ns = is_slow ? world_skewed(world, 0, 1000 * WORLD_MS) : 0,
                              .on_response = on_response,
                              .on_error = on_error,
                              .arg = watcher});
}

static void request_progress(struct watcher *watcher)
{
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    rpc_send(watcher->stream, &request.base);
}

/* ---- Scheduling ---- */

static void act(struct world *world, struct watcher *watcher)
{
    struct watchers *watchers = &world->watchers;
    watcher->at_ns = world->now_ns + 1 + world_random(world, 600 * WORLD_MS);
    if (watchers->leaving) {
        if (watcher->number != 0 &&
            (watcher->stream == NULL || !world_has_member(world, watcher->member))) {
            connect_to(world, watcher, world_any_member(world));
        }
        return;
    }
    /* New watches are aimed at a stalled client loop: it creates them while it catches up. */
    bool is_aimed = world->now_ns < world->faults.stalled_until_ns && watcher->has_events;
    if (is_aimed && world_chance(world, 8)) {
        begin(world, watcher, all_keys, 0);
    } else if (watcher->number == 0 || world_chance(world, 25)) {
        begin_any(world, watcher);
    }
    if (world_chance(world, 100)) {
        watchers->favorite = world_any_member(world);
    }
    if (watcher->stream == NULL || world_chance(world, 20)) {
        connect_to(world, watcher,
                   world_chance(world, 3) ? world_any_member(world) : watchers->favorite);
    } else if (watcher->requests_progress && world_chance(world, 2)) {
        request_progress(watcher);
    }
}

uint64_t watchers_next(const struct world *world)
{
    uint64_t next = WORLD_NEVER;
    for (size_t i = 0; i < WATCHERS; i++) {
        world_earlier(&next, world->watchers.list[i].at_ns);
    }
    return next;
}

void watchers_step(struct world *world)
{
    for (size_t i = 0; i < WATCHERS; i++) {
        if (world->watchers.list[i].at_ns <= world->now_ns) {
            act(world, &world->watchers.list[i]);
        }
    }
}

bool watchers_rest(struct world *world)
{
    for (size_t i = 0; i < WATCHERS; i++) {
        struct watcher *watcher = &world->watchers.list[i];
        if (watcher->number != 0 && (!watcher->is_created || due(&world->model, watcher) != NULL)) {
            return false;
        }
    }
    return true;
}

void watchers_read_history(struct world *world)
{
    for (size_t i = 0; i < WATCHERS; i++) {
        struct watcher *watcher = &world->watchers.list[i];
        rpc_cancel(&watcher->stream);
        watcher->number = 0;
        if (i < world->count && world_has_member(world, i)) {
            begin(world, watcher, all_keys,
                  oldest_revision(&world->model) > 1 ? oldest_revision(&world->model) : 1);
            connect_to(world, watcher, i);
        }
    }
}
