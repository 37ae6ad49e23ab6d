/* SPDX-License-Identifier: Apache-2.0
 *
 * Copies the digests of a remainder from the catalog into a pending action, and later from there
 * into the inherited backups.
 */
#include "storage/state/policy/discard.h"

#include <inttypes.h>
#include <string.h>

#include "storage/state/apply_internal.h"

static void add_backups(struct sr_discard *discard, const Strongroom__SupersededBackups *backups)
{
    Strongroom__V1__PendingDiscard *action = &discard->action;
    for (size_t i = 0; i < backups->n_newest && action->n_manifest_sha256 < SR_DISCARD_DIGESTS_MAX;
         i++) {
        uint8_t *copy = discard->bytes[action->n_manifest_sha256];
        memcpy(copy, backups->newest[i]->sha256.data, SR_SHA256_BYTES);
        discard->digests[action->n_manifest_sha256++] =
            (ProtobufCBinaryData){SR_SHA256_BYTES, copy};
    }
    action->revision = backups->revision > action->revision ? backups->revision : action->revision;
}

enum sr_api_error sr_discard_select(struct sr_store *store, uint64_t cluster_id,
                                    struct sr_discard *ret)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    strongroom__v1__pending_discard__init(&ret->action);
    ret->action.cluster_id = cluster_id;
    ret->action.manifest_sha256 = ret->digests;
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        if (catalog->superseded[i]->cluster_id == cluster_id &&
            sr_backup_remainder(catalog, catalog->superseded[i]) != SR_REMAINDER_NONE) {
            add_backups(ret, catalog->superseded[i]);
        }
    }
    return ret->action.n_manifest_sha256 > 0 ? SR_API_NONE : SR_API_NO_REMAINDER;
}

static bool includes(const Strongroom__V1__PendingDiscard *action, ProtobufCBinaryData digest)
{
    bool is_found = false;
    for (size_t i = 0; !is_found && i < action->n_manifest_sha256; i++) {
        is_found = sr_bytes_equal(sr_bytes_from(action->manifest_sha256[i]), sr_bytes_from(digest));
    }
    return is_found;
}

/* Each survey reorders the targets in the catalog, so the order of the digests means nothing. */
bool sr_discard_equals(const Strongroom__V1__PendingDiscard *a,
                       const Strongroom__V1__PendingDiscard *b)
{
    bool is_equal = a->n_manifest_sha256 == b->n_manifest_sha256;
    for (size_t i = 0; is_equal && i < a->n_manifest_sha256; i++) {
        is_equal = includes(b, a->manifest_sha256[i]);
    }
    return is_equal;
}

void sr_discard_describe(struct sr_store *store, const Strongroom__V1__PendingDiscard *action)
{
    struct sr_audit_description *description = &store->apply_context->audit.description;
    sr_audit_detail(description, "discard", "%016" PRIx64, action->cluster_id);
    sr_audit_detail(description, "until_revision", "%" PRId64, action->revision);
}

int sr_discard_run(struct sr_store *store, const Strongroom__V1__PendingDiscard *action,
                   struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) struct sr_inherited *added = sr_zalloc(sizeof(*added));
    for (size_t i = 0; i < action->n_manifest_sha256; i++) {
        sr_inherited_add(added, action->cluster_id, sr_bytes_from(action->manifest_sha256[i]),
                         true);
    }
    return sr_backup_inherit(store, added, false, err);
}
