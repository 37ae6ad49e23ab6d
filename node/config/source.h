/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses a configuration or policy file into a list of fields with their line numbers, for error
 * messages. For node/config only.
 */
#ifndef SR_NODE_CONFIG_SOURCE_H
#define SR_NODE_CONFIG_SOURCE_H

#include "storage/policy/fields.h"

/* Reads @file, which must be one YAML mapping without aliases. The string @file must outlive the
 * source. Close the source even after an error: SR_NOT_FOUND, SR_IO, or SR_INVALID. */
int sr_config_source_open(struct sr_config_source *source, const char *file, struct sr_err *err);

#endif
