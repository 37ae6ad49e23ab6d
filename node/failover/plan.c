/* SPDX-License-Identifier: Apache-2.0
 *
 * Plans a promotion, which makes the standbys of a region a new cluster after the voters are lost.
 * The new cluster continues the log of the most advanced standby, the source.
 *
 * The standbys agree on the source and the new voters with single-decree Paxos (decision 0138).
 * They are its acceptors, and this file is its proposer. It derives each step from a survey, which
 * has the current statuses of the members, so any run can continue the work of another:
 *
 *   1. Find the latest cluster. A member's lineage lists the promotions that led to its cluster.
 *   2. If the region has a leader, wait for the other voters, and finish.
 *   3. Wait if the region may still elect one, and reject a promotion that is not safe.
 *   4. Otherwise make the next call. Detach stores a proposal and freezes the logs, Decide accepts
 *      it, and Promote restarts the source in the new cluster.
 *
 * The plan joins the round of another run if it can, so that two operators do not outbid each
 * other. The nodes check the safety of each step themselves (acceptor.h). Repeating those checks
 * here gives the operator a remedy before any standby is detached.
 */
#include "node/failover/plan.h"

#include <string.h>

#include "base/check.h"
#include "node/failover/position.h"
#include "proto/lineage.h"
#include "storage/state/cluster/cluster_command.h"

/* For how long after it first sees a cluster the run waits for an obstacle to disappear. Members
 * still report a lost leader for two election timeouts, so a run that starts right after the
 * disaster would otherwise be rejected. */
#define LEADER_WAIT_MS 5000
/* How long to wait for an election that the region may be able to hold. It is longer than the
 * default timeout of the rollback detection that a restarted member runs first. */
#define ELECTION_WAIT_MS 15000
/* How long to wait for a member that responds, but cannot detach, as with a full disk. The run then
 * continues without it, if the others are enough. */
#define DETACH_WAIT_MS 5000

/* The latest cluster in a survey. */
struct view {
    const char *region;
    const sr_failover_status *newest; /* has its latest membership; NULL: no member responds */
    struct sr_statuses acceptors;     /* that respond */
    size_t acceptor_count;            /* including the others */
    bool has_followers; /* members of the region are in a predecessor, and will follow or stop */
    bool has_leader;    /* in any region */
    bool is_starting;   /* an acceptor has just started, and may yet find a leader */
};

struct plan {
    struct sr_failover_run *run;
    struct view view;
    uint64_t now_ms;
    uint64_t waited_ms; /* since the run first saw this cluster */
    struct sr_arena *arena;
};

/* ---- The survey ---- */

static bool is_in(const char *region, const Strongroom__Membership *membership,
                  const sr_failover_status *status)
{
    const Strongroom__MemberInfo *member = sr_cluster_member(membership, status->header->member_id);
    return member != NULL && strcmp(member->region, region) == 0;
}

/* Epochs count the changes of a membership, and are comparable only within one cluster. An old
 * cluster that keeps running can reach a higher one than its successor. */
static bool is_newer(const sr_failover_status *a, const sr_failover_status *b)
{
    return a->header->cluster_id == b->header->cluster_id
               ? a->membership->epoch > b->membership->epoch
               : sr_lineage_successor(a->lineage, b->header->cluster_id) != NULL;
}

/* Returns the status with the latest cluster and membership, or NULL if no member of @region
 * responds. The search starts in the region, and only moves to the same cluster or a successor, so
 * an unrelated cluster is never chosen. */
static const sr_failover_status *find_newest(const char *region,
                                             const struct sr_failover_survey *survey)
{
    const sr_failover_status *newest = NULL;
    for (size_t i = 0; newest == NULL && i < survey->count; i++) {
        const sr_failover_status *status = survey->statuses[i];
        newest = is_in(region, status->membership, status) ? status : NULL;
    }
    for (size_t i = 0; newest != NULL && i < survey->count; i++) {
        newest = is_newer(survey->statuses[i], newest) ? survey->statuses[i] : newest;
    }
    return newest;
}

static struct view view_of(const char *region, const struct sr_failover_survey *survey)
{
    struct view view = {.region = region, .newest = find_newest(region, survey)};
    if (view.newest == NULL) {
        return view;
    }
    const Strongroom__Membership *membership = view.newest->membership;
    for (size_t i = 0; i < survey->count; i++) {
        const sr_failover_status *status = survey->statuses[i];
        uint64_t cluster_id = status->header->cluster_id;
        bool is_member = cluster_id == view.newest->header->cluster_id;
        if (is_member && sr_is_acceptor(membership, region, status->header->member_id)) {
            view.acceptors.of[view.acceptors.count++] = status;
            view.is_starting |= status->starting != 0;
        }
        view.has_leader |= is_member && status->leader != 0;
        view.has_followers |= is_in(region, membership, status) &&
                              sr_lineage_successor(view.newest->lineage, cluster_id) != NULL;
    }
    view.acceptor_count = sr_count_acceptors(membership, region, &view.acceptors);
    return view;
}

/* The standbys of all regions are acceptors, so that two regions cannot both be promoted. Only
 * those of the promoted region become voters. */
static struct sr_statuses in_region(const struct view *view, const struct sr_statuses *statuses)
{
    struct sr_statuses found = {0};
    for (size_t i = 0; i < statuses->count; i++) {
        if (is_in(view->region, view->newest->membership, statuses->of[i])) {
            found.of[found.count++] = statuses->of[i];
        }
    }
    return found;
}

static struct sr_statuses detached(const struct sr_statuses *statuses)
{
    struct sr_statuses found = {0};
    for (size_t i = 0; i < statuses->count; i++) {
        if (statuses->of[i]->detached) {
            found.of[found.count++] = statuses->of[i];
        }
    }
    return found;
}

static struct sr_statuses without(const struct sr_statuses *all, const struct sr_statuses *some)
{
    struct sr_statuses found = {0};
    for (size_t i = 0; i < all->count; i++) {
        if (sr_statuses_find(some, all->of[i]->header->member_id) == NULL) {
            found.of[found.count++] = all->of[i];
        }
    }
    return found;
}

/* Returns the promotion that began the cluster of @status, unless that member has applied it. The
 * member's own lineage changes when it enters the cluster, and that of its membership when it
 * applies the promotion's entry. */
static const Strongroom__Promotion *pending_promotion(const sr_failover_status *status)
{
    return sr_lineage_term(status->lineage) > sr_lineage_term(status->membership->lineage)
               ? sr_lineage_last(status->lineage)
               : NULL;
}

const sr_failover_status *sr_failover_source(const struct sr_failover_run *run,
                                             const struct sr_failover_survey *survey)
{
    struct view view = view_of(run->region, survey);
    struct sr_statuses voters = in_region(&view, &view.acceptors);
    const Strongroom__Promotion *decided = sr_latest_accepted(&view.acceptors);
    if (decided != NULL) {
        const sr_failover_status *source = sr_statuses_find(&view.acceptors, decided->voters[0]);
        if (source != NULL || !run->replaces_source) {
            return source;
        }
    }
    return voters.count > 0 ? sr_choose_source(&voters) : NULL;
}

/* ---- Requests ---- */

static struct sr_failover_step step_of(enum sr_failover_action action, const char *reason)
{
    return (struct sr_failover_step){.action = action, .reason = reason};
}

static void *copy(const struct plan *plan, const void *data, size_t size)
{
    void *memory = sr_arena_alloc(plan->arena, size);
    sr_check(memory != NULL);
    return memcpy(memory, data, size);
}

static Strongroom__Signature *sign(const struct plan *plan, struct sr_statement statement)
{
    return plan->run->sign(plan->run->arg, &statement, plan->arena);
}

/* Builds a call of @method. It carries the signed statuses, which prove to each node that a
 * majority has completed the previous step. Their membership and lineage are not signed, and are
 * omitted. The step's reason is for a run that times out at this call. */
static struct sr_failover_step call(const struct plan *plan, enum sr_failover_method method,
                                    struct sr_statuses members, uint64_t round,
                                    const Strongroom__Promotion *decision)
{
    struct sr_failover_step step = {
        SR_FAILOVER_CALL, "a standby has not stored the decision", NULL, members,
        method,           STRONGROOM__V1__FAILOVER_REQUEST__INIT};
    sr_failover_request *request = &step.request;
    sr_failover_status *statuses[SR_MEMBERS_MAX] = {0};
    for (size_t i = 0; i < plan->view.acceptors.count; i++) {
        statuses[i] = copy(plan, plan->view.acceptors.of[i], sizeof(sr_failover_status));
        statuses[i]->membership = NULL;
        statuses[i]->lineage = NULL;
    }
    request->statuses = copy(plan, statuses, sizeof(statuses));
    request->n_statuses = plan->view.acceptors.count;
    request->cluster_id = plan->view.newest->header->cluster_id;
    request->round = round;
    request->allows_minority = plan->run->allows_minority;
    request->decision = decision == NULL ? NULL : copy(plan, decision, sizeof(*decision));
    /* The signature of a decision stops the old cluster, so it is made only now that a majority has
     * accepted it. The earlier calls carry the signature of a proposal. */
    if (decision != NULL && method == SR_FAILOVER_PROMOTE) {
        request->decision->signature =
            sign(plan, sr_statement_of_promotion(SR_STATEMENT_DECISION, decision));
    }
    /* The nodes accept these overrides only with the signature of a second person. It covers the
     * request, so it is made last. */
    if (plan->run->force || plan->run->allows_minority) {
        request->approval = sign(plan, sr_statement_of_approval(request));
    }
    return step;
}

/* Builds and signs a proposal for @voters, with the source first. It names the exact position of
 * the source. While a leader is active, the logs advance until they are detached, so that position
 * can become outdated. A second proposal then follows. */
static const Strongroom__Promotion *new_decision(const struct plan *plan,
                                                 const struct sr_statuses *voters)
{
    const struct sr_failover_run *run = plan->run;
    const sr_failover_status *source = sr_choose_source(voters);
    Strongroom__Promotion decision = STRONGROOM__PROMOTION__INIT;
    uint64_t ids[SR_MEMBERS_MAX] = {source->header->member_id};
    decision.n_voters = 1;
    for (size_t i = 0; i < voters->count; i++) {
        if (voters->of[i] != source) {
            ids[decision.n_voters++] = voters->of[i]->header->member_id;
        }
    }
    decision.voters = copy(plan, ids, sizeof(ids));
    sr_decision_set_source(&decision, source);
    /* Different decisions of one run get different IDs. Setting the lowest bit excludes the ID
     * 0. */
    struct sr_statement content = sr_statement_of_promotion(SR_STATEMENT_PROPOSAL, &decision);
    decision.cluster_id = (run->random ^ sr_get_u64(content.digest)) | 1;
    decision.region = copy(plan, run->region, strlen(run->region) + 1);
    decision.decided_by = copy(plan, run->actor, strlen(run->actor) + 1);
    decision.forced = run->force;
    decision.rehearsal = run->is_rehearsal;
    /* This is the start of the run by a member's clock, and not by that of the operator's machine.
     * A rehearsal records it, to show how long the failover took. */
    decision.started_ms = plan->view.newest->time_ms - plan->now_ms;
    decision.signature = sign(plan, sr_statement_of_promotion(SR_STATEMENT_PROPOSAL, &decision));
    return copy(plan, &decision, sizeof(decision));
}

/* ---- Rounds ---- */

/* Two majorities overlap, so they cannot decide on different promotions. With allows_minority, the
 * operator has declared that the other standbys are gone, and one is enough. */
static bool are_enough(const struct plan *plan, size_t count)
{
    return count > (plan->run->allows_minority ? 0 : plan->view.acceptor_count / 2);
}

static bool is_late(const struct plan *plan)
{
    uint64_t deadline_ms = plan->run->progress.deadline_ms;
    return deadline_ms != 0 && plan->now_ms >= deadline_ms;
}

static const sr_failover_status *in_latest_round(const struct plan *plan)
{
    const struct sr_statuses *acceptors = &plan->view.acceptors;
    const sr_failover_status *latest = acceptors->of[0];
    for (size_t i = 1; i < acceptors->count; i++) {
        latest = acceptors->of[i]->round > latest->round ? acceptors->of[i] : latest;
    }
    return latest;
}

/* Returns the acceptors that the round waits for. A member that does not store a proposal in time
 * is treated like one that does not respond, if the others are enough. Otherwise one full disk
 * would block the promotion. At least one of those must be in the region, or the new cluster would
 * have no voter. */
static struct sr_statuses participants(const struct plan *plan)
{
    const struct view *view = &plan->view;
    const sr_failover_status *latest = in_latest_round(plan);
    struct sr_statuses stored =
        sr_statuses_proposing(&view->acceptors, latest->round, latest->proposal);
    return is_late(plan) && are_enough(plan, stored.count) && in_region(view, &stored).count > 0
               ? stored
               : view->acceptors;
}

/* Returns the latest round, or the next if that has another proposal than @decision. A node stores
 * only one proposal in each round. Round 0 means that none has begun. */
static uint64_t round_for(const struct plan *plan, const Strongroom__Promotion *decision)
{
    uint64_t round = in_latest_round(plan)->round;
    for (size_t i = 0; i < plan->view.acceptors.count; i++) {
        const sr_failover_status *status = plan->view.acceptors.of[i];
        if (status->round == round && !sr_decision_equals(status->proposal, decision)) {
            return round + 1;
        }
    }
    return round > 0 ? round : 1;
}

/* Returns those of @members that may get the Decide call for @decision, which is NULL for a
 * cancellation. Only the source has read the backups, so only it may know that the signer of the
 * proposal is revoked. An accepted proposal has to be finished, so no other member is called until
 * the source has accepted. Calling it first would not be enough, because its denial can arrive
 * after the call has timed out. */
static struct sr_statuses may_accept(const struct sr_statuses *members,
                                     const Strongroom__Promotion *decision)
{
    if (decision == NULL || sr_latest_accepted(members) != NULL) {
        return *members;
    }
    /* A decision that no member has accepted was made from the statuses of @members, or checked
     * against them. */
    const sr_failover_status *source = sr_statuses_find(members, decision->voters[0]);
    sr_check(source != NULL);
    return (struct sr_statuses){{source}, 1};
}

/* Returns the next call toward @decision, which is NULL for a cancellation. The last call, which
 * executes it, goes to @executors. */
static struct sr_failover_step propose(const struct plan *plan, struct sr_statuses members,
                                       const Strongroom__Promotion *decision,
                                       struct sr_statuses executors)
{
    uint64_t round = round_for(plan, decision);
    struct sr_statuses stored = sr_statuses_proposing(&members, round, decision);
    struct sr_statuses accepted = sr_statuses_accepting(&members, round, decision);
    if (are_enough(plan, accepted.count)) {
        return call(plan, decision != NULL ? SR_FAILOVER_PROMOTE : SR_FAILOVER_ATTACH, executors,
                    round, decision);
    }
    /* A majority is not enough here. The nodes compare the source with the final position of every
     * new voter, so all participants must have detached. */
    if (stored.count == members.count) {
        struct sr_statuses allowed = may_accept(&members, decision);
        return call(plan, SR_FAILOVER_DECIDE, without(&allowed, &accepted), round, decision);
    }
    if (plan->run->progress.deadline_ms == 0) {
        plan->run->progress.deadline_ms = plan->now_ms + DETACH_WAIT_MS;
    }
    /* Late members are called too, although the round no longer waits for them. One that stores the
     * proposal becomes a participant again. */
    return call(plan, SR_FAILOVER_DETACH, without(&plan->view.acceptors, &stored), round, decision);
}

/* Whether this run can continue the proposal of the @latest round, because that has the same
 * voters, and a source that is still valid. It must also be of the same kind, or the audit log
 * would misstate whether the promotion was forced. The nodes reject another operator's proposal if
 * that certificate was revoked since. So one that has reached no majority by the deadline is
 * abandoned. */
static bool can_join(const struct plan *plan, const sr_failover_status *latest,
                     const struct sr_statuses *voters)
{
    const Strongroom__Promotion *proposal = latest->proposal;
    struct sr_statuses stored =
        sr_statuses_proposing(&plan->view.acceptors, latest->round, proposal);
    return proposal != NULL && proposal->n_voters == voters->count &&
           (proposal->rehearsal != 0) == plan->run->is_rehearsal &&
           (proposal->forced != 0) == plan->run->force && sr_decision_fits(proposal, voters) &&
           (!is_late(plan) || are_enough(plan, stored.count));
}

/* Returns the next call of a promotion. Only the source gets the Promote call, and the others
 * follow when they learn of its cluster. If the source is lost, the others enter its cluster
 * without it, which is then promoted in turn. So a cluster never has two successors. */
static struct sr_failover_step promote(const struct plan *plan)
{
    struct sr_statuses members = participants(plan);
    struct sr_statuses voters = in_region(&plan->view, &members);
    /* A majority may have accepted this decision, so no other may be proposed. */
    const Strongroom__Promotion *decision = sr_latest_accepted(&members);
    if (decision == NULL) {
        const sr_failover_status *latest = in_latest_round(plan);
        decision = can_join(plan, latest, &voters) ? latest->proposal : new_decision(plan, &voters);
    }
    const sr_failover_status *source = sr_statuses_find(&plan->view.acceptors, decision->voters[0]);
    struct sr_failover_step step = propose(
        plan, members, decision, source != NULL ? (struct sr_statuses){{source}, 1} : members);
    plan->run->progress.has_restarted |= step.method == SR_FAILOVER_PROMOTE;
    if (step.method == SR_FAILOVER_PROMOTE && source != NULL) {
        plan->run->progress.promoted_id = decision->cluster_id;
    }
    return step;
}

static struct sr_failover_step cancel(const struct plan *plan)
{
    const struct view *view = &plan->view;
    struct sr_statuses members = detached(&view->acceptors);
    /* Once a promotion is accepted, a standby that does not respond may have started its cluster.
     * Only all standbys together can rule that out. */
    bool needs_all = sr_latest_accepted(&view->acceptors) != NULL && !plan->run->allows_minority;
    /* Members of a new cluster are not detached either. Reporting success then would suggest that
     * the old cluster continues. */
    if (members.count == 0) {
        return view->has_followers || pending_promotion(view->newest) != NULL
                   ? step_of(SR_FAILOVER_REJECT,
                             "the new cluster already exists: run the command without --cancel")
                   : step_of(SR_FAILOVER_DONE, NULL);
    }
    if (needs_all ? view->acceptors.count < view->acceptor_count
                  : !are_enough(plan, view->acceptors.count)) {
        return step_of(plan->waited_ms < LEADER_WAIT_MS ? SR_FAILOVER_WAIT : SR_FAILOVER_REJECT,
                       "too few standbys respond to cancel the unfinished promotion: start the "
                       "others, or if they can never run again, use --i-know-they-are-gone");
    }
    return propose(plan, needs_all ? view->acceptors : participants(plan), NULL, members);
}

/* ---- The region has a leader ---- */

static const sr_failover_status *find_leader(const struct sr_statuses *members)
{
    for (size_t i = 0; i < members->count; i++) {
        if (members->of[i]->leader == members->of[i]->header->member_id) {
            return members->of[i];
        }
    }
    return NULL;
}

static struct sr_failover_step finish(const struct plan *plan, const struct sr_statuses *voters,
                                      const sr_failover_status *leader)
{
    const Strongroom__Promotion *promotion = sr_lineage_last(leader->lineage);
    /* A rerun after a finished promotion succeeds. If no promotion has made this region the
     * primary, success would report a failover that never happened. */
    if (promotion == NULL || strcmp(promotion->region, plan->view.region) != 0) {
        return step_of(SR_FAILOVER_REJECT, "this region is the primary, and has a leader");
    }
    if (pending_promotion(leader) != NULL) {
        return step_of(SR_FAILOVER_WAIT, "a majority of the new voters has not caught up");
    }
    if (detached(voters).count > 0) {
        /* A run that found no leader has begun another promotion just before the election. A
         * detached voter would never catch up, so that promotion is canceled. */
        return cancel(plan);
    }
    if (plan->view.has_followers || leader->voters_ready < voters->count) {
        return step_of(SR_FAILOVER_WAIT, "the new cluster serves, and clients can move to it, but "
                                         "not all of its voters have caught up");
    }
    return (struct sr_failover_step){.action = SR_FAILOVER_DONE, .members = {{leader}, 1}};
}

/* ---- It has none ---- */

/* Returns why the region may get a leader without a new decision, or NULL. */
static const char *reason_to_wait(const struct plan *plan)
{
    const struct view *view = &plan->view;
    const Strongroom__Promotion *decided = sr_latest_accepted(&view->acceptors);
    const Strongroom__Promotion *pending = pending_promotion(view->newest);
    const Strongroom__Promotion *last = decided != NULL ? decided : pending;
    bool has_source = last != NULL && sr_statuses_find(&view->acceptors, last->voters[0]) != NULL;
    uint64_t cluster_id = decided != NULL ? decided->cluster_id : view->newest->header->cluster_id;
    bool is_own = plan->run->progress.promoted_id == cluster_id;
    /* --new-source must not replace a cluster that this run has just started. Its source does not
     * respond while it restarts, and the run would keep promoting. */
    bool gives_up = plan->run->replaces_source && !is_own &&
                    plan->waited_ms >= (has_source ? ELECTION_WAIT_MS : LEADER_WAIT_MS);
    if (last != NULL && !has_source && !gives_up) {
        return "the promotion is decided, but its source does not respond: its log shows whether "
               "it is still reading the backups. Otherwise start it, or if it is lost, use "
               "--new-source";
    }
    if (decided == NULL && pending != NULL && !gives_up) {
        return "the new cluster has not elected a leader: start its voters, or if they are lost, "
               "use --new-source";
    }
    /* A region with voters can elect a leader by itself, which loses no write. A cluster that this
     * run has started gets unlimited time for that, or the run would promote it again. */
    bool may_elect = is_own || (plan->waited_ms < ELECTION_WAIT_MS &&
                                sr_region_has_voters(view->newest->membership, view->region));
    /* Members that are still in a predecessor are about to enter this cluster, and may complete its
     * quorum. */
    return view->has_followers || (last == NULL && may_elect)
               ? "the region has not elected a leader"
               : NULL;
}

/* Counts the acceptors to which the responding ones are a majority. Each uses its own membership,
 * which may be outdated. If too few agree, the run would detach some standbys, and then time out
 * because the others reject it. */
static size_t count_agreeing(const struct sr_statuses *acceptors)
{
    size_t count = 0;
    for (size_t i = 0; i < acceptors->count; i++) {
        const Strongroom__Membership *membership = acceptors->of[i]->membership;
        const Strongroom__MemberInfo *self =
            sr_cluster_member(membership, acceptors->of[i]->header->member_id);
        size_t known = 0;
        for (size_t j = 0; self != NULL && j < acceptors->count; j++) {
            known += sr_is_acceptor(membership, self->region, acceptors->of[j]->header->member_id);
        }
        count +=
            self != NULL && known > sr_count_acceptors(membership, self->region, acceptors) / 2;
    }
    return count;
}

/* Returns why the run must not proceed, or NULL. Most of the reasons are rules of the nodes. */
static const char *reason_to_reject(const struct plan *plan)
{
    const struct view *view = &plan->view;
    if (view->newest->membership->epoch == 0) {
        return "no standby has stored the cluster's membership yet";
    }
    if (view->has_leader && !plan->run->force) {
        return "the primary region still has a quorum: use `strongroom cluster switchover`, or "
               "--force and a second certificate to stop it and lose its latest writes";
    }
    const Strongroom__Promotion *decided = sr_latest_accepted(&view->acceptors);
    /* An accepted decision can only be repeated. Finishing one of the other kind would let an
     * exercise stop the real cluster, or leave a real failover with a cluster that stops no
     * other. */
    if (decided != NULL && (decided->rehearsal != 0) != plan->run->is_rehearsal) {
        return decided->rehearsal
                   ? "a rehearsal is already decided: finish it with --rehearsal, or use --cancel"
                   : "a real promotion is already decided, so this cannot be a rehearsal";
    }
    if (are_enough(plan, view->acceptors.count)) {
        return decided != NULL || plan->run->allows_minority ||
                       are_enough(plan, count_agreeing(&view->acceptors))
                   ? NULL
                   : "some standbys missed a change of the membership: if no member that is down "
                     "can have been promoted, use --i-know-they-are-gone";
    }
    /* In a region with voters, the operator has probably reached a surviving voter by mistake, and
     * must not be advised to promote that one alone. */
    return sr_region_has_voters(view->newest->membership, view->region)
               ? "this region has the voters, but no majority: to fail over to another region, "
                 "name it with --region"
               : "too few standbys respond for a majority: start the others, or if they can never "
                 "run again, use --i-know-they-are-gone";
}

/* Returns a region whose standby has entries that a new decision for @voters would lose, or NULL.
 * While a leader is active, the logs differ by what is in transit. So there is no check then, nor
 * once a promotion has begun. */
static const char *find_region_ahead(const struct view *view, const struct sr_statuses *voters)
{
    if (view->has_leader || detached(&view->acceptors).count > 0) {
        return NULL;
    }
    const sr_failover_status *best = sr_choose_source(&view->acceptors);
    const sr_failover_status *source = sr_choose_source(voters);
    return !is_in(view->region, view->newest->membership, best) &&
                   sr_position_is_ahead(&(struct sr_position){.last_index = best->last_index,
                                                              .last_term = best->last_term},
                                        &(struct sr_position){.last_index = source->last_index,
                                                              .last_term = source->last_term})
               ? sr_cluster_member(view->newest->membership, best->header->member_id)->region
               : NULL;
}

/* Whether a majority of the region's standbys is missing from @voters. A change of access, such as
 * a revocation, is *witnessed* once a majority in each region has it, and must then survive a
 * failover (decision 0204). With a majority missing, all of @voters may lack one. The standbys of
 * other regions can still make them a majority of the acceptors. */
static bool may_lack_witnessed(const struct view *view, const struct sr_statuses *voters)
{
    const Strongroom__Membership *membership = view->newest->membership;
    size_t count = 0;
    size_t missing = 0;
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        /* As for witnesses, a slot that no node has used does not count. */
        if (member->standby && member->feature_level > 0 &&
            strcmp(member->region, view->region) == 0) {
            count++;
            missing += sr_statuses_find(voters, member->id) == NULL;
        }
    }
    return 2 * missing > count;
}

/* Begins or continues a decision, unless the operator has to choose first. */
static struct sr_failover_step decide(const struct plan *plan, const struct sr_statuses *voters)
{
    const struct sr_failover_run *run = plan->run;
    /* A standby cannot distinguish a lost region from a lost link, but a running cluster keeps
     * storing heartbeats at its backup targets. A rehearsal stops no cluster, so it ignores
     * them. */
    const sr_failover_status *reporter = sr_find_recent_heartbeat(&plan->view.acceptors);
    if (reporter != NULL && !run->force && !run->is_rehearsal) {
        struct sr_failover_step step = step_of(
            SR_FAILOVER_REJECT, "a backup target shows a running cluster: use --rehearsal for an "
                                "exercise, or --force and a second certificate to replace it");
        step.referent = reporter->heartbeat;
        return step;
    }
    /* Such a standby reports no leader even if the primary region is healthy, and rejects a
     * promotion without an approval. The wait is limited, so that one that keeps restarting cannot
     * block the others. */
    if (plan->view.is_starting && !run->force && plan->waited_ms < ELECTION_WAIT_MS) {
        return step_of(SR_FAILOVER_WAIT, "a standby has just started, and may yet find a leader");
    }
    struct sr_failover_step step = step_of(
        SR_FAILOVER_REJECT, "another region has later log entries, so choose one with --region");
    /* An operator who has named the region has already made that choice. */
    step.referent = run->is_region_implied ? find_region_ahead(&plan->view, voters) : NULL;
    /* Naming the region accepts the loss of later writes, but not of a witnessed change. A majority
     * of all standbys includes a majority of some region, so one of them has every such change. If
     * none is ahead, the source has them too. */
    if (!run->is_region_implied && !run->allows_minority &&
        may_lack_witnessed(&plan->view, voters)) {
        step.reason = "this region may lack a witnessed change of access: start its other "
                      "standbys, or promote the region that has later log entries";
        step.referent = find_region_ahead(&plan->view, voters);
    }
    return step.referent != NULL ? step : promote(plan);
}

struct sr_failover_step sr_failover_plan(struct sr_failover_run *run,
                                         const struct sr_failover_survey *survey,
                                         struct sr_arena *arena)
{
    struct plan plan = {run, view_of(run->region, survey), survey->now_ms, 0, arena};
    struct sr_statuses voters = in_region(&plan.view, &plan.view.acceptors);
    /* The members may all be restarting into a new cluster, so this is no rejection. The caller's
     * timeout ends this wait, like the others that have no limit here. */
    if (plan.view.newest == NULL || voters.count == 0) {
        return step_of(SR_FAILOVER_WAIT, "no standby of the region responds");
    }
    uint64_t term = sr_lineage_term(plan.view.newest->lineage);
    /* A promotion has created a new cluster, which gets the full time for each wait. */
    if (term > run->progress.term) {
        run->progress.term = term;
        run->progress.since_ms = survey->now_ms;
        run->progress.deadline_ms = 0;
    }
    plan.waited_ms = survey->now_ms - run->progress.since_ms;
    const sr_failover_status *leader = find_leader(&voters);
    if (run->cancels || leader != NULL) {
        return run->cancels ? cancel(&plan) : finish(&plan, &voters, leader);
    }
    const char *reason = reason_to_wait(&plan);
    if (reason != NULL) {
        return step_of(SR_FAILOVER_WAIT, reason);
    }
    reason = reason_to_reject(&plan);
    if (reason != NULL) {
        /* Members restart when they enter a new cluster, and do not respond meanwhile. So the
         * obstacle is not final if this run has caused restarts, or if an earlier survey has shown
         * a later cluster than this one does. */
        bool waits = plan.waited_ms < LEADER_WAIT_MS || term < run->progress.term ||
                     (run->progress.has_restarted && !plan.view.has_leader);
        return step_of(waits ? SR_FAILOVER_WAIT : SR_FAILOVER_REJECT, reason);
    }
    return decide(&plan, &voters);
}
