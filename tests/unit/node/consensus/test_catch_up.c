/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests followers that lag behind the leader's in-memory log. They catch up from its disk, or are
 * notified that they need a snapshot.
 */
#include "base/log.h"
#include "inject.h"
#include "node/consensus/core/internal.h"
#include "tests/unit/cmocka.h"

static struct sim sim;

static void begin(uint64_t log_keep_bytes)
{
    sim_init(&sim, 7, 3);
    sim.snapshot_bytes = 4000;
    sim.trailing_bytes = 500;
    sim.log_keep_bytes = log_keep_bytes;
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
}

static void write_some(size_t node, int count)
{
    for (int i = 0; i < count; i++) {
        sim_propose(&sim, node);
        assert_true(sim_run(&sim, 5000, sim_all_completed));
    }
}

static uint64_t last_on_disk(size_t node)
{
    return sim.nodes[node].disk.first + sim.nodes[node].disk.count - 1;
}

static uint64_t first_in_memory(size_t node)
{
    return sr_core_raft(sim.nodes[node].core)->trail.offset + 1;
}

static void finish(void)
{
    sim_finish(&sim);
    assert_string_equal(sim.violation, "");
    sim_close(&sim);
}

/* Writes until the leader's in-memory log starts after the end of @follower's log. */
static void outrun(size_t leader, size_t follower, int entries)
{
    write_some(leader, entries);
    sim_run(&sim, 2000, NULL); /* flushes, so that manifests are written */
    write_some(leader, 5);
    sim_run(&sim, 2000, NULL);
    assert_true(first_in_memory(leader) > last_on_disk(follower) + 1);
}

static void test_laggard_catches_up_from_disk(void **state)
{
    (void)state;
    begin(UINT64_MAX / 2);
    size_t leader = sim_leader(&sim);
    size_t follower = (leader + 1) % 3;
    write_some(leader, 10);
    sim_crash(&sim, follower);
    outrun(leader, follower, 300);
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, follower, &err), SR_OK);
    assert_true(sim_run(&sim, 5000, sim_converged));
    assert_int_equal(sim_leader(&sim), leader);
    assert_int_equal(sr_counter_read(&sim.nodes[leader].metrics.followers_beyond_log), 0);
    finish();
}

/* A temporary failure to open files is not a disk error. */
static void test_laggard_catches_up_when_the_leader_has_descriptors_again(void **state)
{
    (void)state;
    begin(UINT64_MAX / 2);
    size_t leader = sim_leader(&sim);
    size_t follower = (leader + 1) % 3;
    sim_crash(&sim, follower);
    outrun(leader, follower, 300);
    sim.nodes[leader].fetches_short = 5;
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, follower, &err), SR_OK);
    assert_true(sim_run(&sim, 20000, sim_converged));
    assert_int_equal(sim.nodes[leader].fetches_short, 0);
    assert_int_equal(sim_leader(&sim), leader);
    finish();
}

static bool has_fetch(struct sim *unused)
{
    (void)unused;
    struct sr_msg *first = sim.nodes[sim.watched].tasks;
    return first != NULL && sr_container(first, struct sr_core_task, msg)->kind == SR_CORE_FETCH;
}

/* A leader that kept running could never bring the follower up to date. */
static void test_a_leader_that_cannot_read_its_log_stops(void **state)
{
    (void)state;
    begin(UINT64_MAX / 2);
    sim.watched = sim_leader(&sim);
    struct sim_node *leader = &sim.nodes[sim.watched];
    size_t follower = (sim.watched + 1) % 3;
    sim_crash(&sim, follower);
    outrun(sim.watched, follower, 300);
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, follower, &err), SR_OK);
    assert_true(sim_run(&sim, 20000, has_fetch));

    struct sr_core_task *task = sr_container(leader->tasks, struct sr_core_task, msg);
    leader->tasks = task->msg.next;
    leader->tasks_end = leader->tasks == NULL ? &leader->tasks : leader->tasks_end;
    task->status = sr_err_set(&task->err, SR_CORRUPT, "injected error");
    sr_core_task_done(leader->core, task);
    assert_true(leader->failed);
    assert_int_equal(leader->failure.status, SR_CORRUPT);
    sim_crash(&sim, sim.watched);
    finish();
}

/* The backlog exceeds one batch and libraft's window, while writes continue. */
static void test_laggard_catches_up_under_load(void **state)
{
    (void)state;
    begin(UINT64_MAX / 2);
    size_t leader = sim_leader(&sim);
    size_t follower = (leader + 1) % 3;
    sim_crash(&sim, follower);
    sim.command_bytes = 20000;
    outrun(leader, follower, 400); /* 8 MB: four batches */
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, follower, &err), SR_OK);
    for (int i = 0; i < 200; i++) {
        sim_propose(&sim, leader);
        sim_run(&sim, 10, NULL);
    }
    sim.command_bytes = 16;
    assert_true(sim_run(&sim, 5000, sim_converged));
    finish();
}

/* The follower's uncommitted tail is from another term. It rejects the append, and catches up from
 * before that tail. */
static void test_laggard_with_a_conflicting_tail(void **state)
{
    (void)state;
    begin(UINT64_MAX / 2);
    size_t old = sim_leader(&sim);
    write_some(old, 3);
    sim_isolate(&sim, old, true);
    for (int i = 0; i < 3; i++) {
        sim_propose(&sim, old); /* in its log only */
        sim_run(&sim, 10, NULL);
    }
    uint64_t tail = last_on_disk(old);
    sim_run(&sim, 100, NULL);
    sim_crash(&sim, old);
    sim_heal(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    size_t leader = sim_leader(&sim);
    outrun(leader, old, 300);
    assert_true(last_on_disk(old) >= tail);
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, old, &err), SR_OK);
    assert_true(sim_run(&sim, 5000, sim_converged));
    finish();
}

/* Links break and leaders change during the catch-up. */
static void test_catch_up_survives_faults(void **state)
{
    (void)state;
    begin(UINT64_MAX / 2);
    size_t leader = sim_leader(&sim);
    size_t follower = (leader + 1) % 3;
    sim_crash(&sim, follower);
    sim.command_bytes = 20000;
    outrun(leader, follower, 400);
    sim.command_bytes = 16;
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, follower, &err), SR_OK);
    for (int i = 0; i < 20; i++) {
        sim_run(&sim, 15, NULL);
        sim_reset_link(&sim, leader, follower);
        sim_run(&sim, 50, NULL);
        sim_reset_link(&sim, follower, leader);
    }
    sr_core_step_down(sim.nodes[leader].core);
    sr_core_step(sim.nodes[leader].core);
    sim_run(&sim, 1000, NULL);
    sim_crash(&sim, leader);
    finish();
}

/* The log was released. The follower is notified once, and the others continue. */
static void test_laggard_beyond_the_log_is_notified_once(void **state)
{
    (void)state;
    begin(0);
    size_t leader = sim_leader(&sim);
    size_t follower = (leader + 1) % 3;
    write_some(leader, 10);
    sim_crash(&sim, follower);
    outrun(leader, follower, 300);
    assert_true(sim.nodes[leader].disk.first > last_on_disk(follower) + 1);
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, follower, &err), SR_OK);
    sim_run(&sim, 5000, NULL);
    assert_int_equal(sr_counter_read(&sim.nodes[leader].metrics.followers_beyond_log), 1);
    write_some(leader, 10);
    assert_int_equal(sim_leader(&sim), leader);
    assert_string_equal(sim.violation, "");
    sim_close(&sim);
}

static bool feeds(enum sr_core_catch_up_state state)
{
    struct sr_core *core = sim.nodes[sim_leader(&sim)].core;
    for (size_t i = 0; i < core->peer_count; i++) {
        if (core->peers[i].catch_up.state == state) {
            return true;
        }
    }
    return false;
}

static bool is_fetching(struct sim *of)
{
    (void)of;
    return feeds(SR_CATCH_UP_FETCHING);
}

static bool offers_snapshot(struct sim *of)
{
    (void)of;
    return feeds(SR_CATCH_UP_SNAPSHOT);
}

/* Entries in flight arrive while the leader reads its log, and have since been released. The
 * notification must name an entry that the follower lacks, or it would consider itself up to
 * date. */
static void test_laggard_moves_on_while_the_log_is_read(void **state)
{
    (void)state;
    begin(0);
    size_t leader = sim_leader(&sim);
    size_t follower = (leader + 1) % 3;
    write_some(leader, 10);
    sim_crash(&sim, follower);
    outrun(leader, follower, 300);
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, follower, &err), SR_OK);
    assert_true(sim_run(&sim, 5000, is_fetching));
    struct sr_core *core = sim.nodes[leader].core;
    struct sr_core_peer *peer = sr_core_peer(core, follower + 1);
    sr_core_catch_up_result(core, peer, 0, peer->hint + 3);
    assert_true(sim_run(&sim, 5000, offers_snapshot));
    assert_true(peer->retention.needs > peer->hint);
    sim_close(&sim);
}

/* The index after the acknowledged one must not wrap around, or the leader would read its log in a
 * loop for as long as the follower stays silent. */
static void test_forged_acknowledgment_does_not_keep_the_leader_reading(void **state)
{
    (void)state;
    begin(0);
    size_t leader = sim_leader(&sim);
    size_t follower = (leader + 1) % 3;
    write_some(leader, 10);
    sim_crash(&sim, follower);
    outrun(leader, follower, 300);
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, follower, &err), SR_OK);
    assert_true(sim_run(&sim, 5000, is_fetching));
    struct sr_core *core = sim.nodes[leader].core;
    Strongroom__AppendEntriesResult result = STRONGROOM__APPEND_ENTRIES_RESULT__INIT;
    Strongroom__Envelope envelope = STRONGROOM__ENVELOPE__INIT;
    result.term = raft_current_term(sr_core_raft(core));
    result.last_log_index = UINT64_MAX;
    envelope.message_case = STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES_RESULT;
    envelope.append_entries_result = &result;
    uint64_t reads = core->next_ticket;
    inject(&sim, follower, leader, &envelope, NULL, 0);
    sim_run(&sim, 2000, NULL);
    assert_in_range(core->next_ticket - reads, 0, 2);
    assert_int_equal(sr_counter_read(&sim.nodes[leader].metrics.rejected_messages), 1);
    sim_close(&sim);
}

static bool is_notified_or_caught_up(struct sim *of)
{
    return of->nodes[of->watched].snapshot_from != 0 || sim_converged(of);
}

/* This holds for any lag, including a log that ends just before the leader's in-memory entries. */
static void test_laggard_whose_snapshot_failed_is_notified_again(void **state)
{
    (void)state;
    struct sr_err err;
    unsigned notified = 0;
    for (int behind = 1; behind <= 40; behind++) {
        sim_init(&sim, 3, 3);
        sim.snapshot_bytes = 400;
        sim.trailing_bytes = 300;
        sim_start(&sim);
        assert_true(sim_run(&sim, 5000, sim_has_leader));
        size_t leader = sim_leader(&sim);
        sim.watched = (leader + 1) % 3;
        write_some(leader, 60 - behind);
        sim_crash(&sim, sim.watched);
        write_some(leader, behind);
        sim_run(&sim, 3000, NULL);
        assert_int_equal(sim_restart(&sim, sim.watched, &err), SR_OK);
        assert_true(sim_run(&sim, 60000, is_notified_or_caught_up));
        struct sim_node *laggard = &sim.nodes[sim.watched];
        notified += laggard->snapshot_from != 0;
        laggard->snapshot_from = 0;
        laggard->snapshot_at_ns = UINT64_MAX;
        assert_true(sim_run(&sim, 60000, sim_converged));
        finish();
    }
    assert_true(notified > 10);
}

/* The follower's conflicting tail extends past the start of the leader's log. Its rejection reveals
 * the length of its log, but it still needs a snapshot. */
static void test_laggard_with_a_long_conflicting_tail_needs_a_snapshot(void **state)
{
    (void)state;
    begin(0);
    size_t leader = sim_leader(&sim);
    size_t follower = (leader + 1) % 3;
    write_some(leader, 10);
    sim_crash(&sim, follower);
    outrun(leader, follower, 300);
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, follower, &err), SR_OK);
    assert_true(sim_run(&sim, 5000, is_fetching));
    struct sr_core *core = sim.nodes[leader].core;
    struct sr_core_peer *peer = sr_core_peer(core, follower + 1);
    uint64_t needs = peer->catch_up.next;
    sr_core_catch_up_result(core, peer, needs + 5, needs + 3);
    assert_true(sim_run(&sim, 5000, offers_snapshot));
    assert_int_equal(peer->retention.needs, needs);
    sim_close(&sim);
}

/* A rejection has revealed the length of the follower's log, but its acknowledgments are late or
 * lost. The leader sends it SnapshotNeeded for an entry that it has applied. */
static void test_laggard_that_needs_no_snapshot_after_all_catches_up(void **state)
{
    (void)state;
    begin(UINT64_MAX / 2);
    size_t leader = sim_leader(&sim);
    size_t follower = (leader + 1) % 3;
    write_some(leader, 10);
    sim_isolate(&sim, follower, true);
    outrun(leader, follower, 300);
    sim_heal(&sim);
    assert_true(sim_run(&sim, 5000, is_fetching));
    struct sr_core *core = sim.nodes[leader].core;
    struct sr_core_peer *peer = sr_core_peer(core, follower + 1);
    peer->catch_up.state = SR_CATCH_UP_SNAPSHOT;
    peer->catch_up.snapshot_hint = peer->hint;
    sr_core_retention_start(core, peer, 5);
    assert_true(sim_run(&sim, 10000, sim_converged));
    finish();
}

/* Log retention by size. */
static void test_log_is_kept_by_bytes(void **state)
{
    (void)state;
    begin(20000);
    size_t leader = sim_leader(&sim);
    write_some(leader, 2000);
    sim_run(&sim, 3000, NULL);
    write_some(leader, 5);
    sim_run(&sim, 3000, NULL);
    const struct sim_disk *disk = &sim.nodes[leader].disk;
    size_t bytes = 0;
    for (size_t i = 0; i < disk->count; i++) {
        bytes += disk->entries[i].size;
    }
    assert_in_range(bytes, 20000, 40000);
    finish();
}

/* Without space for the snapshot metadata, the node continues and writes it later. */
static void test_metadata_waits_for_space(void **state)
{
    (void)state;
    begin(0);
    size_t leader = sim_leader(&sim);
    sim.nodes[leader].disk_full = true;
    write_some(leader, 300);
    sim_run(&sim, 5000, NULL);
    assert_false(sim.nodes[leader].failed);
    assert_int_equal(sim.nodes[leader].disk.metadata.size, 0);
    write_some(leader, 5);
    sim.nodes[leader].disk_full = false;
    sim_run(&sim, 3000, NULL);
    assert_true(sim.nodes[leader].disk.metadata.size > 0);
    assert_true(sim.nodes[leader].disk.first > 1);
    finish();
}

/* The steps are paced, and finish whether or not clients write. */
static void test_log_is_released_in_steps(void **state)
{
    (void)state;
    begin(0);
    size_t leader = sim_leader(&sim);
    struct sim_node *slow = &sim.nodes[leader];
    slow->releases_singly = true;
    write_some(leader, 300);
    sim_run(&sim, 2000, NULL);
    uint64_t before = slow->disk.first;
    sim_run(&sim, 1000, NULL);
    assert_in_range(slow->disk.first - before, 5, 10);
    for (int i = 0; i < 3000 && slow->core->snapshots.released == 0; i++) {
        write_some(leader, 1); /* faster than the steps */
        sim_run(&sim, 20, NULL);
    }
    assert_true(slow->core->snapshots.released > 0);
    sim_run(&sim, 200000, NULL);
    assert_int_equal(slow->disk.first, slow->core->snapshots.index + 1);
    finish();
}

/* Small entries: the bound in bytes is never reached, that in entries is. */
static void test_log_is_bounded_by_entries(void **state)
{
    (void)state;
    begin(UINT64_MAX / 2);
    size_t leader = sim_leader(&sim);
    write_some(leader, 300);
    sim_run(&sim, 2000, NULL);
    assert_int_equal(sim.nodes[leader].disk.first, 1);
    finish();

    sim_init(&sim, 7, 3);
    sim.snapshot_bytes = 4000;
    sim.trailing_bytes = 500;
    sim.log_keep_bytes = UINT64_MAX / 2;
    sim.log_keep_entries = 40;
    sim_start(&sim);
    assert_true(sim_run(&sim, 5000, sim_has_leader));
    leader = sim_leader(&sim);
    for (int round = 0; round < 4; round++) {
        write_some(leader, 150);
        sim_run(&sim, 2000, NULL);
        for (size_t i = 0; i < 3; i++) {
            const struct sr_core *core = sim.nodes[i].core;
            assert_true(core->snapshots.index > 0);
            assert_int_equal(sim.nodes[i].disk.first, core->snapshots.index - 40 + 1);
        }
    }
    finish();
}

/* libraft still counts the entries that this follower acknowledged before it lost them. */
static void test_log_is_held_for_a_follower_that_lost_entries(void **state)
{
    (void)state;
    begin(0);
    size_t leader = sim_leader(&sim);
    sim.watched = (leader + 1) % 3;
    struct sim_node *follower = &sim.nodes[sim.watched];
    write_some(leader, 10);
    sim_disk_copy(&follower->copy, &follower->disk);
    write_some(leader, 300);
    sim_run(&sim, 2000, NULL);
    sim_crash(&sim, sim.watched);
    sim_disk_copy(&follower->disk, &follower->copy);
    struct sr_err err;
    assert_int_equal(sim_restart(&sim, sim.watched, &err), SR_OK);
    assert_true(sim_run(&sim, 5000, is_notified_or_caught_up));
    const struct sr_core_peer *peer = sr_core_peer(sim.nodes[leader].core, follower->id);
    assert_int_not_equal(peer->lost, 0);
    assert_int_not_equal(peer->retention.index, 0);
    assert_true(sim_run(&sim, 60000, sim_converged));
    sim_run(&sim, 1000, NULL);
    assert_int_equal(peer->retention.index, 0);
    finish();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_laggard_catches_up_from_disk),
        cmocka_unit_test(test_laggard_catches_up_when_the_leader_has_descriptors_again),
        cmocka_unit_test(test_log_is_bounded_by_entries),
        cmocka_unit_test(test_a_leader_that_cannot_read_its_log_stops),
        cmocka_unit_test(test_laggard_catches_up_under_load),
        cmocka_unit_test(test_laggard_with_a_conflicting_tail),
        cmocka_unit_test(test_catch_up_survives_faults),
        cmocka_unit_test(test_laggard_that_needs_no_snapshot_after_all_catches_up),
        cmocka_unit_test(test_laggard_beyond_the_log_is_notified_once),
        cmocka_unit_test(test_laggard_moves_on_while_the_log_is_read),
        cmocka_unit_test(test_forged_acknowledgment_does_not_keep_the_leader_reading),
        cmocka_unit_test(test_laggard_with_a_long_conflicting_tail_needs_a_snapshot),
        cmocka_unit_test(test_laggard_whose_snapshot_failed_is_notified_again),
        cmocka_unit_test(test_log_is_kept_by_bytes),
        cmocka_unit_test(test_log_is_released_in_steps),
        cmocka_unit_test(test_metadata_waits_for_space),
        cmocka_unit_test(test_log_is_held_for_a_follower_that_lost_entries),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
