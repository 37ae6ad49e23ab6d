/* SPDX-License-Identifier: Apache-2.0
 *
 * The table of the keys in a node's file. For node/config only.
 */
#ifndef SR_NODE_CONFIG_SCHEMA_H
#define SR_NODE_CONFIG_SCHEMA_H

#include "node/config/config.h"
#include "storage/policy/schema.h"

/* Describes struct sr_config. */
extern const struct sr_config_key sr_config_schema;

#endif
