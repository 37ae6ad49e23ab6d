/* SPDX-License-Identifier: Apache-2.0
 *
 * Corrupts arbitrary bytes of the database file (page headers, offsets, names, separators, meta
 * pages, and the free list), and truncates it anywhere. Opening must fail, or every read must be
 * correct.
 */
#include "storage/state/state.h"
#include "tests/unit/storage/corruption.h"

#define PAGE        4096
#define HEADER      96 /* of a page: header and offsets */
#define NAME        40 /* of an index key: two blocks and the revision */
#define NAME_SIZE   2
#define META        160
#define TAIL_STRIDE 97

/* Under ASan, a sample of the offsets is enough to find memory errors. */
#ifdef __SANITIZE_ADDRESS__
#define EVERY 4
#else
#define EVERY 1
#endif

static size_t rejected;
static size_t harmless;

static int set_up(void **state)
{
    (void)state;
    return set_up_with(true);
}

static int set_up_index_buffer(void **state)
{
    (void)state;
    return set_up_with(false);
}

static int tear_down(void **state)
{
    (void)state;
    fixture_close(&fixture);
    sr_free(file_bytes);
    return 0;
}

static void put_byte(size_t offset, uint8_t byte)
{
    char path[128];
    int fd;

    fixture_path(&fixture, "data.mdb", path);
    fd = open(path, O_WRONLY);
    assert_true(fd >= 0);
    assert_int_equal(pwrite(fd, &byte, 1, (off_t)offset), 1);
    close(fd);
}

/* check_all fails the test if any read returns wrong data. */
static void flip(size_t offset)
{
    put_byte(offset, file_bytes[offset] ^ (uint8_t)(1 + fixture_random(&seed) % 255));
    if (check_all()) {
        harmless++;
    } else {
        rejected++;
    }
    put_byte(offset, file_bytes[offset]);
}

static void any_flipped_byte_is_detected_or_harmless(void **state)
{
    (void)state;
    rejected = harmless = 0;
    for (size_t page = 0; page < file_size; page += PAGE) {
        size_t header = page < 2 * PAGE ? META : HEADER;
        for (size_t at = fixture_random(&seed) % EVERY; at < header; at += EVERY) {
            flip(page + at);
        }
        for (size_t at = header; at < PAGE;
             at += 1 + fixture_random(&seed) % (TAIL_STRIDE * EVERY)) {
            flip(page + at);
        }
    }
    print_message("%zu flips detected, %zu harmless\n", rejected, harmless);
    assert_true(rejected > 1000 / EVERY);
    assert_true(check_all());
}

static void any_truncation_is_detected_or_harmless(void **state)
{
    size_t needed = 0;

    (void)state;
    fixture.options.must_exist = true;
    for (size_t size = 0; size < file_size; size += size % PAGE == 0 ? 1 : PAGE / 3) {
        write_bytes(file_bytes, size);
        if (check_all()) {
            continue;
        }
        needed++;
    }
    assert_true(needed > file_size / PAGE);
    write_bytes(file_bytes, file_size);
    assert_true(check_all());
}

/* Copies one page over another. Old copies of pages remain in the file and look valid. */
static void replaced_pages_are_detected_or_harmless(void **state)
{
    size_t found = 0;

    (void)state;
    for (size_t from = 0; from < file_size; from += PAGE) {
        for (size_t to = fixture_random(&seed) % EVERY * PAGE; to < file_size; to += EVERY * PAGE) {
            uint8_t *copy = sr_memdup(file_bytes, file_size);
            memcpy(copy + to, file_bytes + from, PAGE);
            memcpy(copy + to, file_bytes + to, 8); /* keep the page number, as an attacker would */
            write_bytes(copy, file_size);
            found += !check_all();
            sr_free(copy);
        }
    }
    assert_true(found > file_size / PAGE / EVERY);
}

/* Corrupts index keys and their sizes while the store is open. This is detectable only through the
 * lookups that they affect. */
static void names_corrupted_while_open_cause_no_wrong_reads(void **state)
{
    size_t found = 0;
    size_t tried = 0;

    (void)state;
    for (size_t i = 0; i < target_count; i++) {
        const struct target *target = &targets[i];
        uint8_t *at = file_bytes;
        if (strcmp(target->table, "idx") != 0) {
            continue;
        }
        while ((at = memmem(at, file_size - (size_t)(at - file_bytes), target->bytes,
                            target->size)) != NULL) {
            for (size_t back = 1; back <= NAME + NAME_SIZE;
                 back += 1 + fixture_random(&seed) % 25) {
                size_t offset = (size_t)(at - file_bytes) - back;
                fixture_open(&fixture);
                put_byte(offset, file_bytes[offset] ^ (uint8_t)(1u << fixture_random(&seed) % 8));
                found += !check_reads();
                sr_store_close(fixture.store);
                fixture.store = NULL;
                put_byte(offset, file_bytes[offset]);
                tried++;
            }
            at++;
        }
    }
    print_message("%zu changes, %zu of them found\n", tried, found);
    assert_true(found > tried / 20); /* the others are in old copies of pages */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(any_flipped_byte_is_detected_or_harmless, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(any_flipped_byte_is_detected_or_harmless,
                                        set_up_index_buffer, tear_down),
        cmocka_unit_test_setup_teardown(names_corrupted_while_open_cause_no_wrong_reads, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(any_truncation_is_detected_or_harmless, set_up, tear_down),
        cmocka_unit_test_setup_teardown(replaced_pages_are_detected_or_harmless, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
