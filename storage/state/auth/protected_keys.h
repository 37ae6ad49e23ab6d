/* SPDX-License-Identifier: Apache-2.0
 *
 * The protected keys: those that need a grant, even for the role root (decision 0216).
 *
 * A key is protected if it begins with an entry of audit.read_prefixes, or with the part of a
 * subject pattern before its first star. So the protected keys are ranges, and one lookup decides
 * about any range of a request, whichever keys exist.
 */
#ifndef SR_STORAGE_STATE_AUTH_PROTECTED_KEYS_H
#define SR_STORAGE_STATE_AUTH_PROTECTED_KEYS_H

#include "proto/limits.h"
#include "proto/policy.pb-c.h"
#include "proto/subjects.pb-c.h"
#include "storage/state/auth/key_ranges.h"

/* The policy and the erasure state can have different patterns after a restore. */
#define SR_PROTECTED_PREFIXES_MAX (SR_AUDIT_READS_MAX + 2 * SR_SUBJECT_PATTERNS_MAX)

/* It points into itself, so it must not be copied. */
struct sr_protected_keys {
    struct sr_bytes prefixes[SR_PROTECTED_PREFIXES_MAX]; /* without duplicates */
    size_t prefix_count;
    struct sr_key_ranges ranges; /* joined */
    struct sr_key_ranges others; /* all keys that are not protected; joined */

    struct sr_key_range range_list[SR_PROTECTED_PREFIXES_MAX];
    struct sr_key_range other_list[SR_PROTECTED_PREFIXES_MAX + 1];
    struct sr_buf bytes; /* of the prefixes and their ends */
};

/* Returns the protected keys of these valid states, either of which may be NULL. The result borrows
 * nothing from them. Any thread. */
struct sr_protected_keys *sr_protected_keys_new(const Strongroom__V1__PolicyState *policy,
                                                const Strongroom__ErasureState *erasure);
void sr_protected_keys_free(struct sr_protected_keys *keys); /* accepts NULL */
bool sr_protected_keys_equal(const struct sr_protected_keys *a, const struct sr_protected_keys *b);
/* Whether a protected key begins like @pattern, of which only the part before the first star
 * counts. */
bool sr_protected_keys_overlap_pattern(const struct sr_protected_keys *keys, const char *pattern);

#endif
