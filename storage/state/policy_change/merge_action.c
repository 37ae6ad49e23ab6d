/* SPDX-License-Identifier: Apache-2.0
 *
 * Finishes `strongroom takeover merge`. After a takeover, the superseded cluster's backups can have
 * changes of access, such as legal holds, that this cluster lacks. No erasure or purge is carried
 * out while they are unread. An operator carries the changes over, and then requests this action,
 * which names the backups by the digests of their manifests, and lists their revoked certificates.
 * It also lists the erased subjects that this cluster has never had, because no request can name
 * those, and their IDs must not be used again.
 *
 * The members can verify none of these claims. A false one could have a held person erased, or lock
 * the other administrators out. So the action waits for a second administrator (decision 0211).
 */
#include "storage/state/policy_change/merge_action.h"

#include <inttypes.h>
#include <string.h>

#include "proto/rejection.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/control/lookup.h"
#include "storage/state/control/stamp.h"
#include "storage/state/pending/validate.h"
#include "storage/state/policy_change/revocations.h"
#include "storage/state/policy_change/step_internal.h"

/* Whether both have the same digests, revocations, and subjects, in the same order. A retry then
 * keeps the pending action, while any other request restarts the grace period. The cluster and the
 * target need no comparison, because the earlier action was found by them. A mere difference in the
 * order is safe, since it only lengthens the wait. */
static bool is_same_merge(const Strongroom__V1__PendingAction *one,
                          const Strongroom__V1__PendingAction *other)
{
    const Strongroom__V1__PendingMerge *a = one->merge;
    const Strongroom__V1__PendingMerge *b = other->merge;
    bool is_equal = a->n_manifest_sha256 == b->n_manifest_sha256 &&
                    a->n_revocations == b->n_revocations && a->n_retired_ids == b->n_retired_ids;
    for (size_t i = 0; is_equal && i < a->n_retired_ids; i++) {
        is_equal =
            sr_bytes_equal(sr_bytes_from(a->retired_ids[i]), sr_bytes_from(b->retired_ids[i]));
    }
    for (size_t i = 0; is_equal && i < a->n_manifest_sha256; i++) {
        is_equal = sr_bytes_equal(sr_bytes_from(a->manifest_sha256[i]),
                                  sr_bytes_from(b->manifest_sha256[i]));
    }
    for (size_t i = 0; is_equal && i < a->n_revocations; i++) {
        is_equal = a->revocations[i] == b->revocations[i];
    }
    return is_equal;
}

/* Whether the backup counts as read. Any entry is enough, because one that covers the records
 * covers the changes of access too. */
static bool is_inherited(const Strongroom__BackupCatalog *catalog, ProtobufCBinaryData digest)
{
    bool is_found = false;
    for (size_t i = 0; !is_found && i < catalog->n_inherited; i++) {
        is_found = sr_bytes_equal(sr_bytes_from(catalog->inherited[i]->manifest_sha256),
                                  sr_bytes_from(digest));
    }
    return is_found;
}

/* The list is ordered by age and not by ID, so the search is linear. */
static bool is_revoked(const Strongroom__V1__PolicyState *state, uint64_t id)
{
    bool is_found = false;
    for (size_t i = 0; !is_found && i < state->n_revoked; i++) {
        is_found = state->revoked[i] == id;
    }
    return is_found;
}

/* Whether @merge names a backup that is still unread, or a revocation that @state lacks. Without
 * this test, repeating a finished merge would create an action that needs a second administrator
 * and has no effect. */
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

static int is_unretired(struct sr_store *store, ProtobufCBinaryData id, bool *ret,
                        struct sr_err *err)
{
    SR_SHARED Strongroom__ControlValue *value = NULL;
    SR_TRY(sr_control_look_up(store->writer, SR_CONTROL_KIND(RETIRED_ID), id.data, &value, err));
    *ret = value == NULL;
    return SR_OK;
}

void sr_merge_action_describe(const struct sr_policy_step *step,
                              const Strongroom__V1__PendingAction *action)
{
    struct sr_audit_description *description = sr_step_entry(step);
    sr_audit_detail(description, "merge", "%016" PRIx64, action->merge->cluster_id);
    sr_audit_detail_text(description, "target", action->merge->target);
    sr_audit_detail(description, "revocations", "%zu", action->merge->n_revocations);
    if (action->merge->n_retired_ids > 0) { /* a member of 0.9.0 must write the same entry */
        sr_audit_detail(description, "retired_ids", "%zu", action->merge->n_retired_ids);
    }
}

int sr_merge_action_inherit(struct sr_store *store, const Strongroom__V1__PendingMerge *merge,
                            struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) struct sr_inherited *added = sr_zalloc(sizeof(*added));
    for (size_t i = 0; i < merge->n_manifest_sha256; i++) {
        /* A merge carries over no records, and its signer may be unverified. The backups count as
         * read, but not as trusted, and their subject keys stay until they are discarded. */
        sr_inherited_add(added, merge->cluster_id, sr_bytes_from(merge->manifest_sha256[i]), 0);
    }
    /* A merge whose source was a disk names no backups. The argument false leaves unchanged whether
     * a takeover has missed any of its sources. */
    return added->count > 0 ? sr_backup_inherit(store, added, false, err) : SR_OK;
}

int sr_merge_action_carry_out(struct sr_policy_step *step, Strongroom__V1__PendingAction *action)
{
    const Strongroom__V1__PendingMerge *merge = action->merge;
    /* A certificate that only the superseded cluster has revoked would otherwise stay valid here.
     * Its pending actions are not canceled here, but an undecided one is rejected when it is
     * confirmed or due. The call cannot fail, and returns only counts. */
    (void)sr_revocations_add(&step->next, merge->revocations, merge->n_revocations);
    /* The list is newly allocated. The step frees it after the next state is installed. */
    step->revoked = step->next.revoked;
    Strongroom__ControlValue retired = SR_CONTROL_VALUE(RETIRED_ID, retired_id, true);
    /* The row of an erasure would make a later takeover destroy the subject without any approval.
     */
    for (size_t i = 0; i < merge->n_retired_ids; i++) {
        sr_control_stamp_subject(step->store, SR_CONTROL_KIND(RETIRED_ID),
                                 merge->retired_ids[i].data, &retired);
    }
    return sr_merge_action_inherit(step->store, merge, step->err);
}

int sr_merge_action_request(struct sr_policy_step *step, Strongroom__V1__PendingMerge *merge)
{
    (void)sr_step_name_entry(step, "policy.merge");
    /* A state with an invalid action would count as corrupt, and fail the store. */
    if (!sr_merge_action_is_valid(merge)) {
        return sr_reject(step->err, SR_API_BACKUP_INVALID);
    }
    Strongroom__V1__PendingAction wanted = SR_ACTION(MERGE, merge, merge);
    sr_merge_action_describe(step, &wanted);
    bool has_effect = changes_anything(step->store, &step->next, merge);
    for (size_t i = 0; !has_effect && i < merge->n_retired_ids; i++) {
        SR_TRY(is_unretired(step->store, merge->retired_ids[i], &has_effect, step->err));
    }
    if (!has_effect) {
        return SR_OK;
    }
    return sr_step_request_action(step, wanted, is_same_merge, sr_merge_action_carry_out);
}
