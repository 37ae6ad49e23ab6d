/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the audit entries of a restore, a recovery, or an import. These fill a store before any
 * node runs, so there is no command from which apply could derive an entry. The audit log must
 * still show who has created the records, and what was deleted or merged on the way.
 *
 * The entries go through the functions that apply uses, and so continue the same hash chain. This
 * file also flushes such a store, which has no flush thread, and whose applied index stands still.
 */
#include "storage/state/audit/audit_offline.h"

#include <inttypes.h>
#include <string.h>

#include "storage/audit/key_list.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/core/context.h"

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
    /* Apply ends the block after each Raft log entry. Offline there is none, and a flush would omit
     * a block that is still open. */
    return sr_audit_end_block(store, err);
}

int sr_store_flush_offline(struct sr_store *store, struct sr_err *err)
{
    /* The table of subject keys is stored separately. The flushed state must name its current
     * point, including the changes that were made offline. */
    store->apply.subjects = sr_subjects_point(store->subjects);
    /* The index stays the same, but publishing also closes the writer's view. A freeze, which hands
     * the changes in memory (the memtable) to the flush, takes an open view for a half-applied
     * entry, and does nothing. */
    sr_store_publish(store, store->apply.applied_index);
    /* Even a forced freeze skips a memtable that is not full if the applied index is that of the
     * last freeze. Offline changes do not advance that index, so they would not reach the disk. */
    store->frozen_index = 0;
    (void)sr_store_freeze(store, true);
    return sr_store_flush(store, err);
}

/* A long load calls this regularly. Without a flush thread, the memtable would otherwise grow to
 * the size of all the data. */
int sr_store_flush_if_full(struct sr_store *store, struct sr_err *err)
{
    sr_store_publish(store, store->apply.applied_index);
    if (!sr_store_freeze(store, false)) {
        return SR_OK;
    }
    /* sr_store_has_space uses the last measurement of the disk, which no flush thread renews
     * here. */
    sr_store_refresh(store);
    return sr_store_has_space(store)
               ? sr_store_flush(store, err)
               : sr_err_set(err, SR_NO_SPACE, "free disk space is below the reserve");
}

int sr_store_skip_offline(struct sr_store *store, uint64_t time_ms, int64_t shown_revision,
                          struct sr_err *err)
{
    struct sr_state *state = &store->apply;
    /* The previous cluster may have used later revisions than this state has. Continuing far above
     * them keeps a client from seeing one revision with two meanings (decision 0147). */
    int64_t highest = shown_revision > state->revision ? shown_revision : state->revision;
    struct sr_gap gap = {state->revision, sr_first_revision(&state->timeline, highest, time_ms)};
    /* The timeline holds only the latest gaps. If it forgets one, it raises the compact revision
     * past it, so that those revisions stay unreadable. */
    sr_timeline_add_gap(&state->timeline, gap, &state->compact_revision);
    state->revision = gap.until;
    return sr_store_flush_offline(store, err);
}

int sr_audit_record_origin(struct sr_store *store, const struct sr_audit_origin *origin,
                           struct sr_err *err)
{
    /* An audit state counts as restored while it has another cluster's ID. sr_audit_inherit
     * replaces that ID, so a second call records nothing. A state without an audit log gets one
     * only with starts_log, which shows that the new cluster's policy enables auditing. An
     * inherited log gets the entry even if its auditing is disabled, and thus shows where the other
     * cluster's entries end. */
    const struct sr_system_record *system_record = store->system_records[SR_SYSTEM_AUDIT];
    if (origin->operation == NULL ||
        !(system_record == NULL ? origin->starts_log : system_record->cached.is_audit_restored)) {
        return SR_OK;
    }
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    uint64_t from = 0;
    SR_TRY(sr_audit_inherit(store, &from, err));
    sr_buf_append(&description.detail, origin->detail, strlen(origin->detail));
    /* A search needs to know whether authentication was enabled before this entry (decision 0132),
     * and a merge of later users can enable it without stating that. If the restore has supplied
     * the detail, that one stays: it describes the end of the restored audit log, which can be
     * earlier than this state. */
    if (strcmp(origin->operation, "restore") == 0 &&
        strstr(origin->detail, "was_authenticated=") == NULL) {
        sr_audit_detail(&description, "was_authenticated", "%d", sr_users_auth_enabled(store));
    }
    /* The earlier entries of the chain are that cluster's. The ID is 0 if the log starts here.
     * A promotion leaves the ID in the audit state unchanged, so the caller's takes precedence. */
    if (from != 0) {
        from = origin->from_cluster_id != 0 ? origin->from_cluster_id : from;
        sr_audit_detail(&description, "from_cluster", "%016" PRIx64, from);
    }
    sr_audit_detail(&description, "cluster", "%016" PRIx64, store->options.cluster_id);
    /* The empty prefix covers all keys, so a search for the writers of any record finds this. */
    sr_audit_keys_add_prefix(&description.keys, SR_AUDIT_PUT, (struct sr_bytes){0});
    SR_TRY(append(store, origin, origin->operation, &description.detail,
                  sr_buf_bytes(&description.keys), err));
    return sr_store_flush_offline(store, err);
}

/* This function and the next do not flush, because a promotion of standbys also calls them in
 * apply. It sets origin->operation to NULL while auditing is disabled. Without an audit state,
 * there is no chain to continue, and no key for the salt of a block. */
int sr_audit_record_deletion(struct sr_store *store, const struct sr_audit_origin *origin,
                             const char *cause, struct sr_bytes keys, struct sr_err *err)
{
    if (origin->operation == NULL || store->system_records[SR_SYSTEM_AUDIT] == NULL ||
        keys.size == 0) {
        return SR_OK;
    }
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    sr_audit_detail(&description, "cause", "%s", cause);
    return append(store, origin, "restore.delete", &description.detail, keys, err);
}

/* Unlike a deletion, a merge is recorded even without keys, because it can concern a user or a
 * role. */
int sr_audit_record_merge(struct sr_store *store, const struct sr_audit_origin *origin,
                          const struct sr_buf *detail, struct sr_bytes keys, struct sr_err *err)
{
    if (origin->operation == NULL || store->system_records[SR_SYSTEM_AUDIT] == NULL) {
        return SR_OK;
    }
    return append(store, origin, "restore.merge", detail, keys, err);
}
