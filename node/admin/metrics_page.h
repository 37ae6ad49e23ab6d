/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds GET /metrics in the Prometheus text format. All functions append to @page, on any thread.
 */
#ifndef SR_NODE_ADMIN_METRICS_PAGE_H
#define SR_NODE_ADMIN_METRICS_PAGE_H

#include "base/buf.h"
#include "node/admin/admin.h"
#include "proto/methods.h"

void sr_metrics_page(const struct sr_admin_options *node, struct sr_buf *page);

/* These append one section of /metrics each. */
void sr_backup_metrics(const struct sr_admin_options *node, struct sr_buf *page);
void sr_client_metrics(const struct sr_admin_options *node, struct sr_buf *page);
void sr_encryption_metrics(const struct sr_admin_options *node, struct sr_buf *page);
void sr_etcd_metrics(const struct sr_admin_options *node, struct sr_buf *page);
void sr_members_metrics(const struct sr_admin_options *node, struct sr_buf *page);
void sr_share_metrics(const struct sr_admin_options *node, struct sr_buf *page);
void sr_process_metrics(struct sr_buf *page);

/* Returns the metrics of the gRPC method @id, or NULL if it has not been called yet. */
const struct sr_rpc_method_metrics *sr_admin_method(const struct sr_admin_options *node,
                                                    enum sr_method_id id);

#endif
