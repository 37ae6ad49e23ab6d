/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests indexes: changing and removing terms, paging, stale entries, conflicts, and repeats.
 */
#include "support.h"

static const struct strongroom_index names = {{"i/name", 6},
                                              {"0123456789abcdef0123456789abcdef", 32}};

#define NAME(text) ((struct strongroom_term){&names, T(text)})

static void put_named(const char *key, const char *name)
{
    EXPECT(OK, indexed_put, db, T(key), T(name), &NAME(name), 1, NULL);
}

static size_t count_named(const char *name)
{
    EXPECT(OK, lookup, db, NAME(name), T(""), NULL);
    return last->record_count;
}

TEST(terms_follow_their_record)
{
    put_named("p/1", "Ada");
    int64_t first = last->revision;
    assert_int_equal(count_named("Ada"), 1);
    assert_bytes(last->records->key, "p/1");
    assert_bytes(last->records->value, "Ada");
    struct strongroom_term both[] = {NAME("Eve"), NAME("Ivy"), NAME("Eve")};
    EXPECT(OK, indexed_put, db, T("p/1"), T("two"), both, 3, NULL);
    assert_int_equal(count_named("Ada"), 0);
    assert_int_equal(count_named("Eve") + count_named("Ivy"), 2);
    assert_int_equal(count_below(""), 5);
    EXPECT(OK, lookup, db, NAME("Ada"), T(""), WITH(.revision = first));
    assert_bytes(last->records->value, "Ada");

    EXPECT(OK, put, db, T("p/1"), T("plain"), NULL);
    assert_int_equal(count_named("Eve"), 1);
    EXPECT(OK, indexed_put, db, T("p/1"), T(""), NULL, 0, NULL);
    assert_int_equal(count_below(""), 1);
    put_named("p/1", "Ada");
    EXPECT(OK, indexed_delete, db, T("p/1"), NULL);
    assert_int_equal(last->count, 1);
    assert_int_equal(count_below(""), 0);
}

TEST(a_lookup_pages_and_skips_stale_entries)
{
    put_named("p/1", "Ada");
    put_named("p/2", "Ada");
    put_named("p/3", "Ada");
    put_named("p/4", "Ada");
    EXPECT(OK, delete, db, T("p/2"), WITH(.flags = STRONGROOM_PREFIX));
    EXPECT(OK, put, db, T("p/2"), T("another person"), NULL);
    EXPECT(OK, delete, db, T("p/3"), NULL);
    assert_int_equal(count_named("Ada"), 2);
    EXPECT(OK, lookup, db, NAME("Ada"), T(""), WITH(.limit = 1));
    assert_true(last->more);
    EXPECT(OK, lookup, db, NAME("Ada"), last->records->key, WITH(.limit = 1));
    assert_bytes(last->records->key, "p/4");
    assert_false(last->more);
}

TEST(concurrent_writes_leave_only_the_last_term)
{
    struct outcome outcome = {0};
    char name[] = "a";
    for (; *name < 'a' + 8; ++*name) {
        EXPECT(OK, indexed_put, db, T("p/1"), T(name), &NAME(name), 1, INTO(outcome));
    }
    WAIT_UNTIL(outcome.count == 8);
    assert_int_equal(count_below(""), 3);
    EXPECT(OK, get, db, T("p/1"), NULL);
    *name = *last->records->value.data;
    assert_int_equal(count_named(name), 1);
}

TEST(entries_expire_with_the_records_lease)
{
    EXPECT(OK, lease_grant, db, 60, NULL);
    int64_t lease = last->lease;
    EXPECT(OK, indexed_put, db, T("p/1"), T(""), &NAME("Ada"), 1, WITH(.lease = lease));
    EXPECT(OK, lease_revoke, db, lease, NULL);
    assert_int_equal(count_below(""), 0);
}

TEST(a_repeat_returns_the_original_response)
{
    if (getenv("SERVER_IS_ETCD") != NULL) {
        skip();
    }
    put_named("p/1", "Ada");
    struct strongroom_request_id id = last->request_id;
    int64_t revision = last->revision;
    put_named("p/1", "Eve");
    EXPECT(OK, indexed_put, db, T("p/1"), T("Ada"), &NAME("Ada"), 1, WITH(.repeat = &id));
    assert_int_equal(last->revision, revision);
    id.bytes[8] ^= 1; /* an unused ID; the next write may differ only in the last byte */
    EXPECT(TIMEOUT, indexed_put, db, T("p/1"), T("Ada"), &NAME("Ada"), 1, WITH(.repeat = &id));
    assert_int_equal(count_named("Eve"), 1);
}

TEST(invalid_arguments_are_rejected)
{
    const struct strongroom_index weak = {names.name, T("short")};
    struct strongroom_term terms[STRONGROOM_TERMS_MAX + 1] = {{&weak, T("Ada")}};
    EXPECT(INVALID, lookup, db, terms[0], T(""), NULL);
    EXPECT(INVALID, lookup, db, terms[1], T(""), NULL);
    EXPECT(INVALID, indexed_put, db, T("p/1"), T(""), terms, 1, NULL);
    EXPECT(INVALID, indexed_put, db, T("p/1"), T(""), terms, STRONGROOM_TERMS_MAX + 1, NULL);
    EXPECT(INVALID, indexed_delete, db, T("p/.sr-index"), NULL);
    assert_int_equal(count_below(""), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(terms_follow_their_record),
        RUN(a_lookup_pages_and_skips_stale_entries),
        RUN(concurrent_writes_leave_only_the_last_term),
        RUN(entries_expire_with_the_records_lease),
        RUN(a_repeat_returns_the_original_response),
        RUN(invalid_arguments_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
