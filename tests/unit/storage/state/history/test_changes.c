/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the change feed. Consumers that lag by different amounts keep copies of the records, and
 * read from two members that remove versions at different times.
 */
#include "proto/rejection.h"
#include "storage/mvcc/scrub.h"
#include "storage/state/history/changes.h"
#include "tests/unit/storage/policy_commands.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

#define UNRETAINED "cluster.administrators[0]=ada erasure.subjects[0]=p/*/ erasure.grace_period=0 "
#define RETAINED(keys)                                                                             \
    UNRETAINED "storage.retention[0].keys=" keys " storage.retention[0].period=8y"
#define TYPE(name) STRONGROOM__V1__CHANGE__TYPE__##name

enum { SUBJECTS = 4, RECORDS = 3, CONSUMERS = 4, STEPS = 1500, TYPES = TYPE(PURGE) + 1 };

static struct sr_err failure;
#define OK(call) fixture_ok(call, &failure)

static Strongroom__V1__ChangesRequest request_of(const char *pattern, int64_t after_revision)
{
    Strongroom__V1__ChangesRequest request = STRONGROOM__V1__CHANGES_REQUEST__INIT;
    request.key = data_of("p/");
    request.range_end = data_of("p0");
    request.pattern = sr_unconst(pattern);
    request.after_revision = after_revision;
    return request;
}

static enum sr_api_error read_packed(struct fixture *fixture,
                                     Strongroom__V1__ChangesRequest request, struct sr_buf *body)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    OK(sr_view_open(fixture->store, &view, &failure));
    int status = sr_changes_page(&request, view, body, &failure);
    OK(sr_ignore_rejection(status));
    return sr_rejection(status, &failure);
}

static enum sr_api_error error_of(struct fixture *fixture, Strongroom__V1__ChangesRequest request)
{
    SR_AUTO(sr_buf_close) struct sr_buf body = {0};
    return read_packed(fixture, request, &body);
}

/* The result is valid until commands_reset. */
static const Strongroom__V1__ChangesResponse *read_page(struct fixture *fixture,
                                                        Strongroom__V1__ChangesRequest request)
{
    SR_AUTO(sr_buf_close) struct sr_buf body = {0};
    assert_int_equal(read_packed(fixture, request, &body), SR_API_NONE);
    struct sr_buf kept = {.data = memcpy(commands_alloc(body.size), body.data, body.size),
                          .size = body.size};
    return unpack_response(&kept, &strongroom__v1__changes_response__descriptor);
}

/* Returns one page, as "TYPE name@revision " for each change. */
static const char *describe(struct fixture *fixture, Strongroom__V1__ChangesRequest request)
{
    static char text[512];
    const Strongroom__V1__ChangesResponse *page = read_page(fixture, request);
    size_t size = 0;
    text[0] = 0;
    for (size_t i = 0; i < page->n_changes; i++) {
        const Strongroom__V1__Change *change = page->changes[i];
        ProtobufCBinaryData name = change->key.len > 0 ? change->key : change->subject;
        size += (size_t)snprintf(text + size, sizeof(text) - size, "%s %.*s@%d ",
                                 strongroom__v1__change__type__descriptor.values[change->type].name,
                                 (int)name.len, name.data, (int)change->revision);
    }
    return text;
}

static int64_t write_record(struct fixture *fixture, const char *key)
{
    return applied(fixture, encrypted(fixture, put_text(key, "v")));
}

static void compact_all(struct fixture *fixture)
{
    applied(fixture, compact(applied(fixture, put_text("other", "v"))));
    fixture_finish_compaction(fixture);
}

/* ---- The model ---- */

struct consumer {
    struct sr_buf position;
    int64_t revision;                /* of the last change */
    int64_t copy[SUBJECTS][RECORDS]; /* the mod_revision of each record; 0: it has none */
    unsigned counts[TYPES];
};

struct model {
    struct fixture *members[2];
    uint64_t seed;
    int64_t revision;
    int64_t live[SUBJECTS][RECORDS];
    int64_t readable_from[SUBJECTS][RECORDS]; /* earlier values are purged or erased */
    int64_t written[SUBJECTS][RECORDS];
    bool is_hidden[SUBJECTS];
    unsigned counts[TYPES];
};

static bool apply_both(struct model *model, Strongroom__Command *plain)
{
    const Strongroom__Command *command = encrypted(model->members[0], plain);
    enum sr_api_error error = apply(model->members[0], command)->error;
    assert_int_equal(apply(model->members[1], command)->error, error);
    model->revision = sr_store_revision(model->members[0]->store);
    return error == SR_API_NONE;
}

static void change_subject(struct model *model, size_t number, bool erases)
{
    char subject[] = {'p', '/', (char)('0' + number), '/', 0};
    bool was_hidden = model->is_hidden[number];
    if (!erases) {
        assert_true(apply_both(model, was_hidden ? cancel(subject) : hide(subject)));
        model->counts[was_hidden ? TYPE(RESTORE) : TYPE(HIDE)]++;
        model->is_hidden[number] = !was_hidden;
        return;
    }
    assert_true(apply_both(model, policy_elapse(0)) && apply_both(model, policy_elapse(100)));
    assert_true(apply_both(model, was_hidden ? destroy(subject) : erase(subject)));
    model->counts[TYPE(ERASE)]++;
    model->is_hidden[number] = false;
    for (size_t i = 0; i < RECORDS; i++) {
        model->live[number][i] = 0;
        model->readable_from[number][i] = model->written[number][i] = model->revision;
    }
}

static void random_step(struct model *model)
{
    uint64_t kind = fixture_random(&model->seed) % 60;
    size_t subject = fixture_random(&model->seed) % SUBJECTS;
    size_t record = fixture_random(&model->seed) % RECORDS;
    char key[] = {'p', '/', (char)('0' + subject), '/', (char)('a' + record), 0};
    int64_t before = model->revision;
    if (kind < 42) {
        bool puts = kind < 30;
        (void)apply_both(model, puts ? put_text(key, "v") : del(delete_request(key, "")));
        if (model->revision > before) {
            model->live[subject][record] = puts ? model->revision : 0;
            model->written[subject][record] = model->revision;
        }
    } else if (kind < 46) {
        (void)apply_both(model,
                         compact(model->revision - (int64_t)(subject * record) % model->revision));
    } else if (kind >= 53) {
        change_subject(model, subject, kind == 59);
    } else if (apply_both(model, policy_purge(key))) {
        model->readable_from[subject][record] = model->written[subject][record];
    }
}

/* Does what proto/history.proto demands of a consumer. */
static void consume(const struct model *model, struct consumer *consumer,
                    const Strongroom__V1__Change *change)
{
    assert_true(change->revision >= consumer->revision);
    consumer->revision = change->revision;
    consumer->counts[change->type]++;
    if (change->subject.len > 0) {
        memset(consumer->copy[change->subject.data[2] - '0'], 0, sizeof(consumer->copy[0]));
        return;
    }
    size_t subject = change->key.data[2] - (size_t)'0';
    size_t record = change->key.data[4] - (size_t)'a';
    int64_t *copy = &consumer->copy[subject][record];
    if (change->type == TYPE(PUT)) {
        assert_true(change->version->kv->mod_revision > *copy);
        *copy = change->version->kv->mod_revision;
        assert_false(model->is_hidden[subject]);
        assert_true(*copy >= model->readable_from[subject][record]);
    } else if (change->type == TYPE(DELETE) || *copy < change->before_revision) {
        *copy = 0;
    }
}

/* Reads one page from a random member, and returns whether there are more. */
static bool advance(struct model *model, struct consumer *consumer)
{
    Strongroom__V1__ChangesRequest request = request_of("p/*/", 0);
    request.position = sr_binary_from(sr_buf_bytes(&consumer->position));
    request.limit = 1 + (int64_t)(fixture_random(&model->seed) % 4);
    char first[512];
    (void)snprintf(first, sizeof(first), "%s", describe(model->members[0], request));
    assert_string_equal(first, describe(model->members[1], request));
    const Strongroom__V1__ChangesResponse *page =
        read_page(model->members[fixture_random(&model->seed) % 2], request);
    for (size_t i = 0; i < page->n_changes; i++) {
        consume(model, consumer, page->changes[i]);
    }
    sr_buf_clear(&consumer->position);
    sr_buf_append(&consumer->position, page->position.data, page->position.len);
    for (size_t i = 0; !page->more && i < (size_t)SUBJECTS * RECORDS; i++) {
        assert_int_equal(page->complete_revision, model->revision);
        assert_int_equal(consumer->copy[i / RECORDS][i % RECORDS],
                         model->is_hidden[i / RECORDS] ? 0 : model->live[i / RECORDS][i % RECORDS]);
    }
    bool more = page->more;
    commands_reset();
    return more;
}

static void a_copy_equals_the_store_however_far_its_consumer_lags(void **state)
{
    struct fixture lazy;
    struct model model = {.members = {*state, &lazy}, .seed = 68};
    struct consumer consumers[CONSUMERS] = {0};
    fixture_init(&lazy);
    fixture_open(&lazy);
    assert_true(apply_both(&model, policy_init(RETAINED("p/*/"))));
    for (int step = 0; step < STEPS; step++) {
        for (int i = 0; i < CONSUMERS; i++) {
            bool catches_up = step % (13 << 2 * i) == 0;
            while ((catches_up || step % (2 << i) == 0) && advance(&model, &consumers[i]) &&
                   catches_up) {
            }
        }
        random_step(&model);
        if (step % 26 ==
            0) { /* the first consumer starts again, and lists during further changes */
            sr_buf_close(&consumers[0].position);
            consumers[0] = (struct consumer){0};
        }
        if (step % 5 == 0) {
            fixture_finish_compaction(model.members[0]);
            (void)sr_store_freeze(lazy.store, true);
            OK(sr_store_flush_part(lazy.store, true, fixture_random(&model.seed) % 6, &failure));
        }
    }
    for (int i = 0; i < CONSUMERS; i++) {
        while (advance(&model, &consumers[i])) {
        }
        for (int type = TYPE(HIDE); i > 0 && type <= TYPE(ERASE); type++) {
            assert_true(model.counts[type] > 0);
            assert_int_equal(consumers[i].counts[type], model.counts[type]);
        }
        sr_buf_close(&consumers[i].position);
    }
    OK(sr_scrub_all(model.members[0]->store, &failure));
    assert_int_equal(teardown(&(void *){&lazy}), 0);
}

/* ---- Cases ---- */

static void a_retention_of_some_records_keeps_the_markers_of_their_subjects(void **state)
{
    applied(*state, policy_init(RETAINED("p/*/a")));
    write_record(*state, "p/1/a");
    write_record(*state, "p/1/a");
    write_record(*state, "p/1/b");
    applied(*state, policy_purge("p/1/a"));
    applied(*state, hide("p/1/"));
    applied(*state, cancel("p/1/"));
    compact_all(*state);
    assert_string_equal(describe(*state, request_of("p/*/a", 1)),
                        "PUT p/1/a@3 PURGE p/1/a@5 HIDE p/1/@6 RESTORE p/1/@7 PUT p/1/a@7 ");
    assert_int_equal(error_of(*state, request_of("p/*/", 1)), SR_API_POSITION_COMPACTED);
    assert_true(read_page(*state, request_of("p/*/a", 0))->retained);
    assert_false(read_page(*state, request_of("p/*/", 0))->retained);
}

static void an_erasure_leaves_no_key_of_a_record(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, policy_init(RETAINED("p/*/")));
    write_record(fixture, "p/1/a");
    write_record(fixture, "p/1/a");
    applied(fixture, policy_purge("p/1/a"));
    applied(fixture, erase("p/1/"));
    assert_string_equal(describe(fixture, request_of("p/*/", 1)), "ERASE p/1/@5 ");
    compact_all(fixture);
    assert_string_equal(describe(fixture, request_of("p/*/", 1)), "ERASE p/1/@5 ");

    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    int64_t bound = 0;
    OK(sr_view_open(fixture->store, &view, &failure));
    OK(sr_view_purge_bound(view, sr_bytes_of("p/1/a"), &bound, &failure));
    assert_int_equal(bound, 0);
}

static void a_feed_has_nothing_outside_its_range(void **state)
{
    applied(*state, policy_init(UNRETAINED));
    write_record(*state, "p/1/a");
    write_record(*state, "p/1/a");
    write_record(*state, "p/1/b");
    applied(*state, policy_purge("p/1/a"));
    applied(*state, hide("p/1/"));
    applied(*state, cancel("p/1/"));
    applied(*state, erase("p/2/"));
    Strongroom__V1__ChangesRequest request = request_of("", 1);
    request.key = data_of("p/1/b");
    request.range_end = data_of("");
    assert_string_equal(describe(*state, request),
                        "PUT p/1/b@4 HIDE p/1/@6 RESTORE p/1/@7 PUT p/1/b@7 ");
}

static void the_longest_subject_is_named_in_full(void **state)
{
    static char subject[SR_KEY_BYTES_MAX + 1];
    (void)snprintf(subject, sizeof(subject), "p/%0*d/", SR_KEY_BYTES_MAX - 3, 7);
    applied(*state, policy_init(RETAINED("p/*/")));
    applied(*state, erase(subject));
    compact_all(*state);
    const Strongroom__V1__ChangesResponse *page = read_page(*state, request_of("p/*/", 1));
    assert_int_equal(page->n_changes, 1);
    assert_true(sr_bytes_equal(sr_bytes_from(page->changes[0]->subject), sr_bytes_of(subject)));
}

static uint64_t later_ms(void)
{
    return UINT64_C(1900000000000);
}

static uint64_t earlier_ms(void)
{
    return UINT64_C(1800000000000);
}

static void a_position_is_valid_only_for_its_keys_and_its_history(void **state)
{
    struct fixture *fixture = *state;
    fixture->leader_ms = earlier_ms;
    write_record(fixture, "p/1/a");
    Strongroom__V1__ChangesRequest request = request_of("p/*/", 0);
    request.position = read_page(fixture, request)->position;
    assert_int_equal(error_of(fixture, request), SR_API_NONE);
    Strongroom__V1__ChangesRequest other = request_of("p/*/a", 0);
    other.position = request.position;
    assert_int_equal(error_of(fixture, other), SR_API_POSITION_INVALID);
    for (other = request; --other.position.len > 0;) {
        assert_int_equal(error_of(fixture, other), SR_API_POSITION_INVALID);
    }

    struct fixture rolled_back;
    fixture_init(&rolled_back);
    fixture_open(&rolled_back);
    rolled_back.leader_ms = later_ms;
    for (int i = 0; i < 3; i++) {
        assert_int_equal(error_of(&rolled_back, request), SR_API_POSITION_REPLACED);
        write_record(&rolled_back, "p/2/a");
    }
    assert_int_equal(teardown(&(void *){&rolled_back}), 0);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, commands_setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_copy_equals_the_store_however_far_its_consumer_lags),
        TEST(a_retention_of_some_records_keeps_the_markers_of_their_subjects),
        TEST(an_erasure_leaves_no_key_of_a_record),
        TEST(a_feed_has_nothing_outside_its_range),
        TEST(the_longest_subject_is_named_in_full),
        TEST(a_position_is_valid_only_for_its_keys_and_its_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
