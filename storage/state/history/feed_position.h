/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the position of a change feed. The consumer stores it, possibly for years, and the
 * cluster keeps nothing. So a position also identifies the history in which it was issued.
 * Call these functions on the thread of the view.
 */
#ifndef SR_STORAGE_STATE_HISTORY_FEED_POSITION_H
#define SR_STORAGE_STATE_HISTORY_FEED_POSITION_H

#include "proto/history.pb-c.h"
#include "storage/mvcc/mvcc.h"

/* The values are part of the packed form. */
enum sr_feed_phase {
    SR_FEED_START = 1,   /* listing all selected records at `revision` */
    SR_FEED_EVENTS = 2,  /* reading the events from (`revision`, `sub`) on */
    SR_FEED_RESTORE = 3, /* listing the records of the subject that was restored at `revision` */
};

struct sr_feed_position {
    enum sr_feed_phase phase;
    int64_t revision;
    uint32_t sub;
    struct sr_buf next_key; /* the first key that a listing has not examined */
};

/* Sets the zeroed @ret to where @request continues or starts. Close it also after an error.
 * SR_COMMAND_REJECTED: the position is invalid, or its history is compacted or replaced. */
int sr_feed_position_open(const Strongroom__V1__ChangesRequest *request, struct sr_view *view,
                          struct sr_feed_position *ret, struct sr_err *err);
/* Packs @position, which a page for @request has reached in @view, into the empty @out. */
void sr_feed_position_pack(const struct sr_feed_position *position,
                           const Strongroom__V1__ChangesRequest *request,
                           const struct sr_view *view, struct sr_buf *out);
/* For a @request that was rejected with POSITION_REPLACED: returns the last revision that @view has
 * from before the first takeover after the position. Returns 0 if it knows of no such takeover. */
int64_t sr_feed_fork_revision(const Strongroom__V1__ChangesRequest *request,
                              const struct sr_view *view);
void sr_feed_position_close(struct sr_feed_position *position);

#endif
