/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom profile`. A change locks the directory of the profiles file, and replaces
 * the file atomically.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "cli/core/command.h"
#include "cli/login/store.h"
#include "cli/rpc/node_settings.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define FILE_HINT       "fix the file, or set STRONGROOM_PROFILES to another one"

/* ---- Changes ---- */

/* Creates and locks the directory of the file. Returns its descriptor, or -1. */
static int lock_directory(struct sr_err *err)
{
    char path[PATH_MAX] = "";
    snprintf(path, sizeof(path), "%s", settings_path());
    if (*path == 0) {
        (void)sr_err_set(err, SR_INVALID, "HOME is not set");
        return -1;
    }
    for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = 0;
        (void)mkdir(path, 0700);
    }
    int fd = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        (void)sr_err_errno(err, SR_IO, errno, "create the directory of %s", settings_path());
        return -1;
    }
    (void)flock(fd, LOCK_EX); /* not every file system supports it */
    return fd;
}

static int save_file(const json_t *file, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    size_t size = json_dumpb(file, NULL, 0, JSON_INDENT(2));
    json_dumpb(file, (char *)sr_buf_extend(&text, size), size, JSON_INDENT(2));
    sr_buf_append_u8(&text, '\n');
    return sr_file_replace(settings_path(), text.data, text.size, err);
}

/* @edit returns an exit code, and prints its own errors. */
static int change_file(struct command_context *ctx,
                       int (*edit)(struct command_context *ctx, json_t *file), const char *done)
{
    struct sr_err err = {0};
    int fd = lock_directory(&err);
    json_t *file = fd < 0 ? NULL : settings_file(&err);
    int code = file == NULL ? EXIT_FAILED : edit(ctx, file);
    if (file == NULL || (code == EXIT_DONE && save_file(file, &err) != SR_OK)) {
        code = output_failure(ctx->command, EXIT_FAILED, FILE_HINT, "%s", err.text);
    }
    if (fd >= 0) {
        close(fd);
    }
    if (code == EXIT_DONE) {
        output_result(json_pack("{ss ss}", "done", done, "name", ctx->args[0]), "%s %s\n",
                      ctx->args[0], done);
    }
    return code;
}

/* Makes a path absolute without resolving symlinks, which are often used to renew certificates. */
static json_t *setting_json(enum setting setting, const char *value)
{
    char cwd[PATH_MAX];
    return setting_names[setting].is_path && *value != '/' && getcwd(cwd, sizeof(cwd)) != NULL
               ? json_sprintf("%s/%s", cwd, value)
               : json_string(value);
}

static int edit_settings(struct command_context *ctx, json_t *file)
{
    const char *name = ctx->args[0];
    json_t *profiles = json_object_get(file, "profiles");
    if (*name == 0 || name[strspn(name, NAME_CHARACTERS)] != 0) {
        return command_usage(
            ctx, "a name may contain only letters, digits, dots, dashes, and underscores");
    }
    if (ctx->remote.node_config != NULL) {
        return command_usage(ctx, "a profile cannot store --node-config");
    }
    json_object_update_missing_new(profiles, json_pack("{s{}}", name));
    json_t *profile = json_object_get(profiles, name);
    for (enum setting i = 0; i < SETTING_COUNT; i++) {
        const char *value = ctx->remote.settings[i];
        const char *option = setting_names[i].option;
        if (value != NULL && *value == 0) {
            json_object_del(profile, option);
        } else if (value != NULL &&
                   json_object_set_new(profile, option, setting_json(i, value)) != 0) {
            return command_usage(ctx, "--%s: not UTF-8", option);
        }
    }
    if (json_object_size(profiles) == 1) {
        json_object_set_new(file, "current", json_string(name));
    }
    return EXIT_DONE;
}

static int report_unknown(const struct command_context *ctx)
{
    return output_failure(ctx->command, EXIT_NOT_FOUND,
                          "`strongroom profile list` prints the names", "there is no profile %s",
                          ctx->args[0]);
}

static void warn_if_set(const char *variable)
{
    if (getenv(variable) != NULL) {
        fprintf(stderr, "strongroom profile use: %s overrides this profile: unset it\n", variable);
    }
}

static int edit_current(struct command_context *ctx, json_t *file)
{
    if (json_object_get(json_object_get(file, "profiles"), ctx->args[0]) == NULL) {
        return report_unknown(ctx);
    }
    json_object_set_new(file, "current", json_string(ctx->args[0]));
    warn_if_set("STRONGROOM_PROFILE");
    for (size_t i = 0; i < SETTING_COUNT; i++) {
        warn_if_set(setting_names[i].variable);
    }
    return EXIT_DONE;
}

static int edit_delete(struct command_context *ctx, json_t *file)
{
    const char *current = json_string_value(json_object_get(file, "current"));
    if (current != NULL && strcmp(current, ctx->args[0]) == 0) {
        json_object_del(file, "current");
    }
    if (json_object_del(json_object_get(file, "profiles"), ctx->args[0]) != 0) {
        return report_unknown(ctx);
    }
    if (login_store_delete(ctx->args[0], &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, FILE_HINT, "%s", ctx->err.text);
    }
    return EXIT_DONE;
}

static int set_profile(struct command_context *ctx)
{
    return change_file(ctx, edit_settings, "saved");
}

static int use_profile(struct command_context *ctx)
{
    return change_file(ctx, edit_current, "is the current profile");
}

static int delete_profile(struct command_context *ctx)
{
    return change_file(ctx, edit_delete, "deleted");
}

/* ---- list, show ---- */

static int list_profiles(struct command_context *ctx)
{
    static const char *const titles[] = {"NAME", "CURRENT", "ENDPOINTS"};
    struct sr_err err = {0};
    json_t *file = settings_file(&err);
    if (file == NULL) {
        return output_failure(ctx->command, EXIT_FAILED, FILE_HINT, "%s", err.text);
    }
    if (output_is_json()) {
        json_object_set_new(file, "current", json_string(settings_current(file)));
        output_object(json_incref(file));
        return EXIT_DONE;
    }
    struct output_table table;
    const char *name = NULL;
    json_t *profile = NULL;
    output_table_open(&table, titles, 3);
    json_object_foreach (json_object_get(file, "profiles"), name, profile) {
        const char *endpoints = json_string_value(json_object_get(profile, "endpoints"));
        output_table_row(&table);
        output_table_set(&table, 0, "%s", name);
        output_table_set(&table, 1, "%s", strcmp(name, settings_current(file)) == 0 ? "yes" : "no");
        output_table_set(&table, 2, "%s", endpoints != NULL ? endpoints : "-");
    }
    output_table_close(&table);
    return EXIT_DONE;
}

static int show_settings(struct command_context *ctx)
{
    struct sr_err err = {0};
    const char **values = ctx->remote.settings;
    if (node_settings_load(&ctx->remote, &err) != SR_OK ||
        settings_complete(values, ctx->remote.profile, &ctx->remote.login, &err) != SR_OK) {
        return command_usage(ctx, "%s", err.text);
    }
    json_t *object = json_object();
    for (size_t i = 0; i < SETTING_COUNT; i++) {
        output_result(NULL, "%-15s%s\n", setting_names[i].option,
                      values[i] != NULL ? values[i] : "-");
        if (values[i] != NULL) {
            text_to_json(object, setting_names[i].option, strongroom_text(values[i]));
        }
    }
    output_result(object, "");
    return EXIT_DONE;
}

const struct command profile_commands[] = {
    GROUP("profile", "manage named connection settings",
          "A profile stores the endpoints of a cluster and the client's identity. Each setting "
          "comes from the first of these that has it: its option, the profile that --profile "
          "names, the environment, and the current profile. An empty value unsets it.\n"
          "Profiles are stored in ~/.config/strongroom/profiles.json, under XDG_CONFIG_HOME, or in "
          "the file that STRONGROOM_PROFILES names. The file contains paths, not secrets."),
    COMMAND("profile set", "PROFILE", set_profile, "create or update a profile",
            "Stores the given connection options in a profile. If it is the only profile, it "
            "becomes the current one.",
            REMOTE_OPTIONS),
    COMMAND("profile use", "PROFILE", use_profile, "set the current profile", "", NULL),
    COMMAND("profile delete", "PROFILE", delete_profile, "delete a profile and its stored login",
            "", NULL),
    COMMAND("profile list", "", list_profiles, "list all profiles", "", NULL),
    COMMAND("profile show", "", show_settings, "print the effective settings", "", REMOTE_OPTIONS),
    {0}};
