/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that planning and downloading over several connections to a target give the same plan,
 * errors, and files as over one.
 */
#include "storage/encryption/signed.h"
#include "tests/unit/storage/backup/uploaded.h"

#include "storage/backup/restore/fetch_all.h"
#include "storage/target/target_impl.h"

#define TARGETS_MAX  8
#define INCREMENTALS 45 /* more than two connections prefetch */
#define LARGE        4  /* more maximum-size manifests than are kept in memory */

/* ---- A target wrapper that counts requests and injects failures ---- */

static struct {
    char name[SR_OBJECT_NAME_BYTES_MAX]; /* downloads of this object fail */
    atomic_uint gets;
} net;

struct over_net {
    struct sr_target target;
    struct sr_target *there;
};

static struct sr_target *there(struct sr_target *target)
{
    return ((struct over_net *)(void *)target)->there;
}

static void net_close(struct sr_target *target)
{
    sr_target_close(there(target));
    sr_free(target);
}

static int net_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
                   sr_target_data_cb take, void *arg, struct sr_err *err)
{
    atomic_fetch_add(&net.gets, 1);
    if (strcmp(name, net.name) == 0) {
        return sr_err_set(err, SR_NETWORK, "the connection broke");
    }
    return there(target)->operations->get(there(target), name, offset, size, take, arg, err);
}

static int net_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                    struct sr_err *err)
{
    return there(target)->operations->head(there(target), name, ret, err);
}

static int net_list(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
                    struct sr_err *err)
{
    return there(target)->operations->list(there(target), prefix, each, arg, err);
}

static const struct sr_target_operations net_operations = {
    .close = net_close, .get = net_get, .head = net_head, .list = net_list};

static struct sr_target *net_open(const struct world *world)
{
    struct over_net *over = sr_zalloc(sizeof(*over));
    over->there = uploaded_target(world);
    over->target.operations = &net_operations;
    (void)snprintf(over->target.title, sizeof(over->target.title), "%s",
                   sr_target_title(over->there));
    return &over->target;
}

/* ---- A long chain of backups ---- */

struct remote {
    struct world *world;
    struct sr_target *targets[TARGETS_MAX];
    struct sr_plan *all; /* planned over one connection */
};

static const struct sr_restore_options anything = {0};

static struct sr_targets some(struct remote *remote, size_t count)
{
    return (struct sr_targets){remote->targets, count};
}

static int remote_open(void **state)
{
    struct remote *remote = sr_zalloc(sizeof(*remote));
    struct sr_err err = {0};
    remote->world = backup_world();
    for (unsigned i = 0; i < INCREMENTALS; i++) {
        run_incremental_backup(remote->world, 2);
    }
    for (size_t i = 0; i < TARGETS_MAX; i++) {
        remote->targets[i] = net_open(remote->world);
    }
    fixture_ok(sr_plan_create_parallel(some(remote, 1), &anything, &remote->all, &err), &err);
    assert_true(remote->all->step_count > INCREMENTALS);
    *state = remote;
    return 0;
}

static int remote_close(void **state)
{
    struct remote *remote = *state;
    sr_plan_free(remote->all);
    for (size_t i = 0; i < TARGETS_MAX; i++) {
        sr_target_close(remote->targets[i]);
    }
    world_close(remote->world);
    sr_free(remote);
    return 0;
}

/* ---- Plans ---- */

static void check_manifests(const struct sr_manifest *const *a, const struct sr_manifest *const *b,
                            size_t count)
{
    for (size_t i = 0; i < count; i++) {
        assert_memory_equal(a[i]->sha256, b[i]->sha256, SR_MANIFEST_HASH_BYTES);
    }
}

static void check_same_plan(const struct sr_plan *a, const struct sr_plan *b)
{
    assert_int_equal(a->full_count, b->full_count);
    assert_int_equal(a->incremental_count, b->incremental_count);
    assert_int_equal(a->step_count, b->step_count);
    assert_int_equal(a->warning_count, b->warning_count);
    assert_int_equal(a->bytes, b->bytes);
    assert_int_equal(a->revision, b->revision);
    assert_int_equal(a->newest_revision, b->newest_revision);
    assert_int_equal(a->newest_ms, b->newest_ms);
    check_manifests((const struct sr_manifest *const *)a->full,
                    (const struct sr_manifest *const *)b->full, a->full_count);
    check_manifests((const struct sr_manifest *const *)a->incrementals,
                    (const struct sr_manifest *const *)b->incrementals, a->incremental_count);
    check_manifests(a->steps, b->steps, a->step_count);
    for (size_t i = 0; i < a->warning_count; i++) {
        assert_string_equal(a->warnings[i], b->warnings[i]);
    }
}

/* Asserts that one connection and several give the same plan and the same error for @options.
 * Returns the status. */
static int check_same(struct remote *remote, const struct sr_restore_options *options,
                      const char *message)
{
    static const size_t counts[] = {2, 3, TARGETS_MAX};
    struct sr_plan *one = NULL;
    struct sr_err why = {0};
    int status = sr_plan_create_parallel(some(remote, 1), options, &one, &why);
    if (strstr(why.text, message) == NULL) {
        fail_msg("%s: %s, not: %s", sr_status_text(status), why.text, message);
    }
    for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
        struct sr_plan *several = NULL;
        struct sr_err err = {0};
        assert_int_equal(sr_plan_create_parallel(some(remote, counts[i]), options, &several, &err),
                         status);
        assert_string_equal(err.text, why.text);
        check_same_plan(one, several);
        sr_plan_free(several);
    }
    sr_plan_free(one);
    return status;
}

static void test_the_same_plan(void **state)
{
    struct remote *remote = *state;
    const struct sr_plan *all = remote->all;
    assert_int_equal(check_same(remote, &anything, ""), SR_OK);
    for (size_t i = 0; i < all->step_count; i += 9) {
        struct sr_restore_options revision = {.revision = all->steps[i]->body->until_revision};
        assert_int_equal(check_same(remote, &revision, ""), SR_OK);
        struct sr_restore_options time = {.time_ms = sr_plan_time(all->steps[i])};
        assert_int_equal(check_same(remote, &time, ""), SR_OK);
    }
    struct sr_restore_options first = {.sequence = 1};
    assert_int_equal(check_same(remote, &first, ""), SR_OK);
    struct sr_restore_options beyond = {.revision = all->revision + 1};
    assert_int_equal(check_same(remote, &beyond, "is not available: the backups"), SR_NOT_FOUND);
}

/* Manifests after the requested point are not downloaded, except by prefetching, and never if their
 * names rule them out. */
static void test_planning_stops_at_the_requested_point(void **state)
{
    struct remote *remote = *state;
    const struct sr_manifest *third = remote->all->steps[3];
    struct sr_restore_options revision = {.revision = third->body->until_revision};
    struct sr_restore_options time = {.time_ms = sr_plan_time(third) - 1};
    struct sr_plan *plan = NULL;
    struct sr_err err = {0};
    atomic_store(&net.gets, 0);
    fixture_ok(sr_plan_create_parallel(some(remote, TARGETS_MAX), &revision, &plan, &err), &err);
    /* Two full backups, three incremental backups, and the newest one, which gives the latest
     * revision. */
    assert_int_equal(plan->incremental_count, 3);
    assert_int_equal(atomic_load(&net.gets), 2 + 3 + 1);
    sr_plan_free(plan);
    atomic_store(&net.gets, 0);
    fixture_ok(sr_plan_create_parallel(some(remote, 2), &time, &plan, &err), &err);
    /* Further manifests are read to check that their timestamps are consistent. */
    assert_int_equal(plan->step_count, 1 + 3);
    assert_in_range(atomic_load(&net.gets), 2 + 3 + 1, 2 + 3 + 64 + 32 + 1);
    sr_plan_free(plan);
}

static void flip(struct remote *remote, const char *name)
{
    struct sr_buf file = uploaded_read(remote->world, name);
    file.data[file.size / 2] ^= 1;
    uploaded_write(remote->world, name, file.data, file.size);
    sr_buf_close(&file);
}

/* Gets the name of incremental manifest @at, counted from the oldest. */
static void name_at(struct remote *remote, int at, char out[SR_OBJECT_NAME_BYTES_MAX])
{
    uploaded_name(remote->world, SR_ARCHIVE_INCREMENTAL, SR_OBJECT_MANIFEST, at, out);
}

static void test_the_same_errors(void **state)
{
    struct remote *remote = *state;
    struct sr_restore_options salvage = {.salvage = true};
    char early[SR_OBJECT_NAME_BYTES_MAX];
    char late[SR_OBJECT_NAME_BYTES_MAX];
    name_at(remote, 20, early);
    name_at(remote, 22, late);
    for (int i = 0; i < 2; i++) { /* the older of two is reported, regardless of download order */
        flip(remote, late);
        assert_int_equal(check_same(remote, &anything, late), SR_CORRUPT);
        flip(remote, early);
        assert_int_equal(check_same(remote, &anything, early), SR_CORRUPT);
        assert_int_equal(check_same(remote, &salvage, ""), SR_OK);
        flip(remote, late);
        flip(remote, early);
        name_at(remote, -20, late);
    }
    struct sr_buf gone = uploaded_read(remote->world, early);
    uploaded_remove(remote->world, early);
    assert_int_equal(check_same(remote, &anything, "truncated: incremental backup"), SR_CORRUPT);
    assert_int_equal(check_same(remote, &salvage, ""), SR_OK);
    uploaded_write(remote->world, early, gone.data, gone.size);
    sr_buf_close(&gone);
    assert_int_equal(check_same(remote, &anything, ""), SR_OK);
}

static void test_corrupt_archives_are_excluded(void **state)
{
    struct remote *remote = *state;
    struct sr_plan_exclusion without[] = {
        {.kind = SR_ARCHIVE_FULL, .sequence = remote->all->full[1]->body->sequence},
        {.kind = SR_ARCHIVE_INCREMENTAL, .sequence = remote->all->steps[30]->body->sequence},
    };
    struct sr_restore_options salvage = {.salvage = true, .excluded = without, .excluded_count = 2};
    assert_int_equal(check_same(remote, &salvage, ""), SR_OK);
}

/* A failed download fails the plan only when planning reaches that manifest, and is not mistaken
 * for corruption. */
static void test_network_failures(void **state)
{
    struct remote *remote = *state;
    struct sr_restore_options salvage = {.salvage = true};
    char corrupt[SR_OBJECT_NAME_BYTES_MAX];
    name_at(remote, 20, corrupt);
    name_at(remote, 23, net.name);
    assert_int_equal(check_same(remote, &anything, net.name), SR_NETWORK);
    assert_int_equal(check_same(remote, &salvage, "the connection broke"), SR_NETWORK);
    flip(remote, corrupt);
    assert_int_equal(check_same(remote, &anything, corrupt), SR_CORRUPT);
    assert_int_equal(check_same(remote, &salvage, net.name), SR_NETWORK);
    flip(remote, corrupt);
    name_at(remote, 17, net.name);
    flip(remote, corrupt);
    assert_int_equal(check_same(remote, &anything, net.name), SR_NETWORK);
    flip(remote, corrupt);
    net.name[0] = 0;
}

/* Uses manifests at and above the size limit. They do not all fit in memory at once, but each is
 * still validated. */
static void test_large_manifests(void **state)
{
    struct remote *remote = *state;
    struct sr_restore_options salvage = {.salvage = true};
    static uint8_t large[SR_SIGNED_BYTES_MAX + 1];
    struct sr_buf kept[LARGE] = {{0}};
    char name[SR_OBJECT_NAME_BYTES_MAX];
    for (int i = 0; i < LARGE; i++) {
        name_at(remote, 10 + i, name);
        kept[i] = uploaded_read(remote->world, name);
        uploaded_write(remote->world, name, large, sizeof(large) - (i % 4 == 0 ? 0 : 1));
    }
    name_at(remote, 10, name);
    assert_int_equal(check_same(remote, &anything, "edited: it exceeds the maximum size"),
                     SR_CORRUPT);
    assert_int_equal(check_same(remote, &salvage, ""), SR_OK);
    for (int i = 0; i < LARGE; i++) {
        name_at(remote, 10 + i, name);
        uploaded_write(remote->world, name, kept[i].data, kept[i].size);
        sr_buf_close(&kept[i]);
    }
    assert_int_equal(check_same(remote, &anything, ""), SR_OK);
}

/* ---- Archives ---- */

struct watched {
    atomic_bool busy;
    atomic_uint violations; /* concurrent or out-of-order callbacks */
    size_t completed;
    uint64_t bytes;
    uint64_t stop_at; /* cancel after this many bytes; 0: never */
    atomic_bool stopping;
};

static void watch(void *arg, size_t completed, uint64_t bytes)
{
    struct watched *watched = arg;
    atomic_fetch_add(&watched->violations, atomic_exchange(&watched->busy, true) ? 1 : 0);
    atomic_fetch_add(&watched->violations, completed < watched->completed ? 1 : 0);
    watched->completed = completed;
    watched->bytes = bytes;
    if (watched->stop_at != 0 && bytes >= watched->stop_at) {
        atomic_store(&watched->stopping, true);
    }
    atomic_store(&watched->busy, false);
}

static int fetch_all(struct remote *remote, size_t targets, const char *dir,
                     struct watched *watched, struct sr_fetch *ret_fetch, size_t *ret_failed,
                     struct sr_err *err)
{
    struct sr_fetch_all all = {
        .targets = some(remote, targets), .fetch = ret_fetch, .progress = watch, .arg = watched};
    *ret_fetch = (struct sr_fetch){.dir = dir, .stopping = &watched->stopping};
    int status = sr_fetch_all(&all, remote->all->steps, remote->all->step_count, ret_failed, err);
    assert_int_equal(atomic_load(&watched->violations), 0);
    return status;
}

/* Asserts that all downloaded archives match those on the target. */
static void check_there(struct remote *remote, const struct sr_fetch *fetch)
{
    for (size_t i = 0; i < remote->all->step_count; i++) {
        char path[PATH_MAX];
        struct sr_err err = {0};
        struct sr_buf there = uploaded_read(remote->world, remote->all->steps[i]->body->object);
        uint8_t *here = sr_alloc(there.size + 1);
        fixture_ok(sr_fetch_path(fetch, remote->all->steps[i], path, &err), &err);
        FILE *file = fopen(path, "re");
        assert_non_null(file);
        assert_int_equal(fread(here, 1, there.size + 1, file), there.size);
        assert_memory_equal(here, there.data, there.size);
        (void)fclose(file);
        sr_free(here);
        sr_buf_close(&there);
    }
}

static void fetch_all_ok(struct remote *remote, size_t targets, const char *dir,
                         struct sr_fetch *fetch)
{
    struct watched watched = {0};
    struct sr_err err = {0};
    size_t failed = 0;
    fixture_ok(fetch_all(remote, targets, dir, &watched, fetch, &failed, &err), &err);
    assert_int_equal(failed, remote->all->step_count);
    assert_int_equal(watched.completed, remote->all->step_count);
    assert_int_equal(watched.bytes, remote->all->bytes);
    assert_int_equal(fetch->fetched_bytes + fetch->kept_bytes, remote->all->bytes);
    check_there(remote, fetch);
}

static void test_all_archives_are_fetched(void **state)
{
    static const size_t counts[] = {1, 2, TARGETS_MAX};
    struct remote *remote = *state;
    for (size_t i = 0; i < sizeof(counts) / sizeof(counts[0]); i++) {
        struct sr_fetch fetch;
        char dir[64];
        test_directory_create(dir);
        fetch_all_ok(remote, counts[i], dir, &fetch);
        assert_int_equal(fetch.kept_bytes, 0);
        fetch_all_ok(remote, counts[i], dir, &fetch);
        assert_int_equal(fetch.fetched_bytes, 0);
        test_directory_remove(dir);
    }
}

static void test_resumes_after_cancellation(void **state)
{
    struct remote *remote = *state;
    struct watched watched = {.stop_at = remote->all->bytes / 2};
    struct sr_fetch first;
    struct sr_fetch second;
    struct sr_err err = {0};
    size_t failed = 0;
    char dir[64];
    test_directory_create(dir);
    assert_int_equal(fetch_all(remote, 4, dir, &watched, &first, &failed, &err), SR_CLOSED);
    assert_in_range(watched.completed, 1, remote->all->step_count - 1);
    fetch_all_ok(remote, 4, dir, &second);
    assert_true(second.kept_bytes > 0);
    assert_true(second.fetched_bytes > 0);
    test_directory_remove(dir);
}

static void test_the_first_corrupt_archive_is_reported(void **state)
{
    static const size_t at[] = {40, 20, 23};
    struct remote *remote = *state;
    size_t lowest = SIZE_MAX;
    for (size_t i = 0; i < 3; i++) {
        struct watched watched = {0};
        struct sr_fetch fetch;
        struct sr_err err = {0};
        size_t failed = 0;
        char dir[64];
        test_directory_create(dir);
        flip(remote, remote->all->steps[at[i]]->body->object);
        lowest = at[i] < lowest ? at[i] : lowest;
        assert_int_equal(fetch_all(remote, TARGETS_MAX, dir, &watched, &fetch, &failed, &err),
                         SR_CORRUPT);
        assert_int_equal(failed, lowest);
        assert_non_null(strstr(err.text, remote->all->steps[lowest]->body->object));
        assert_int_equal(strncmp(err.text, "edited: ", 8), 0);
        test_directory_remove(dir);
    }
    for (size_t i = 0; i < 3; i++) {
        flip(remote, remote->all->steps[at[i]]->body->object);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_same_plan),
        cmocka_unit_test(test_planning_stops_at_the_requested_point),
        cmocka_unit_test(test_the_same_errors),
        cmocka_unit_test(test_corrupt_archives_are_excluded),
        cmocka_unit_test(test_network_failures),
        cmocka_unit_test(test_large_manifests),
        cmocka_unit_test(test_all_archives_are_fetched),
        cmocka_unit_test(test_resumes_after_cancellation),
        cmocka_unit_test(test_the_first_corrupt_archive_is_reported),
    };
    return cmocka_run_group_tests(tests, remote_open, remote_close);
}
