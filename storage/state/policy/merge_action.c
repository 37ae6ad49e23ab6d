/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates and compares the requests to finish a merge, and adds their digests to the catalog.
 */
#include "storage/state/policy/merge_action.h"

#include <inttypes.h>
#include <string.h>

#include "storage/state/apply_internal.h"
#include "storage/state/backup/remainder.h"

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

bool sr_merge_action_equals(const Strongroom__V1__PendingMerge *a,
                            const Strongroom__V1__PendingMerge *b)
{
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

bool sr_merge_action_has_effect(struct sr_store *store, const Strongroom__V1__PolicyState *state,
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

void sr_merge_action_describe(struct sr_store *store, const Strongroom__V1__PendingMerge *merge)
{
    struct sr_audit_description *description = &store->apply_context->audit.description;
    sr_audit_detail(description, "merge", "%016" PRIx64, merge->cluster_id);
    sr_audit_detail_text(description, "target", merge->target);
    sr_audit_detail(description, "revocations", "%zu", merge->n_revocations);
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
