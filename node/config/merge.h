/* SPDX-License-Identifier: Apache-2.0
 *
 * What a running node takes from a configuration that it has read again (decision 0066).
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

/* A configuration whose texts and lists are borrowed. It must not be moved. */
struct sr_config_merged {
    struct sr_config config;
    struct sr_config_member members[SR_MEMBERS_MAX];
};

/* Fill @ret with @running, and with those settings of @fresh that can change without a restart.
 * Both must outlive it. The differences are added to @changes. */
void sr_config_merge(const struct sr_config *running, const struct sr_config *fresh,
                     struct sr_config_merged *ret, struct sr_config_changes *changes);

/* Add a copy of @name. */
void sr_settings_add(struct sr_settings *settings, const char *name);
/* Whether one of the names begins with @prefix. */
bool sr_settings_have(const struct sr_settings *settings, const char *prefix);

#endif
