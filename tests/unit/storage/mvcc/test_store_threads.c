/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests readers that run concurrently with an apply thread and a flush thread. Each revision's
 * effect is fixed, so a reader can compute the expected result at any revision:
 *
 *   revision r sets "a/<r % KEYS>" and "b/<r % KEYS>" to r, or deletes both if r % 7 == 0
 */
#include "tests/unit/storage/store_fixture.h"

#include <pthread.h>

#include "storage/mvcc/events.h"

#define KEYS      24
#define REVISIONS 12000
#define READERS   3

static struct fixture fixture;
static atomic_bool done;
static atomic_uint problems;
static atomic_uint reads;

static void problem(const char *what, int64_t revision)
{
    print_error("%s at revision %lld\n", what, (long long)revision);
    atomic_fetch_add(&problems, 1);
}

static struct sr_bytes key_of(char group, int64_t number, char out[16])
{
    (void)snprintf(out, 16, "%c/%02d", group, (int)number);
    return sr_bytes_of(out);
}

/* Returns the mod revision of key @number at @revision, or 0 if it does not exist then. */
static int64_t expected(int64_t number, int64_t revision)
{
    int64_t last = revision - (revision % KEYS - number + KEYS) % KEYS;

    return last < 2 || last % 7 == 0 ? 0 : last;
}

static void check_get(struct sr_view *view, char group, int64_t number, int64_t revision)
{
    struct sr_version version;
    struct sr_buf value = {0};
    struct sr_err err = {0};
    char text[16];
    int64_t want = expected(number, revision);
    struct sr_bytes key = key_of(group, number, text);
    int rc = sr_view_get(view, key, revision, &version, &err);

    if (want == 0) {
        if (rc != SR_NOT_FOUND) {
            problem("a deleted key was found", revision);
        }
        return;
    }
    if (rc == SR_OK) {
        rc = sr_view_value(view, key, &version, &value, &err);
    }
    if (rc != SR_OK) {
        problem(rc == SR_NOT_FOUND ? "a key is missing" : err.text, revision);
    } else if (version.mod_revision != want || value.size != 8 ||
               sr_get_u64(value.data) != (uint64_t)want) {
        problem("a key has another value", revision);
    }
    sr_buf_close(&value);
}

static void check_scan(struct sr_view *view, int64_t revision)
{
    struct sr_interval all = {sr_bytes_of("a"), {(const uint8_t *)"", 1}};
    struct sr_version version;
    struct sr_scan *scan;
    struct sr_bytes key;
    struct sr_err err = {0};
    char text[16];

    if (sr_scan_open(view, &all, revision, NULL, &scan, &err) != SR_OK) {
        problem(err.text, revision);
        return;
    }
    for (int64_t i = 0; i < (int64_t)2 * KEYS; i++) {
        int64_t want = expected(i % KEYS, revision);
        if (want == 0) {
            continue;
        }
        if (sr_scan_next(scan, &key, &version, &err) != SR_OK ||
            !sr_bytes_equal(key, key_of(i < KEYS ? 'a' : 'b', i % KEYS, text)) ||
            version.mod_revision != want) {
            problem("a scan returned the wrong key", revision);
        }
    }
    if (sr_scan_next(scan, &key, &version, &err) != SR_NOT_FOUND) {
        problem("a scan did not end", revision);
    }
    sr_scan_close(scan);
}

static void *read_loop(void *arg)
{
    uint64_t seed = *(const uint64_t *)arg;
    int64_t last = 0;
    unsigned rounds = 0;

    while (!atomic_load(&done) || rounds < 50) {
        struct sr_view *view;
        struct sr_err err = {0};
        if (sr_view_open(fixture.store, &view, &err) != SR_OK) {
            problem(err.text, 0);
            break;
        }
        int64_t highest = sr_view_revision(view);
        int64_t lowest = sr_view_compact_revision(view);
        if (highest < last) {
            problem("a view went back", highest);
        }
        last = highest;
        if (lowest < 1) {
            lowest = 1;
        }
        int64_t revision =
            lowest + (int64_t)(fixture_random(&seed) % (uint64_t)(highest - lowest + 1));
        int64_t number = (int64_t)(fixture_random(&seed) % KEYS);
        check_get(view, 'a', number, revision);
        check_get(view, 'b', number, revision);
        check_get(view, 'a', number, highest);
        /* The oldest readable revision is the one most likely to race with compaction. */
        check_get(view, 'b', number, lowest);
        if (rounds % 8 == 0) {
            check_scan(view, revision);
        }
        if (rounds % 8 == 4) {
            check_scan(view, lowest);
        }
        sr_view_close(view);
        atomic_fetch_add(&reads, 1);
        rounds++;
    }
    return NULL;
}

/* Reads the events from @revision on. Returns the next revision to read. */
static int64_t follow_events(struct sr_view *view, int64_t revision)
{
    struct sr_work work = {.left = 1000};
    struct sr_events events;
    struct sr_err err = {0};
    char text[16];
    int status;

    sr_events_open(&events, view, revision, 0, NULL);
    while ((status = sr_events_next(&events, &work, &err)) == SR_OK) {
        bool is_second = events.version.sub == 1;
        bool is_deleted = revision % 7 == 0;
        if (events.version.mod_revision != revision || events.version.tombstone != is_deleted ||
            !sr_bytes_equal(events.key, key_of(is_second ? 'b' : 'a', revision % KEYS, text)) ||
            (!is_deleted && (int64_t)sr_get_u64(events.value.data) != revision)) {
            problem("an event is missing or wrong", revision);
        }
        revision += is_second;
    }
    if (status != SR_NOT_FOUND && status != SR_AGAIN) {
        problem(err.text, revision);
    }
    sr_events_close(&events);
    return revision;
}

/* Waits for new revisions with a notifier, and checks that each event is seen once, in order. */
static void *follow_loop(void *arg)
{
    static struct sr_mailbox
        mailbox; /* static: the apply thread may notify after this thread exits */
    static struct sr_store_notifier notifier = {.mailbox = &mailbox};
    bool is_armed = false; /* the notifier is armed, or its message is in flight */
    int64_t revision = 2;

    (void)arg;
    sr_mailbox_init(&mailbox, NULL, NULL);
    sr_store_add_notifier(fixture.store, &notifier);
    while (revision <= REVISIONS && atomic_load(&problems) == 0) {
        struct sr_view *view;
        struct sr_err err = {0};
        if (!is_armed) {
            sr_store_notifier_arm(&notifier);
            is_armed = true;
        }
        if (sr_view_open(fixture.store, &view, &err) != SR_OK) {
            problem(err.text, 0);
            break;
        }
        if (!sr_events_are_available(view, revision)) {
            revision = sr_view_compact_revision(view); /* compaction was faster */
        }
        revision = follow_events(view, revision);
        bool has_all = revision > sr_view_revision(view);
        sr_view_close(view);
        while (has_all && is_armed && revision <= REVISIONS) {
            sr_mailbox_wait(&mailbox, -1); /* hangs if a notification is lost */
            is_armed = sr_mailbox_take(&mailbox) == NULL;
        }
    }
    return NULL;
}

static void *flush_loop(void *arg)
{
    struct sr_err err = {0};

    (void)arg;
    while (!atomic_load(&done)) {
        if (sr_store_flush(fixture.store, &err) != SR_OK) {
            problem(err.text, 0);
            break;
        }
        (void)sr_store_durable_index(fixture.store);
        (void)sr_store_has_space(fixture.store);
    }
    return NULL;
}

static void apply_one(int64_t revision)
{
    uint8_t bytes[8];
    struct sr_bytes value = {bytes, sizeof(bytes)};
    char text[16];

    sr_put_u64(bytes, (uint64_t)revision);
    for (uint32_t sub = 0; sub < 2; sub++) {
        fixture_change(&fixture, sub, key_of(sub == 0 ? 'a' : 'b', revision % KEYS, text),
                       revision % 7 == 0 ? NULL : &value);
    }
    fixture_publish(&fixture);
    sr_store_notify(fixture.store);
    if (revision % 40 == 0 && revision > 100) {
        fixture_compact(&fixture, revision - 60);
    }
    (void)sr_store_freeze(fixture.store, revision % 100 == 0);
    while (sr_store_is_full(fixture.store) && atomic_load(&problems) == 0) {
        sched_yield();
    }
}

/* Finishes the work that the flush thread had left when it stopped. */
static void flush_the_rest(void)
{
    struct sr_err err = {0};

    do {
        (void)sr_store_freeze(fixture.store, true);
        assert_int_equal(sr_store_flush(fixture.store, &err), SR_OK);
    } while (sr_store_compaction_pending(fixture.store));
}

static void concurrent_readers_see_consistent_revisions(void **state)
{
    static uint64_t seeds[READERS] = {1, 2, 3};
    pthread_t readers[READERS];
    pthread_t flusher;
    pthread_t follower;

    (void)state;
    fixture_init(&fixture);
    fixture.options.memtable_entries_max = 150;
    fixture.options.index_buffer_entries_max = 400;
    fixture_open(&fixture);
    assert_int_equal(pthread_create(&flusher, NULL, flush_loop, NULL), 0);
    assert_int_equal(pthread_create(&follower, NULL, follow_loop, NULL), 0);
    for (size_t i = 0; i < READERS; i++) {
        assert_int_equal(pthread_create(&readers[i], NULL, read_loop, &seeds[i]), 0);
    }
    for (int64_t revision = 2; revision <= REVISIONS && atomic_load(&problems) == 0; revision++) {
        apply_one(revision);
    }
    assert_int_equal(pthread_join(follower, NULL), 0);
    atomic_store(&done, true);
    for (size_t i = 0; i < READERS; i++) {
        assert_int_equal(pthread_join(readers[i], NULL), 0);
    }
    assert_int_equal(pthread_join(flusher, NULL), 0);
    assert_int_equal(atomic_load(&problems), 0);
    assert_true(atomic_load(&reads) >= READERS * 50);
    flush_the_rest();
    assert_true(sr_gauge_read(&sr_store_metrics(fixture.store)->keys) < (int64_t)REVISIONS);
    fixture_close(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(concurrent_readers_see_consistent_revisions)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
