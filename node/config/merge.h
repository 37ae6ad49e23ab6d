/* SPDX-License-Identifier: Apache-2.0
 *
 * Merges a reloaded configuration into the running one (decision 0066).
 */
#ifndef SR_NODE_CONFIG_MERGE_H
#define SR_NODE_CONFIG_MERGE_H

#include "node/config/config.h"

#define SR_SETTINGS_MAX  128
#define SR_SETTING_BYTES 64

/* Names of settings, such as "log.level". */
struct sr_settings {
    size_t count;
    char names[SR_SETTINGS_MAX][SR_SETTING_BYTES];
};

struct sr_config_changes {
    struct sr_settings applied;
    struct sr_settings need_restart;
};

/* A configuration that borrows its strings and lists. It must not be moved. */
struct sr_config_merged {
    struct sr_config config;
    struct sr_config_member members[SR_MEMBERS_MAX];
};

/* Fills @ret with @running and the reloadable settings of @fresh, both of which must outlive it.
 * Adds the names of the settings that differ to @changes. */
void sr_config_merge(const struct sr_config *running, const struct sr_config *fresh,
                     struct sr_config_merged *ret, struct sr_config_changes *changes);

/* Adds a copy of @name. */
void sr_settings_add(struct sr_settings *settings, const char *name);
/* Returns whether any name starts with @prefix. */
bool sr_settings_have(const struct sr_settings *settings, const char *prefix);

#endif
