/* SPDX-License-Identifier: Apache-2.0
 *
 * Removes from an old state of users and roles the access that was revoked since, so that a restore
 * to an earlier point revives no credential (decision 0129). Any thread.
 */
#ifndef SR_STORAGE_STATE_AUTH_USERS_NARROW_H
#define SR_STORAGE_STATE_AUTH_USERS_NARROW_H

#include "base/buf.h"
#include "base/err.h"

/* How much access was removed. */
struct sr_users_narrowed {
    uint64_t users;     /* that were deleted */
    uint64_t grants;    /* of roles to users, and of permissions to roles, that were revoked */
    uint64_t passwords; /* that were changed; these users have none now */
};

/* Appends to @out a packed AuthState with only the access that both @old and @newest give. Both are
 * packed states of one lineage. The result is @old if @newest is empty, and @newest if only that
 * has authentication enabled. SR_CORRUPT. */
int sr_users_narrow(struct sr_bytes old, struct sr_bytes newest, struct sr_buf *out,
                    struct sr_users_narrowed *ret, struct sr_err *err);

#endif
