/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests membership changes, one scenario at a time. Each guard involved is tested both enabled and
 * disabled.
 */
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "inject.h"
#include "node/consensus/core/internal.h"
#include "tests/unit/cmocka.h"

static struct sim sim;

/* ---- helpers ---- */

static void begin(size_t initial, size_t count, uint32_t guards_off)
{
    sim_init(&sim, 1, count);
    sim.initial = initial;
    sim.guards_off = guards_off;
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
}

static void finish(void)
{
    sim_finish(&sim);
    assert_string_equal(sim.violation, "");
    sim_close(&sim);
}

static void join(size_t node)
{
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, node, &err), SR_OK);
}

static bool settled(struct sim *s)
{
    return sim_members_settled(s) && sim_all_completed(s);
}

static void become(unsigned voters, unsigned learners, unsigned removed)
{
    struct sim_record record = {.voters = voters, .learners = learners, .removed = removed};
    sim_propose_record(&sim, sim_leader(&sim), record);
}

static struct raft *raft_of(size_t node)
{
    return sr_core_raft(sim.nodes[node].core);
}

static int role_of(size_t at, size_t node)
{
    const struct raft_server *server = sr_core_server(sim.nodes[at].core, node + 1);
    return server == NULL ? -1 : server->role;
}

/* ---- Scenarios ---- */

static void test_a_node_joins_and_gets_its_vote(void **state)
{
    (void)state;
    begin(3, 4, 0);
    for (int i = 0; i < 20; i++) {
        sim_propose(&sim, (size_t)i % 3);
    }
    assert_true(sim_run(&sim, 5000, sim_all_completed));
    become(0xf, 0, 0);
    sim_run(&sim, 1000, NULL);
    assert_int_equal(role_of(sim_leader(&sim), 3), RAFT_STANDBY); /* not before it has joined */
    join(3);
    assert_true(sim_run(&sim, 5000, settled));
    sim_propose(&sim, 3);
    finish();
    begin(3, 4, 0);
    become(0x7, 0x8, 0);
    join(3);
    assert_true(sim_run(&sim, 5000, settled)); /* it can stay a learner indefinitely */
    sim_run(&sim, 2000, NULL);
    assert_int_equal(role_of(0, 3), RAFT_STANDBY);
    finish();
}

/* `member wait` relies on this: a node rejects calls until its own configuration has the vote. */
static void test_a_node_does_not_report_a_vote_that_it_lacks(void **state)
{
    (void)state;
    begin(1, 2, 0);
    become(0x1, 0x2, 0);
    join(1);
    assert_true(sim_run(&sim, 5000, settled));
    struct sr_core *learner = sim.nodes[1].core;
    Strongroom__MemberProgress promoted = STRONGROOM__MEMBER_PROGRESS__INIT;
    promoted.id = 2;
    promoted.role = SR_ROLE_VOTER;
    Strongroom__Progress report = STRONGROOM__PROGRESS__INIT;
    report.term = raft_current_term(raft_of(1));
    report.members = (Strongroom__MemberProgress *[]){&promoted};
    report.n_members = 1;
    sr_core_progress_received(learner, sr_core_peer(learner, 1), &report);
    struct sr_member_progress members[SR_MEMBERS_MAX];
    uint64_t at_ms = 0;
    assert_int_equal(sr_core_progress(learner, members, &at_ms), 1);
    assert_int_equal(members[0].role, SR_ROLE_LEARNER);
    finish();
}

static void test_a_node_that_joins_does_not_stand_for_election(void **state)
{
    (void)state;
    begin(1, 2, 0);
    join(1);
    sim_run(&sim, 5000, NULL);
    assert_int_equal(raft_of(1)->state, RAFT_FOLLOWER);
    assert_int_equal(sim.nodes[1].disk.term, 0);
    sim_crash(&sim, 0);
    sim_run(&sim, 5000, NULL);
    assert_int_equal(raft_of(1)->state, RAFT_FOLLOWER);
    sim_crash(&sim, 1);
    finish();
}

static void test_a_learner_detects_a_missing_leader(void **state)
{
    (void)state;
    struct sr_consensus_info info;
    begin(1, 2, 0);
    become(0x1, 0x2, 0);
    join(1);
    assert_true(sim_run(&sim, 5000, settled));
    sr_core_info(sim.nodes[1].core, &info);
    assert_int_equal(info.leader, 1);
    assert_int_equal(info.role, SR_ROLE_LEARNER);
    sim_crash(&sim, 0);
    sim_run(&sim, 1000, NULL);
    sr_core_info(sim.nodes[1].core, &info);
    assert_int_equal(info.leader, 0);
    finish();
}

/* Otherwise it would not know the other voter after a crash. */
static void test_a_sole_voter_flushes_the_membership_before_adding_a_voter(void **state)
{
    (void)state;
    begin(1, 2, 0);
    sim.nodes[0].flush_never = true;
    become(0x3, 0, 0);
    join(1);
    sim_run(&sim, 5000, NULL);
    assert_int_not_equal(role_of(0, 1), RAFT_VOTER);
    sim.nodes[0].flush_never = false;
    assert_true(sim_run(&sim, 5000, settled));
    finish();
}

static bool only_the_last_is_left(struct sim *s)
{
    return s->nodes[0].gone && s->nodes[1].gone;
}

static void test_one_becomes_three_and_three_become_one(void **state)
{
    (void)state;
    begin(1, 3, 0);
    become(0x7, 0, 0);
    join(1);
    join(2);
    assert_true(sim_run(&sim, 10000, settled));
    become(0x4, 0, 0x3);
    assert_true(sim_run(&sim, 10000, settled));
    assert_true(sim_run(&sim, 1000, only_the_last_is_left));
    sim_propose(&sim, 2);
    assert_true(sim_run(&sim, 5000, settled));
    sim_crash(&sim, 2);
    finish(); /* alone, it leads again after a start */
}

static void test_a_removed_leader_transfers_leadership(void **state)
{
    (void)state;
    begin(3, 3, 0);
    size_t leader = sim_leader(&sim);
    uint64_t term = raft_of(leader)->current_term;
    become(0x7 & ~(1u << leader), 0, 1u << leader);
    assert_true(sim_run(&sim, 10000, settled));
    assert_true(sim.nodes[leader].gone);
    assert_int_equal(raft_of(sim_leader(&sim))->current_term, term + 1); /* no vote was lost */
    finish();
}

static void test_a_dead_member_is_replaced(void **state)
{
    (void)state;
    begin(3, 4, 0);
    size_t dead = (sim_leader(&sim) + 1) % 3;
    sim_crash(&sim, dead);
    become(0xf & ~(1u << dead), 0, 1u << dead);
    join(3);
    assert_true(sim_run(&sim, 10000, settled));
    finish();
}

/* Removing one of the two responsive members of three would lose the quorum. */
static void test_a_removal_waits_for_a_responsive_quorum(void **state)
{
    (void)state;
    begin(3, 3, 0);
    size_t leader = sim_leader(&sim);
    size_t dead = (leader + 1) % 3;
    size_t victim = (leader + 2) % 3;
    sim_crash(&sim, dead);
    sim_run(&sim, 1000, NULL);
    leader = sim_leader(&sim);
    become(0x7 & ~(1u << victim), 0, 1u << victim);
    sim_run(&sim, 5000, NULL);
    assert_int_equal(role_of(leader, victim), RAFT_VOTER);
    size_t write = sim_propose(&sim, leader);
    assert_true(sim_run(&sim, 5000, sim_all_completed));
    assert_int_equal(sim.commands[write].state, SIM_ACKED);
    finish();
}

static void test_progress_is_known_everywhere(void **state)
{
    (void)state;
    begin(3, 4, 0);
    become(0x7, 0x8, 0);
    join(3);
    assert_true(sim_run(&sim, 5000, settled));
    size_t dead = (sim_leader(&sim) + 1) % 3;
    sim_crash(&sim, dead);
    sim_run(&sim, 3000, NULL);
    for (size_t i = 0; i < 4; i++) {
        struct sr_member_progress members[SR_MEMBERS_MAX];
        uint64_t at_ms = 0;
        if (i == dead) {
            continue;
        }
        assert_int_equal(sr_core_progress(sim.nodes[i].core, members, &at_ms), 4);
        assert_in_range(at_ms, sim.now_ns / 1000000 - 1100, sim.now_ns / 1000000);
        for (size_t j = 0; j < 4; j++) {
            bool up = members[j].id != dead + 1;
            assert_int_equal(members[j].role, members[j].id == 4 ? SR_ROLE_LEARNER : SR_ROLE_VOTER);
            assert_int_equal(members[j].up, up);
            assert_int_equal(members[j].caught_up, up);
        }
    }
    finish();
}

/* ---- snapshots ---- */

static void short_log(size_t initial, size_t count, uint64_t retention_bytes)
{
    sim_init(&sim, 1, count);
    sim.initial = initial;
    sim.snapshot_bytes = 400;
    sim.trailing_bytes = 50;
    sim.log_keep_bytes = 500;
    sim.retention_bytes = retention_bytes;
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
}

static void write_some(size_t at, int count)
{
    for (int i = 0; i < count; i++) {
        sim_propose(&sim, at);
        assert_true(sim_run(&sim, 5000, sim_all_completed));
        sim_run(&sim, 20, NULL);
    }
}

static bool converged(struct sim *s)
{
    return sim_converged(s) && sim_has_leader(s);
}

static void test_a_follower_beyond_the_log_starts_from_a_snapshot(void **state)
{
    (void)state;
    short_log(3, 3, 100000);
    size_t leader = sim_leader(&sim);
    size_t away = (leader + 1) % 3;
    sim_crash(&sim, away);
    write_some(leader, 100);
    assert_true(sim.nodes[leader].disk.first > 20);
    join(away);
    write_some(leader, 50);
    assert_true(sim_run(&sim, 5000, converged));
    assert_int_equal(sim.nodes[away].snapshots_installed, 1);
    assert_int_equal(sr_counter_read(&sim.nodes[leader].metrics.followers_beyond_log), 1);
    assert_int_equal(sr_counter_read(&sim.nodes[leader].metrics.log_holds_aborted), 0);
    finish();
}

/* Whether node @at has a report that @node is up, and whether it is @caught_up. */
static bool is_reported(size_t at, size_t node, bool caught_up)
{
    struct sr_member_progress members[SR_MEMBERS_MAX];
    uint64_t at_ms = 0;
    size_t count = sr_core_progress(sim.nodes[at].core, members, &at_ms);
    for (size_t i = 0; i < count; i++) {
        if (members[i].id == node + 1) {
            return members[i].up && members[i].caught_up == caught_up;
        }
    }
    return false;
}

static void test_a_follower_that_needs_a_snapshot_is_not_caught_up(void **state)
{
    (void)state;
    short_log(3, 3, 100000);
    size_t leader = sim_leader(&sim);
    size_t away = (leader + 1) % 3;
    write_some(leader, 1);
    sim_crash(&sim, away);
    write_some(leader, 100);
    join(away);
    for (int i = 0; i < 3000; i++) {
        sim.nodes[away].snapshot_from = 0; /* the transfer does not finish */
        sim.nodes[away].snapshot_at_ns = UINT64_MAX;
        sim_run(&sim, 1, NULL);
    }
    assert_int_equal(sim.nodes[away].snapshots_installed, 0);
    assert_true(is_reported(leader, away, false));
    struct sr_consensus_info info;
    sr_core_info(sim.nodes[leader].core, &info);
    assert_int_equal(info.followers_applied_index, info.applied_index); /* no build waits for it */
    assert_true(sim_run(&sim, 5000, converged));
    sim_run(&sim, 1500, NULL);
    assert_true(is_reported(leader, away, true));
    finish();
}

static void test_the_leader_knows_what_its_followers_have_applied(void **state)
{
    (void)state;
    begin(3, 3, 0);
    size_t leader = sim_leader(&sim);
    struct sim_node *slow = &sim.nodes[(leader + 1) % 3];
    struct sr_consensus_info info;
    write_some(leader, 1);
    sim_run(&sim, 400, NULL);
    uint64_t applied = slow->applied;
    slow->apply_at_ns = sim.now_ns + 2000000000; /* until then, it only stores entries */
    write_some(leader, 1);
    sim_run(&sim, 400, NULL);
    sr_core_info(sim.nodes[leader].core, &info);
    assert_int_equal(info.followers_applied_index, applied);
    assert_true(applied < info.applied_index);
    sim_run(&sim, 3000, NULL);
    sr_core_info(sim.nodes[leader].core, &info);
    assert_int_equal(info.followers_applied_index, info.applied_index);
    finish();
}

static void test_an_impaired_follower_is_not_caught_up(void **state)
{
    (void)state;
    begin(3, 3, 0);
    size_t leader = sim_leader(&sim);
    size_t node = (leader + 1) % 3;
    size_t other = (leader + 2) % 3;
    write_some(leader, 1);
    void (*const set_full[])(struct sr_core *, bool) = {sr_core_log_full, sr_core_state_full};
    for (size_t i = 0; i < 4; i++) {
        bool full = i % 2 == 0;
        set_full[i / 2](sim.nodes[node].core, full);
        sim_run(&sim, 400, NULL);
        assert_true(is_reported(other, node, !full));
    }
    sim.nodes[node].disk_stuck = true;
    write_some(leader, 1);
    sim_run(&sim, SR_DISK_STALL_TIMEOUT_MS + 1500, NULL);
    assert_false(is_reported(other, node, true));
    sim.nodes[node].disk_stuck = false;
    sim_run(&sim, 1500, NULL);
    assert_true(is_reported(other, node, true));
    sr_core_yield(sim.nodes[node].core);
    sim_run(&sim, 400, NULL);
    assert_true(is_reported(other, node, false));
    finish();
}

static void test_a_node_joins_with_a_snapshot(void **state)
{
    (void)state;
    short_log(3, 4, 100000);
    write_some(sim_leader(&sim), 100);
    become(0xf, 0, 0);
    join(3);
    assert_true(sim_run(&sim, 20000, settled));
    assert_int_equal(sim.nodes[3].snapshots_installed, 1);
    finish();
}

/* If concurrent writes exceed the limit of the log hold, the transfer restarts until it is fast
 * enough. */
static void test_a_log_hold_is_aborted(void **state)
{
    (void)state;
    short_log(3, 3, 2000);
    size_t leader = sim_leader(&sim);
    size_t away = (leader + 1) % 3;
    sim_crash(&sim, away);
    write_some(leader, 100);
    join(away);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    for (int i = 0; i < 2000 && sr_counter_read(&sim.nodes[leader].metrics.log_holds_aborted) == 0;
         i++) {
        sim.nodes[away].snapshot_from = 0; /* the transfer never progresses */
        sim.nodes[away].snapshot_at_ns = UINT64_MAX;
        write_some(leader, 1);
    }
    assert_true(sr_counter_read(&sim.nodes[leader].metrics.log_holds_aborted) > 0);
    assert_true(sim_run(&sim, 5000, converged));
    assert_int_equal(sim.nodes[away].snapshots_installed, 1);
    finish();
}

/* A follower whose transfer of a snapshot the test controls. */
struct transfer {
    size_t leader;
    size_t away;
    struct sr_core *core; /* of the leader */
    struct sr_core_retention *hold;
};

static bool is_fetching(struct sim *running)
{
    return running->nodes[(sim_leader(running) + 1) % 3].snapshot_from != 0;
}

/* The transfer does not end until snapshot_at_ns is set. */
static struct transfer begin_transfer(void)
{
    short_log(3, 3, 2000);
    size_t leader = sim_leader(&sim);
    size_t away = (leader + 1) % 3;
    struct sr_core *core = sim.nodes[leader].core;
    sim_crash(&sim, away);
    write_some(leader, 100);
    join(away);
    assert_true(sim_run(&sim, 5000, is_fetching));
    sim.nodes[away].snapshot_at_ns = UINT64_MAX;
    return (struct transfer){leader, away, core, &sr_core_peer(core, away + 1)->retention};
}

static void report_sent(const struct transfer *transfer, uint64_t bytes)
{
    sr_core_snapshot_progress(transfer->core, transfer->away + 1, bytes, 2 * bytes);
    sim_run(&sim, 200, NULL);
}

/* Lets @ms pass for the hold alone, because simulating hours would take too long. */
static void age_hold(const struct transfer *transfer, uint64_t ms)
{
    transfer->hold->advanced_ms -= ms;
    transfer->hold->responded_ms -= ms;
    sim_run(&sim, 200, NULL);
}

static bool is_aborted(const struct transfer *transfer)
{
    return sr_counter_read(&sim.nodes[transfer->leader].metrics.log_holds_aborted) > 0;
}

static struct sr_member_progress reported(const struct transfer *transfer)
{
    struct sr_member_progress members[SR_MEMBERS_MAX];
    uint64_t at_ms = 0;
    sim_run(&sim, 1200, NULL);
    assert_int_equal(sr_core_progress(transfer->core, members, &at_ms), 3);
    assert_int_equal(members[transfer->away].id, transfer->away + 1);
    return members[transfer->away];
}

/* The transfer takes ten hours, and the installation a day. The log far exceeds its base limit. */
static void test_a_large_snapshot_is_not_abandoned(void **state)
{
    (void)state;
    struct transfer transfer = begin_transfer();
    for (uint64_t hours = 1; hours <= 10; hours++) {
        report_sent(&transfer, hours * 50 << 30);
        write_some(transfer.leader, 30);
        age_hold(&transfer, SR_SNAPSHOT_PIN_MS_MAX / 2);
    }
    assert_true(sr_log_samples_bytes_after(&transfer.core->samples, transfer.hold->index) > 4000);
    report_sent(&transfer, 0); /* it has failed, and then resumes */
    assert_int_equal(reported(&transfer).snapshot_total, 0);
    assert_true(reported(&transfer).needs_this_leader);
    sr_core_snapshot_progress(transfer.core, transfer.away + 1, UINT64_C(500) << 30,
                              UINT64_C(500) << 30);
    age_hold(&transfer, 12 * SR_SNAPSHOT_PIN_MS_MAX);
    assert_int_equal(reported(&transfer).snapshot_total, UINT64_C(500) << 30);

    sim.nodes[transfer.away].snapshot_at_ns = sim.now_ns;
    assert_true(sim_run(&sim, 20000, converged));
    assert_false(is_aborted(&transfer));
    assert_int_equal(sim.nodes[transfer.away].snapshots_installed, 1);
    assert_int_equal(reported(&transfer).snapshot_total, 0);
    assert_false(reported(&transfer).needs_this_leader);
    finish();
}

static void test_a_large_snapshot_does_not_hold_the_log_forever(void **state)
{
    (void)state;
    enum { FAILS_REPEATEDLY, DIES, FILLS_THE_DISK, CAUSES };
    for (int cause = 0; cause < CAUSES; cause++) {
        struct transfer transfer = begin_transfer();
        report_sent(&transfer, (uint64_t)SR_SNAPSHOT_RATE_MIN * SR_SNAPSHOT_PIN_MS_MAX / 1000);
        write_some(transfer.leader, 300);
        age_hold(&transfer, SR_SNAPSHOT_PIN_MS_MAX / 4);
        assert_false(is_aborted(&transfer));
        if (cause == FAILS_REPEATEDLY) {
            for (uint64_t i = 1; i <= 4; i++) {
                report_sent(&transfer, i << 20);
                age_hold(&transfer, SR_SNAPSHOT_PIN_MS_MAX / 2);
            }
        } else if (cause == DIES) {
            sim_crash(&sim, transfer.away);
            sim_run(&sim, 2000, NULL);
            age_hold(&transfer, SR_SNAPSHOT_PIN_MS_MAX);
        } else {
            sr_core_space_low(transfer.core, true);
            sim_run(&sim, 200, NULL);
        }
        assert_true(is_aborted(&transfer));
        if (cause == FAILS_REPEATEDLY) { /* its next hold does not keep the leader in place */
            assert_false(reported(&transfer).needs_this_leader);
            assert_int_not_equal(transfer.hold->index, 0);
        }
        sim.nodes[transfer.away].snapshot_from = 0; /* the next transfer succeeds */
        finish();
    }
}

/* ---- Guards ---- */

static bool cut[SIM_NODES_MAX][SIM_NODES_MAX];     /* everything */
static bool starved[SIM_NODES_MAX][SIM_NODES_MAX]; /* entries only */

static bool pass(struct sim *s, size_t from, size_t to, const struct sr_frame *frame)
{
    (void)s;
    return !cut[from][to] &&
           !(starved[from][to] &&
             frame->envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES &&
             frame->envelope->append_entries->n_entries > 0);
}

static void separate(const unsigned sides[2])
{
    for (size_t a = 0; a < sim.count; a++) {
        for (size_t b = 0; b < sim.count; b++) {
            cut[a][b] = !((sides[0] >> a & 1 && sides[0] >> b & 1) ||
                          (sides[1] >> a & 1 && sides[1] >> b & 1));
        }
    }
}

static void desired(size_t at, unsigned voters, unsigned learners)
{
    struct sr_core_member members[SIM_NODES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < sim.count; i++) {
        if (((voters | learners) >> i & 1) != 0) {
            members[count++] =
                (struct sr_core_member){.id = i + 1, .voter = (voters >> i & 1) != 0};
        }
    }
    sr_core_set_members(sim.nodes[at].core, members, count);
}

/* There are four voters a, b, c, d and a learner e. Leader a promotes e, and only e receives the
 * entry. Then b is elected by b, c, and d, and demotes a; c receives that entry, but d does not. It
 * must not count as committed, because a can then win an election with d and e. @d is an offset
 * from a. Returns false if that node became b. */
static bool change_twice(uint32_t guards_off, size_t d)
{
    memset(cut, 0, sizeof(cut));
    memset(starved, 0, sizeof(starved));
    begin(4, 5, guards_off | SR_GUARD_PROMOTION); /* or e would not get the entry first */
    become(0xf, 0x10, 0);
    join(4);
    assert_true(sim_run(&sim, 10000, settled));
    sim_run(&sim, 1000, NULL);
    size_t a = sim_leader(&sim);
    unsigned others = 0xf & ~(1u << a);
    d = (a + d) % 4;
    for (size_t i = 0; i < 4; i++) {
        starved[i][d] = true;
    }
    separate((unsigned[]){1u << a | 0x10, others});
    sim.filter = pass;
    desired(a, 0x1f, 0);
    sim_run(&sim, 200, NULL);
    assert_int_equal(role_of(4, 4), RAFT_VOTER);
    sim_run(&sim, 5000, NULL);
    size_t b = sim_leader(&sim);
    assert_true((others >> b & 1) != 0);
    if (b == d) {
        return false;
    }
    size_t c = 0;
    while ((others >> c & 1) == 0 || c == b || c == d) {
        c++;
    }
    desired(b, others, 0x10);
    sim_run(&sim, 1000, NULL);
    sim_propose(&sim, b);
    sim_run(&sim, 1000, NULL);
    separate((unsigned[]){1u << a | 1u << d | 0x10, 1u << b | 1u << c});
    sim_run(&sim, 5000, NULL);
    memset(starved, 0, sizeof(starved));
    sim_propose(&sim, a);
    sim_run(&sim, 3000, NULL);
    return true;
}

static void change_twice_somehow(uint32_t guards_off)
{
    size_t d = 1;
    while (!change_twice(guards_off, d)) {
        sim_close(&sim);
        assert_true(++d < 4);
    }
}

static void test_change_term(void **state)
{
    (void)state;
    change_twice_somehow(0);
    assert_string_equal(sim.violation, "");
    sim_close(&sim);
    change_twice_somehow(SR_GUARD_CHANGE_TERM);
    assert_non_null(strstr(sim.violation, "has another entry"));
    sim_close(&sim);
}

/* A voter and a learner: the learner gets an entry that the voter loses in a crash. */
static void lose_what_the_learner_has(uint32_t guards_off, uint64_t seed)
{
    sim_init(&sim, seed, 2);
    sim.initial = 1;
    sim.guards_off = guards_off;
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    become(0x1, 0x2, 0);
    join(1);
    assert_true(sim_run(&sim, 10000, settled));
    sim.nodes[0].disk_stuck = true;
    sim_propose(&sim, 0);
    sim_run(&sim, 100, NULL);
    sim_crash(&sim, 0);
    sim.nodes[0].disk_stuck = false;
    join(0);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    sim_propose(&sim, 0);
    sim_run(&sim, 2000, NULL);
}

static void test_sole_term(void **state)
{
    (void)state;
    unsigned broken = 0;
    for (uint64_t seed = 1; seed <= 20; seed++) { /* in half of them the entry is written */
        lose_what_the_learner_has(0, seed);
        assert_string_equal(sim.violation, "");
        finish();
        lose_what_the_learner_has(SR_GUARD_SOLE_TERM | SR_GUARD_TERM_RUNS, seed);
        broken += strstr(sim.violation, "has another entry") != NULL;
        sim_close(&sim);
    }
    assert_true(broken > 0);
}

static bool hide_changes(struct sim *s, size_t from, size_t to, const struct sr_frame *frame)
{
    const Strongroom__AppendEntries *append = frame->envelope->append_entries;
    if (frame->envelope->message_case != STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES ||
        to != s->watched) {
        return true;
    }
    (void)from;
    for (size_t i = 0; i < append->n_entries; i++) {
        if (append->entries[i]->type == RAFT_CHANGE) {
            return false;
        }
    }
    return true;
}

/* Three voters promote a fourth node, which does not receive the entry. Then the leader crashes. */
static bool elect_with_a_vote_that_does_not_know_of_itself(uint32_t guards_off)
{
    begin(3, 4, guards_off);
    become(0x7, 0x8, 0);
    join(3);
    assert_true(sim_run(&sim, 10000, settled));
    size_t leader = sim_leader(&sim);
    sim.watched = 3;
    sim.filter = hide_changes;
    desired(leader, 0xf, 0);
    sim_run(&sim, 300, NULL);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(role_of(i, 3), RAFT_VOTER);
    }
    assert_int_equal(role_of(3, 3), RAFT_STANDBY);
    sim_crash(&sim, leader);
    return sim_run(&sim, 10000, sim_has_leader);
}

static void test_learner_votes(void **state)
{
    (void)state;
    assert_true(elect_with_a_vote_that_does_not_know_of_itself(0));
    sim.filter = NULL;
    sim_close(&sim);
    assert_false(elect_with_a_vote_that_does_not_know_of_itself(SR_GUARD_LEARNER_VOTES));
    sim.filter = NULL;
    sim_close(&sim);
}

static void append(uint64_t prev_index, uint64_t prev_term, uint64_t commit,
                   const struct inject_entry *entries, size_t count)
{
    struct inject_append message = {.term = 2,
                                    .prev_index = prev_index,
                                    .prev_term = prev_term,
                                    .commit = commit,
                                    .entries = entries,
                                    .count = count};
    inject_append(&sim, 1, 0, &message);
    sim_run(&sim, 100, NULL);
}

/* Returns the configuration that a follower would revert to if its leader crashed with an
 * unreplicated one. */
static uint64_t committed_configuration(uint32_t guards_off)
{
    static const struct inject_entry change[] = {{2, RAFT_CHANGE}};
    struct sr_err err;
    sim_init(&sim, 1, 3);
    sim.guards_off = guards_off;
    sim.election_timeout_ms = 60000;
    assert_int_equal(sim_restart(&sim, 0, &err), SR_OK);
    append(1, 1, 1, change, 1);
    append(2, 2, 2, change, 1); /* and the one before is committed */
    assert_int_equal(raft_of(0)->configuration_uncommitted_index, 3);
    uint64_t index = raft_of(0)->configuration_committed_index;
    sim_close(&sim);
    return index;
}

static void test_commit_first(void **state)
{
    (void)state;
    assert_int_equal(committed_configuration(0), 2);
    assert_int_equal(committed_configuration(SR_GUARD_COMMIT_FIRST), 1);
}

/* A node starts with two configurations in its log that it does not know to be committed, and
 * learns of both commits at once. */
static void commit_two_configurations(uint32_t guards_off)
{
    static const struct inject_entry entries[] = {
        {2, RAFT_CHANGE}, {2, RAFT_COMMAND}, {2, RAFT_CHANGE}, {2, RAFT_COMMAND}};
    static struct inject_entry more[20];
    struct sr_err err;
    for (size_t i = 0; i < 20; i++) {
        more[i] = (struct inject_entry){2, RAFT_COMMAND};
    }
    sim_init(&sim, 1, 3);
    sim.guards_off = guards_off;
    sim.election_timeout_ms = 60000;
    sim.snapshot_bytes = 100;
    sim.trailing_bytes = 64;
    assert_int_equal(sim_restart(&sim, 0, &err), SR_OK);
    append(1, 1, 1, entries, 4);
    sim_crash(&sim, 0);
    assert_int_equal(sim_restart(&sim, 0, &err), SR_OK);
    append(5, 2, 1, more, 20);
    append(25, 2, 25, NULL, 0);
    sim_run(&sim, 3000, NULL);
}

static void test_configuration(void **state)
{
    (void)state;
    commit_two_configurations(0);
    assert_int_equal(raft_of(0)->trail.snapshot.index, 25);
    assert_string_equal(sim.violation, "");
    sim_close(&sim);
    commit_two_configurations(SR_GUARD_CONFIGURATION);
    assert_non_null(strstr(sim.violation, "manifest"));
    sim_close(&sim);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_node_joins_and_gets_its_vote),
        cmocka_unit_test(test_a_node_does_not_report_a_vote_that_it_lacks),
        cmocka_unit_test(test_a_node_that_joins_does_not_stand_for_election),
        cmocka_unit_test(test_a_learner_detects_a_missing_leader),
        cmocka_unit_test(test_a_sole_voter_flushes_the_membership_before_adding_a_voter),
        cmocka_unit_test(test_one_becomes_three_and_three_become_one),
        cmocka_unit_test(test_a_removed_leader_transfers_leadership),
        cmocka_unit_test(test_a_dead_member_is_replaced),
        cmocka_unit_test(test_a_removal_waits_for_a_responsive_quorum),
        cmocka_unit_test(test_progress_is_known_everywhere),
        cmocka_unit_test(test_a_follower_beyond_the_log_starts_from_a_snapshot),
        cmocka_unit_test(test_a_follower_that_needs_a_snapshot_is_not_caught_up),
        cmocka_unit_test(test_the_leader_knows_what_its_followers_have_applied),
        cmocka_unit_test(test_an_impaired_follower_is_not_caught_up),
        cmocka_unit_test(test_a_node_joins_with_a_snapshot),
        cmocka_unit_test(test_a_log_hold_is_aborted),
        cmocka_unit_test(test_a_large_snapshot_is_not_abandoned),
        cmocka_unit_test(test_a_large_snapshot_does_not_hold_the_log_forever),
        cmocka_unit_test(test_change_term),
        cmocka_unit_test(test_sole_term),
        cmocka_unit_test(test_learner_votes),
        cmocka_unit_test(test_commit_first),
        cmocka_unit_test(test_configuration),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
