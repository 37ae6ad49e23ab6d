/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that a snapshot requests each leaf of the log once, a short distance ahead, and no other
 * page, although the leaves are scattered over the file. Other readers guess, but not across wide
 * gaps in a short run.
 */
#include "tests/unit/storage/store_fixture.h"

#include <sys/mman.h>

#include "storage/snapshot/snapshot.h"
#include "tests/wrap.h"

#define FLUSHES   12
#define PER_FLUSH 500
#define PAGES_MAX 65536

static bool is_cached;
static size_t page_bytes;
static uintptr_t requested[PAGES_MAX]; /* addresses divided by page_bytes, in order */
static size_t requested_count;

WRAP(int, mincore, (void *address, size_t size, unsigned char *ret))
{
    (void)address;
    memset(ret, is_cached, (size + page_bytes - 1) / page_bytes);
    return 0;
}

WRAP(int, madvise, (void *address, size_t size, int advice))
{
    for (size_t at = 0; advice == MADV_WILLNEED && page_bytes > 0 && at < size; at += page_bytes) {
        assert_true(requested_count < PAGES_MAX);
        requested[requested_count++] = ((uintptr_t)address + at) / page_bytes;
    }
    return __real_madvise(address, size, advice);
}

/* Each flush rewrites random leaves of the index, whose old pages the log then reuses. */
static int setup(void **state)
{
    static struct fixture fixture;
    static const uint8_t value[1500];
    uint64_t seed = 1;
    char key[200];

    fixture_init(&fixture);
    fixture_open(&fixture);
    page_bytes = fixture.store->lmdb.page_bytes;
    for (int i = 1; i <= FLUSHES * PER_FLUSH; i++) {
        (void)snprintf(key, sizeof(key), "%-199llu", (unsigned long long)fixture_random(&seed));
        fixture_change(&fixture, 0, sr_bytes_of(key), &(struct sr_bytes){value, sizeof(value)});
        fixture_publish(&fixture);
        if (i % PER_FLUSH == 0) {
            fixture_flush(&fixture);
            assert_int_equal(sr_store_drain_index_buffer(fixture.store, NULL), SR_OK);
        }
    }
    *state = &fixture;
    return 0;
}

static int teardown(void **state)
{
    fixture_close(*state);
    return 0;
}

/* Returns the number of the log's leaves, which it writes to @ret in order. */
static size_t list_leaves(struct sr_lmdb *lmdb, uintptr_t ret[PAGES_MAX])
{
    MDB_txn *txn = NULL;
    MDB_cursor *cursor = NULL;
    MDB_val key;
    MDB_val value;
    size_t count = 0;

    assert_int_equal(mdb_txn_begin(lmdb->env, NULL, MDB_RDONLY, &txn), 0);
    assert_int_equal(mdb_cursor_open(txn, lmdb->log, &cursor), 0);
    while (mdb_cursor_get(cursor, &key, &value, MDB_NEXT) == 0) {
        uintptr_t page = (uintptr_t)key.mv_data / page_bytes;
        if (count == 0 || ret[count - 1] != page) {
            ret[count++] = page;
        }
    }
    mdb_cursor_close(cursor);
    mdb_txn_abort(txn);
    return count;
}

/* After each chunk, the requests must cover what has been read, but not much more. */
static void read_snapshot(struct fixture *fixture)
{
    SR_AUTO_PTR(sr_snapshot_reader_close) struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_chunk chunk = {0};
    size_t branch_bytes = page_bytes / 20 * page_bytes; /* more than the leaves of one branch */

    assert_int_equal(sr_snapshot_reader_open(fixture->store, &reader, NULL), SR_OK);
    requested_count = 0;
    for (size_t bytes = 0; !chunk.last;) {
        assert_int_equal(sr_snapshot_reader_next(reader, &chunk, NULL), SR_OK);
        bytes += chunk.data.size;
        if (!is_cached && chunk.number > 0) {
            assert_in_range(requested_count * page_bytes, bytes, bytes * 3 / 2 + 2 * branch_bytes);
        }
    }
}

static void exactly_the_leaves_are_requested(void **state)
{
    struct fixture *fixture = *state;
    static uintptr_t leaves[PAGES_MAX];
    size_t count = list_leaves(&fixture->store->lmdb, leaves);
    size_t gaps = 0;

    for (size_t i = 1; i < count; i++) {
        gaps += leaves[i] != leaves[i - 1] + 1;
    }
    assert_true(gaps >= FLUSHES); /* or guessing would do as well */
    is_cached = false;
    read_snapshot(fixture);
    assert_int_equal(requested_count, count);
    assert_memory_equal(requested, leaves, count * sizeof(leaves[0]));
}

static void cached_leaves_are_not_requested(void **state)
{
    is_cached = true;
    read_snapshot(*state);
    assert_int_equal(requested_count, 0);
}

/* Returns how many pages a reader requests that touches @count pages, @step apart. */
static size_t guessed_pages(size_t count, size_t step)
{
    size_t size = (count * step + 1024) * page_bytes;
    uint8_t *map = mmap(NULL, size, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    struct sr_read_ahead ahead = {0};

    assert_true(map != MAP_FAILED);
    is_cached = false;
    requested_count = 0;
    for (size_t i = 0; i < count; i++) {
        sr_read_ahead(&ahead, map + i * step * page_bytes, page_bytes);
    }
    assert_int_equal(munmap(map, size), 0);
    return requested_count;
}

static void only_a_long_run_is_guessed_across_gaps(void **state)
{
    (void)state;
    assert_true(guessed_pages(50, 1) >= 50);
    assert_int_equal(guessed_pages(50, 10), 0);
    assert_true(guessed_pages(500, 10) >= 3000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(exactly_the_leaves_are_requested),
        cmocka_unit_test(cached_leaves_are_not_requested),
        cmocka_unit_test(only_a_long_run_is_guessed_across_gaps),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
