/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests indexes with several fields, alternatives, times, and uniqueness within a prefix, and the
 * builds that fail.
 */
#include "storage/state/index/rebuild.h"
#include "tests/unit/storage/state/index/index_commands.h"

#define FAILURE(name) STRONGROOM__V1__INDEX_STATUS__FAILURE__##name

/* Bars separate the @values. */
static Strongroom__V1__FindRequest query(const char *values, const char *start, const char *end)
{
    Strongroom__V1__FindRequest request = STRONGROOM__V1__FIND_REQUEST__INIT;
    request.index = sr_unconst("x");
    request.values = commands_alloc(8 * sizeof(*request.values));
    for (char *rest = *values != 0 ? text("%s", values) : NULL; rest != NULL;) {
        request.values[request.n_values++] = strsep(&rest, "|");
    }
    request.start = sr_unconst(start);
    request.end = sr_unconst(end);
    request.limit = 1; /* so that each record needs a page token */
    return request;
}

static const char *keys_of(struct fixture *fixture, Strongroom__V1__FindRequest request)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    assert_int_equal(sr_view_open(fixture->store, &view, NULL), SR_OK);
    SR_AUTO_PTR(sr_message_free) Strongroom__V1__FindResponse *all = index_find(view, request);
    const char *keys = "";
    for (size_t i = 0; i < all->n_kvs; i++) {
        keys = text("%s%.*s", keys, (int)all->kvs[i]->key.len, (const char *)all->kvs[i]->key.data);
    }
    return keys;
}

static const char *found(struct fixture *fixture, const char *values)
{
    return keys_of(fixture, query(values, "", ""));
}

static enum sr_api_error error_of(struct fixture *fixture, Strongroom__V1__FindRequest request)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_find_close) struct sr_find find = {0};
    const Strongroom__V1__IndexStatus *index = NULL;
    assert_int_equal(sr_view_open(fixture->store, &view, NULL), SR_OK);
    return sr_find_prepare(&find, view, &request, &index);
}

/* Puts a record whose field `n` is @json, with apostrophes for quotes. */
static enum sr_api_error store(struct fixture *fixture, const char *key, const char *json)
{
    char *copy = text("%s", json);
    for (char *at = copy; (at = strchr(at, '\'')) != NULL;) {
        *at = '"';
    }
    return set(fixture, key, copy);
}

#define stored(...)     assert_int_equal(store(__VA_ARGS__), SR_API_NONE)
#define duplicates(...) assert_int_equal(store(__VA_ARGS__), SR_API_INDEX_DUPLICATE)

static void values_of_one_element_stay_together(void **state)
{
    applied(*state, create("x", "*", "$.n[*].s;$['n'].*.v|$.n[*].w", true));
    stored(*state, "a", "[{'s':'A','v':'1'},{'s':'B','w':'2'}]");
    stored(*state, "b", "[{'s':'A','v':'2','w':'1'},{'s':'B','v':'1'}]");
    assert_string_equal(found(*state, "A|1"), "a");
    assert_string_equal(found(*state, "B|2"), "a");
    assert_string_equal(found(*state, "B"), "ba");
    assert_string_equal(keys_of(*state, query("A", "2", "")), "b");
    duplicates(*state, "c", "[{'s':'C','v':'3'},{'s':'B','v':2}]");
}

static void a_third_field_joins_the_nearest_element(void **state)
{
    applied(*state, create("x", "*", "$.n[*].k[*].a;$.n[*].b;$.n[*].k[*].c;$.n[*].d[*]", false));
    stored(*state, "a",
           "[{'b':1,'d':[8,9],'k':[{'a':1,'c':1},{'a':2,'c':2}]},{'b':2,'k':[{'a':3,'c':3}]}]");
    static const char *const present[] = {"1|1|1|8", "1|1|1|9", "2|1|2|9", "3|2|3"};
    static const char *const absent[] = {"1|1|2", "1|2", "3|1", "3|2|3|8"};
    for (size_t i = 0; i < 4; i++) {
        assert_string_equal(found(*state, present[i]), "a");
        assert_string_equal(found(*state, absent[i]), "");
    }
}

static void a_missing_field_sorts_first_and_equals_nothing(void **state)
{
    applied(*state, create("x", "*", "$.n.s;$.n.v", true));
    stored(*state, "a", "{'s':'A','v':-5}");
    stored(*state, "b", "{'s':'A'}");
    assert_string_equal(found(*state, "A"), "ba");
    assert_string_equal(keys_of(*state, query("A", "", "0")), "a");
    stored(*state, "c", "{'s':'A','v':null}");
    stored(*state, "d", "{'v':1}");
    stored(*state, "e", "{'v':1}");
    assert_int_equal(strlen(found(*state, "")), 3);
    assert_int_equal(sr_entries_count((*(struct fixture **)state)->store, 1, SR_ENTRY_INDEXED), 1);
}

static void integers_and_digits_are_equal_in_each_field(void **state)
{
    applied(*state, create("x", "*", "$.n[0];$.n[1];T$.n[2];$.n[3]", true));
    stored(*state, "a", "[1,'2','2026',3]");
    duplicates(*state, "b", "['1',2,'2026-01-01T01:00:00+01:00','3']");
    stored(*state, "b", "['1',2,'2026','03']");
    assert_string_equal(found(*state, "1|2|2026|3"), "a");
    assert_string_equal(found(*state, "1|2"), "ab");
    stored(*state, "c", "['a\\u0000',1,'2026',1]");
    duplicates(*state, "d", "['a\\u0000','1','2026',1]");
}

static void long_strings_fit_in_every_field(void **state)
{
    applied(*state, create("x", "p/*/*", "$.n[0];$.n[1];$.n[2];$.n[3]", false));
    applied(*state, create("y", "p/*/*", "$.n[0];$.n[1];$.n[2];$.n[3]", true));
    const char *one = text("a%0200d", 1);
    const char *other = text("a%0200d", 2);
    stored(*state, "p/1/a", text("['%s','%s','%s','%s']", one, one, one, one));
    stored(*state, "p/1/b", text("['%s','%s','%s','%s']", one, one, one, other));
    stored(*state, "p/1/c", text("['%s',1,'%s','%s']", other, one, one));
    duplicates(*state, "p/2/c", text("['%s','1','%s','%s']", other, one, one));
    Strongroom__V1__FindRequest request = query(text("%s|%s|%s|%s", one, one, one, other), "", "");
    request.prefix = data_of("p/1/");
    assert_string_equal(keys_of(*state, request), "p/1/b");
    request.n_values = 3;
    assert_int_equal(strlen(keys_of(*state, request)), 2 * strlen("p/1/a"));
    assert_int_equal(error_of(*state, query("", text("%037d", 0), "")), SR_API_NONE);
    assert_int_equal(error_of(*state, query("", text("%038d", 0), "")), SR_API_FIND_BOUND);
    assert_int_equal(error_of(*state, query("1|2|3|4", "5", "")), SR_API_FIND_FIELDS);
}

static void times_sort_by_their_instants(void **state)
{
    static const char *const times[] = {
        "0000-01-01T00:00:00+23:59",     "1900-03",
        "1969-12-31T23:59:59.9Z",        "1970",
        "2016-12-31T23:59:60Z",          "2024-02-29",
        "2026-01-01T00:30:00+01:00",     "2026",
        "2026-01-01T00:00:00.000000001", "2026-10-25T01:30:00+01:00",
        "2026-10-25T01:15:00Z",          "9999-12-31"};
    static const char *const invalid[] = {"''",
                                          "'26'",
                                          "'2026-13'",
                                          "'2026-02-29'",
                                          "'1900-02-29'",
                                          "'2026-1-01'",
                                          "'2026-01-01T10:00'",
                                          "'2026-01-01T24:00:00Z'",
                                          "'2026-01-01Z'",
                                          "'2026-01-01T10:00:00+0100'",
                                          "'2026\\u0000'",
                                          "'-026'",
                                          "2026"};
    applied(*state, create("x", "*", "T$.n|$.n.start", false));
    for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++) {
        stored(*state, text("%c", (int)('a' + i)),
               text(i % 2 == 0 ? "'%s'" : "{'start':'%s'}", times[i]));
    }
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        assert_int_equal(store(*state, "z", invalid[i]), SR_API_INDEX_TIME);
    }
    assert_string_equal(found(*state, ""), "abcdefghijkl");
    assert_string_equal(found(*state, "2025-12-31T19:00:00-05:00"), "h");
    Strongroom__V1__FindRequest request = query("", "2026-01-01", "2027");
    request.descending = true;
    assert_string_equal(keys_of(*state, request), "kjih");
    assert_int_equal(error_of(*state, query("", "", "2026-02-30")), SR_API_FIND_TIME);
    assert_int_equal(error_of(*state, query("now", "", "")), SR_API_FIND_TIME);
}

static Strongroom__Command *create_within(const char *keys, const char *within)
{
    Strongroom__Command *command = create("x", keys, "$.n", true);
    command->policy->create_index->unique_within = sr_unconst(within);
    return command;
}

static void finish(struct fixture *fixture)
{
    for (int i = 0; i < 10; i++) {
        applied(fixture, advance(UINT32_MAX));
    }
}

static void uniqueness_can_hold_within_a_prefix(void **state)
{
    static const char *const invalid[] = {"t/", "t/*", "u/*/", "t/*/q/*/k/"};
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        apply_fails(*state, create_within("t/*/q/*/k", invalid[i]), SR_API_INDEX_INVALID);
    }
    stored(*state, "t/1/q/1/k", "7");
    stored(*state, "t/2/q/1/k", "7");
    applied(*state, create_within("t/*/q/*/k", "t/*/q/"));
    apply_fails(*state, create_within("t/*/q/*/k", ""), SR_API_INDEX_EXISTS);
    duplicates(*state, "t/1/q/2/k", "'7'");
    stored(*state, "t/3/q/2/k", "'7'");
    assert_int_equal(strlen(found(*state, "7")), 3 * strlen("t/1/q/1/k"));
    Strongroom__V1__FindRequest request = query("7", "", "");
    request.prefix = data_of("t/2/");
    assert_string_equal(keys_of(*state, request), "t/2/q/1/k");
    request.prefix = data_of("t/3/q/2/");
    assert_string_equal(keys_of(*state, request), "t/3/q/2/k");
}

/* Puts a record with @count numbers, of which @distinct differ. */
static enum sr_api_error store_numbers(struct fixture *fixture, const char *key, int count,
                                       int distinct)
{
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    for (int i = 0; i < count; i++) {
        char item[24];
        (void)snprintf(item, sizeof(item), "%s%d", i == 0 ? "{\"n\":[" : ",", i % distinct);
        sr_buf_append_text(&value, item);
    }
    sr_buf_append(&value, "]}", sizeof("]}"));
    return apply(fixture, put_text(key, (const char *)value.data))->error;
}

static void limits_count_distinct_tuples_and_bound_the_work(void **state)
{
    applied(*state, create("x", "s/*/*", "$.n[*]", false));
    applied(*state, create("product", "q/", "$.n[*];$.*[*]", false));
    assert_int_equal(store_numbers(*state, "s/1/k", 50000, SR_INDEX_ENTRIES_MAX / 2), SR_API_NONE);
    assert_int_equal(store_numbers(*state, "s/1/k", 5000, SR_INDEX_ENTRIES_MAX / 2 + 1),
                     SR_API_INDEX_LIMIT);
    assert_int_equal(store_numbers(*state, "q/k", 100, 64), SR_API_NONE);
    assert_int_equal(store_numbers(*state, "q/k", 65, 65), SR_API_INDEX_LIMIT);
    assert_int_equal(store_numbers(*state, "q/k", 50000, 1), SR_API_INDEX_LIMIT);
}

/* Puts a record whose members `a` and `b` each have 300 copies of the JSON @item. */
static enum sr_api_error store_product(struct fixture *fixture, const char *key, const char *item)
{
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    for (int i = 0; i < 600; i++) {
        sr_buf_append_text(&value, i == 0 ? "{\"a\":[" : i == 300 ? "],\"b\":[" : ",");
        sr_buf_append_text(&value, item);
    }
    sr_buf_append(&value, "]}", sizeof("]}"));
    return apply(fixture, put_text(key, (const char *)value.data))->error;
}

static void hashes_count_toward_the_work(void **state)
{
    applied(*state, create("values", "v", "$.a[*];$.b[*]", false));
    applied(*state, create("short", "s", "$.a[*];$.b[*].n|$.b[?@.n==1]", false));
    applied(*state,
            create("long", "l", text("$.a[*];$.b[*].n%0230d|$.b[?@.n%0230d==1]", 0, 0), false));
    assert_int_equal(store_product(*state, "v", text("\"%092d\"", 0)), SR_API_NONE);
    assert_int_equal(store_product(*state, "v", text("\"%093d\"", 0)), SR_API_INDEX_LIMIT);

    assert_int_equal(store_product(*state, "s", "1"), SR_API_NONE);
    assert_int_equal(store_product(*state, "l", "1"), SR_API_INDEX_LIMIT);
}

static void an_index_without_values_needs_consent(void **state)
{
    applied(*state, create("none", "other/", "$.m", true));
    assert_int_equal(state_of(*state, "none"), STATE(READY));
    for (int i = 100; i < 200; i++) {
        stored(*state, text("%d", i), "1");
    }
    applied(*state, create("misspelled", "*", "$.n;$.m", true));
    Strongroom__Command *allowed = create("allowed", "*", "$.m", true);
    allowed->policy->create_index->allow_empty = true;
    applied(*state, allowed);
    finish(*state);
    assert_int_equal(state_of(*state, "misspelled"), STATE(FAILED));
    assert_int_equal(state_of(*state, "allowed"), STATE(READY));

    applied(*state, create("late", "*", "$.m", true));
    assert_int_equal(state_of(*state, "late"), STATE(BUILDING));
    applied(*state, put_text("100", "{\"m\":1}")); /* behind the scan */
    finish(*state);
    assert_int_equal(state_of(*state, "late"), STATE(READY));
}

static void a_build_lists_each_kind_of_conflict(void **state)
{
    struct fixture *fixture = *state;
    stored(fixture, "p/1/a", "[1],'t':'2026'");
    stored(fixture, "p/1/b", "[1],'t':'soon'");
    stored(fixture, "p/2/a", "[1,]");
    assert_int_equal(store_numbers(fixture, "q", 5000, 5000), SR_API_NONE);
    stored(fixture, "p/3/a", "['1',1],'t':'2026-01'");
    stored(fixture, "p/4/a", "['2',2],'t':'2026-01'");
    applied(fixture, create("x", "p/*/", "$.n[*];T$.t", true));
    applied(fixture, create("y", "q", "$.n[*]", false));
    finish(fixture);
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(fixture->store);
    const Strongroom__V1__IndexStatus *index = policy->indexes[0];
    assert_true(index->state == STATE(FAILED) && index->failure == FAILURE(CONFLICTS));
    assert_true(index->conflict_count == 3 && index->n_conflicts == 3);
    assert_int_equal(index->conflicts[0]->cause, SR_INDEX_CAUSE(INVALID_TIME));
    assert_int_equal(index->conflicts[1]->cause, SR_INDEX_CAUSE(INVALID_JSON));
    assert_true(
        sr_bytes_equal(sr_bytes_from(index->conflicts[2]->duplicate_key), sr_bytes_of("p/1/a")));
    assert_int_equal(policy->indexes[1]->conflicts[0]->cause, SR_INDEX_CAUSE(TOO_MANY_VALUES));

    applied(fixture, hide("p/1/"));
    applied(fixture, policy_elapse(0));
    applied(fixture, policy_elapse(1000));
    applied(fixture, destroy("p/1/"));
    SR_SHARED const Strongroom__V1__PolicyState *after = sr_store_policy(fixture->store);
    assert_int_equal(after->indexes[0]->n_conflicts, 1);
    assert_int_equal(after->indexes[0]->conflicts[0]->cause, SR_INDEX_CAUSE(INVALID_JSON));
}

static void a_pattern_that_matches_none_of_the_records_needs_consent(void **state)
{
    applied(*state, grant(7, 60));
    applied(*state, under_lease(put_text("lock", ""), 7));
    applied(*state, create("early", "p/*/Note", "$.n", true));
    stored(*state, "p/1/Patient", "1");
    applied(*state, create("misspelled", "p/*/patient", "$.n", true));
    applied(*state, create("elsewhere", "q/*/Patient", "$.n", true));
    Strongroom__Command *allowed = create("allowed", "p/*/Group", "$.n", true);
    allowed->policy->create_index->allow_empty = true;
    applied(*state, allowed);
    finish(*state);
    assert_int_equal(state_of(*state, "early"), STATE(READY));
    assert_int_equal(state_of(*state, "misspelled"), STATE(FAILED));
    assert_int_equal(state_of(*state, "elsewhere"), STATE(FAILED));
    assert_int_equal(state_of(*state, "allowed"), STATE(READY));
}

static void a_purge_removes_the_conflicts_of_its_record(void **state)
{
    const char *records[][2] = {{"a", "1"}, {"b", "1"}, {"ab", "2"}, {"c", "2"}};
    for (size_t i = 0; i < 4; i++) {
        stored(*state, records[i][0], records[i][1]);
    }
    applied(*state, create("x", "*", "$.n", true));
    finish(*state);
    stored(*state, "a", "3");
    applied(*state, policy_purge("a"));
    applied(*state, policy_elapse(0));
    applied(*state, policy_elapse(1000));
    SR_SHARED const Strongroom__V1__PolicyState *policy =
        sr_store_policy(((struct fixture *)*state)->store);
    assert_int_equal(policy->indexes[0]->n_conflicts, 1);
    assert_true(
        sr_bytes_equal(sr_bytes_from(policy->indexes[0]->conflicts[0]->key), sr_bytes_of("c")));
}

static void a_group_of_a_thousand_members_is_indexed(void **state)
{
    applied(*state, create("x", "s/*/*", "$.n[*]", true));
    assert_int_equal(store_numbers(*state, "s/1/Group", 1000, 1000), SR_API_NONE);
    fixture_flush(*state);
    assert_string_equal(found(*state, "999"), "s/1/Group");
    assert_int_equal(store_numbers(*state, "s/1/Group", 999, 999), SR_API_NONE);
    for (int flushes = 0; flushes < 2; flushes++) {
        assert_string_equal(found(*state, "998"), "s/1/Group");
        assert_string_equal(found(*state, "999"), "");
        fixture_flush(*state);
    }
}

static void the_lists_of_all_indexes_are_bounded(void **state)
{
    struct fixture *fixture = *state;
    for (int i = 0; i < 150; i++) {
        stored(fixture, text("%0300d", i), "1");
    }
    for (int i = 0; i < 3; i++) {
        applied(fixture, create(text("%d", i), "*", "$.n", true));
    }
    finish(fixture);
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(fixture->store);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(policy->indexes[i]->conflict_count, 149);
        assert_int_equal(policy->indexes[i]->n_conflicts, i < 2 ? SR_INDEX_CONFLICTS_MAX : 1);
    }
}

/* Builds a unique index over changing duplicates, and packs its final status into @ret. With
 * @rebuilds, the entries are also flushed and derived again, as by a member that gets a snapshot.
 */
static void build_while_writing(struct fixture *fixture, bool rebuilds, struct sr_buf *ret)
{
    uint64_t seed = 53;
    for (int i = 100; i < 200; i++) {
        stored(fixture, text("%d", i), text("%d", i < 150 ? i : i % 10));
    }
    applied(fixture, create("x", "*", "$.n", true));
    for (int round = 0; state_of(fixture, "x") == STATE(BUILDING); round++) {
        applied(fixture, advance(50));
        for (int i = 0; round > 15 && i < 5; i++) {
            const char *key = text("%d", 100 + (int)(fixture_random(&seed) % 100));
            int number = (int)(fixture_random(&seed) % 14);
            (void)apply(fixture, number < 10 ? put(record(key, text("%d", number)))
                                             : del(delete_request(key, "")));
        }
        if (rebuilds) {
            const struct sr_indexes_rebuild_options options = {0};
            assert_int_equal(sr_indexes_rebuild(fixture->store, &options, NULL), SR_OK);
        }
        commands_reset();
    }
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(fixture->store);
    assert_true(policy->indexes[0]->n_conflicts > 20);
    sr_message_append(ret, &policy->indexes[0]->base);
    applied(fixture, drop("x"));
    finish(fixture);
    applied(fixture, del(delete_request("1", "2")));
}

static void conflicts_do_not_depend_on_how_a_member_got_its_entries(void **state)
{
    SR_AUTO(sr_buf_close) struct sr_buf kept = {0};
    SR_AUTO(sr_buf_close) struct sr_buf derived = {0};
    build_while_writing(*state, false, &kept);
    build_while_writing(*state, true, &derived);
    assert_true(sr_bytes_equal(sr_buf_bytes(&kept), sr_buf_bytes(&derived)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(values_of_one_element_stay_together),
        TEST(a_third_field_joins_the_nearest_element),
        TEST(a_missing_field_sorts_first_and_equals_nothing),
        TEST(integers_and_digits_are_equal_in_each_field),
        TEST(long_strings_fit_in_every_field),
        TEST(times_sort_by_their_instants),
        TEST(uniqueness_can_hold_within_a_prefix),
        TEST(limits_count_distinct_tuples_and_bound_the_work),
        TEST(hashes_count_toward_the_work),
        TEST(an_index_without_values_needs_consent),
        TEST(a_build_lists_each_kind_of_conflict),
        TEST(a_pattern_that_matches_none_of_the_records_needs_consent),
        TEST(a_purge_removes_the_conflicts_of_its_record),
        TEST(a_group_of_a_thousand_members_is_indexed),
        TEST(the_lists_of_all_indexes_are_bounded),
        TEST(conflicts_do_not_depend_on_how_a_member_got_its_entries),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
