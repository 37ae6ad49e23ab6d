/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the rules that involve several configuration keys. For node/config only.
 */
#ifndef SR_NODE_CONFIG_VALIDATE_H
#define SR_NODE_CONFIG_VALIDATE_H

#include "node/config/config.h"
#include "node/config/source.h"

/* Validates the configuration. Returns SR_INVALID, with the file, line, and field in @err,
 * for the first violated rule. */
int sr_config_validate(const struct sr_config_source *source, const struct sr_config *config,
                       struct sr_err *err);
/* SR_INVALID: a new cluster with @config could not apply its initial policy. */
int sr_config_validate_policy_level(const struct sr_config_source *source,
                                    const struct sr_config *config, struct sr_err *err);

#endif
