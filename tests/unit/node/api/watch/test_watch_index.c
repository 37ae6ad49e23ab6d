/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the watcher index against a plain list. Random intervals are added and removed, and every
 * key must match the same ones in both.
 */
#include "tests/unit/cmocka.h"

#include <stdlib.h>
#include <string.h>

#include "node/api/watch/watch_index.h"

#define SETS  400
#define STEPS 60000

struct item {
    uint8_t begin[4];
    uint8_t end[4];
    struct sr_interval interval;
    struct watch_set *set; /* NULL: not in the index */
    unsigned found;
};

static struct item items[SETS];
static uint64_t seed = 88172645463325252U;

static size_t any(size_t below)
{
    seed ^= seed << 13;
    seed ^= seed >> 7;
    seed ^= seed << 17;
    return (size_t)(seed % below);
}

/* Uses few distinct bytes, to produce equal, nested, and adjacent intervals. */
static struct sr_bytes any_bytes(uint8_t out[4])
{
    size_t size = 1 + any(3);
    for (size_t i = 0; i < size; i++) {
        out[i] = (uint8_t)any(6);
    }
    return (struct sr_bytes){out, size};
}

static void make_interval(struct item *item)
{
    item->interval.begin = any_bytes(item->begin);
    do {
        item->interval.end = any_bytes(item->end);
        if (any(3) == 0) {
            item->interval.end.size = 0; /* a single key */
        } else if (any(8) == 0) {
            item->end[0] = 0; /* all that follows */
            item->interval.end.size = 1;
        }
    } while (item->interval.end.size > 0 && !(item->interval.end.size == 1 && item->end[0] == 0) &&
             sr_bytes_compare(item->interval.begin, item->interval.end) >= 0);
}

static void on_found(void *arg, struct watch_set *set)
{
    size_t *count = arg;
    (*count)++;
    for (size_t i = 0; i < SETS; i++) {
        items[i].found += items[i].set == set;
    }
}

static void check_key(const struct watch_index *index)
{
    uint8_t bytes[4];
    struct sr_bytes key = any_bytes(bytes);
    size_t count = 0;
    for (size_t i = 0; i < SETS; i++) {
        items[i].found = 0;
    }
    watch_index_match(index, key, on_found, &count);
    for (size_t i = 0; i < SETS; i++) {
        bool wanted = items[i].set != NULL && sr_interval_contains(&items[i].interval, key);
        assert_int_equal(items[i].found, wanted);
    }
}

static void agrees_with_a_list(void **state)
{
    (void)state;
    struct watch_index index;
    watch_index_init(&index);
    for (size_t step = 0; step < STEPS; step++) {
        struct item *item = &items[any(step < STEPS / 2 ? SETS : SETS / 8)];
        if (item->set != NULL) {
            watch_index_release(&index, item->set);
            item->set = NULL;
        } else {
            make_interval(item);
            item->set = watch_index_get(&index, &item->interval);
            assert_true(sr_bytes_equal(watch_set_interval(item->set).begin, item->interval.begin));
            assert_true(sr_bytes_equal(watch_set_interval(item->set).end, item->interval.end));
        }
        if (step % 4 == 0) {
            check_key(&index);
        }
    }
    for (size_t i = 0; i < SETS; i++) {
        if (items[i].set != NULL) {
            watch_index_release(&index, items[i].set);
        }
    }
    watch_index_close(&index); /* checks that nothing is left */
}

static void equal_intervals_share_a_set(void **state)
{
    (void)state;
    struct watch_index index;
    watch_index_init(&index);
    struct sr_interval key = {.begin = sr_bytes_of("a")};
    struct sr_interval range = {sr_bytes_of("a"), sr_bytes_of("b")};
    struct watch_set *first = watch_index_get(&index, &key);
    struct watch_set *second = watch_index_get(&index, &range);
    assert_ptr_not_equal(first, second);
    assert_ptr_equal(watch_index_get(&index, &key), first);
    assert_ptr_equal(watch_index_get(&index, &range), second);
    watch_index_release(&index, first);
    watch_index_release(&index, second);
    size_t count = 0;
    watch_index_match(&index, sr_bytes_of("a"), on_found, &count);
    assert_int_equal(count, 2);
    watch_index_release(&index, first);
    watch_index_release(&index, second);
    watch_index_close(&index);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(agrees_with_a_list),
        cmocka_unit_test(equal_intervals_share_a_set),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
