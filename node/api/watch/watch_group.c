/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one batch of history for a group of unsynced watchers whose positions are close (decision
 * 0100). Each event is read and packed once. Each watcher gets one message of complete revisions,
 * with the store's revision in the header.
 *
 * A group lasts for one batch, so a watcher whose client is slow simply drops out. Batches
 * alternate between the oldest position, which makes groups merge, and the first watcher in the
 * queue, which keeps those far behind from starving the others.
 *
 * If a revision does not fit in a batch, the watchers that want its events read it alone
 * (watch_history.c).
 */
#include "node/api/watch/watch_internal.h"

/* How many watchers at the front of the queue are considered for a group. */
#define MEMBERS_MAX 4096
/* A batch stops at the next revision when one message or all of them together reach this size. */
#define MESSAGE_BYTES WATCH_HISTORY_MESSAGE_BYTES
#define TOTAL_BYTES   ((size_t)2 * 1024 * 1024)
/* It stops within a revision at these limits, so that no message needs fragments. */
#define PACKED_BYTES_MAX ((size_t)1024 * 1024)
#define TOTAL_BYTES_MAX  (4 * TOTAL_BYTES)
_Static_assert(PACKED_BYTES_MAX < SR_MESSAGE_BYTES_MAX, "a message must not need fragments");

/* Members and matches are counted from 1; 0 means none. */
struct member {
    const struct sr_list *link; /* of its watcher, which may have been freed */
    struct watch_reader reader;
    struct watch_set *set; /* in group.index */
    uint32_t work;         /* the events that were compared with it */
    uint32_t next;         /* in the same set */
    uint32_t first_match;
    uint32_t last_match;
    uint32_t count;         /* of matches */
    int64_t revision;       /* of the last match */
    uint32_t earlier_count; /* of matches before that revision */
    size_t bytes;
};

struct match {
    uint32_t offset; /* of the event in group.packed */
    uint32_t size;
    uint32_t next; /* of the same member */
};

struct group {
    struct watch_batch batch;
    struct api_watches *watches; /* only for the loop */
    struct watch_index index;    /* of the members, because the loop's can change meanwhile */
    struct sr_event_position start;
    struct sr_event_position end; /* all earlier events have been read */
    struct sr_buf members;        /* struct member */
    struct sr_buf matches;        /* struct match */
    struct sr_buf packed;
    size_t total_bytes;
    int64_t revision;     /* of the last event that was read */
    bool is_full;         /* no further revision is added */
    bool ends_in_subject; /* the batch ends among the events of one marker */
};

static struct member *member_at(const struct group *group, uint32_t number)
{
    return (struct member *)(void *)group->members.data + (number - 1);
}

static struct match *match_at(const struct group *group, uint32_t number)
{
    return (struct match *)(void *)group->matches.data + (number - 1);
}

static uint32_t member_count(const struct group *group)
{
    return (uint32_t)(group->members.size / sizeof(struct member));
}

static bool is_before(struct sr_event_position a, struct sr_event_position b)
{
    return a.revision < b.revision || (a.revision == b.revision && a.sub < b.sub);
}

/* ---- Forming the group ---- */

static bool can_join(const struct watcher *watcher, struct sr_view *view)
{
    return !watcher->reads_alone && !watch_is_blocked(watcher->stream, watcher) &&
           watcher->position.revision >= sr_view_watch_revision(view);
}

static struct sr_event_position choose_start(struct api_watches *watches, struct sr_list *queue,
                                             struct sr_view *view, bool in_memory)
{
    struct sr_list *at = queue->next;
    struct sr_event_position start = sr_container(at, struct watcher, link)->position;
    watches->starts_at_oldest = !watches->starts_at_oldest;
    for (int i = 0; watches->starts_at_oldest && i < MEMBERS_MAX && at != queue;
         i++, at = at->next) {
        const struct watcher *watcher = sr_container(at, struct watcher, link);
        if (is_before(watcher->position, start) && can_join(watcher, view) &&
            (!in_memory || sr_events_are_in_memory(view, watcher->position.revision))) {
            start = watcher->position;
        }
    }
    return start;
}

static void add_member(struct group *group, struct watcher *watcher)
{
    const struct sr_interval interval = watch_set_interval(watcher->set);
    struct watch_set *set = watch_index_get(&group->index, &interval);
    struct member member = {.link = &watcher->link,
                            .reader = watch_reader_of(watcher),
                            .set = set,
                            .next = set->first_member};
    sr_buf_append(&group->members, &member, sizeof(member));
    set->first_member = member_count(group);
    watch_batch_add(&group->batch, watcher);
}

static void add_members(struct group *group, struct sr_list *queue, struct sr_view *view)
{
    struct sr_list *at = queue->next;
    for (int i = 0; i < MEMBERS_MAX && at != queue; i++) {
        struct watcher *watcher = sr_container(at, struct watcher, link);
        at = at->next;
        if (!is_before(watcher->position, group->start) &&
            watcher->position.revision - group->start.revision < SR_READ_BATCH_KEYS &&
            can_join(watcher, view)) {
            add_member(group, watcher);
        }
    }
}

/* ---- Reading, on any thread ---- */

static void note_members(void *arg, struct watch_set *set)
{
    (void)set;
    *(bool *)arg = true;
}

static bool is_watched(const void *arg, struct sr_bytes key)
{
    bool has_members = false;
    watch_index_match(arg, key, note_members, &has_members);
    return has_members;
}

/* The matching of one event. */
struct search {
    struct group *group;
    struct sr_event_iter *iter;
    const struct sr_watch_event *event;
    struct match packed[2]; /* without and with prev_kv; size 0: not packed yet */
    int status;
    struct sr_err *err;
};

static void add_match(struct group *group, struct member *member, const struct match *match)
{
    sr_buf_append(&group->matches, match, sizeof(*match));
    uint32_t number = (uint32_t)(group->matches.size / sizeof(*match));
    if (member->last_match == 0) {
        member->first_match = number;
    } else {
        match_at(group, member->last_match)->next = number;
    }
    if (member->revision != group->revision) {
        member->revision = group->revision;
        member->earlier_count = member->count;
    }
    member->last_match = number;
    member->count++;
    member->bytes += match->size;
    group->total_bytes += match->size + sizeof(*match);
    group->is_full |= member->bytes >= MESSAGE_BYTES || group->total_bytes >= TOTAL_BYTES;
}

static void match_set(void *arg, struct watch_set *set)
{
    struct search *search = arg;
    struct group *group = search->group;
    struct sr_event_position after = sr_event_position(search->iter);
    for (uint32_t number = set->first_member; number != 0 && search->status == SR_OK;
         number = member_at(group, number)->next) {
        struct member *member = member_at(group, number);
        const struct watch_reader *reader = &member->reader;
        member->work++;
        if (!is_before(reader->position, after) || !watch_reader_wants(reader, search->event)) {
            continue;
        }
        struct match *match = &search->packed[reader->with_previous];
        if (match->size == 0) {
            match->offset = (uint32_t)group->packed.size;
            search->status = sr_event_iter_pack(search->iter, &group->packed, reader->with_previous,
                                                search->err);
            match->size = (uint32_t)group->packed.size - match->offset;
        }
        if (match->size > 0) { /* a response without events would count as progress */
            add_match(group, member, match);
        }
    }
}

/* Collects the matches of all events before *ret_end. */
static int read_events(struct group *group, struct sr_event_iter *iter,
                       struct sr_event_position *ret_end, struct sr_err *err)
{
    size_t work = SR_READ_BATCH_KEYS;
    bool is_extended = false;
    while (group->packed.size <= PACKED_BYTES_MAX && group->total_bytes <= TOTAL_BYTES_MAX) {
        struct sr_watch_event event;
        int status = sr_event_iter_next(iter, &work, &event, err);
        *ret_end = sr_event_position(iter);
        if (status == SR_AGAIN && ret_end->revision == group->revision && !is_extended) {
            is_extended = true; /* try to complete the revision, instead of reading it again */
            group->is_full = true;
            work = SR_READ_BATCH_KEYS;
            continue;
        }
        if (status != SR_OK) {
            return status == SR_AGAIN || status == SR_NOT_FOUND ? SR_OK : status;
        }
        if (group->is_full && event.revision != group->revision) {
            *ret_end = (struct sr_event_position){.revision = event.revision};
            return SR_OK;
        }
        group->revision = event.revision;
        struct search search = {.group = group, .iter = iter, .event = &event, .err = err};
        watch_index_match(&group->index, event.key, match_set, &search);
        if (search.status != SR_OK) {
            return search.status;
        }
    }
    return SR_OK;
}

static int read_group(struct watch_batch *batch, struct sr_view *view, struct sr_err *err)
{
    struct group *group = sr_container(batch, struct group, batch);
    const struct sr_event_filter filter = {is_watched, &group->index};
    SR_AUTO_PTR(sr_event_iter_close)
    struct sr_event_iter *iter = sr_event_iter_open(view, group->start, &filter);
    SR_TRY(read_events(group, iter, &group->end, err));
    group->ends_in_subject = group->end.sub > 0 && sr_event_iter_next_key(iter).size > 0;
    return SR_OK;
}

/* ---- Delivering ---- */

/* Sends the first @count matches of @member. False: the client cannot receive them yet. */
static bool send_matches(struct group *group, const struct member *member, struct watcher *watcher,
                         uint32_t count, int64_t view_revision)
{
    struct api_watches *watches = group->watches;
    if (watch_is_blocked(watcher->stream, watcher)) {
        return false;
    }
    struct sr_buf *message = api_reply_buffer(watches->api);
    uint32_t number = member->first_match;
    for (uint32_t i = 0; i < count; i++) {
        const struct match *match = match_at(group, number);
        sr_buf_append(message, group->packed.data + match->offset, match->size);
        number = match->next;
    }
    if (!watch_send_events(watches, watcher, view_revision, message, false)) {
        return false;
    }
    sr_count(&watches->api->env->watch_metrics->events, count);
    return true;
}

/* Sends the @watcher of @member its complete revisions, and advances it. */
static void deliver(struct group *group, const struct member *member, struct watcher *watcher,
                    int64_t view_revision)
{
    struct sr_event_position end = group->end;
    uint32_t count = member->count;
    if (count > 0 && member->revision == end.revision) { /* that revision may have more events */
        count = member->earlier_count;
        end.sub = 0;
        watcher->reads_alone = end.revision == group->start.revision;
    } else if (group->ends_in_subject) {
        /* A group cannot resume there, because its members would need a key besides their position.
         */
        end.sub = 0;
        watcher->reads_alone =
            end.revision == group->start.revision && watcher->position.revision == end.revision;
    }
    if (count > 0 && !send_matches(group, member, watcher, count, view_revision)) {
        watcher_set_unsynced(group->watches, watcher); /* it waits for its client */
        return;
    }
    bool advances = is_before(watcher->position, end);
    if (advances) {
        watcher->position = end;
    }
    if (watcher->position.revision > view_revision) {
        watcher_set_live(group->watches, watcher, view_revision);
    } else if (advances) {
        watcher_set_unsynced(group->watches, watcher); /* moves it to the back of the queue */
    }
}

static void deliver_group(struct watch_batch *batch, int64_t view_revision)
{
    struct group *group = sr_container(batch, struct group, batch);
    /* The list has the remaining watchers in the order of their members. */
    struct sr_list *at = batch->watchers.next;
    for (uint32_t number = 1; number <= member_count(group); number++) {
        const struct member *member = member_at(group, number);
        if (member->link == at) {
            struct watcher *watcher = sr_container(at, struct watcher, link);
            at = at->next;
            deliver(group, member, watcher, view_revision);
        }
    }
}

/* Canceled watchers count too, or canceling would evade the share. */
static void charge_group(const struct watch_batch *batch)
{
    const struct group *group = (const void *)batch;
    for (uint32_t number = 1; number <= member_count(group); number++) {
        const struct member *member = member_at(group, number);
        api_add_work(member->reader.identity, SR_READ_BATCH_KEYS + member->work);
    }
}

static void free_group(struct watch_batch *batch)
{
    struct group *group = sr_container(batch, struct group, batch);
    for (uint32_t number = 1; number <= member_count(group); number++) {
        watch_index_release(&group->index, member_at(group, number)->set);
    }
    watch_index_close(&group->index);
    sr_buf_close(&group->members);
    sr_buf_close(&group->matches);
    sr_buf_wipe(&group->packed);
    sr_free(group);
}

struct watch_batch *watch_group_batch(struct api_watches *watches, struct sr_list *queue,
                                      struct sr_view *view, bool in_memory)
{
    static const struct watch_batch_kind kind = {
        .read = read_group, .deliver = deliver_group, .charge = charge_group, .free = free_group};
    struct group *group = sr_zalloc(sizeof(*group));
    group->watches = watches;
    group->start = group->end = choose_start(watches, queue, view, in_memory);
    watch_batch_init(&group->batch, &kind, group->start.revision);
    watch_index_init(&group->index);
    add_members(group, queue, view);
    return &group->batch;
}
