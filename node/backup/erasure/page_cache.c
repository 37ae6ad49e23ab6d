/* SPDX-License-Identifier: Apache-2.0
 *
 * Uploads and verifies pages of subject keys. A task changes only the entries of its own page.
 */
#include "node/backup/erasure/page_cache.h"

#include <string.h>

struct transfer {
    struct sr_page_cache *cache;
    const struct sr_key_target *to;
    const struct sr_subject_keys_name *head;
    const struct sr_key_pages *pages;
    struct sr_subjects *table; /* for an upload */
};

void sr_page_cache_close(struct sr_page_cache *cache)
{
    sr_key_pages_close(&cache->packed);
    sr_key_pages_close(&cache->verified);
}

void sr_page_cache_keep_listed(struct sr_page_cache *cache, const struct sr_key_target *to,
                               const struct sr_subject_keys_list *list)
{
    SR_AUTO(sr_key_pages_close) struct sr_key_pages before = SR_TAKE(cache->verified);
    uint64_t newest_ms = 0;
    sr_key_pages_resize(&cache->verified, before.count);
    for (size_t i = 0; i < list->count; i++) {
        const struct sr_subject_keys_name *name = &list->names[i];
        newest_ms = name->modified_ms > newest_ms ? name->modified_ms : newest_ms;
        if (name->cluster_id == to->context->cluster_id && sr_key_pages_include(&before, name) &&
            name->has_primary && (name->has_mirror || !to->is_mirrored) &&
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

/* SR_CORRUPT: the object that @name selects is missing, unreadable, or not @page. */
static int verify_object(struct sr_target *target, const struct sr_subject_keys_name *name,
                         const struct sr_key_page *page, uint64_t *ret_size, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf file = {0};
    char object[SR_TARGET_NAME_MAX];
    int status = sr_key_read_status(sr_key_page_get(target, name, page, &file, err), err);
    *ret_size = file.size;
    return status == SR_NOT_FOUND
               ? sr_err_set(err, SR_CORRUPT, "%s is missing", sr_subject_keys_object(name, object))
               : status;
}

static int verify_page(void *arg, struct sr_target *target, size_t number, struct sr_err *err)
{
    const struct transfer *transfer = arg;
    const struct sr_key_page *page = &transfer->pages->list[number - 1];
    struct sr_key_page *known = &transfer->cache->verified.list[number - 1];
    struct sr_subject_keys_name name = sr_key_page_name(transfer->head, (uint32_t)number, page);
    uint64_t size = 0;
    SR_TRY(verify_object(target, &name, page, &size, err));
    name.is_mirror = true;
    if (transfer->to->is_mirrored) {
        SR_TRY(verify_object(target, &name, page, &size, err));
    }
    known->version = page->version;
    known->size = size;
    memcpy(known->sha256, page->sha256, sizeof(page->sha256));
    return SR_OK;
}

int sr_page_cache_verify(struct sr_page_cache *cache, const struct sr_key_target *to,
                         const struct sr_subject_keys_name *head, const struct sr_key_pages *pages,
                         struct sr_err *err)
{
    struct transfer transfer = {cache, to, head, pages, NULL};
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
    struct sr_subject_keys_name name = sr_key_page_name(transfer->head, (uint32_t)number, page);
    unsigned objects = is_verified(transfer, number) ? 0 : transfer->to->is_mirrored ? 2 : 1;
    /* An intact object is not stored again, because its old version would stay for its lock. */
    for (unsigned i = 0; i < objects; i++) {
        name.is_mirror = i > 0;
        int status = verify_object(target, &name, page, &(uint64_t){0}, err);
        SR_TRY(status == SR_CORRUPT ? sr_subject_keys_put(target, &name, sr_buf_bytes(&file),
                                                          transfer->to->lock_until_ms, err)
                                    : status);
    }
    return SR_OK;
}

int sr_page_cache_upload(struct sr_page_cache *cache, const struct sr_key_target *to,
                         const struct sr_subject_keys_name *head, struct sr_err *err)
{
    struct transfer transfer = {cache, to, head, &cache->packed,
                                sr_store_subjects(to->context->store)};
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
