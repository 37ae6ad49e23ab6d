/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the order of generations, who may sign one, and what the announcements at a target show.
 */
#include "tests/unit/storage/backup/uploaded.h"

#include "proto/lineage.h"
#include "proto/message.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/backup/takeover/takeover_key.h"

#define STORE 9

static struct world *world;
static struct sr_target *target;
static struct sr_err failure;

static int set_up(void **state)
{
    (void)state;
    world = world_open(DAY);
    target = uploaded_target(world);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    sr_target_close(target);
    world_close(world);
    return 0;
}

static Strongroom__Generation generation_of(uint64_t number, uint64_t start_ms, uint64_t cluster_id)
{
    Strongroom__Generation generation = sr_generation_first(STORE);
    generation.number = number;
    generation.start_ms = start_ms;
    generation.cluster_id = cluster_id;
    return generation;
}

static Strongroom__SignedGeneration *sign(const Strongroom__Generation *generation)
{
    const struct sr_recovery_private *key = world->recovery;
    Strongroom__SignedGeneration *result = NULL;
    fixture_ok(
        sr_generation_sign(generation, key->public_half.signing_key, &key, 1, &result, &failure),
        &failure);
    return result;
}

/* Announces the first cluster of a store, or else a restore. */
static void announce(Strongroom__Generation generation)
{
    const uint8_t seed[SR_SIGNING_BYTES] = {1};
    SR_AUTO_PTR(sr_message_free) Strongroom__SignedGeneration *restored = sign(&generation);
    Strongroom__Lineage lineage = sr_lineage_with(NULL, generation.number > 1 ? restored : NULL);
    struct sr_announcement_options options = {
        .generation = generation, .lineage = lineage, .seed = seed};
    fixture_ok(sr_announcement_write(target, &options, &failure), &failure);
}

static void generations_of_one_store_have_a_total_order_that_listings_follow(void **state)
{
    const Strongroom__Generation ascending[] = {
        sr_generation_first(STORE), generation_of(2, 900, 7), generation_of(2, 900, 8),
        generation_of(2, 1000, 1),  generation_of(3, 5, 2),   generation_of(16, 4, 3)};
    const size_t count = sizeof(ascending) / sizeof(ascending[0]);
    Strongroom__Generation unrelated = sr_generation_first(STORE + 1);
    struct sr_announced announced;
    (void)state;
    announce(unrelated);
    for (size_t i = count; i-- > 0;) {
        announce(ascending[i]);
        announce(ascending[i]); /* by another member */
    }
    fixture_ok(sr_announcements_list(target, STORE, &announced, &failure), &failure);
    assert_int_equal(announced.count, count);
    for (size_t i = 0; i < count; i++) {
        assert_true(sr_generation_equals(&announced.list[i], &ascending[i]));
        assert_false(sr_generation_is_higher(&ascending[i], &unrelated));
        for (size_t j = 0; j < count; j++) {
            assert_int_equal(sr_generation_is_higher(&ascending[i], &ascending[j]), i > j);
        }
    }
}

static void a_forged_number_does_not_use_up_the_numbers(void **state)
{
    uint64_t number = 1;
    (void)state;
    announce(generation_of(5, 0, 1));
    announce(generation_of(SR_GENERATION_NUMBER_MAX - 1, 0, 2));
    fixture_ok(sr_announcements_list_and_raise(target, STORE, &(struct sr_announced){0}, &number,
                                               &failure),
               &failure);
    assert_int_equal(number, 5);
}

static uint64_t current_cluster(uint64_t cluster_id)
{
    SR_AUTO(sr_announcement_close) struct sr_announcement current = {0};
    fixture_ok(sr_announcement_read_current(target, cluster_id, &current, &failure), &failure);
    return current.body != NULL ? current.body->generation->cluster_id : 0;
}

static void a_restore_is_current_only_when_it_has_served(void **state)
{
    (void)state;
    assert_int_equal(current_cluster(0), 0);
    announce(sr_generation_first(STORE));
    announce(generation_of(2, 0, 5));
    assert_int_equal(current_cluster(0), STORE);
    fixture_ok(sr_target_put_bytes(target, "0000000000000005/full/x", "x", 1, NULL, &failure),
               &failure);
    assert_int_equal(current_cluster(0), 5);

    announce(sr_generation_first(STORE + 1));
    assert_int_equal(current_cluster(0), 0);
    assert_int_equal(current_cluster(STORE), 5);
}

static void a_signature_is_valid_for_one_generation_and_a_listed_key(void **state)
{
    Strongroom__Generation generation = generation_of(2, 1000, 5);
    SR_AUTO_PTR(sr_message_free) Strongroom__SignedGeneration *restored = sign(&generation);
    struct sr_recovery_private *other = NULL;
    char text[SR_RECOVERY_TEXT_CHARS_MAX];
    struct sr_policy policy = {
        .cluster = {.takeover_keys = (char *[]){text}, .takeover_keys_count = 1}};
    (void)state;
    sr_recovery_public_format(&world->recovery->public_half, text);
    fixture_ok(sr_generation_verify(&policy, restored, &failure), &failure);

    uint64_t *fields[] = {&restored->generation->store_id, &restored->generation->number,
                          &restored->generation->start_ms, &restored->generation->cluster_id};
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        ++*fields[i];
        assert_int_equal(sr_generation_verify(&policy, restored, &failure), SR_REJECTED);
        --*fields[i];
    }

    fixture_ok(sr_recovery_generate(false, &other, &failure), &failure);
    sr_recovery_public_format(&other->public_half, text);
    sr_recovery_private_free(other);
    assert_int_equal(sr_generation_verify(&policy, restored, &failure), SR_REJECTED);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(generations_of_one_store_have_a_total_order_that_listings_follow),
        TEST(a_forged_number_does_not_use_up_the_numbers),
        TEST(a_restore_is_current_only_when_it_has_served),
        TEST(a_signature_is_valid_for_one_generation_and_a_listed_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
