/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the protected prefixes, and derives their ranges and the ranges between them.
 *
 * The prefixes are read from the stored settings, which are in canonical form. Unpacking the whole
 * policy would be too slow, because its record also changes with every step of an index build.
 */
#include "storage/state/auth/protected_keys.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/access_change.h"

static const uint8_t first_key[] = {0};

static void add_prefix(struct sr_protected_keys *keys, const char *text, size_t size)
{
    const struct sr_bytes prefix = {(const uint8_t *)text, size};
    for (size_t i = 0; i < keys->prefix_count; i++) {
        if (sr_bytes_equal(keys->prefixes[i], prefix)) {
            return;
        }
    }
    sr_check(keys->prefix_count < SR_PROTECTED_PREFIXES_MAX);
    keys->prefixes[keys->prefix_count++] = prefix;
}

static bool is_entry_of(const Strongroom__V1__PolicySetting *setting, const char *list)
{
    size_t size = strlen(list);
    return strncmp(setting->path, list, size) == 0 && setting->path[size] == '[';
}

/* Replaces the borrowed prefixes by copies, and lists their ranges. */
static void list_ranges(struct sr_protected_keys *keys)
{
    size_t end_sizes[SR_PROTECTED_PREFIXES_MAX];
    for (size_t i = 0; i < keys->prefix_count; i++) {
        sr_buf_append(&keys->bytes, keys->prefixes[i].data, keys->prefixes[i].size);
        size_t before = keys->bytes.size;
        sr_append_prefix_end(keys->prefixes[i], &keys->bytes);
        end_sizes[i] = keys->bytes.size - before;
    }
    const uint8_t *at = keys->bytes.data; /* the buffer no longer moves */
    for (size_t i = 0; i < keys->prefix_count; i++) {
        struct sr_bytes prefix = {at, keys->prefixes[i].size};
        struct sr_bytes end = {at + prefix.size, end_sizes[i]};
        keys->prefixes[i] = prefix;
        keys->range_list[i] = sr_key_range_of(
            prefix.size > 0 ? prefix : (struct sr_bytes){first_key, sizeof(first_key)}, end, NULL);
        at += prefix.size + end.size;
    }
    keys->ranges = (struct sr_key_ranges){keys->range_list, keys->prefix_count};
    sr_key_ranges_join(&keys->ranges);
}

static void list_others(struct sr_protected_keys *keys)
{
    struct sr_bytes begin = {first_key, sizeof(first_key)};
    keys->others.list = keys->other_list;
    for (size_t i = 0; i < keys->ranges.count; i++) {
        const struct sr_key_range *range = &keys->ranges.list[i];
        if (sr_bytes_compare(begin, range->begin) < 0) {
            keys->other_list[keys->others.count++] =
                (struct sr_key_range){.begin = begin, .end = range->begin};
        }
        if (range->is_open) {
            return;
        }
        begin = range->end;
    }
    keys->other_list[keys->others.count++] = (struct sr_key_range){
        .begin = begin, .end = {first_key, sizeof(first_key)}, .is_open = true};
}

struct sr_protected_keys *sr_protected_keys_new(const Strongroom__V1__PolicyState *policy,
                                                const Strongroom__ErasureState *erasure)
{
    struct sr_protected_keys *keys = sr_zalloc(sizeof(*keys));
    for (size_t i = 0; policy != NULL && i < policy->n_settings; i++) {
        const char *value = policy->settings[i]->value;
        if (is_entry_of(policy->settings[i], "audit.read_prefixes")) {
            add_prefix(keys, value, strlen(value));
        } else if (is_entry_of(policy->settings[i], "erasure.subjects")) {
            add_prefix(keys, value, strcspn(value, "*"));
        }
    }
    /* A restore with another policy keeps the subjects, and must not open them to the role root. */
    for (size_t i = 0; erasure != NULL && i < erasure->n_patterns; i++) {
        add_prefix(keys, erasure->patterns[i]->text, strcspn(erasure->patterns[i]->text, "*"));
    }
    list_ranges(keys);
    list_others(keys);
    return keys;
}

void sr_protected_keys_free(struct sr_protected_keys *keys)
{
    if (keys != NULL) {
        sr_buf_close(&keys->bytes);
        sr_free(keys);
    }
}

bool sr_protected_keys_equal(const struct sr_protected_keys *a, const struct sr_protected_keys *b)
{
    bool is_equal = a->prefix_count == b->prefix_count;
    for (size_t i = 0; is_equal && i < a->prefix_count; i++) {
        is_equal = sr_bytes_equal(a->prefixes[i], b->prefixes[i]);
    }
    return is_equal;
}

bool sr_protected_keys_overlap_pattern(const struct sr_protected_keys *keys, const char *pattern)
{
    size_t size = strcspn(pattern, "*");
    for (size_t i = 0; i < keys->prefix_count; i++) {
        struct sr_bytes prefix = keys->prefixes[i];
        if (memcmp(prefix.data, pattern, prefix.size < size ? prefix.size : size) == 0) {
            return true;
        }
    }
    return false;
}
