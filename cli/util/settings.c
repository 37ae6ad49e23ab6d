/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads the profiles file. It may be edited by hand, so an unknown setting is an error: a typo
 * could otherwise send a command to the wrong cluster.
 */
#include "cli/util/settings.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "cli/util/input.h"

#define FILE_BYTES_MAX ((size_t)1024 * 1024)

const struct setting_name setting_names[SETTING_COUNT] = {
    [SETTING_ENDPOINTS] = {"endpoints", "STRONGROOM_ENDPOINTS", false},
    [SETTING_CA] = {"cacert", "STRONGROOM_CACERT", true},
    [SETTING_CERTIFICATE] = {"cert", "STRONGROOM_CERT", true},
    [SETTING_KEY] = {"key", "STRONGROOM_KEY", true},
    [SETTING_USER] = {"user", "STRONGROOM_USER", false},
    [SETTING_PASSWORD_FILE] = {"password-file", "STRONGROOM_PASSWORD_FILE", true},
    [SETTING_TOKEN_FILE] = {"token-file", "STRONGROOM_TOKEN_FILE", true},
    [SETTING_TIMEOUT] = {"timeout", "STRONGROOM_TIMEOUT", false},
};

const char *settings_path(void)
{
    static const char *const locations[][2] = {{"STRONGROOM_PROFILES", ""},
                                               {"XDG_CONFIG_HOME", "/strongroom/profiles.json"},
                                               {"HOME", "/.config/strongroom/profiles.json"}};
    static char path[PATH_MAX];
    for (size_t i = 0; i < sizeof(locations) / sizeof(locations[0]) && *path == 0; i++) {
        const char *value = getenv(locations[i][0]);
        if (value != NULL && *value != 0) {
            snprintf(path, sizeof(path), "%s%s", value, locations[i][1]);
        }
    }
    return path;
}

static int check_profile(json_t *profile, struct sr_err *err)
{
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach (profile, name, value) {
        size_t i = 0;
        while (i < SETTING_COUNT && strcmp(name, setting_names[i].option) != 0) {
            i++;
        }
        if (i == SETTING_COUNT || !json_is_string(value)) {
            return sr_err_set(err, SR_INVALID, "%s: %s", name,
                              i == SETTING_COUNT ? "there is no such setting" : "not a string");
        }
    }
    return json_is_object(profile) ? SR_OK : sr_err_set(err, SR_INVALID, "not an object");
}

static int check_file(json_t *file, struct sr_err *err)
{
    const char *name = NULL;
    json_t *profile = NULL;
    if (json_unpack(file, "{s?s s{} !}", "current", &name, "profiles") != 0) {
        return sr_err_set(
            err, SR_INVALID,
            "it must have the object \"profiles\", and may have the string \"current\"");
    }
    json_object_foreach (json_object_get(file, "profiles"), name, profile) {
        if (check_profile(profile, err) != SR_OK) {
            return sr_err_prefix(err, "profile %s", name);
        }
    }
    return SR_OK;
}

static json_t *load_file(const char *path, struct sr_err *err)
{
    if (access(path, F_OK) != 0) {
        return json_pack("{s{}}", "profiles");
    }
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    struct sr_json_tree tree = {0};
    if (input_read(path, FILE_BYTES_MAX, &text, err) == SR_OK &&
        (sr_json_parse(sr_buf_bytes(&text), &tree, err) != SR_OK ||
         check_file(tree.root, err) != SR_OK)) {
        (void)sr_err_prefix(err, "%s", path);
        json_decref(tree.root);
        tree.root = NULL;
    }
    return tree.root;
}

json_t *settings_file(struct sr_err *err)
{
    static json_t *file;
    file = file != NULL ? file : load_file(settings_path(), err);
    return file;
}

const char *settings_current(const json_t *file)
{
    const char *name = getenv("STRONGROOM_PROFILE");
    name = name != NULL ? name : json_string_value(json_object_get(file, "current"));
    return name != NULL ? name : "";
}

static int find_profile(const char *name, const json_t **ret, struct sr_err *err)
{
    if (name != NULL && *name == 0) {
        return SR_OK;
    }
    const json_t *file = settings_file(err);
    if (file == NULL) {
        return err->status;
    }
    name = name != NULL ? name : settings_current(file);
    *ret = json_object_get(json_object_get(file, "profiles"), name);
    return *ret != NULL || *name == 0
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "%s has no profile %s", settings_path(), name);
}

/* In the order of precedence. */
enum source {
    FROM_OPTION,
    FROM_NAMED_PROFILE,
    FROM_ENVIRONMENT,
    FROM_CURRENT_PROFILE,
    FROM_NOWHERE
};

static enum source complete(enum setting setting, const json_t *profile, enum source profile_source,
                            const char **value)
{
    const char *candidates[FROM_NOWHERE + 1] = {
        [FROM_OPTION] = *value, [FROM_ENVIRONMENT] = getenv(setting_names[setting].variable)};
    candidates[profile_source] =
        json_string_value(json_object_get(profile, setting_names[setting].option));
    if (setting == SETTING_PASSWORD_FILE && candidates[FROM_ENVIRONMENT] == NULL &&
        getenv("STRONGROOM_PASSWORD") != NULL) {
        candidates[FROM_ENVIRONMENT] = "";
    }
    enum source source = FROM_OPTION;
    while (source < FROM_NOWHERE && candidates[source] == NULL) {
        source++;
    }
    *value = candidates[source] != NULL && *candidates[source] != 0 ? candidates[source] : NULL;
    return *value != NULL ? source : FROM_NOWHERE;
}

int settings_complete(const char *values[SETTING_COUNT], const char *profile,
                      const char **ret_login, struct sr_err *err)
{
    const json_t *found = NULL;
    SR_TRY(find_profile(profile, &found, err));
    enum source profile_source = profile != NULL ? FROM_NAMED_PROFILE : FROM_CURRENT_PROFILE;
    enum source sources[SETTING_COUNT];
    for (enum setting i = 0; i < SETTING_COUNT; i++) {
        sources[i] = complete(i, found, profile_source, &values[i]);
    }
    enum source token = sources[SETTING_TOKEN_FILE];
    enum source user = sources[SETTING_USER];
    enum source other = user < sources[SETTING_CERTIFICATE] ? user : sources[SETTING_CERTIFICATE];
    if (other < token) {
        values[SETTING_TOKEN_FILE] = NULL;
    } else if (token < user) {
        values[SETTING_USER] = NULL;
    }
    *ret_login = NULL;
    if (found != NULL && profile_source <= other && profile_source < token) {
        *ret_login = profile != NULL ? profile : settings_current(settings_file(err));
    }
    return SR_OK;
}
