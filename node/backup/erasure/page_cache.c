/* SPDX-License-Identifier: Apache-2.0
 *
 * Uploads and verifies pages of subject keys, one at a time.
 */
#include "node/backup/erasure/page_cache.h"

#include <string.h>

void sr_page_cache_keep_listed(struct sr_page_cache *cache, uint64_t cluster_id,
                               const struct sr_subject_keys_list *list)
{
    SR_AUTO(sr_key_pages_close) struct sr_key_pages before = SR_TAKE(cache->verified);
    sr_key_pages_resize(&cache->verified, before.count);
    for (size_t i = 0; i < list->count; i++) {
        const struct sr_subject_keys_name *name = &list->names[i];
        if (name->cluster_id == cluster_id && sr_key_pages_include(&before, name)) {
            cache->verified.list[name->page - 1] = before.list[name->page - 1];
        }
    }
}

static int verify_page(struct sr_page_cache *cache, struct sr_target *target,
                       const struct sr_subject_keys_name *head, uint32_t number,
                       const struct sr_key_page *page, struct sr_err *err)
{
    struct sr_key_page *known = &cache->verified.list[number - 1];
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    if (memcmp(known->sha256, page->sha256, sizeof(page->sha256)) == 0) {
        return SR_OK;
    }
    int status = sr_key_page_get(target, head, number, page, &file, err);
    SR_TRY(status == SR_NOT_FOUND ? sr_err_set(err, SR_CORRUPT, "a page is missing") : status);
    known->version = page->version;
    memcpy(known->sha256, page->sha256, sizeof(page->sha256));
    return SR_OK;
}

int sr_page_cache_verify(struct sr_page_cache *cache, struct sr_target *target,
                         const struct sr_subject_keys_name *head, const struct sr_key_pages *pages,
                         struct sr_err *err)
{
    sr_key_pages_resize(&cache->verified, pages->count);
    for (uint32_t number = 1; number <= pages->count; number++) {
        SR_TRY(verify_page(cache, target, head, number, &pages->list[number - 1], err));
    }
    return SR_OK;
}

static int upload_page(struct sr_page_cache *cache, struct sr_target *target,
                       const struct sr_subject_keys_name *head, uint32_t number,
                       struct sr_subjects *table, struct sr_err *err)
{
    struct sr_key_page *page = &cache->packed.list[number - 1];
    SR_AUTO(sr_buf_wipe) struct sr_buf file = {0};
    uint64_t version = 0;
    SR_TRY(sr_subjects_part_version(table, head->point, number, &version, err));
    if (page->version != version) {
        SR_TRY(sr_key_page_pack(table, head->point, number, page, &file, err));
    }
    int status = verify_page(cache, target, head, number, page, err);
    if (status != SR_CORRUPT) {
        return status;
    }
    if (file.size == 0) {
        SR_TRY(sr_key_page_pack(table, head->point, number, page, &file, err));
    }
    struct sr_subject_keys_name name = sr_key_page_name(head, number, page);
    return sr_subject_keys_put(target, &name, sr_buf_bytes(&file), err);
}

int sr_page_cache_upload(struct sr_page_cache *cache, struct sr_target *target,
                         const struct sr_subject_keys_name *head, struct sr_subjects *table,
                         struct sr_err *err)
{
    uint32_t count = sr_subjects_pages(head->point);
    sr_key_pages_resize(&cache->packed, count);
    sr_key_pages_resize(&cache->verified, count);
    for (uint32_t number = 1; number <= count; number++) {
        SR_TRY(upload_page(cache, target, head, number, table, err));
    }
    return SR_OK;
}
