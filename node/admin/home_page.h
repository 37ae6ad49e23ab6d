/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves GET /, the status page for browsers. The page is static; its script fetches the data.
 */
#ifndef SR_NODE_ADMIN_HOME_PAGE_H
#define SR_NODE_ADMIN_HOME_PAGE_H

#include "base/buf.h"

#define SR_HOME_POLICY_BYTES 384

/* Appends home.html to @page. Any thread. */
void sr_home_page(struct sr_buf *page);
/* Writes a Content-Security-Policy that allows only the page's own script and style. Any thread. */
void sr_home_policy(char ret[SR_HOME_POLICY_BYTES]);

#endif
