/* SPDX-License-Identifier: Apache-2.0
 *
 * Watchers: each reads the feed of one member, and goes on at another when that one dies or lags.
 * It must see exactly the events of the model (model.h), in their order.
 *
 * They only look on. They draw numbers of their own and act when something else happens, so the
 * life of a seed is the same whatever they do.
 */
#ifndef SR_TESTS_SIMULATION_WATCHERS_H
#define SR_TESTS_SIMULATION_WATCHERS_H

#include "storage/state/feed.h"

struct world;
struct member;

#define WATCHERS 3

struct watcher {
    uint64_t number; /* 0: there is no watch */
    struct sr_interval interval;
    bool with_previous;
    uint64_t pause_ns; /* between slices, at most */
    uint64_t at_ns;
    /* What its member keeps. */
    struct member *member; /* NULL: it needs one */
    struct sr_view *view;  /* of the next slice, if that is open already */
    struct sr_feed_place place;
    int64_t gathering; /* the revision of the events that the client has not got yet; 0: none */
    /* What the client keeps. */
    int64_t resume; /* the revision that it asks the next member for */
    /* What the checker keeps: places among the events of the model. */
    int64_t first_revision;
    size_t read;
    size_t delivered;
};

struct watch_counts {
    uint64_t events;
    uint64_t by_leases; /* of these, deletes by leases that ended */
    uint64_t resumed;
    uint64_t compacted;
};

struct watchers {
    struct watcher list[WATCHERS];
    uint64_t random;
    uint64_t begun;
    struct watch_counts counts;
};

void watchers_step(struct world *world);
void watchers_member_gone(struct member *member);
/* At the end: all read what is left, and each member's history is read once more. */
void watchers_finish(struct world *world);

#endif
