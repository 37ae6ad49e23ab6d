/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the next step of `strongroom cluster promote` from the status of the members (decision
 * 0138). The members store all progress, so another run continues an interrupted promotion.
 *
 *    wait until no leader is active ──► Detach ──► Decide ──► Promote ──► wait for the new voters
 */
#ifndef SR_NODE_FAILOVER_PLAN_H
#define SR_NODE_FAILOVER_PLAN_H

#include "base/alloc.h"
#include "node/failover/acceptor.h"
#include "node/failover/quorum.h"

/* Members can know of different members. */
#define SR_SURVEY_MAX ((size_t)2 * SR_MEMBERS_MAX)

struct sr_failover_survey {
    /* Of the distinct members that responded, in any region. Each has a header and a membership,
     * and its promotions are valid. */
    const sr_failover_status *statuses[SR_SURVEY_MAX];
    size_t count;
    uint64_t now_ms; /* since the run started */
};

/* One run of the command. */
struct sr_failover_run {
    const char *region;   /* to be promoted */
    const char *actor;    /* the identity of the operator's certificate */
    uint64_t random;      /* the IDs of new clusters are derived from it */
    bool force;           /* although a leader in another region is active */
    bool allows_minority; /* the operator confirms that the other standbys are gone */
    bool replaces_source; /* promote again if the decided cluster does not start */
    bool cancels;
    bool is_rehearsal;
    bool is_region_implied; /* the operator has not named it */
    /* Returns a signature in @arena: of an approval by the second certificate, or NULL if there is
     * none, and of other statements by the operator's. */
    Strongroom__Signature *(*sign)(void *arg, const struct sr_statement *statement,
                                   struct sr_arena *arena);
    void *arg;
    /* Private to sr_failover_plan. Initialize it to zero. */
    struct sr_failover_progress {
        uint64_t term;        /* of the newest lineage so far */
        uint64_t since_ms;    /* when that appeared */
        uint64_t deadline_ms; /* for members to detach from that cluster; 0: none was called */
        uint64_t promoted_id; /* the cluster whose source this run has called */
        bool has_restarted;   /* it has made members restart, which do not respond meanwhile */
    } progress;
};

enum sr_failover_action {
    SR_FAILOVER_WAIT, /* survey again */
    SR_FAILOVER_CALL, /* send the request to the members, and survey again */
    SR_FAILOVER_DONE, /* unless the run cancels, the first member is the new leader */
    SR_FAILOVER_REJECT
};

struct sr_failover_step {
    enum sr_failover_action action;
    const char *reason;   /* why the run waits or fails; static */
    const char *referent; /* the cluster or region that the reason refers to; NULL: none */
    struct sr_statuses members;
    enum sr_failover_method method;
    sr_failover_request request;
};

/* The result points into @survey, @run, and @arena, which must be unlimited. Does no I/O. */
struct sr_failover_step sr_failover_plan(struct sr_failover_run *run,
                                         const struct sr_failover_survey *survey,
                                         struct sr_arena *arena);
/* Returns the member whose log a promotion of @region would continue, or NULL if that does not
 * respond. Pure. */
const sr_failover_status *sr_failover_source(const char *region,
                                             const struct sr_failover_survey *survey);

#endif
