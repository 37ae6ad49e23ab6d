/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives up a remainder: the backups and subject keys that a superseded cluster has left at the
 * backup targets, and whose contents this cluster lacks. Those keys keep erasures incomplete, but
 * can be the only keys of some records. So a discard waits for a second administrator (decision
 * 0205).
 *
 * 1. The request copies the digests of the remainder's newest manifests from the backup catalog
 *    into a pending action. A backup that is found later was not reviewed, and is not covered.
 * 2. Carrying the action out marks those backups as inherited. Apply deletes nothing itself. The
 *    members later delete the subject keys of inherited backups.
 *
 * A discard also gives up the last backups of that cluster if a takeover has found them missing.
 * Erasures wait for that, so that their legal holds can first be placed again (decision 0398).
 */
#include "storage/state/policy_change/discard.h"

#include <inttypes.h>
#include <string.h>

#include "proto/rejection.h"
#include "storage/state/erasure/former_clusters.h"
#include "storage/state/policy_change/step_internal.h"

/* A manifest is chained to the earlier ones, so the newest stand for all. Backups that do not fit
 * into the action stay a remainder, and need another discard. */
static void add_backups(struct sr_discard *discard, const Strongroom__SupersededBackups *backups)
{
    Strongroom__V1__PendingDiscard *action = &discard->action;
    for (size_t i = 0; i < backups->n_newest && action->n_manifest_sha256 < SR_DISCARD_DIGESTS_MAX;
         i++) {
        /* The action outlives the caller's reference to the catalog. */
        uint8_t *copy = discard->bytes[action->n_manifest_sha256];
        memcpy(copy, backups->newest[i]->sha256.data, SR_SHA256_BYTES);
        discard->digests[action->n_manifest_sha256++] =
            (ProtobufCBinaryData){SR_SHA256_BYTES, copy};
    }
    /* The revision selects nothing. It shows the confirming administrator and the audit log how far
     * the discarded writes reach. */
    action->revision = backups->revision > action->revision ? backups->revision : action->revision;
}

/* Describes the remainders of @cluster_id at all targets in @ret. Erasures stay incomplete while
 * any target has the keys, so one action covers them all. A target is skipped if the records of all
 * its backups count as inherited already, because it has nothing left to give up. */
static void select_remainders(struct sr_store *store, uint64_t cluster_id, struct sr_discard *ret)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    strongroom__v1__pending_discard__init(&ret->action);
    ret->action.cluster_id = cluster_id;
    ret->action.manifest_sha256 = ret->digests;
    ret->action.has_missing_backups = sr_backup_has_missing(catalog, cluster_id);
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        if (catalog->superseded[i]->cluster_id == cluster_id &&
            sr_backup_remainder(catalog, catalog->superseded[i]) != SR_REMAINDER_NONE) {
            add_backups(ret, catalog->superseded[i]);
        }
    }
}

static bool includes(const Strongroom__V1__PendingDiscard *action, ProtobufCBinaryData digest)
{
    bool is_found = false;
    for (size_t i = 0; !is_found && i < action->n_manifest_sha256; i++) {
        is_found = sr_bytes_equal(sr_bytes_from(action->manifest_sha256[i]), sr_bytes_from(digest));
    }
    return is_found;
}

/* Whether a request repeats the pending one, which then keeps its elapsed time. Each survey of a
 * target reorders the catalog, so the order of the digests means nothing. */
static bool has_same_backups(const Strongroom__V1__PendingAction *a,
                             const Strongroom__V1__PendingAction *b)
{
    bool is_equal = a->discard->n_manifest_sha256 == b->discard->n_manifest_sha256 &&
                    a->discard->has_missing_backups == b->discard->has_missing_backups;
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
    if (action->discard->has_missing_backups) {
        sr_audit_detail(description, "missing_backups", "%s", "true");
    }
}

/* The legal holds are not compared again, because a command that places a new hold cancels the
 * pending discards. Unlike a purge, this is allowed while the remainder is unread, because it is
 * the way to give up one that cannot be read. */
int sr_discard_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    const Strongroom__V1__PendingDiscard *discard = action->discard;
    SR_AUTO_PTR(sr_free) struct sr_inherited *added = sr_zalloc(sizeof(*added));
    for (size_t i = 0; i < discard->n_manifest_sha256; i++) {
        /* The records count as inherited too, and not only the changes of access. The backup may be
         * forged, so it does not become trusted. */
        sr_inherited_add(added, discard->cluster_id, sr_bytes_from(discard->manifest_sha256[i]),
                         SR_INHERITED_RECORDS);
    }
    if (discard->has_missing_backups) {
        SR_TRY(sr_backup_discard_missing(step->store, discard->cluster_id, step->err));
    }
    /* The takeover may not have known that cluster, whose disks have subject keys too. */
    SR_TRY(sr_former_clusters_apply(step->store, &discard->cluster_id, 1, step->err));
    /* The argument false leaves unchanged whether a takeover has missed any of its sources. */
    return sr_backup_inherit(step->store, added, false, step->err);
}

int sr_discard_request(struct sr_policy_step *step, const Strongroom__V1__DiscardRemainder *request)
{
    (void)sr_step_name_entry(step, "policy.discard");
    select_remainders(step->store, request->cluster_id, &step->discard);
    Strongroom__V1__PendingAction wanted = SR_ACTION(DISCARD, discard, &step->discard.action);
    /* This precedes the checks, because a rejected request is audited too. */
    sr_discard_describe(step, &wanted);
    /* A state with an empty discard would count as corrupt, and fail the store. */
    if (step->discard.action.n_manifest_sha256 == 0 && !step->discard.action.has_missing_backups) {
        return sr_reject(step->err, SR_API_NO_REMAINDER);
    }
    /* The remainder can have records of any subject under a legal hold. The caller states which
     * holds it has considered, and has not consented for one that was placed since. */
    if (request->hold_digest != step->next.hold_digest) {
        return sr_reject(step->err, SR_API_HOLDS_CHANGED);
    }
    return sr_step_request_action(step, wanted, has_same_backups, sr_discard_carry_out);
}
