/* SPDX-License-Identifier: Apache-2.0
 *
 * Merges the permissions and rules of several roles into sets of keys. Their ranges are sorted and
 * joined, so a check is one binary search, and a request may span several grants. Patterns cannot
 * be merged, so a check tries each in turn. These functions use only their arguments.
 */
#ifndef SR_STORAGE_STATE_AUTH_RIGHTS_H
#define SR_STORAGE_STATE_AUTH_RIGHTS_H

#include "storage/state/auth/key_ranges.h"
#include "storage/state/auth/users.h"

/* Besides one set of keys for each right, a user has the set in which its calls need attribution:
 * they must state an end user and a purpose for the audit log. In the next set, that end user must
 * also be verified, and in the last, their own roles must permit the call. Each of these three
 * includes the next. */
enum {
    SR_NEEDS_ATTRIBUTION = SR_RIGHT_ERASE + 1,
    SR_NEEDS_VERIFICATION,
    SR_NEEDS_PERMISSION,
    SR_KEY_SETS
};

struct sr_key_set {
    struct sr_key_ranges ranges;
    const char **patterns;
    size_t pattern_count;
};

struct sr_rights {
    bool is_ready;
    struct sr_key_set of[SR_KEY_SETS]; /* by enum sr_right, and the three above */
    uint8_t *successors;               /* the ends of single keys */
};

/* Sets @ret to the rights that @roles have in @users, and to reading and writing @implied. @ret
 * borrows from both. A role that does not exist adds nothing. Returns the number of permissions,
 * rules, and implied ranges, to which the memory of @ret is proportional. */
size_t sr_rights_merge(const Strongroom__AuthState *users, struct sr_role_names roles,
                       const struct sr_key_ranges *implied, struct sr_rights *ret);
/* Frees the memory of @rights, and zeroes it. */
void sr_rights_close(struct sr_rights *rights);

#endif
