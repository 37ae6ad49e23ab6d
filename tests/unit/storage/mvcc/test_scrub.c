/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a quick open followed by a scrub in minimal batches detects everything that the full
 * startup check does, and more, and that a scrub of an intact store reports nothing during
 * concurrent writes.
 */
#include "tests/unit/storage/store_fixture.h"

#include <fcntl.h>

#include "storage/mvcc/lease/leases.h"
#include "storage/mvcc/lmdb/event_reader.h"
#include "storage/mvcc/lmdb/links.h"
#include "storage/mvcc/scrub.h"
#include "storage/state/state.h"

#define PAGE 4096
#define KEYS 150

static struct fixture fixture;
static struct sr_err err;
static uint64_t seed = 9;
static int fd;

static void change(unsigned number)
{
    static const uint8_t zeros[5000];
    struct sr_bytes value = {zeros, number % 50 == 7 ? sizeof(zeros) : 20};
    char key[16];

    (void)snprintf(key, sizeof(key), "key/%03u", number % KEYS);
    fixture_change(&fixture, 0, sr_bytes_of(key), number % 11 == 10 ? NULL : &value);
    fixture_publish(&fixture);
}

static void close_store(void)
{
    sr_store_close(fixture.store);
    fixture.store = NULL;
}

static int set_up(void **state)
{
    char path[128];

    (void)state;
    fixture_init(&fixture);
    fixture.options.index_buffer_entries_max = 40;
    fixture.options.check_bytes_max = 1;
    fixture_open(&fixture);
    for (unsigned i = 0; i < KEYS; i++) {
        change(i);
        fixture_flush(&fixture);
    }
    fixture_path(&fixture, "data.mdb", path);
    fd = open(path, O_RDWR);
    return fd < 0;
}

static int tear_down(void **state)
{
    (void)state;
    close(fd);
    fixture_close(&fixture);
    return 0;
}

static int scrub_by_pages(void)
{
    struct sr_scrub scrub = {0};
    uint64_t bytes = 0;
    int status = SR_AGAIN;

    while (status == SR_AGAIN || status == SR_LIMIT) {
        status = sr_scrub_step(fixture.store, &scrub, 1, &bytes, &err);
    }
    return status;
}

static bool opens(uint64_t check_bytes_max)
{
    close_store();
    fixture.options.check_bytes_max = check_bytes_max;
    return sr_store_open(&fixture.options, &fixture.store, &err) == SR_OK;
}

static void flip(off_t at, uint8_t bits)
{
    uint8_t byte = 0;

    close_store();
    assert_int_equal(pread(fd, &byte, 1, at), 1);
    byte ^= bits;
    assert_int_equal(pwrite(fd, &byte, 1, at), 1);
}

/* The scrub misses only the entry counts in the list of tables, on which no read depends. */
static void the_scrub_detects_what_the_full_check_does(void **state)
{
    off_t size = lseek(fd, 0, SEEK_END);
    size_t later = 0;
    size_t more = 0;

    (void)state;
    for (off_t at = 0; at < size;) {
        uint8_t bits = (uint8_t)(1u << fixture_random(&seed) % 8);
        flip(at, bits);
        bool is_corrupt = !opens(0) && strstr(err.text, "entries instead of") == NULL;
        if (opens(1)) {
            int status = scrub_by_pages();
            assert_int_equal(sr_store_failure(fixture.store, NULL), status);
            if (is_corrupt && status == SR_OK) {
                fail_msg("byte %ld of page %ld", (long)(at % PAGE), (long)(at / PAGE));
            }
            later += is_corrupt;
            more += !is_corrupt && status != SR_OK;
        }
        flip(at, bits);
        /* Sample densely in page headers and where branch pages keep their nodes. */
        at += 1 + (off_t)(fixture_random(&seed) % ((at + 250) % PAGE < 280 ? 24 : 400));
    }
    print_message("%zu found by the scrub instead, %zu by it alone\n", later, more);
    assert_true(later > 20 && more > 20);
}

/* Counts the events as a snapshot reads them. Returns -1 if corruption is detected. */
static int count_events(struct sr_buf *ret_keys)
{
    struct sr_event event = {0};
    struct sr_view *view;
    int count = 0;
    int status;

    fixture_ok(sr_view_open(fixture.store, &view, &err), &err);
    struct sr_event_reader reader = {.decryptor = &view->decryptor, .cursor = view->log};
    while ((status = sr_event_read(&reader, event.version.mod_revision, count > 0, &event, &err)) ==
           SR_OK) {
        count++;
    }
    MDB_val key;
    MDB_val data;
    for (MDB_cursor_op move = MDB_FIRST;
         ret_keys != NULL && mdb_cursor_get(view->log, &key, &data, move) == 0; move = MDB_NEXT) {
        size_t inside = (uintptr_t)key.mv_data % PAGE;
        const uint64_t *number = (const void *)((const char *)key.mv_data - inside);
        sr_buf_append_u64(ret_keys, *number * PAGE + inside);
    }
    sr_event_reader_close(&reader);
    sr_view_close(view);
    return status == SR_NOT_FOUND ? count : -1;
}

static void corruption_hides_no_event_before_the_scrub(void **state)
{
    struct sr_buf keys = {0}; /* file offsets of the log keys */
    size_t opened = 0;

    (void)state;
    assert_int_equal(count_events(&keys), KEYS);
    for (size_t i = 0; i < 2 * keys.size / 8; i++) {
        off_t key = (off_t)sr_get_u64(keys.data + i / 2 * 8);
        off_t at = i % 2 == 0 ? key + 7 : key / PAGE * PAGE + 12; /* revision; number of nodes */
        uint8_t byte = 0;
        assert_int_equal(pread(fd, &byte, 1, at), 1);
        flip(at, byte & -byte);
        if (opens(1)) {
            assert_int_equal(count_events(NULL), -1);
            opened++;
        }
        flip(at, byte & -byte);
    }
    assert_true(opened > KEYS / 2);
    sr_buf_close(&keys);
}

static void a_truncated_file_does_not_open(void **state)
{
    (void)state;
    for (off_t size = lseek(fd, 0, SEEK_END); size > 0; size -= PAGE) {
        close_store();
        assert_int_equal(ftruncate(fd, size), 0);
        assert_int_equal(opens(0), opens(1));
    }
}

/* Simulates a write that the disk lost: each page is valid on its own. */
static void a_version_missing_from_the_index_is_detected(void **state)
{
    struct sr_lmdb *lmdb = &fixture.store->lmdb;
    MDB_cursor *cursor;
    MDB_txn *txn;
    MDB_val key;
    MDB_val value;

    (void)state;
    fixture_ok(scrub_by_pages(), &err);
    assert_int_equal(mdb_txn_begin(lmdb->env, NULL, 0, &txn), 0);
    assert_int_equal(mdb_cursor_open(txn, lmdb->idx, &cursor), 0);
    assert_int_equal(mdb_cursor_get(cursor, &key, &value, MDB_FIRST), 0);
    assert_int_equal(mdb_cursor_del(cursor, 0), 0);
    assert_int_equal(mdb_txn_commit(txn), 0);
    assert_int_equal(scrub_by_pages(), SR_CORRUPT);
    assert_non_null(strstr(err.text, "index and log"));
}

static void delete_row(MDB_dbi table, MDB_val key)
{
    MDB_txn *txn;

    assert_int_equal(mdb_txn_begin(fixture.store->lmdb.env, NULL, 0, &txn), 0);
    assert_int_equal(mdb_del(txn, table, &key, NULL), 0);
    assert_int_equal(mdb_txn_commit(txn), 0);
}

static void a_version_missing_from_both_tables_is_detected(void **state)
{
    struct sr_lmdb *lmdb = &fixture.store->lmdb;
    uint8_t log_key[SR_LOG_KEY_BYTES];
    struct sr_idx_key idx_key;

    (void)state;
    idx_key.encrypted_name_size =
        sr_name_encrypt(lmdb->codec, (const uint8_t *)"key/000", 7, idx_key.bytes);
    sr_idx_key_set_revision(&idx_key, 2);
    sr_log_key_pack(log_key, 2, 0, 0);
    delete_row(lmdb->idx, sr_idx_key_val(&idx_key));
    delete_row(lmdb->log, (MDB_val){sizeof(log_key), log_key});
    assert_int_equal(scrub_by_pages(), SR_CORRUPT);
    assert_false(opens(0));
}

/* Without its link, a long key would be missing from ranges. */
static void a_removed_link_is_found(void **state)
{
    static const uint8_t key[1000];
    struct sr_lmdb *lmdb = &fixture.store->lmdb;
    struct sr_buf links = {0};
    struct sr_idx_key row;

    (void)state;
    fixture_change(&fixture, 0, (struct sr_bytes){key, sizeof(key)}, &(struct sr_bytes){key, 1});
    fixture_publish(&fixture);
    fixture_flush(&fixture);
    fixture_ok(sr_store_drain_index_buffer(fixture.store, &err), &err);
    fixture_ok(scrub_by_pages(), &err);
    (void)sr_name_encrypt_links(lmdb->codec, (struct sr_bytes){key, sizeof(key)}, &links,
                                row.bytes);
    memcpy(row.bytes, links.data, SR_LINK_BYTES);
    sr_buf_close(&links);
    row.encrypted_name_size = SR_LINK_BYTES;
    sr_idx_key_set_revision(&row, SR_LINK_REVISION);
    delete_row(lmdb->idx, sr_idx_key_val(&row));
    assert_int_equal(scrub_by_pages(), SR_CORRUPT);
    assert_non_null(strstr(err.text, "missing link"));
    assert_false(opens(0));
    assert_non_null(strstr(err.text, "a link was removed"));
}

static void a_flush_does_not_validate_a_removed_system_record(void **state)
{
    (void)state;
    sr_lease_add(fixture.store, &(struct sr_lease){.id = 1, .ttl = 60, .revision = 1});
    change(1);
    fixture_flush(&fixture);
    delete_row(fixture.store->lmdb.meta, sr_lmdb_val(sr_bytes_of(SR_LEASES_GRANTED_NAME)));
    change(2);
    fixture_flush(&fixture);
    assert_int_equal(scrub_by_pages(), SR_CORRUPT);
    assert_false(opens(1));
    assert_non_null(strstr(err.text, "meta: a row was removed"));
}

static void work(unsigned compact_one_in)
{
    for (int i = 0; i < 3; i++) {
        change((unsigned)fixture_random(&seed));
    }
    if (fixture_random(&seed) % compact_one_in == 0) {
        fixture_compact(&fixture, fixture.store->apply.revision - 2);
    }
    fixture_flush(&fixture);
}

static void a_scrub_continues_across_writes_and_restarts(void **state)
{
    size_t compared = 0;
    uint64_t bytes = 0;

    (void)state;
    for (int pass = 0; pass < 30; pass++) {
        struct sr_scrub scrub = {0};
        int status;
        while ((status = sr_scrub_step(fixture.store, &scrub, 1, &bytes, &err)) == SR_AGAIN) {
            work(30);
            if (fixture_random(&seed) % 20 == 0) {
                fixture_reopen(&fixture);
            }
        }
        fixture_ok(status, &err);
        compared += scrub.indexed > 0;
    }
    assert_in_range(compared, 1, 29);
}

static void *scrub_until(void *stop)
{
    while (scrub_by_pages() == SR_OK && !atomic_load((atomic_bool *)stop)) {
    }
    return NULL;
}

static void concurrent_commits_are_not_reported_as_corruption(void **state)
{
    atomic_bool stop = false;
    pthread_t thread;

    (void)state;
    assert_int_equal(pthread_create(&thread, NULL, scrub_until, &stop), 0);
    for (int i = 0; i < 1000; i++) {
        work(100);
    }
    atomic_store(&stop, true);
    assert_int_equal(pthread_join(thread, NULL), 0);
    fixture_ok(sr_store_failure(fixture.store, &err), &err);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_scrub_detects_what_the_full_check_does, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(corruption_hides_no_event_before_the_scrub, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_truncated_file_does_not_open, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_version_missing_from_the_index_is_detected, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_version_missing_from_both_tables_is_detected, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_removed_link_is_found, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_flush_does_not_validate_a_removed_system_record, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_scrub_continues_across_writes_and_restarts, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(concurrent_commits_are_not_reported_as_corruption, set_up,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
