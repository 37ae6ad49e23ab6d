/* SPDX-License-Identifier: Apache-2.0
 *
 * The rule for watchers, and what a member and a client do for one. As in node/api, a client gets
 * whole revisions only: what was read of a half one is lost with the member.
 */
#include "tests/simulation/watchers.h"

#include "base/check.h"
#include "proto/watch.pb-c.h"
#include "tests/simulation/world.h"

/* ---- The rule ---- */

static void complain(const struct watcher *watcher, const char *what, int64_t revision)
{
    world_violate(watcher->member->world, "watch %llu at member %zu: %s, at revision %lld",
                  (unsigned long long)watcher->number, watcher->member->at + 1, what,
                  (long long)revision);
}

/* The event that must come next. NULL: the log has none yet. */
static const struct model_event *due(const struct model *model, struct watcher *watcher)
{
    for (; watcher->read < model->event_count; watcher->read++) {
        const struct model_event *event = &model->events[watcher->read];
        if (event->revision >= watcher->first_revision &&
            model_is_within(event->key, watcher->interval.begin, watcher->interval.end)) {
            return event;
        }
    }
    return NULL;
}

/* What the model had at the index of the watcher's view. */
static const struct check_index *truth(struct world *world, const struct watcher *watcher)
{
    return check_at(&world->check, sr_view_applied_index(watcher->view));
}

static bool is_same(const Mvccpb__KeyValue *kv, const struct model_event *event)
{
    return kv != NULL &&
           sr_bytes_equal((struct sr_bytes){kv->key.data, kv->key.len}, sr_bytes_of(event->key)) &&
           kv->mod_revision == event->revision && kv->create_revision == event->created &&
           kv->version == event->version && kv->lease == event->lease &&
           check_hash(0, kv->value.data, kv->value.len) == event->value;
}

static bool previous_fits(struct world *world, const struct watcher *watcher,
                          const Mvccpb__KeyValue *previous, const struct model_event *event)
{
    bool has_one = watcher->with_previous && event->previous != MODEL_NONE &&
                   event->revision > truth(world, watcher)->model_compacted;
    return has_one ? is_same(previous, &world->model.events[event->previous]) : previous == NULL;
}

static void check_event(struct world *world, struct watcher *watcher, const Mvccpb__Event *seen)
{
    const struct model_event *event = due(&world->model, watcher);
    int64_t revision = seen->kv->mod_revision;
    bool is_delete = seen->type == MVCCPB__EVENT__EVENT_TYPE__DELETE;
    if (event == NULL || revision < event->revision) {
        complain(watcher, "an event is doubled or invented", revision);
    } else if (revision > event->revision) {
        complain(watcher, "an event is lost or late", event->revision);
    } else if (revision > truth(world, watcher)->model_revision) {
        complain(watcher, "an event is newer than its view", revision);
    } else if (!is_same(seen->kv, event) || is_delete != (event->created == 0)) {
        complain(watcher, "an event is not the one of the log", revision);
    } else if (!previous_fits(world, watcher, seen->prev_kv, event)) {
        complain(watcher, "an event has the wrong previous value", revision);
    } else {
        watcher->read++;
        world->watchers.counts.events++;
        world->watchers.counts.by_leases += event->by_lease;
    }
}

/* The feed says that there is no more up to @revision. */
static void check_nothing_left(struct world *world, struct watcher *watcher, int64_t revision)
{
    const struct model_event *event = due(&world->model, watcher);
    if (event != NULL && event->revision <= revision) {
        complain(watcher, "an event is lost", event->revision);
    }
}

/* ---- What the member does ---- */

static uint64_t draw(struct world *world, uint64_t below)
{
    return world_random_of(&world->watchers.random, below);
}

static void open_view(struct watcher *watcher)
{
    struct sr_err err;
    if (watcher->view == NULL) {
        sr_check(sr_view_open(watcher->member->store, &watcher->view, &err) == SR_OK);
    }
}

static void close_view(struct watcher *watcher)
{
    sr_view_close(watcher->view);
    watcher->view = NULL;
}

/* The feed has come to @revision, so the one before is whole. */
static void deliver_before(struct watcher *watcher, int64_t revision)
{
    if (watcher->gathering != 0 && watcher->gathering < revision) {
        watcher->resume = watcher->gathering + 1;
        watcher->delivered = watcher->read;
        watcher->gathering = 0;
    }
}

static int take_event(struct world *world, struct watcher *watcher, struct sr_feed *feed,
                      struct sr_err *err)
{
    struct sr_buf packed = {0};
    int status = sr_feed_pack(feed, &packed, watcher->with_previous, err);
    if (status == SR_OK) {
        Etcdserverpb__WatchResponse *response =
            etcdserverpb__watch_response__unpack(NULL, packed.size, packed.data);
        sr_check(response != NULL && response->n_events == 1 && response->events[0]->kv != NULL);
        check_event(world, watcher, response->events[0]);
        etcdserverpb__watch_response__free_unpacked(response, NULL);
    }
    sr_buf_close(&packed);
    return status;
}

/* With an interval, as for watchers that are behind, or without one, as for those that are live. */
static void read_feed(struct world *world, struct watcher *watcher, size_t work)
{
    bool is_live = draw(world, 4) == 0;
    struct sr_feed *feed =
        sr_feed_open(watcher->view, watcher->place, is_live ? NULL : &watcher->interval);
    struct sr_err err = {0};
    int status = SR_OK;
    while (status == SR_OK && !world_is_broken(world)) {
        struct sr_feed_event event;
        status = sr_feed_next(feed, &work, &event, &err);
        if (status == SR_OK && (!is_live || sr_interval_contains(&watcher->interval, event.key))) {
            deliver_before(watcher, event.revision);
            watcher->gathering = event.revision;
            status = take_event(world, watcher, feed, &err);
        }
    }
    watcher->place = sr_feed_place(feed);
    sr_feed_close(feed);
    deliver_before(watcher, watcher->place.revision);
    check_nothing_left(world, watcher, watcher->place.revision - 1);
    if (status == SR_NOT_FOUND) {
        check_nothing_left(world, watcher, truth(world, watcher)->model_revision);
    } else if (status != SR_OK && status != SR_AGAIN) {
        complain(watcher, err.text, watcher->place.revision);
    }
}

static void cancel_as_compacted(struct world *world, struct watcher *watcher)
{
    int64_t compacted = truth(world, watcher)->model_compacted;
    if (watcher->place.revision >= compacted ||
        sr_view_compact_revision(watcher->view) != compacted) {
        complain(watcher, "told of a compaction that the log has not", watcher->place.revision);
    }
    world_trace(world, "watch %llu is compacted", (unsigned long long)watcher->number);
    world->watchers.counts.compacted++;
    watcher->number = 0;
}

static void read_slice(struct world *world, struct watcher *watcher, size_t work)
{
    size_t before = watcher->read;
    open_view(watcher);
    if (sr_feed_is_whole(watcher->view, watcher->place.revision) ||
        world_has_bug(world, WORLD_BUG_WATCH_GAPS)) {
        read_feed(world, watcher, work);
    } else {
        cancel_as_compacted(world, watcher);
    }
    close_view(watcher);
    if (watcher->read != before) {
        world_trace(world, "watch %llu reads to %lld.%u", (unsigned long long)watcher->number,
                    (long long)watcher->place.revision, watcher->place.sub);
    }
}

/* ---- What the client does ---- */

static void begin(struct world *world, struct watcher *watcher, const char *const keys[2],
                  int64_t revision)
{
    *watcher = (struct watcher){.number = ++world->watchers.begun,
                                .interval = {sr_bytes_of(keys[0]), sr_bytes_of(keys[1])},
                                .resume = revision < 1 ? 1 : revision,
                                .first_revision = revision};
    watcher->with_previous = draw(world, 2) == 0;
    watcher->pause_ns = (20 * WORLD_MS) << draw(world, 6);
    world_trace(world, "watch %llu of %s..%s", (unsigned long long)watcher->number, keys[0],
                keys[1]);
}

/* From now, a little later, the past, or about the last compaction. */
static void begin_any(struct world *world, struct watcher *watcher)
{
    static const char *const keys[][2] = {{"a", "z"},   {"a", "z"}, {"lease-", "lease."},
                                          {"r1", "r4"}, {"p", "q"}, {"pb", "v"},
                                          {"r0", ""},   {"pb", ""}};
    const struct model *model = &world->model;
    int64_t some = (int64_t)draw(world, 60);
    int64_t revisions[] = {model->revision + 1, model->revision + 2 + some % 5,
                           model->revision - some, model->compacted - 1 + some % 3};
    int64_t revision = revisions[draw(world, 4)];
    begin(world, watcher, keys[draw(world, sizeof(keys) / sizeof(keys[0]))], revision);
}

static void leave(struct watcher *watcher)
{
    close_view(watcher);
    watcher->member = NULL;
}

static void join(struct world *world, struct watcher *watcher, struct member *member)
{
    bool resumes = watcher->delivered > 0;
    leave(watcher);
    watcher->member = member;
    watcher->place = (struct sr_feed_place){.revision = watcher->resume};
    watcher->place.revision += resumes && world_has_bug(world, WORLD_BUG_WATCH_SKIPS);
    watcher->place.revision -= resumes && world_has_bug(world, WORLD_BUG_WATCH_REPEATS);
    watcher->gathering = 0;
    watcher->read = watcher->delivered;
    world->watchers.counts.resumed += resumes;
    world_trace(world, "watch %llu at member %zu from %lld", (unsigned long long)watcher->number,
                member->at + 1, (long long)watcher->place.revision);
}

static bool wants_another(struct world *world, const struct member *member)
{
    if (member == NULL || !member_serves(member)) {
        return true;
    }
    bool lags = sr_store_applied_index(member->store) + 10 < world->check.last;
    return draw(world, lags ? 4 : 40) == 0;
}

static void act(struct world *world, struct watcher *watcher)
{
    if (watcher->number == 0 || draw(world, 100) == 0) {
        leave(watcher);
        begin_any(world, watcher);
    }
    watcher->at_ns = world->now_ns + draw(world, watcher->pause_ns);
    if (wants_another(world, watcher->member)) {
        struct member *member = &world->members[draw(world, world->count)];
        if (member_serves(member)) {
            join(world, watcher, member);
        }
    } else if (draw(world, 5) == 0) {
        open_view(watcher); /* the store goes on before the slice is read */
    } else {
        read_slice(world, watcher, 1 + draw(world, UINT64_C(1) << draw(world, 9)));
    }
}

void watchers_step(struct world *world)
{
    for (size_t i = 0; i < WATCHERS && !world_is_broken(world); i++) {
        if (world->watchers.list[i].at_ns <= world->now_ns) {
            act(world, &world->watchers.list[i]);
        }
    }
}

void watchers_member_gone(struct member *member)
{
    for (size_t i = 0; i < WATCHERS; i++) {
        if (member->world->watchers.list[i].member == member) {
            leave(&member->world->watchers.list[i]);
        }
    }
}

static void read_all(struct world *world, struct watcher *watcher, size_t at)
{
    join(world, watcher, &world->members[at]);
    read_slice(world, watcher, SIZE_MAX);
}

void watchers_finish(struct world *world)
{
    static const char *const all[] = {"a", "z"};
    for (size_t i = 0; i < WATCHERS; i++) {
        if (world->watchers.list[i].number != 0) {
            read_all(world, &world->watchers.list[i], world_leader(world));
        }
    }
    for (size_t i = 0; i < world->count; i++) {
        if (roster_has(world, i)) {
            struct watcher watcher;
            begin(world, &watcher, all, world->model.compacted);
            read_all(world, &watcher, i);
        }
    }
}
