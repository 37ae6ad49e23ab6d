/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects a rolled-back data directory at startup (decision 0025; the model is
 * docs/models/rollback.pml). A member cannot know whether its disk has lost votes or acknowledged
 * entries, so it assumes that it has:
 *
 *   1. It neither follows nor votes until every other voter has reported its term and log.
 *   2. It casts no further vote in the highest reported term.
 *   3. It votes only for a log that is as up to date as the best reported one, the *floor*, until
 *      its own log is.
 *
 * The timeout ends the wait of rule 1, and then that of rule 3. If a peer recorded more for this
 * member than it now has, the rollback is certain. That peer's log position is then stored as a
 * *finding*, a floor that survives timeouts and restarts.
 *
 * Raft assumes that a disk keeps what it has synced (Raft thesis, section 3.8). A restored disk
 * snapshot breaks that: the member could vote twice in a term, or elect a leader that lacks an
 * acknowledged write. A quorum of reports is not enough for rule 1, because the missing voter may
 * be the one that counted the lost vote. The timeout exists because one dead machine would
 * otherwise cause an outage at the next restart.
 *
 * A *run* is the random number of one start of a process. A *round* is one attempt to collect all
 * reports. A report echoes the round, which proves that it was written after the round began.
 *
 * sr_core_guard_enabled is always true in a node. Tests disable a guard to show that it is needed.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"
#include "node/peer/frame.h"

/* Reports are repeated, because one can be lost, and because each updates the peer's record of what
 * this node has stored. */
#define REPORT_INTERVAL_MS  1000
#define WARNING_INTERVAL_MS 5000

/* Whether @a is more up to date than @b (Raft thesis, section 3.6.1). */
static bool is_ahead(struct sr_log_position a, struct sr_log_position b)
{
    return a.term > b.term || (a.term == b.term && a.index > b.index);
}

static struct sr_log_position position_at(const struct sr_core *core, uint64_t index)
{
    return (struct sr_log_position){sr_core_term_of(core, index), index};
}

/* A promotion turns standbys (learners in another region) into a new cluster. Its entries act as a
 * permanent floor, because a leader without them would continue the old cluster's log. */
bool sr_core_has_promotion(const struct sr_core *core)
{
    return !is_ahead(core->options.promotion, position_at(core, core->log_last));
}

/* Whether the uncommitted configuration is that of the promotion. The previous voters then belong
 * to the old cluster, and waiting for them would block the new one. */
bool sr_core_is_promoting(const struct sr_core *core)
{
    uint64_t index = core->raft.configuration_uncommitted_index;
    return index != 0 && index == core->options.promotion.index && sr_core_has_promotion(core);
}

bool sr_core_rollback_can_vote_for(const struct sr_core *core, struct sr_log_position last)
{
    const struct sr_core_rollback *check = &core->rollback;
    return !check->is_waiting && !is_ahead(check->floor, last) &&
           !is_ahead(check->finding.position, last) && !is_ahead(core->options.promotion, last);
}

/* A candidate votes for itself, so its own log must meet the same rules. */
bool sr_core_rollback_can_campaign(const struct sr_core *core)
{
    return sr_core_rollback_can_vote_for(core, position_at(core, core->log_last));
}

/* report_ms is 0 until a report has been sent on the current link and in the current round. An
 * acknowledgment that overtook it would be attributed to the previous run, and cause a false
 * alarm. */
bool sr_core_rollback_report_pending(const struct sr_core *core, const struct sr_core_peer *peer)
{
    return sr_core_guard_enabled(core, SR_GUARD_ROLLBACK) && peer->rollback.report_ms == 0;
}

/* Records that @peer has stored @term and its log up to @index, as evidence for its next start. The
 * record never decreases, because a report's applied index can be behind an acknowledgment, and a
 * rolled-back peer must not erase the evidence. */
void sr_core_rollback_record(struct sr_core_peer *peer, uint64_t term, uint64_t index)
{
    struct sr_log_position stored = {term, index};
    if (is_ahead(stored, peer->rollback.stored)) {
        peer->rollback.stored = stored;
    }
}

/* ---- rounds ---- */

/* Lists the members that can be part of a quorum according to this log. Returns their number. */
static size_t list_voters(const struct sr_core *core, uint64_t ret[SR_CORE_VOTERS_MAX])
{
    const struct raft *raft = &core->raft;
    const struct raft_configuration *both[] = {&raft->configuration,
                                               &raft->configuration_committed};
    size_t count = 0;
    /* An uncommitted configuration can be reverted, so the voters of the previous one count too,
     * unless they belong to the cluster before a promotion. An ID may be listed twice. */
    bool is_final = sr_core_is_committed(core, raft->configuration_uncommitted_index) ||
                    sr_core_is_promoting(core);
    for (size_t k = 0; k < (is_final ? 1 : 2); k++) {
        for (unsigned i = 0; i < both[k]->n; i++) {
            if (both[k]->servers[i].role == RAFT_VOTER) {
                ret[count++] = both[k]->servers[i].id;
            }
        }
    }
    return count;
}

/* Starts a new round. Only reports that echo it count from now on. */
static void start_round(struct sr_core *core)
{
    struct sr_core_rollback *check = &core->rollback;
    check->round++;
    check->is_checking = check->is_waiting = true;
    check->floor = check->newest = position_at(core, core->persisted);
    check->voter_count = list_voters(core, check->voters);
    for (size_t i = 0; i < core->peer_count; i++) {
        core->peers[i].rollback.has_reported = false;
        core->peers[i].rollback.report_ms = 0;
    }
}

void sr_core_rollback_start(struct sr_core *core, const struct sr_raftlog_state *found,
                            uint64_t run)
{
    /* The round starts at the random run, so that a report to an earlier process cannot echo it. */
    core->rollback = (struct sr_core_rollback){
        .run = run,
        .round = run,
        .start_term = found->term,
        .start = position_at(core, found->last_index),
        .since_ms = core->now_ms,
        .warned_ms = core->now_ms,
    };
    /* A sole voter has no other voter to query, and already leads. */
    if (sr_core_guard_enabled(core, SR_GUARD_ROLLBACK) && !sr_core_sole_voter(core)) {
        core->rollback.finding = found->finding;
        start_round(core);
    }
}

static bool is_missing(struct sr_core *core, uint64_t voter)
{
    const struct sr_core_peer *peer = sr_core_peer(core, voter);
    return voter != core->options.self && (peer == NULL || !peer->rollback.has_reported);
}

/* Returns a voter that has not reported in this round, or 0. */
static uint64_t find_missing_voter(struct sr_core *core)
{
    for (size_t i = 0; i < core->rollback.voter_count; i++) {
        if (is_missing(core, core->rollback.voters[i])) {
            return core->rollback.voters[i];
        }
    }
    return 0;
}

/* Whether the check waits for @voter: for its report, or later for the entries that it has shown.
 */
static bool blocks_check(struct sr_core *core, uint64_t voter)
{
    const struct sr_core_peer *peer = sr_core_peer(core, voter);
    if (core->rollback.is_waiting) {
        return is_missing(core, voter);
    }
    return peer != NULL && is_ahead(peer->rollback.last, position_at(core, core->persisted));
}

/* Returns such a voter, preferably one that is down, or 0. */
static uint64_t find_blocking_voter(struct sr_core *core)
{
    uint64_t found = 0;
    for (size_t i = 0; i < core->rollback.voter_count; i++) {
        uint64_t voter = core->rollback.voters[i];
        const struct sr_core_peer *peer = sr_core_peer(core, voter);
        if (blocks_check(core, voter) && (found == 0 || peer == NULL || !peer->up)) {
            found = voter;
        }
    }
    return found;
}

/* ---- receiving reports ---- */

/* Stores a finding, or clears it if @member is 0. A failure is fatal, because after a restart this
 * node could vote without the restriction. */
static void store_finding(struct sr_core *core, uint64_t member, struct sr_log_position position)
{
    struct sr_err err;
    core->rollback.finding = (struct sr_rollback_finding){member, position};
    if (core->env.set_finding(core->env.arg, &core->rollback.finding, &err) != SR_OK) {
        sr_err_prefix(&err, "failed to persist the result of the rollback check");
        sr_core_fail(core, &err);
    }
}

/* Terms only grow, and acknowledged entries stay during their term. So an intact disk is never
 * behind what a peer recorded for this member before this start. */
static bool detect_rollback(struct sr_core *core, const struct sr_core_peer *peer,
                            const Strongroom__RollbackCheck *report)
{
    struct sr_core_rollback *check = &core->rollback;
    struct sr_log_position stored = {report->stored_term, report->stored_index};
    if (!is_ahead(stored, (struct sr_log_position){check->start_term, check->start.index})) {
        return false;
    }
    if (!check->is_detected) {
        check->is_detected = true;
        sr_count(&core->metrics->rollbacks_detected, 1);
        sr_log(SR_LOG_ERROR, "consensus", "data directory rollback detected",
               "reported_by=%016" PRIx64 " term=%" PRIu64 " index=%" PRIu64 " own_term=%" PRIu64
               " own_index=%" PRIu64 " hint=\"an older copy of the directory was restored, or "
               "the disk lost synced writes; the leader will send the missing entries\"",
               peer->id, stored.term, stored.index, check->start_term, check->start.index);
    }
    return true;
}

/* Detects a voter, skipped by the timeout, that returns with entries that the cluster has replaced.
 * Its last entry is from no later term than the timeout, is beyond what this node had at startup,
 * and is not found in this log, which has reached a later term. No member can determine whether
 * such entries were acknowledged, so this only alerts the operator. Without a timeout, timeout_term
 * is 0, and no log qualifies. */
static void detect_discarded_entries(struct sr_core *core, const struct sr_core_peer *peer,
                                     struct sr_log_position last)
{
    if (last.term <= core->rollback.timeout_term && is_ahead(last, core->rollback.start) &&
        last.term < sr_core_term_of(core, core->log_last) &&
        last.term != sr_core_term_of(core, last.index)) {
        sr_count(&core->metrics->rollback_conflicts, 1);
        sr_log(SR_LOG_ERROR, "consensus",
               "a voter that missed the rollback check has entries that the cluster discards",
               "member=%016" PRIx64 " term=%" PRIu64 " last_index=%" PRIu64 " own_index=%" PRIu64
               " hint=\"if this node's disk was rolled back, they can include acknowledged "
               "writes\"",
               peer->id, last.term, last.index, core->rollback.start.index);
    }
}

/* Only a voter can win an election, so only a voter's log is a floor. */
static struct sr_log_position electable_log(const Strongroom__RollbackCheck *report)
{
    return report->is_voter ? (struct sr_log_position){report->last_term, report->last_index}
                            : (struct sr_log_position){0};
}

/* Updates the voters of rule 1, and applies rules 2 and 3. Of two equal logs, the one with fewer
 * voters is on a member that knows that the last membership change is committed. */
static void apply_rules(struct sr_core *core, const Strongroom__RollbackCheck *report)
{
    struct sr_core_rollback *check = &core->rollback;
    struct sr_log_position last = {report->last_term, report->last_index};
    bool has_fewer = report->n_voters > 0 && report->n_voters < check->voter_count;
    /* This node's own list of voters may have been rolled back, so the best log supplies it, even a
     * learner's. */
    if (is_ahead(last, check->newest) || (has_fewer && !is_ahead(check->newest, last))) {
        check->newest = last;
        check->voter_count = report->n_voters;
        for (size_t i = 0; i < report->n_voters; i++) {
            check->voters[i] = report->voters[i];
        }
    }
    /* stored_term is the term that the peer has recorded for this node. It can be above the peer's
     * own, and this node may have voted in it. */
    sr_core_election_abstain(core, report->term > report->stored_term ? report->term
                                                                      : report->stored_term);
    if (check->is_checking && is_ahead(electable_log(report), check->floor)) {
        check->floor = electable_log(report);
    }
}

/* A report alone does not end a skip: the voter may fail again before its entries reach anyone. */
static void note_log(struct sr_core *core, struct sr_core_peer *peer,
                     const Strongroom__RollbackCheck *report)
{
    peer->rollback.last = electable_log(report);
    if (report->last_index > core->log_last ||
        sr_core_term_of(core, report->last_index) != report->last_term) {
        return;
    }
    for (size_t i = 0; i < SR_CORE_VOTERS_MAX; i++) {
        uint64_t *skipped = &core->rollback.skipped[i];
        *skipped = *skipped == peer->id ? 0 : *skipped;
    }
}

static void handle_report(struct sr_core *core, struct sr_core_peer *peer,
                          const Strongroom__RollbackCheck *report)
{
    struct sr_core_rollback *check = &core->rollback;
    struct sr_log_position last = electable_log(report);
    bool is_detected = detect_rollback(core, peer, report);
    detect_discarded_entries(core, peer, last);
    /* The member of a finding can lower it: it may have lost entries that it had not synced.
     * Otherwise this node could wait forever for a log that no longer exists. */
    if (check->finding.member == peer->id ||
        (is_detected && is_ahead(last, check->finding.position))) {
        store_finding(core, peer->id, last);
    }
    /* A certain rollback counts even if the timeout has already ended the check. */
    if (check->is_checking || is_detected) {
        apply_rules(core, report);
    }
}

/* Whether the check depends on the report of @member, which may have been demoted since. Its report
 * must then count in full even if it is a standby now, or the wait could not end. */
static bool is_awaited(const struct sr_core *core, uint64_t member)
{
    const struct sr_core_rollback *check = &core->rollback;
    for (size_t i = 0; check->is_waiting && i < check->voter_count; i++) {
        if (check->voters[i] == member) {
            return true;
        }
    }
    return check->finding.member == member;
}

/* A standby's evidence keeps this node from reusing a term, but cannot make it wait. A standby's
 * site is trusted less, and must not be able to stop the voters (decision 0140). The limit on its
 * terms is tested last, because passing it uses up the standby's allowance. */
static void handle_standby_report(struct sr_core *core, struct sr_core_peer *peer,
                                  const Strongroom__RollbackCheck *report)
{
    uint64_t term = report->term > report->stored_term ? report->term : report->stored_term;
    if (report->echo_round == core->rollback.round &&
        (detect_rollback(core, peer, report) || core->rollback.is_checking) &&
        core->raft.state == RAFT_FOLLOWER && term > raft_current_term(&core->raft) &&
        sr_core_standby_admits_term(core, peer, term)) {
        sr_core_election_abstain(core, term);
    }
}

void sr_core_rollback_received(struct sr_core *core, struct sr_core_peer *peer,
                               const Strongroom__RollbackCheck *report)
{
    struct sr_core_peer_rollback *sender = &peer->rollback;
    /* This node adopts a reported term for good, so a faulty peer could otherwise exhaust the
     * terms. */
    uint64_t term_max = raft_current_term(&core->raft) + SR_TERM_JUMP_MAX;
    if (report->term > term_max || report->stored_term > term_max ||
        report->last_term > report->term || report->n_voters > SR_CORE_VOTERS_MAX) {
        sr_core_reject_message(core, peer, "rollback check: term or voters");
        return;
    }
    /* Store the list first, because sr_core_is_standby uses it to confirm new voters. */
    sender->voter_count = report->n_voters;
    for (size_t i = 0; i < report->n_voters; i++) {
        sender->voters[i] = report->voters[i];
    }
    bool is_standby = sr_core_is_standby(core, peer->id) && !is_awaited(core, peer->id);
    if (sender->run != report->run) {
        sender->run = report->run;
        /* The peer compares this with its disk as it was at startup, so nothing that it stores in
         * its new run may be included. */
        sender->stored_before = sender->stored;
        sender->has_reported = false;
        sender->has_restarted = true;
    }
    /* A standby must not be able to prolong the wait by restarting. The flag stays set, in case the
     * peer turns out to be a voter. */
    if (sender->has_restarted && !is_standby) {
        sender->has_restarted = false;
        /* The peer has restarted, so all voters must report again. As the leader, it may have
         * committed an entry that it had not synced, on voters that reported before they received
         * it. No report so far would include that entry. After a timeout, a new round would only
         * wait for the missing voter again. */
        if (core->rollback.is_checking && !core->rollback.has_timed_out) {
            start_round(core);
        }
    }
    if (sender->round != report->round) {
        sender->round = report->round;
        /* The peer is waiting for the echo, so report at once. */
        sender->report_ms = 0;
    }
    /* A leader does not count such a member as caught up, because libraft's match index may include
     * entries that it has lost. */
    sender->is_rolled_back = report->rolled_back;
    /* An applied entry is durable in the peer's log. So followers, which see no acknowledgments,
     * also gather evidence. */
    sr_core_rollback_record(peer, report->term, report->applied_index);
    note_log(core, peer, report);
    if (is_standby) {
        handle_standby_report(core, peer, report);
    } else if (report->echo_round == core->rollback.round && !sender->has_reported) {
        sender->has_reported = true;
        handle_report(core, peer, report);
    } else if (report->echo_round == core->rollback.round && core->rollback.is_waiting) {
        apply_rules(core, report); /* the missing voter may have been removed since */
    }
}

/* ---- each iteration of the loop ---- */

static void send_report(struct sr_core *core, struct sr_core_peer *peer)
{
    Strongroom__RollbackCheck report = STRONGROOM__ROLLBACK_CHECK__INIT;
    uint64_t voters[SR_CORE_VOTERS_MAX];
    report.run = core->rollback.run;
    report.round = core->rollback.round;
    report.echo_round = peer->rollback.round;
    report.term = raft_current_term(&core->raft);
    report.applied_index = core->applies.applied;
    report.rolled_back = core->rollback.finding.member != 0;
    report.stored_term = peer->rollback.stored_before.term;
    report.stored_index = peer->rollback.stored_before.index;
    report.is_voter = sr_core_is_voter(core, core->options.self);
    /* Unsynced entries are included, because a leader sends entries before it has synced them, and
     * they may be committed already. */
    report.last_term = sr_core_term_of(core, core->log_last);
    report.last_index = core->log_last;
    report.voters = voters;
    report.n_voters = list_voters(core, voters);
    Strongroom__Envelope envelope = SR_ENVELOPE(ROLLBACK_CHECK, rollback_check, &report);
    if (sr_core_send(core, peer, &envelope, NULL, 0)) {
        peer->rollback.report_ms = core->now_ms + REPORT_INTERVAL_MS;
    }
}

/* The voters can change between the two timeouts, but the list has space for two configurations. */
static void add_skipped(struct sr_core_rollback *check, uint64_t voter)
{
    size_t at = SR_CORE_VOTERS_MAX;
    for (size_t i = 0; i < SR_CORE_VOTERS_MAX; i++) {
        if (check->skipped[i] == voter) {
            return;
        }
        at = check->skipped[i] == 0 ? i : at;
    }
    if (at < SR_CORE_VOTERS_MAX) {
        check->skipped[at] = voter;
    }
}

static void time_out(struct sr_core *core)
{
    struct sr_core_rollback *check = &core->rollback;
    sr_count(&core->metrics->rollback_timeouts, 1);
    sr_log(SR_LOG_ERROR, "consensus", "rollback check timed out; continuing without it",
           "missing_voter=%016" PRIx64 " hint=\"if this node's disk was rolled back, "
           "acknowledged writes can be lost: see docs/operations/rollback.md\"",
           find_blocking_voter(core));
    for (size_t i = 0; i < check->voter_count; i++) {
        if (blocks_check(core, check->voters[i])) {
            add_skipped(check, check->voters[i]);
        }
    }
    /* A timeout during the wait for reports ends only rule 1, and keeps what the reports so far
     * have shown. A timeout after that wait gives up the floor. Neither affects a finding. */
    check->floor = check->is_waiting ? check->floor : (struct sr_log_position){0};
    check->is_waiting = false;
    check->has_timed_out = true;
    check->timeout_term = raft_current_term(&core->raft);
    check->since_ms = core->now_ms;
}

/* Whether no other voter is reachable. Learners cannot help this node to form a quorum. A run of 0
 * means that the peer has never reported. */
static bool is_isolated(struct sr_core *core)
{
    for (size_t i = 0; i < core->rollback.voter_count; i++) {
        const struct sr_core_peer *peer = sr_core_peer(core, core->rollback.voters[i]);
        if (peer != NULL && peer->up && peer->rollback.run != 0) {
            return false;
        }
    }
    return true;
}

static void advance_check(struct sr_core *core)
{
    struct sr_core_rollback *check = &core->rollback;
    /* With 0, the operator prefers an outage to a possible loss, and the check waits forever. */
    uint64_t timeout_ms = core->options.rollback_timeout_ms;
    /* A member that joins with an empty log knows no voters until a member has reported them. */
    if (check->is_waiting && check->voter_count > 0 && find_missing_voter(core) == 0) {
        check->is_waiting = false;
        check->since_ms = core->now_ms;
    }
    if (is_isolated(core)) {
        check->since_ms = core->now_ms; /* a timeout would sacrifice safety and gain nothing */
    } else if (core->leader_contact_ms > check->since_ms) {
        /* A leader is sending the missing entries, so the floor blocks no election, however long
         * that takes. */
        check->since_ms = core->leader_contact_ms;
    }
    /* Only synced entries end the check, because a crash could lose the others again. */
    if (!check->is_waiting && !is_ahead(check->floor, position_at(core, core->persisted))) {
        check->is_checking = false;
        check->floor = (struct sr_log_position){0};
        sr_log(SR_LOG_INFO, "consensus", "rollback check finished", "last_index=%" PRIu64,
               core->persisted);
    } else if (timeout_ms != 0 && core->now_ms - check->since_ms >= timeout_ms) {
        time_out(core);
    }
}

/* Explains to the operator why this node has no leader. With a leader, the missing entries arrive
 * without any intervention. */
static void warn_if_blocked(struct sr_core *core)
{
    struct sr_core_rollback *check = &core->rollback;
    if (core->leader == 0 && core->now_ms - check->warned_ms >= WARNING_INTERVAL_MS) {
        check->warned_ms = core->now_ms;
        sr_log(SR_LOG_WARN, "consensus", "rollback check is waiting for other members",
               "missing_voter=%016" PRIx64 " needs_log_of=%016" PRIx64
               " hint=\"see docs/operations/rollback.md\"",
               find_blocking_voter(core), check->finding.member);
    }
}

void sr_core_rollback_step(struct sr_core *core)
{
    struct sr_core_rollback *check = &core->rollback;
    if (!sr_core_guard_enabled(core, SR_GUARD_ROLLBACK)) {
        return;
    }
    if (check->is_checking) {
        advance_check(core);
    }
    if (check->finding.member != 0 &&
        !is_ahead(check->finding.position, position_at(core, core->persisted))) {
        store_finding(core, 0, (struct sr_log_position){0});
        sr_log(SR_LOG_WARN, "consensus", "recovered from the data directory rollback",
               "last_index=%" PRIu64, core->persisted);
    }
    if (check->is_checking || check->finding.member != 0) {
        warn_if_blocked(core);
    }
    /* Reports continue after this node's own check, because the peers' checks need them. */
    for (size_t i = 0; i < core->peer_count; i++) {
        if (core->peers[i].up && core->now_ms >= core->peers[i].rollback.report_ms) {
            send_report(core, &core->peers[i]);
        }
    }
}
