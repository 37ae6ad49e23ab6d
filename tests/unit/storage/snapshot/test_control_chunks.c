/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that the control rows of a snapshot leave the memory, and are intact with or without a
 * file.
 */
#include "base/file.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/snapshot/control_chunks.h"
#include "storage/snapshot/format.h"
#include "tests/unit/storage/store_fixture.h"

static void all_but_the_last_chunk_are_in_a_file_if_there_can_be_one(void **state)
{
    (void)state;
    static const uint8_t value[1000];
    struct fixture fixture;
    struct sr_err err = {0};
    struct sr_view *view = NULL;
    SR_AUTO(sr_buf_close) struct sr_buf expected = {0};
    fixture_init(&fixture);
    fixture_open(&fixture);
    for (uint32_t i = 0; i < 3300; i++) {
        struct sr_control_row row = {.id = {SR_CONTROL_DATE_KIND}, .value = {value, sizeof(value)}};
        sr_put_u32(row.id + 1, i);
        sr_control_put(fixture.store, &row);
        sr_control_row_pack(&row, &expected);
    }
    fixture_put(&fixture, "key", "value");
    fixture_flush(&fixture);
    fixture_ok(sr_view_open(fixture.store, &view, &err), &err);
    for (int has_file = 0; has_file < 2; has_file++) {
        SR_AUTO(sr_control_chunks_close) struct sr_control_chunks chunks = {0};
        SR_AUTO(sr_buf_close) struct sr_buf rows = {0};
        SR_AUTO(sr_buf_close) struct sr_buf chunk = {0};
        fixture_ok(sr_control_chunks_load(&chunks, view, 0,
                                          SR_PATH(fixture.dir, has_file ? "." : "missing"), NULL,
                                          &err),
                   &err);
        assert_int_equal(chunks.count, 4);
        for (size_t i = 0; i < chunks.count; i++) {
            sr_buf_clear(&chunk);
            fixture_ok(sr_control_chunks_get(&chunks, i, &chunk, &err), &err);
            sr_buf_append(&rows, chunk.data + 1, chunk.size - 1);
        }
        assert_true(sr_bytes_equal(sr_buf_bytes(&rows), sr_buf_bytes(&expected)));
        assert_int_equal(chunks.file_bytes > expected.size - SR_SNAPSHOT_CHUNK_FILL, has_file);
        if (has_file) {
            assert_int_equal(sr_file_pwrite(chunks.fd, value, sizeof(value), 0), 0);
            assert_int_equal(sr_control_chunks_get(&chunks, 0, &chunk, &err), SR_REJECTED);
        }
    }
    sr_view_close(view);
    fixture_close(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_but_the_last_chunk_are_in_a_file_if_there_can_be_one)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
