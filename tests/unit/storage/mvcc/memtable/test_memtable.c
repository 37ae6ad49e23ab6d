/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests memtables: ordering, lookups by revision, lock-free readers, and merging headers.
 */
#include "tests/unit/cmocka.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/huge.h"
#include "base/siphash.h"
#include "storage/mvcc/memtable/memtable.h"

static const uint8_t hash_key[16] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15};

static void add(struct sr_memtable *memtable, const char *key, int64_t revision, uint32_t sub,
                const char *value)
{
    struct sr_version version = {
        .create_revision = revision,
        .mod_revision = revision,
        .version = 1,
        .sub = sub,
        .value_size = (uint32_t)strlen(value),
    };

    sr_memtable_add(memtable, sr_bytes_of(key), sr_bytes_of(value), (struct sr_bytes){0}, &version);
}

/* Names and revisions of all versions, from @key on. */
static const char *from(const struct sr_memtable *memtable, const char *key, bool above)
{
    static char text[4096];
    const struct sr_memtable_entry *entry;
    struct sr_memtable_cursor cursor;
    size_t size = 0;

    text[0] = 0;
    sr_memtable_seek(&cursor, memtable, sr_bytes_of(key), above);
    while ((entry = sr_memtable_next(&cursor, INT64_MAX)) != NULL) {
        for (; entry != NULL; entry = entry->older) {
            size +=
                (size_t)snprintf(text + size, sizeof(text) - size, "%.*s%d ", (int)entry->key_size,
                                 (const char *)entry->key, (int)entry->version.mod_revision);
        }
    }
    return text;
}

/* Returns the values in log order, separated by spaces. */
static const char *logged(const struct sr_memtable *memtable)
{
    static char text[4096];
    const struct sr_memtable_entry *entry = sr_memtable_log(memtable, 0, 0);
    size_t size = 0;

    text[0] = 0;
    for (; entry != NULL; entry = sr_memtable_log_next(entry)) {
        struct sr_bytes value = sr_memtable_value(entry);
        size += (size_t)snprintf(text + size, sizeof(text) - size, "%.*s ", (int)value.size,
                                 (const char *)value.data);
    }
    return text;
}

static const char *get(const struct sr_memtable *memtable, const char *key, int64_t revision)
{
    const struct sr_memtable_entry *entry = sr_memtable_get(memtable, sr_bytes_of(key), revision);
    static char text[64];

    if (entry == NULL) {
        return "none";
    }
    (void)snprintf(text, sizeof(text), "%.*s", (int)entry->version.value_size,
                   (const char *)entry->value);
    return text;
}

/* The SipHash reference vectors for the key 00 01 .. 0f and inputs of 0 and 15 bytes. */
static void hashes_as_siphash_does(void **state)
{
    uint8_t input[15];

    (void)state;
    for (size_t i = 0; i < sizeof(input); i++) {
        input[i] = (uint8_t)i;
    }
    assert_true(sr_siphash(hash_key, (struct sr_bytes){input, 0}) == UINT64_C(0x726fdb47dd0e0e31));
    assert_true(sr_siphash(hash_key, (struct sr_bytes){input, sizeof(input)}) ==
                UINT64_C(0xa129ca6149be45e5));
}

static void orders_by_key_and_newest_first(void **state)
{
    struct sr_memtable *memtable = sr_memtable_new(hash_key);

    (void)state;
    assert_string_equal(from(memtable, "", false), "");
    assert_null(sr_memtable_log(memtable, 0, 0));
    add(memtable, "b", 2, 0, "b2");
    add(memtable, "a", 3, 0, "a3");
    add(memtable, "ab", 3, 1, "ab3");
    add(memtable, "b", 4, 0, "b4");
    add(memtable, "a", 5, 0, "a5");
    assert_string_equal(from(memtable, "", false), "a5 a3 ab3 b4 b2 ");
    assert_string_equal(from(memtable, "a", true), "ab3 b4 b2 ");
    assert_string_equal(from(memtable, "aa", false), "ab3 b4 b2 ");
    assert_string_equal(from(memtable, "b", true), "");
    assert_string_equal(logged(memtable), "b2 a3 ab3 b4 a5 ");
    assert_int_equal(atomic_load(&memtable->entries), 5);
    sr_memtable_unref(memtable);
}

static void finds_the_version_of_a_revision(void **state)
{
    struct sr_memtable *memtable = sr_memtable_new(hash_key);
    char text[16];

    (void)state;
    add(memtable, "other", 1, 0, "x");
    /* Enough versions that jumps of several lengths are taken. */
    for (int64_t revision = 10; revision <= 1000; revision += 10) {
        (void)snprintf(text, sizeof(text), "%d", (int)revision);
        add(memtable, "hot", revision, 0, text);
        for (int64_t older = 10; older <= revision; older += 10) {
            assert_int_equal(atoi(get(memtable, "hot", older)), older);
        }
    }
    assert_string_equal(get(memtable, "hot", INT64_MAX), "1000");
    assert_string_equal(get(memtable, "hot", 999), "990");
    assert_string_equal(get(memtable, "hot", 505), "500");
    assert_string_equal(get(memtable, "hot", 500), "500");
    assert_string_equal(get(memtable, "hot", 10), "10");
    assert_string_equal(get(memtable, "hot", 9), "none");
    assert_string_equal(get(memtable, "ho", INT64_MAX), "none");
    assert_string_equal(get(memtable, "hott", INT64_MAX), "none");
    sr_memtable_unref(memtable);
}

#define NAMES      20000
#define NAME_BYTES 48

struct name {
    uint8_t bytes[NAME_BYTES];
    size_t size;
};

static struct sr_bytes bytes_of(const struct name *name)
{
    return (struct sr_bytes){name->bytes, name->size};
}

static int compare_names(const void *a, const void *b)
{
    return sr_bytes_compare(bytes_of(a), bytes_of(b));
}

/* Returns a name of mostly zeros, so that names share long prefixes and many are prefixes of
 * others. */
static struct name random_name(unsigned *seed)
{
    struct name name = {.size = (size_t)rand_r(seed) % (NAME_BYTES + 1)};

    for (int i = 0; i < 3; i++) {
        name.bytes[rand_r(seed) % NAME_BYTES] = (uint8_t[]){0, 1, 0xff}[rand_r(seed) % 3];
    }
    return name;
}

/* Fill @names with distinct ones, in order. Returns how many. */
static size_t sorted_names(struct name names[NAMES], unsigned *seed)
{
    size_t count = 1;

    for (size_t i = 0; i < NAMES; i++) {
        names[i] = random_name(seed);
    }
    qsort(names, NAMES, sizeof(*names), compare_names);
    for (size_t i = 1; i < NAMES; i++) {
        if (compare_names(&names[count - 1], &names[i]) != 0) {
            names[count++] = names[i];
        }
    }
    return count;
}

/* A seek for @key, and a few steps, must give what a search of @names does. */
static void check_seek(const struct sr_memtable *memtable, const struct name *names, size_t count,
                       const struct name *key, bool above)
{
    struct sr_memtable_cursor cursor;
    size_t at = 0;

    for (size_t step = 1 << 15; step > 0; step /= 2) {
        at += at + step <= count && compare_names(&names[at + step - 1], key) < above ? step : 0;
    }
    sr_memtable_seek(&cursor, memtable, bytes_of(key), above);
    for (size_t end = at + 40; at < end; at++) {
        const struct sr_memtable_entry *entry = sr_memtable_next(&cursor, INT64_MAX);
        assert_int_equal(entry != NULL, at < count);
        assert_true(entry == NULL || sr_bytes_equal(sr_memtable_key(entry), bytes_of(&names[at])));
    }
}

static void names_with_long_common_prefixes_are_ordered(void **state)
{
    static struct name names[NAMES];
    unsigned seed = 1;
    size_t count = sorted_names(names, &seed);
    const size_t strides[] = {1, count - 1, 7919}; /* ascending, descending, scattered */

    (void)state;
    assert_true(count > 5000 && count % 7919 != 0);
    for (size_t way = 0; way < 3; way++) {
        struct sr_memtable *memtable = sr_memtable_new(hash_key);
        for (size_t i = 0; i < count; i++) {
            struct sr_version version = {.mod_revision = (int64_t)i + 1};
            sr_memtable_add_header(memtable, bytes_of(&names[i * strides[way] % count]), &version);
        }
        for (size_t i = 0; i < count; i++) {
            struct name other = random_name(&seed);
            check_seek(memtable, names, count, i % 4 < 2 ? &names[i] : &other, i % 2 == 0);
        }
        sr_memtable_unref(memtable);
    }
}

static void reused_memory_is_zeroed(void **state)
{
    const size_t size = SR_HUGE_BYTES;
    uint8_t *first = sr_huge_map(size);

    (void)state;
    memset(first, 'x', size / 2);
    sr_huge_release(first, size, size / 2);
    uint8_t *second = sr_huge_map(size);
    assert_ptr_equal(first, second);
    assert_true(second[0] == 0 && memcmp(second, second + 1, size - 1) == 0);
    sr_huge_release(second, size, 0);
}

static void takes_empty_and_large_values(void **state)
{
    struct sr_memtable *memtable = sr_memtable_new(hash_key);
    struct sr_version version = {.mod_revision = 3, .value_size = 3 * 1024 * 1024};
    uint8_t *large = malloc(version.value_size);
    const struct sr_memtable_entry *entry;

    (void)state;
    assert_non_null(large);
    memset(large, 'L', version.value_size);
    add(memtable, "a", 2, 0, "");
    sr_memtable_add(memtable, sr_bytes_of("large"), (struct sr_bytes){large, version.value_size},
                    (struct sr_bytes){0}, &version);
    add(memtable, "z", 4, 0, "after");
    entry = sr_memtable_get(memtable, sr_bytes_of("large"), 3);
    assert_non_null(entry);
    assert_memory_equal(entry->value, large, version.value_size);
    assert_string_equal(get(memtable, "a", 9), "");
    assert_string_equal(get(memtable, "z", 9), "after");
    assert_true(atomic_load(&memtable->bytes) > version.value_size);
    free(large);
    sr_memtable_unref(memtable);
}

struct race {
    struct sr_memtable *memtable;
    _Atomic int64_t published;
};

#define RACE_REVISIONS 30000
#define RACE_KEYS      4999

/* Reads concurrently with the writer. The expected version of each key is computed from the
 * published revision. */
static void *read_concurrently(void *arg)
{
    struct race *race = arg;
    uint64_t problems = 0;

    for (int64_t done = 0; done < RACE_REVISIONS;) {
        done = atomic_load(&race->published);
        size_t seen = 0;
        const struct sr_memtable_entry *before = NULL;
        const struct sr_memtable_entry *entry;
        struct sr_memtable_cursor cursor;
        sr_memtable_seek(&cursor, race->memtable, sr_bytes_of(""), false);
        for (; (entry = sr_memtable_next(&cursor, done)) != NULL; before = entry) {
            problems += before != NULL &&
                        sr_bytes_compare(sr_memtable_key(before), sr_memtable_key(entry)) >= 0;
            for (const struct sr_memtable_entry *at = entry; at != NULL; at = at->older) {
                seen++;
            }
        }
        problems += seen != (size_t)done;
        for (int64_t i = 0; i < RACE_KEYS && i < done; i++) {
            char key[16];
            int64_t want = done - i;
            (void)snprintf(key, sizeof(key), "k%d", (int)(want % RACE_KEYS));
            entry = sr_memtable_get(race->memtable, sr_bytes_of(key), done);
            problems += entry == NULL || entry->version.mod_revision != want;
        }
    }
    return problems == 0 ? NULL : arg;
}

static void readers_need_no_lock(void **state)
{
    struct race race = {.memtable = sr_memtable_new(hash_key)};
    pthread_t readers[3];
    void *problems;

    (void)state;
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(pthread_create(&readers[i], NULL, read_concurrently, &race), 0);
    }
    for (int64_t revision = 1; revision <= RACE_REVISIONS; revision++) {
        char key[16];
        (void)snprintf(key, sizeof(key), "k%d", (int)(revision % RACE_KEYS));
        add(race.memtable, key, revision, 0, "value");
        if (revision % 25 == 0) {
            atomic_store(&race.published, revision);
        }
    }
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(pthread_join(readers[i], &problems), 0);
        assert_null(problems);
    }
    sr_memtable_unref(race.memtable);
}

static void headers_are_merged_in(void **state)
{
    struct sr_memtable *all = sr_memtable_new(hash_key);
    struct sr_memtable *first = sr_memtable_new(hash_key);
    struct sr_memtable *second = sr_memtable_new(hash_key);
    const struct sr_memtable_entry *entry;

    (void)state;
    add(first, "m", 1, 0, "value");
    add(first, "b", 2, 0, "value");
    add(first, "m", 3, 0, "value");
    add(second, "a", 4, 0, "value");
    add(second, "m", 5, 0, "value");
    add(second, "m", 6, 0, "value");
    add(second, "z", 6, 1, "value");
    sr_memtable_add_headers(all, first);
    assert_string_equal(from(all, "", false), "b2 m3 m1 ");
    sr_memtable_add_headers(all, second);
    assert_string_equal(from(all, "", false), "a4 b2 m6 m5 m3 m1 z6 ");
    assert_int_equal(atomic_load(&all->entries), 7);
    for (int64_t revision = 1; revision <= 7; revision++) {
        static const int64_t newest[] = {0, 1, 1, 3, 3, 5, 6, 6};
        entry = sr_memtable_get(all, sr_bytes_of("m"), revision);
        assert_int_equal(entry->version.mod_revision, newest[revision]);
    }
    sr_memtable_unref(first);
    sr_memtable_unref(second);
    /* The names are copies. */
    assert_string_equal(from(all, "m", true), "z6 ");
    sr_memtable_unref(all);
}

/* Many random keys in several tables: the merged one is in order and has every entry. */
static void many_headers_are_merged_in(void **state)
{
    struct sr_memtable *all = sr_memtable_new(hash_key);
    const struct sr_memtable_entry *last = NULL;
    const struct sr_memtable_entry *entry;
    unsigned seed = 7;
    size_t count = 0;
    int64_t revision = 0;
    char key[16];

    (void)state;
    for (int round = 0; round < 6; round++) {
        struct sr_memtable *part = sr_memtable_new(hash_key);
        for (int i = 0; i < 3000; i++) {
            (void)snprintf(key, sizeof(key), "%d", rand_r(&seed) % 5000);
            add(part, key, ++revision, 0, "value");
        }
        sr_memtable_add_headers(all, part);
        sr_memtable_unref(part);
    }
    struct sr_memtable_cursor cursor;
    sr_memtable_seek(&cursor, all, sr_bytes_of(""), false);
    while ((entry = sr_memtable_next(&cursor, INT64_MAX)) != NULL) {
        assert_true(last == NULL ||
                    sr_bytes_compare(sr_memtable_key(last), sr_memtable_key(entry)) < 0);
        for (last = entry; entry != NULL; entry = entry->older, count++) {
            assert_ptr_equal(
                sr_memtable_get(all, sr_memtable_key(entry), entry->version.mod_revision), entry);
        }
    }
    assert_int_equal(count, revision);
    sr_memtable_unref(all);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hashes_as_siphash_does),
        cmocka_unit_test(orders_by_key_and_newest_first),
        cmocka_unit_test(finds_the_version_of_a_revision),
        cmocka_unit_test(names_with_long_common_prefixes_are_ordered),
        cmocka_unit_test(reused_memory_is_zeroed),
        cmocka_unit_test(takes_empty_and_large_values),
        cmocka_unit_test(readers_need_no_lock),
        cmocka_unit_test(headers_are_merged_in),
        cmocka_unit_test(many_headers_are_merged_in),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
