/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that the heartbeats at a target show which clusters run, and do not accumulate.
 */
#include "tests/unit/storage/backup/uploaded.h"

#include <inttypes.h>

#include "proto/message.h"
#include "storage/backup/takeover/heartbeat.h"
#include "storage/target/target_impl.h"

#define STORE      9
#define TIMEOUT_MS 30000

static struct sr_target *target;
static struct sr_target_operations faulty;
static const struct sr_target_operations *intact;
static struct sr_heartbeats heartbeats;
static struct sr_heartbeat newest;
static bool is_paused;
static struct sr_err failure;

static int set_up(void **state)
{
    *state = world_open(DAY);
    target = uploaded_target(*state);
    intact = target->operations;
    faulty = *intact;
    target->operations = &faulty;
    is_paused = false;
    return 0;
}

static int tear_down(void **state)
{
    sr_target_close(target);
    world_close(*state);
    return 0;
}

static void read_store(uint64_t store_id)
{
    fixture_ok(sr_heartbeats_read(target, store_id, &heartbeats, &newest, &failure), &failure);
}

/* Stores @count heartbeats, and leaves those of the store in heartbeats and newest. */
static void beat(uint64_t store_id, uint64_t cluster_id, unsigned count)
{
    Strongroom__Generation generation = sr_generation_first(store_id);
    Strongroom__Heartbeat body = STRONGROOM__HEARTBEAT__INIT;
    generation.cluster_id = cluster_id;
    body.cluster_name = (char[]){"two\nlines"};
    body.timeout_ms = TIMEOUT_MS;
    read_store(store_id);
    for (unsigned i = 0; i < count; i++) {
        fixture_ok(sr_heartbeat_write(target, &generation, &heartbeats, body, &is_paused, &failure),
                   &failure);
        read_store(store_id);
    }
}

static void a_listing_shows_which_clusters_of_the_store_run(void **state)
{
    (void)state;
    beat(STORE, 1, 3);
    assert_int_equal(newest.cluster_id, 1);
    assert_non_null(strstr(newest.text, "two?lines"));
    uint64_t own = sr_heartbeats_of(&heartbeats, 1);
    assert_int_equal(sr_heartbeats_except(&heartbeats, 1), 0);

    beat(STORE + 1, 3, 1);
    read_store(STORE);
    assert_int_equal(sr_heartbeats_except(&heartbeats, 1), 0);

    for (uint64_t i = 0, seen = 0; i < 4; i++) {
        beat(STORE, 2, 1);
        assert_int_not_equal(sr_heartbeats_except(&heartbeats, 1), seen);
        seen = sr_heartbeats_except(&heartbeats, 1);
    }
    assert_int_equal(sr_heartbeats_of(&heartbeats, 1), own);
}

static int fail_remove(struct sr_target *at, const char *name, struct sr_err *err)
{
    (void)at, (void)name;
    return sr_err_set(err, SR_REJECTED, "locked");
}

static void heartbeats_do_not_accumulate(void **state)
{
    (void)state;
    beat(STORE, 1, 20);
    assert_int_equal(heartbeats.count, 2);
    assert_int_equal(newest.timeout_ms, TIMEOUT_MS);

    faulty.remove = fail_remove;
    beat(STORE, 1, 20);
    assert_int_equal(heartbeats.count, 3);
    assert_int_equal(newest.timeout_ms, 0); /* so that a restore does not take it for silence */

    faulty = *intact;
    beat(STORE, 1, 1);
    assert_int_equal(heartbeats.count, 2);
    assert_int_equal(newest.timeout_ms, TIMEOUT_MS);
}

static void only_a_recent_heartbeat_after_the_last_contact_shows_life(void **state)
{
    struct sr_heartbeat heartbeat = {.time_ms = 100000, .timeout_ms = TIMEOUT_MS};
    (void)state;
    assert_true(sr_heartbeat_is_recent(&heartbeat, 90000, 105000));
    assert_false(
        sr_heartbeat_is_recent(&heartbeat, 99000, 105000)); /* the region has just failed */
    assert_false(sr_heartbeat_is_recent(&heartbeat, 10000, 140000)); /* it failed after the link */
    assert_false(sr_heartbeat_is_recent(&heartbeat, 50000, 52000));  /* its clock was ahead */
}

static void forge(uint64_t cluster_id, uint64_t count)
{
    char name[SR_TARGET_NAME_MAX];
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    Strongroom__Heartbeat body = STRONGROOM__HEARTBEAT__INIT;
    body.timeout_ms = TIMEOUT_MS;
    sr_message_append(&packed, &body.base);
    snprintf(name, sizeof(name), SR_HEARTBEAT_PREFIX "%016x-%016" PRIx64 "-%016" PRIx64, STORE,
             cluster_id, count);
    fixture_ok(sr_target_put_bytes(target, name, packed.data, packed.size,
                                   &(struct sr_target_put_options){0}, &failure),
               &failure);
    read_store(STORE);
}

static void a_forged_count_does_not_silence_a_cluster(void **state)
{
    (void)state;
    for (uint64_t cluster_id = 1; cluster_id <= 4; cluster_id++) {
        beat(STORE, cluster_id, 2);
        forge(cluster_id, UINT64_MAX - (cluster_id - 1));
        for (unsigned i = 0; i < 6; i++) {
            uint64_t seen = sr_heartbeats_of(&heartbeats, cluster_id);
            beat(STORE, cluster_id, 1);
            assert_int_not_equal(sr_heartbeats_of(&heartbeats, cluster_id), seen);
            assert_int_not_equal(sr_heartbeats_of(&heartbeats, cluster_id), 0);
        }
    }
}

static void silence_after_the_highest_count_shows_nothing(void **state)
{
    (void)state;
    forge(1, UINT64_MAX - 1);
    assert_int_equal(newest.cluster_id, 1);
    assert_int_equal(newest.timeout_ms, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_listing_shows_which_clusters_of_the_store_run),
        TEST(heartbeats_do_not_accumulate),
        TEST(only_a_recent_heartbeat_after_the_last_contact_shows_life),
        TEST(a_forged_count_does_not_silence_a_cluster),
        TEST(silence_after_the_highest_count_shows_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
