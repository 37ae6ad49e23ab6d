/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom login`, `logout`, and `whoami`. A login that fails at the provider leaves
 * the previous one in place. A logout removes the tokens even if the provider is unreachable.
 */
#include <unistd.h>

#include "base/file.h"
#include "base/rfc3339.h"
#include "cli/core/command.h"
#include "cli/login/device_flow.h"
#include "cli/login/oauth.h"
#include "proto/strongroom.pb-c.h"

#define PROFILE_HINT                                                                               \
    "a login belongs to a profile: `strongroom profile set NAME --endpoints URL,... --cacert "     \
    "FILE`"
#define STORE_HINT "check the directory of the profiles file"

/* ---- whoami ---- */

static void print_row(const char *title, const char *text)
{
    if (*text != 0) {
        printf("%-15s", title);
        text_print(strongroom_text(text), false);
        putchar('\n');
    }
}

static json_t *caller_json(const Strongroom__V1__DescribeCallerResponse *caller,
                           const char *expires)
{
    json_t *roles = json_array();
    for (size_t i = 0; i < caller->n_roles; i++) {
        json_array_append_new(roles, json_string(caller->roles[i]));
    }
    json_t *object = json_pack("{so sb ss}", "roles", roles, "administrator", caller->administrator,
                               "expires", expires);
    text_to_json(object, "user", strongroom_text(caller->user));
    text_to_json(object, "certificate", strongroom_text(caller->certificate));
    return text_to_json(object, "end_user", strongroom_text(caller->end_user));
}

static int describe_caller(struct command_context *ctx)
{
    const Strongroom__V1__DescribeCallerResponse *caller =
        command_call(ctx, SR_METHOD_AUTH_DESCRIBE_CALLER, REMOTE_READ, NULL);
    char time[SR_RFC3339_CHARS];
    const char *expires = caller->expires_ms != 0 ? sr_rfc3339_text(caller->expires_ms, time) : "";
    if (output_is_json()) {
        output_object(caller_json(caller, expires));
        return EXIT_DONE;
    }
    print_row("user", caller->user);
    print_row("certificate", caller->certificate);
    print_row("roles", caller->n_roles > 0 ? caller->roles[0] : "-");
    for (size_t i = 1; i < caller->n_roles; i++) {
        print_row("", caller->roles[i]);
    }
    print_row("administrator", caller->administrator ? "yes" : "no");
    print_row("token expires", expires);
    print_row("end user", caller->end_user);
    return EXIT_DONE;
}

/* ---- login ---- */

/* Sets ctx->remote.profile, as if --profile had named it, and @ret to its settings. */
static int select_profile(struct command_context *ctx, const json_t **ret, struct sr_err *err)
{
    const json_t *file = settings_file(err);
    if (file == NULL) {
        return err->status;
    }
    const char *name = option_text(ctx, "--profile", settings_current(file));
    ctx->remote.profile = name;
    *ret = json_object_get(json_object_get(file, "profiles"), name);
    if (*ret == NULL) {
        return sr_err_set(err, SR_NOT_FOUND, "there is no %s%s",
                          *name != 0 ? "profile " : "current profile", name);
    }
    return SR_OK;
}

static int add_cluster(struct command_context *ctx, json_t *login, struct sr_err *err)
{
    const json_t *profile = NULL;
    SR_TRY(select_profile(ctx, &profile, err));
    json_t *endpoints = json_object_get(profile, "endpoints");
    json_t *ca = json_object_get(profile, "cacert");
    if (endpoints == NULL || ca == NULL || json_object_get(profile, "token-file") != NULL) {
        return sr_err_set(err, SR_INVALID,
                          "profile %s must have endpoints and a cacert, and no token-file",
                          ctx->remote.profile);
    }
    json_object_set_new(login, "cluster",
                        json_pack("{sO sO}", "endpoints", endpoints, "cacert", ca));
    return SR_OK;
}

/* Later commands refresh the login from any working directory. */
static json_t *option_json(const char *name, const char *value)
{
    char cwd[PATH_MAX];
    bool is_relative = strcmp(name, "--issuer-cacert") == 0 && *value != '/';
    return is_relative && getcwd(cwd, sizeof(cwd)) != NULL ? json_sprintf("%s/%s", cwd, value)
                                                           : json_string(value);
}

/* With --issuer, nothing is inherited, because the old options may be for another provider. */
static int add_options(const struct command_context *ctx, json_t *login, struct sr_err *err)
{
    static const char *const names[] = {"--issuer",   "--client-id",     "--scope",
                                        "--resource", "--issuer-cacert", "--discovery-url"};
    json_auto_t *options = json_object();
    json_object_set(login, "options", options);
    if (!option_is_set(ctx, "--issuer")) {
        json_auto_t *previous = NULL;
        SR_TRY(login_store_read(ctx->remote.profile, &previous, err));
        json_object_update(options, json_object_get(previous, "options"));
    }
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        const char *value = option_text(ctx, names[i], NULL);
        if (value != NULL && *value == 0) {
            json_object_del(options, names[i]);
        } else if (value != NULL &&
                   json_object_set_new(options, names[i], option_json(names[i], value)) != 0) {
            return sr_err_set(err, SR_INVALID, "%s: not UTF-8", names[i]);
        }
    }
    if (option_is_set(ctx, "--id-token")) {
        json_object_set_new(options, "--id-token", json_string(""));
    }
    if (login_text(login, "options", "--issuer") == NULL ||
        login_text(login, "options", "--client-id") == NULL) {
        return sr_err_set(err, SR_INVALID,
                          "the first login at a provider needs --issuer and --client-id");
    }
    return SR_OK;
}

static int save_login(const char *profile, const json_t *login, struct sr_err *err)
{
    SR_AUTO(sr_fd_close) int lock = -1;
    SR_TRY(login_store_lock(profile, &lock, err));
    return login_store_write(profile, login, err);
}

static void warn_about_limits(const struct command_context *ctx, const json_t *login)
{
    static const enum setting credentials[] = {SETTING_CERTIFICATE, SETTING_USER,
                                               SETTING_TOKEN_FILE};
    for (size_t i = 0; i < sizeof(credentials) / sizeof(credentials[0]); i++) {
        const char *variable = setting_names[credentials[i]].variable;
        const char *value = getenv(variable);
        if (value != NULL && *value != 0 && !option_is_set(ctx, "--profile")) {
            output_warning("%s overrides this login: unset it", variable);
        }
    }
    if (login_text(login, "tokens", "refresh") == NULL) {
        output_warning(
            "the provider gave no refresh token, so this login ends when its token expires");
    }
}

static int log_in(struct command_context *ctx)
{
    struct sr_err *err = &ctx->err;
    json_auto_t *login = json_object();
    if (add_cluster(ctx, login, err) != SR_OK) {
        return output_failure(ctx->command, EXIT_USAGE, PROFILE_HINT, "%s", err->text);
    }
    if (add_options(ctx, login, err) != SR_OK) {
        return command_usage(ctx, "%s", err->text);
    }
    if (device_flow_run(login, err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "check the options, and that the provider permits the device flow "
                              "for this public client; then try again",
                              "%s", err->text);
    }
    if (save_login(ctx->remote.profile, login, err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, STORE_HINT, "%s", err->text);
    }
    warn_about_limits(ctx, login);
    json_decref(SR_TAKE(login)); /* a failed call exits the process */
    return describe_caller(ctx);
}

/* ---- logout ---- */

static int remove_tokens(const char *profile, struct sr_err *err)
{
    SR_AUTO(sr_fd_close) int lock = -1;
    json_auto_t *login = NULL;
    SR_TRY(login_store_lock(profile, &lock, err));
    SR_TRY(login_store_read(profile, &login, err));
    json_auto_t *rest = json_pack("{sO*}", "options", json_object_get(login, "options"));
    SR_TRY(login_store_write(profile, rest, err));
    if (oauth_revoke(login, err) != SR_OK) {
        output_warning("the refresh token is deleted, but not revoked: %s", err->text);
    }
    return SR_OK;
}

static int log_out(struct command_context *ctx)
{
    const json_t *profile = NULL;
    if (select_profile(ctx, &profile, &ctx->err) != SR_OK) {
        return command_usage(ctx, "%s", ctx->err.text);
    }
    const char *name = ctx->remote.profile;
    if (remove_tokens(name, &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, STORE_HINT, "%s", ctx->err.text);
    }
    output_result(json_pack("{ss ss}", "done", "logged out", "name", name), "logged out of %s\n",
                  name);
    return EXIT_DONE;
}

static const struct command_option profile_options[] = {
    OPTION("--profile PROFILE", "use this profile instead of the current one (STRONGROOM_PROFILE)"),
    {0}};

const struct command login_commands[] = {
    COMMAND(
        "login", "", log_in, "log in at an identity provider",
        "Prints a URL and a code to confirm in any browser, stores the tokens with the profile, "
        "and prints whom the cluster takes you for. Later commands refresh the tokens, and send "
        "them only to the cluster of that profile. --cert, --user, and --token-file override the "
        "login.\n"
        "Without --issuer, the options of the last login apply.",
        OPTIONS(
            OPTION("--issuer URL", "the issuer, exactly as in its tokens"),
            OPTION("--client-id ID", "a public client that may use the device flow"),
            OPTION("--scope TEXT", "scopes to request (default: openid offline_access)"),
            OPTION("--resource URI", "request a token for this resource (RFC 8707)"),
            OPTION("--issuer-cacert FILE", "CA of the provider (default: those of the system)"),
            OPTION("--discovery-url URL", "the discovery document, if it is not below the issuer"),
            OPTION("--id-token", "send the ID token instead of the access token")),
        profile_options),
    COMMAND("logout", "", log_out, "end the login of a profile",
            "Deletes the stored tokens, and revokes the refresh token if the provider offers that. "
            "A copy of the identity token stays valid until it expires.",
            profile_options),
    COMMAND("whoami", "", describe_caller, "print your identity and roles", "", REMOTE_OPTIONS),
    {0}};
