/* SPDX-License-Identifier: Apache-2.0
 *
 * Names the rules of issuers, so that nodes and the command show them alike. A list owns only the
 * names and identities of its rules.
 */
#include "storage/policy/holders.h"

#include "base/alloc.h"
#include "base/buf.h"
#include "proto/identity.h"

/* Names the accounts of @issuer that match @rule, or with NULL all. The caller frees the result. */
static char *name_accounts(const struct sr_issuer *issuer, const struct sr_issuer_rule *rule)
{
    struct sr_buf name = {0};
    sr_buf_append_text(&name, SR_TOKEN_IDENTITY_PREFIX);
    sr_buf_append_text(&name, issuer->name);
    sr_buf_append_text(&name, ":" SR_ALL_ACCOUNTS);
    if (rule != NULL) {
        sr_buf_append_text(&name, " with ");
        sr_buf_append_text(&name, rule->test.claim);
        sr_buf_append_text(&name, "=");
        sr_buf_append_text(&name, rule->test.value);
        sr_buf_append_text(&name, rule->end_users_only ? " (as end users)" : "");
    }
    sr_buf_append_u8(&name, 0);
    return (char *)name.data;
}

static void add_rules(struct sr_holders *holders, const struct sr_issuer *issuer)
{
    for (unsigned i = 0; i < issuer->rules_count; i++) {
        const struct sr_issuer_rule *rule = &issuer->rules[i];
        holders->list[holders->count++] =
            (struct sr_holder){.name = name_accounts(issuer, rule),
                               .identity = name_accounts(issuer, NULL),
                               .roles = rule->roles,
                               .role_count = rule->roles_count,
                               .issuer = issuer,
                               .rule = rule};
    }
}

struct sr_holders sr_holders_of(const Strongroom__AuthState *users, const struct sr_policy *policy)
{
    size_t count = users->n_users;
    for (unsigned i = 0; i < policy->auth.issuers_count; i++) {
        count += policy->auth.issuers[i].rules_count;
    }
    struct sr_holders holders = {.list = sr_calloc(count + 1, sizeof(struct sr_holder))};
    for (size_t i = 0; i < users->n_users; i++) {
        const Strongroom__User *user = users->users[i];
        holders.list[holders.count++] = (struct sr_holder){.name = user->name,
                                                           .identity = user->name,
                                                           .roles = user->roles,
                                                           .role_count = user->n_roles};
    }
    for (unsigned i = 0; i < policy->auth.issuers_count; i++) {
        add_rules(&holders, &policy->auth.issuers[i]);
    }
    return holders;
}

void sr_holders_close(struct sr_holders *holders)
{
    for (size_t i = 0; i < holders->count; i++) {
        if (holders->list[i].rule != NULL) {
            sr_free(holders->list[i].name);
            sr_free(holders->list[i].identity);
        }
    }
    sr_free(holders->list);
    *holders = (struct sr_holders){0};
}

bool sr_holder_has_role(const struct sr_holder *holder, const char *role)
{
    return sr_policy_lists(holder->roles, holder->role_count, role);
}
