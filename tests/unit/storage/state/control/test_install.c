/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the stamping of control rows, and their installation in another store.
 */
#include <sys/stat.h>

#include "base/log.h"
#include "storage/policy/index_definition.h"
#include "storage/snapshot/snapshot.h"
#include "storage/state/auth/users_lists.h"
#include "storage/state/control/stamp.h"
#include "storage/state/control/values.h"
#include "storage/state/index/build.h"
#include "storage/state/users/users_state.h"
#include "tests/unit/storage/state/control/two_stores.h"
#include "tests/unit/storage/user_commands.h"

#define READ AUTHPB__PERMISSION__TYPE__READ

/* As merge_other, but as if a later cluster had made all of those changes. */
static struct sr_control_installed merge_successor(void)
{
    LIST rows = rows_of(&other);
    LIST restamped = {0};
    struct sr_reader reader = sr_reader_of(rows.data, rows.size);
    struct sr_control_row row;
    while (sr_control_row_read(&reader, &row)) {
        row.stamp.generation++;
        row.stamp.cluster_id++;
        sr_control_row_pack(&row, &restamped);
    }
    return install_rows(&own, &restamped, (struct sr_keys_point){0});
}

/* ---- What a store has ---- */

static Strongroom__AuthState *users_of(struct fixture *fixture)
{
    return sr_users_state_copy(fixture->store, &commands_arena);
}

/* Returns "user:password:role,role user:..." */
static const char *users_text(struct fixture *fixture)
{
    static char text[512];
    const Strongroom__AuthState *users = users_of(fixture);
    size_t used = 0;
    text[0] = 0;
    for (size_t i = 0; i < users->n_users; i++) {
        const Strongroom__User *user = users->users[i];
        used += (size_t)snprintf(text + used, sizeof(text) - used, "%s%s:%s:", i > 0 ? " " : "",
                                 user->name, user->hash);
        for (size_t k = 0; k < user->n_roles; k++) {
            used += (size_t)snprintf(text + used, sizeof(text) - used, "%s%s", k > 0 ? "," : "",
                                     user->roles[k]);
        }
    }
    return text;
}

static struct sr_subject_info subject_of(const char *prefix)
{
    return sr_subject_info_of(own.store->subjects, sr_bytes_of(prefix));
}

static void erase_completely(struct fixture *fixture, const char *subject)
{
    applied(fixture, hide(subject));
    applied(fixture, policy_elapse(0));
    applied(fixture, policy_elapse(100));
    applied(fixture, destroy(subject));
}

/* A new pattern is a pending action. */
static void add_pattern(struct fixture *fixture, const char *pattern)
{
    char settings[128];
    (void)snprintf(settings, sizeof(settings), POLICY " erasure.subjects[1]=%s", pattern);
    applied(fixture, policy_apply("ada", settings));
    applied(fixture, policy_elapse(0));
    applied(fixture, policy_elapse(100));
}

/* ---- Stamps ---- */

static void only_a_real_change_is_stamped(void **state)
{
    (void)state;
    applied(&own, add_role("care"));
    applied(&own, grant_permission("care", READ, "a", "b"));
    applied(&own, place_hold("p/1/"));
    applied(&own, release_hold("p/1/"));
    uint64_t index = sr_store_control_index(own.store);
    applied(&own, grant_permission("care", READ, "a", "b"));
    applied(&own, policy_apply("ada", POLICY));
    applied(&own, policy_elapse(0));
    applied(&own, policy_elapse(10)); /* the release is still pending */
    put_record(&own, "p/1/a");
    assert_int_equal(sr_store_control_index(own.store), index);
    applied(&own, policy_elapse(100)); /* removes the hold, and the action */
    assert_int_equal(sr_store_control_index(own.store), sr_store_applied_index(own.store));
}

static void the_row_of_an_erasure_does_not_name_the_person(void **state)
{
    (void)state;
    put_record(&own, "p/lovelace/a");
    erase_completely(&own, "p/lovelace/");
    LIST rows = rows_of(&own);
    assert_null(memmem(rows.data, rows.size, "lovelace", strlen("lovelace")));
}

/* ---- Snapshots and backups ---- */

#define MANY_ROWS 40000 /* they need several chunks */

static void stamp_many_erasures(struct fixture *fixture)
{
    for (uint32_t i = 0; i < MANY_ROWS; i++) {
        uint8_t id[SR_SUBJECT_ID_BYTES] = {0};
        sr_put_u32(id, i);
        sr_control_stamp_erasure(fixture->store, id, "p/*/");
    }
    applied(fixture, put_text("k", ""));
}

static void a_snapshot_has_the_rows_of_its_point(void **state)
{
    (void)state;
    static char dir[128];
    struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_writer *writer = NULL;
    struct sr_snapshot_chunk chunk = {0};
    applied(&own, add_user("ann", "one"));
    stamp_many_erasures(&own);
    LIST expected = rows_of(&own);
    uint64_t index = sr_store_control_index(own.store);
    fixture_path(&own, "staged", dir);
    assert_int_equal(mkdir(dir, 0700), 0);
    struct sr_snapshot_writer_options options = {.dir = dir,
                                                 .keyring = own.keyring,
                                                 .cluster_id = FIXTURE_CLUSTER,
                                                 .member_id = FIXTURE_MEMBER};
    OK(sr_snapshot_reader_open(own.store, &reader, &failure));
    OK(sr_snapshot_writer_open(&options, &writer, &failure));
    applied(&own, delete_user("ann"));
    fixture_flush(&own);
    while (!chunk.last) {
        OK(sr_snapshot_reader_next(reader, &chunk, &failure));
        OK(sr_snapshot_writer_put(writer, &chunk, &failure));
    }
    OK(sr_snapshot_writer_finish(writer, &failure));
    sr_snapshot_writer_close(writer);
    sr_snapshot_reader_close(reader);
    own.options.dir = dir;
    fixture_reopen(&own);
    LIST actual = rows_of(&own);
    assert_true(sr_bytes_equal(sr_buf_bytes(&actual), sr_buf_bytes(&expected)));
    assert_int_equal(sr_store_control_index(own.store), index);
}

static uint64_t rows_in_backup_since(int64_t since)
{
    struct sr_archive_info info;
    fixture_flush(&own);
    LIST archive = archive_incremental(&own, since, 0, &info);
    OK(archive_verify(sr_buf_bytes(&archive), &info, &failure));
    return info.control_rows;
}

/* A change of a row has no revision of its own, so it may follow the backup of its revision. */
static void an_incremental_backup_has_the_rows_from_its_first_revision_on(void **state)
{
    (void)state;
    int64_t first = applied(&own, put_text("k", ""));
    stamp_many_erasures(&own);
    applied(&own, add_role("care"));
    int64_t last = applied(&own, put_text("k", ""));
    applied(&own, put_text("k", ""));
    assert_int_equal(rows_in_backup_since(first), MANY_ROWS + 1);
    assert_int_equal(rows_in_backup_since(last - 1), 1);
    assert_int_equal(rows_in_backup_since(last), 0);
}

/* ---- Users ---- */

static void a_password_in_one_cluster_does_not_undo_a_revocation_in_another(void **state)
{
    (void)state;
    both(add_role("care"));
    both(add_user("ann", "one"));
    both(add_user("bob", "one"));
    both(grant_role("ann", "care"));
    applied(&other, revoke_role("ann", "care"));
    applied(&other, delete_user("bob"));
    later(&own);
    applied(&own, set_password("ann", "two"));
    applied(&own, set_password("bob", "two"));
    assert_int_equal(merge_other().users, 2);
    assert_string_equal(users_text(&own), "ann:two:");
    assert_int_equal(merge_other().users, 0);
}

static void a_grant_does_not_apply_to_a_later_user_with_the_same_name(void **state)
{
    (void)state;
    both(add_role("care"));
    both(add_user("ann", "one"));
    applied(&other, grant_role("ann", "care"));
    later(&own);
    applied(&own, delete_user("ann"));
    applied(&own, add_user("ann", "two"));
    merge_other();
    assert_string_equal(users_text(&own), "ann:two:");
}

static void nor_does_a_grant_with_a_higher_stamp_than_that_user(void **state)
{
    (void)state;
    both(add_role("care"));
    both(add_user("ann", "one"));
    applied(&own, delete_user("ann"));
    applied(&own, add_user("ann", "two"));
    later(&other);
    applied(&other, grant_role("ann", "care"));
    merge_other();
    assert_string_equal(users_text(&own), "ann:two:");
}

static void authentication_keeps_a_root(void **state)
{
    (void)state;
    both(add_user("root", "one"));
    both(grant_role("root", "root"));
    applied(&own, enable_auth());
    applied(&other, delete_user("root"));
    merge_other();
    assert_true(users_of(&own)->enabled);
    assert_string_equal(users_text(&own), "root::root");
}

static const Strongroom__Command *random_user_command(uint64_t *seed)
{
    static const char *const names[] = {"a", "b", "c"};
    const char *first = names[fixture_random(seed) % 3];
    const char *second = names[fixture_random(seed) % 3];
    const Strongroom__Command *commands[] = {add_user(first, second),
                                             add_role(first),
                                             grant_role(first, second),
                                             grant_role(second, first),
                                             grant_permission(first, READ, second, ""),
                                             set_password(first, second),
                                             delete_user(first),
                                             delete_role(first),
                                             revoke_role(first, second),
                                             revoke_permission(first, second, "")};
    return commands[fixture_random(seed) % (sizeof(commands) / sizeof(commands[0]))];
}

/* Returns the users, passwords, roles, and grants as a merged list without stamps. */
static struct sr_buf access_of(struct fixture *fixture)
{
    static const Strongroom__AuthState none = STRONGROOM__AUTH_STATE__INIT;
    struct sr_buf rows = {0};
    sr_control_list_users(&none, users_of(fixture), &rows, &rows);
    sr_control_merge(&rows);
    return rows;
}

/* Asserts that @fixture has nothing whose newest row is a tombstone, and no grant without a role.
 */
static void assert_fails_closed(struct fixture *fixture, const struct sr_buf *all_rows)
{
    LIST access = access_of(fixture);
    SR_AUTO(sr_control_index_close)
    struct sr_control_index newest = sr_control_index_of(sr_buf_bytes(all_rows));
    struct sr_reader reader = sr_reader_of(access.data, access.size);
    for (struct sr_control_row row; sr_control_row_read(&reader, &row);) {
        assert_true(sr_bytes_equal(sr_control_index_find(&newest, row.id)->value, row.value));
    }
    const Strongroom__AuthState *users = users_of(fixture);
    for (size_t i = 0; i < users->n_users; i++) {
        for (size_t k = 0; k < users->users[i]->n_roles; k++) {
            bool found = false;
            (void)sr_users_find_role(users, users->users[i]->roles[k], &found);
            assert_true(found);
        }
    }
}

/* Each round diverges from the last merge, so later rounds merge the results of merges. */
static void any_two_histories_merge_to_the_same_valid_access(void **state)
{
    (void)state;
    uint64_t seed = 1;
    for (int round = 0; round < 60; round++) {
        for (int i = 0; i < 16; i++) {
            struct fixture *fixture = fixture_random(&seed) % 2 == 0 ? &own : &other;
            later(fixture);
            (void)apply(fixture, random_user_command(&seed)); /* it may be rejected */
        }
        LIST all = rows_of(&own);
        LIST other_rows = rows_of(&other);
        install_rows(&own, &other_rows, (struct sr_keys_point){0});
        install_rows(&other, &all, (struct sr_keys_point){0});
        sr_buf_append(&all, other_rows.data, other_rows.size);
        sr_control_merge(&all);
        assert_fails_closed(&own, &all);
        LIST own_access = access_of(&own);
        LIST other_access = access_of(&other);
        assert_true(sr_bytes_equal(sr_buf_bytes(&own_access), sr_buf_bytes(&other_access)));
        /* What follows from a merge is stamped with the next index, which no command may share. */
        both(put_text("round", ""));
    }
}

/* ---- Holds, pending actions, and indexes ---- */

static void a_pending_release_does_not_apply_to_a_later_hold(void **state)
{
    (void)state;
    both(place_hold("p/1/"));
    both(place_hold("p/2/"));
    applied(&other, release_hold("p/1/"));
    applied(&other, release_hold("p/2/"));
    later(&own);
    applied(&own, place_hold("p/1/"));
    merge_other();
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(own.store);
    assert_int_equal(policy->n_pending, 1);
    assert_memory_equal(policy->pending[0]->release_hold->subject.data, "p/2/", 4);

    /* The dropped request must leave no row for the next takeover to install. */
    LIST rows = rows_of(&own);
    struct sr_reader reader = sr_reader_of(rows.data, rows.size);
    size_t requests = 0;
    for (struct sr_control_row row; sr_control_row_read(&reader, &row);) {
        requests += row.id[0] == SR_CONTROL_KIND(PENDING) && row.value.size > 0;
    }
    assert_int_equal(requests, 1);
}

static void actions_of_two_clusters_do_not_keep_a_common_id(void **state)
{
    (void)state;
    both(place_hold("p/1/"));
    both(place_hold("p/2/"));
    applied(&own, release_hold("p/1/"));
    applied(&other, release_hold("p/2/"));
    merge_other();
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(own.store);
    assert_int_equal(policy->n_pending, 2);
    assert_true(policy->pending[0]->id < policy->pending[1]->id);
    apply_fails(&own, policy_decide("ada", 1, false), SR_API_ACTION_NOT_PENDING);
}

static void a_later_policy_and_a_released_hold_are_installed(void **state)
{
    (void)state;
    both(place_hold("p/1/"));
    applied(&other, release_hold("p/1/"));
    applied(&other, policy_elapse(0));
    applied(&other, policy_elapse(100));
    applied(&other, policy_apply("ada", POLICY " auth.password_min_length=40"));
    struct sr_control_installed installed = merge_other();
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(own.store);
    assert_int_equal(installed.holds, 1);
    assert_int_equal(policy->hold_count + policy->n_pending, 0);
    assert_int_equal(policy->version, 2);
    assert_int_equal(sr_policy_current(own.store)->auth.password_min_length, 40);
}

static Strongroom__Command *create_index(const char *path)
{
    Strongroom__Command *command =
        policy_command("ada", STRONGROOM__V1__POLICY_CHANGE__CHANGE_CREATE_INDEX);
    Strongroom__V1__IndexCreateRequest *request = commands_alloc(sizeof(*request));
    strongroom__v1__index_create_request__init(request);
    request->name = name_of("by-number");
    request->keys = name_of("p/*/a");
    struct sr_index_fields *fields = commands_alloc(sizeof(*fields));
    fields->count = 0;
    Strongroom__V1__IndexField *field = sr_index_fields_add(fields);
    field->paths = commands_alloc(sizeof(*field->paths));
    field->paths[field->n_paths++] = name_of(path);
    request->fields = fields->list;
    request->n_fields = 1;
    request->unique = true;
    command->policy->create_index = request;
    return command;
}

static void a_later_index_is_built_from_the_own_records(void **state)
{
    (void)state;
    put_record(&own, "p/1/a");
    applied(&other, create_index("$.n"));
    merge_other();
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(own.store);
    assert_int_equal(sr_index_named(policy, "by-number")->state,
                     STRONGROOM__V1__INDEX_STATUS__STATE__READY);
    assert_int_equal(apply(&own, encrypted(&own, put_text("p/2/a", "{\"n\":1}")))->error,
                     SR_API_INDEX_DUPLICATE);
}

static void an_index_that_was_ready_needs_no_values_in_the_own_records(void **state)
{
    (void)state;
    put_record(&own, "p/1/a");
    applied(&other, create_index("$.m"));
    merge_other();
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(own.store);
    const Strongroom__V1__IndexStatus *index = sr_index_named(policy, "by-number");
    assert_int_equal(index->state, STRONGROOM__V1__INDEX_STATUS__STATE__READY);
    assert_true(index->allow_empty);
}

static void a_build_that_has_succeeded_elsewhere_needs_no_values_in_the_own_records(void **state)
{
    (void)state;
    for (int i = 0; i < 100; i++) { /* more than the request itself scans */
        char key[16];
        (void)snprintf(key, sizeof(key), "p/%d/a", i);
        put_record(&own, key);
    }
    applied(&own, create_index("$.m"));
    SR_SHARED const Strongroom__V1__PolicyState *before = sr_store_policy(own.store);
    assert_int_equal(before->indexes[0]->state, STRONGROOM__V1__INDEX_STATUS__STATE__BUILDING);
    later(&other);
    applied(&other, create_index("$.m"));
    merge_other();
    SR_SHARED const Strongroom__V1__PolicyState *after = sr_store_policy(own.store);
    assert_int_equal(after->indexes[0]->state, STRONGROOM__V1__INDEX_STATUS__STATE__READY);
}

/* ---- Subjects ---- */

static void erasures_requests_and_cancellations_are_repeated(void **state)
{
    (void)state;
    static const char *const keys[] = {"p/erased/a", "p/hidden/a", "p/shown/a", "p/kept/a"};
    for (size_t i = 0; i < 4; i++) {
        put_record(&own, keys[i]);
        put_record(&other, keys[i]);
    }
    both(hide("p/shown/"));
    applied(&other, cancel("p/shown/"));
    erase_completely(&other, "p/erased/");
    applied(&other, hide("p/hidden/"));
    merge_other();
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(live_records(keys[i]), i >= 2);
    }
    assert_false(subject_of("p/erased/").has_key);
    assert_true(subject_of("p/hidden/").has_key && subject_of("p/hidden/").is_hidden);
    put_record(&own, "p/erased/a"); /* the person returns, and the erasure is not repeated again */
    merge_other();
    assert_int_equal(live_records("p/erased/a"), 1);
}

static void the_key_of_an_erased_subject_without_records_is_destroyed(void **state)
{
    (void)state;
    put_record(&own, "p/1/a");
    applied(&own, compact(applied(&own, del(delete_request("p/1/a", "")))));
    applied(&own, compact(applied(&own, put_text("k", ""))));
    fixture_finish_compaction(&own);
    assert_true(subject_of("p/1/").has_key);
    erase_completely(&other, "p/1/");
    merge_other();
    assert_false(subject_of("p/1/").has_key);
    SR_SHARED const Strongroom__ErasureState *erasures = sr_store_erasure(own.store);
    assert_int_equal(erasures->erasures - erasures->completed, 1);
    assert_int_equal(erasures->unlisted_epoch, subject_of("p/1/").erased);
}

static void an_erased_subject_without_records_leaves_the_conflicts_of_an_index(void **state)
{
    (void)state;
    put_record(&own, "p/1/a");
    put_record(&own, "p/2/a");
    applied(&own, encrypted(&own, put_text("p/3/a", "{\"n\":")));
    applied(&own, create_index("$.n"));
    Strongroom__Command *step =
        policy_command(NULL, STRONGROOM__V1__POLICY_CHANGE__CHANGE_ADVANCE_INDEX);
    step->policy->advance_index = SR_INDEX_STEP_COST;
    applied(&own, step);
    applied(&own, compact(applied(&own, del(delete_request("p/1/a", "")))));
    applied(&own, compact(applied(&own, put_text("k", ""))));
    fixture_finish_compaction(&own);
    SR_SHARED const Strongroom__V1__PolicyState *before = sr_store_policy(own.store);
    assert_int_equal(before->indexes[0]->n_conflicts, 2);
    erase_completely(&other, "p/1/");
    merge_other();
    SR_SHARED const Strongroom__V1__PolicyState *after = sr_store_policy(own.store);
    assert_int_equal(after->indexes[0]->n_conflicts, 1);
    assert_true(
        sr_bytes_equal(sr_bytes_from(after->indexes[0]->conflicts[0]->key), sr_bytes_of("p/3/a")));
}

static void a_hold_prevents_the_erasure_of_another_cluster(void **state)
{
    (void)state;
    put_record(&own, "p/1/a");
    put_record(&own, "p/2/a");
    applied(&own, place_hold("p/1/"));
    applied(&own, hide("p/2/"));
    later(&other); /* within one cluster, a hold with a higher index would follow the erasure */
    erase_completely(&other, "p/1/");
    applied(&other, place_hold("p/2/"));
    assert_int_equal(merge_other().held_erasures, 2);
    assert_int_equal(live_records("p/1/a") + live_records("p/2/a"), 2);
}

/* Runs the steps of a restore that has @doubts about its subject keys. */
static void override_keys(struct sr_keys_doubts doubts)
{
    struct sr_audit_origin origin = {.time_ms = 1000};
    struct sr_control_installed installed;
    SR_AUTO_PTR(sr_control_install_close) struct sr_control_install *install = NULL;
    fixture_flush(&own);
    OK(sr_control_install_open(own.store, (struct sr_bytes){0}, &origin, &install, &failure));
    OK(sr_control_install_override_keys(install, own.store, doubts, &failure));
    OK(sr_control_install_finish(install, own.store, (struct sr_keys_point){0}, &installed,
                                 &failure));
}

/* The keys are those of another cluster, whose backups have the rows @erasures. */
static void doubt_the_keys(struct sr_bytes erasures)
{
    override_keys((struct sr_keys_doubts){
        .may_be_behind = true, .are_foreign = true, .foreign_erasures = erasures});
}

static bool has_subject_key(const char *subject)
{
    return sr_subject_info_of(sr_store_subjects(own.store), sr_bytes_of(subject)).has_key;
}

static void doubtful_keys_stay_only_for_people_who_were_held_or_have_returned(void **state)
{
    (void)state;
    put_record(&own, "p/1/a");
    applied(&own, place_hold("p/1/"));
    later(&other);
    erase_completely(&other, "p/1/");
    assert_int_equal(merge_other().held_erasures, 1);
    applied(&own, release_hold("p/1/"));
    applied(&own, policy_elapse(0));
    applied(&own, policy_elapse(100));
    erase_completely(&own, "p/2/");
    put_record(&own, "p/2/a");
    /* p/4/ returns after a sweep has removed its erasure from the keys. */
    erase_completely(&own, "p/4/");
    struct sr_subjects *table = sr_store_subjects(own.store);
    sr_subjects_remove(table, sr_subject_info_of(table, sr_bytes_of("p/4/")).row);
    put_record(&own, "p/4/a");
    doubt_the_keys((struct sr_bytes){0});
    assert_int_equal(live_records("p/1/a") + live_records("p/2/a"), 2);

    /* The keys show no erasure of p/1/. Without versions, only the backups show that their cluster
     * has not missed it. */
    applied(&own, del(delete_request("p/", "p0")));
    put_record(&own, "p/3/a");
    applied(&own, compact(sr_store_revision(own.store)));
    fixture_flush(&own);
    fixture_finish_compaction(&own);
    LIST rows = rows_of(&own);
    doubt_the_keys(sr_buf_bytes(&rows));
    assert_true(has_subject_key("p/1/"));

    /* Without those too, only the keys show who got a key after the erasure. */
    doubt_the_keys((struct sr_bytes){0});
    assert_false(has_subject_key("p/1/"));
    assert_true(has_subject_key("p/2/"));
    assert_true(has_subject_key("p/4/"));
}

static void a_request_on_a_lost_page_is_repeated(void **state)
{
    (void)state;
    struct sr_subjects *table = sr_store_subjects(own.store);
    uint8_t id[SR_SUBJECT_ID_BYTES];
    put_record(&own, "p/1/a");
    put_record(&own, "p/2/a");
    put_record(&own, "p/3/a");
    applied(&own, hide("p/1/"));
    applied(&own, hide("p/2/"));
    /* p/1/ gets the row that a restore adds for a derived key. The page of p/2/ is intact, and
     * shows a cancellation that no backup has. */
    sr_subjects_row_id(table, subject_of("p/1/").row, id);
    sr_subjects_hide(table, id, NULL, 0);
    sr_subjects_row_id(table, subject_of("p/2/").row, id);
    sr_subjects_hide(table, id, NULL, sr_store_revision(own.store));
    applied(&own, hide("p/3/")); /* this publishes the table */
    override_keys((struct sr_keys_doubts){.are_incomplete = true});
    assert_true(subject_of("p/1/").is_hidden);
    assert_false(subject_of("p/2/").is_hidden);
}

static void a_hold_on_a_person_who_has_returned_revives_nothing(void **state)
{
    (void)state;
    put_record(&own, "p/1/a");
    later(&other);
    erase_completely(&other, "p/1/");
    applied(&other, place_hold("p/1/"));
    assert_int_equal(merge_other().held_erasures, 0);
    assert_int_equal(live_records("p/1/a"), 0);
}

static void such_a_hold_does_not_release_the_own_one(void **state)
{
    (void)state;
    put_record(&own, "p/1/a");
    applied(&own, place_hold("p/1/"));
    erase_completely(&other, "p/1/");
    applied(&other, place_hold("p/1/"));
    assert_int_equal(merge_successor().held_erasures, 1);
    assert_int_equal(live_records("p/1/a"), 1);
}

static void an_erasure_brings_its_pattern_if_another_policy_wins(void **state)
{
    (void)state;
    applied(&own, put_text("s/erased/a", ""));
    applied(&own, put_text("s/hidden/a", ""));
    add_pattern(&other, "s/*/");
    erase_completely(&other, "s/erased/");
    applied(&other, hide("s/hidden/"));
    later(&own);
    add_pattern(&own, "t/*/");
    assert_int_equal(merge_other().conflicting_erasures, 0);
    assert_int_equal(live_records("s/erased/a") + live_records("s/hidden/a"), 0);
}

static void a_conflicting_pattern_is_reported_and_stops_no_other_erasure(void **state)
{
    (void)state;
    put_record(&own, "p/1/a");
    add_pattern(&own, "s/*/");
    add_pattern(&other, "s/*/*/");
    erase_completely(&other, "s/1/erased/");
    applied(&other, hide("s/1/hidden/"));
    erase_completely(&other, "p/1/");
    assert_int_equal(merge_successor().conflicting_erasures, 2);
    assert_int_equal(live_records("p/1/a"), 0);
    const struct sr_policy *policy = sr_policy_current(own.store);
    assert_int_equal(policy->erasure.subjects_count, 2);
    assert_string_equal(policy->erasure.subjects[1], "s/*/");
}

static void a_hold_on_a_part_of_a_subject_prevents_its_erasure(void **state)
{
    (void)state;
    add_pattern(&own, "s/*/");
    put_record(&own, "s/1/held/a");
    put_record(&own, "s/2/held/a");
    add_pattern(&other, "s/*/*/");
    applied(&other, place_hold("s/1/held/"));
    applied(&other, place_hold("s/2/held/"));
    (void)merge_successor();
    /* A third cluster has the pattern of these records, and knows nothing of the holds. */
    (void)teardown(&(void *){&other});
    fixture_init(&other);
    fixture_open(&other);
    applied(&other, policy_init(POLICY));
    add_pattern(&other, "s/*/");
    erase_completely(&other, "s/1/");
    applied(&other, hide("s/2/"));
    assert_int_equal(merge_successor().held_erasures, 2);
    assert_int_equal(live_records("s/1/held/a") + live_records("s/2/held/a"), 2);
    assert_true(subject_of("s/1/").has_key);
}

/* Otherwise the later requester could confirm the request. */
static void a_later_request_replaces_a_canceled_one(void **state)
{
    (void)state;
    Strongroom__Command *again = hide("p/1/");
    again->erasure->erase->requester = name_of("bob");
    both(hide("p/1/"));
    applied(&other, cancel("p/1/"));
    applied(&other, again);
    merge_other();
    const struct sr_hidden_subject *hidden =
        sr_subjects_row_hidden(own.store->subjects, subject_of("p/1/").row);
    assert_string_equal(hidden->requester, "bob");
    sr_hidden_subject_unref(hidden);
}

static void subject_keys_that_are_later_than_a_row_override_it(void **state)
{
    (void)state;
    put_record(&own, "p/1/a");
    Strongroom__Command *request = hide("p/1/");
    request->wall_ms = 1000; /* a row without a time counts as derived from subject keys */
    applied(&other, request);
    LIST rows = rows_of(&other);
    install_rows(&own, &rows,
                 (struct sr_keys_point){FIXTURE_CLUSTER, sr_store_applied_index(other.store)});
    assert_int_equal(live_records("p/1/a"), 1);
}

static void a_row_with_the_value_of_another_name_is_rejected(void **state)
{
    (void)state;
    struct sr_audit_origin origin = {0};
    Strongroom__ControlValue value = SR_CONTROL_VALUE(REVOCATION, revocation, 7);
    LIST rows = {0};
    sr_control_list_value(&value, &rows);
    rows.data[1] ^= 1;
    fixture_flush(&own);
    SR_AUTO_PTR(sr_control_install_close) struct sr_control_install *install = NULL;
    OK(sr_control_install_open(own.store, sr_buf_bytes(&rows), &origin, &install, &failure));
    assert_int_equal(sr_control_install_rules(install, own.store, &failure), SR_CORRUPT);
}

/* ---- In a promotion ---- */

static uint64_t omitted_changes(void)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(own.store);
    return membership->merge->omitted;
}

static void a_promotion_installs_rows_only_in_its_own_entry(void **state)
{
    (void)state;
    add_standby();
    applied(&other, place_hold("p/1/"));
    CHANGES changes = later_changes();
    apply_fails(&own, install_command(&changes), SR_API_CONTROL_ROWS_INVALID);
    applied(&own, promotion_of_west(&own));
    apply_fails(&own, install_command(&changes), SR_API_CONTROL_ROWS_INVALID);
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(own.store);
    assert_int_equal(policy->hold_count, 0);
}

static void a_promotion_erases_below_a_pattern_that_its_source_lacks(void **state)
{
    (void)state;
    add_standby();
    both(put_text("q/1/a", "old"));
    both(put_text("q/2/a", "old"));
    add_pattern(&other, "q/*/");
    erase_completely(&other, "q/1/");
    CHANGES changes = later_changes();
    assert_int_equal(promote_with(&changes), SR_API_NONE);
    assert_int_equal(live_records("q/1/a"), 0);
    assert_int_equal(live_records("q/2/a"), 1);
    assert_int_equal(omitted_changes(), 0);
}

static void a_promotion_omits_what_the_state_cannot_take_and_installs_the_rest(void **state)
{
    (void)state;
    add_standby();
    applied(&own, create_index("$.n"));
    later(&other);
    applied(&other, create_index("$.m")); /* its name is not free until the old one is dropped */
    applied(&other, place_hold("p/1/"));
    CHANGES changes = later_changes();
    Strongroom__V1__PolicySetting setting = STRONGROOM__V1__POLICY_SETTING__INIT;
    Strongroom__ControlPolicy invalid = STRONGROOM__CONTROL_POLICY__INIT;
    invalid.settings = (Strongroom__V1__PolicySetting *[]){&setting};
    invalid.n_settings = 1;
    Strongroom__ControlValue value = SR_CONTROL_VALUE(POLICY, policy, &invalid);
    sr_control_list_value(&value, &changes.rows);
    assert_int_equal(promote_with(&changes), SR_API_NONE);
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(own.store);
    assert_int_equal(policy->hold_count, 1);
    assert_int_equal(policy->version, 1);
    assert_int_equal(omitted_changes(), 2);
}

static void a_malformed_row_does_not_stop_a_promotion(void **state)
{
    (void)state;
    add_standby();
    applied(&other, place_hold("p/1/"));
    CHANGES changes = later_changes();
    changes.rows.size--;
    assert_int_equal(promote_with(&changes), SR_API_CONTROL_ROWS_INVALID);
}

static void an_erasure_beyond_the_budget_is_reported_once(void **state)
{
    (void)state;
    add_standby();
    put_costly_records(&own, "p/1/", SR_PROMOTION_COST_MAX);
    put_record(&own, "p/2/a");
    erase_completely(&other, "p/1/");
    erase_completely(&other, "p/2/");
    CHANGES changes = later_changes();
    assert_int_equal(promote_with(&changes), SR_API_NONE);
    assert_int_equal(live_records("p/2/a"), 1);
    assert_int_equal(omitted_changes(), 1);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, open_both, close_both)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_a_real_change_is_stamped),
        TEST(the_row_of_an_erasure_does_not_name_the_person),
        TEST(a_snapshot_has_the_rows_of_its_point),
        TEST(an_incremental_backup_has_the_rows_from_its_first_revision_on),
        TEST(a_password_in_one_cluster_does_not_undo_a_revocation_in_another),
        TEST(a_grant_does_not_apply_to_a_later_user_with_the_same_name),
        TEST(nor_does_a_grant_with_a_higher_stamp_than_that_user),
        TEST(authentication_keeps_a_root),
        TEST(any_two_histories_merge_to_the_same_valid_access),
        TEST(a_pending_release_does_not_apply_to_a_later_hold),
        TEST(actions_of_two_clusters_do_not_keep_a_common_id),
        TEST(a_later_policy_and_a_released_hold_are_installed),
        TEST(a_later_index_is_built_from_the_own_records),
        TEST(an_index_that_was_ready_needs_no_values_in_the_own_records),
        TEST(a_build_that_has_succeeded_elsewhere_needs_no_values_in_the_own_records),
        TEST(erasures_requests_and_cancellations_are_repeated),
        TEST(the_key_of_an_erased_subject_without_records_is_destroyed),
        TEST(an_erased_subject_without_records_leaves_the_conflicts_of_an_index),
        TEST(a_hold_prevents_the_erasure_of_another_cluster),
        TEST(a_request_on_a_lost_page_is_repeated),
        TEST(doubtful_keys_stay_only_for_people_who_were_held_or_have_returned),
        TEST(a_hold_on_a_person_who_has_returned_revives_nothing),
        TEST(such_a_hold_does_not_release_the_own_one),
        TEST(an_erasure_brings_its_pattern_if_another_policy_wins),
        TEST(a_conflicting_pattern_is_reported_and_stops_no_other_erasure),
        TEST(a_hold_on_a_part_of_a_subject_prevents_its_erasure),
        TEST(a_later_request_replaces_a_canceled_one),
        TEST(subject_keys_that_are_later_than_a_row_override_it),
        TEST(a_row_with_the_value_of_another_name_is_rejected),
        TEST(a_promotion_installs_rows_only_in_its_own_entry),
        TEST(a_promotion_erases_below_a_pattern_that_its_source_lacks),
        TEST(a_promotion_omits_what_the_state_cannot_take_and_installs_the_rest),
        TEST(a_malformed_row_does_not_stop_a_promotion),
        TEST(an_erasure_beyond_the_budget_is_reported_once),
    };
    sr_log_init(SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
