/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares the blocks of the table `entries` with a plain array, under random changes.
 */
#include "base/alloc.h"
#include "storage/mvcc/index/block_editor.h"
#include "storage/mvcc/index/entries.h"
#include "tests/unit/storage/mvcc/entry_blocks.h"

#define GROUPS          3
#define NAMES_PER_GROUP 400
#define NAMES           (GROUPS * NAMES_PER_GROUP)
#define VALUE_BYTES_MAX 6000

/* Names are numbered in their order. A value repeats one byte. */
struct model {
    struct fixture fixture;
    uint64_t seed;
    size_t sizes[NAMES]; /* 0: absent */
    uint8_t bytes[NAMES];
    struct sr_block_editor editors[GROUPS];
    void (*change)(struct model *model); /* the changes of the next transaction */
};

static struct sr_bytes name_of(size_t number, uint8_t out[UINT8_MAX])
{
    memset(out, 'x', UINT8_MAX);
    out[0] = (uint8_t)(1 + number / NAMES_PER_GROUP);
    sr_put_u16(out + 1, (uint16_t)number);
    return (struct sr_bytes){out, number % 50 == 0 ? UINT8_MAX : 3 + number % 20};
}

static void assert_value(const struct model *model, size_t number, struct sr_bytes value)
{
    assert_int_equal(value.size, model->sizes[number]);
    assert_true(value.size == 0 || (value.data[0] == model->bytes[number] &&
                                    value.data[value.size - 1] == model->bytes[number]));
}

static void set(struct model *model, size_t number, size_t size)
{
    struct sr_block_editor *editor = &model->editors[number / NAMES_PER_GROUP];
    uint8_t buffer[UINT8_MAX];
    uint8_t value[VALUE_BYTES_MAX];
    struct sr_item item = {name_of(number, buffer), {value, size}};
    struct sr_bytes old;
    assert_int_equal(sr_block_editor_get(editor, item.name, &old, NULL), SR_OK);
    assert_value(model, number, old);
    model->sizes[number] = size;
    memset(value, ++model->bytes[number], size);
    assert_int_equal(sr_block_editor_set(editor, item, NULL), SR_OK);
}

static int edit(void *arg, MDB_txn *txn, struct sr_err *err)
{
    struct model *model = arg;
    for (size_t i = 0; i < GROUPS; i++) {
        model->editors[i] = (struct sr_block_editor){0};
        assert_int_equal(sr_block_editor_open(&model->editors[i], model->fixture.store, txn, err),
                         SR_OK);
    }
    model->change(model);
    for (size_t i = 0; i < GROUPS; i++) {
        assert_int_equal(sr_block_editor_store(&model->editors[i], err), SR_OK);
        sr_block_editor_close(&model->editors[i]);
    }
    return SR_OK;
}

/* Asserts that a seek from @number finds its nearest present neighbor in the given direction. */
static void assert_seek(const struct model *model, struct sr_view *view, int number, bool is_before)
{
    uint8_t buffer[UINT8_MAX];
    SR_AUTO(sr_entry_close) struct sr_entry entry = {0};
    assert_int_equal(
        sr_entries_seek(view, name_of((size_t)number, buffer), is_before, &entry, NULL), SR_OK);
    int found = is_before ? number - 1 : number;
    while (found >= 0 && found < NAMES && model->sizes[found] == 0) {
        found += is_before ? -1 : 1;
    }
    if (found < 0 || found == NAMES) {
        assert_int_equal(entry.name.size, 0);
        return;
    }
    assert_true(sr_bytes_equal(sr_buf_bytes(&entry.name), name_of((size_t)found, buffer)));
    assert_value(model, (size_t)found, sr_buf_bytes(&entry.key));
}

static struct block_counts change_and_compare(struct model *model,
                                              void (*change)(struct model *model))
{
    struct sr_store *store = model->fixture.store;
    model->change = change;
    assert_int_equal(sr_store_write_direct(store, edit, model, NULL), SR_OK);
    struct block_counts counts = verify_blocks(store);
    size_t present = 0;
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    assert_int_equal(sr_view_open(store, &view, NULL), SR_OK);
    for (int i = 0; i < NAMES; i++) {
        assert_seek(model, view, i, false);
        assert_seek(model, view, i, true);
        present += model->sizes[i] > 0;
    }
    assert_int_equal(counts.items, present);
    return counts;
}

/* Ascending runs and single names, which are deleted, small, or too large to share a block. */
static void change_at_random(struct model *model)
{
    for (int run = 0; run < 12; run++) {
        size_t first = fixture_random(&model->seed) % NAMES;
        size_t count = run % 2 == 0 ? 1 : fixture_random(&model->seed) % 150;
        size_t stride = 1 + fixture_random(&model->seed) % 3;
        bool deletes = fixture_random(&model->seed) % 3 == 0;
        for (size_t i = first; i < first + count && i < NAMES; i += stride) {
            size_t size_max = fixture_random(&model->seed) % 15 == 0 ? VALUE_BYTES_MAX : 150;
            set(model, i, deletes ? 0 : fixture_random(&model->seed) % size_max);
        }
    }
}

static void fill(struct model *model)
{
    for (size_t i = 0; i < NAMES; i++) {
        set(model, i, 200); /* a group exceeds what an editor keeps in memory */
    }
}

static void delete_all(struct model *model)
{
    for (size_t i = NAMES; i-- > 0;) {
        set(model, i, 0);
    }
}

static void blocks_equal_the_model_before_and_after_level_2(void **state)
{
    struct model *model = *state;
    for (int i = 0; i < 10; i++) {
        struct block_counts counts = change_and_compare(model, change_at_random);
        assert_int_equal(counts.rows, counts.items); /* as release 0.9.0 needs */
    }
    allow_blocks(&model->fixture);
    for (int i = 0; i < 50; i++) {
        (void)change_and_compare(model, change_at_random);
    }
    assert_int_equal(change_and_compare(model, delete_all).rows, 0);
}

static void consecutive_items_share_rows(void **state)
{
    struct model *model = *state;
    allow_blocks(&model->fixture);
    assert_true(change_and_compare(model, fill).rows < NAMES / 3);
}

static int start(void **state)
{
    struct model *model = *state = sr_zalloc(sizeof(*model));
    model->seed = 442;
    fixture_init(&model->fixture);
    fixture_open(&model->fixture);
    return 0;
}

static int stop(void **state)
{
    struct model *model = *state;
    fixture_close(&model->fixture);
    sr_free(model);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(blocks_equal_the_model_before_and_after_level_2, start,
                                        stop),
        cmocka_unit_test_setup_teardown(consecutive_items_share_rows, start, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
