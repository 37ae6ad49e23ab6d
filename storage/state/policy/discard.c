/* SPDX-License-Identifier: Apache-2.0
 *
 * Copies the digests of a remainder from the catalog into a pending action, and later from there
 * into the inherited backups.
 */
#include "storage/state/policy/discard.h"

#include <inttypes.h>
#include <string.h>

#include "storage/state/policy/step_internal.h"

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

/* Describes the remainders of @cluster_id at all targets in @ret. SR_API_NO_REMAINDER. */
static enum sr_api_error select_remainders(struct sr_store *store, uint64_t cluster_id,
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
static bool has_same_backups(const Strongroom__V1__PendingAction *a,
                             const Strongroom__V1__PendingAction *b)
{
    bool is_equal = a->discard->n_manifest_sha256 == b->discard->n_manifest_sha256;
    for (size_t i = 0; is_equal && i < a->discard->n_manifest_sha256; i++) {
        is_equal = includes(b->discard, a->discard->manifest_sha256[i]);
    }
    return is_equal;
}

void sr_discard_describe(const struct sr_policy_step *step,
                         const Strongroom__V1__PendingAction *action)
{
    struct sr_audit_description *description = sr_step_entry(step);
    sr_audit_detail(description, "discard", "%016" PRIx64, action->discard->cluster_id);
    sr_audit_detail(description, "until_revision", "%" PRId64, action->discard->revision);
}

int sr_discard_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    const Strongroom__V1__PendingDiscard *discard = action->discard;
    SR_AUTO_PTR(sr_free) struct sr_inherited *added = sr_zalloc(sizeof(*added));
    for (size_t i = 0; i < discard->n_manifest_sha256; i++) {
        sr_inherited_add(added, discard->cluster_id, sr_bytes_from(discard->manifest_sha256[i]),
                         true);
    }
    return sr_backup_inherit(step->store, added, false, step->err);
}

int sr_discard_request(struct sr_policy_step *step, const Strongroom__V1__DiscardRemainder *request)
{
    (void)sr_step_name_entry(step, "policy.discard");
    step->error = select_remainders(step->store, request->cluster_id, &step->discard);
    Strongroom__V1__PendingAction wanted = SR_ACTION(DISCARD, discard, &step->discard.action);
    sr_discard_describe(step, &wanted);
    if (step->error == SR_API_NONE && request->hold_digest != step->next.hold_digest) {
        step->error = SR_API_HOLDS_CHANGED;
    }
    if (step->error != SR_API_NONE) {
        return SR_OK;
    }
    return sr_step_request_action(step, wanted, has_same_backups, sr_discard_carry_out);
}
