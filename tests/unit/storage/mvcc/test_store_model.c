/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares the store with a model that keeps every version. Runs random writes, freezes, flushes,
 * compactions, and crashes with tiny memtables, and checks reads at all readable revisions.
 */
#include "tests/unit/storage/store_fixture.h"

#include "base/alloc.h"
#include "storage/mvcc/events.h"
#include "storage/mvcc/scrub.h"

#define KEYS         48
#define VERSIONS_MAX 1500
#define STEPS        3000
#define VALUE_MAX    7000

struct model_version {
    struct sr_version version;
    uint64_t seed; /* generates the value */
};

struct model_key {
    uint8_t bytes[SR_KEY_BYTES_MAX];
    struct sr_bytes name;
    size_t count;
    struct model_version versions[VERSIONS_MAX];
};

struct model {
    struct model_key keys[KEYS]; /* in order */
    uint64_t seed;
};

static struct model model;
static struct fixture fixture;

static uint64_t any(uint64_t below)
{
    return fixture_random(&model.seed) % below;
}

static int order(const void *a, const void *b)
{
    return sr_bytes_compare(((const struct model_key *)a)->name,
                            ((const struct model_key *)b)->name);
}

/* Makes names that share prefixes and end at cipher block boundaries, some with random bytes. Long
 * names end at link boundaries, and some are prefixes of the longest. */
static void make_keys(bool are_long)
{
    enum { SIZES = 12 };
    static const size_t short_sizes[SIZES] = {1, 2, 14, 15, 16, 29, 30, 31, 45, 46, 464, 465};
    static const size_t long_sizes[SIZES] = {30,  464, 465,  466,  467,  480,
                                             900, 901, 1335, 1336, 2500, SR_KEY_BYTES_MAX};
    const size_t *sizes = are_long ? long_sizes : short_sizes;

    for (size_t i = 0; i < KEYS; i++) {
        struct model_key *key = &model.keys[i];
        size_t size = sizes[i % SIZES];
        memset(key, 0, sizeof(*key));
        memset(key->bytes, 'k', size);
        key->bytes[size - 1] = are_long && i < SIZES ? 'k' : (uint8_t)(i * 5);
        if (i >= KEYS / 2) {
            key->bytes[any(size)] = (uint8_t)any(256);
        }
        key->name = (struct sr_bytes){key->bytes, size};
    }
    qsort(model.keys, KEYS, sizeof(model.keys[0]), order);
    for (size_t i = 0; i < KEYS; i++) {
        model.keys[i].name.data = model.keys[i].bytes;
    }
    for (size_t i = 1; i < KEYS; i++) {
        assert_true(order(&model.keys[i - 1], &model.keys[i]) < 0);
    }
}

static const struct model_version *model_get(const struct model_key *key, int64_t revision)
{
    for (size_t i = key->count; i > 0; i--) {
        const struct model_version *found = &key->versions[i - 1];
        if (found->version.mod_revision <= revision) {
            return found->version.tombstone ? NULL : found;
        }
    }
    return NULL;
}

static void make_value(const struct model_version *version, uint8_t out[VALUE_MAX])
{
    uint64_t seed = version->seed;

    for (size_t i = 0; i < version->version.value_size; i++) {
        out[i] = (uint8_t)(fixture_random(&seed) >> 32);
    }
}

static void assert_version(const struct sr_version *got, const struct sr_version *want)
{
    assert_int_equal(got->mod_revision, want->mod_revision);
    assert_int_equal(got->create_revision, want->create_revision);
    assert_int_equal(got->version, want->version);
    assert_int_equal(got->lease, want->lease);
    assert_int_equal(got->sub, want->sub);
    assert_int_equal(got->value_size, want->value_size);
    assert_false(got->tombstone);
}

static void check_get(struct sr_view *view, const struct model_key *key, int64_t revision)
{
    static uint8_t want_value[VALUE_MAX];
    const struct model_version *want = model_get(key, revision);
    struct sr_buf value = {0};
    struct sr_version got;
    struct sr_err err = {0};
    int rc = sr_view_get(view, key->name, revision, &got, &err);

    if (want == NULL) {
        assert_int_equal(rc, SR_NOT_FOUND);
        return;
    }
    fixture_ok(rc, &err);
    assert_version(&got, &want->version);
    fixture_ok(sr_view_value(view, key->name, &got, &value, &err), &err);
    assert_int_equal(value.size, got.value_size);
    make_value(want, want_value);
    if (value.size > 0) {
        assert_memory_equal(value.data, want_value, value.size);
    }
    sr_buf_close(&value);
}

/* Puts or, one time in three, deletes key @index in both the store and the model. */
static void change(size_t index, uint32_t sub)
{
    static uint8_t bytes[VALUE_MAX];
    struct model_key *key = &model.keys[index];
    int64_t revision = fixture.store->apply.revision + 1;
    const struct model_version *old = model_get(key, INT64_MAX);
    struct model_version next = {.seed = any(UINT64_MAX) | 1};
    struct sr_bytes value = {bytes, 0};
    bool remove = any(3) == 0;

    assert_true(key->count < VERSIONS_MAX);
    check_get(sr_writer_view(fixture.store), key, INT64_MAX);
    next.version = (struct sr_version){.mod_revision = revision, .sub = sub, .tombstone = remove};
    if (!remove) {
        next.version.create_revision = old != NULL ? old->version.create_revision : revision;
        next.version.version = old != NULL ? old->version.version + 1 : 1;
        next.version.lease = revision * 3;
        next.version.value_size = (uint32_t)(any(8) == 0 ? any(VALUE_MAX) : any(200));
        make_value(&next, bytes);
        value.size = next.version.value_size;
    }
    key->versions[key->count++] = next;
    fixture_change(&fixture, sub, key->name, remove ? NULL : &value);
}

static void change_some(void)
{
    size_t count = 1 + any(4);
    size_t first = any(3) == 0 ? any(KEYS) : any(4); /* some keys are hot */

    for (size_t i = 0; i < count; i++) {
        change((first + i * 5) % KEYS, (uint32_t)i);
    }
    fixture_publish(&fixture);
}

static int64_t any_revision(void)
{
    int64_t lowest = fixture.store->published.compact_revision;
    int64_t highest = fixture.store->published.revision;

    if (any(3) == 0) {
        return highest;
    }
    if (lowest < 1) {
        lowest = 1;
    }
    return lowest + (int64_t)any((uint64_t)(highest - lowest + 1));
}

static struct sr_bytes any_bound(uint8_t scratch[SR_KEY_BYTES_MAX + 8])
{
    struct sr_bytes name = model.keys[any(KEYS)].name;

    memcpy(scratch, name.data, name.size);
    switch (any(4)) {
    case 0: /* between names, and longer than any name may be */
        memset(scratch + name.size, 1, 8);
        return (struct sr_bytes){scratch, name.size + 8};
    case 1:
        return (struct sr_bytes){scratch, 1 + any(name.size)};
    default:
        return (struct sr_bytes){scratch, name.size};
    }
}

static void check_scan(void)
{
    static uint8_t begin[SR_KEY_BYTES_MAX + 8];
    static uint8_t end[SR_KEY_BYTES_MAX + 8];
    struct sr_interval interval = {any_bound(begin), any_bound(end)};
    int64_t revision = any_revision();
    struct sr_bytes after = {0};
    struct sr_scan *scan = NULL;
    struct sr_view *view = NULL;
    struct sr_version version;
    struct sr_bytes key;
    struct sr_err err = {0};

    if (any(4) == 0) {
        interval.end = (struct sr_bytes){(const uint8_t *)"", 1};
    }
    if (any(8) == 0) {
        interval.end.size = 0;
    }
    for (size_t i = 0; i < KEYS; i++) {
        const struct model_version *want = model_get(&model.keys[i], revision);
        if (want == NULL || !sr_interval_contains(&interval, model.keys[i].name)) {
            continue;
        }
        /* Sometimes continue in a new view, as a batched range does. */
        if (scan == NULL || any(6) == 0) {
            sr_scan_close(scan);
            sr_view_close(view);
            fixture_ok(sr_view_open(fixture.store, &view, &err), &err);
            fixture_ok(sr_scan_open(view, &interval, revision, after.data != NULL ? &after : NULL,
                                    &scan, &err),
                       &err);
        }
        fixture_ok(sr_scan_next(scan, &key, &version, &err), &err);
        assert_true(sr_bytes_equal(key, model.keys[i].name));
        assert_version(&version, &want->version);
        after = model.keys[i].name;
    }
    if (scan != NULL) {
        assert_int_equal(sr_scan_next(scan, &key, &version, &err), SR_NOT_FOUND);
    }
    sr_scan_close(scan);
    sr_view_close(view);
}

static void check_gets(void)
{
    struct sr_view *view;
    struct sr_err err = {0};

    fixture_ok(sr_view_open(fixture.store, &view, &err), &err);
    assert_int_equal(sr_view_revision(view), fixture.store->apply.revision);
    for (int i = 0; i < 10; i++) {
        check_get(view, &model.keys[any(KEYS)], any_revision());
    }
    sr_view_close(view);
}

/* The first event of the model at or after (@revision, @sub) whose key is in @interval. */
static const struct model_version *model_event(const struct sr_interval *interval, int64_t revision,
                                               uint32_t sub, const struct model_key **ret_key)
{
    const struct model_version *first = NULL;

    for (size_t i = 0; i < KEYS; i++) {
        const struct model_key *key = &model.keys[i];
        size_t at = key->count;
        while (at > 0 && (key->versions[at - 1].version.mod_revision > revision ||
                          (key->versions[at - 1].version.mod_revision == revision &&
                           key->versions[at - 1].version.sub >= sub))) {
            at--;
        }
        if (at == key->count || (interval != NULL && !sr_interval_contains(interval, key->name))) {
            continue;
        }
        const struct model_version *found = &key->versions[at];
        if (first == NULL || found->version.mod_revision < first->version.mod_revision ||
            (found->version.mod_revision == first->version.mod_revision &&
             found->version.sub < first->version.sub)) {
            first = found;
            *ret_key = key;
        }
    }
    return first;
}

static void check_event(const struct sr_events *events, const struct model_version *want,
                        const struct model_key *key)
{
    static uint8_t value[VALUE_MAX];

    assert_int_equal(events->version.mod_revision, want->version.mod_revision);
    assert_int_equal(events->version.sub, want->version.sub);
    assert_int_equal(events->version.tombstone, want->version.tombstone);
    assert_int_equal(events->version.create_revision, want->version.create_revision);
    assert_int_equal(events->version.version, want->version.version);
    assert_int_equal(events->version.lease, want->version.lease);
    assert_true(sr_bytes_equal(events->key, key->name));
    make_value(want, value);
    assert_true(sr_bytes_equal(events->value, (struct sr_bytes){value, want->version.value_size}));
}

/* Reads events from a random position in batches, while the store keeps changing. */
static void check_events(void (*meanwhile)(void))
{
    static uint8_t begin[SR_KEY_BYTES_MAX + 8];
    static uint8_t end[SR_KEY_BYTES_MAX + 8];
    struct sr_interval some = {any_bound(begin), any_bound(end)};
    const struct sr_interval *interval = any(2) == 0 ? &some : NULL;
    int64_t revision = any(3) == 0 ? sr_store_revision(fixture.store) + 1 : any_revision();
    uint32_t sub = 0;
    struct sr_err err = {0};

    for (int batch = 0; batch < 4; batch++) {
        struct sr_view *view = NULL;
        struct sr_events events;
        struct sr_work work = {.left = 1 + any(100)};
        int status = SR_OK;
        fixture_ok(sr_view_open(fixture.store, &view, &err), &err);
        if (!sr_events_are_available(view, revision)) {
            assert_true(revision < sr_view_compact_revision(view));
            sr_view_close(view);
            return;
        }
        const struct sr_event_filter filter = sr_event_filter_of(interval);
        sr_events_open(&events, view, revision, sub, interval == NULL ? NULL : &filter);
        while (status == SR_OK) {
            const struct model_key *key = NULL;
            const struct model_version *want = model_event(interval, revision, sub, &key);
            status = sr_events_next(&events, &work, &err);
            if (status == SR_OK) {
                assert_non_null(want);
                check_event(&events, want, key);
            } else if (status == SR_NOT_FOUND) {
                assert_null(want);
                assert_int_equal(events.revision, sr_view_revision(view) + 1);
            } else {
                assert_int_equal(status, SR_AGAIN);
            }
            revision = events.revision;
            sub = events.sub;
        }
        sr_events_close(&events);
        sr_view_close(view);
        meanwhile();
    }
}

/* Simulates a crash: unflushed writes are lost, as they are until the Raft log is replayed. */
static void crash(void)
{
    uint64_t durable = sr_store_durable_index(fixture.store);

    fixture_reopen(&fixture);
    assert_int_equal(sr_store_applied_index(fixture.store), durable);
    for (size_t i = 0; i < KEYS; i++) {
        struct model_key *key = &model.keys[i];
        while (key->count > 0 && key->versions[key->count - 1].version.mod_revision >
                                     sr_store_revision(fixture.store)) {
            key->count--;
        }
    }
}

/* Asserts that after compaction the store holds exactly the versions that can still be read. */
static void check_compacted(void)
{
    int64_t compact;
    int64_t want = 0;

    size_t index_buffer_max = fixture.store->options.index_buffer_entries_max;

    fixture_finish_compaction(&fixture);
    /* Index entries written just before a crash are counted twice until they are written again. */
    fixture.store->options.index_buffer_entries_max = 1;
    fixture_index(&fixture);
    fixture.store->options.index_buffer_entries_max = index_buffer_max;
    compact = sr_store_compact_revision(fixture.store);
    for (size_t i = 0; i < KEYS; i++) {
        const struct model_key *key = &model.keys[i];
        for (size_t j = 0; j < key->count; j++) {
            const struct sr_version *version = &key->versions[j].version;
            bool superseded =
                j + 1 < key->count && key->versions[j + 1].version.mod_revision <= compact;
            bool gone = version->tombstone && version->mod_revision < compact;
            want += !superseded && !gone;
        }
    }
    assert_int_equal(sr_gauge_read(&sr_store_metrics(fixture.store)->keys), want);
}

static void compact(void)
{
    int64_t from = fixture.store->published.compact_revision;
    int64_t to = fixture.store->published.revision;

    if (from < 0) {
        from = 0;
    }
    if (to > from) {
        fixture_compact(&fixture, from + 1 + (int64_t)any((uint64_t)(to - from)));
    }
}

static void change_and_flush(void)
{
    struct sr_err err = {0};

    change_some();
    (void)sr_store_freeze(fixture.store, any(2) == 0);
    if (any(8) == 0) {
        fixture_ok(sr_store_flush(fixture.store, &err), &err);
    }
    if (any(16) == 0) {
        compact();
    }
}

static void step(void)
{
    struct sr_err err = {0};

    switch (any(64)) {
    case 0:
        crash();
        break;
    case 1:
        compact();
        break;
    case 2:
        check_compacted();
        break;
    case 3:
    case 4:
        fixture_ok(sr_store_flush(fixture.store, &err), &err);
        break;
    case 5:
    case 6:
    case 7:
        (void)sr_store_freeze(fixture.store, any(2) == 0);
        break;
    default:
        change_some();
    }
    check_gets();
    check_scan();
    if (any(16) == 0) {
        check_events(change_and_flush);
    }
}

/* When all keys are deleted and compacted, no link is left behind. */
static void check_emptied(void)
{
    for (size_t i = 0; i < KEYS; i++) {
        fixture_change(&fixture, (uint32_t)i, model.keys[i].name, NULL);
    }
    fixture_publish(&fixture);
    fixture_change(&fixture, 0, sr_bytes_of("last"), &(struct sr_bytes){0});
    fixture_publish(&fixture);
    fixture_compact(&fixture, sr_store_revision(fixture.store));
    fixture_finish_compaction(&fixture);
    assert_int_equal(fixture.store->lmdb.digests.sums[SR_DIGEST_LINK_COUNT], 0);
    assert_int_equal(sr_gauge_read(&sr_store_metrics(fixture.store)->keys), 1);
}

static void run(uint64_t seed)
{
    bool has_long_keys = seed % 8 > 4;

    model.seed = seed * UINT64_C(0x9e3779b97f4a7c15);
    make_keys(has_long_keys);
    fixture_init(&fixture);
    fixture.options.memtable_entries_max = 60;
    fixture.options.index_buffer_entries_max = 1 + seed % 100;
    fixture_open(&fixture);
    for (int i = 0; i < (has_long_keys ? STEPS / 5 : STEPS); i++) {
        size_t fullest = 0;
        for (size_t k = 0; k < KEYS; k++) {
            fullest = model.keys[k].count > fullest ? model.keys[k].count : fullest;
        }
        if (fullest + 4 >= VERSIONS_MAX) {
            break;
        }
        step();
    }
    check_compacted();
    crash();
    check_gets();
    struct sr_err err = {0};
    fixture_ok(sr_scrub_all(fixture.store, &err), &err);
    check_emptied();
    fixture_close(&fixture);
}

static void agrees_with_the_model(void **state)
{
    const char *seed = getenv("STRONGROOM_TEST_SEED");

    (void)state;
    if (seed != NULL) {
        run(strtoull(seed, NULL, 10));
        return;
    }
    for (uint64_t i = 1; i <= 6; i++) {
        run(i);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(agrees_with_the_model)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
