/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists what a policy or a change of access would do, for the person who must confirm it. The
 * command and Review.ListPending both show these lists. The functions use only their arguments.
 * Their cost can be the product of the numbers of changes and users, so they must not run on an
 * event loop.
 *
 * Each appends one object for each change to the JSON array @changes. The command prints them, so
 * they can only gain fields:
 *
 *    a setting   {path, from, to, weakens}; `from` or `to` can be null
 *    any other   {path, change, weakens, effects: [TEXT], omitted_effects?, built_in_role?}
 *
 * `change` and `effects` are escaped for display, and never have the hash of a password.
 */
#ifndef SR_STORAGE_STATE_REVIEW_CHANGES_H
#define SR_STORAGE_STATE_REVIEW_CHANGES_H

#include <jansson.h>

#include "proto/policy.pb-c.h"
#include "storage/policy/policy.h"

/* The cluster to which the changes would apply. */
struct sr_review_basis {
    const Strongroom__V1__PolicyState *state;
    const Strongroom__AuthState *users;
    size_t
        effect_bytes_max; /* of one list; further effects are only counted, in `omitted_effects` */
};

/* Whether sr_review_policy reads basis->users for @policy. Otherwise that may be NULL. */
bool sr_review_needs_users(const struct sr_policy *policy);

/* These two fail only if this version cannot read the policy of basis->state. */
int sr_review_policy(const struct sr_review_basis *basis, const struct sr_policy *to,
                     json_t *changes, struct sr_err *err);
int sr_review_access_change(const struct sr_review_basis *basis,
                            const Strongroom__AuthChange *change, json_t *changes,
                            struct sr_err *err);
/* Lists the creation of @index, which is on protected keys. This is cheap. */
void sr_review_index(const Strongroom__V1__IndexCreateRequest *index, json_t *changes);

/* Returns the value of a setting as a new string, or as null for NULL. */
json_t *sr_review_value(const char *value);

#endif
