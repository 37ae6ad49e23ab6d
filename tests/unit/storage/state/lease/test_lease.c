/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests lease commands, lease expiry, and the keys attached to leases, case by case and against a
 * model.
 */
#include "tests/unit/storage/commands.h"

#include "storage/mvcc/lease/lease_keys.h"
#include "storage/mvcc/lease/leases.h"

/* Returns the keys of @lease in order, each followed by a space. Searches in batches of @max
 * names. */
static const char *keys_of(struct fixture *fixture, int64_t lease, size_t max)
{
    static char text[4096];
    struct sr_lease_search search = {.lease = lease};
    struct sr_err err = {0};
    int rc = SR_AGAIN;
    while (rc == SR_AGAIN) {
        struct sr_view *view = NULL;
        fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
        rc = sr_lease_search_step(&search, view, max, &err);
        sr_view_close(view);
    }
    fixture_ok(rc, &err);
    size_t count = 0;
    struct sr_bytes *keys = sr_lease_names_sort(&search.names, &count);
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        size += (size_t)snprintf(text + size, sizeof(text) - size, "%.*s ", (int)keys[i].size,
                                 (const char *)keys[i].data);
    }
    text[size] = '\0';
    sr_free(keys);
    sr_lease_search_close(&search);
    return text;
}

static void revoking_a_lease_deletes_its_keys(void **state)
{
    struct fixture *fixture = *state;
    apply_fails(fixture, under_lease(put_text("a", "1"), 7), SR_API_LEASE_NOT_FOUND);
    assert_int_equal(applied(fixture, grant(7, 60)), 1); /* creates no revision */
    const Etcdserverpb__LeaseGrantResponse *granted =
        unpack_response(&outcomes.list[0].body, &etcdserverpb__lease_grant_response__descriptor);
    assert_int_equal(granted->id, 7);
    assert_int_equal(granted->ttl, 60);
    apply_fails(fixture, grant(7, 60), SR_API_LEASE_EXISTS);
    applied(fixture, under_lease(put_text("c", "1"), 7));
    applied(fixture, under_lease(put_text("a", "1"), 7));
    applied(fixture, under_lease(put_text("b", "1"), 7));
    applied(fixture, put_text("d", "1"));
    assert_string_equal(keys_of(fixture, 7, 100), "a b c ");
    int64_t before = sr_store_revision(fixture->store);
    assert_int_equal(applied(fixture, revoke_lease(7)), before + 1);
    assert_string_equal(pair_of(fixture, "a"), "none");
    assert_string_equal(pair_of(fixture, "c"), "none");
    assert_string_equal(pair_of(fixture, "d"), "d=1 5/5/1");
    apply_fails(fixture, revoke_lease(7), SR_API_LEASE_NOT_FOUND);
    /* Keys are deleted in name order, regardless of the order of the puts. */
    static const char *const deleted[] = {"a", "b", "c"};
    for (uint32_t sub = 0; sub < 3; sub++) {
        const struct sr_memtable_entry *entry =
            sr_memtable_get(fixture->store->active, sr_bytes_of(deleted[sub]), INT64_MAX);
        assert_true(entry->version.tombstone);
        assert_int_equal(entry->version.sub, sub);
    }
    /* The id is free again, and has no keys from before. */
    applied(fixture, grant(7, 60));
    assert_string_equal(keys_of(fixture, 7, 100), "");
    assert_int_equal(applied(fixture, revoke_lease(7)), before + 1);
}

static void a_key_has_the_lease_of_its_last_put(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, grant(1, 60));
    applied(fixture, grant(2, 60));
    applied(fixture, under_lease(put_text("k", "1"), 1));
    applied(fixture, under_lease(put_text("l", "1"), 1));
    fixture_flush(fixture);
    applied(fixture, under_lease(put_text("k", "2"), 2));
    assert_string_equal(keys_of(fixture, 1, 1), "l ");
    assert_string_equal(keys_of(fixture, 2, 1), "k ");
    Strongroom__Command *same = put_text("k", "3");
    same->put->ignore_lease = true;
    applied(fixture, same);
    assert_string_equal(keys_of(fixture, 2, 1), "k ");
    applied(fixture, txn(then(txn_request(), op_put(under_lease(put_text("k", "4"), 1)->put))));
    assert_string_equal(keys_of(fixture, 1, 1), "k l ");
    fixture_flush(fixture);
    applied(fixture, put_text("k", "5")); /* without a lease */
    fixture_flush(fixture);
    applied(fixture, revoke_lease(1));
    applied(fixture, revoke_lease(2));
    assert_string_equal(pair_of(fixture, "k"), "k=5 2/7/5");
    assert_string_equal(pair_of(fixture, "l"), "none");
}

/* A later leader may have renewed the lease, or its ID may have been granted again. */
static void an_expiry_applies_only_in_its_own_term(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, grant(9, 60));
    applied(fixture, under_lease(put_text("k", "1"), 9));
    applied(fixture, expire(9, 1, COMMANDS_TERM - 1));
    applied(fixture, expire(9, 2, COMMANDS_TERM));
    applied(fixture, expire(8, 1, COMMANDS_TERM));
    assert_string_equal(keys_of(fixture, 9, 1), "k ");
    applied(fixture, expire(9, 1, COMMANDS_TERM));
    assert_string_equal(pair_of(fixture, "k"), "none");
    applied(fixture, grant(9, 60));
    applied(fixture, expire(9, 1, COMMANDS_TERM));
    struct sr_lease lease = {0};
    assert_true(sr_lease_find(fixture->store, 9, &lease));
    assert_int_equal(lease.number, 2);
    /* The grant counter persists even when there are no leases. */
    applied(fixture, revoke_lease(9));
    fixture_flush(fixture);
    fixture_reopen(fixture);
    applied(fixture, grant(9, 60));
    assert_true(sr_lease_find(fixture->store, 9, &lease));
    assert_int_equal(lease.number, 3);
}

static void a_ttl_has_bounds(void **state)
{
    struct fixture *fixture = *state;
    struct sr_lease lease = {0};
    applied(fixture, grant(-5, -1));
    assert_true(sr_lease_find(fixture->store, -5, &lease));
    assert_int_equal(lease.ttl, SR_LEASE_TTL_MIN);
    applied(fixture, grant(6, SR_LEASE_TTL_MAX));
    apply_fails(fixture, grant(7, SR_LEASE_TTL_MAX + 1), SR_API_LEASE_TTL_TOO_LARGE);
    apply_fails(fixture, grant(0, 5), SR_API_LEASE_EXISTS);
}

/* ---- Expiry ---- */

static void leases_expire_by_the_leaders_clock(void **state)
{
    struct fixture *fixture = *state;
    struct sr_store *store = fixture->store;
    struct sr_lease found[4];
    applied(fixture, grant(1, 10));
    applied(fixture, grant(2, 20));
    assert_int_equal(sr_lease_remaining_ms(store, 3, 1000), SR_LEASE_UNKNOWN);
    sr_leases_promote(store, 5000);
    applied(fixture, grant(3, 10)); /* its TTL starts when it is first seen, but not before 5000 */
    assert_int_equal(sr_leases_find_expired(store, 4000, 100, found, 4), 0);
    assert_int_equal(sr_lease_remaining_ms(store, 1, 5000), 10000);
    assert_int_equal(sr_lease_renew(store, 1, 14999), 10000);
    assert_int_equal(sr_leases_find_expired(store, 14999, 100, found, 4), 0);
    assert_int_equal(sr_leases_find_expired(store, 15000, 100, found, 4), 1);
    assert_int_equal(found[0].id, 3);
    /* An expiring lease cannot be renewed, and is reported again if its expiry is not applied. */
    assert_int_equal(sr_lease_renew(store, 3, 15000), 0);
    assert_int_equal(sr_leases_find_expired(store, 15099, 100, found, 4), 0);
    assert_int_equal(sr_leases_find_expired(store, 15100, 100, found, 4), 1);
    assert_int_equal(sr_leases_find_expired(store, 99000, 100, found, 2), 2);
    size_t count = 0;
    sr_leases_promote(store, 100000);
    assert_int_equal(sr_lease_renew(store, 3, 100000), 10000);
    int64_t *ids = sr_leases_list(store, 100000, &count);
    assert_int_equal(count, 3);
    assert_int_equal(ids[0], 1);
    assert_int_equal(ids[1], 3);
    assert_int_equal(ids[2], 2);
    sr_free(ids);
}

/* Grants, renews, and revokes at random, with far more leases than the heap's initial capacity. */
static void no_lease_is_lost_among_many(void **state)
{
    struct fixture *fixture = *state;
    struct sr_store *store = fixture->store;
    enum { IDS = 600 };
    uint64_t expiry_ms[IDS + 1] = {0}; /* 0: it is not there */
    uint64_t seed = 77;
    sr_leases_promote(store, 1);
    for (uint64_t now_ms = 1; now_ms < 2000000; now_ms += 100 + fixture_random(&seed) % 900) {
        int64_t id = 1 + (int64_t)(fixture_random(&seed) % IDS);
        if (expiry_ms[id] == 0) {
            int64_t ttl = 2 + (int64_t)(fixture_random(&seed) % 500);
            applied(fixture, grant(id, ttl));
            assert_int_equal(sr_lease_remaining_ms(store, id, now_ms), (uint64_t)ttl * 1000);
            expiry_ms[id] = now_ms + (uint64_t)ttl * 1000;
        } else if (fixture_random(&seed) % 2 == 0) {
            expiry_ms[id] = now_ms + sr_lease_renew(store, id, now_ms);
        } else {
            applied(fixture, revoke_lease(id));
            expiry_ms[id] = 0;
        }
        struct sr_lease found[8];
        size_t count = 0;
        do {
            count = sr_leases_find_expired(store, now_ms, 1000000000, found, 8);
            for (size_t i = 0; i < count; i++) {
                assert_true(expiry_ms[found[i].id] != 0 && expiry_ms[found[i].id] <= now_ms);
                expiry_ms[found[i].id] = 0;
                applied(fixture, expire(found[i].id, found[i].number, COMMANDS_TERM));
            }
        } while (count > 0);
        commands_reset();
        for (int64_t one = 1; one <= IDS; one++) {
            assert_true(expiry_ms[one] == 0 || expiry_ms[one] > now_ms);
        }
    }
}

/* Apply @make(number) for all, 1,000 in an entry. */
static void apply_many(struct fixture *fixture, int64_t count,
                       Strongroom__Command *(*make)(int64_t number))
{
    outcomes.unwanted = true;
    for (int64_t first = 1; first <= count; first += 1000) {
        struct sr_buf batch = {0};
        struct sr_err err = {0};
        for (int64_t i = first; i < first + 1000; i++) {
            batch_add(&batch, make(i));
        }
        if (sr_store_freeze(fixture->store, false)) {
            fixture_ok(sr_store_flush(fixture->store, &err), &err);
        }
        fixture_ok(apply_batch(fixture, &batch, &err), &err);
        sr_buf_close(&batch);
        sr_arena_reset(&commands_arena);
    }
    outcomes.unwanted = false;
}

static Strongroom__Command *grant_one(int64_t number)
{
    return grant(number * 7919, 60);
}

static Strongroom__Command *put_one(int64_t number)
{
    char key[32];
    (void)snprintf(key, sizeof(key), "key of %lld", (long long)number);
    return under_lease(put_text(key, "value"), number * 7919);
}

static Strongroom__Command *expire_one(int64_t number)
{
    return expire(number * 7919, (uint64_t)number, COMMANDS_TERM);
}

static void handles_a_hundred_thousand_leases(void **state)
{
    struct fixture *fixture = *state;
    enum { COUNT = 100000 };
    static struct sr_lease found[COUNT + 1];
    apply_many(fixture, COUNT, grant_one);
    apply_many(fixture, COUNT, put_one);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    assert_int_equal(sr_lease_count(fixture->store), COUNT);
    assert_string_equal(keys_of(fixture, 7919, 10), "key of 1 ");
    sr_leases_promote(fixture->store, 1);
    for (int64_t i = 1; i <= COUNT; i++) {
        assert_int_equal(sr_lease_renew(fixture->store, i * 7919, i == 1 ? 500 : 1000), 60000);
    }
    /* All timers are due, but no call checks all of them. */
    assert_int_equal(sr_leases_find_expired(fixture->store, 60001, 1, found, COUNT), 0);
    size_t calls = 1;
    while (calls < COUNT && sr_leases_find_expired(fixture->store, 60999, 1, found, COUNT) == 0) {
        calls++;
    }
    assert_int_equal(calls, COUNT / SR_LEASE_TIMERS_MAX);
    assert_int_equal(found[0].id, 7919);
    assert_int_equal(sr_leases_find_expired(fixture->store, 61000, 1000, found, COUNT + 1), COUNT);
    apply_many(fixture, COUNT, expire_one);
    assert_int_equal(sr_lease_count(fixture->store), 0);
    assert_string_equal(pair_of(fixture, "key of 1"), "none");
}

/* ---- Against a model ---- */

#define KEYS   12
#define LEASES 4

struct model {
    bool has_lease[LEASES + 1];
    int64_t lease_of[KEYS]; /* -1: the key is not there */
};

static const char *name_of(size_t key)
{
    static char name[3] = "k?";
    name[1] = (char)('a' + key);
    return name;
}

static const char *model_keys(const struct model *model, int64_t lease)
{
    static char text[KEYS * 3 + 1];
    text[0] = '\0';
    for (size_t key = 0; key < KEYS; key++) {
        if (model->lease_of[key] == lease) {
            strcat(text, name_of(key));
            strcat(text, " ");
        }
    }
    return text;
}

static void take_step(struct fixture *fixture, struct model *model, uint64_t *seed)
{
    int64_t lease = (int64_t)(fixture_random(seed) % (LEASES + 1));
    size_t key = (size_t)(fixture_random(seed) % KEYS);
    switch (fixture_random(seed) % 8) {
    case 0:
        if (lease != 0) {
            assert_int_equal(apply(fixture, grant(lease, 60))->error,
                             model->has_lease[lease] ? SR_API_LEASE_EXISTS : SR_API_NONE);
            model->has_lease[lease] = true;
        }
        break;
    case 1:
        assert_int_equal(apply(fixture, revoke_lease(lease))->error,
                         model->has_lease[lease] ? SR_API_NONE : SR_API_LEASE_NOT_FOUND);
        for (size_t i = 0; i < KEYS && model->has_lease[lease]; i++) {
            model->lease_of[i] = model->lease_of[i] == lease ? -1 : model->lease_of[i];
        }
        model->has_lease[lease] = false;
        break;
    case 2:
        applied(fixture, del(delete_request(name_of(key), "")));
        model->lease_of[key] = -1;
        break;
    default:
        if (lease == 0 || model->has_lease[lease]) {
            applied(fixture, under_lease(put_text(name_of(key), "v"), lease));
            model->lease_of[key] = lease;
        } else {
            apply_fails(fixture, under_lease(put_text(name_of(key), "v"), lease),
                        SR_API_LEASE_NOT_FOUND);
        }
        break;
    }
}

static void leases_and_keys_are_as_in_a_model(void **state)
{
    (void)state;
    struct fixture fixture;
    struct model model = {0};
    uint64_t seed = 0x1ea5e;
    fixture_init(&fixture);
    fixture.options.memtable_entries_max = 16;
    fixture.options.index_buffer_entries_max = 24;
    fixture_open(&fixture);
    memset(model.lease_of, 0xff, sizeof(model.lease_of));
    for (int i = 0; i < 6000; i++) {
        take_step(&fixture, &model, &seed);
        struct sr_err err = {0};
        if (sr_store_freeze(fixture.store, fixture_random(&seed) % 20 == 0)) {
            fixture_ok(sr_store_flush(fixture.store, &err), &err);
        }
        if (i % 500 == 499) {
            applied(&fixture, compact(sr_store_revision(fixture.store)));
            fixture_finish_compaction(&fixture);
            fixture_reopen(&fixture);
        }
        for (int64_t lease = 1; lease <= LEASES; lease++) {
            assert_string_equal(keys_of(&fixture, lease, 1 + fixture_random(&seed) % 5),
                                model_keys(&model, lease));
        }
        commands_reset();
    }
    fixture_close(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        commands_test(revoking_a_lease_deletes_its_keys),
        commands_test(a_key_has_the_lease_of_its_last_put),
        commands_test(an_expiry_applies_only_in_its_own_term),
        commands_test(a_ttl_has_bounds),
        commands_test(leases_expire_by_the_leaders_clock),
        commands_test(no_lease_is_lost_among_many),
        commands_test(handles_a_hundred_thousand_leases),
        cmocka_unit_test(leases_and_keys_are_as_in_a_model),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
