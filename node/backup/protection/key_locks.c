/* SPDX-License-Identifier: Apache-2.0
 *
 * The keys are read back first, so that the locks cover an intact version of each object. But a
 * writer of the target can make that fail for good, and would then only have to wait for the locks
 * to expire. So after such a failure, everything that a restore may need is locked without being
 * read.
 */
#include "node/backup/protection/key_locks.h"

#include <string.h>

#include "storage/target/versions.h"

struct key_renewal {
    struct sr_key_uploader *keys;
    struct sr_key_target to;
    uint64_t until_ms;
    struct sr_subject_keys_list list; /* for renew_listed */
    atomic_bool has_failed;
    struct sr_err failure; /* written by the thread that has set has_failed */
};

/* Returns an error only for an outage, so that one bad object does not cost the others their locks.
 */
static int renew_object(struct key_renewal *renewal, struct sr_target *target, const char *name,
                        struct sr_err *err)
{
    struct sr_err cause = {0};
    int status = sr_target_extend_lock(target, name, renewal->until_ms, &cause);
    if (sr_target_is_outage(status)) {
        return sr_err_set(err, status, "%s", cause.text);
    }
    if (status != SR_OK && !atomic_exchange(&renewal->has_failed, true)) {
        (void)sr_err_set(&renewal->failure, status, "%s", cause.text);
    }
    return SR_OK;
}

static int renew_with_mirror(struct key_renewal *renewal, struct sr_target *target,
                             struct sr_subject_keys_name name, struct sr_err *err)
{
    char object[SR_TARGET_NAME_MAX];
    SR_TRY(renew_object(renewal, target, name.text, err));
    name.is_mirror = true;
    return renew_object(renewal, target, sr_subject_keys_object(&name, object), err);
}

/* ---- Keys that were read back ---- */

/* @number is that of a page, or SR_SUBJECT_HEAD. */
static int renew_stored(void *arg, struct sr_target *target, size_t number, struct sr_err *err)
{
    struct key_renewal *renewal = arg;
    const struct sr_key_uploader *keys = renewal->keys;
    struct sr_subject_keys_name name = number == SR_SUBJECT_HEAD
                                           ? keys->stored
                                           : sr_key_page_name(&keys->stored, (uint32_t)number,
                                                              &keys->stored_pages.list[number - 1]);
    return renew_with_mirror(renewal, target, name, err);
}

static int renew_verified(struct key_renewal *renewal, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf numbers = {0};
    for (uint32_t number = 1; number <= renewal->keys->stored_pages.count; number++) {
        sr_buf_append_u32(&numbers, number);
    }
    sr_buf_append_u32(&numbers, SR_SUBJECT_HEAD);
    SR_TRY(sr_key_target_each(&renewal->to, &numbers, renew_stored, renewal, err));
    return renewal->failure.status == SR_OK
               ? SR_OK
               : sr_err_set(err, renewal->failure.status, "%s", renewal->failure.text);
}

/* ---- Keys that could not be read back ---- */

static int renew_listed(void *arg, struct sr_target *target, size_t position, struct sr_err *err)
{
    struct key_renewal *renewal = arg;
    return renew_with_mirror(renewal, target, renewal->list.names[position], err);
}

/* Locks the head that the catalog names, the later ones, and all pages. Only a head shows which
 * pages it needs, and the others delay no erasure, because they are unreadable without theirs. */
static void renew_unverified(struct key_renewal *renewal)
{
    char text[SR_TARGET_NAME_MAX];
    struct sr_subject_keys_name needed;
    struct sr_err ignored = {0}; /* the caller has an earlier error to report */
    SR_AUTO(sr_buf_close) struct sr_buf positions = {0};
    sr_subject_keys_needed(&renewal->to, text);
    if (!sr_subject_keys_parse(text, &needed) ||
        renew_with_mirror(renewal, renewal->to.target, needed, &ignored) != SR_OK) {
        return;
    }
    /* A listing that has failed halfway is still better than none. */
    (void)sr_subject_keys_list_readable(renewal->to.target, needed.folder_id, &renewal->list,
                                        &ignored);
    for (size_t i = 0; i < renewal->list.count; i++) {
        const struct sr_subject_keys_name *name = &renewal->list.names[i];
        if (name->cluster_id == needed.cluster_id &&
            (name->page != SR_SUBJECT_HEAD || strcmp(name->text, needed.text) > 0)) {
            sr_buf_append_u32(&positions, (uint32_t)i);
        }
    }
    (void)sr_key_target_each(&renewal->to, &positions, renew_listed, renewal, &ignored);
    sr_subject_keys_list_close(&renewal->list);
}

/* ---- The renewal ---- */

int sr_key_locks_renew(struct sr_key_uploader *keys, uint64_t until_ms, struct sr_err *err)
{
    struct sr_target *target = keys->separate_target != NULL ? keys->separate_target : keys->target;
    struct key_renewal renewal = {
        .keys = keys,
        .to = sr_key_target_of(keys->context, keys->config, target, &keys->connections),
        .until_ms = until_ms};
    /* A server without locks may take the request for one for a put. */
    SR_TRY_PREFIX(sr_key_uploader_probe_locks(keys, err), err,
                  "the keys at subject_keys_url cannot be locked");
    sr_key_uploader_close(keys); /* it forgets what it has verified */
    int status = sr_key_uploader_ensure(keys, false, err);
    if (status != SR_OK && !sr_target_is_outage(status)) {
        renew_unverified(&renewal);
    }
    SR_TRY(status);
    if (keys->is_crowded) {
        return sr_err_set(
            err, SR_LIMIT,
            "too many old subject keys wait for their locks, so new ones are not locked");
    }
    /* Without subjects, there are no keys. */
    return keys->stored.text[0] != 0 ? renew_verified(&renewal, err) : SR_OK;
}
