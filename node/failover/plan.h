/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the next step of `strongroom cluster promote` from the status of the members (decision
 * 0119). It keeps no state, so running the command again continues an interrupted promotion.
 *
 *    wait until no leader is active ──► detach ──► promote the source ──► wait for its voters
 */
#ifndef SR_NODE_FAILOVER_PLAN_H
#define SR_NODE_FAILOVER_PLAN_H

#include <stdbool.h>

#include "proto/limits.h"
#include "proto/promotion.pb-c.h"

typedef Strongroom__V1__FailoverStatusResponse sr_failover_status;

struct sr_failover_survey {
    const char *region; /* to be promoted */
    /* Of the members that responded, in any region. Each has a header and a membership. */
    const sr_failover_status *statuses[SR_MEMBERS_MAX];
    size_t count;
    uint64_t waited_ms;    /* since the command started */
    uint64_t detaching_ms; /* since its first step SR_FAILOVER_DETACH; 0: there was none */
    bool has_promoted;     /* this run has already promoted a source */
    bool force;            /* although a leader in another region is active */
    bool allows_minority;  /* the operator confirms that the other members of the region are gone */
};

enum sr_failover_action {
    SR_FAILOVER_WAIT,    /* survey again; see `reason` */
    SR_FAILOVER_DETACH,  /* the members; see `reason` if that takes long */
    SR_FAILOVER_PROMOTE, /* the first of the members, with all of them as voters */
    SR_FAILOVER_ATTACH,  /* the members; only from sr_failover_plan_cancel */
    SR_FAILOVER_DONE,    /* the first of the members has the result in its membership */
    SR_FAILOVER_REJECT   /* see `reason` */
};

struct sr_failover_step {
    enum sr_failover_action action;
    const sr_failover_status *members[SR_MEMBERS_MAX]; /* from the survey */
    size_t count;
    const char *reason; /* static */
};

/* Pure. */
struct sr_failover_step sr_failover_plan(const struct sr_failover_survey *survey);

/* Returns SR_FAILOVER_ATTACH with the detached members, or SR_FAILOVER_REJECT if a promotion has
 * already created their next cluster. The caller checks that the whole region responded. Pure. */
struct sr_failover_step sr_failover_plan_cancel(const struct sr_failover_survey *survey);

#endif
