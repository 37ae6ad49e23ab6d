/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests lookups and unique violations. The node has the unique index "n" on the field $.n below
 * "p/", and "coded" on $.code and the time $.at below "o/".
 */
#include "support.h"

#define QUERY(...)  (&(struct strongroom_query){.index = "n", __VA_ARGS__})
#define VALUE(text) .values = (const char *const[]){text}, .value_count = 1

TEST(a_value_has_one_record)
{
    EXPECT(OK, put, db, T("p/1"), T("{\"n\":\"Ada\"}"), NULL);
    int64_t revision = last->revision;
    EXPECT(DUPLICATE, put, db, T("p/2"), T("{\"n\":\"Ada\"}"), NULL);
    struct strongroom_request_id id = last->request_id;
    EXPECT(DUPLICATE, put, db, T("p/2"), T("{\"n\":\"Ada\"}"), WITH(.repeat = &id));
    assert_string_equal(last->reason, "INDEX_DUPLICATE");
    assert_int_equal(last->outcome, STRONGROOM_NOT_APPLIED);
    assert_non_null(strongroom_result_detail(last, "index"));
    assert_null(strongroom_result_detail(last, "settled"));
    EXPECT(OK, find, db, QUERY(VALUE("Ada")), NULL);
    assert_true(last->record_count == 1 && !last->more && last->revision == revision);
    assert_bytes(last->records->key, "p/1");
    assert_bytes(last->records->value, "{\"n\":\"Ada\"}");
    EXPECT(OK, find, db, QUERY(VALUE("")), NULL);
    assert_true(last->record_count == 0 && last->revision == revision);
}

TEST(a_range_has_pages)
{
    const char *records[][2] = {{"p/a/1", "{\"n\":10}"},
                                {"p/a/2", "{\"n\":9}"},
                                {"p/a/3", "{\"n\":8}"},
                                {"p/a/4", "{\"n\":12}"},
                                {"p/b/1", "{\"n\":11}"}};
    for (size_t i = 0; i < 5; i++) {
        EXPECT(OK, put, db, T(records[i][0]), T(records[i][1]), NULL);
    }
    struct strongroom_query *query = QUERY(.start = "9", .end = "12", .prefix = T("p/a/"));
    const struct strongroom_result *first = NULL;
    assert_int_equal(
        strongroom_find(db, query, WITH(.flags = STRONGROOM_DESCENDING, .limit = 1), &first),
        STRONGROOM_OK);
    assert_true(first->record_count == 1 && first->more);
    assert_bytes(first->records->key, "p/a/1");
    query->page_token = first->page_token;
    EXPECT(OK, find, db, query, WITH(.flags = STRONGROOM_DESCENDING | STRONGROOM_KEYS_ONLY));
    assert_true(last->record_count == 1 && !last->more && last->records->value.size == 0);
    assert_bytes(last->records->key, "p/a/2");
    strongroom_result_free(first);
}

TEST(a_lookup_takes_leading_values_and_a_bound)
{
    EXPECT(OK, put, db, T("o/1"), T("{\"code\":\"a\",\"at\":\"2026\"}"), NULL);
    EXPECT(OK, put, db, T("o/2"), T("{\"code\":\"a\",\"at\":\"2025-12\"}"), NULL);
    EXPECT(OK, put, db, T("o/3"), T("{\"code\":\"b\",\"at\":\"2026\"}"), NULL);
    const char *const values[] = {"a", "2025-12-01T01:00:00+01:00"};
    struct strongroom_query query = {.index = "coded", .values = values, .value_count = 2};
    EXPECT(OK, find, db, &query, NULL);
    assert_int_equal(last->record_count, 1);
    assert_bytes(last->records->key, "o/2");
    query.value_count = 1;
    query.start = "2026-01-01";
    EXPECT(OK, find, db, &query, NULL);
    assert_int_equal(last->record_count, 1);
    assert_bytes(last->records->key, "o/1");
    query.start = "yesterday";
    EXPECT(INVALID, find, db, &query, NULL);
}

TEST(invalid_arguments_are_rejected)
{
    EXPECT(INVALID, find, db, NULL, NULL);
    EXPECT(INVALID, find, db, QUERY(.value_count = 0), NULL);
    EXPECT(INVALID, find, db, QUERY(.start = "", .end = ""), NULL);
    EXPECT(INVALID, find, db, QUERY(VALUE(NULL)), NULL);
    EXPECT(INVALID, find, db, QUERY(VALUE("1")), WITH(.revision = 1));
    EXPECT(INVALID, find, db, QUERY(VALUE("1"), .start = "1"), NULL);
    EXPECT(NOT_FOUND, find, db, &(struct strongroom_query){.index = "other", .all = true}, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RUN(a_value_has_one_record),
        RUN(a_range_has_pages),
        RUN(a_lookup_takes_leading_values_and_a_bound),
        RUN(invalid_arguments_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
