/* SPDX-License-Identifier: Apache-2.0
 *
 * GET /metrics: all metrics of the node, for Prometheus. docs/operations explains them.
 */
#ifndef SR_NODE_ADMIN_METRICS_PAGE_H
#define SR_NODE_ADMIN_METRICS_PAGE_H

#include "base/buf.h"
#include "node/admin/admin.h"

void sr_metrics_page(const struct sr_admin_options *node, struct sr_buf *page);

/* The metrics about the client port. */
void sr_client_metrics(const struct sr_admin_options *node, struct sr_buf *page);
/* The numbers of the method with the gRPC @path. NULL: nobody has called it yet. Any thread. */
const struct sr_rpc_method_metrics *sr_admin_method(const struct sr_admin_options *node,
                                                    const char *path);

/* The metrics about the process: CPU time, memory and file descriptors. */
void sr_process_metrics(struct sr_buf *page);

/* encryption_metrics.c */
void sr_encryption_metrics(const struct sr_admin_options *node, struct sr_buf *page);

#endif
