/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests commit times, the search by time, and the list of a key's versions.
 */
#include "proto/attribution.h"
#include "proto/rejection.h"
#include "storage/mvcc/events.h"
#include "storage/mvcc/version_author.h"
#include "storage/state/core/context.h"
#include "storage/state/history/time_search.h"
#include "storage/state/history/versions.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

static int64_t applied_at(struct fixture *fixture, Strongroom__Command *command, uint64_t time_ms)
{
    command->wall_ms = time_ms; /* the test's entries take their time from it */
    return applied(fixture, encrypted(fixture, command));
}

/* Returns the revision at @time_ms, or the negated oldest time. */
static int64_t revision_at(struct fixture *fixture, uint64_t time_ms)
{
    struct sr_time_search search = {.time_ms = time_ms};
    int status = SR_AGAIN;
    for (int batch = 0; status == SR_AGAIN; batch++) {
        struct sr_view *view = NULL;
        struct sr_err err = {0};
        assert_true(batch < 64);
        fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
        status = sr_time_search_step(&search, view, 1, &err);
        sr_view_close(view);
    }
    assert_true(status == SR_OK || status == SR_NOT_FOUND);
    return status == SR_OK ? search.revision : -(int64_t)search.oldest_ms;
}

static enum sr_api_error read_page(struct fixture *fixture,
                                   const Strongroom__V1__HistoryRequest *request,
                                   Strongroom__V1__HistoryResponse **ret)
{
    struct sr_view *view = NULL;
    struct sr_buf body = {0};
    struct sr_err err = {0};
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    int status = sr_versions_list(request, view, &body, &err);
    sr_view_close(view);
    fixture_ok(sr_ignore_rejection(status), &err);
    struct sr_buf kept = {.data = commands_alloc(body.size + 1), .size = body.size};
    if (body.size > 0) {
        memcpy(kept.data, body.data, body.size);
    }
    *ret = unpack_response(&kept, &strongroom__v1__history_response__descriptor);
    sr_buf_close(&body);
    return sr_rejection(status, &err);
}

/* Returns all pages, as "key=value@time" for a put and "-key@time" for a delete. */
static const char *history_within(struct fixture *fixture, Strongroom__V1__HistoryRequest request,
                                  const char *key, const char *end, int64_t limit)
{
    static char text[512];
    size_t size = 0;
    request.key = data_of(key);
    request.range_end = data_of(end);
    request.limit = limit;
    request.with_values = true;
    text[0] = 0;
    do {
        Strongroom__V1__HistoryResponse *page = NULL;
        assert_int_equal(read_page(fixture, &request, &page), SR_API_NONE);
        assert_true(page->n_versions <= (size_t)limit);
        for (size_t i = 0; i < page->n_versions; i++) {
            const Strongroom__V1__Version *one = page->versions[i];
            assert_int_equal(one->size, one->kv->value.len);
            size += (size_t)snprintf(
                text + size, sizeof(text) - size, "%s%.*s%s%.*s@%d ", one->deleted ? "-" : "",
                (int)one->kv->key.len, one->kv->key.data, one->deleted ? "" : "=", (int)one->size,
                one->deleted ? "" : (char *)one->kv->value.data, (int)one->time_ms);
        }
        request.page_token = page->next_page_token;
    } while (request.page_token.len > 0);
    return text;
}

/* A request with the given bounds and order. */
#define WITHIN(...)                                                                                \
    ((Strongroom__V1__HistoryRequest){                                                             \
        .base = PROTOBUF_C_MESSAGE_INIT(&strongroom__v1__history_request__descriptor),             \
        __VA_ARGS__})

static const char *history(struct fixture *fixture, const char *key, const char *end, int64_t limit)
{
    return history_within(fixture, WITHIN(.oldest_first = false), key, end, limit);
}

static const char *oldest_first(struct fixture *fixture, const char *key, const char *end,
                                int64_t limit)
{
    return history_within(fixture, WITHIN(.oldest_first = true), key, end, limit);
}

static void test_a_time_maps_to_the_last_revision_committed_by_then(void **state)
{
    struct fixture *fixture = *state;
    assert_int_equal(revision_at(fixture, 5), 1);
    for (uint64_t i = 0; i < 300; i++) { /* revisions 2k+2 and 2k+3 at time 1000+10k */
        applied_at(fixture, put_text(i % 3 ? "a" : "b", "v"), i % 2 ? 7 : 1000 + 5 * i);
        if (i == 100 || i == 200) {
            fixture_flush(fixture);
        }
    }
    for (int round = 0; round < 2; round++) {
        assert_int_equal(revision_at(fixture, 999), 1);
        for (uint64_t time_ms = 1000; time_ms < 2500; time_ms += 3) {
            assert_int_equal(revision_at(fixture, time_ms), (time_ms - 1000) / 10 * 2 + 3);
        }
        fixture_flush(fixture);
        fixture_reopen(fixture);
    }
    applied_at(fixture, put_text("a", "after a restart with a slow clock"), 3);
    assert_int_equal(revision_at(fixture, 2489), 299);
    assert_int_equal(revision_at(fixture, UINT64_MAX), 302);
    applied(fixture, compact(102));
    for (int round = 0; round < 2; round++) {
        assert_int_equal(revision_at(fixture, 1499), -1500);
        assert_int_equal(revision_at(fixture, 1500), 103);
        fixture_finish_compaction(fixture);
    }
}

static void test_versions_are_listed_newest_first_until_they_are_compacted(void **state)
{
    struct fixture *fixture = *state;
    applied_at(fixture, put_text("a", "1"), 10);
    applied_at(fixture, put_text("b", "1"), 11);
    applied_at(fixture, put_text("a", "22"), 12);
    fixture_flush(fixture);
    int64_t deleted = applied_at(fixture, del(delete_request("b", "")), 13);
    applied_at(fixture, del(delete_request("a", "")), 14);
    applied_at(fixture, put_text("a", "3"), 15);
    for (int64_t limit = 1; limit < 8; limit++) {
        assert_string_equal(history(fixture, "a", "", limit), "a=3@15 -a@14 a=22@12 a=1@10 ");
        assert_string_equal(history(fixture, "a", "c", limit),
                            "a=3@15 -a@14 a=22@12 a=1@10 -b@13 b=1@11 ");
    }
    assert_string_equal(history(fixture, "c", "", 5), "");
    applied(fixture, compact(deleted));
    for (int round = 0; round < 2; round++) {
        assert_string_equal(history(fixture, "a", "c", 2), "a=3@15 -a@14 a=22@12 ");
        assert_string_equal(oldest_first(fixture, "a", "c", 2), "a=22@12 -a@14 a=3@15 ");
        /* This bound is below the compact revision, at which the version was live. */
        assert_string_equal(
            history_within(fixture, WITHIN(.max_revision = deleted - 1), "a", "c", 2), "a=22@12 ");
        assert_string_equal(history_within(fixture, WITHIN(.max_time_ms = 11), "a", "c", 2), "");
        fixture_finish_compaction(fixture);
    }
}

static void test_a_page_token_is_bound_to_its_range_and_revision(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__V1__HistoryRequest request = STRONGROOM__V1__HISTORY_REQUEST__INIT;
    Strongroom__V1__HistoryResponse *page = NULL;
    applied(fixture, put_text("a", "1"));
    applied(fixture, put_text("a", "2"));
    request.key = data_of("a");
    request.range_end = data_of("c");
    request.limit = 1;
    assert_int_equal(read_page(fixture, &request, &page), SR_API_NONE);
    request.page_token = page->next_page_token; /* the next page reuses its memory */
    request.page_token.data =
        memcpy(commands_alloc(64), request.page_token.data, request.page_token.len);
    int64_t later = applied(fixture, put_text("b", "later"));
    assert_int_equal(read_page(fixture, &request, &page), SR_API_NONE);
    assert_true(page->n_versions == 1 && page->next_page_token.len == 0);
    request.key = data_of("b");
    assert_int_equal(read_page(fixture, &request, &page), SR_API_PAGE_TOKEN);
    request.key = data_of("a");
    applied(fixture, compact(later));
    assert_int_equal(read_page(fixture, &request, &page), SR_API_COMPACTED);
    request.page_token.len = 9;
    assert_int_equal(read_page(fixture, &request, &page), SR_API_PAGE_TOKEN);
}

/* Version i is of the key i % 2, and has the revision i + 2. Three in a row share a time. */
enum { MODEL_VERSIONS = 12 };

static uint64_t model_time(int i)
{
    return 10 + (uint64_t)i / 3 * 2;
}

static void check_against_model(struct fixture *fixture, Strongroom__V1__HistoryRequest request)
{
    char expected[512] = "";
    size_t size = 0;
    for (int key = 0; key < 2; key++) {
        for (int step = 0; step < MODEL_VERSIONS; step++) {
            int i = request.oldest_first ? step : MODEL_VERSIONS - 1 - step;
            if (i % 2 == key && i + 2 >= request.min_revision && i + 2 <= request.max_revision &&
                model_time(i) >= request.min_time_ms && model_time(i) <= request.max_time_ms) {
                size += (size_t)snprintf(expected + size, sizeof(expected) - size, "%c=%c@%d ",
                                         'a' + key, 'A' + i, (int)model_time(i));
            }
        }
    }
    assert_string_equal(history_within(fixture, request, "a", "c", 1), expected);
    assert_string_equal(history_within(fixture, request, "a", "c", 5), expected);
    commands_reset();
}

static void test_bounds_select_the_same_versions_in_both_orders(void **state)
{
    struct fixture *fixture = *state;
    for (int i = 0; i < MODEL_VERSIONS; i++) {
        const char value[] = {(char)('A' + i), 0};
        assert_int_equal(applied_at(fixture, put_text(i % 2 ? "b" : "a", value), model_time(i)),
                         i + 2);
        if (i == MODEL_VERSIONS / 2) {
            fixture_flush(fixture);
        }
    }
    for (int64_t low = 0; low < 16; low++) {
        for (int64_t high = low + (low == 0); high < 16; high++) {
            for (uint64_t since = 9; since < 18; since++) {
                for (uint64_t until = since; until < 18; until += 3) {
                    Strongroom__V1__HistoryRequest request =
                        WITHIN(.min_revision = low, .max_revision = high, .min_time_ms = since,
                               .max_time_ms = until);
                    check_against_model(fixture, request);
                    request.oldest_first = true;
                    check_against_model(fixture, request);
                }
            }
        }
    }
}

/* Returns the token of the first page, in memory that later pages do not reuse. */
static ProtobufCBinaryData first_token(struct fixture *fixture,
                                       const Strongroom__V1__HistoryRequest *request)
{
    Strongroom__V1__HistoryResponse *page = NULL;
    assert_int_equal(read_page(fixture, request, &page), SR_API_NONE);
    ProtobufCBinaryData token = page->next_page_token;
    assert_true(token.len > 0);
    token.data = memcpy(commands_alloc(token.len), token.data, token.len);
    return token;
}

static void test_a_page_token_is_bound_to_its_bounds_and_order(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__V1__HistoryResponse *page = NULL;
    applied(fixture, put_text("a", "1"));
    applied(fixture, put_text("a", "2"));
    ProtobufCBinaryData token = first_token(fixture, &WITHIN(.key = data_of("a"), .limit = 1));
    const struct {
        Strongroom__V1__HistoryRequest request;
        enum sr_api_error error;
    } cases[] = {
        {WITHIN(.limit = 7), SR_API_NONE},
        {WITHIN(.oldest_first = true), SR_API_PAGE_TOKEN},
        {WITHIN(.min_revision = 1), SR_API_PAGE_TOKEN},
        {WITHIN(.max_revision = 9), SR_API_PAGE_TOKEN},
        {WITHIN(.min_time_ms = 1), SR_API_PAGE_TOKEN},
        {WITHIN(.max_time_ms = 1), SR_API_PAGE_TOKEN},
        {WITHIN(.min_revision = -1), SR_API_REVISION_BOUNDS},
        {WITHIN(.max_revision = -1), SR_API_REVISION_BOUNDS},
        {WITHIN(.min_revision = 3, .max_revision = 2), SR_API_REVISION_BOUNDS},
        {WITHIN(.min_time_ms = 3, .max_time_ms = 2), SR_API_TIME_BOUNDS},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        Strongroom__V1__HistoryRequest request = cases[i].request;
        request.key = data_of("a");
        request.page_token = token;
        assert_int_equal(read_page(fixture, &request, &page), cases[i].error);
    }
}

static void test_a_compaction_leaves_no_gap_between_ascending_pages(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__V1__HistoryRequest request =
        WITHIN(.key = data_of("a"), .limit = 1, .oldest_first = true);
    Strongroom__V1__HistoryResponse *page = NULL;
    for (int i = 0; i < 4; i++) {
        applied(fixture, put_text("a", "v"));
    }
    request.page_token = first_token(fixture, &request);
    applied(fixture, compact(3));
    assert_int_equal(read_page(fixture, &request, &page), SR_API_NONE);
    assert_int_equal(page->versions[0]->kv->mod_revision, 3);
    applied(fixture, compact(4));
    assert_int_equal(read_page(fixture, &request, &page), SR_API_COMPACTED);
}

/* The scan alone would pass all of these keys in one page. */
static void test_searches_that_find_nothing_end_a_page(void **state)
{
    struct fixture *fixture = *state;
    Strongroom__V1__HistoryResponse *page = NULL;
    char key[32];
    for (int i = 0; i < 3 * 900; i++) {
        (void)snprintf(key, sizeof(key), "k%d", i % 900);
        applied_at(fixture, put_text(key, "v"), i < 900 ? 10 : 20);
        commands_reset();
    }
    applied_at(fixture, put_text("kz", "v"), 30);
    Strongroom__V1__HistoryRequest request =
        WITHIN(.key = data_of("k"), .range_end = data_of("l"), .min_time_ms = 15, .max_time_ms = 16,
               .oldest_first = true);
    assert_int_equal(read_page(fixture, &request, &page), SR_API_NONE);
    assert_true(page->n_versions == 0 && page->next_page_token.len > 0);
    assert_string_equal(history_within(fixture, request, "k", "l", 9), "");
    assert_string_equal(
        history_within(fixture, WITHIN(.min_time_ms = 25, .oldest_first = true), "k", "l", 9),
        "kz=v@30 ");
}

static void test_a_range_of_many_hidden_keys_is_listed_in_batches(void **state)
{
    struct fixture *fixture = *state;
    char key[32];
    for (int i = 0; i < 2500; i++) {
        (void)snprintf(key, sizeof(key), "p/1/%d", i);
        applied_at(fixture, put_text(key, "v"), 1);
        commands_reset();
    }
    applied_at(fixture, put_text("p/2/", "v"), 2);
    applied(fixture, hide("p/1/"));
    assert_string_equal(history(fixture, "p", "q", 100), "p/2/=v@2 ");
    expire_grace_periods(fixture);
    applied(fixture, destroy("p/1/"));
    assert_string_equal(history(fixture, "p", "q", 100), "p/2/=v@2 ");
}

static void test_nothing_of_a_hidden_or_erased_subject_is_listed(void **state)
{
    struct fixture *fixture = *state;
    applied_at(fixture, put_text("p/1/a", "old"), 10);
    applied_at(fixture, put_text("p/1/b", "old"), 11);
    applied_at(fixture, del(delete_request("p/1/b", "")), 12);
    assert_string_equal(history(fixture, "p/", "p0", 9), "p/1/a=old@10 -p/1/b@12 p/1/b=old@11 ");
    applied(fixture, hide("p/1/"));
    assert_string_equal(history(fixture, "p/1/a", "", 9), "");
    assert_string_equal(oldest_first(fixture, "p/", "p0", 9), "");
    assert_string_equal(history(fixture, "p/", "p0", 9), "");
    expire_grace_periods(fixture);
    applied(fixture, destroy("p/1/"));
    assert_string_equal(history(fixture, "p/", "p0", 9), "");
    applied_at(fixture, put_text("p/1/a", "new"), 20);
    assert_string_equal(history(fixture, "p/", "p0", 9), "p/1/a=new@20 ");
    assert_string_equal(oldest_first(fixture, "p/", "p0", 1), "p/1/a=new@20 ");
    assert_string_equal(history_within(fixture, WITHIN(.max_time_ms = 19), "p/", "p0", 9), "");
}

static void test_a_fifth_restore_compacts_up_to_the_first(void **state)
{
    struct sr_timeline timeline = {0};
    struct sr_timeline copy;
    uint8_t packed[SR_TIMELINE_BYTES];
    int64_t compacted = -1;
    (void)state;
    for (int64_t i = 1; i <= SR_GAPS_MAX + 1; i++) {
        assert_int_equal(compacted, -1);
        sr_timeline_add_gap(&timeline, (struct sr_gap){100 * i, 100 * i + 50}, &compacted);
    }
    assert_int_equal(compacted, 150);
    sr_timeline_pack(&timeline, packed);
    assert_false(sr_timeline_unpack(packed, 549, &copy));
    assert_true(sr_timeline_unpack(packed, 550, &copy));
    assert_int_equal(sr_timeline_restored_at(&copy), 550);
    for (int64_t revision = 150; revision <= 550; revision++) {
        assert_int_equal(sr_timeline_skips(&copy, revision),
                         revision % 100 > 0 && revision % 100 < 50);
    }
}

/* Both the key and the page token come from the client. */
static void test_a_key_beyond_the_limit_has_no_versions(void **state)
{
    enum { TOKEN_HEAD = 53, SIZE = 1024 * 1024 };
    struct fixture *fixture = *state;
    Strongroom__V1__HistoryRequest request = STRONGROOM__V1__HISTORY_REQUEST__INIT;
    Strongroom__V1__HistoryResponse *page = NULL;
    uint8_t *token = memset(commands_alloc(TOKEN_HEAD + SIZE), 'k', TOKEN_HEAD + SIZE);
    char *longest = memset(commands_alloc(SR_KEY_BYTES_MAX + 1), 'k', SR_KEY_BYTES_MAX);
    longest[SR_KEY_BYTES_MAX] = 0;
    applied_at(fixture, put_text(longest, "v"), 1);
    int64_t revision = applied_at(fixture, put_text("l", "v"), 2);
    memset(token, 0, TOKEN_HEAD);
    sr_put_u64(token, (uint64_t)revision);
    sr_put_u64(token + 8, (uint64_t)revision);
    fixture_flush(fixture);
    fixture_reopen(fixture);

    request.key = (ProtobufCBinaryData){SIZE, token + TOKEN_HEAD};
    assert_int_equal(read_page(fixture, &request, &page), SR_API_NONE);
    assert_int_equal(page->n_versions, 0);
    request.key = data_of("k");
    request.range_end = data_of("m");
    request.page_token = (ProtobufCBinaryData){TOKEN_HEAD + SIZE, token};
    assert_int_equal(read_page(fixture, &request, &page), SR_API_NONE);
    assert_int_equal(page->n_versions, 1);
}

static Strongroom__Command *for_end_user(Strongroom__Command *command, const char *end_user)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    assert_true(sr_attribution_add(&packed, SR_ON_BEHALF_OF, sr_bytes_of(end_user)));
    command->actor = sr_unconst("app");
    command->attribution = (ProtobufCBinaryData){
        packed.size, memcpy(commands_alloc(packed.size), packed.data, packed.size)};
    return command;
}

/* Checks the end users of all events that have an author, each followed by a space. */
static void assert_end_users(struct fixture *fixture, const char *expected)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO(sr_buf_close) struct sr_buf found = {0};
    struct sr_events events;
    struct sr_err err = {0};
    fixture_ok(sr_view_open(fixture->store, &view, &err), &err);
    sr_events_open(&events, view, 1, 0, NULL);
    while (sr_events_next(&events, &(struct sr_work){SIZE_MAX}, &err) == SR_OK) {
        SR_AUTO(sr_buf_close) struct sr_buf author = {0};
        fixture_ok(sr_view_author(view, events.key, &events.version, &author, &err), &err);
        struct sr_bytes end_user = sr_version_author_unpack(sr_buf_bytes(&author)).on_behalf_of;
        sr_buf_append(&found, end_user.data, end_user.size);
        sr_buf_append_text(&found, end_user.size > 0 ? " " : "");
    }
    sr_events_close(&events);
    sr_buf_append_u8(&found, 0);
    assert_string_equal((char *)found.data, expected);
}

static void test_only_the_writes_of_clients_have_authors(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, grant(7, 60));
    applied_at(fixture, for_end_user(put_text("p/1/a", "v"), "ada"), 10);
    applied_at(fixture, for_end_user(under_lease(put_text("lock", ""), 7), "bob"), 11);
    applied(fixture, for_end_user(revoke_lease(7), "cy"));
    applied(fixture, for_end_user(hide("p/1/"), "ada"));
    assert_end_users(fixture, "ada bob cy ");
    fixture_flush(fixture);
    fixture_reopen(fixture);
    assert_end_users(fixture, "ada bob cy ");
    expire_grace_periods(fixture);
    int64_t erased = applied(fixture, for_end_user(destroy("p/1/"), "ada"));
    applied(fixture, compact(erased));
    fixture_flush(fixture);
    fixture_finish_compaction(fixture);
    assert_end_users(fixture, "");
}

/* Returns the cost of deleting the first @count letters after @prefix, on behalf of @end_user. */
static size_t cost_of_deleting(struct fixture *fixture, char prefix, int count,
                               const char *end_user)
{
    for (int i = 0; i < count; i++) {
        applied(fixture, put_text((char[]){prefix, (char)('a' + i), 0}, "v"));
    }
    applied(
        fixture,
        for_end_user(del(delete_request((char[]){prefix, 0}, (char[]){prefix, '~', 0})), end_user));
    return fixture->store->apply_context->entry_cost;
}

static void test_each_tombstone_is_charged_for_a_long_author(void **state)
{
    char end_user[SR_ATTRIBUTION_BYTES_MAX + 1] = {0};
    memset(end_user, 'x', SR_ATTRIBUTION_BYTES_MAX);
    size_t usual = cost_of_deleting(*state, 'a', 20, "ada");
    assert_int_equal(cost_of_deleting(*state, 'b', 20, end_user), usual + 40);
}

static void test_the_previous_value_is_listed_only_for_changed_keys(void **state)
{
    struct fixture *fixture = *state;
    applied_at(fixture, put_text("a", "1"), 10);
    applied_at(fixture, put_text("a", "2"), 11);
    applied_at(fixture, put_text("b", "1"), 12);
    int64_t first = applied_at(fixture, put_text("c", "1"), 13);
    applied_at(fixture, del(delete_request("a", "")), 14);
    Strongroom__V1__HistoryRequest request = WITHIN(.min_revision = first, .with_previous = true);
    assert_string_equal(history_within(fixture, request, "a", "z", 1), "-a@14 a=2@11 c=1@13 ");
    assert_string_equal(history_within(fixture, request, "b", "", 1), "");
    request.oldest_first = true;
    assert_string_equal(history_within(fixture, request, "a", "z", 1), "a=2@11 -a@14 c=1@13 ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        subjects_test(test_a_time_maps_to_the_last_revision_committed_by_then),
        subjects_test(test_versions_are_listed_newest_first_until_they_are_compacted),
        subjects_test(test_a_page_token_is_bound_to_its_range_and_revision),
        subjects_test(test_bounds_select_the_same_versions_in_both_orders),
        subjects_test(test_a_page_token_is_bound_to_its_bounds_and_order),
        subjects_test(test_a_compaction_leaves_no_gap_between_ascending_pages),
        subjects_test(test_searches_that_find_nothing_end_a_page),
        subjects_test(test_a_range_of_many_hidden_keys_is_listed_in_batches),
        subjects_test(test_nothing_of_a_hidden_or_erased_subject_is_listed),
        subjects_test(test_only_the_writes_of_clients_have_authors),
        subjects_test(test_each_tombstone_is_charged_for_a_long_author),
        subjects_test(test_the_previous_value_is_listed_only_for_changed_keys),
        cmocka_unit_test(test_a_fifth_restore_compacts_up_to_the_first),
        subjects_test(test_a_key_beyond_the_limit_has_no_versions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
