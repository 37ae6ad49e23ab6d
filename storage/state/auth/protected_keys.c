/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the protected keys, which even the role root may not access without a grant (decision
 * 0216). It collects their prefixes, turns those into joined ranges, and lists the ranges between
 * them, which are what root gets.
 *
 * The prefixes are those whose reads are audited, and those of the subject patterns, which select
 * the records of persons. A pattern counts only up to its first star. That may protect more keys
 * than it matches, but one lookup then decides about a range, whichever keys exist.
 *
 * The prefixes are read from the stored settings, which are in canonical form. Unpacking the whole
 * policy would be too slow, because its record also changes with every step of an index build.
 */
#include "storage/state/auth/protected_keys.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/access_change.h"

/* No record has the empty key, so this is the lowest one. As a range end, it means no end. */
static const uint8_t first_key[] = {0};

/* Skips duplicates, which are normal: the policy and the erasure state usually have the same
 * patterns. */
static void add_prefix(struct sr_protected_keys *keys, const char *text, size_t size)
{
    const struct sr_bytes prefix = {(const uint8_t *)text, size};
    for (size_t i = 0; i < keys->prefix_count; i++) {
        if (sr_bytes_equal(keys->prefixes[i], prefix)) {
            return;
        }
    }
    /* Both states are validated, and the maximum is the sum of the limits of their lists. */
    sr_check(keys->prefix_count < SR_PROTECTED_PREFIXES_MAX);
    keys->prefixes[keys->prefix_count++] = prefix;
}

/* Each entry of a list is a setting of its own, with a path such as "erasure.subjects[0]". The
 * bracket excludes a setting whose name merely begins like @list. */
static bool is_entry_of(const Strongroom__V1__PolicySetting *setting, const char *list)
{
    size_t size = strlen(list);
    return strncmp(setting->path, list, size) == 0 && setting->path[size] == '[';
}

/* Replaces the borrowed prefixes by copies, so that the result can outlive the states, and lists
 * their ranges. That takes two passes, because appending can reallocate the buffer. */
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
        /* An empty prefix protects all keys, and so begins at the lowest. The end of a prefix is
         * never empty, so this is never a single key, which would need a buffer for its end. */
        keys->range_list[i] = sr_key_range_of(
            prefix.size > 0 ? prefix : (struct sr_bytes){first_key, sizeof(first_key)}, end, NULL);
        at += prefix.size + end.size;
    }
    keys->ranges = (struct sr_key_ranges){keys->range_list, keys->prefix_count};
    sr_key_ranges_join(&keys->ranges);
}

/* Lists the gaps between the joined ranges. They are merged with the grants of root's users, so
 * that one request can span both, and the checks need no exception for that role. */
static void list_others(struct sr_protected_keys *keys)
{
    struct sr_bytes begin = {first_key, sizeof(first_key)};
    keys->others.list = keys->other_list;
    for (size_t i = 0; i < keys->ranges.count; i++) {
        const struct sr_key_range *range = &keys->ranges.list[i];
        /* No gap precedes a range that begins at the lowest key, as that of an empty prefix
         * does. */
        if (sr_bytes_compare(begin, range->begin) < 0) {
            keys->other_list[keys->others.count++] =
                (struct sr_key_range){.begin = begin, .end = range->begin};
        }
        /* All remaining keys are protected, so no range follows. */
        if (range->is_open) {
            return;
        }
        begin = range->end;
    }
    /* The checks ignore the end of an open range. It is set to etcd's notation for no end, because
     * the API reports these ranges as the permissions of root. */
    keys->other_list[keys->others.count++] = (struct sr_key_range){
        .begin = begin, .end = {first_key, sizeof(first_key)}, .is_open = true};
}

struct sr_protected_keys *sr_protected_keys_new(const Strongroom__V1__PolicyState *policy,
                                                const Strongroom__ErasureState *erasure)
{
    struct sr_protected_keys *keys = sr_zalloc(sizeof(*keys));
    bool has_patterns = false;
    for (size_t i = 0; policy != NULL && i < policy->n_settings; i++) {
        has_patterns |= strcmp(policy->settings[i]->path, "notation") == 0;
    }
    for (size_t i = 0; policy != NULL && i < policy->n_settings; i++) {
        const char *value = policy->settings[i]->value;
        if (is_entry_of(policy->settings[i], "audit.read_prefixes")) {
            add_prefix(keys, value, has_patterns ? strcspn(value, "*") : strlen(value));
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

/* Lets the caller keep the permissions that it has computed from @a. The same prefixes in another
 * order count as different, which only costs computing them again. */
bool sr_protected_keys_equal(const struct sr_protected_keys *a, const struct sr_protected_keys *b)
{
    bool is_equal = a->prefix_count == b->prefix_count;
    for (size_t i = 0; is_equal && i < a->prefix_count; i++) {
        is_equal = sr_bytes_equal(a->prefixes[i], b->prefixes[i]);
    }
    return is_equal;
}

/* An index or a compression dictionary reveals facts about the records of its pattern, so it needs
 * protection if any of them may be protected. */
bool sr_protected_keys_overlap_pattern(const struct sr_protected_keys *keys, const char *pattern)
{
    size_t size = strcspn(pattern, "*");
    for (size_t i = 0; i < keys->prefix_count; i++) {
        struct sr_bytes prefix = keys->prefixes[i];
        /* Two prefixes have keys in common exactly if the shorter one begins the longer one. */
        if (memcmp(prefix.data, pattern, prefix.size < size ? prefix.size : size) == 0) {
            return true;
        }
    }
    return false;
}
