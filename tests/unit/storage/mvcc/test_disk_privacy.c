/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests what the ciphertext on disk reveals: size classes and nonces.
 */
#include "tests/unit/storage/store_fixture.h"

#include <sys/mman.h>
#include <sys/wait.h>

#include "storage/encryption/padding.h"
#include "storage/mvcc/lmdb/record.h"
#include "storage/raftlog/internal.h"

enum { SHORT_BYTES_MAX = 90 };

static struct fixture fixture;
static struct sr_err err;
static const uint8_t zeros[1024];

static int set_up(void **state)
{
    (void)state;
    fixture_init(&fixture);
    fixture.options.index_buffer_entries_max = 1;
    fixture_open(&fixture);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    fixture_close(&fixture);
    return 0;
}

static void padding_is_bounded(void **state)
{
    (void)state;
    size_t classes = 0;
    for (size_t size = SR_PADDED_BYTES_MIN + 1; size <= (size_t)4 << 20; size++) {
        size_t padded = sr_padded_size(size);
        assert_true(padded >= size && 8 * (padded - size) < size);
        assert_true(size < 256 || 16 * (padded - size) < size);
        classes += padded == size;
    }
    assert_in_range(classes, 100, 400);
}

static size_t count_sizes(MDB_dbi table, size_t rows)
{
    MDB_txn *txn;
    MDB_cursor *cursor;
    MDB_val key;
    MDB_val value;
    size_t sizes = 0;
    assert_int_equal(mdb_txn_begin(fixture.store->lmdb.env, NULL, MDB_RDONLY, &txn), 0);
    assert_int_equal(mdb_cursor_open(txn, table, &cursor), 0);
    for (size_t last = 0; mdb_cursor_get(cursor, &key, &value, MDB_NEXT) == 0; rows--) {
        sizes += value.mv_size != last;
        last = value.mv_size;
    }
    mdb_cursor_close(cursor);
    mdb_txn_abort(txn);
    assert_int_equal(rows, 0);
    return sizes;
}

static void short_values_have_one_size_in_the_database(void **state)
{
    (void)state;
    for (unsigned size = 0; size <= SHORT_BYTES_MAX; size++) {
        char key[16];
        (void)snprintf(key, sizeof(key), "key/%03u", size);
        /* Without a lease: the header's size depends on the lease ID. */
        int64_t revision = fixture.store->apply.revision + 1;
        struct sr_version version = {revision, revision, 1, .value_size = size};
        sr_writer_add(fixture.store, sr_bytes_of(key), (struct sr_bytes){zeros, size},
                      (struct sr_bytes){0}, &version);
        fixture_publish(&fixture);
    }
    fixture_flush(&fixture);
    fixture_index(&fixture);
    assert_int_equal(count_sizes(fixture.store->lmdb.log, SHORT_BYTES_MAX + 1), 1);
    assert_int_equal(count_sizes(fixture.store->lmdb.idx, SHORT_BYTES_MAX + 1), 1);
}

static void short_entries_have_one_size_in_the_log(void **state)
{
    (void)state;
    for (size_t size = 0; size <= 400; size++) {
        assert_int_equal(sr_raftlog_body_bytes(size), sr_raftlog_body_bytes(0));
    }
    assert_int_equal(sr_raftlog_body_bytes(100001), sr_raftlog_body_bytes(100200));
}

struct nonces {
    uint64_t frame;
    uint64_t value;
};

/* Encrypt the next log frame and the next database value in a copy of this process. */
static void encrypt_in_a_copy(struct sr_aead *log, struct nonces *ret)
{
    pid_t child = fork();
    if (child == 0) {
        struct sr_raftlog_frame frame = {.body = 1};
        struct sr_buf value = {0};
        uint8_t out[SR_RAFTLOG_SECTOR];
        uint8_t tag[SR_AEAD_TAG_BYTES];
        struct sr_bytes plain = {zeros, 1};
        bool ok = sr_raftlog_frame_encrypt(log, (struct sr_raftlog_frame_pos){0}, &frame, plain,
                                           out, tag, &err) == SR_OK &&
                  sr_value_encrypt(&fixture.store->lmdb, NULL, SR_DOMAIN_META, plain, plain, &value,
                                   &err) == SR_OK;
        *ret = (struct nonces){frame.counter, ok ? sr_get_u64(value.data + 4) : 0};
        _exit(ok ? 0 : 1);
    }
    int status = -1;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static void two_copies_of_a_process_use_different_nonces(void **state)
{
    (void)state;
    struct nonces *copies =
        mmap(NULL, 2 * sizeof(*copies), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    struct sr_aead *log = sr_aead_new(zeros);
    encrypt_in_a_copy(log, &copies[0]);
    encrypt_in_a_copy(log, &copies[1]);
    assert_int_not_equal(copies[0].frame, copies[1].frame);
    assert_int_not_equal(copies[0].value, copies[1].value);
    sr_aead_free(log);
    assert_int_equal(munmap(copies, 2 * sizeof(*copies)), 0);
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(padding_is_bounded),
        TEST(short_values_have_one_size_in_the_database),
        cmocka_unit_test(short_entries_have_one_size_in_the_log),
        TEST(two_copies_of_a_process_use_different_nonces),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
