/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that counts from the count index equal those of a scan, and that they take little work.
 */
#include <pthread.h>

#include "storage/state/range/range.h"
#include "tests/unit/storage/state/erasure/subject_commands.h"

#define SUBJECTS 40
#define READERS  4

/* A range that runs while the store changes. */
struct reader {
    Etcdserverpb__RangeRequest request;
    char begin[24];
    char end[24];
    struct sr_range *range; /* NULL: idle */
    int64_t expected;
};

static void reader_start(struct reader *reader, int64_t revision, int64_t limit)
{
    etcdserverpb__range_request__init(&reader->request);
    reader->request.key = (ProtobufCBinaryData){strlen(reader->begin), (uint8_t *)reader->begin};
    reader->request.range_end = (ProtobufCBinaryData){strlen(reader->end), (uint8_t *)reader->end};
    reader->request.key.len += reader->request.key.len == 0;
    reader->request.range_end.len += reader->request.range_end.len == 0;
    reader->request.revision = revision;
    reader->request.limit = limit < 0 ? 0 : limit;
    reader->request.count_only = limit == 0;
    reader->request.keys_only = true;
    reader->range = sr_range_new(&reader->request);
}

/* Runs one batch. Returns the count, or -1 if the range has not finished. */
static int64_t reader_step(struct reader *reader, struct sr_store *store, size_t work)
{
    struct sr_view *view = NULL;
    struct sr_buf body = {0};
    struct sr_err err = {0};
    fixture_ok(sr_view_open(store, &view, &err), &err);
    int status = sr_range_step(reader->range, view, work, &err);
    sr_view_close(view);
    if (status == SR_AGAIN) {
        return -1;
    }
    fixture_ok(status, &err);
    sr_range_pack(reader->range, &body);
    Etcdserverpb__RangeResponse *response =
        etcdserverpb__range_response__unpack(NULL, body.size, body.data);
    int64_t count = response->count;
    int64_t limit = reader->request.limit;
    assert_int_equal(response->more, limit > 0 && count > limit);
    assert_int_equal(response->n_kvs, reader->request.count_only ? 0
                                      : response->more           ? limit
                                                                 : count);
    etcdserverpb__range_response__free_unpacked(response, NULL);
    sr_buf_close(&body);
    sr_range_free(reader->range);
    reader->range = NULL;
    return count;
}

static int64_t reader_finish(struct reader *reader, struct sr_store *store, size_t work,
                             size_t *ret_batches)
{
    int64_t count = -1;
    for (*ret_batches = 0; count < 0; ++*ret_batches) {
        count = reader_step(reader, store, work);
    }
    return count;
}

/* ---- Against a scan ---- */

struct model {
    struct fixture *fixture;
    uint64_t seed;
    struct reader readers[READERS];
    size_t compared;
};

static unsigned random_below(struct model *model, unsigned bound)
{
    return (unsigned)(fixture_random(&model->seed) >> 16) % bound;
}

static const char *random_subject(struct model *model)
{
    char *subject = commands_alloc(24);
    (void)snprintf(subject, 24, "p/%02u/", random_below(model, SUBJECTS));
    return subject;
}

/* Some keys are long enough to be split into links, and some belong to no subject. */
static const char *random_key(struct model *model, bool may_be_long)
{
    char *key = commands_alloc(700);
    int width = may_be_long && random_below(model, 20) == 0 ? 600 : 2;
    (void)snprintf(key, 700, "%s%0*u", random_below(model, 4) == 0 ? "q" : random_subject(model),
                   width, random_below(model, 40));
    return key;
}

static void check(struct model *model, const struct reader *reader, int64_t count)
{
    if (count >= 0) {
        assert_int_equal(count, reader->expected);
        model->compared++;
    }
}

static void finish_readers(struct model *model)
{
    for (struct reader *reader = model->readers; reader < model->readers + READERS; reader++) {
        size_t batches;
        if (reader->range != NULL) {
            check(model, reader, reader_finish(reader, model->fixture->store, 100, &batches));
        }
    }
}

static void advance_reader(struct model *model, struct reader *reader)
{
    struct sr_store *store = model->fixture->store;
    if (reader->range == NULL) {
        int64_t oldest =
            sr_store_compact_revision(store) > 1 ? sr_store_compact_revision(store) : 1;
        int64_t revision =
            sr_store_revision(store) - random_below(model, 1u << random_below(model, 11));
        revision = revision > oldest ? revision : oldest;
        (void)snprintf(reader->begin, 24, "%s",
                       random_below(model, 3) ? random_key(model, false) : "");
        (void)snprintf(reader->end, 24, "%s",
                       random_below(model, 3) ? random_key(model, false) : "");
        reader_start(reader, revision, -1); /* without a limit, this is a plain scan */
        reader->expected = reader_step(reader, store, SIZE_MAX);
        reader_start(reader, revision, random_below(model, 3));
    }
    check(model, reader, reader_step(reader, store, 1 + random_below(model, 150)));
}

/* Changes what earlier revisions contain, or whether they can be read. */
static void change_history(struct model *model)
{
    struct fixture *fixture = model->fixture;
    unsigned choice = random_below(model, 20);
    finish_readers(model);
    if (choice < 4) {
        (void)apply(fixture, hide(random_subject(model)));
    } else if (choice < 12) {
        (void)apply(fixture, cancel(random_subject(model)));
    } else if (choice < 15) {
        expire_grace_periods(fixture);
        (void)apply(fixture, destroy(random_subject(model)));
    } else if (choice < 17) {
        (void)apply(fixture, erase(random_subject(model)));
    } else if (choice < 19) {
        (void)apply(fixture, compact(sr_store_revision(fixture->store) - random_below(model, 500)));
    } else {
        fixture_flush(fixture);
        fixture_reopen(fixture);
    }
}

static void change_keys(struct model *model)
{
    struct fixture *fixture = model->fixture;
    const char *key = random_key(model, true);
    unsigned choice = random_below(model, 200);
    if (choice < 140) {
        int64_t lease = choice < 10;
        (void)apply(fixture, encrypted(fixture, under_lease(put_text(key, "v"), lease)));
    } else if (choice < 197) {
        applied(fixture, del(delete_request(key, "")));
    } else if (choice < 198) {
        char *end = (char *)data_of(key).data;
        end[strlen(end) - 2] += 2;
        applied(fixture, del(delete_request(key, end)));
    } else if (choice < 199) {
        applied(fixture, revoke_lease(1));
        applied(fixture, grant(1, 60));
    } else {
        fixture_flush(fixture);
    }
}

static void test_counts_equal_those_of_a_scan(void **state)
{
    struct model model = {.fixture = *state, .seed = 0x5eed};
    model.fixture->options.memtable_entries_max = 1; /* blocks of two keys, which are merged */
    model.fixture->options.index_buffer_entries_max = 300;
    applied(model.fixture, grant(1, 60));
    fixture_flush(model.fixture);
    fixture_reopen(model.fixture);
    for (int step = 0; step < 8000; step++) {
        if (random_below(&model, 60) == 0) {
            change_history(&model);
        }
        change_keys(&model);
        if (random_below(&model, 3) == 0) {
            advance_reader(&model, &model.readers[random_below(&model, READERS)]);
        }
        commands_reset();
    }
    finish_readers(&model);
    assert_true(model.compared > 500);
}

/* ---- Work ---- */

/* Creates or deletes @count keys, each @stride apart, in one revision. */
static void change_many(struct fixture *fixture, const char *suffix, unsigned count,
                        unsigned stride, bool creates)
{
    struct sr_bytes value = sr_bytes_of("v");
    for (unsigned i = 0; i < count; i++) {
        char key[24];
        (void)snprintf(key, sizeof(key), "k%06u%s", i * stride, suffix);
        fixture_change(fixture, i, sr_bytes_of(key), creates ? &value : NULL);
    }
    fixture_publish(fixture);
}

/* Asserts the count from @begin on, and returns how many batches of 1,000 keys it took. */
static size_t batches_for(struct fixture *fixture, const char *begin, int64_t revision,
                          int64_t limit, int64_t expected)
{
    struct reader reader = {.end = "l"};
    size_t batches;
    (void)snprintf(reader.begin, sizeof(reader.begin), "%s", begin);
    reader_start(&reader, revision, limit);
    assert_int_equal(reader_finish(&reader, fixture->store, 1000, &batches), expected);
    return batches;
}

static void test_only_the_first_count_scans_the_range(void **state)
{
    struct fixture *fixture = *state;
    change_many(fixture, "", 20000, 1, true);
    int64_t revision = sr_store_revision(fixture->store);
    assert_true(batches_for(fixture, "k", 0, 0, 20000) >= 20);
    assert_int_equal(batches_for(fixture, "k", 0, 0, 20000), 1);
    change_many(fixture, "+", 2000, 10, true); /* changes every block */
    change_many(fixture, "", 1000, 20, false);
    assert_int_equal(batches_for(fixture, "k", 0, 1, 21000), 1);
    assert_int_equal(batches_for(fixture, "k", revision, 1, 20000), 1);
    assert_int_equal(batches_for(fixture, "k007777", revision, 100, 12223), 1);

    /* Beyond the journal, blocks that have changed are scanned, and the others are not. */
    for (int i = 0; i < 40; i++) {
        change_many(fixture, "-", 2000, 1, i % 2 == 0);
    }
    assert_true(batches_for(fixture, "k", revision, 0, 20000) >= 20);
    assert_in_range(batches_for(fixture, "k", revision + 2, 0, 21000), 2, 8);
}

static void test_deleted_keys_are_scanned_once(void **state)
{
    struct fixture *fixture = *state;
    change_many(fixture, "", 10000, 1, true);
    change_many(fixture, "", 10000, 1, false);
    assert_true(batches_for(fixture, "k", 0, 0, 0) >= 10);
    assert_int_equal(batches_for(fixture, "k", 0, 0, 0), 1);
}

/* ---- Threads ---- */

struct race {
    struct sr_store *store;
    atomic_bool stops;
    atomic_uint counts;
    atomic_uint wrong;
};

static void *count_repeatedly(void *arg)
{
    struct race *race = arg;
    while (!atomic_load(&race->stops)) {
        struct reader reader = {.begin = "k", .end = "l"};
        size_t batches;
        reader_start(&reader, 0, 0);
        atomic_fetch_add(&race->wrong, reader_finish(&reader, race->store, 50, &batches) != 600);
        atomic_fetch_add(&race->counts, 1);
    }
    return NULL;
}

/* Each revision moves one key, so the count is the same at all of them. */
static void test_counts_are_exact_during_apply(void **state)
{
    struct fixture *fixture = *state;
    struct sr_bytes value = sr_bytes_of("v");
    pthread_t threads[2];
    fixture->options.memtable_entries_max = 1;
    fixture_flush(fixture);
    fixture_reopen(fixture);
    change_many(fixture, "", 600, 1, true);
    struct race race = {.store = fixture->store};
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(pthread_create(&threads[i], NULL, count_repeatedly, &race), 0);
    }
    for (unsigned i = 0; i < 3000 || atomic_load(&race.counts) < 20; i++) {
        char keys[2][24];
        unsigned round = i / 600 % 2;
        (void)snprintf(keys[0], sizeof(keys[0]), "k%06u", i % 600);
        (void)snprintf(keys[1], sizeof(keys[1]), "k%06u+", i % 600 * 7 % 600);
        fixture_change(fixture, 0, sr_bytes_of(keys[round]), NULL);
        fixture_change(fixture, 1, sr_bytes_of(keys[1 - round]), &value);
        fixture_publish(fixture);
    }
    atomic_store(&race.stops, true);
    for (size_t i = 0; i < 2; i++) {
        pthread_join(threads[i], NULL);
    }
    assert_int_equal(atomic_load(&race.wrong), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        subjects_test(test_counts_equal_those_of_a_scan),
        subjects_test(test_only_the_first_count_scans_the_range),
        subjects_test(test_deleted_keys_are_scanned_once),
        subjects_test(test_counts_are_exact_during_apply),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
