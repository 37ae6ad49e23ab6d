/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists everything that holds roles. The accounts of an issuer are not users, so a review of the
 * users alone would miss them. The cluster does not know those accounts either, so each rule of an
 * issuer stands for all that it matches. The functions use only their arguments.
 */
#ifndef SR_STORAGE_POLICY_HOLDERS_H
#define SR_STORAGE_POLICY_HOLDERS_H

#include "proto/users.pb-c.h"
#include "storage/policy/policy.h"

/* A user, or a rule of an issuer. Names need not be unique, printable, or UTF-8. */
struct sr_holder {
    char *name;     /* of a rule: "oidc:ISSUER:* with CLAIM=VALUE" */
    char *identity; /* whose revocation denies it entirely; of a rule: "oidc:ISSUER:*" */
    char **roles;
    size_t role_count;
    const struct sr_issuer *issuer; /* NULL for a user, like the rule */
    const struct sr_issuer_rule *rule;
};

struct sr_holders {
    struct sr_holder *list; /* the users, and then the rules */
    size_t count;
};

/* The result borrows from both arguments. The caller closes it. */
struct sr_holders sr_holders_of(const Strongroom__AuthState *users, const struct sr_policy *policy);
void sr_holders_close(struct sr_holders *holders);

bool sr_holder_has_role(const struct sr_holder *holder, const char *role);

#endif
