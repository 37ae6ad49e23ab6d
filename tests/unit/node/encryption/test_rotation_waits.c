/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests how long a data key rotation and a defragmentation wait. The stores, consensus, and the
 * clock are fakes, so that days pass at once.
 */
#include "tests/unit/cmocka.h"

#include "node/encryption/internal.h"
#include "proto/shared.h"
#include "tests/unit/clock.h"
#include "tests/wrap.h"

#define MINUTE_MS UINT64_C(60000)
#define HOUR_MS   (60 * MINUTE_MS)
#define MIB       (UINT64_C(1) << 20)

/* Each stands in for a store, and is its applied index. */
static uint64_t state_index, copy_index;
#define STORE(index) ((struct sr_store *)(void *)&(index))

static struct world {
    struct sr_rotation rotation;
    struct sr_defragment_queue queue;
    struct sr_datadir dir;
    struct sr_config config;
    atomic_bool stopping;
    struct sr_member_progress progress[2]; /* of this node, and of a learner */
    uint64_t copies_bytes;
    uint64_t write_percent; /* the entries that clients write for 100 that the copy applies */
} world;

/* ---- Fakes ---- */

WRAP(uint64_t, sr_store_applied_index, (const struct sr_store *store))
{
    return *(const uint64_t *)(const void *)store;
}

WRAP(uint64_t, sr_store_durable_index, (const struct sr_store *store))
{
    return *(const uint64_t *)(const void *)store;
}

WRAP(bool, sr_store_has_space, (const struct sr_store *store))
{
    return store != NULL;
}

/* Each batch takes an hour. */
WRAP(int, sr_entries_replay,
     (struct sr_store * store, struct sr_raftlog *log, uint64_t last, bool durably,
      struct sr_err *err))
{
    (void)store, (void)log, (void)durably, (void)err;
    state_index += (last - copy_index) * world.write_percent / 100;
    copy_index = last;
    test_clock_advance(HOUR_MS);
    return SR_OK;
}

WRAP(void, sr_consensus_hold, (struct sr_consensus * consensus, uint64_t index))
{
    (void)consensus, (void)index;
}

WRAP(void, sr_consensus_info, (struct sr_consensus * consensus, struct sr_consensus_info *ret))
{
    (void)consensus;
    *ret = (struct sr_consensus_info){.is_leader = true, .role = SR_ROLE_VOTER};
}

WRAP(size_t, sr_consensus_progress,
     (struct sr_consensus * consensus, struct sr_member_progress *out, uint64_t *ret_age_ms))
{
    (void)consensus;
    memcpy(out, world.progress, sizeof(world.progress));
    *ret_age_ms = 0;
    return 2;
}

WRAP(const Strongroom__Membership *, sr_store_membership, (struct sr_store * store))
{
    (void)store;
    Strongroom__MemberInfo members[] = {STRONGROOM__MEMBER_INFO__INIT,
                                        STRONGROOM__MEMBER_INFO__INIT};
    Strongroom__MemberInfo *pointers[] = {&members[0], &members[1]};
    Strongroom__Membership membership = STRONGROOM__MEMBERSHIP__INIT;
    members[0].id = 1;
    members[0].voter = true;
    members[1].id = 2;
    members[1].name = sr_unconst("n2");
    membership.members = pointers;
    membership.n_members = 2;
    return sr_shared_copy(&membership.base);
}

WRAP(int, sr_rotation_check_membership, (struct sr_rotation * rotation, struct sr_err *err))
{
    (void)rotation, (void)err;
    return SR_OK;
}

/* The defragmentation never gets the space, or the restart lock. */
WRAP(int, sr_data_key_replace_state, (struct sr_rotation * rotation, struct sr_err *err))
{
    (void)rotation, (void)err;
    return SR_AGAIN;
}

WRAP(int, sr_reencrypt_discard, (struct sr_reencrypt * reencrypt, struct sr_err *err))
{
    (void)reencrypt, (void)err;
    return SR_OK;
}

WRAP(uint64_t, sr_measure_copies, (const char *data_dir))
{
    (void)data_dir;
    return world.copies_bytes;
}

static int setup(void **state)
{
    (void)state;
    world =
        (struct world){.queue = {.mutex = PTHREAD_MUTEX_INITIALIZER},
                       .dir = {.member_id = 1},
                       .progress = {{.id = 1, .role = SR_ROLE_VOTER, .up = true, .caught_up = true},
                                    {.id = 2, .up = true}}};
    world.rotation.config = &world.config;
    world.rotation.options = (struct sr_rotation_options){
        .dir = &world.dir, .defragment = &world.queue, .stopping = &world.stopping};
    world.rotation.reencrypt.store = STORE(state_index);
    world.rotation.reencrypt.stop = &world.stopping;
    return 0;
}

/* ---- A rotation ---- */

/* Returns the result of a catch-up, and sets @ret_hours to its duration. */
static int catch_up(uint64_t write_percent, uint64_t *ret_hours)
{
    uint64_t started_ms = test_clock_ms();
    copy_index = 0;
    state_index = 100000;
    world.write_percent = write_percent;
    world.rotation.reencrypt.copy = STORE(copy_index);
    int status = sr_reencrypt_catch_up(&world.rotation.reencrypt, &(struct sr_err){0});
    *ret_hours = (test_clock_ms() - started_ms) / HOUR_MS;
    return status;
}

static void a_copy_catches_up_however_long_that_takes(void **state)
{
    (void)state;
    uint64_t hours = 0;
    assert_int_equal(catch_up(90, &hours), SR_OK);
    assert_true(hours > 24);
}

static void a_copy_that_comes_no_closer_fails(void **state)
{
    (void)state;
    uint64_t hours = 0;
    assert_int_equal(catch_up(100, &hours), SR_TIMEOUT);
    assert_in_range(hours, 2, 4);
}

static void the_leader_does_not_restart_while_a_member_needs_it(void **state)
{
    (void)state;
    struct sr_err err = {0};
    world.progress[1].needs_this_leader = true;
    assert_int_equal(sr_rotation_request_restart(&world.rotation, false, &err), SR_AGAIN);
    assert_string_equal(err.text, "n2 is catching up from a snapshot of this node");
    world.progress[1].needs_this_leader = false;
    assert_int_equal(sr_rotation_request_restart(&world.rotation, false, &err), SR_OK);
}

/* ---- A defragmentation ---- */

static void request_defragmentation(void)
{
    world.rotation.defragment = (struct sr_defragment_run){
        .number = sr_defragment_request(&world.queue), .is_copying = true};
    assert_true(sr_defragment_step(&world.rotation));
}

static bool still_waits_after(uint64_t minutes)
{
    struct sr_err result = {0};
    test_clock_advance(minutes * MINUTE_MS);
    assert_true(sr_defragment_step(&world.rotation));
    if (!sr_defragment_result(&world.queue, 1, &result)) {
        return true;
    }
    assert_int_equal(result.status, SR_TIMEOUT);
    return false;
}

/* The work that @bytes measures grows for ten hours to 600 MiB, and then starts again. */
static void expect_wait_to_follow(uint64_t *bytes)
{
    request_defragmentation();
    for (int i = 0; i < 30; i++) {
        *bytes += 20 * MIB;
        assert_true(still_waits_after(20));
    }
    *bytes = 100 * MIB;
    assert_true(still_waits_after(20));
    *bytes = 200 * MIB;
    assert_true(still_waits_after(19)); /* it has ten more minutes for its size */
    assert_false(still_waits_after(1));
}

static void a_defragmentation_waits_for_a_copy_that_grows(void **state)
{
    (void)state;
    expect_wait_to_follow(&world.copies_bytes);
}

static void a_defragmentation_waits_for_a_snapshot_that_advances(void **state)
{
    (void)state;
    world.rotation.reencrypt.copy = STORE(copy_index);
    expect_wait_to_follow(&world.progress[1].snapshot_bytes);
}

static void a_defragmentation_waits_while_a_member_needs_this_leader(void **state)
{
    (void)state;
    world.rotation.reencrypt.copy = STORE(copy_index);
    world.progress[1].needs_this_leader = true;
    request_defragmentation();
    assert_true(still_waits_after(600));
    world.progress[1].needs_this_leader = false;
    assert_true(still_waits_after(29));
    assert_false(still_waits_after(1));
}

#define TEST(name) cmocka_unit_test_setup(name, setup)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_copy_catches_up_however_long_that_takes),
        TEST(a_copy_that_comes_no_closer_fails),
        TEST(the_leader_does_not_restart_while_a_member_needs_it),
        TEST(a_defragmentation_waits_for_a_copy_that_grows),
        TEST(a_defragmentation_waits_for_a_snapshot_that_advances),
        TEST(a_defragmentation_waits_while_a_member_needs_this_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
