/* SPDX-License-Identifier: Apache-2.0
 *
 * Maps paths to pages. Pages are built from atomics and short copies, so that none waits for a busy
 * node. Both functions behave like sr_rpc_handler.on_page.
 */
#ifndef SR_NODE_ADMIN_PAGES_H
#define SR_NODE_ADMIN_PAGES_H

#include "node/admin/history.h"

/* Serves the pages that etcd has on its client port, where its clients and probes expect them. Any
 * thread. */
bool sr_client_page(const struct sr_admin_options *node, struct sr_rpc_page *page);
/* Serves the pages of the admin port, also during bootstrap and while sealed. The caller checks
 * access. Call it on the thread that owns @history. */
bool sr_admin_page(const struct sr_admin_options *node, const struct sr_admin_history *history,
                   struct sr_rpc_page *page);

#endif
