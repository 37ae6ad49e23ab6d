/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests prefetching keys before their entry is applied. Apply uses the prefetched results unless
 * they are stale.
 */
#include "tests/unit/storage/store_fixture.h"

#include "proto/batch.h"
#include "proto/command.h"

static struct fixture fixture;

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

/* A batch that puts the keys from @first to before @end. */
static struct sr_buf batch_of(int first, int end)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    struct sr_buf batch = {0};
    struct sr_buf packed = {0};
    char key[16];

    command.operation_case = STRONGROOM__COMMAND__OPERATION_PUT;
    command.put = &put;
    sr_batch_begin(&batch, 1);
    for (int i = first; i < end; i++) {
        put.key =
            (ProtobufCBinaryData){(size_t)snprintf(key, sizeof(key), "%d", i), (uint8_t *)key};
        sr_buf_clear(&packed);
        assert_int_equal(sr_command_pack(&command, &packed), SR_API_NONE);
        sr_batch_add(&batch, packed.data, packed.size);
    }
    sr_buf_close(&packed);
    return batch;
}

static void prefetch(int first, int end)
{
    struct sr_buf batch = batch_of(first, end);
    sr_store_prefetch(fixture.store, batch.data, batch.size);
    sr_buf_close(&batch);
}

static void apply(int first, int end)
{
    struct sr_buf batch = batch_of(first, end);
    struct sr_err err = {0};
    fixture_ok(sr_store_apply(fixture.store, sr_store_applied_index(fixture.store) + 1, batch.data,
                              batch.size, NULL, &err),
               &err);
    sr_buf_close(&batch);
}

static void index_all(void)
{
    fixture_flush(&fixture);
    fixture_index(&fixture);
}

/* Returns the key's version, or 0 if it does not exist. */
static int64_t version_of(int number)
{
    struct sr_version version = {0};
    struct sr_view *view = NULL;
    char key[16];

    (void)snprintf(key, sizeof(key), "%d", number);
    assert_int_equal(sr_view_open(fixture.store, &view, NULL), SR_OK);
    (void)sr_view_get(view, sr_bytes_of(key), INT64_MAX, &version, NULL);
    sr_view_close(view);
    return version.version;
}

static uint64_t prefetch_hits(void)
{
    return sr_counter_read(&sr_store_metrics(fixture.store)->prefetch_lookups);
}

static void apply_uses_prefetched_hits_and_misses(void **state)
{
    (void)state;
    apply(0, 1);
    index_all();
    for (int key = 0; key < 2; key++) {
        prefetch(key, key + 1);
        apply(key, key + 1);
    }
    assert_int_equal(prefetch_hits(), 2);
    assert_int_equal(version_of(0), 2);
    assert_int_equal(version_of(1), 1);
}

static void a_later_write_invalidates_a_prefetched_result(void **state)
{
    (void)state;
    apply(0, 2);
    index_all();
    prefetch(0, 3);
    apply(0, 1);
    apply(0, 1); /* the one before is in the memtable */
    assert_int_equal(version_of(0), 3);
    fixture_delete(&fixture, "1");
    apply(2, 3);
    index_all();
    apply(0, 3); /* now all are in the index */
    assert_int_equal(version_of(0), 4);
    assert_int_equal(version_of(1), 1);
    assert_int_equal(version_of(2), 2);
}

static void an_entry_that_is_never_applied_has_no_effect(void **state)
{
    (void)state;
    apply(0, 1);
    prefetch(0, 5);
    sr_store_prefetch(fixture.store, (const uint8_t *)"no batch", 8);
    index_all(); /* would block if a view had been left open */
    assert_int_equal(sr_store_revision(fixture.store), 2);
    assert_int_equal(version_of(4), 0);
}

static void keys_that_share_a_slot_are_distinguished(void **state)
{
    (void)state;
    apply(0, 200);
    index_all();
    prefetch(0, 200);
    apply(100, 700);
    for (int key = 100; key < 700; key++) {
        assert_int_equal(version_of(key), key < 200 ? 2 : 1);
    }
    assert_in_range(prefetch_hits(), 50, 100);
}

static void prefetch_is_enabled_by_batches_with_many_lookups(void **state)
{
    (void)state;
    apply(0, 1);
    assert_false(sr_store_wants_prefetch(fixture.store));
    apply(0, 20);
    assert_true(sr_store_wants_prefetch(fixture.store));
    apply(0, 20);
    assert_false(sr_store_wants_prefetch(fixture.store));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(apply_uses_prefetched_hits_and_misses),
        TEST(a_later_write_invalidates_a_prefetched_result),
        TEST(an_entry_that_is_never_applied_has_no_effect),
        TEST(keys_that_share_a_slot_are_distinguished),
        TEST(prefetch_is_enabled_by_batches_with_many_lookups),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
