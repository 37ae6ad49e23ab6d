/* SPDX-License-Identifier: Apache-2.0
 *
 * Uploads and verifies pages of subject keys. A task changes only the entries of its own page.
 */
#include "node/backup/erasure/page_cache.h"

#include <string.h>

struct transfer {
    struct sr_page_cache *cache;
    const struct sr_subject_keys_name *head;
    const struct sr_key_pages *pages;
    struct sr_subjects *table; /* for an upload */
};

void sr_page_cache_close(struct sr_page_cache *cache)
{
    sr_key_pages_close(&cache->packed);
    sr_key_pages_close(&cache->verified);
}

void sr_page_cache_keep_listed(struct sr_page_cache *cache, uint64_t cluster_id,
                               const struct sr_subject_keys_list *list)
{
    SR_AUTO(sr_key_pages_close) struct sr_key_pages before = SR_TAKE(cache->verified);
    uint64_t newest_ms = 0;
    sr_key_pages_resize(&cache->verified, before.count);
    for (size_t i = 0; i < list->count; i++) {
        const struct sr_subject_keys_name *name = &list->names[i];
        newest_ms = name->modified_ms > newest_ms ? name->modified_ms : newest_ms;
        if (name->cluster_id == cluster_id && sr_key_pages_include(&before, name) &&
            name->size == before.list[name->page - 1].size &&
            name->modified_ms <= cache->newest_ms) {
            cache->verified.list[name->page - 1] = before.list[name->page - 1];
        }
    }
    cache->newest_ms = newest_ms;
}

static bool is_verified(const struct transfer *transfer, size_t number)
{
    return memcmp(transfer->cache->verified.list[number - 1].sha256,
                  transfer->pages->list[number - 1].sha256, SR_SHA256_BYTES) == 0;
}

static int verify_page(void *arg, struct sr_target *target, size_t number, struct sr_err *err)
{
    const struct transfer *transfer = arg;
    const struct sr_key_page *page = &transfer->pages->list[number - 1];
    struct sr_key_page *known = &transfer->cache->verified.list[number - 1];
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    int status = sr_key_page_get(target, transfer->head, (uint32_t)number, page, &file, err);
    SR_TRY(status == SR_NOT_FOUND ? sr_err_set(err, SR_CORRUPT, "a page is missing") : status);
    known->version = page->version;
    known->size = file.size;
    memcpy(known->sha256, page->sha256, sizeof(page->sha256));
    return SR_OK;
}

int sr_page_cache_verify(struct sr_page_cache *cache, const struct sr_key_target *to,
                         const struct sr_subject_keys_name *head, const struct sr_key_pages *pages,
                         struct sr_err *err)
{
    struct transfer transfer = {cache, head, pages, NULL};
    SR_AUTO(sr_buf_close) struct sr_buf numbers = {0};
    sr_key_pages_resize(&cache->verified, pages->count);
    for (uint32_t number = 1; number <= pages->count; number++) {
        if (!is_verified(&transfer, number)) {
            sr_buf_append_u32(&numbers, number);
        }
    }
    return sr_key_target_each(to, &numbers, verify_page, &transfer, err);
}

static int upload_page(void *arg, struct sr_target *target, size_t number, struct sr_err *err)
{
    const struct transfer *transfer = arg;
    struct sr_key_page *page = &transfer->cache->packed.list[number - 1];
    SR_AUTO(sr_buf_wipe) struct sr_buf file = {0};
    SR_TRY(sr_key_page_pack(transfer->table, transfer->head->point, (uint32_t)number, page, &file,
                            err));
    int status = is_verified(transfer, number) ? SR_OK : verify_page(arg, target, number, err);
    if (status != SR_CORRUPT) {
        return status;
    }
    struct sr_subject_keys_name name = sr_key_page_name(transfer->head, (uint32_t)number, page);
    return sr_subject_keys_put(target, &name, sr_buf_bytes(&file), err);
}

int sr_page_cache_upload(struct sr_page_cache *cache, const struct sr_key_target *to,
                         const struct sr_subject_keys_name *head, struct sr_err *err)
{
    struct transfer transfer = {cache, head, &cache->packed, sr_store_subjects(to->context->store)};
    SR_AUTO(sr_buf_close) struct sr_buf numbers = {0};
    uint32_t count = sr_subjects_pages(head->point);
    sr_key_pages_resize(&cache->packed, count);
    sr_key_pages_resize(&cache->verified, count);
    for (uint32_t number = 1; number <= count; number++) {
        uint64_t version = 0;
        SR_TRY(sr_subjects_part_version(transfer.table, head->point, number, &version, err));
        if (cache->packed.list[number - 1].version != version || !is_verified(&transfer, number)) {
            sr_buf_append_u32(&numbers, number);
        }
    }
    return sr_key_target_each(to, &numbers, upload_page, &transfer, err);
}
