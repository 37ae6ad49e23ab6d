/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the subject keys at a target. Each manifest names the object that was current when it was
 * signed. An object of an earlier epoch than any of them is rejected, because it could undo an
 * erasure.
 */
#include "storage/backup/restore/subject_keys_fetch.h"

#include "base/alloc.h"

/* A cluster that runs may replace the object after it was listed. */
#define LISTINGS_MAX 4

void sr_subject_keys_require(struct sr_subject_keys_name *needed, const char *named)
{
    struct sr_subject_keys_name name;
    if (sr_subject_keys_parse(named, &name) && name.point.epoch > needed->point.epoch) {
        *needed = name;
    }
}

static int fetch_newest(const struct sr_subject_source *source, struct sr_target *target,
                        const struct sr_subject_keys_name *needed, const char *fingerprint,
                        struct sr_archive_keyring keyring, struct sr_buf *ret, struct sr_err *err)
{
    struct sr_subject_keys_list list = {0};
    int status = SR_NOT_FOUND;
    target = source->target != NULL ? source->target : target;
    fingerprint = source->signed_by != NULL ? source->signed_by : fingerprint;
    keyring.recovery_private = source->key != NULL ? source->key : keyring.recovery_private;
    bool has_key = keyring.secret != NULL || keyring.recovery_private != NULL;
    for (int listing = 0; status == SR_NOT_FOUND && listing < LISTINGS_MAX; listing++) {
        status = sr_subject_keys_list(target, needed->lineage, &list, err);
        if (status != SR_OK) {
            break;
        }
        status = sr_err_set(err, SR_NOT_FOUND, "%s has neither %s nor a newer one",
                            sr_target_title(target), needed->text);
        uint32_t min_epoch = source->may_be_stale ? 1 : needed->point.epoch;
        for (size_t i = list.count;
             i > 0 && (status == SR_NOT_FOUND || status == SR_CORRUPT || status == SR_KEY); i--) {
            const struct sr_subject_keys_name *name = &list.names[i - 1];
            struct sr_err cause = {0};
            if (name->point.epoch < min_epoch ||
                (source->signed_by == NULL && name->cluster_id != needed->cluster_id)) {
                continue;
            }
            int got = sr_object_get(target, name->text, fingerprint, has_key ? &keyring : NULL, ret,
                                    &cause);
            /* An intact object for other recovery keys is not lost, so none of an earlier epoch may
             * replace it. */
            min_epoch = got == SR_KEY && !source->may_be_stale ? name->point.epoch : min_epoch;
            if (got == SR_OK || status != SR_KEY) {
                status = got == SR_OK ? SR_OK : sr_err_set(err, got, "%s", cause.text);
            }
        }
    }
    sr_free(list.names);
    SR_TRY_PREFIX(status, err, "subject keys");
    return SR_OK;
}

int sr_subject_keys_fetch(const struct sr_subject_source *source, struct sr_target *target,
                          const struct sr_subject_keys_name *needed, const char *fingerprint,
                          struct sr_archive_keyring keyring, struct sr_buf *ret, struct sr_err *err)
{
    int status = fetch_newest(source, target, needed, fingerprint, keyring, ret, err);
    if (status != SR_NOT_FOUND || source->owner_id == 0 || source->owner_id == needed->cluster_id) {
        return status;
    }
    /* The signer of a promoted owner succeeds @fingerprint. That of a restored one does not. */
    struct sr_subject_keys_name inherited = *needed;
    struct sr_err cause = {0};
    inherited.cluster_id = source->owner_id;
    status = fetch_newest(source, target, &inherited, fingerprint, keyring, ret, &cause);
    if (status == SR_NOT_FOUND || status == SR_CORRUPT) {
        return SR_NOT_FOUND;
    }
    *err = cause;
    return status;
}

int sr_subject_keys_for(const struct sr_plan *plan, const struct sr_subject_source *source,
                        struct sr_target *target, struct sr_archive_keyring keyring,
                        struct sr_buf *ret, struct sr_err *err)
{
    struct sr_subject_keys_name needed = {0};
    sr_subject_keys_require(&needed, plan->newest_keys);
    for (size_t i = 0; i < plan->full_count; i++) {
        sr_subject_keys_require(&needed, plan->full[i]->body->subject_keys);
    }
    for (size_t i = 0; i < plan->incremental_count; i++) {
        sr_subject_keys_require(&needed, plan->incrementals[i]->body->subject_keys);
    }
    if (needed.point.epoch == 0) {
        return SR_OK;
    }
    int status =
        sr_subject_keys_fetch(source, target, &needed, plan->fingerprint, keyring, ret, err);
    return source->drops_keyless && (status == SR_NOT_FOUND || status == SR_CORRUPT) ? SR_OK
                                                                                     : status;
}
