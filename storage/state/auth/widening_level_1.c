/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the test by which release 0.9.0 makes the loss of a role wait, because all members must
 * apply a command alike during an upgrade. That level has no patterns, and require-attribution is
 * its only restriction. Never change the results.
 */
#include "storage/state/auth/widening_level_1.h"

#include <string.h>

#include "base/alloc.h"
#include "base/cleanup.h"
#include "proto/message.h"
#include "storage/state/auth/users_lists.h"

/* The joined ranges in scope on which a role requires attribution. Calls for those keys must state
 * an end user and a purpose for the audit log. */
struct attributed {
    struct sr_key_ranges ranges;
    struct sr_buf successors; /* the ends of single keys */
};

static void attributed_close(struct attributed *attributed)
{
    sr_free(attributed->ranges.list);
    sr_buf_close(&attributed->successors);
}

static struct attributed attributed_of(const struct sr_key_ranges *keys,
                                       const Strongroom__Role *role)
{
    struct attributed attributed = {.ranges.list =
                                        sr_calloc(role->n_rules + 1, sizeof(struct sr_key_range))};
    /* In a set, a single key needs an explicit end, which is that key followed by a zero byte. All
     * ends get their space at once, because a growing buffer could move under the ranges. Nothing
     * depends on the spare byte here, or on the spare range above. */
    size_t bytes = 1;
    for (size_t i = 0; i < role->n_rules; i++) {
        bytes += role->rules[i]->key.len + 1;
    }
    uint8_t *successor = sr_buf_extend(&attributed.successors, bytes);
    for (size_t i = 0; i < role->n_rules; i++) {
        const Strongroom__V1__Rule *rule = role->rules[i];
        if (rule->kind == STRONGROOM__V1__RULE__KIND__REQUIRE_ATTRIBUTION &&
            sr_key_ranges_overlap_rule(keys, rule)) {
            attributed.ranges.list[attributed.ranges.count++] = sr_key_range_of(
                sr_bytes_from(rule->key), sr_bytes_from(rule->range_end), successor);
            successor += rule->key.len + 1;
        }
    }
    sr_key_ranges_join(&attributed.ranges);
    return attributed;
}

/* Overlap is enough for @lifted, but @kept must contain the range, because a single key that loses
 * the requirement widens access. This can err only toward making a change wait. */
static bool is_exposed(const struct attributed *lifted, const struct attributed *kept,
                       ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    struct sr_key_range range = sr_key_range_of(sr_bytes_from(key), sr_bytes_from(range_end), NULL);
    return sr_key_ranges_overlap(&lifted->ranges, &range) &&
           !sr_key_ranges_contain(&kept->ranges, &range);
}

/* Whether @role permits anything in the @lifted ranges without requiring attribution itself. */
static bool exposes(const struct sr_key_ranges *keys, const Strongroom__Role *role,
                    const struct attributed *lifted)
{
    SR_AUTO(attributed_close) struct attributed kept = attributed_of(keys, role);
    for (size_t i = 0; i < role->n_permissions; i++) {
        if (is_exposed(lifted, &kept, role->permissions[i]->key, role->permissions[i]->range_end)) {
            return true;
        }
    }
    for (size_t i = 0; i < role->n_rules; i++) {
        const Strongroom__V1__Rule *rule = role->rules[i];
        if (rule->kind == STRONGROOM__V1__RULE__KIND__ERASE &&
            is_exposed(lifted, &kept, rule->key, rule->range_end)) {
            return true;
        }
    }
    return false;
}

bool sr_level_1_lifts_attribution(const Strongroom__AuthState *users,
                                  const struct sr_key_ranges *keys, const Strongroom__Role *lost,
                                  const char *user_name)
{
    if (lost == NULL) {
        return false;
    }
    SR_AUTO(attributed_close) struct attributed lifted = attributed_of(keys, lost);
    /* Each role is examined once, however many users have it. The result is the same for all of
     * them, because it ignores whether a third role still requires attribution. That can only make
     * a change wait. */
    SR_AUTO_PTR(sr_free) bool *is_examined = sr_calloc(users->n_roles, sizeof(bool));
    for (size_t i = 0; lifted.ranges.count > 0 && i < users->n_users; i++) {
        const Strongroom__User *user = users->users[i];
        bool loses = false;
        if (user_name == NULL || strcmp(user->name, user_name) == 0) {
            (void)sr_users_find_name(user->roles, user->n_roles, lost->name, &loses);
        }
        for (size_t k = 0; loses && k < user->n_roles; k++) {
            bool found = false;
            size_t at = sr_users_find_role(users, user->roles[k], &found);
            /* The role root can be granted without having been created, and then lists no
             * permissions. Those of the lost role go away together with its rule. */
            if (!found || users->roles[at] == lost || is_examined[at]) {
                continue;
            }
            is_examined[at] = true;
            if (exposes(keys, users->roles[at], &lifted)) {
                return true;
            }
        }
    }
    return false;
}
