/* SPDX-License-Identifier: Apache-2.0
 *
 * Rows record no level, so it follows from their values. Level 2 added settings and a kind of rule.
 * Each can be in effect, or wait in a pending action. It also added the discard of missing backups,
 * final erasures, approvals, and members of indexes.
 */
#include "storage/state/control/row_level.h"

#include "proto/access_change.h"
#include "proto/level.h"
#include "proto/pending_action.h"
#include "storage/policy/index_definition.h"
#include "storage/state/control/values.h"

static unsigned level_of_settings(Strongroom__V1__PolicySetting *const *settings, size_t count)
{
    SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
    return sr_policy_unpack(settings, count, &policy, &(struct sr_err){0}) == SR_OK
               ? sr_policy_feature_level(&policy)
               : 1;
}

static unsigned level_of_index(const Strongroom__V1__IndexStatus *index)
{
    const Strongroom__V1__IndexCreateRequest definition = sr_index_definition_of(index);
    return index->was_ready ? SR_LEVEL_INDEX_REPAIRS : sr_index_feature_level(&definition);
}

static unsigned level_of_action(const Strongroom__V1__PendingAction *action)
{
    if (action->approver[0] != 0) {
        return SR_LEVEL_APPROVALS;
    }
    if (action->kind_case == SR_ACTION_KIND(POLICY)) {
        return level_of_settings(action->policy->settings, action->policy->n_settings);
    }
    if (action->kind_case == SR_ACTION_KIND(DISCARD)) {
        return action->discard->has_missing_backups ? SR_LEVEL_MISSING_BACKUPS : 1;
    }
    if (action->kind_case == SR_ACTION_KIND(CREATE_INDEX)) {
        return sr_index_feature_level(action->create_index);
    }
    bool changes_rule = action->kind_case == SR_ACTION_KIND(ACCESS) &&
                        action->access->change_case == SR_AUTH_CHANGE_KIND(ROLE_RULE);
    return changes_rule ? sr_rule_feature_level(action->access->role_rule->rule) : 1;
}

static unsigned level_of_row(const struct sr_control_row *row, struct sr_arena *arena)
{
    Strongroom__ControlValue *value = NULL;
    if (sr_control_is_register_kind(row->id[0])) {
        return SR_LEVEL_FINAL_ERASURES;
    }
    if (row->value.size == 0 ||
        sr_control_value_unpack(row, arena, &value, &(struct sr_err){0}) != SR_OK) {
        return 1;
    }
    switch (value->kind_case) {
    case SR_CONTROL_KIND(POLICY):
        return level_of_settings(value->policy->settings, value->policy->n_settings);
    case SR_CONTROL_KIND(RULE):
        return sr_rule_feature_level(value->rule->rule);
    case SR_CONTROL_KIND(PENDING):
        return level_of_action(value->pending);
    case SR_CONTROL_KIND(INDEX):
        return level_of_index(value->index);
    case SR_CONTROL_KIND(ERASURE):
        return value->erasure->is_final ? SR_LEVEL_FINAL_ERASURES : 1;
    default:
        return 1;
    }
}

unsigned sr_control_rows_feature_level(struct sr_bytes rows)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    struct sr_reader reader = sr_reader_of(rows.data, rows.size);
    unsigned highest = 1;
    for (struct sr_control_row row; sr_control_row_read(&reader, &row);) {
        unsigned level = level_of_row(&row, &arena);
        highest = level > highest ? level : highest;
        sr_arena_reset(&arena);
    }
    return highest;
}
