/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts the fields of a configuration file to a struct sr_config. For node/config only.
 */
#ifndef SR_NODE_CONFIG_LOAD_H
#define SR_NODE_CONFIG_LOAD_H

#include "node/config/config.h"
#include "node/config/source.h"

/* Fills @config, which must be zeroed, from @source and the defaults. Returns SR_INVALID for an
 * unknown, missing, or invalid field. Even then, the caller must free what @config points to. */
int sr_config_fill(const struct sr_config_source *source, struct sr_config *config,
                   struct sr_err *err);

#endif
