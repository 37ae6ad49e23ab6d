/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the protected keys: those that need a grant, even for the role root. Without them, one
 * administrator could read the records of every subject, which is a person with a key prefix of
 * their own (decision 0216). The role root is an implicit grant on all other keys.
 *
 * A key is protected if it begins with an entry of audit.read_prefixes or a subject pattern, up to
 * the first star of that. So the protected keys are ranges, and one lookup decides
 * about any range of a request, whichever keys exist. That can protect more keys than a pattern
 * matches, for which root then needs a grant too.
 */
#ifndef SR_STORAGE_STATE_AUTH_PROTECTED_KEYS_H
#define SR_STORAGE_STATE_AUTH_PROTECTED_KEYS_H

#include "proto/limits.h"
#include "proto/policy.pb-c.h"
#include "proto/subjects.pb-c.h"
#include "storage/state/auth/key_ranges.h"

/* The patterns count twice. After a restore with another policy, the erasure state still has those
 * of the stored subjects, which must stay protected. */
#define SR_PROTECTED_PREFIXES_MAX (SR_AUDIT_READS_MAX + 2 * SR_SUBJECT_PATTERNS_MAX)

/* It points into itself, so it must not be copied. */
struct sr_protected_keys {
    /* The prefixes are compared with patterns. `ranges` decides whether a new grant reaches
     * protected keys, and must wait for confirmation. `others` is added to the permissions of
     * root's users, so that the checks need no exception for that role. */
    struct sr_bytes prefixes[SR_PROTECTED_PREFIXES_MAX]; /* without duplicates */
    size_t prefix_count;
    struct sr_key_ranges ranges; /* joined */
    struct sr_key_ranges others; /* all keys that are not protected; joined */

    /* The memory of the fields above. A gap can precede each protected range, and one more can
     * follow the last. */
    struct sr_key_range range_list[SR_PROTECTED_PREFIXES_MAX];
    struct sr_key_range other_list[SR_PROTECTED_PREFIXES_MAX + 1];
    struct sr_buf bytes; /* of the prefixes and their ends */
};

/* Returns the protected keys of these valid states, either of which may be NULL, as in a new store.
 * Valid states cannot exceed SR_PROTECTED_PREFIXES_MAX, which would abort. The result borrows
 * nothing from them, so a caller can keep it while the states, which change far more often than the
 * prefixes, are replaced. Any thread. */
struct sr_protected_keys *sr_protected_keys_new(const Strongroom__V1__PolicyState *policy,
                                                const Strongroom__ErasureState *erasure);
void sr_protected_keys_free(struct sr_protected_keys *keys); /* accepts NULL */
/* Whether both have the same prefixes in the same order, so that permissions that were computed
 * from one are valid for the other. Another order counts as a difference, which only costs
 * computing them again. */
bool sr_protected_keys_equal(const struct sr_protected_keys *a, const struct sr_protected_keys *b);
/* Whether a protected key begins like @pattern, of which only the part before the first star
 * counts. An index or a compression dictionary with that pattern could then reveal protected
 * records to an administrator. */
bool sr_protected_keys_overlap_pattern(const struct sr_protected_keys *keys, const char *pattern);

#endif
