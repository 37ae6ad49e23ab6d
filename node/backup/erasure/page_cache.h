/* SPDX-License-Identifier: Apache-2.0
 *
 * Remembers which pages of subject keys an uploader has packed, and which it has read back, so that
 * a round handles only those that changed. Private to node/backup. The functions block.
 */
#ifndef SR_NODE_BACKUP_ERASURE_PAGE_CACHE_H
#define SR_NODE_BACKUP_ERASURE_PAGE_CACHE_H

#include "storage/backup/key_page.h"

/* Zero it at first. */
struct sr_page_cache {
    struct sr_key_pages packed;   /* by the last upload */
    struct sr_key_pages verified; /* without their keys; version 0: none */
};

/* Forgets the verified pages that @list does not have for @cluster_id. */
void sr_page_cache_keep_listed(struct sr_page_cache *cache, uint64_t cluster_id,
                               const struct sr_subject_keys_list *list);
/* Checks that @target has all @pages of @head. SR_CORRUPT: one is missing or differs. Or the
 * target's error. */
int sr_page_cache_verify(struct sr_page_cache *cache, struct sr_target *target,
                         const struct sr_subject_keys_name *head, const struct sr_key_pages *pages,
                         struct sr_err *err);
/* Sets cache->packed to the pages of @table as of head->point, and uploads those that @target
 * lacks. Errors as for sr_key_page_pack, or the target's. */
int sr_page_cache_upload(struct sr_page_cache *cache, struct sr_target *target,
                         const struct sr_subject_keys_name *head, struct sr_subjects *table,
                         struct sr_err *err);

#endif
