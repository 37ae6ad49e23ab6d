/* SPDX-License-Identifier: Apache-2.0
 *
 * Holds this process's current configuration, and reloads it (decision 0066).
 */
#ifndef SR_NODE_DAEMON_RELOAD_H
#define SR_NODE_DAEMON_RELOAD_H

#include "node/admin/admin.h"
#include "node/config/merge.h"
#include "node/daemon/node.h"

/* Records the running configuration, @config, and its file, @path. Both are borrowed. */
void sr_reload_open(const char *path, const struct sr_config *config);
const char *sr_reload_path(void);
/* The current configuration. Main thread, while no node runs. */
const struct sr_config *sr_reload_config(void);
/* Free what reloads have made, after the last node has stopped. */
void sr_reload_close(void);
/* Returns the results of configuration reloads, for the admin port. */
const struct sr_admin_reloads *sr_reload_results(void);

/* Rereads and applies the file, and logs the outcome. After an error nothing has changed. @changes
 * must be zeroed. Blocks, so not on an event loop. */
int sr_node_reload(struct sr_node *node, struct sr_config_changes *changes, struct sr_err *err);

/* These two are steps of startup. The first takes the policy from the state that was just opened,
 * if that has one. The second starts the backups of the policy. */
void sr_node_load_policy(struct sr_node *node);
void sr_node_start_backups(struct sr_node *node);
/* Gives all components the policy of the state, if it has changed. Does nothing during a reload.
 * Blocks, so not on an event loop. @arg: the node. */
void sr_node_follow_policy(void *arg);

/* Reads the file again, without the identity and the policy that the node has had, for the start
 * after a repair. Only while no node runs. @ret lives until sr_reload_close. Errors as for
 * sr_config_load. */
int sr_reload_from_scratch(struct sr_config **ret, struct sr_err *err);

#endif
