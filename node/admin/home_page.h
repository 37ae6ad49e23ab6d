/* SPDX-License-Identifier: Apache-2.0
 *
 * GET /: the page for people. It is the same on all nodes; its script asks for the facts.
 */
#ifndef SR_NODE_ADMIN_HOME_PAGE_H
#define SR_NODE_ADMIN_HOME_PAGE_H

#include "base/buf.h"

#define SR_HOME_POLICY_BYTES 384

/* Append home.html to @page. Any thread. */
void sr_home_page(struct sr_buf *page);
/* Write the Content-Security-Policy that allows the page's own script and style, and nothing else.
 * Any thread. */
void sr_home_policy(char ret[SR_HOME_POLICY_BYTES]);

#endif
