/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests which rows, losses, and inherited backups the reader of a takeover reports, and which
 * requests it makes. Two buckets have the same backups, the last of which adds a user.
 */
#include "storage/backup/takeover/heartbeat.h"
#include "storage/backup/takeover/reader.h"
#include "storage/state/control/values.h"
#include "tests/unit/storage/backup/uploaded.h"
#include "tests/unit/storage/user_commands.h"
#include "tests/wrap.h"

#define SERVERS       2
#define KNOWN_BACKUPS 20
#define LATER_BACKUPS 3
#define LOSSES_MAX    8
#define LATER_ID      0x77

static struct server {
    struct memory_bucket bucket;
    struct memory_bucket
        hidden;         /* the names behind delete markers, whose versions are unreadable */
    int markers_status; /* of their listing */
    const struct server *awaits; /* it responds only once that one has had a request */
    bool is_silent;
    bool are_heartbeats_silent;
    bool lists_only_announcements;
    atomic_uint listings, downloads, downloads_of_last;
} servers[SERVERS];
static char urls[SERVERS][8] = {"s3://a", "s3://b"};

static struct world *world;
static struct sr_backup_secret *secret;
static char last_manifest[SR_OBJECT_NAME_BYTES_MAX];
static struct sr_target_operations operations;
static struct sr_takeover_reader reader;
static struct sr_loss losses[LOSSES_MAX];
static size_t loss_count;
/* The catalog and the log index of a standby that lacks the last LATER_BACKUPS backups. */
static const Strongroom__BackupCatalog *lagging_catalog;
static uint64_t lagging_index;

/* ---- The servers ---- */

static struct server *server_of(struct sr_target *target)
{
    return &servers[memory_bucket_of(target) == &servers[1].bucket];
}

static int list(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
                struct sr_err *err)
{
    struct server *server = server_of(target);
    server->listings++;
    WAIT_UNTIL(server->awaits == NULL || server->awaits->listings > 0);
    if (server->is_silent ||
        (server->are_heartbeats_silent && strstr(prefix, SR_HEARTBEAT_PREFIX) != NULL)) {
        while (!target->canceled) {
            (void)sr_clock_sleep(100, NULL);
        }
        return sr_err_set(err, SR_CLOSED, "canceled");
    }
    if (server->lists_only_announcements && strstr(prefix, SR_ANNOUNCEMENT_PREFIX) == NULL) {
        return sr_err_set(err, SR_IO, "failed");
    }
    return memory_list(target, prefix, each, arg, err);
}

static int get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
               sr_target_data_cb take, void *arg, struct sr_err *err)
{
    server_of(target)->downloads++;
    server_of(target)->downloads_of_last += strcmp(name, last_manifest) == 0;
    return memory_get(target, name, offset, size, take, arg, err);
}

static int list_hidden(struct sr_target *target, const char *prefix, const char *after,
                       sr_target_each_cb each, void *arg, struct sr_err *err)
{
    const struct server *server = server_of(target);
    for (size_t i = 0; i < server->hidden.count; i++) {
        struct sr_target_object object;
        memory_describe(server->hidden.objects[i], &object);
        if (strncmp(object.name, prefix, strlen(prefix)) == 0 && strcmp(object.name, after) > 0) {
            SR_TRY(each(arg, &object, err));
        }
    }
    return server->markers_status == SR_OK ? SR_OK
                                           : sr_err_set(err, server->markers_status, "failed");
}

WRAP(int, sr_takeover_open_target,
     (struct sr_target_config settings, struct sr_target **ret, struct sr_err *err))
{
    (void)err;
    *ret = memory_target(&servers[strcmp(settings.url, urls[1]) == 0].bucket);
    (*ret)->operations = &operations;
    (void)snprintf((*ret)->title, sizeof((*ret)->title), "%s", settings.url);
    return SR_OK;
}

static void drop_last_manifest(struct server *server)
{
    memory_drop(&server->bucket, memory_find(&server->bucket, last_manifest));
}

static void add_announcement(struct memory_bucket *bucket, uint64_t cluster_id)
{
    Strongroom__Generation generation = sr_generation_first(FIXTURE_CLUSTER);
    generation.number = 100;
    generation.start_ms = 1;
    generation.cluster_id = cluster_id;
    memory_add(bucket, sr_announcement_name(&generation, SR_ANNOUNCEMENT_PRIMARY,
                                            (char[SR_TARGET_NAME_MAX]){0}));
}

/* Stores a heartbeat that shows the last backup, and then removes that backup's manifest. Only the
 * log index shows its loss. */
static void lose_last_backup(struct server *server)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    Strongroom__Generation generation = sr_generation_first(FIXTURE_CLUSTER);
    Strongroom__Heartbeat body = STRONGROOM__HEARTBEAT__INIT;
    struct sr_target *target = memory_target(&server->bucket);
    struct sr_err err = {0};
    bool is_paused = false;
    body.backed_up_revision = 1;
    body.backed_up_index =
        sr_backup_chain(catalog, world->target.name, SR_ARCHIVE_INCREMENTAL)->last_index;
    fixture_ok(
        sr_heartbeat_write(target, &generation, &(struct sr_heartbeats){0}, body, &is_paused, &err),
        &err);
    sr_target_close(target);
    drop_last_manifest(server);
}

/* ---- Fixture ---- */

static int open_world(void **state)
{
    struct sr_err err = {0};
    (void)state;
    world = backup_world();
    for (int i = 0; i < KNOWN_BACKUPS; i++) {
        run_incremental_backup(world, 1);
    }
    lagging_catalog = world_record(world);
    lagging_index = sr_store_applied_index(world->fixture.store);
    applied(&world->fixture, add_user("bob", "hash"));
    for (int i = 1; i < LATER_BACKUPS; i++) {
        run_incremental_backup(world, 1);
    }
    applied(&world->fixture, add_user("ann", "hash"));
    run_incremental_backup(world, 1);
    uploaded_name(world, SR_ARCHIVE_INCREMENTAL, SR_OBJECT_MANIFEST, -1, last_manifest);
    fixture_ok(sr_store_backup_secret(world->fixture.store, &secret, &err), &err);
    struct sr_target *plain = memory_target(&servers[0].bucket);
    operations = *plain->operations;
    operations.list = list;
    operations.get = get;
    operations.list_hidden = list_hidden;
    sr_target_close(plain);
    return 0;
}

static int close_world(void **state)
{
    (void)state;
    sr_backup_secret_free(secret);
    sr_shared_unref(lagging_catalog);
    world_close(world);
    return 0;
}

static int set_up(void **state)
{
    (void)state;
    memset(servers, 0, sizeof(servers));
    for (size_t i = 0; i < SERVERS; i++) {
        struct sr_target_config settings = {.url = urls[i]};
        uploaded_copy_all(world, &servers[i].bucket);
        sr_takeover_reader_add_target(&reader, &settings)->is_in_policy = true;
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    sr_takeover_reader_close(&reader);
    for (size_t i = 0; i < SERVERS; i++) {
        memory_clear(&servers[i].bucket);
        memory_clear(&servers[i].hidden);
    }
    return 0;
}

static void add_no_targets(void *arg, const struct sr_policy *policy)
{
    (void)arg;
    (void)policy;
}

static void note_loss(void *arg, const struct sr_loss *loss)
{
    (void)arg;
    assert_true(loss_count < LOSSES_MAX && sr_loss_info(loss->kind)->blocks_erasures);
    losses[loss_count++] = *loss;
}

static void run(const struct sr_reader_standby *standby)
{
    static const struct sr_policy policy;
    struct sr_reader_parent parent = {.generation = sr_generation_first(FIXTURE_CLUSTER),
                                      .signing_key = secret->public_key,
                                      .keyrings = &(struct sr_archive_keyring){.secret = secret},
                                      .keyring_count = 1,
                                      .policy = &policy,
                                      .standby = standby};
    if (standby != NULL && standby->catalog == lagging_catalog) {
        parent.skipped_index = parent.reached_index = lagging_index;
        parent.revision = 1;
    }
    sr_takeover_reader_run(&reader, &parent,
                           &(struct sr_reader_hooks){.add_targets = add_no_targets});
    loss_count = 0;
    sr_takeover_reader_list_losses(&reader, note_loss, NULL);
}

static void run_promotion(void)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = world_record(world);
    test_clock_run();
    run(&(struct sr_reader_standby){.store = world->fixture.store, .catalog = catalog});
    test_clock_stop();
}

static bool has_user(const struct sr_buf *rows)
{
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(SR_CONTROL_KIND(USER), sr_bytes_of("ann"), id);
    struct sr_control_index index = sr_control_index_of(sr_buf_bytes(rows));
    bool is_found = sr_control_index_find(&index, id) != NULL;
    sr_control_index_close(&index);
    return is_found;
}

static size_t count_inherited(void)
{
    SR_AUTO_PTR(sr_free) struct sr_inherited *inherited = sr_zalloc(sizeof(*inherited));
    struct sr_reader_history history = {.store = world->fixture.store};
    sr_takeover_reader_list_inherited(&reader, &history, inherited);
    return inherited->count;
}

static size_t count_missing(void)
{
    SR_AUTO_PTR(sr_free) struct sr_inherited *inherited = sr_zalloc(sizeof(*inherited));
    struct sr_reader_history history = {.store = world->fixture.store};
    sr_takeover_reader_list_inherited(&reader, &history, inherited);
    return inherited->missing_count;
}

static void assert_one_loss(enum sr_loss_kind kind, const char *url)
{
    assert_int_equal(loss_count, 1);
    assert_int_equal(losses[0].kind, kind);
    assert_non_null(strstr(losses[0].text, url));
}

static void assert_two_losses(enum sr_loss_kind first, enum sr_loss_kind second)
{
    assert_int_equal(loss_count, 2);
    assert_int_equal(losses[0].kind, first);
    assert_int_equal(losses[1].kind, second);
}

/* ---- A restore or a recovery ---- */

static void targets_are_read_once_and_at_the_same_time(void **state)
{
    (void)state;
    servers[0].awaits = &servers[1];
    servers[1].awaits = &servers[0];
    drop_last_manifest(&servers[0]);
    run(NULL);
    assert_int_equal(loss_count, 0);
    assert_true(has_user(&reader.rows));
    assert_int_equal(servers[1].downloads_of_last, 1);
    assert_int_equal(reader.targets[1]->newest_revision, sr_store_revision(world->fixture.store));
    assert_true(reader.targets[0]->newest_revision < reader.targets[1]->newest_revision);
    assert_int_equal(count_inherited(), 3); /* the full backup, and the last one at each */
}

static void a_lost_last_backup_is_no_loss_if_another_target_has_it(void **state)
{
    (void)state;
    lose_last_backup(&servers[0]);
    run(NULL);
    assert_int_equal(loss_count, 0);
    assert_int_equal(count_missing(), 0);
}

static void a_heartbeat_shows_a_lost_last_backup(void **state)
{
    (void)state;
    lose_last_backup(&servers[0]);
    drop_last_manifest(&servers[1]);
    run(NULL);
    assert_one_loss(SR_LOSS_MISSING_BACKUPS, urls[0]);
    assert_int_equal(count_missing(), 1);
}

static void unreachable_and_empty_targets_are_losses(void **state)
{
    (void)state;
    servers[0].bucket.away = true;
    memory_clear(&servers[1].bucket);
    run(NULL);
    assert_two_losses(SR_LOSS_UNREACHABLE, SR_LOSS_EMPTY);
}

static void backups_that_cannot_be_listed_do_not_fail_the_second_read(void **state)
{
    struct sr_err err = {0};
    (void)state;
    servers[0].lists_only_announcements = true;
    run(NULL);
    assert_one_loss(SR_LOSS_UNREACHABLE, urls[0]);
    fixture_ok(sr_takeover_reader_read_again(&reader, 0, &err), &err);
}

static void the_name_of_an_unreadable_backup_shows_its_writes(void **state)
{
    (void)state;
    memory_clear(&servers[0].bucket);
    reader.targets[0]->is_in_policy = false;
    memory_get_object(&servers[1].bucket, last_manifest)->unreadable = true;
    run(NULL);
    assert_one_loss(SR_LOSS_UNREADABLE_BACKUPS, urls[1]);
    assert_int_equal(reader.targets[1]->newest_revision, sr_store_revision(world->fixture.store));
    assert_int_equal(count_inherited(), 0);
}

static void a_cluster_that_one_target_announces_is_read_at_all(void **state)
{
    char name[SR_OBJECT_NAME_BYTES_MAX];
    (void)state;
    sr_object_name(LATER_ID, SR_ARCHIVE_FULL, 1, 2, SR_OBJECT_MANIFEST, name);
    memory_add(&servers[0].bucket, name);
    add_announcement(&servers[1].bucket, LATER_ID);
    run(NULL);
    assert_one_loss(SR_LOSS_UNREADABLE_BACKUPS, urls[0]);
}

static void hidden_backups_and_announcements_are_losses(void **state)
{
    (void)state;
    drop_last_manifest(&servers[0]);
    memory_add(&servers[0].hidden, last_manifest);
    add_announcement(&servers[1].hidden, LATER_ID);
    run(NULL);
    assert_two_losses(SR_LOSS_DELETE_MARKERS, SR_LOSS_DELETE_MARKERS);
    assert_int_equal(reader.targets[1]->highest_number, 100);
}

static void a_failed_search_for_markers_is_a_loss_unless_it_is_denied(void **state)
{
    (void)state;
    servers[0].markers_status = SR_REJECTED;
    servers[1].markers_status = SR_NETWORK;
    run(NULL);
    assert_one_loss(SR_LOSS_UNCHECKED_MARKERS, urls[1]);
}

static void a_distrusted_cluster_supplies_no_rows(void **state)
{
    (void)state;
    reader.trust = (struct sr_trust){.distrusted = {FIXTURE_CLUSTER}, .distrusted_count = 1};
    run(NULL);
    assert_two_losses(SR_LOSS_DISTRUSTED, SR_LOSS_DISTRUSTED);
    assert_int_equal(reader.rows.size + count_inherited(), 0);
    assert_int_equal(reader.targets[0]->newest_revision, sr_store_revision(world->fixture.store));
}

static void only_a_running_cluster_may_write_before_the_second_read(void **state)
{
    struct sr_err err = {0};
    (void)state;
    drop_last_manifest(&servers[0]);
    drop_last_manifest(&servers[1]);
    run(NULL);
    memory_clear(&servers[0].bucket);
    uploaded_copy_all(world, &servers[0].bucket);
    fixture_ok(sr_takeover_reader_read_again(&reader, FIXTURE_CLUSTER, &err), &err);
    assert_true(has_user(&reader.later_rows) && !has_user(&reader.rows));
    memory_clear(&servers[1].bucket);
    uploaded_copy_all(world, &servers[1].bucket);
    assert_int_equal(sr_takeover_reader_read_again(&reader, 0, &err), SR_REJECTED);
}

/* ---- A promotion ---- */

static void a_standby_downloads_nothing_that_its_catalog_has(void **state)
{
    (void)state;
    reader.targets[0]->catalog_name = world->target.name;
    run_promotion();
    assert_int_equal(loss_count, 0);
    assert_int_equal(servers[0].downloads, 0);
    assert_int_equal(servers[1].downloads_of_last, 1);
}

static void run_lagging_promotion(void)
{
    reader.targets[0]->catalog_name = world->target.name;
    test_clock_run();
    run(&(struct sr_reader_standby){.store = world->fixture.store, .catalog = lagging_catalog});
    test_clock_stop();
}

static void a_lagging_standby_downloads_only_what_it_lacks(void **state)
{
    (void)state;
    reader.targets[1]->catalog_name = world->target.name;
    run_lagging_promotion();
    assert_int_equal(loss_count, 0);
    assert_true(has_user(&reader.rows));
    assert_int_equal(count_inherited(), 2);
    assert_in_range(servers[0].downloads, LATER_BACKUPS, KNOWN_BACKUPS - 1);
}

static void a_gap_right_after_the_known_backups_is_a_loss(void **state)
{
    (void)state;
    char name[SR_OBJECT_NAME_BYTES_MAX];
    uploaded_name(world, SR_ARCHIVE_INCREMENTAL, SR_OBJECT_MANIFEST, -LATER_BACKUPS, name);
    memory_drop(&servers[0].bucket, memory_find(&servers[0].bucket, name));
    run_lagging_promotion();
    assert_one_loss(SR_LOSS_STANDBY_UNREADABLE, urls[0]);
}

static void a_heartbeat_shows_a_standby_that_it_lacks_a_lost_backup(void **state)
{
    (void)state;
    lose_last_backup(&servers[0]);
    drop_last_manifest(&servers[1]);
    run_lagging_promotion();
    assert_one_loss(SR_LOSS_MISSING_BACKUPS, urls[0]);
    assert_int_equal(count_missing(), 1);
}

static void a_silent_target_times_out_and_the_other_is_read(void **state)
{
    (void)state;
    servers[0].is_silent = true;
    run_promotion();
    assert_one_loss(SR_LOSS_STANDBY_UNREACHABLE, urls[0]);
    assert_string_equal(losses[0].detail, "timed out after 5 s");
    assert_true(has_user(&reader.rows));
}

static void silent_heartbeats_leave_only_the_end_unchecked(void **state)
{
    (void)state;
    servers[0].are_heartbeats_silent = true;
    run_promotion();
    assert_one_loss(SR_LOSS_UNCHECKED_END, urls[0]);
    assert_string_equal(losses[0].detail, "the read of the heartbeats has timed out");
    assert_true(reader.targets[0]->is_readable);
}

static void forged_names_are_a_loss_once_they_could_hide_a_restore(void **state)
{
    (void)state;
    for (uint64_t id = 1; id < SR_ANNOUNCED_MAX; id++) {
        add_announcement(&servers[0].bucket, id);
        add_announcement(&servers[1].bucket, id);
    }
    add_announcement(&servers[1].bucket, SR_ANNOUNCED_MAX);
    servers[1].markers_status = SR_NETWORK; /* a second loss of a target is omitted */
    run_promotion();
    assert_one_loss(SR_LOSS_TOO_MANY_ANNOUNCEMENTS, urls[1]);
}

static int reject_rows(void *arg, const struct sr_cluster_read *read, struct sr_err *err)
{
    (void)arg;
    (void)read;
    return sr_err_set(err, SR_FORMAT, "they need a later version");
}

static void rejected_rows_are_neither_merged_nor_inherited(void **state)
{
    (void)state;
    reader.review = reject_rows;
    run_promotion();
    assert_two_losses(SR_LOSS_STANDBY_UNREADABLE, SR_LOSS_STANDBY_UNREADABLE);
    assert_int_equal(reader.rows.size + count_inherited(), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(targets_are_read_once_and_at_the_same_time),
        TEST(a_lost_last_backup_is_no_loss_if_another_target_has_it),
        TEST(a_heartbeat_shows_a_lost_last_backup),
        TEST(unreachable_and_empty_targets_are_losses),
        TEST(backups_that_cannot_be_listed_do_not_fail_the_second_read),
        TEST(the_name_of_an_unreadable_backup_shows_its_writes),
        TEST(a_cluster_that_one_target_announces_is_read_at_all),
        TEST(hidden_backups_and_announcements_are_losses),
        TEST(a_failed_search_for_markers_is_a_loss_unless_it_is_denied),
        TEST(a_distrusted_cluster_supplies_no_rows),
        TEST(only_a_running_cluster_may_write_before_the_second_read),
        TEST(a_standby_downloads_nothing_that_its_catalog_has),
        TEST(a_lagging_standby_downloads_only_what_it_lacks),
        TEST(a_gap_right_after_the_known_backups_is_a_loss),
        TEST(a_heartbeat_shows_a_standby_that_it_lacks_a_lost_backup),
        TEST(a_silent_target_times_out_and_the_other_is_read),
        TEST(silent_heartbeats_leave_only_the_end_unchecked),
        TEST(forged_names_are_a_loss_once_they_could_hide_a_restore),
        TEST(rejected_rows_are_neither_merged_nor_inherited),
    };
    return cmocka_run_group_tests(tests, open_world, close_world);
}
