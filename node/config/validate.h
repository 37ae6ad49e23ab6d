/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks that the schema cannot make: ranges of numbers, names, addresses, and fields that have to
 * fit together. Inside node/config only.
 */
#ifndef SR_NODE_CONFIG_VALIDATE_H
#define SR_NODE_CONFIG_VALIDATE_H

#include "node/config/config.h"
#include "node/config/source.h"

/* Check the text of all numbers in @source, and their ranges. Do it before the schema reads them:
 * libcyaml takes "010" for 8 and "12k" for 12. */
int sr_config_check_numbers(const struct sr_config_source *source, struct sr_err *err);
/* Check the number at @path, if the file has it. */
int sr_config_check_number(const struct sr_config_source *source, const char *path, uint64_t min,
                           uint64_t max, struct sr_err *err);
int sr_config_check_backup_numbers(const struct sr_config_source *source, struct sr_err *err);
/* Set the fields that were not given. */
void sr_config_apply_defaults(const struct sr_config_source *source, struct sr_config *config);
void sr_config_apply_backup_defaults(const struct sr_config_source *source,
                                     struct sr_config_backup *offsite);
int sr_config_validate_backup(const struct sr_config_source *source,
                              const struct sr_config_backup *offsite, struct sr_err *err);
int sr_config_validate_erasure(const struct sr_config_source *source,
                               const struct sr_config *config, struct sr_err *err);
/* Check everything else. */
int sr_config_validate(const struct sr_config_source *source, const struct sr_config *config,
                       struct sr_err *err);

#endif
