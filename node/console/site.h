/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides what the console port serves without credentials: the files of node/console/web, and
 * /config.json.
 */
#ifndef SR_NODE_CONSOLE_SITE_H
#define SR_NODE_CONSOLE_SITE_H

#include "node/config/config.h"
#include "node/rpc/console.h"

/* Fills in the response of @page. @policy is the current one. Returns false for an unknown path.
 * Any thread; it does not block. */
bool sr_console_page(const struct sr_config *config, const struct sr_policy *policy,
                     struct sr_rpc_console_page *page);

#endif
