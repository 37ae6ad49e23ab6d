/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements later_access.h. The control rows are the only record, because their stamps order the
 * changes of any number of reads. The rules are derived from them again after each change.
 */
#include "node/failover/later_access.h"

#include <stdio.h>

#include "base/check.h"
#include "storage/state/control/values.h"

void sr_later_access_filter(struct sr_bytes rows, struct sr_buf *out)
{
    struct sr_reader reader = sr_reader_of(rows.data, rows.size);
    for (struct sr_control_row row; sr_control_row_read(&reader, &row);) {
        if (row.id[0] == SR_CONTROL_KIND(POLICY) || row.id[0] == SR_CONTROL_KIND(REVOCATION) ||
            row.id[0] == SR_CONTROL_KIND(REVOKED_IDENTITY)) {
            sr_control_row_pack(&row, out);
        }
    }
}

/* Lists the certificates and identities that @rows revoke. A row without a value records a
 * deletion, and revokes nothing. The first byte of a row's ID is its kind. The search has
 * validated the values, so no revocation is skipped as malformed. */
static void list_revoked(struct sr_bytes rows, struct sr_later_access *access)
{
    struct sr_reader reader = sr_reader_of(rows.data, rows.size);
    struct sr_control_row row;
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    while (sr_control_row_read(&reader, &row)) {
        Strongroom__ControlValue *value = NULL;
        sr_arena_reset(&arena);
        bool is_name = row.id[0] == SR_CONTROL_KIND(REVOKED_IDENTITY);
        if ((!is_name && row.id[0] != SR_CONTROL_KIND(REVOCATION)) || row.value.size == 0 ||
            sr_control_value_unpack(&row, &arena, &value, &(struct sr_err){0}) != SR_OK) {
            continue;
        }
        if (is_name) {
            struct sr_identity_rule *rule = &access->identities.list[access->identities.count++];
            (void)snprintf(rule->name, sizeof(rule->name), "%s", value->revoked_identity->name);
            rule->revocation = SR_API_IDENTITY_REVOKED;
        } else {
            sr_buf_append_u64(&access->revoked, value->revocation);
        }
    }
}

/* Sets the rest of @ret from its rows. They are newer than the standby's, so a policy among them
 * replaces its own. */
static void derive_rules(struct sr_later_access *ret)
{
    struct sr_bytes rows = sr_buf_bytes(&ret->rows);
    struct sr_identity_rules *rules = &ret->identities;
    ret->has_policy = sr_control_later_policy(rows, &(struct sr_control_stamp){0}, &ret->policy);
    size_t bindings = ret->has_policy ? ret->policy.cluster.public_keys_count : 0;
    size_t capacity = bindings + 1; /* the spare element avoids an empty allocation */
    struct sr_reader reader = sr_reader_of(rows.data, rows.size);
    for (struct sr_control_row row; sr_control_row_read(&reader, &row);) {
        capacity += row.id[0] == SR_CONTROL_KIND(REVOKED_IDENTITY);
    }
    rules->list = sr_calloc(capacity, sizeof(*rules->list));
    for (size_t i = 0; i < bindings; i++) {
        /* Unpacking the policy has checked them. */
        sr_check(
            sr_binding_parse(ret->policy.cluster.public_keys[i], &rules->list[rules->count++]));
    }
    list_revoked(rows, ret);
    sr_identity_rules_sort(rules);
}

int sr_later_access_update(struct sr_later_access *access, struct sr_store *store,
                           struct sr_bytes found, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf all = {0};
    SR_AUTO(sr_control_changes_close) struct sr_control_changes lacking = {0};
    /* This is read before the comparison, so that a concurrent flush causes another one. */
    uint64_t store_index = sr_store_durable_index(store);
    sr_control_newer(sr_buf_bytes(&access->rows), found, &all);
    /* The comparison reads all rows of the store, which can have one for each subject. */
    if (all.size == 0 && store_index == access->store_index) {
        return SR_OK;
    }
    sr_buf_reserve_wiping(&all, access->rows.size);
    sr_buf_append(&all, access->rows.data, access->rows.size);
    sr_control_merge(&all);
    SR_TRY(sr_control_changes_select(store, sr_buf_bytes(&all), &lacking, err));
    sr_later_access_close(access);
    access->rows = SR_TAKE(lacking.rows);
    access->store_index = store_index;
    derive_rules(access);
    return SR_OK;
}

bool sr_later_access_revokes(const struct sr_later_access *access, const char *name,
                             uint64_t revocation_id,
                             const uint8_t key_fingerprint[SR_KEY_FINGERPRINT_BYTES])
{
    struct sr_reader reader = sr_reader_of(access->revoked.data, access->revoked.size);
    while (sr_reader_left(&reader) > 0) {
        if (sr_read_u64(&reader) == revocation_id) {
            return true;
        }
    }
    return sr_identity_check(&access->identities, name, key_fingerprint) != SR_API_NONE;
}

void sr_later_access_close(struct sr_later_access *access)
{
    sr_buf_wipe(&access->rows);
    sr_buf_close(&access->revoked);
    sr_identity_rules_close(&access->identities);
    sr_policy_close(&access->policy);
    *access = (struct sr_later_access){0};
}
