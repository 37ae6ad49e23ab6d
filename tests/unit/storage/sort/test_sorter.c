/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares the sorter with qsort, and tests what it writes, and how it handles a faulty disk.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/unit/cmocka.h"

#include "storage/sort/run.h"
#include "storage/sort/sorter.h"
#include "tests/unit/environment.h"
#include "tests/wrap.h"

#define ITEMS  2000
#define INPUTS 3
#define SECRET "9434765919"

struct item {
    struct sr_bytes key;
    struct sr_bytes value;
};

static char dir[TEST_PATH_BYTES];
static uint8_t key_bytes[4096];
static uint8_t value_bytes[3 * SR_RUN_BLOCK_BYTES];
static struct item items[ITEMS];
static struct item sorted[ITEMS];

static enum fault { NONE, FULL, FLIPPED, LOST, REPEATED } fault;
static unsigned faulty_write;
static unsigned writes;
static off_t freed_bytes;

WRAP(int, sr_file_pwrite, (int fd, const void *data, size_t size, uint64_t offset))
{
    static uint8_t block[SR_RUN_BLOCK_BYTES];
    enum fault now = ++writes == faulty_write ? fault : NONE;
    assert_int_equal(size, sizeof(block));
    assert_null(memmem(data, size, SECRET, strlen(SECRET)));
    if (now == FULL || now == LOST) {
        return now == FULL ? -ENOSPC : 0;
    }
    if (now != REPEATED) {
        memcpy(block, data, size);
    }
    block[100] ^= now == FLIPPED;
    return __real_sr_file_pwrite(fd, block, size, offset);
}

/* Replaces that of libc, whose effect depends on the file system. A freed block reads as zeros. */
int fallocate(int fd, int mode, off_t offset, off_t len)
{
    static const uint8_t zeros[SR_RUN_BLOCK_BYTES];
    assert_int_equal(mode, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE);
    for (off_t at = offset; at < offset + len; at += (off_t)sizeof(zeros)) {
        assert_int_equal(pwrite(fd, zeros, sizeof(zeros), at), sizeof(zeros));
    }
    freed_bytes += len;
    return 0;
}

static int compare_items(const void *first, const void *second)
{
    const struct item *a = first;
    const struct item *b = second;
    int order = sr_bytes_compare(a->key, b->key);
    return order != 0 ? order : sr_bytes_compare(a->value, b->value);
}

/* Keys are mostly zeros, so many are equal, or differ only in their size or in a late byte. A few
 * values span several blocks. */
static int setup(void **state)
{
    (void)state;
    unsigned seed = 70;
    for (size_t i = 0; i < sizeof(key_bytes); i++) {
        key_bytes[i] = rand_r(&seed) % 12 == 0 ? (uint8_t)rand_r(&seed) : 0;
    }
    for (size_t i = 0; i < sizeof(value_bytes); i++) {
        value_bytes[i] = (uint8_t)SECRET[i % strlen(SECRET)];
    }
    for (size_t i = 0; i < ITEMS; i++) {
        items[i].key.data = key_bytes + rand_r(&seed) % 4000;
        items[i].key.size = (size_t)rand_r(&seed) % 30;
        items[i].value.data = value_bytes + rand_r(&seed) % 10;
        items[i].value.size = i % 1000 == 999 ? 70000 : (size_t)rand_r(&seed) % 400;
    }
    test_directory_create(dir);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    return rmdir(dir); /* fails if a file is left */
}

/* Sorts the first @count items. Those that are returned must be right, even before an error. */
static int sort(struct sr_sorter_options options, size_t count)
{
    options.dir = dir;
    options.inputs = INPUTS;
    writes = 0;
    freed_bytes = 0;
    memcpy(sorted, items, sizeof(sorted));
    qsort(sorted, count, sizeof(*sorted), compare_items);
    SR_AUTO_PTR(sr_sorter_free) struct sr_sorter *sorter = sr_sorter_new(&options);
    for (size_t i = 0; i < count; i++) {
        SR_TRY(sr_sorter_add(sorter, i % INPUTS, items[i].key, items[i].value, NULL));
    }
    assert_int_equal(sr_sorter_count(sorter), count);
    SR_TRY(sr_sorter_finish(sorter, NULL));
    struct item item;
    for (size_t i = 0; i < count; i++) {
        SR_TRY(sr_sorter_next(sorter, &item.key, &item.value, NULL));
        assert_int_equal(compare_items(&item, &sorted[i]), 0);
    }
    assert_int_equal(sr_sorter_next(sorter, &item.key, &item.value, NULL), SR_NOT_FOUND);
    assert_int_equal(sr_sorter_next(sorter, &item.key, &item.value, NULL), SR_NOT_FOUND);
    assert_int_equal(freed_bytes, writes * SR_RUN_BLOCK_BYTES);
    return SR_OK;
}

static void the_order_does_not_depend_on_the_memory(void **state)
{
    (void)state;
    for (size_t count = 0; count < 10; count++) {
        assert_int_equal(sort((struct sr_sorter_options){.memory_bytes = 1}, count), SR_OK);
    }
    for (size_t bytes = 20000; bytes < 3000000; bytes *= 2) {
        assert_int_equal(sort((struct sr_sorter_options){.memory_bytes = bytes}, 999), SR_OK);
        assert_int_equal(sort((struct sr_sorter_options){.memory_bytes = bytes}, ITEMS), SR_OK);
        assert_int_equal(writes > 0, bytes < 1000000);
    }
}

static void each_faulty_write_is_reported(void **state)
{
    (void)state;
    const struct sr_sorter_options options = {.memory_bytes = 140000};
    assert_int_equal(sort(options, 700), SR_OK);
    const unsigned all = writes;
    assert_true(all > 2 * INPUTS);
    for (fault = FULL; fault <= REPEATED; fault++) {
        for (faulty_write = 1; faulty_write <= all; faulty_write++) {
            assert_int_equal(sort(options, 700), fault == FULL ? SR_NO_SPACE : SR_IO);
        }
    }
    fault = NONE;
}

static void the_reserve_is_not_used(void **state)
{
    (void)state;
    const struct sr_sorter_options options = {.memory_bytes = 1, .disk_reserve_bytes = UINT64_MAX};
    assert_int_equal(sort(options, ITEMS), SR_NO_SPACE);
    assert_int_equal(writes, 0);
}

static void a_run_has_a_shared_prefix_only_once(void **state)
{
    (void)state;
    const struct sr_sorter_options options = {.dir = dir, .memory_bytes = 1000000};
    SR_AUTO_PTR(sr_sorter_free) struct sr_sorter *sorter = sr_sorter_new(&options);
    writes = 0;
    for (size_t i = 0; i < 500; i++) {
        struct sr_bytes key = {key_bytes, 3000 + i * 7 % 500};
        assert_int_equal(sr_sorter_add(sorter, 0, key, sr_bytes_of(SECRET), NULL), SR_OK);
    }
    assert_int_equal(sr_sorter_finish(sorter, NULL), SR_OK);
    assert_int_equal(writes, 2); /* one block for each run */
    for (size_t i = 0; i < 500; i++) {
        const struct item expected = {{key_bytes, 3000 + i}, sr_bytes_of(SECRET)};
        struct item item;
        assert_int_equal(sr_sorter_next(sorter, &item.key, &item.value, NULL), SR_OK);
        assert_int_equal(compare_items(&item, &expected), 0);
    }
}

static bool cancel(void *arg, size_t bytes)
{
    (void)arg;
    assert_true(bytes > 0);
    return false;
}

static void only_too_many_runs_need_a_further_pass_which_can_be_canceled(void **state)
{
    (void)state;
    struct sr_sorter_options options = {.memory_bytes = 220000, .proceed = cancel};
    assert_int_equal(sort(options, 999), SR_OK);
    assert_true(writes > 0);
    options.memory_bytes /= 2;
    assert_int_equal(sort(options, 999), SR_CLOSED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_order_does_not_depend_on_the_memory),
        cmocka_unit_test(each_faulty_write_is_reported),
        cmocka_unit_test(the_reserve_is_not_used),
        cmocka_unit_test(a_run_has_a_shared_prefix_only_once),
        cmocka_unit_test(only_too_many_runs_need_a_further_pass_which_can_be_canceled),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
