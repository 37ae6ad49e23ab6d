/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests what indexes extract, what unique ones reject, and that all stay equal to the records.
 */
#include "base/json/record.h"
#include "storage/mvcc/scrub.h"
#include "tests/unit/storage/state/index/index_commands.h"

static Strongroom__Command *both(Etcdserverpb__RequestOp *one, Etcdserverpb__RequestOp *other)
{
    return txn(then(then(txn_request(), one), other));
}

/* The keys in the index "x" from @start to @end, or without @end those with the value @start. */
static const char *found(struct fixture *fixture, const char *start, const char *end)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    assert_int_equal(sr_view_open(fixture->store, &view, NULL), SR_OK);
    Strongroom__V1__FindRequest request = STRONGROOM__V1__FIND_REQUEST__INIT;
    request.index = sr_unconst("x");
    request.limit = 2;
    char *values[] = {sr_unconst(start)};
    if (end == NULL) {
        request.values = values;
        request.n_values = 1;
    } else {
        request.start = sr_unconst(start);
        request.end = sr_unconst(end);
    }
    SR_AUTO_PTR(sr_message_free) Strongroom__V1__FindResponse *up = index_find(view, request);
    request.descending = true;
    SR_AUTO_PTR(sr_message_free) Strongroom__V1__FindResponse *down = index_find(view, request);
    const char *keys = "";
    assert_int_equal(up->n_kvs, down->n_kvs);
    for (size_t i = 0; i < up->n_kvs; i++) {
        assert_int_equal(up->kvs[i]->mod_revision, down->kvs[up->n_kvs - 1 - i]->mod_revision);
        keys = text("%s%.*s", keys, (int)up->kvs[i]->key.len, (const char *)up->kvs[i]->key.data);
    }
    return keys;
}

static size_t stored_items(struct fixture *fixture)
{
    fixture_flush(fixture);
    return verify_blocks(fixture->store).items;
}

static void values_are_ordered_and_compared_by_meaning(void **state)
{
    const char *values[] = {"-1e300",
                            "-9223372036854775808",
                            "-9223372036854775807",
                            "-0.5",
                            "0",
                            "9",
                            "10",
                            "9007199254740992",
                            "9007199254740993",
                            "9223372036854775807",
                            "1e19",
                            "\"\"",
                            "\"10.0\"",
                            "\"9.0\"",
                            "\"a\"",
                            "\"a\\u0000\"",
                            text("\"b%0127d\"", 0),
                            text("\"b%0400d\"", 1),
                            "\"\\u00e9\""};
    applied(*state, create("x", "*", "$.n", true));
    for (int i = 0; i < (int)(sizeof(values) / sizeof(values[0])); i++) {
        assert_int_equal(set(*state, text("%c", 'a' + i), values[i]), SR_API_NONE);
        if (i == 12) {
            fixture_flush(*state);
        }
    }
    assert_string_equal(found(*state, "", ""), "abcdefghijklmnopqrs");
    assert_string_equal(found(*state, "-0.5", "10"), "def");
    assert_string_equal(found(*state, "a", text("b%0127d", 0)), "op");
    assert_string_equal(found(*state, "9.0", NULL), "fn");
    assert_string_equal(found(*state, "", NULL), "l");
    assert_string_equal(found(*state, "9007199254740993", NULL), "i");
    assert_string_equal(found(*state, text("b%0127d", 0), NULL), "q");
    assert_string_equal(found(*state, text("b%0400d", 1), NULL), "r");
    const char *same[] = {"-0.0",
                          "1e1",
                          "\"0\"",
                          "\"-9223372036854775808\"",
                          "\"9223372036854775807\"",
                          "\"\xc3\xa9\"",
                          text("\"b%0400d\"", 1),
                          "9,\"other\":18446744073709551615"};
    for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++) {
        assert_int_equal(set(*state, "z", same[i]), SR_API_INDEX_DUPLICATE);
    }
    apply_fails(*state, put_text("z", "\xef\xbb\xbf {\"\\u006e\": 9}\n"), SR_API_INDEX_DUPLICATE);
    assert_int_equal(set(*state, "z", text("\"b%0400d\"", 2)), SR_API_NONE);
}

static void an_integer_and_its_digits_are_duplicates(void **state)
{
    static const char *const integers[] = {"0", "-1", "9007199254740993", "-9223372036854775807",
                                           "9223372036854775807"};
    applied(*state, create("x", "*", "$.n[*]", true));
    for (size_t i = 0; i < sizeof(integers) / sizeof(integers[0]); i++) {
        assert_int_equal(set(*state, "a", text("[%s,\"%s\"]", integers[i], integers[i])),
                         SR_API_NONE);
        assert_int_equal(set(*state, "a", text("[\"%s\"]", integers[i])), SR_API_NONE);
        assert_int_equal(set(*state, "b", text("[%s]", integers[i])), SR_API_INDEX_DUPLICATE);
    }
    assert_int_equal(set(*state, "a", "[7,\"8\"]"), SR_API_NONE);
    assert_int_equal(set(*state, "b", "[\"07\",\"7\\u0000\",\" 7\",8.5]"), SR_API_NONE);
}

static Strongroom__Command *put_repeated(const char *head, const char *item, size_t count,
                                         const char *tail)
{
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    sr_buf_append_text(&value, head);
    while (count-- > 0) {
        sr_buf_append_text(&value, item);
    }
    sr_buf_append(&value, tail, strlen(tail) + 1);
    return put_text("k", (const char *)value.data);
}

static void a_value_beyond_a_limit_is_rejected(void **state)
{
    static const char *const ambiguous[] = {"[1],\"n\":[2]", "[\"\\ud800\"]", "[1],\"\\u0000\":1",
                                            "[1e999]", "[18446744073709551615]"};
    static const char *const skipped[] = {
        "", "text", "[1]", "{}", "{\\rtf1}", "{\"n\":1}", "{\"n\":[null,true,[1],{}]}"};
    struct fixture *fixture = *state;
    applied(fixture, create("x", "*", "$.n[*]", true));
    for (size_t i = 0; i < sizeof(ambiguous) / sizeof(ambiguous[0]); i++) {
        assert_int_equal(set(fixture, "k", ambiguous[i]), SR_API_INDEX_VALUE);
    }
    apply_fails(fixture, put_repeated("{\"o\":", "[", SR_JSON_RECORD_DEPTH_MAX + 1, ""),
                SR_API_INDEX_VALUE);
    apply_fails(fixture, put_repeated("{\"o\":[", "1,", SR_JSON_RECORD_TOKENS_MAX, "1]}"),
                SR_API_INDEX_VALUE);
    applied(fixture, put_repeated("{not JSON", "[", 1000, ""));
    applied(fixture, put_repeated("{\"n\":[", "1,", (size_t)10 * SR_INDEX_ENTRIES_MAX, "2]}"));
    for (size_t i = 0; i < sizeof(skipped) / sizeof(skipped[0]); i++) {
        applied(fixture, put_text(text("s%zu", i), skipped[i]));
        assert_int_equal(sr_entries_count(fixture->store, 1, SR_ENTRY_SKIPPED), i + 1);
    }
    assert_string_equal(found(fixture, "", ""), "k");
}

/* Other parsers read these, so skipping them would hide a record, and admit a duplicate. */
static void a_malformed_object_is_rejected(void **state)
{
    static const char *const values[] = {"{\"n\":1,\"o\":NaN}",
                                         " {\n\"\xe9\":1,\"n\":1}",
                                         "{\"n\":1,\"o\":\"\n\"}",
                                         "{\"n\":1,}",
                                         "{\"n\":1}x",
                                         "{\"n\":1"};
    static uint8_t terminated[] = "{\"n\":1}";
    applied(*state, create("x", "*", "$.n", true));
    for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
        apply_fails(*state, put_text("k", values[i]), SR_API_INDEX_VALUE);
    }
    Strongroom__Command *command = put_text("k", "");
    command->put->value = (ProtobufCBinaryData){sizeof(terminated), terminated};
    apply_fails(*state, command, SR_API_INDEX_VALUE);
}

static void definitions_are_validated(void **state)
{
    static const char *const fields[] = {"",
                                         "a",
                                         "a[*].b",
                                         "$",
                                         "$.",
                                         "$..b",
                                         "$.a ",
                                         "$[]",
                                         "$[*",
                                         "$[1]b",
                                         "$[01]",
                                         "$[-0]",
                                         "$[1:2]",
                                         "$.1",
                                         "$.\xff",
                                         "$.\xed\xa0\x80",
                                         "$['\\ud800']",
                                         "$['\\\"']",
                                         "$[?@.a]",
                                         "$[?@.*==1]",
                                         "$[?(@.a==1]",
                                         "$[?@.a==9007199254740992]",
                                         "$[?@[ 0]==1]",
                                         "$.a.a.a.a.a.a.a.a.a.a.a.a.a.a[?@.a.a==1]",
                                         "$.a|$.a|$.a|$.a|$.a",
                                         "$.a;"};
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        apply_fails(*state, create("x", "*", fields[i], false), SR_API_INDEX_INVALID);
    }
    apply_fails(*state, create("x", "*", text("$.a%0253d", 0), false), SR_API_INDEX_INVALID);
    apply_fails(*state, create("x y", "*", "$.n", false), SR_API_INDEX_INVALID);
    apply_fails(*state, create("x", "a*", "$.n", false), SR_API_INDEX_INVALID);
    apply_fails(*state, drop(""), SR_API_INDEX_NOT_FOUND);
    for (int i = 0; i < SR_INDEXES_MAX; i++) {
        applied(*state, create(text("%d", i), "*", "$.a[0][*].b", false));
    }
    applied(*state, create("0", "*", "$.a[0][*].b", false));
    apply_fails(*state, create("0", "*", "$.n", false), SR_API_INDEX_EXISTS);
    apply_fails(*state, create("x", "*", "$.n", false), SR_API_TOO_MANY_INDEXES);
}

static void uniqueness_holds_at_the_end_of_a_transaction(void **state)
{
    applied(*state, create("x", "*", "$.n", true));
    apply_fails(*state, both(op_put(record("a", "1")), op_put(record("b", "1"))),
                SR_API_INDEX_DUPLICATE);
    applied(*state, both(op_put(record("a", "1")), op_put(record("b", "2"))));
    fixture_flush(*state);
    applied(*state, both(op_put(record("a", "2")), op_put(record("b", "1"))));
    assert_string_equal(found(*state, "", ""), "ba");
    applied(*state, both(op_put(record("c", "1")), op_delete(delete_request("b", ""))));
    applied(*state, both(op_delete(delete_request("a", "c")), op_put(record("d", "2"))));
    Etcdserverpb__PutRequest *touch = put_request("c", "");
    touch->ignore_value = true;
    apply_fails(*state, both(op_put(touch), op_put(record("e", "1"))), SR_API_INDEX_DUPLICATE);
    assert_int_equal(stored_items(*state), 4);
    assert_string_equal(found(*state, "", ""), "cd");
}

static void a_hidden_subject_keeps_its_values_until_it_is_erased(void **state)
{
    assert_int_equal(set(*state, "p/1/k", "1"), SR_API_NONE);
    applied(*state, hide("p/1/"));
    applied(*state, create("x", "p/*/", "$.n", true));
    assert_string_equal(found(*state, "1", NULL), "");
    apply_fails(*state,
                encrypted(*state, both(op_delete(delete_request("p/1/k", "")),
                                       op_put(record("p/2/k", "1")))),
                SR_API_INDEX_DUPLICATE);
    applied(*state, cancel("p/1/"));
    assert_string_equal(found(*state, "1", NULL), "p/1/k");
    applied(*state, hide("p/1/"));
    assert_int_equal(stored_items(*state), 3);
    applied(*state, policy_elapse(0));
    applied(*state, policy_elapse(1000));
    applied(*state, destroy("p/1/"));
    assert_int_equal(stored_items(*state), 0);
    assert_int_equal(set(*state, "p/2/k", "1"), SR_API_NONE);
}

static void a_build_fails_at_a_duplicate_and_a_unique_drop_waits(void **state)
{
    for (int i = 100; i < 200; i++) {
        applied(*state, put(record(text("%d", i), text("%d", i))));
    }
    applied(*state, create("x", "*", "$.n", true));
    assert_int_equal(state_of(*state, "x"), STATE(BUILDING));
    assert_int_equal(set(*state, "101", "100"), SR_API_INDEX_DUPLICATE);
    assert_int_equal(set(*state, "101", "199"), SR_API_NONE);
    applied(*state, advance(UINT32_MAX));
    assert_int_equal(set(*state, "101", "100"), SR_API_NONE);
    applied(*state, advance(UINT32_MAX));
    assert_int_equal(state_of(*state, "x"), STATE(FAILED));
    assert_int_equal(set(*state, "101", "101"), SR_API_NONE);
    applied(*state, drop("x"));
    applied(*state, advance(UINT32_MAX));
    assert_int_equal(stored_items(*state), 0);

    applied(*state, create("x", "*", "$.n", true));
    applied(*state, advance(UINT32_MAX));
    applied(*state, drop("x"));
    apply_fails(*state, policy_decide("ada", 1, true), SR_API_SECOND_APPROVER);
    assert_int_equal(set(*state, "199", "100"), SR_API_INDEX_DUPLICATE);
    applied(*state, policy_decide("bob", 1, true));
    applied(*state, advance(UINT32_MAX));
    assert_int_equal(state_of(*state, "x"), GONE);
}

static void a_lookup_in_a_prefix_examines_no_other_entries(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, create("x", "t/*/p/*/k", "$.n", false));
    for (int i = 0; i < SR_READ_BATCH_KEYS + 10; i++) {
        applied(fixture, put(record(text("t/%d/p/%d/k", i > 0, i), "1")));
    }
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    assert_int_equal(sr_view_open(fixture->store, &view, NULL), SR_OK);
    static const char *const prefixes[] = {"t/0", "t/0/", "t/1/p/7/", "t/1/p/7/k"};
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++) {
        SR_AUTO(sr_find_close) struct sr_find find = {0};
        Strongroom__V1__FindRequest request = STRONGROOM__V1__FIND_REQUEST__INIT;
        struct sr_find_options options = {.request = &request, .permits = index_permits_all};
        request.index = sr_unconst("x");
        request.prefix = data_of(prefixes[i]);
        request.all = true;
        assert_int_equal(sr_find_prepare(&find, view, &request, &options.index), SR_API_NONE);
        if (i == 0) { /* it ends before the slash */
            assert_int_equal(sr_find_step(&find, &options, view, NULL), SR_AGAIN);
        }
        assert_int_equal(sr_find_step(&find, &options, view, NULL), SR_OK);
        assert_int_equal(find.count, 1);
    }
}

static void a_record_is_found_at_its_first_matching_value(void **state)
{
    applied(*state, create("x", "*", "$.n[*]", false));
    applied(*state, put(record("a", "[3,1,2]")));
    applied(*state, put(record("b", "[5,4]")));
    fixture_flush(*state);
    applied(*state, put(record("c", "[6,\"7\",7]")));
    assert_string_equal(found(*state, "", ""), "abc");
    assert_string_equal(found(*state, "2", "5"), "ab");
    assert_string_equal(found(*state, "7", NULL), "c");
}

static bool permits_subjects(void *arg, struct sr_bytes key)
{
    (void)arg;
    return key.data[0] == 'p';
}

/* Moves, adds, and deletes records on both sides of the value 50. */
static void change_subjects(struct fixture *fixture, uint64_t *seed)
{
    for (int i = 0; i < 3; i++) {
        const char *key = text("p/%d/%d", i % 2, (int)(fixture_random(seed) % 3));
        int number = (int)(fixture_random(seed) % 120);
        (void)apply(fixture, number < 100 ? encrypted(fixture, put(record(key, text("%d", number))))
                                          : del(delete_request(key, "")));
    }
}

static void assert_page_is_current(const struct sr_find *find,
                                   const struct sr_find_options *options, struct sr_view *view)
{
    SR_AUTO(sr_find_close) struct sr_find again = {0};
    while (sr_find_step(&again, options, view, NULL) == SR_AGAIN) {
    }
    assert_int_equal(find->body.size, again.body.size); /* a token has a random nonce */
    assert_int_equal(find->bytes, again.bytes);
    assert_true(sr_bytes_equal(sr_buf_bytes(&find->keys), sr_buf_bytes(&again.keys)));
    assert_true(sr_bytes_equal(sr_buf_bytes(&find->token), sr_buf_bytes(&again.token)));
}

static void a_page_of_several_steps_shows_one_state(void **state)
{
    struct fixture *fixture = *state;
    uint64_t seed = 52;
    applied(fixture, create("x", "*/", "$.n", false));
    for (int i = 0; i < SR_READ_BATCH_KEYS + 10; i++) {
        applied(fixture, put(record(text("other/%d", i), "50")));
    }
    for (int round = 0; round < 60; round++) {
        SR_AUTO(sr_find_close) struct sr_find find = {0};
        Strongroom__V1__FindRequest request = STRONGROOM__V1__FIND_REQUEST__INIT;
        struct sr_find_options options = {.request = &request, .permits = permits_subjects};
        request.index = sr_unconst("x");
        request.start = sr_unconst("10");
        request.descending = round % 2 != 0;
        request.limit = round % 5;
        for (int step = 0, status = SR_AGAIN; status != SR_OK; step++) {
            assert_true(status == SR_AGAIN && step < 10); /* changes do not make it start over */
            for (int i = 0; step == 1 && round % 20 == 0 && i < 5 * SR_READ_BATCH_KEYS; i++) {
                applied(fixture, put_text("unrelated", ""));
            }
            change_subjects(fixture, &seed);
            if (step == 1 && round % 3 == 0) {
                (void)apply(fixture, round % 9 == 0 ? hide("p/0/") : cancel("p/0/"));
            }
            if (step == 1 && round % 7 == 1) {
                (void)apply(fixture, compact(sr_store_revision(fixture->store)));
            }
            if (round % 7 < 2) {
                fixture_flush(fixture);
            }
            SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
            assert_int_equal(sr_view_open(fixture->store, &view, NULL), SR_OK);
            assert_int_equal(sr_find_prepare(&find, view, &request, &options.index), SR_API_NONE);
            if ((status = sr_find_step(&find, &options, view, NULL)) == SR_OK) {
                assert_page_is_current(&find, &options, view);
            }
        }
        commands_reset();
    }
}

static void a_flush_deletes_a_bounded_number_of_entries(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, create("x", "*", "$.n", true));
    for (int i = 100; i < 200; i++) {
        applied(fixture, put(record(text("%d", i), text("%d", i))));
    }
    assert_int_equal(stored_items(fixture), 200);
    fixture->options.memtable_entries_max = 10;
    fixture_reopen(fixture);
    applied(fixture, del(delete_request("1", "2")));
    assert_int_equal(stored_items(fixture), 90 * 3);
    fixture_reopen(fixture);
    assert_string_equal(found(fixture, "", ""), "");
    applied(fixture, both(op_put(record("a", "198")), op_put(record("199", "199"))));
    fixture_flush(fixture);
    while (sr_store_has_work(fixture->store)) {
        assert_int_equal(sr_store_flush(fixture->store, NULL), SR_OK);
        assert_string_equal(found(fixture, "", ""), "a199");
    }
    assert_int_equal(stored_items(fixture), 4);
    assert_true(indexes_equal_scans(fixture->store));
}

/* Gives the records 100 to 199 the value @offset above their key, in one command. */
static void renumber(struct fixture *fixture, int offset)
{
    Etcdserverpb__TxnRequest *request = txn_request();
    for (int i = 100; i < 200; i++) {
        then(request, op_put(record(text("%d", i), text("%d", i + offset))));
    }
    applied(fixture, txn(request));
}

static void a_flush_defers_the_deletions_of_updates_too(void **state)
{
    static const int offsets[] = {1, 0, 2000, 1950, 0, 3000};
    struct fixture *fixture = *state;
    applied(fixture, create("x", "*", "$.n", true));
    renumber(fixture, 0);
    fixture_flush(fixture);
    fixture->options.memtable_entries_max = 10;
    fixture_reopen(fixture);
    renumber(fixture, 1000);
    assert_int_equal(stored_items(fixture), 10 * 2 + 90 * 4);
    for (size_t i = 0; i < sizeof(offsets) / sizeof(offsets[0]); i++) {
        renumber(fixture, offsets[i]);
        fixture_flush(fixture);
        fixture_reopen(fixture);
        assert_true(indexes_equal_scans(fixture->store));
        assert_int_equal(set(fixture, "a", text("%d", 199 + offsets[i])), SR_API_INDEX_DUPLICATE);
    }
    fixture_flush(fixture);
    while (sr_store_has_work(fixture->store)) {
        assert_int_equal(sr_store_flush(fixture->store, NULL), SR_OK);
    }
    assert_int_equal(stored_items(fixture), 200);
    assert_true(indexes_equal_scans(fixture->store));
}

static Strongroom__Command *random_change(uint64_t *seed)
{
    int person = (int)(fixture_random(seed) % 8);
    int item = (int)(fixture_random(seed) % 6);
    const char *subject = text("p/%d/", person);
    const char *key = text("%s%0*d", subject, item < 2 ? 600 : 1, item);
    char *value = commands_alloc(INDEX_VALUE_BYTES);
    index_write_value(value, (long)(fixture_random(seed) % 60));
    switch (fixture_random(seed) % 40) {
    case 0:
        return create("x", "p/*/*", "$.n", false);
    case 1:
        return item < 2 ? drop("x") : hide(subject);
    case 2:
        return destroy(subject);
    case 3:
        return policy_elapse(1000);
    case 4:
        return del(delete_request(key, text("p/%d0", person)));
    case 5:
        return item < 2 ? revoke_lease(1) : grant(1, 60);
    case 6:
        return under_lease(put_text(key, value), 1);
    case 7:
        return put_text(key, "not JSON");
    case 8 ... 10:
        return cancel(subject);
    case 11 ... 15:
        return advance((uint32_t)item * 60);
    case 16:
        return item < 1 ? drop("compound")
                        : create("compound", "p/*/*", "$.p[*].c;T$.p[*].t|$.p[*].d", false);
    default:
        return put_text(key, value);
    }
}

static void indexes_equal_scans_after_random_changes(void **state)
{
    struct fixture *fixture = *state;
    uint64_t seed = 51;
    fixture->options.memtable_entries_max = 6; /* so that flushes defer deletions */
    applied(fixture, create("unique", "p/", "$.n", true));
    fixture_flush(fixture);
    for (int i = 0; i < 1500; i++) {
        (void)apply(fixture, encrypted(fixture, random_change(&seed)));
        if (i == 500) {
            allow_blocks(fixture);
        }
        uint64_t action = fixture_random(&seed) % 100;
        if (action < 6) {
            (void)sr_store_freeze(fixture->store, true);
        } else if (action < 10) {
            assert_int_equal(sr_store_flush(fixture->store, NULL), SR_OK);
        } else if (action == 10) {
            fixture_reopen(fixture);
        }
        assert_true(indexes_equal_scans(fixture->store));
        commands_reset();
    }
    assert_true(stored_items(fixture) > 20);
    assert_int_equal(sr_scrub_all(fixture->store, &(struct sr_err){0}), SR_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(values_are_ordered_and_compared_by_meaning),
        TEST(an_integer_and_its_digits_are_duplicates),
        TEST(a_value_beyond_a_limit_is_rejected),
        TEST(a_malformed_object_is_rejected),
        TEST(definitions_are_validated),
        TEST(uniqueness_holds_at_the_end_of_a_transaction),
        TEST(a_hidden_subject_keeps_its_values_until_it_is_erased),
        TEST(a_build_fails_at_a_duplicate_and_a_unique_drop_waits),
        TEST(a_lookup_in_a_prefix_examines_no_other_entries),
        TEST(a_record_is_found_at_its_first_matching_value),
        TEST(a_page_of_several_steps_shows_one_state),
        TEST(a_flush_deletes_a_bounded_number_of_entries),
        TEST(a_flush_defers_the_deletions_of_updates_too),
        cmocka_unit_test_setup_teardown(indexes_equal_scans_after_random_changes,
                                        start_without_blocks, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
