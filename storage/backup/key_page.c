/* SPDX-License-Identifier: Apache-2.0
 *
 * Names, encrypts, and verifies pages of subject keys. A key encrypts only one plaintext, so the
 * nonce is constant.
 */
#include "storage/backup/key_page.h"

#include <string.h>

#include "storage/encryption/aead.h"

struct sr_subject_keys_name sr_key_page_name(const struct sr_subject_keys_name *head,
                                             uint32_t number, const struct sr_key_page *page)
{
    struct sr_subject_keys_name name = {.folder_id = head->folder_id,
                                        .cluster_id = head->cluster_id,
                                        .page = number,
                                        .point.version = page->version,
                                        .key_tag = sr_get_u64(page->sha256)};
    sr_subject_keys_name(&name);
    return name;
}

bool sr_key_pages_include(const struct sr_key_pages *pages, const struct sr_subject_keys_name *name)
{
    if (name->page == SR_SUBJECT_HEAD || name->page > pages->count) {
        return false;
    }
    const struct sr_key_page *page = &pages->list[name->page - 1];
    return name->point.version == page->version && name->key_tag == sr_get_u64(page->sha256);
}

int sr_key_page_pack(struct sr_subjects *table, struct sr_subjects_point point, uint32_t number,
                     struct sr_key_page *ret, struct sr_buf *ret_file, struct sr_err *err)
{
    ret->version = 0;
    SR_TRY(sr_subjects_pack(table, point, number, ret_file, err));
    SR_TRY(sr_subjects_page_key(table, sr_buf_bytes(ret_file), ret->key, err));
    SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = sr_aead_new(ret->key);
    size_t size = ret_file->size;
    (void)sr_buf_extend(ret_file, SR_AEAD_TAG_BYTES);
    SR_TRY(sr_aead_encrypt(aead, SR_DOMAIN_SUBJECT_OBJECT, 0, NULL, 0, ret_file->data, size,
                           ret_file->data, err));
    SR_TRY(sr_sha256(sr_buf_bytes(ret_file), ret->sha256, err));
    return sr_subjects_part_version(table, point, number, &ret->version, err);
}

int sr_key_page_get(struct sr_target *target, const struct sr_subject_keys_name *name,
                    const struct sr_key_page *page, struct sr_buf *ret_file, struct sr_err *err)
{
    char object[SR_TARGET_NAME_MAX];
    uint8_t digest[SR_SHA256_BYTES];
    sr_buf_close(ret_file);
    int status = sr_target_get_bytes(target, sr_subject_keys_object(name, object),
                                     SR_SUBJECT_PAGE_BYTES_MAX + SR_AEAD_TAG_BYTES, &ret_file->data,
                                     &ret_file->size, err);
    SR_TRY(status == SR_LIMIT ? SR_OK : status);
    ret_file->capacity = ret_file->size;
    SR_TRY(sr_sha256(sr_buf_bytes(ret_file), digest, err));
    if (ret_file->size <= SR_AEAD_TAG_BYTES || memcmp(digest, page->sha256, sizeof(digest)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "%s: edited: the content does not match the signed hash",
                          object);
    }
    return SR_OK;
}

int sr_key_page_decrypt(const struct sr_key_page *page, struct sr_bytes file, struct sr_buf *out,
                        struct sr_err *err)
{
    SR_AUTO_PTR(sr_aead_free) struct sr_aead *aead = sr_aead_new(page->key);
    size_t size = file.size - SR_AEAD_TAG_BYTES;
    return sr_aead_decrypt(aead, SR_DOMAIN_SUBJECT_OBJECT, 0, NULL, 0, file.data, size,
                           sr_buf_extend(out, size), err);
}
