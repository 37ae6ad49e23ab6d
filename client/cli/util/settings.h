/* SPDX-License-Identifier: Apache-2.0
 *
 * Which cluster is called, and as whom. Each setting comes from the first of these that has it: its
 * option, the profile that --profile names, the environment, the current profile.
 */
#ifndef SR_CLIENT_CLI_SETTINGS_H
#define SR_CLIENT_CLI_SETTINGS_H

#include "base/json_reader.h"

enum setting {
    SETTING_ENDPOINTS,
    SETTING_CA,
    SETTING_CERTIFICATE,
    SETTING_KEY,
    SETTING_USER,
    SETTING_PASSWORD_FILE,
    SETTING_TIMEOUT,
    SETTING_COUNT
};

extern const struct setting_name {
    const char *option; /* without its dashes; a profile has it under this name, too */
    const char *variable;
    bool is_path;
} setting_names[SETTING_COUNT];

/* Fill in those @values that are NULL. Then make the empty ones NULL: so a source can say "none".
 * @profile is of --profile: NULL for the current one, "" for none. The texts live as long as the
 * process. SR_INVALID, SR_IO, SR_LIMIT. */
int settings_complete(const char *values[SETTING_COUNT], const char *profile, struct sr_err *err);

/* The path of the file of profiles; "" if there is no home. */
const char *settings_path(void);
/* That file: {"current": NAME, "profiles": {NAME: {OPTION: TEXT}}}. One that is missing has no
 * profiles. It is read once, and lives as long as the process. NULL: @err says what is wrong. */
json_t *settings_file(struct sr_err *err);
/* The name of the current profile, by the environment or else by @file; "" for none. */
const char *settings_current(const json_t *file);

#endif
