/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests who may take a target, and that only its owner modifies it.
 */
#include "tests/unit/storage/backup/uploaded.h"

#include "storage/backup/owner.h"
#include "storage/target/target_impl.h"

#define TIMEOUT_MS 30000

struct cluster {
    struct sr_owner_self self;
    struct sr_owner_watch watch;
    Strongroom__Membership membership;
    Strongroom__BackupCatalog catalog;
    enum sr_owner_state state;
};

static struct sr_target *target;
static struct sr_target_kind faulty;
static const struct sr_target_kind *intact;
static struct sr_backup_secret *secret;
static struct cluster old, restored;
static struct sr_err failure;

static void create(struct cluster *cluster, uint64_t id)
{
    *cluster = (struct cluster){.self = {id, "records", "n1", "far", &cluster->membership,
                                         &cluster->catalog, secret, .timeout_ms = TIMEOUT_MS},
                                .membership = STRONGROOM__MEMBERSHIP__INIT,
                                .catalog = STRONGROOM__BACKUP_CATALOG__INIT};
}

static enum sr_owner_state run(struct cluster *cluster, unsigned steps)
{
    for (unsigned i = 0; i < steps; i++) {
        struct sr_owner owner;
        cluster->self.wall_ms = cluster->self.monotonic_ms += TIMEOUT_MS / SR_OWNER_STEPS;
        (void)sr_owner_step(target, &cluster->self, &cluster->watch, &owner, &cluster->state,
                            &failure);
        sr_owner_close(&owner);
    }
    return cluster->state;
}

static int set_up(void **state)
{
    struct world *world = *state = world_open(DAY);
    fixture_ok(sr_target_open(&(struct sr_target_config){.url = world->url}, &target, &failure),
               &failure);
    fixture_ok(sr_backup_secret_generate(&secret, &failure), &failure);
    intact = target->kind;
    faulty = *intact;
    target->kind = &faulty;
    create(&old, 9);
    create(&restored, 5);
    restored.membership.previous_clusters = &old.self.cluster_id;
    restored.membership.n_previous_clusters = 1;
    assert_int_equal(run(&old, 1), SR_OWNER_TAKEN);
    return 0;
}

static int tear_down(void **state)
{
    sr_target_close(target);
    sr_backup_secret_free(secret);
    world_close(*state);
    return 0;
}

static void a_descendant_takes_the_target_of_a_silent_owner_once(void **state)
{
    struct cluster unrelated;
    (void)state;
    create(&unrelated, 7);
    assert_int_equal(run(&unrelated, 20), SR_OWNER_OTHER);
    assert_int_equal(run(&restored, SR_OWNER_STEPS), SR_OWNER_OTHER);
    assert_int_equal(run(&restored, 1), SR_OWNER_TAKEN);
    assert_int_equal(run(&old, 20), SR_OWNER_OTHER);
    old.membership.dismissed = &restored.self.cluster_id;
    old.membership.n_dismissed = 1;
    assert_int_equal(run(&old, 10), SR_OWNER_SELF);
    assert_int_equal(run(&restored, 20), SR_OWNER_OTHER);
}

static void an_owner_that_was_seen_alive_keeps_the_target_until_it_is_adopted(void **state)
{
    Strongroom__BackupRelated related = {
        .target = (char[]){"far"}, .cluster_id = 9, .owner_epoch = 1, .was_live = true};
    (void)state;
    run(&restored, 1);
    run(&old, 3);
    assert_int_equal(run(&restored, 1), SR_OWNER_LIVE);
    assert_int_equal(run(&restored, 20), SR_OWNER_OTHER);
    restored.watch = (struct sr_owner_watch){0}; /* a restart */
    restored.catalog.related = (Strongroom__BackupRelated *[]){&related};
    restored.catalog.n_related = 1;
    assert_int_equal(run(&restored, 20), SR_OWNER_OTHER);
    related.adopted = true;
    run(&old, 3);
    assert_int_equal(run(&restored, SR_OWNER_STEPS), SR_OWNER_OTHER);
    assert_int_equal(run(&restored, 1), SR_OWNER_TAKEN);
}

static void a_heartbeat_at_another_target_protects_a_silent_owner(void **state)
{
    Strongroom__BackupRelated related = {
        .target = (char[]){"near"}, .cluster_id = 9, .owner_epoch = 1, .was_live = true};
    (void)state;
    restored.catalog.related = (Strongroom__BackupRelated *[]){&related};
    restored.catalog.n_related = 1;
    assert_int_equal(run(&restored, 20), SR_OWNER_OTHER);
    related.was_live = false;
    assert_int_equal(run(&restored, 1), SR_OWNER_TAKEN);
}

static int fail_list(struct sr_target *at, const char *prefix, sr_target_each_cb each, void *arg,
                     struct sr_err *err)
{
    (void)at, (void)prefix, (void)each, (void)arg;
    return sr_err_set(err, SR_NETWORK, "unreachable");
}

static void an_outage_of_the_target_is_no_silence(void **state)
{
    (void)state;
    run(&restored, SR_OWNER_STEPS);
    faulty.list = fail_list;
    run(&restored, 20);
    faulty = *intact;
    assert_int_equal(run(&restored, 2), SR_OWNER_OTHER);
}

static void a_rehearsal_takes_nothing(void **state)
{
    (void)state;
    restored.membership.rehearsal = &(Strongroom__Rehearsal)STRONGROOM__REHEARSAL__INIT;
    assert_int_equal(run(&restored, 20), SR_OWNER_OTHER);
    fixture_ok(sr_owner_remove(target, restored.watch.seen, &failure), &failure);
    assert_int_equal(run(&restored, 20), SR_OWNER_NONE);
}

static int fail_remove(struct sr_target *at, const char *name, struct sr_err *err)
{
    (void)at, (void)name;
    return sr_err_set(err, SR_REJECTED, "locked");
}

static void heartbeats_do_not_accumulate(void **state)
{
    struct sr_owner owner;
    (void)state;
    run(&old, 20);
    fixture_ok(sr_owner_list(target, &owner, &failure), &failure);
    assert_true(owner.current.heartbeat > 5 && owner.older[1].cluster_id == 0);
    faulty.remove = fail_remove;
    run(&old, 20);
    fixture_ok(sr_owner_list(target, &owner, &failure), &failure);
    assert_int_equal(owner.older[2].cluster_id, 0);
    assert_int_equal(run(&restored, 20), SR_OWNER_LIVE); /* the pause proves nothing */
    faulty = *intact;
    run(&old, 3);
    assert_int_equal(run(&restored, 2), SR_OWNER_OTHER);
}

/* Lets the restored cluster take the target while an upload of the old one is in flight. */
static int finish_late(struct sr_target_put *put, struct sr_target_object *ret, struct sr_err *err)
{
    struct sr_target *own = target;
    fixture_ok(sr_target_open(&(struct sr_target_config){.url = own->title}, &target, err), err);
    assert_int_equal(run(&restored, 10), SR_OWNER_SELF);
    sr_target_close(target);
    target = own;
    return intact->put_finish(put, ret, err);
}

static void a_delayed_heartbeat_does_not_undo_a_takeover(void **state)
{
    (void)state;
    faulty.put_finish = finish_late;
    assert_int_equal(run(&old, 10), SR_OWNER_OTHER);
}

static void a_former_owner_modifies_nothing(void **state)
{
    struct sr_target_object object;
    (void)state;
    sr_owner_guard(target, NULL, old.self.cluster_id);
    fixture_ok(sr_target_put_bytes(target, "early", "x", 1, NULL, &failure), &failure);
    faulty.put_finish = finish_late;
    assert_int_equal(sr_target_put_bytes(target, "keys", "x", 1,
                                         &(struct sr_target_put_options){.withdraw = true},
                                         &failure),
                     SR_REJECTED);
    assert_int_equal(sr_target_put_bytes(target, "keys", "x", 1, NULL, &failure), SR_REJECTED);
    assert_non_null(strstr(failure.text, "cluster 0000000000000005 owns the target"));
    assert_int_equal(sr_target_head(target, "keys", &object, &failure), SR_NOT_FOUND);
    assert_int_equal(sr_target_remove(target, "early", &failure), SR_REJECTED);
    assert_int_equal(sr_target_clean(target, "", 0, NULL, &failure), SR_REJECTED);
}

static void only_a_recent_heartbeat_after_the_last_contact_shows_life(void **state)
{
    struct sr_owner owner = {
        .body = &(Strongroom__OwnerObject){.time_ms = 100000, .timeout_ms = TIMEOUT_MS}};
    (void)state;
    assert_true(sr_owner_is_live(&owner, 90000, 105000));
    assert_false(sr_owner_is_live(&owner, 99000, 105000)); /* the region has just failed */
    assert_false(sr_owner_is_live(&owner, 10000, 140000)); /* it failed after the link */
    assert_false(sr_owner_is_live(&owner, 50000, 52000));  /* its clock was ahead */
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_descendant_takes_the_target_of_a_silent_owner_once),
        TEST(an_owner_that_was_seen_alive_keeps_the_target_until_it_is_adopted),
        TEST(a_heartbeat_at_another_target_protects_a_silent_owner),
        TEST(an_outage_of_the_target_is_no_silence),
        TEST(a_rehearsal_takes_nothing),
        TEST(heartbeats_do_not_accumulate),
        TEST(a_delayed_heartbeat_does_not_undo_a_takeover),
        TEST(a_former_owner_modifies_nothing),
        TEST(only_a_recent_heartbeat_after_the_last_contact_shows_life),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
