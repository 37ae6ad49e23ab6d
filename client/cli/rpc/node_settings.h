/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the cluster from the configuration of one of its nodes.
 */
#ifndef SR_CLIENT_CLI_RPC_NODE_SETTINGS_H
#define SR_CLIENT_CLI_RPC_NODE_SETTINGS_H

#include "client/cli/rpc/remote.h"

/* Unless it is NULL or a profile is named, take from remote->node_config the settings that neither
 * an option nor the environment names. Call it once: the texts live as long as the process. Fails
 * as sr_config_load does. */
int node_settings_load(struct sr_remote *remote, struct sr_err *err);

#endif
