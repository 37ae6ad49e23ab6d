/* SPDX-License-Identifier: Apache-2.0
 *
 * Remembers which pages of subject keys an uploader has packed, and which it has read back, so that
 * a round handles only those that changed. Private to node/backup. The functions block.
 */
#ifndef SR_NODE_BACKUP_ERASURE_PAGE_CACHE_H
#define SR_NODE_BACKUP_ERASURE_PAGE_CACHE_H

#include "node/backup/erasure/connections.h"
#include "storage/backup/key_page.h"

/* Zero it at first. */
struct sr_page_cache {
    struct sr_key_pages packed;   /* by the last upload */
    struct sr_key_pages verified; /* without their keys; version 0: none */
    uint64_t newest_ms;           /* the latest modification in the last listing */
};

/* Returns the @status of a read of a listed head or page, but SR_CORRUPT if the server has rejected
 * it. An attacker can store a version that only they can read, and that needs the same repair. If
 * the credentials may read nothing, a round fails before, at the ID of the location. */
static inline int sr_key_read_status(int status, struct sr_err *err)
{
    if (status == SR_REJECTED) {
        err->status = SR_CORRUPT;
        return SR_CORRUPT;
    }
    return status;
}

void sr_page_cache_close(struct sr_page_cache *cache);
/* Forgets the verified pages that @list, a listing of @to, lacks or shows as modified. */
void sr_page_cache_keep_listed(struct sr_page_cache *cache, const struct sr_key_target *to,
                               const struct sr_subject_keys_list *list);
/* Checks that @to has all @pages of @head. SR_CORRUPT: one is missing or differs. Or the
 * target's error. */
int sr_page_cache_verify(struct sr_page_cache *cache, const struct sr_key_target *to,
                         const struct sr_subject_keys_name *head, const struct sr_key_pages *pages,
                         struct sr_err *err);
/* Sets cache->packed to the pages as of head->point, and uploads those that @to
 * lacks. Errors as for sr_key_page_pack, or the target's. */
int sr_page_cache_upload(struct sr_page_cache *cache, const struct sr_key_target *to,
                         const struct sr_subject_keys_name *head, struct sr_err *err);

#endif
