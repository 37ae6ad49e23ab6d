/* SPDX-License-Identifier: Apache-2.0
 *
 * Clients that watch keys through the Watch service. Each has one stream to one member, and resumes
 * at another when the stream fails or the member lags.
 *
 * The rule: a watcher receives exactly the events of the model (model.h), in order and in whole
 * revisions, or is canceled with a compaction that the log has. A progress notification never
 * passes an event that the watcher has not received.
 */
#ifndef SR_TESTS_SIMULATION_WATCHERS_H
#define SR_TESTS_SIMULATION_WATCHERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct world;
struct rpc;

#define WATCHERS 6

struct watcher {
    uint64_t number; /* 0: there is no watch */
    const char *key;
    const char *range_end;
    bool with_previous;
    bool requests_progress;
    bool no_puts;
    bool no_deletes;
    uint64_t at_ns;
    /* The client's state. */
    struct rpc *stream;
    size_t member;
    bool is_created;
    bool has_events;
    int64_t resume; /* the revision that it requests from the next member; 0: the current one */
    /* The checker's state. */
    int64_t first_revision; /* 0: not known until the watch is created */
    size_t read;            /* a position among the events of the model */
};

struct watch_counts {
    uint64_t events;
    uint64_t by_leases; /* of these, deletes by leases that ended */
    uint64_t resumed;
    uint64_t compacted;
    uint64_t progress; /* notifications */
};

struct watchers {
    struct watcher list[WATCHERS];
    size_t favorite; /* the member that most prefer, so that they share a client loop */
    uint64_t begun;
    struct watch_counts counts;
    bool leaving; /* no watch starts, and none moves without need */
};

uint64_t watchers_next(const struct world *world);
void watchers_step(struct world *world);
/* Whether every watcher has received all events of the log. */
bool watchers_rest(struct world *world);
/* Replace the watchers by one at each member, for all keys from the last compaction on. */
void watchers_read_history(struct world *world);

#endif
