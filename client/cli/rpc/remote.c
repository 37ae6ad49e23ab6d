/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns options, the environment and profiles into what is needed to call a cluster.
 */
#include "client/cli/rpc/remote.h"

#include <string.h>
#include <unistd.h>

#include "base/secret.h"
#include "base/shell.h"
#include "client/cli/commands.h"
#include "client/cli/input.h"
#include "client/cli/rpc/node_settings.h"

#define DEFAULT_ENDPOINT   "https://127.0.0.1:2379"
#define DEFAULT_TIMEOUT    "10"
#define RESPONSE_BYTES_MAX ((size_t)256 * 1024 * 1024)
#define PASSWORD_HINT      "type it at a terminal, or use --password-file or STRONGROOM_PASSWORD"
#define SETTINGS_HINT      "`strongroom profile --help` says where settings come from"

static int parse_timeout(struct sr_remote *remote, const char *text)
{
    int64_t seconds = 0;
    if (!text_to_number(text, 1, 600, &seconds)) {
        return output_failure("strongroom", EXIT_USAGE, SETTINGS_HINT,
                              "--timeout: %s: not a number of seconds from 1 to 600", text);
    }
    remote->timeout_ms = (unsigned)seconds * 1000;
    return EXIT_DONE;
}

int sr_remote_option(struct sr_remote *remote, int option, const char *value)
{
    int setting = option - REMOTE_SETTING;
    /* etcdctl takes both forms. We must not repeat the password as the name of a file or user. */
    if (option == REMOTE_PASSWORD || (setting == SETTING_USER && strchr(value, ':') != NULL)) {
        return output_failure("strongroom", EXIT_USAGE, PASSWORD_HINT,
                              "a password is refused here: others can see command lines");
    }
    if (option == REMOTE_PROFILE) {
        remote->profile = value;
        return EXIT_DONE;
    }
    if (option == REMOTE_NODE) {
        remote->node_config = value;
        return EXIT_DONE;
    }
    if (setting < 0 || setting >= SETTING_COUNT) {
        return -1;
    }
    remote->settings[setting] = value;
    return setting == SETTING_TIMEOUT && *value != 0 ? parse_timeout(remote, value) : EXIT_DONE;
}

static void clear_endpoints(struct sr_remote *remote)
{
    for (size_t i = 0; i < remote->endpoint_count; i++) {
        sr_free(remote->endpoints[i]);
    }
    remote->endpoint_count = 0;
}

/* Like etcdctl, this takes host:port as well as a URL. */
static bool add_endpoint(struct sr_remote *remote, const char *text, size_t size)
{
    static const char scheme[] = "https://";
    const char *prefix = strncmp(text, scheme, sizeof(scheme) - 1) == 0 ? "" : scheme;
    if (size == 0 || remote->endpoint_count == SR_ENDPOINTS_MAX ||
        (*prefix != 0 && memmem(text, size, "://", 3) != NULL)) {
        return false;
    }
    while (size > 0 && text[size - 1] == '/') {
        size--;
    }
    size_t capacity = sizeof(scheme) + size;
    char *endpoint = sr_alloc(capacity);
    snprintf(endpoint, capacity, "%s%.*s", prefix, (int)size, text);
    remote->endpoints[remote->endpoint_count++] = endpoint;
    return true;
}

static int split_endpoints(struct sr_remote *remote, const char *text)
{
    while (true) {
        size_t size = strcspn(text, ",");
        if (!add_endpoint(remote, text, size)) {
            return output_failure(remote->command, EXIT_USAGE, SETTINGS_HINT,
                                  "endpoints: %.*s: not an https:// address, or too many",
                                  (int)size, text);
        }
        if (text[size] == 0) {
            return EXIT_DONE;
        }
        text += size + 1;
    }
}

void sr_remote_redirect(struct sr_remote *remote, char *const *urls, size_t count)
{
    clear_endpoints(remote);
    for (size_t i = 0; i < count; i++) {
        add_endpoint(remote, urls[i], strlen(urls[i]));
    }
}

static int check_file(const struct sr_remote *remote, enum setting setting, bool is_required)
{
    const char *path = remote->settings[setting];
    const struct setting_name *name = &setting_names[setting];
    if (path == NULL && is_required) {
        return output_failure(remote->command, EXIT_USAGE, SETTINGS_HINT,
                              "--%s FILE, or %s in the environment, is required", name->option,
                              name->variable);
    }
    if (path != NULL && access(path, R_OK) != 0) {
        return output_failure(remote->command, EXIT_USAGE, SETTINGS_HINT, "--%s: %s: %m",
                              name->option, path);
    }
    return EXIT_DONE;
}

static int read_password(struct sr_remote *remote)
{
    struct sr_err err = {0};
    char prompt[96];
    snprintf(prompt, sizeof(prompt), "Password of %s", remote->settings[SETTING_USER]);
    remote->password = sr_secret_alloc(INPUT_PASSWORD_BYTES);
    if (input_password(remote->settings[SETTING_PASSWORD_FILE], "STRONGROOM_PASSWORD", prompt,
                       remote->password, &err) != SR_OK) {
        return output_failure(remote->command, EXIT_USAGE, PASSWORD_HINT, "%s", err.text);
    }
    return EXIT_DONE;
}

int sr_remote_open(struct sr_remote *remote, const char *command)
{
    struct sr_err err = {0};
    const char **settings = remote->settings;
    remote->command = command;
    sr_arena_init(&remote->arena, RESPONSE_BYTES_MAX);
    if (node_settings_load(remote, &err) != SR_OK ||
        settings_complete(settings, remote->profile, &err) != SR_OK) {
        return output_failure(command, EXIT_USAGE, SETTINGS_HINT, "%s", err.text);
    }
    if (remote->skip_login) {
        settings[SETTING_USER] = NULL;
    }
    if (settings[SETTING_ENDPOINTS] == NULL) {
        settings[SETTING_ENDPOINTS] = DEFAULT_ENDPOINT;
    }
    remote->has_default_timeout = settings[SETTING_TIMEOUT] == NULL;
    if (remote->has_default_timeout) {
        settings[SETTING_TIMEOUT] = DEFAULT_TIMEOUT;
    }
    if (parse_timeout(remote, settings[SETTING_TIMEOUT]) != EXIT_DONE ||
        split_endpoints(remote, settings[SETTING_ENDPOINTS]) != EXIT_DONE ||
        check_file(remote, SETTING_CA, true) != EXIT_DONE ||
        check_file(remote, SETTING_CERTIFICATE, settings[SETTING_USER] == NULL) != EXIT_DONE ||
        check_file(remote, SETTING_KEY, settings[SETTING_CERTIFICATE] != NULL) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    return settings[SETTING_USER] != NULL ? read_password(remote) : EXIT_DONE;
}

void sr_remote_open_like(struct sr_remote *remote, const struct sr_remote *other)
{
    *remote = (struct sr_remote){.command = other->command,
                                 .timeout_ms = other->timeout_ms,
                                 .has_default_timeout = other->has_default_timeout};
    memcpy(remote->settings, other->settings, sizeof(remote->settings));
    sr_arena_init(&remote->arena, RESPONSE_BYTES_MAX);
    if (other->password != NULL) {
        remote->password = sr_secret_alloc(INPUT_PASSWORD_BYTES);
        memcpy(remote->password, other->password, INPUT_PASSWORD_BYTES);
    }
}

void sr_remote_allow_key_source(struct sr_remote *remote, unsigned count)
{
    if (remote->has_default_timeout) {
        remote->timeout_ms += count * SR_SHELL_TIMEOUT_S * 1000;
    }
}

void sr_remote_close(struct sr_remote *remote)
{
    strongroom_close(remote->client);
    sr_free(remote->client_url);
    sr_secret_free(remote->password, INPUT_PASSWORD_BYTES);
    clear_endpoints(remote);
    sr_arena_close(&remote->arena);
}

struct strongroom_config sr_remote_config(const struct sr_remote *remote)
{
    return (struct strongroom_config){.endpoints = remote->settings[SETTING_ENDPOINTS],
                                      .ca = remote->settings[SETTING_CA],
                                      .certificate = remote->settings[SETTING_CERTIFICATE],
                                      .private_key = remote->settings[SETTING_KEY],
                                      .user = remote->settings[SETTING_USER],
                                      .password = remote->password,
                                      .zone = getenv("STRONGROOM_ZONE"),
                                      .timeout_ms = remote->timeout_ms,
                                      .own_loop = true};
}
