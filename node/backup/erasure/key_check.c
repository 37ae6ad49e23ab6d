/* SPDX-License-Identifier: Apache-2.0
 *
 * A member deletes a head only after it has read a later one back. So once a backup has needed a
 * head, the target always has that one or a later one intact, unless something else has deleted or
 * changed it. The catalog has that head's name, so a loss is found even if it happened while all
 * nodes were down.
 */
#include "node/backup/erasure/key_check.h"

#include <stdio.h>
#include <string.h>

#include "node/backup/protection/repair_report.h"

/* A head can be replaced between a listing and its download, so a loss must show in this many. */
#define CHECKS_PER_LOSS 3

void sr_subject_keys_url(const struct sr_target *target, const char *head,
                         char out[SR_KEYS_URL_BYTES])
{
    (void)snprintf(out, SR_KEYS_URL_BYTES, "%s/%s", sr_target_title(target), head);
}

void sr_subject_keys_needed(const struct sr_key_target *to, char out[SR_TARGET_NAME_MAX])
{
    static const enum sr_archive_kind kinds[] = {SR_ARCHIVE_FULL, SR_ARCHIVE_INCREMENTAL};
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(to->context->store);
    char location[SR_KEYS_URL_BYTES];
    sr_subject_keys_url(to->target, "", location);
    out[0] = 0;
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        const Strongroom__BackupChain *chain = sr_backup_chain(catalog, to->config->name, kinds[i]);
        struct sr_subject_keys_name name;
        /* The policy may have moved the keys since that backup. */
        if (chain != NULL && strncmp(chain->subject_keys, location, strlen(location)) == 0 &&
            sr_subject_keys_parse(chain->subject_keys + strlen(location), &name) &&
            name.cluster_id == to->context->cluster_id && strcmp(name.text, out) > 0) {
            memcpy(out, name.text, SR_TARGET_NAME_MAX);
        }
    }
}

int sr_key_head_read(const struct sr_key_target *to, const struct sr_subject_keys_name *head,
                     const char *fingerprint, const struct sr_archive_keyring *keyring,
                     struct sr_key_pages *ret_pages, struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf keys = {0};
    struct sr_subject_keys_name name = *head;
    if (!head->has_primary || (to->is_mirrored && !head->has_mirror)) {
        return sr_err_set(err, SR_CORRUPT, "%s or its mirror is missing", head->text);
    }
    for (unsigned i = 0; i < (to->is_mirrored ? 2 : 1); i++) {
        name.is_mirror = i > 0;
        int status =
            sr_subject_keys_get(to->target, &name, fingerprint, keyring, &keys, ret_pages, err);
        SR_TRY(sr_key_read_status(status, err));
        sr_buf_wipe(&keys); /* before the next request, which may be slow */
    }
    return SR_OK;
}

static int check_head(const struct sr_key_target *to, struct sr_page_cache *cache,
                      const struct sr_subject_keys_name *head, struct sr_err *err)
{
    SR_AUTO(sr_key_pages_close) struct sr_key_pages pages = {0};
    SR_TRY(sr_key_head_read(to, head, SR_OBJECT_ANY_SIGNER, NULL, &pages, err));
    return sr_page_cache_verify(cache, to, head, &pages, err);
}

int sr_subject_keys_check(const struct sr_key_target *to, struct sr_page_cache *cache,
                          bool *ret_is_lost, struct sr_err *err)
{
    const struct sr_backup_context *context = to->context;
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(context->store);
    if (state->key_epoch == 0) {
        return SR_OK;
    }
    SR_AUTO(sr_subject_keys_list_close) struct sr_subject_keys_list list = {0};
    char needed[SR_TARGET_NAME_MAX];
    sr_subject_keys_needed(to, needed); /* first, or it could be later than the listing */
    SR_TRY(sr_subject_keys_list(to->target, state->lineage, &list, err));
    sr_page_cache_keep_listed(cache, to, &list);
    for (size_t i = list.count; i-- > 0;) {
        const struct sr_subject_keys_name *name = &list.names[i];
        if (name->cluster_id == context->cluster_id && name->page == SR_SUBJECT_HEAD &&
            strcmp(name->text, needed) >= 0) {
            int status = check_head(to, cache, name, err);
            if (status != SR_NOT_FOUND && status != SR_CORRUPT) {
                return status;
            }
        }
    }
    if (ret_is_lost != NULL) {
        *ret_is_lost = true;
    }
    return sr_err_set(err, SR_AGAIN, "this cluster's subject keys are not at the target yet");
}

void sr_subject_keys_report_loss(const struct sr_key_target *to, struct sr_page_cache *cache)
{
    char needed[SR_TARGET_NAME_MAX];
    sr_subject_keys_needed(to, needed);
    bool is_lost = needed[0] != 0 && sr_target_repair_report_is_due(to->context, to->config);
    for (int i = 0; is_lost && i < CHECKS_PER_LOSS; i++) {
        is_lost = false;
        (void)sr_subject_keys_check(to, cache, &is_lost, &(struct sr_err){0});
    }
    if (is_lost) {
        sr_target_repair_report(to->context, to->config, needed);
    }
}
