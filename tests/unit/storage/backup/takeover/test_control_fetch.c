/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a takeover gets the control rows of a target's backups, or learns that it has not.
 *
 * The last backup of each test has a new user and no new revision. A restore of the records does
 * not need such a backup, so only the fetch can notice that it is missing.
 */
#include "storage/backup/takeover/control_fetch.h"
#include "storage/mvcc/control/rows.h"
#include "storage/state/control/values.h"
#include "tests/unit/storage/backup/uploaded.h"
#include "tests/unit/storage/target/memory_target.h"
#include "tests/unit/storage/user_commands.h"

static struct world *world;
static struct memory_bucket bucket;
static uint8_t signer[SR_SIGNING_BYTES];
static struct sr_err failure;

static int back_up_a_user(void **state)
{
    (void)state;
    world = backup_world();
    applied(&world->fixture, add_user("ann", "hash"));
    run_incremental_backup(world, 0);
    uploaded_copy_all(world, &bucket);
    struct sr_plan *plan = uploaded_plan_ok(world, &(struct sr_restore_options){0});
    memcpy(signer, sr_plan_base(plan)->public_key, sizeof(signer));
    sr_plan_free(plan);
    return 0;
}

static int close_world(void **state)
{
    (void)state;
    memory_clear(&bucket);
    world_close(world);
    return 0;
}

/* Sets @ret_has_user to whether the user's row was read, also after an error. */
static int fetch(bool *ret_has_user)
{
    SR_AUTO(sr_buf_close) struct sr_buf rows = {0};
    struct sr_target *target = memory_target(&bucket);
    struct sr_archive_keyring keyring = {.recovery_private = world->recovery};
    struct sr_control_source source = {.targets = {.list = &target, .count = 1},
                                       .cluster_id = FIXTURE_CLUSTER,
                                       .signers = {signer},
                                       .keyrings = &keyring,
                                       .keyring_count = 1};
    struct sr_fetched_backups fetched = {0};
    int status = sr_control_fetch(&source, &rows, &fetched, &failure);
    assert_true(status != SR_OK || fetched.digest_count > 0);
    sr_target_close(target);

    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(SR_CONTROL_KIND(USER), sr_bytes_of("ann"), id);
    sr_control_merge(&rows);
    struct sr_control_index index = sr_control_index_of(sr_buf_bytes(&rows));
    *ret_has_user = sr_control_index_find(&index, id) != NULL;
    sr_control_index_close(&index);
    return status;
}

static void make_last_unreadable(enum sr_object_type type)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    uploaded_name(world, SR_ARCHIVE_INCREMENTAL, type, -1, name);
    memory_get_object(&bucket, name)->unreadable = true;
}

static void test_a_backup_without_a_revision_has_its_rows(void **state)
{
    bool has_user;
    (void)state;
    fixture_ok(fetch(&has_user), &failure);
    assert_true(has_user);
}

static void test_an_unreadable_manifest_is_an_error(void **state)
{
    bool has_user;
    (void)state;
    make_last_unreadable(SR_OBJECT_MANIFEST);
    assert_int_not_equal(fetch(&has_user), SR_OK);
    assert_false(has_user);
}

static void test_an_unreadable_archive_is_an_error(void **state)
{
    bool has_user;
    (void)state;
    make_last_unreadable(SR_OBJECT_ARCHIVE);
    assert_int_not_equal(fetch(&has_user), SR_OK);
    assert_false(has_user);
}

static void test_the_rows_of_an_unknown_signer_are_rejected(void **state)
{
    bool has_user;
    (void)state;
    signer[0] ^= 1;
    assert_int_equal(fetch(&has_user), SR_REJECTED);
    assert_false(has_user);
}

static void test_a_backup_is_found_after_a_gap_in_the_sequence(void **state)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    struct sr_newest_names names;
    struct sr_target *target = memory_target(&bucket);
    (void)state;
    memory_clear(&bucket);
    sr_object_name(FIXTURE_CLUSTER, SR_ARCHIVE_INCREMENTAL, 50001, 9, SR_OBJECT_MANIFEST, name);
    memory_add(&bucket, name);
    fixture_ok(sr_list_newest_names(target, FIXTURE_CLUSTER, 0, 0, &names, &failure), &failure);
    assert_true(names.has_later);
    fixture_ok(sr_list_all_names(target, FIXTURE_CLUSTER, 0, 30, &names, &failure), &failure);
    assert_true(names.has_later);
    fixture_ok(sr_list_all_names(target, FIXTURE_CLUSTER, 0, 50001, &names, &failure), &failure);
    assert_false(names.has_later);
    sr_target_close(target);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, back_up_a_user, close_world)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_backup_without_a_revision_has_its_rows),
        TEST(test_an_unreadable_manifest_is_an_error),
        TEST(test_an_unreadable_archive_is_an_error),
        TEST(test_the_rows_of_an_unknown_signer_are_rejected),
        TEST(test_a_backup_is_found_after_a_gap_in_the_sequence),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
