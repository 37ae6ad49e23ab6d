/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests reading and writing bbolt files: round trips, and safe handling of corrupt files.
 */
#include "tests/unit/cmocka.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "storage/etcd/bolt_format.h"
#include "storage/etcd/bolt_reader.h"
#include "storage/etcd/bolt_writer.h"

/* Key-value pairs derived from their index, so that both writer passes and the reader agree. */
struct pairs {
    size_t count;
    size_t value_max;
    size_t read;
};

static size_t value_size(const struct pairs *pairs, size_t i)
{
    return pairs->value_max == 0 ? 0 : (i * 2654435761u) % (pairs->value_max + 1);
}

static void make_value(uint8_t *out, size_t size, size_t i)
{
    for (size_t at = 0; at < size; at++) {
        out[at] = (uint8_t)(i + at * 7);
    }
}

static void write_bucket(struct sr_bolt_writer *writer, const char *name, const struct pairs *pairs)
{
    struct sr_err err = {0};
    uint8_t *value = test_malloc(pairs->value_max + 1);
    for (size_t i = 0; i < pairs->count; i++) {
        uint8_t key[8];
        sr_put_u64(key, i * 3);
        size_t size = value_size(pairs, i);
        make_value(value, size, i);
        assert_int_equal(sr_bolt_writer_add(writer, (struct sr_bytes){key, sizeof(key)},
                                            (struct sr_bytes){value, size}, &err),
                         SR_OK);
    }
    assert_int_equal(sr_bolt_writer_end_bucket(writer, name, &err), SR_OK);
    test_free(value);
}

static int put_bytes(void *arg, struct sr_bytes data, struct sr_err *err)
{
    (void)err;
    sr_buf_append(arg, data.data, data.size);
    return SR_OK;
}

/* Three buckets: "empty", "full" with @pairs, "one" with a single pair. */
static struct sr_buf make_file(const struct pairs *pairs)
{
    struct pairs none = {0};
    struct pairs one = {.count = 1, .value_max = 5};
    struct sr_buf file = {0};
    struct sr_bolt_sink sink = {.put = put_bytes, .arg = &file};
    struct sr_bolt_shape shape;
    for (int pass = 0; pass < 2; pass++) {
        struct sr_err err = {0};
        struct sr_bolt_writer *writer = sr_bolt_writer_new(pass == 0 ? NULL : &shape, &sink);
        write_bucket(writer, "empty", &none);
        write_bucket(writer, "full", pairs);
        write_bucket(writer, "one", &one);
        assert_int_equal(sr_bolt_writer_finish(writer, &shape, &err), SR_OK);
        sr_bolt_writer_free(writer);
    }
    assert_int_equal(file.size, shape.pages * BOLT_PAGE_BYTES);
    return file;
}

static int open_file(const struct sr_buf *file)
{
    int fd = memfd_create("bolt", MFD_CLOEXEC);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, file->data, file->size), file->size);
    return fd;
}

static int check_pair(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    struct pairs *pairs = arg;
    size_t i = pairs->read++;
    uint8_t *expected = test_malloc(pairs->value_max + 1);
    (void)err;
    assert_int_equal(key.size, 8);
    assert_int_equal(sr_get_u64(key.data), i * 3);
    assert_int_equal(value.size, value_size(pairs, i));
    make_value(expected, value.size, i);
    if (value.size > 0) {
        assert_memory_equal(value.data, expected, value.size);
    }
    test_free(expected);
    return SR_OK;
}

static void files_round_trip(void **state)
{
    static const struct pairs sets[] = {{.count = 0},
                                        {.count = 1},
                                        {.count = 1, .value_max = 100000},
                                        {.count = 200, .value_max = 10000},
                                        {.count = 3000, .value_max = 300},
                                        {.count = 60000, .value_max = 40}};
    (void)state;
    for (size_t i = 0; i < sizeof(sets) / sizeof(sets[0]); i++) {
        struct pairs pairs = sets[i];
        struct pairs none = {0};
        struct sr_buf file = make_file(&pairs);
        struct sr_bolt_reader *reader = NULL;
        struct sr_err err = {0};
        int fd = open_file(&file);
        assert_int_equal(sr_bolt_reader_open(fd, file.size, &reader, &err), SR_OK);
        assert_int_equal(sr_bolt_reader_each(reader, "full", check_pair, &pairs, &err), SR_OK);
        assert_int_equal(pairs.read, pairs.count);
        assert_int_equal(sr_bolt_reader_each(reader, "empty", check_pair, &none, &err), SR_OK);
        assert_int_equal(sr_bolt_reader_each(reader, "no such", check_pair, &none, &err), SR_OK);
        assert_int_equal(none.read, 0);
        sr_bolt_reader_close(reader);
        close(fd);
        sr_buf_close(&file);
    }
}

static int count_pair(void *arg, struct sr_bytes key, struct sr_bytes value, struct sr_err *err)
{
    uint8_t touched = 0;
    (void)err;
    for (size_t i = 0; i < key.size; i++) {
        touched ^= key.data[i];
    }
    for (size_t i = 0; i < value.size; i++) {
        touched ^= value.data[i];
    }
    *(uint64_t *)arg += touched;
    return SR_OK;
}

/* Whichever byte is corrupt, reading terminates without an out-of-bounds access (checked by
 * ASan). */
static void corrupt_files_are_handled_safely(void **state)
{
    struct pairs pairs = {.count = 300, .value_max = 100};
    struct sr_buf file = make_file(&pairs);
    int fd = open_file(&file);
    uint64_t sum = 0;
    unsigned rejected = 0;
    (void)state;
    for (size_t at = 0; at < file.size; at += at % BOLT_PAGE_BYTES < 160 ? 1 : 61) {
        struct sr_bolt_reader *reader = NULL;
        struct sr_err err = {0};
        uint8_t bad = file.data[at] ^ (uint8_t)(1 + at % 255);
        assert_int_equal(pwrite(fd, &bad, 1, (off_t)at), 1);
        int status = sr_bolt_reader_open(fd, file.size, &reader, &err);
        if (status == SR_OK) {
            status = sr_bolt_reader_each(reader, "full", count_pair, &sum, &err);
        }
        assert_true(status == SR_OK || status == SR_CORRUPT || status == SR_FORMAT);
        rejected += status != SR_OK;
        sr_bolt_reader_close(reader);
        assert_int_equal(pwrite(fd, file.data + at, 1, (off_t)at), 1);
    }
    assert_true(rejected > 100);
    close(fd);
    sr_buf_close(&file);
}

static void empty_and_truncated_files_are_rejected(void **state)
{
    struct pairs pairs = {.count = 300, .value_max = 100};
    struct sr_buf file = make_file(&pairs);
    struct sr_bolt_reader *reader = NULL;
    struct sr_err err = {0};
    int fd = open_file(&file);
    (void)state;
    assert_int_equal(sr_bolt_reader_open(fd, 0, &reader, &err), SR_FORMAT);
    assert_string_equal(err.text, "not an etcd database");
    assert_int_equal(sr_bolt_reader_open(fd, file.size - BOLT_PAGE_BYTES, &reader, &err),
                     SR_CORRUPT);
    close(fd);
    sr_buf_close(&file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(files_round_trip),
        cmocka_unit_test(corrupt_files_are_handled_safely),
        cmocka_unit_test(empty_and_truncated_files_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
