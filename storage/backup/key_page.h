/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores one page of subject keys at a target (subject_keys.h). Its object is the packed page
 * (storage/erasure/subject_pages.h) in AES-256-GCM, under a key that is derived from the content.
 * So all members write the same bytes, and only a head that lists the page can decrypt it.
 */
#ifndef SR_STORAGE_BACKUP_KEY_PAGE_H
#define SR_STORAGE_BACKUP_KEY_PAGE_H

#include "storage/backup/subject_keys.h"

/* Returns the name of @page, which has the @number, from 1, in the head @head. */
struct sr_subject_keys_name sr_key_page_name(const struct sr_subject_keys_name *head,
                                             uint32_t number, const struct sr_key_page *page);
/* Whether @name, of the cluster of @pages, is that of one of them. */
bool sr_key_pages_include(const struct sr_key_pages *pages,
                          const struct sr_subject_keys_name *name);
/* Builds the object of the page @number as of @point in the empty @ret_file, which the caller
 * wipes. SR_REJECTED: as for sr_subjects_pack. SR_CRYPTO. */
int sr_key_page_pack(struct sr_subjects *table, struct sr_subjects_point point, uint32_t number,
                     struct sr_key_page *ret, struct sr_buf *ret_file, struct sr_err *err);
/* Downloads the object of @page that @name selects into @ret_file, and verifies its hash.
 * SR_CORRUPT, or the target's error. */
int sr_key_page_get(struct sr_target *target, const struct sr_subject_keys_name *name,
                    const struct sr_key_page *page, struct sr_buf *ret_file, struct sr_err *err);
/* Appends the content of such a @file to @out. SR_CORRUPT. */
int sr_key_page_decrypt(const struct sr_key_page *page, struct sr_bytes file, struct sr_buf *out,
                        struct sr_err *err);

#endif
