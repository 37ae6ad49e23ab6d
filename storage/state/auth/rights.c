/* SPDX-License-Identifier: Apache-2.0
 *
 * Merges roles in two passes. The first counts their permissions and rules, so that all sets can
 * share their allocations, and the second adds each to the sets that it belongs to.
 */
#include "storage/state/auth/rights.h"

#include <string.h>

#include "base/alloc.h"
#include "proto/message.h"
#include "storage/state/auth/users_lists.h"

static const Strongroom__Role *find_role(const Strongroom__AuthState *users, const char *name)
{
    bool found = false;
    size_t at = sr_users_find_role(users, name, &found);
    return found ? users->roles[at] : NULL;
}

static bool grants(const Authpb__Permission *permission, enum sr_right right)
{
    return permission->permtype == AUTHPB__PERMISSION__TYPE__READWRITE ||
           permission->permtype == (right == SR_RIGHT_READ ? AUTHPB__PERMISSION__TYPE__READ
                                                           : AUTHPB__PERMISSION__TYPE__WRITE);
}

/* Returns the number of permissions and rules in @roles. @ret_bytes gets the space for
 * their successors: the range of a single key ends at that key followed by a zero byte. */
static size_t count_permissions(const Strongroom__AuthState *users, struct sr_role_names roles,
                                size_t *ret_bytes)
{
    size_t count = 0;
    *ret_bytes = 0;
    for (size_t i = 0; i < roles.count; i++) {
        const Strongroom__Role *role = find_role(users, roles.list[i]);
        for (size_t k = 0; role != NULL && k < role->n_permissions; k++) {
            *ret_bytes += role->permissions[k]->key.len + 1;
            count++;
        }
        for (size_t k = 0; role != NULL && k < role->n_rules; k++) {
            *ret_bytes += role->rules[k]->key.len + 1;
            count++;
        }
    }
    return count;
}

/* Whether a rule of @kind belongs to @set. */
static bool is_in_set(Strongroom__V1__Rule__Kind kind, unsigned set)
{
    switch (set) {
    case SR_RIGHT_READ:
        return sr_rule_kind_permits(kind, AUTHPB__PERMISSION__TYPE__READ);
    case SR_RIGHT_WRITE:
        return sr_rule_kind_permits(kind, AUTHPB__PERMISSION__TYPE__WRITE);
    case SR_RIGHT_ERASE:
        return kind == STRONGROOM__V1__RULE__KIND__ERASE;
    case SR_NEEDS_ATTRIBUTION:
        return sr_rule_kind_restricts(kind);
    case SR_NEEDS_VERIFICATION:
        return kind == STRONGROOM__V1__RULE__KIND__REQUIRE_VERIFIED_END_USER ||
               kind == STRONGROOM__V1__RULE__KIND__REQUIRE_PERMITTED_END_USER;
    default:
        return kind == STRONGROOM__V1__RULE__KIND__REQUIRE_PERMITTED_END_USER;
    }
}

static void add_rule(const Strongroom__V1__Rule *rule, struct sr_key_set *set, uint8_t *successor)
{
    if (sr_rule_has_pattern(rule)) {
        set->patterns[set->pattern_count++] = rule->pattern;
    } else {
        set->ranges.list[set->ranges.count++] =
            sr_key_range_of(sr_bytes_from(rule->key), sr_bytes_from(rule->range_end), successor);
    }
}

static void add_role(const Strongroom__Role *role, struct sr_rights *rights, uint8_t **successor)
{
    for (size_t i = 0; i < role->n_permissions; i++) {
        const Authpb__Permission *permission = role->permissions[i];
        struct sr_key_range range = sr_key_range_of(
            sr_bytes_from(permission->key), sr_bytes_from(permission->range_end), *successor);
        *successor += permission->key.len + 1;
        for (enum sr_right right = SR_RIGHT_READ; right <= SR_RIGHT_WRITE; right++) {
            struct sr_key_ranges *ranges = &rights->of[right].ranges;
            if (grants(permission, right)) {
                ranges->list[ranges->count++] = range;
            }
        }
    }
    for (size_t i = 0; i < role->n_rules; i++) {
        for (unsigned set = 0; set < SR_KEY_SETS; set++) {
            if (is_in_set(role->rules[i]->kind, set)) {
                add_rule(role->rules[i], &rights->of[set], *successor);
            }
        }
        *successor += role->rules[i]->key.len + 1;
    }
}

size_t sr_rights_merge(const Strongroom__AuthState *users, struct sr_role_names roles,
                       const struct sr_key_ranges *implied, struct sr_rights *ret)
{
    size_t bytes = 0;
    size_t count = count_permissions(users, roles, &bytes) + implied->count;
    *ret = (struct sr_rights){.is_ready = true, .successors = sr_alloc(bytes + 1)};
    struct sr_key_range *lists = sr_calloc(SR_KEY_SETS * count + 1, sizeof(*lists));
    const char **patterns = sr_calloc(SR_KEY_SETS * count + 1, sizeof(char *));
    for (size_t set = 0; set < SR_KEY_SETS; set++) {
        ret->of[set].ranges.list = lists + set * count;
        ret->of[set].patterns = patterns + set * count;
    }
    /* Root gets no ranges for erasing. Subjects lie outside the implied ranges, and
     * sr_access_authorize permits root's erasures by the role itself. */
    for (enum sr_right right = SR_RIGHT_READ; implied->count > 0 && right <= SR_RIGHT_WRITE;
         right++) {
        memcpy(ret->of[right].ranges.list, implied->list, implied->count * sizeof(*lists));
        ret->of[right].ranges.count = implied->count;
    }
    uint8_t *successor = ret->successors;
    for (size_t i = 0; i < roles.count; i++) {
        const Strongroom__Role *role = find_role(users, roles.list[i]);
        /* The role root can be granted without having been created. */
        if (role != NULL) {
            add_role(role, ret, &successor);
        }
    }
    for (size_t set = 0; set < SR_KEY_SETS; set++) {
        sr_key_ranges_join(&ret->of[set].ranges);
    }
    return count;
}

void sr_rights_close(struct sr_rights *rights)
{
    sr_free(rights->of[0].ranges.list); /* one allocation for all sets, like the next */
    sr_free(rights->of[0].patterns);
    sr_free(rights->successors);
    *rights = (struct sr_rights){0};
}
