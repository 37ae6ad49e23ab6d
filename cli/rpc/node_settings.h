/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the cluster from the configuration of one of its nodes.
 */
#ifndef SR_CLI_RPC_NODE_SETTINGS_H
#define SR_CLI_RPC_NODE_SETTINGS_H

#include "cli/rpc/remote.h"

/* Fills the settings that no option or variable provides from remote->node_config, unless that is
 * NULL or a profile is named. Call it once: the strings last until exit. Errors as
 * sr_config_load. */
int node_settings_load(struct sr_remote *remote, struct sr_err *err);
/* Whether no option, variable, or named profile gives @remote a certificate, so that it would use
 * the node's own. Call it before node_settings_load. */
bool node_settings_supply_identity(const struct sr_remote *remote);

#endif
