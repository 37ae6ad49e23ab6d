/* SPDX-License-Identifier: Apache-2.0
 *
 * The part of /status and /metrics that is about backups. backup_page.c and backup_metrics.c make
 * it, and restore_tests_page.c what it says of restore tests. For these files only.
 */
#ifndef SR_NODE_ADMIN_BACKUP_PAGE_H
#define SR_NODE_ADMIN_BACKUP_PAGE_H

#include "base/json.h"
#include "node/admin/members_page.h"
#include "proto/backup.pb-c.h"

/* What both pages need, read once. */
struct sr_backup_page {
    struct sr_backup_scheduler_view view;
    Strongroom__BackupCatalog *catalog; /* NULL: it could not be read */
    uint64_t now_ms;
    uint64_t cluster_id;
};

/* False: this node makes no backups, or the catalogue cannot be read. Close @ret in any case. */
bool sr_backup_page_open(const struct sr_admin_options *node, struct sr_backup_page *ret);
void sr_backup_page_close(struct sr_backup_page *backup);
/* How many full backups a target has, and how many of them no test has restored yet. */
void sr_backup_page_count(const struct sr_backup_page *backup, const char *target,
                          size_t *ret_count, size_t *ret_untested);

/* restore_tests_page.c: restore tests, as metrics, and as the member "drill" of a target in
 * /status. */
void sr_restore_tests_metrics(const struct sr_backup_page *backup, struct sr_buf *page);
void sr_restore_tests_page(const struct sr_backup_page *backup,
                           const struct sr_backup_target *target, struct sr_json *json);

#endif
