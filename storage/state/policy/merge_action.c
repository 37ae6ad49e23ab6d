/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates and compares the requests to finish a merge, and adds their digests to the catalog.
 */
#include "storage/state/policy/merge_action.h"

#include <inttypes.h>
#include <string.h>

#include "storage/state/backup/remainder.h"
#include "storage/state/policy/revocations.h"
#include "storage/state/policy/step_internal.h"

bool sr_merge_action_is_valid(const Strongroom__V1__PendingMerge *merge)
{
    bool is_valid = merge->base.n_unknown_fields == 0 && merge->cluster_id != 0 &&
                    strlen(merge->target) <= SR_BACKUP_NAME_BYTES_MAX &&
                    merge->n_manifest_sha256 <= SR_NEWEST_BACKUPS_MAX &&
                    merge->n_revocations <= SR_REVOKED_PER_COMMAND_MAX;
    for (size_t i = 0; is_valid && i < merge->n_manifest_sha256; i++) {
        is_valid = merge->manifest_sha256[i].len == SR_SHA256_BYTES;
    }
    return is_valid;
}

/* Whether both have the same digests and revocations, in the same order. */
static bool is_same_merge(const Strongroom__V1__PendingAction *one,
                          const Strongroom__V1__PendingAction *other)
{
    const Strongroom__V1__PendingMerge *a = one->merge;
    const Strongroom__V1__PendingMerge *b = other->merge;
    bool is_equal =
        a->n_manifest_sha256 == b->n_manifest_sha256 && a->n_revocations == b->n_revocations;
    for (size_t i = 0; is_equal && i < a->n_manifest_sha256; i++) {
        is_equal = sr_bytes_equal(sr_bytes_from(a->manifest_sha256[i]),
                                  sr_bytes_from(b->manifest_sha256[i]));
    }
    for (size_t i = 0; is_equal && i < a->n_revocations; i++) {
        is_equal = a->revocations[i] == b->revocations[i];
    }
    return is_equal;
}

static bool is_inherited(const Strongroom__BackupCatalog *catalog, ProtobufCBinaryData digest)
{
    bool is_found = false;
    for (size_t i = 0; !is_found && i < catalog->n_inherited; i++) {
        is_found = sr_bytes_equal(sr_bytes_from(catalog->inherited[i]->manifest_sha256),
                                  sr_bytes_from(digest));
    }
    return is_found;
}

static bool is_revoked(const Strongroom__V1__PolicyState *state, uint64_t id)
{
    bool is_found = false;
    for (size_t i = 0; !is_found && i < state->n_revoked; i++) {
        is_found = state->revoked[i] == id;
    }
    return is_found;
}

/* Whether @merge names a backup that is still unread, or a revocation that @state lacks. */
static bool changes_anything(struct sr_store *store, const Strongroom__V1__PolicyState *state,
                             const Strongroom__V1__PendingMerge *merge)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    bool has_effect = false;
    for (size_t i = 0; !has_effect && i < merge->n_manifest_sha256; i++) {
        has_effect = !is_inherited(catalog, merge->manifest_sha256[i]);
    }
    for (size_t i = 0; !has_effect && i < merge->n_revocations; i++) {
        has_effect = !is_revoked(state, merge->revocations[i]);
    }
    return has_effect;
}

void sr_merge_action_describe(const struct sr_policy_step *step,
                              const Strongroom__V1__PendingAction *action)
{
    struct sr_audit_description *description = sr_step_entry(step);
    sr_audit_detail(description, "merge", "%016" PRIx64, action->merge->cluster_id);
    sr_audit_detail_text(description, "target", action->merge->target);
    sr_audit_detail(description, "revocations", "%zu", action->merge->n_revocations);
}

int sr_merge_action_inherit(struct sr_store *store, const Strongroom__V1__PendingMerge *merge,
                            struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) struct sr_inherited *added = sr_zalloc(sizeof(*added));
    for (size_t i = 0; i < merge->n_manifest_sha256; i++) {
        sr_inherited_add(added, merge->cluster_id, sr_bytes_from(merge->manifest_sha256[i]), false);
    }
    return added->count > 0 ? sr_backup_inherit(store, added, false, err) : SR_OK;
}

int sr_merge_action_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    const Strongroom__V1__PendingMerge *merge = action->merge;
    (void)sr_revocations_add(&step->next, merge->revocations, merge->n_revocations);
    step->revoked = step->next.revoked;
    return sr_merge_action_inherit(step->store, merge, step->err);
}

int sr_merge_action_request(struct sr_policy_step *step, Strongroom__V1__PendingMerge *merge)
{
    (void)sr_step_name_entry(step, "policy.merge");
    if (!sr_merge_action_is_valid(merge)) {
        step->error = SR_API_BACKUP_INVALID;
        return SR_OK;
    }
    Strongroom__V1__PendingAction wanted = SR_ACTION(MERGE, merge, merge);
    sr_merge_action_describe(step, &wanted);
    if (!changes_anything(step->store, &step->next, merge)) {
        return SR_OK; /* the command was repeated */
    }
    return sr_step_request_action(step, wanted, is_same_merge, sr_merge_action_carry_out);
}
