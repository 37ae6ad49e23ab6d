/* SPDX-License-Identifier: Apache-2.0
 *
 * The cluster as this node knows it, as JSON in /status and as metrics in /metrics. Who the members
 * are comes from the record that this node has applied, how far they are from what the leader last
 * told.
 */
#ifndef SR_NODE_ADMIN_MEMBERS_PAGE_H
#define SR_NODE_ADMIN_MEMBERS_PAGE_H

#include "base/buf.h"
#include "base/json.h"
#include "node/admin/admin.h"

/* Append GET /status: one JSON object. docs/operations has its fields. */
void sr_status_page(const struct sr_admin_options *node, struct sr_buf *page);
/* Append the metrics of the members, and of snapshots between them. */
void sr_members_metrics(const struct sr_admin_options *node, struct sr_buf *page);
/* Append what is known of backups: as the member "offsite" of the object, and as metrics. */
void sr_backup_page(const struct sr_admin_options *node, struct sr_json *json);
void sr_backup_metrics(const struct sr_admin_options *node, struct sr_buf *page);

#endif
