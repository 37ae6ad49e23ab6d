/* SPDX-License-Identifier: Apache-2.0
 *
 * The configuration that is in force in this process, and its reload (decision 0066).
 */
#ifndef SR_NODE_RELOAD_H
#define SR_NODE_RELOAD_H

#include "node/admin/admin.h"
#include "node/config/merge.h"
#include "node/node.h"

/* The process runs with @config, from the file @path. Both are borrowed. */
void sr_reload_open(const char *path, const struct sr_config *config);
const char *sr_reload_path(void);
/* The configuration in force. Main thread, while no node runs. */
const struct sr_config *sr_reload_config(void);
/* Free what reloads have made, after the last node has stopped. */
void sr_reload_close(void);
/* For the admin port. */
const struct sr_admin_reloads *sr_reload_results(void);

/* Read the file again and take it, and log the outcome. After an error nothing has changed.
 * @changes begins as zeros. Blocks; any thread but a loop. */
int sr_node_reload(struct sr_node *node, struct sr_config_changes *changes, struct sr_err *err);

#endif
