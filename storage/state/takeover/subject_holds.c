/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides whether a legal hold prevents an erasure that a takeover would repeat, and records that.
 *
 * A hold of a diverged cluster wins, because records that were kept can still be erased, but erased
 * ones cannot be kept. A hold whose cluster had already carried out the erasure does not, or any
 * stale disk would revive the person (decision 0399).
 */
#include <string.h>

#include "proto/level.h"
#include "proto/subject.h"
#include "storage/audit/key_list.h"
#include "storage/erasure/certificate.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/state/erasure/known_erasures.h"
#include "storage/state/erasure/register.h"
#include "storage/state/takeover/subjects_internal.h"

/* Returns the row of @hold in @index, or NULL if that has none or a tombstone. */
static const struct sr_control_row *find_hold(const struct sr_control_index *index,
                                              const Strongroom__V1__LegalHold *hold)
{
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_hold_id(hold->subject, hold->case_name, id);
    const struct sr_control_row *row = sr_control_index_find(index, id);
    return row != NULL && row->value.size > 0 ? row : NULL;
}

/* Makes the request for the erasure of the held @subject wait for a new decision. The person has
 * not withdrawn it, so it must not be forgotten. */
static int suspend_request(struct sr_control_install *install, struct sr_bytes subject,
                           struct sr_err *err)
{
    struct sr_store *store = install->store;
    struct sr_view *view = sr_writer_view(store);
    struct sr_subject named = sr_subject_named(sr_view_cipher(view), subject);
    SR_AUTO(sr_erasure_request_close) struct sr_erasure_request request = {0};
    SR_SHARED Strongroom__ErasureCertificate *certificate = NULL;
    SR_TRY(sr_register_load(view, named.id, &request, err));
    SR_TRY(sr_register_certificate(view, named.id, &certificate, err));
    SR_SHARED const Strongroom__ErasureRecord *completed =
        certificate != NULL ? sr_erasure_certificate_record(certificate) : NULL;
    if (!request.exists && completed != NULL) { /* a diverged cluster has erased the subject */
        sr_register_begin(store, &request, subject, *completed->request);
        request.record.reference = completed->reference;
    } else if (!request.exists && sr_apply_feature_level(store) >= SR_LEVEL_FINAL_ERASURES) {
        /* No one can approve the request of this author, so it still takes two people. */
        sr_register_begin(store, &request, subject,
                          sr_erasure_step_of(install->origin->time_ms,
                                             SR_REQUESTER_USER_PREFIX "unknown",
                                             SR_TAKEOVER_REASON));
    } else if (!request.exists) {
        return SR_OK;
    }
    /* The subject has not been examined, so its review must not show that nothing retains it. */
    request.record.retention_unknown |= !request.exists;
    request.record.has_more_records |= !request.exists;
    request.record.revision = store->apply.revision;
    /* A later time would make a request that was suspended before its deadline appear late. */
    bool is_suspended = request.record.suspension != NULL && request.record.approval == NULL;
    sr_register_suspend(store, &request,
                        is_suspended
                            ? *request.record.suspension
                            : sr_erasure_step_of(install->origin->time_ms, "", SR_REASON_HELD));
    return SR_OK;
}

int sr_install_keep_held(struct sr_control_install *install, struct sr_bytes subject,
                         struct sr_err *err)
{
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    install->held_erasures++;
    SR_TRY(suspend_request(install, subject, err));
    sr_audit_detail(&description, "not_erased", "held");
    sr_audit_keys_add_prefix(&description.keys, SR_AUDIT_ABOUT, subject);
    return sr_audit_record_merge(install->store, install->origin, &description.detail,
                                 sr_buf_bytes(&description.keys), err);
}

/* A person can return after an erasure and then get a hold, which is no reason to revive the erased
 * records. A hold records the key epoch of its subject's last erasure, so a higher one than this
 * store has shows that order. The epoch is missing in a hold on a prefix, or if the erased subject
 * had been removed from the table. The stamps then show the order, but only if one cluster has made
 * both rows, because another cluster may not have known of the erasure.
 *
 * A hold on a prefix covers everyone who was ever erased below it. So it also follows the erasures
 * that its cluster had taken over, or any stale disk would bring all those people back. */
static bool follows_erasure(const struct sr_control_install *install,
                            const Strongroom__V1__LegalHold *hold,
                            const struct sr_control_row *erasure)
{
    const struct sr_control_row *row = find_hold(&install->merged, hold);
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(SR_CONTROL_KIND(ERASURE), sr_bytes_from(hold->subject), id);
    bool is_same_subject = memcmp(id, erasure->id, sizeof(id)) == 0;
    struct sr_control_stamp origin = sr_control_erasure_origin(erasure);
    return (is_same_subject &&
            hold->erased_epoch > sr_install_subject_info(install, erasure).erased) ||
           sr_known_erasures_include(sr_bytes_from(hold->known_erasures), origin.cluster_id,
                                     origin.index) ||
           (row != NULL && row->stamp.cluster_id == origin.cluster_id &&
            row->stamp.index > origin.index);
}

/* Whether the store's @own row of a hold, which may be NULL, is of another history than @erasure.
 * Disks that were rolled back reuse log indexes, so a higher one does not show that the hold came
 * later. In a single history, a store with the later row would have the earlier one too. */
static bool has_diverged_from(const struct sr_control_install *install,
                              const struct sr_control_row *own,
                              const struct sr_control_row *erasure)
{
    /* A promotion runs this in apply, where members of version 0.9.0 must reach the same result. */
    if (own == NULL || (install->command != NULL &&
                        sr_apply_feature_level(install->store) < SR_LEVEL_FINAL_ERASURES)) {
        return false;
    }
    struct sr_control_stamp origin = sr_control_erasure_origin(erasure);
    const struct sr_control_row *known = sr_control_index_find(&install->own, erasure->id);
    /* A subject has only one final erasure, but a row that was derived from subject keys can have a
     * higher stamp than the real one. */
    bool lacks_erasure =
        known == NULL || (!sr_control_is_final_erasure(known) &&
                          sr_control_stamp_compare(known->stamp, erasure->stamp) < 0);
    return lacks_erasure && own->stamp.cluster_id == origin.cluster_id &&
           own->stamp.index > origin.index;
}

/* Whether @hold, which covers the subject of @erasure, prevents it.
 *
 * A hold that follows the erasure can have replaced the store's own, which covers the records here.
 * That one still counts, unless the erasing cluster had placed it, and so must have released it, or
 * unless the later hold records a release that would have superseded it. */
static bool prevents(const struct sr_control_install *install,
                     const Strongroom__V1__LegalHold *hold, const struct sr_control_row *erasure)
{
    const struct sr_control_row *own = find_hold(&install->own, hold);
    return !follows_erasure(install, hold, erasure) || has_diverged_from(install, own, erasure) ||
           (own != NULL && own->stamp.cluster_id != sr_control_erasure_origin(erasure).cluster_id &&
            sr_control_stamp_compare(sr_control_stamp_unpack(sr_bytes_from(hold->release_stamp)),
                                     own->stamp) <= 0);
}

bool sr_install_is_prevented(const struct sr_control_install *install,
                             const struct sr_control_row *erasure, struct sr_bytes subject)
{
    const struct sr_hold_set *holds = sr_control_current_holds(install);
    const Strongroom__V1__LegalHold *hold = sr_hold_of(holds, subject);
    while (hold != NULL && !prevents(install, hold, erasure)) {
        hold = sr_hold_next_covering(holds, hold);
    }
    return hold != NULL || sr_hold_set_has_within(holds, subject);
}

void sr_install_mark_held(const struct sr_control_install *install, struct sr_control_rows erasures,
                          bool *is_held)
{
    const struct sr_hold_set *holds = sr_control_current_holds(install);
    struct sr_bytes subject = {0};
    const Strongroom__V1__LegalHold *hold = NULL;
    while (erasures.count > 0 && (hold = sr_hold_set_after(holds, subject)) != NULL) {
        uint8_t id[SR_CONTROL_ID_BYTES];
        subject = sr_bytes_from(hold->subject);
        sr_control_id(SR_CONTROL_KIND(ERASURE), subject, id);
        const struct sr_control_row *erasure = sr_control_index_find(&install->newer, id);
        if (erasure != NULL && sr_install_subject_info(install, erasure).has_key) {
            is_held[erasure - erasures.list] = sr_install_is_prevented(install, erasure, subject);
        }
    }
}
