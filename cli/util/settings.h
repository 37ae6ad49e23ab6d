/* SPDX-License-Identifier: Apache-2.0
 *
 * Resolves the connection settings. Each comes from the first of these that has it: its option, the
 * profile that --profile names, the environment, and the current profile.
 */
#ifndef SR_CLI_SETTINGS_H
#define SR_CLI_SETTINGS_H

#include "base/json/reader.h"

enum setting {
    SETTING_ENDPOINTS,
    SETTING_CA,
    SETTING_CERTIFICATE,
    SETTING_KEY,
    SETTING_USER,
    SETTING_PASSWORD_FILE,
    SETTING_TOKEN_FILE,
    SETTING_TIMEOUT,
    SETTING_COUNT
};

extern const struct setting_name {
    const char *option; /* without dashes; also its name in a profile */
    const char *variable;
    bool is_path;
} setting_names[SETTING_COUNT];

/* Fills in the @values that are NULL, and then sets the empty ones to NULL, so that a source can
 * unset one. @profile is NULL for the current profile, or "" for none. The strings last until exit.
 *
 * A token yields to a certificate or a user from an earlier source, and replaces a user from a
 * later one. @ret_login gets the name of the profile whose stored login would apply, or NULL.
 * SR_INVALID, SR_IO, SR_LIMIT. */
int settings_complete(const char *values[SETTING_COUNT], const char *profile,
                      const char **ret_login, struct sr_err *err);

/* Returns the path of the profiles file, or "" if there is no home directory. */
const char *settings_path(void);
/* Returns that file, {"current": NAME, "profiles": {NAME: {OPTION: TEXT}}}, or NULL with @err set.
 * A missing file has no profiles. It is read once, and lasts until exit. */
json_t *settings_file(struct sr_err *err);
/* Returns the name of the current profile, from the environment or else @file, or "" for none. */
const char *settings_current(const json_t *file);

#endif
