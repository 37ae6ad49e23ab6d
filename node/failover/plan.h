/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the next step of `strongroom takeover promote`, which makes the standbys of a region a
 * new cluster that continues the log of one of them, the source (decision 0138).
 *
 * The caller repeatedly collects the statuses of the members in a survey, and executes the step
 * that the plan returns. The plan does no I/O and reads no clock, so the simulator runs it too. The
 * members store all progress, so another run continues an interrupted promotion. Detach freezes
 * their logs, so that the choice of the source stays valid. Decide makes a majority accept that
 * choice, so that two runs cannot create two clusters. Promote restarts the source in the new
 * cluster.
 *
 *    wait until no leader is active ──► Detach ──► Decide ──► Promote ──► wait for the new voters
 */
#ifndef SR_NODE_FAILOVER_PLAN_H
#define SR_NODE_FAILOVER_PLAN_H

#include "base/alloc.h"
#include "node/failover/acceptor.h"
#include "node/failover/quorum.h"

/* A survey can find more than SR_MEMBERS_MAX members, because a lagging member still lists those
 * that were removed since. Members beyond this limit are not called. */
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
    const char *region; /* to be promoted */
    const char *actor;  /* the identity of the operator's certificate */
    /* The IDs of new clusters are derived from it. The caller supplies it, so that the plan stays
     * deterministic. */
    uint64_t random;
    bool force; /* although a leader or a heartbeat shows a running cluster */
    /* The operator confirms that the other standbys are gone. A majority is required otherwise,
     * because two groups of standbys could each become a cluster. */
    bool allows_minority;
    /* Promote again if the decided cluster does not start. That is not automatic, because a silent
     * source may only be slow, and another one may have fewer writes. */
    bool replaces_source;
    /* Abandon an unfinished promotion, so that the standbys follow their old leader again. */
    bool cancels;
    /* An exercise on copies of the standbys, whose new cluster stops no other. */
    bool is_rehearsal;
    /* The operator has not named the region. The plan then rejects it if another region has later
     * log entries, which would be lost unnoticed. */
    bool is_region_implied;
    /* Returns a signature in @arena: of an approval by the second certificate, or NULL if there is
     * none, and of other statements by the operator's. The nodes require an approval for force and
     * allows_minority, so that one stolen certificate cannot override their checks. */
    Strongroom__Signature *(*sign)(void *arg, const struct sr_statement *statement,
                                   struct sr_arena *arena);
    void *arg;
    /* The timers and notes of sr_failover_plan, which decide how long it waits, and when it
     * continues without a member. Safety does not depend on them. Initialize the struct to zero. A
     * caller that does not make a planned call must restore the last three fields. Otherwise the
     * plan would exclude a member for missing a call that was never sent. */
    struct sr_failover_progress {
        /* The term of the newest promotion seen so far. A higher one shows a new cluster, for which
         * the waits start again. */
        uint64_t term;
        uint64_t since_ms;    /* when that appeared */
        uint64_t deadline_ms; /* for members to detach from that cluster; 0: none was called */
        /* The cluster whose source this run has called. The plan never replaces it, or it would
         * keep promoting while the source restarts. */
        uint64_t promoted_id;
        bool has_restarted; /* it has made members restart, which do not respond meanwhile */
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
    /* Why the run waits or fails; static. A remedy follows after a colon. For a wait, it applies
     * only if the wait does not end by itself. */
    const char *reason;
    const char *referent; /* the cluster or region that the reason refers to; NULL: none */
    struct sr_statuses members;
    enum sr_failover_method method;
    sr_failover_request request;
};

/* Returns the next step, and updates run->progress. It can return WAIT or CALL indefinitely, so the
 * caller needs its own timeout. The result of a call is not passed back, because the next survey
 * shows whether it has taken effect. The result points into @survey, @run, and @arena. The arena
 * must be unlimited, because a failed allocation aborts the process. */
struct sr_failover_step sr_failover_plan(struct sr_failover_run *run,
                                         const struct sr_failover_survey *survey,
                                         struct sr_arena *arena);
/* Returns the member whose log @run would continue, or NULL if that does not respond. Pure. A dry
 * run uses it to show what would be lost. */
const sr_failover_status *sr_failover_source(const struct sr_failover_run *run,
                                             const struct sr_failover_survey *survey);

#endif
