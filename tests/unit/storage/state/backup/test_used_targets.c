/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests how the list of used targets follows the backups and the policy.
 */
#include "tests/unit/storage/backup_commands.h"

#include "proto/level.h"
#include "proto/message.h"
#include "storage/state/backup/used_targets.h"

#define DROPPED_INDEX 50

static struct sr_config_target old = {.name = (char[]){"far"},
                                      .settings.url = (char[]){"file:///old"}};
static struct sr_config_target moved = {.name = (char[]){"far"},
                                        .settings.url = (char[]){"file:///new"}};
static Strongroom__BackupCatalog *catalog;
static unsigned feature_level;

static void install(struct sr_bytes packed)
{
    sr_message_free(catalog);
    catalog = strongroom__backup_catalog__unpack(NULL, packed.size, packed.data);
    assert_non_null(catalog);
}

static int set_up(void **state)
{
    (void)state;
    install(sr_bytes_of(""));
    feature_level = SR_LEVEL_RETURNING_TARGETS;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    sr_message_free(SR_TAKE(catalog));
    return 0;
}

/* Returns whether the backup counts for the witness of that name. */
static bool back_up(const struct sr_config_target *target, uint64_t index)
{
    Strongroom__BackupCatalog next = *catalog;
    Strongroom__BackupComplete completion = STRONGROOM__BACKUP_COMPLETE__INIT;
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    struct sr_used_targets space;
    completion.target_id = sr_used_target_id(target);
    completion.witnessed_index = index;
    bool counts = sr_used_targets_record(&next, &space, target->name, &completion);
    install(sr_message_append(&packed, &next.base));
    return counts;
}

static void change_policy(struct sr_config_target *from, struct sr_config_target *to, size_t count)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    struct sr_target_change change = {
        .from = &(struct sr_config_backup){.targets = from, .targets_count = (unsigned)count},
        .to = &(struct sr_config_backup){.targets = to, .targets_count = (unsigned)count},
        .version = 2,
        .index = DROPPED_INDEX,
        .feature_level = feature_level};
    sr_used_targets_follow(catalog, &change, &packed);
    install(sr_buf_bytes(&packed));
}

static void only_a_backup_with_the_policy_is_the_last(void **state)
{
    (void)state;
    assert_true(back_up(&old, 10));
    assert_false(sr_used_target_lacks_last_backup(sr_used_target(catalog, &old)));
    change_policy(&old, &moved, 1);
    assert_null(sr_used_target(catalog, &moved));
    assert_false(back_up(&old, DROPPED_INDEX - 1));
    assert_true(back_up(&moved, DROPPED_INDEX));
    assert_true(sr_used_target_lacks_last_backup(sr_used_target(catalog, &old)));
    assert_false(back_up(&old, DROPPED_INDEX));
    assert_false(sr_used_target_lacks_last_backup(sr_used_target(catalog, &old)));
}

static void a_target_that_is_added_again_is_new_at_level_1(void **state)
{
    (void)state;
    feature_level = 1;
    assert_true(back_up(&old, 10));
    change_policy(&old, &moved, 1);
    change_policy(&moved, &old, 1);
    assert_int_equal(catalog->n_used, 0);
}

/* The catalog of these tests lists no backups, as after `backup remove-target`. */
static void a_removed_target_is_remembered_when_it_is_added_again(void **state)
{
    (void)state;
    assert_true(back_up(&old, 10));
    change_policy(&old, &moved, 1);
    change_policy(&moved, &old, 1);
    assert_null(sr_used_target(catalog, &old));
    assert_true(back_up(&old, DROPPED_INDEX));
    assert_int_equal(catalog->n_used, 2);
    assert_true(sr_used_target_is_removed(catalog, catalog->used[0]));
    assert_false(sr_used_target_is_removed(catalog, catalog->used[1]));
}

static void a_full_list_keeps_the_targets_of_the_policy(void **state)
{
    char urls[2][32] = {"file:///first"};
    struct sr_config_target from[2] = {old, {.name = (char[]){"near"}, .settings.url = urls[0]}};
    struct sr_config_target to[2] = {old, {.name = from[1].name, .settings.url = urls[1]}};
    (void)state;
    assert_true(back_up(&old, 10));
    for (size_t i = 0; i < 2 * SR_USED_TARGETS_MAX; i++) {
        (void)snprintf(urls[1], sizeof(urls[1]), "file:///%zu", i);
        assert_true(back_up(&from[1], 10));
        change_policy(from, to, 2);
        memcpy(urls[0], urls[1], sizeof(urls[0]));
    }
    assert_int_equal(catalog->n_used, SR_USED_TARGETS_MAX);
    assert_non_null(sr_used_target(catalog, &old));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(only_a_backup_with_the_policy_is_the_last),
        TEST(a_target_that_is_added_again_is_new_at_level_1),
        TEST(a_removed_target_is_remembered_when_it_is_added_again),
        TEST(a_full_list_keeps_the_targets_of_the_policy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
