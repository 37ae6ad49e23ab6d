/* SPDX-License-Identifier: Apache-2.0
 *
 * Enforces the rules of a promotion, which makes the standbys of a region a new cluster after the
 * voters are lost. The new cluster continues the log of one standby, the source.
 *
 * A cluster must not get two successors, even if the command is interrupted, runs twice at once, or
 * is malicious. So the standbys are the acceptors of single-decree Paxos (decision 0138). In
 * numbered rounds, they agree on a decision, which names the source and the new voters. A NULL
 * decision is a cancellation. Each request carries statuses that the standbys have signed, as the
 * proof that a majority has completed the previous step:
 *
 *   1. Detach stores a proposal, and makes the node ignore its leader, so that its log is final.
 *   2. Decide accepts a proposal that a majority has stored.
 *   3. Promote, or Attach for a cancellation, executes what a majority has accepted.
 *
 * These invariants hold unless two operators declare that the other standbys are gone:
 *
 *   - A node stores one proposal in each round, and rejects earlier rounds. So only one proposal
 *     can reach a majority, even if two operators use the same round.
 *   - Once a majority has accepted a promotion, later rounds can only repeat it, unless all
 *     standbys cancel it together.
 */
#include "node/failover/acceptor.h"

#include <string.h>

#include "node/datadir/lineage_file.h"
#include "node/failover/quorum.h"
#include "proto/generation.h"
#include "proto/lineage.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/cluster/cluster_command.h"
#include "storage/state/takeover/promotion.h"

/* For how long a status shows that its member has no leader. Includes the clocks' difference. With
 * older statuses, a promotion needs a second certificate (check_recent). */
#define STATUS_AGE_MS_MAX 30000

void sr_failover_describe(const Strongroom__V1__LineageFile *file,
                          const struct sr_consensus_info *info, struct sr_store *store,
                          sr_failover_status *status)
{
    struct sr_store_point point;
    sr_store_point(store, &point);
    sr_buf_close(&point.configuration);
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    /* The generation ranks the clusters that have held this store. The decision needs it to give
     * the new cluster a higher one, which stops the old cluster. */
    Strongroom__Generation generation =
        sr_generation_of(membership, file->lineage, status->header->cluster_id);
    status->store_id = generation.store_id;
    status->generation_number = generation.number;
    status->lineage = file->lineage;
    status->detached = file->detached;
    status->round = file->round;
    status->proposal = file->proposal;
    status->accepted_round = file->accepted_round;
    status->accepted = file->accepted;
    status->term = info->term;
    /* Until the node is detached, the store can have advanced since @info was read. The status must
     * not show more entries applied than its log has, because check_request would reject a decision
     * with that position as malformed. */
    status->last_index = info->last_index > point.index ? info->last_index : point.index;
    status->last_term = info->last_term;
    status->leader = info->active_leader;
    status->starting = info->is_starting;
    /* A heartbeat at a backup target shows a running cluster only if it is later than this last
     * contact with a leader. */
    status->contact_ms =
        status->time_ms > info->leader_silence_ms ? status->time_ms - info->leader_silence_ms : 0;
    status->applied_index = point.index;
    status->applied_term = point.term;
    status->revision = point.revision;
    status->revision_time_ms = point.commit_ms;
    /* The decision records this, so that the old cluster's later audit entries can be exported. */
    status->audit_entry = sr_store_audit_span(store).head.number;
}

/* A call that is being checked. */
struct check {
    const struct sr_failover_call *call;
    const sr_failover_request *request;
    const sr_failover_status *own;
    const struct sr_verifier *verifier;
    const char *region;           /* of this node */
    struct sr_statuses acceptors; /* the request's statuses that this node has verified */
    /* The same, and those of members that were added after this node's membership. These can be
     * voters of the new cluster, but count toward no majority. */
    struct sr_statuses members;
    struct sr_err *err;
};

static int reject(const struct check *check, const char *reason)
{
    return sr_err_set(check->err, SR_REJECTED, "%s", reason);
}

/* ---- Checks of every call ---- */

static int check_request(struct check *check)
{
    const sr_failover_request *request = check->request;
    const sr_failover_status *own = check->own;
    const Strongroom__Promotion *decision = request->decision;
    const Strongroom__MemberInfo *self = sr_cluster_member(own->membership, own->header->member_id);
    if (request->cluster_id != own->header->cluster_id) {
        return reject(check, "this node belongs to another cluster");
    }
    /* Voters can be acceptors too, as when a promoted cluster has lost its source. The last test
     * keeps these calls from freezing the voters of a cluster that has no standbys, and was never
     * promoted. */
    if (self == NULL || !sr_is_acceptor(own->membership, self->region, self->id) ||
        !sr_membership_allows_promotion(own->membership)) {
        return reject(check, "this node is not a standby");
    }
    check->region = self->region;
    /* The clock bounds the round, so that no caller can use up all rounds, and round 0 means that
     * none has begun. Promote needs a decision, and Attach must have none. The decision must extend
     * the lineage, the list of promotions so far: its term must be higher than theirs, and its
     * cluster ID must not be a predecessor's, because members order promotions by term, and find
     * their successor by cluster ID. */
    if (request->round == 0 || request->round > own->time_ms ||
        request->n_statuses > SR_MEMBERS_MAX ||
        check->call->method == (decision == NULL ? SR_FAILOVER_PROMOTE : SR_FAILOVER_ATTACH) ||
        (decision != NULL &&
         (!sr_promotion_is_valid(decision) || decision->from_cluster_id != request->cluster_id ||
          decision->term <= sr_lineage_term(own->lineage) ||
          sr_lineage_successor(own->lineage, decision->cluster_id) != NULL))) {
        return reject(check, "the request is malformed");
    }
    return request->round < own->round ? reject(check, "a later round has begun") : SR_OK;
}

/* Collects the statuses that their members have signed. A repeated one is skipped, or one standby
 * could pass for a majority. One that does not verify is skipped too, and is no error, so that one
 * member cannot block the others. */
static void read_statuses(struct check *check)
{
    const Strongroom__Membership *membership = check->own->membership;
    for (size_t i = 0; i < check->request->n_statuses; i++) {
        const sr_failover_status *status = check->request->statuses[i];
        if (status->header == NULL || status->header->cluster_id != check->request->cluster_id ||
            sr_statuses_find(&check->members, status->header->member_id) != NULL) {
            continue;
        }
        uint64_t id = status->header->member_id;
        const Strongroom__MemberInfo *member = sr_cluster_member(membership, id);
        /* This node has no name for a member that has joined while it was lagging. It then verifies
         * only that the signer has a peer certificate, which is why such a status counts toward no
         * majority. */
        bool is_known = member != NULL && member->name[0] != 0;
        if (status->signature == NULL ||
            (is_known && !sr_is_acceptor(membership, check->region, id)) ||
            sr_statement_verify(check->verifier, status->signature, sr_statement_of_status(status),
                                is_known ? member->name : status->signature->name,
                                &(struct sr_err){0}) != SR_OK) {
            continue;
        }
        check->members.of[check->members.count++] = status;
        if (is_known) {
            check->acceptors.of[check->acceptors.count++] = status;
        }
    }
}

/* A leader steps down when it loses its quorum, so one standby that still hears a leader shows that
 * the old cluster can accept writes. */
static bool is_primary_alive(const struct check *check)
{
    bool is_alive = check->own->leader != 0;
    for (size_t i = 0; i < check->acceptors.count; i++) {
        is_alive = is_alive || check->acceptors.of[i]->leader != 0;
    }
    return is_alive;
}

/* Whether a standby has read a heartbeat at a backup target that shows a running cluster. That
 * distinguishes a lost link from a lost region. This node uses its current status, because the
 * caller may have omitted it, or sent an old one. */
static bool has_recent_heartbeat(const struct check *check)
{
    struct sr_statuses statuses = {{check->own}, 1};
    for (size_t i = 0; i < check->acceptors.count; i++) {
        if (check->acceptors.of[i]->header->member_id != check->own->header->member_id) {
            statuses.of[statuses.count++] = check->acceptors.of[i];
        }
    }
    return sr_find_recent_heartbeat(&statuses) != NULL;
}

/* Requires an approval, which is the signature of a second person, for a call that could stop a
 * running cluster or create a second successor. One stolen certificate is then not enough for that.
 * SR_KEY reaches the command as a denial, which ends its run, whereas it tries again after
 * SR_REJECTED. A cancellation stops no cluster, so it needs an approval only for a minority. */
static int check_approval(const struct check *check)
{
    const sr_failover_request *request = check->request;
    if (request->approval != NULL) {
        if (strcmp(request->approval->name, check->call->actor) == 0) {
            return sr_err_set(check->err, SR_KEY, "the second certificate must have another name");
        }
        if (sr_statement_verify(check->verifier, request->approval,
                                sr_statement_of_approval(request), NULL, check->err) != SR_OK) {
            check->err->status = SR_KEY;
            return sr_err_prefix(check->err, "the second certificate");
        }
        return SR_OK;
    }
    if (request->allows_minority) {
        return sr_err_set(check->err, SR_KEY, "a minority needs a second certificate");
    }
    if (request->decision != NULL && is_primary_alive(check)) {
        return sr_err_set(check->err, SR_KEY,
                          "the primary region still has a quorum, so a promotion needs a second "
                          "certificate");
    }
    /* A rehearsal is an exercise on copies. It stops no cluster, so the real one may be running. */
    if (request->decision != NULL && !request->decision->rehearsal && has_recent_heartbeat(check)) {
        return sr_err_set(
            check->err, SR_KEY,
            "a backup target shows a running cluster, so a promotion needs a second certificate");
    }
    return request->decision != NULL && check->own->starting
               ? reject(check, "this node has just started, and may yet hear from a leader")
               : SR_OK;
}

/* Rejects the promotion of a region that already serves, and voters from other regions. Unlike the
 * conditions in check_approval, these cannot be overridden by an approval. */
static int check_region(const struct check *check)
{
    const Strongroom__Promotion *decision = check->request->decision;
    const Strongroom__Membership *membership = check->own->membership;
    const Strongroom__MemberInfo *leader = sr_cluster_member(membership, check->own->leader);
    if (leader != NULL && strcmp(leader->region, check->region) == 0) {
        return reject(check, "this region has a leader");
    }
    for (size_t i = 0; i < decision->n_voters; i++) {
        const Strongroom__MemberInfo *voter = sr_cluster_member(membership, decision->voters[i]);
        /* An unknown voter may have been added while this node was lagging, so it is no error. */
        if (voter != NULL && strcmp(voter->region, decision->region) != 0) {
            return reject(check, "the voters must be members of the promoted region");
        }
    }
    return SR_OK;
}

/* Returns the number of acceptors of which a majority is needed. It includes the standbys of all
 * regions, or two regions could each be promoted. A member that is not known to have ever started
 * counts only if it has sent a status. */
static size_t count_all(const struct check *check)
{
    return sr_count_acceptors(check->own->membership, check->region, &check->acceptors);
}

/* With allows_minority, the operator declares that the other standbys are gone, and one is enough.
 * check_approval has required a second certificate for that. */
static int check_majority(const struct check *check, size_t count, const char *what)
{
    return count > (check->request->allows_minority ? 0 : count_all(check) / 2)
               ? SR_OK
               : sr_err_set(check->err, SR_REJECTED,
                            "no majority: %zu of %zu standbys have signed that they %s", count,
                            count_all(check), what);
}

/* Statuses from a past outage must not promote a standby after the primary region has returned. A
 * cancellation is exempt, because it stops no cluster. So is an approved call, which may replace a
 * running cluster anyway. */
static int check_recent(const struct check *check)
{
    size_t count = 0;
    for (size_t i = 0; i < check->acceptors.count; i++) {
        count += check->acceptors.of[i]->time_ms + STATUS_AGE_MS_MAX >= check->own->time_ms;
    }
    return count > count_all(check) / 2 || check->request->decision == NULL ||
                   check->request->approval != NULL
               ? SR_OK
               : sr_err_set(check->err, SR_REJECTED,
                            "the statuses are too old: correct the standbys' clocks, or use "
                            "--force and a second certificate");
}

/* ---- The steps ---- */

/* Checks the operator's signature. A proposal is signed by the operator who has made it, although
 * another one may pass it on. A decision is signed by the caller, who may be finishing another
 * operator's promotion. Only the second kind stops old members, so a mere proposal cannot do
 * that. */
static int check_signature(const struct check *check, enum sr_statement_kind kind)
{
    const Strongroom__Promotion *decision = check->request->decision;
    if (sr_statement_verify(check->verifier, decision->signature,
                            sr_statement_of_promotion(kind, decision), NULL, check->err) != SR_OK) {
        return sr_err_prefix(check->err, "the decision");
    }
    const char *signer = kind == SR_STATEMENT_PROPOSAL ? decision->decided_by : check->call->actor;
    return strcmp(decision->signature->name, signer) == 0
               ? SR_OK
               : reject(check, "the decision is signed by another operator");
}

static int check_detach(const struct check *check)
{
    const sr_failover_request *request = check->request;
    if (request->round == check->own->round &&
        !sr_decision_equals(request->decision, check->own->proposal)) {
        return reject(check, "this round has another proposal");
    }
    /* An accepted decision must be finished, even if its operator was revoked since. */
    bool is_new = request->decision != NULL &&
                  !sr_decision_equals(request->decision, sr_latest_accepted(&check->acceptors));
    if (is_new) {
        SR_TRY(check_signature(check, SR_STATEMENT_PROPOSAL));
    }
    /* A detached standby stops replicating, so it must not detach for a promotion that has too few
     * participants to succeed. */
    return check_majority(check, check->acceptors.count, "take part");
}

/* @status must be this node's or an acceptor's, so that its member is in the membership. */
static bool is_omitted(const struct check *check, const sr_failover_status *status)
{
    const Strongroom__Promotion *decision = check->request->decision;
    const Strongroom__MemberInfo *member =
        sr_cluster_member(check->own->membership, status->header->member_id);
    return strcmp(member->region, decision->region) == 0 &&
           !sr_promotion_has_voter(decision, member->id);
}

/* Whether the decision leaves out a standby of the region that has stored the proposal. The source
 * is compared only with the other voters, so the caller could otherwise make any standby the
 * source, by naming no other voter. */
static bool omits_voter(const struct check *check, const struct sr_statuses *stored)
{
    bool omits = is_omitted(check, check->own);
    for (size_t i = 0; i < stored->count; i++) {
        omits = omits || is_omitted(check, stored->of[i]);
    }
    return omits;
}

static int check_decide(const struct check *check)
{
    const sr_failover_request *request = check->request;
    const Strongroom__Promotion *decision = request->decision;
    struct sr_statuses stored = sr_statuses_proposing(&check->acceptors, request->round, decision);
    struct sr_statuses members = sr_statuses_proposing(&check->members, request->round, decision);
    const Strongroom__Promotion *earlier = sr_latest_accepted(&stored);
    if (check->own->round != request->round ||
        !sr_decision_equals(decision, check->own->proposal)) {
        return reject(check, "this node has not stored the proposal");
    }
    /* A standby that is missing may already have started the decided cluster. Only if all have
     * moved to this round is it certain that none has acted on the earlier decision, or will. */
    if (earlier != NULL && decision == NULL && stored.count < count_all(check) &&
        !request->allows_minority) {
        return reject(check, "only all standbys together can cancel a decision");
    }
    /* This is the rule of Paxos: a majority may have accepted the earlier decision. */
    if (earlier != NULL && decision != NULL && !sr_decision_equals(decision, earlier)) {
        return reject(check, "another promotion is already decided");
    }
    /* The source and the voters are checked only for a new decision. An earlier one has passed
     * these checks, and must be finished even if some of its voters no longer respond. */
    if (earlier == NULL && decision != NULL && !sr_decision_fits(decision, &members)) {
        return reject(check, "the source is not the most advanced of the detached voters");
    }
    if (earlier == NULL && decision != NULL && omits_voter(check, &stored)) {
        return reject(check, "the decision omits a standby of the region that has stored it");
    }
    return check_majority(check, stored.count, "have stored the proposal");
}

/* Checks a Promote or an Attach. This node need not have accepted the decision itself, because the
 * signed statuses of a majority prove it. A cancellation has no decision that could be signed. */
static int check_decided(const struct check *check)
{
    const sr_failover_request *request = check->request;
    SR_TRY(check_majority(
        check, sr_statuses_accepting(&check->acceptors, request->round, request->decision).count,
        "have accepted the decision"));
    return request->decision != NULL ? check_signature(check, SR_STATEMENT_DECISION) : SR_OK;
}

/* ---- The next file ---- */

/* Returns a copy of @file that records the promoted cluster, which the node enters at its next
 * start. The revision and the other members are provisional. The source corrects them when it has
 * applied its whole log. */
static Strongroom__V1__LineageFile *with_successor(const struct check *check,
                                                   Strongroom__V1__LineageFile file)
{
    const Strongroom__Signature *approval = check->request->approval;
    Strongroom__Promotion promotion = *check->request->decision;
    Strongroom__Promotion *promotions[SR_PROMOTIONS_MAX];
    Strongroom__Lineage successor = STRONGROOM__LINEAGE__INIT;
    uint64_t others[SR_MEMBERS_MAX];
    size_t count = file.lineage == NULL ? 0 : file.lineage->n_promotions;
    promotion.time_ms = check->own->time_ms;
    promotion.approved_by = approval != NULL ? approval->name : NULL;
    sr_promotion_complete(&promotion, check->own->membership, promotion.committed_revision, 0,
                          others);
    /* A full lineage drops its oldest promotion, to make space for the new one. A member of the
     * cluster before that one is then rejected as one of another cluster. */
    for (size_t i = count == SR_PROMOTIONS_MAX; i < count; i++) {
        promotions[successor.n_promotions++] = file.lineage->promotions[i];
    }
    promotions[successor.n_promotions++] = &promotion;
    successor.promotions = promotions;
    file.successor = &successor;
    /* The audit entry of the promotion is written after the restart, when the operator's connection
     * is gone. */
    file.client = check->call->client;
    return sr_lineage_file_copy(&file);
}

/* Returns a copy of @file after a Detach, a Decide, or an Attach. Detach stores the proposal, and
 * Decide accepts the stored one. Attach does both, because this node may have missed the round in
 * which a majority has accepted the cancellation. */
static Strongroom__V1__LineageFile *with_round(const struct check *check,
                                               Strongroom__V1__LineageFile file)
{
    const sr_failover_request *request = check->request;
    enum sr_failover_method method = check->call->method;
    if (method != SR_FAILOVER_DECIDE) {
        file.round = request->round;
        file.proposal = request->decision;
    }
    if (method != SR_FAILOVER_DETACH) {
        file.accepted_round = file.round;
        file.accepted = file.proposal;
    }
    /* A proposed cancellation does not detach a node. Nor does it attach one, because the promotion
     * can still be decided, and relies on this node's log. */
    file.detached = method != SR_FAILOVER_ATTACH && (file.detached || request->decision != NULL);
    return sr_lineage_file_copy(&file);
}

int sr_failover_accept(const Strongroom__V1__LineageFile *file, const sr_failover_status *own,
                       const struct sr_verifier *verifier, const struct sr_failover_call *call,
                       Strongroom__V1__LineageFile **ret, struct sr_err *err)
{
    struct check check = {
        .call = call, .request = call->request, .own = own, .verifier = verifier, .err = err};
    /* This node has executed a promotion. If it took part in a later round, it could help to cancel
     * a cluster that it is about to start. */
    if (sr_lineage_successor(file->successor, own->header->cluster_id) != NULL) {
        return reject(&check, "this node is restarting in the new cluster");
    }
    SR_TRY(check_request(&check));
    read_statuses(&check);
    if (call->request->decision != NULL) {
        SR_TRY(check_region(&check));
    }
    SR_TRY(check_approval(&check));
    SR_TRY(call->method == SR_FAILOVER_DETACH   ? check_detach(&check)
           : call->method == SR_FAILOVER_DECIDE ? check_decide(&check)
                                                : check_decided(&check));
    /* A missing majority would fail this check too, so it comes last, or the error would wrongly
     * blame the clocks. */
    SR_TRY(check_recent(&check));
    *ret = call->method == SR_FAILOVER_PROMOTE ? with_successor(&check, *file)
                                               : with_round(&check, *file);
    return SR_OK;
}
