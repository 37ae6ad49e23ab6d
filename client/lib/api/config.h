/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the configuration of strongroom_open.
 */
#ifndef SR_CLIENT_LIB_API_CONFIG_H
#define SR_CLIENT_LIB_API_CONFIG_H

#include "client/lib/core/client.h"

/* Fill in a new @client from @config. SR_INVALID names the field. SR_LIMIT: no memory. */
int config_apply(struct strongroom *client, const struct strongroom_config *config,
                 struct sr_err *err);

#endif
