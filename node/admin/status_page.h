/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds GET /status: the cluster as this node sees it, in JSON. The membership is the one that
 * this node has applied; the progress of each member is what the leader last reported.
 */
#ifndef SR_NODE_ADMIN_STATUS_PAGE_H
#define SR_NODE_ADMIN_STATUS_PAGE_H

#include "base/json/object.h"
#include "node/admin/admin.h"

void sr_status_page(const struct sr_admin_options *node, struct sr_buf *page);
/* Returns the new value of the field "backup": null if this node makes no backups. */
json_t *sr_backup_page(const struct sr_admin_options *node);

#endif
