/* SPDX-License-Identifier: Apache-2.0
 *
 * Appends each entry as a block of its own, with the functions that apply uses.
 */
#include "storage/state/audit/audit_offline.h"

#include <inttypes.h>
#include <string.h>

#include "storage/audit/key_list.h"
#include "storage/state/apply_internal.h"
#include "storage/state/auth/users_state.h"

static int append(struct sr_store *store, const struct sr_audit_origin *origin,
                  const char *operation, const struct sr_buf *detail, struct sr_bytes keys,
                  struct sr_err *err)
{
    struct sr_audit_entry entry = {.time_ms = origin->time_ms,
                                   .fields = {[SR_AUDIT_OPERATION] = sr_bytes_of(operation),
                                              [SR_AUDIT_ACTOR] = sr_bytes_of(origin->actor),
                                              [SR_AUDIT_ADDRESS] = sr_bytes_of(origin->host),
                                              [SR_AUDIT_OUTCOME] = sr_bytes_of("ok"),
                                              [SR_AUDIT_DETAIL] = {detail->data, detail->size},
                                              [SR_AUDIT_KEYS] = keys}};
    SR_TRY(sr_audit_add_entry(store, &entry, err));
    return sr_audit_end_block(store, err);
}

int sr_store_flush_offline(struct sr_store *store, struct sr_err *err)
{
    store->apply.subjects = sr_subjects_point(store->subjects);
    sr_store_publish(store, store->apply.applied_index);
    store->frozen_index = 0;
    (void)sr_store_freeze(store, true);
    return sr_store_flush(store, err);
}

int sr_store_flush_if_full(struct sr_store *store, struct sr_err *err)
{
    sr_store_publish(store, store->apply.applied_index);
    if (!sr_store_freeze(store, false)) {
        return SR_OK;
    }
    sr_store_refresh(store);
    return sr_store_has_space(store)
               ? sr_store_flush(store, err)
               : sr_err_set(err, SR_NO_SPACE, "free disk space is below the reserve");
}

int sr_store_skip_offline(struct sr_store *store, uint64_t time_ms, struct sr_err *err)
{
    struct sr_state *state = &store->apply;
    struct sr_gap gap = {state->revision,
                         sr_first_revision(&state->timeline, state->revision, time_ms)};
    sr_timeline_add_gap(&state->timeline, gap, &state->compact_revision);
    state->revision = gap.until;
    return sr_store_flush_offline(store, err);
}

int sr_audit_record_origin(struct sr_store *store, const struct sr_audit_origin *origin,
                           struct sr_err *err)
{
    const struct sr_system_record *system_record = store->system_records[SR_SYSTEM_AUDIT];
    if (origin->operation == NULL ||
        !(system_record == NULL ? origin->starts_log
                                : system_record->cached[SR_AUDIT_RESTORED] != 0)) {
        return SR_OK;
    }
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    uint64_t from = 0;
    (void)sr_apply_context_of(store);
    SR_TRY(sr_audit_inherit(store, &from, err));
    sr_buf_append(&description.detail, origin->detail, strlen(origin->detail));
    /* A merge can enable authentication without an entry that states the previous setting (decision
     * 0132). A restore has described the end of its audit log already, which can be earlier. */
    if (strcmp(origin->operation, "restore") == 0 &&
        strstr(origin->detail, "was_authenticated=") == NULL) {
        sr_audit_detail(&description, "was_authenticated", "%d", sr_users_auth_enabled(store));
    }
    if (from != 0) {
        sr_audit_detail(&description, "from_cluster", "%016" PRIx64, from);
    }
    sr_audit_detail(&description, "cluster", "%016" PRIx64, store->options.cluster_id);
    sr_audit_keys_add_prefix(&description.keys, SR_AUDIT_PUT, (struct sr_bytes){0});
    SR_TRY(append(store, origin, origin->operation, &description.detail,
                  sr_buf_bytes(&description.keys), err));
    return sr_store_flush_offline(store, err);
}

int sr_audit_record_deletion(struct sr_store *store, const struct sr_audit_origin *origin,
                             const char *cause, struct sr_bytes keys, struct sr_err *err)
{
    if (origin->operation == NULL || store->system_records[SR_SYSTEM_AUDIT] == NULL ||
        keys.size == 0) {
        return SR_OK;
    }
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    (void)sr_apply_context_of(store);
    sr_audit_detail(&description, "cause", "%s", cause);
    return append(store, origin, "restore.delete", &description.detail, keys, err);
}

int sr_audit_record_merge(struct sr_store *store, const struct sr_audit_origin *origin,
                          const struct sr_buf *detail, struct sr_bytes keys, struct sr_err *err)
{
    if (origin->operation == NULL || store->system_records[SR_SYSTEM_AUDIT] == NULL) {
        return SR_OK;
    }
    (void)sr_apply_context_of(store);
    return append(store, origin, "restore.merge", detail, keys, err);
}
