/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the options that commands share, and their calls to the cluster.
 */
#include "cli/core/command.h"

#include <poll.h>
#include <string.h>

#include "base/hex.h"
#include "cli/rpc/hints.h"

mode_t callers_umask;

const struct command_option common_options[] = {
    OPTION("--output text|json", "output format (default: text); -o for short"),
    OPTION("--json", "the same as --output json"),
    OPTION("--help", "print this help; -h for short"),
    {0}};

const struct command_option connection_options[] = {
    OPTION("--profile PROFILE", "read connection settings from this profile (STRONGROOM_PROFILE)"),
    OPTION("--endpoints URL,...",
           "nodes to call (STRONGROOM_ENDPOINTS; default: https://127.0.0.1:2379)"),
    OPTION("--cacert FILE", "CA of the nodes' certificates (STRONGROOM_CACERT)"),
    OPTION("--cert FILE", "client certificate (STRONGROOM_CERT)"),
    OPTION("--key FILE", "private key of the client certificate (STRONGROOM_KEY)"),
    {0}};

const struct command_option client_options[] = {
    OPTION("--node-config FILE", "read connection settings from this node configuration"),
    OPTION("--user NAME", "log in as this user (STRONGROOM_USER)"),
    OPTION("--password-file FILE",
           "read the password from its first line (STRONGROOM_PASSWORD_FILE; default: "
           "STRONGROOM_PASSWORD, or a prompt)"),
    OPTION("--password TEXT", NULL),
    OPTION("--token-file FILE", "authenticate with this identity token (STRONGROOM_TOKEN_FILE)"),
    OPTION("--end-user-token-file FILE", "act for the end user whose token is in this file"),
    OPTION("--on-behalf-of NAME", "record this end user in the audit log"),
    OPTION("--purpose TEXT", "record this purpose in the audit log"),
    OPTION("--detailed-exit-code", "exit with 9 if the change is only pending"),
    OPTION("--timeout SECONDS", "request timeout, 1 to 600 (STRONGROOM_TIMEOUT; default: 10)"),
    {0}};

const struct command_option key_range_options[] = {
    OPTION("--prefix", "all keys that start with KEY"),
    OPTION("--from-key", "KEY and all keys after it"),
    OPTION("--end KEY", "all keys up to, but not including, this one"),
    {0}};

const struct command_option request_id_options[] = {
    OPTION("--request-id ID", "retry a write that exited with 5, without applying it twice"), {0}};

const struct command_option config_options[] = {
    OPTION("--config FILE", "the node's configuration", .is_required = true), {0}};

/* ---- Options ---- */

static const struct given_option *find_last(const struct command_context *ctx, const char *name)
{
    for (size_t i = ctx->given_count; i-- > 0;) {
        if (strcmp(ctx->given[i].name, name) == 0) {
            return &ctx->given[i];
        }
    }
    return NULL;
}

bool option_is_set(const struct command_context *ctx, const char *name)
{
    return find_last(ctx, name) != NULL;
}

const char *option_text(const struct command_context *ctx, const char *name, const char *fallback)
{
    const struct given_option *given = find_last(ctx, name);
    return given != NULL ? given->value : fallback;
}

int64_t option_number(const struct command_context *ctx, const char *name, int64_t fallback)
{
    const struct given_option *given = find_last(ctx, name);
    return given != NULL ? given->number : fallback;
}

char *option_at(const struct command_context *ctx, const char *name, size_t index)
{
    for (size_t i = 0; i < ctx->given_count; i++) {
        if (strcmp(ctx->given[i].name, name) == 0 && index-- == 0) {
            return ctx->given[i].value;
        }
    }
    return NULL;
}

const char *option_given_of(const struct command_context *ctx, const struct command_option *options)
{
    for (size_t i = 0; i < ctx->given_count; i++) {
        const char *name = ctx->given[i].name;
        for (const struct command_option *option = options; option->syntax != NULL; option++) {
            size_t size = strcspn(option->syntax, " ");
            if (strlen(name) == size && memcmp(name, option->syntax, size) == 0) {
                return name;
            }
        }
    }
    return NULL;
}

static bool parse_request_id(struct command_context *ctx, const char *text)
{
    size_t size = sizeof(ctx->request_id.bytes);
    if (strspn(text, "0123456789abcdef") != 2 * size || text[2 * size] != 0) {
        return false;
    }
    (void)sr_hex_parse(text, size, ctx->request_id.bytes);
    ctx->options.repeat = &ctx->request_id;
    return true;
}

static int prepare_request(struct command_context *ctx)
{
    static const struct {
        const char *name;
        uint32_t flag;
    } flags[] = {{"--prefix", STRONGROOM_PREFIX},    {"--from-key", STRONGROOM_FROM_KEY},
                 {"--stale", STRONGROOM_STALE},      {"--keys-only", STRONGROOM_KEYS_ONLY},
                 {"--count", STRONGROOM_COUNT_ONLY}, {"--previous", STRONGROOM_PREVIOUS}};
    for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
        ctx->options.flags |= option_is_set(ctx, flags[i].name) ? flags[i].flag : 0;
    }
    ctx->options.revision = option_number(ctx, "--revision", 0);
    ctx->options.limit = option_number(ctx, "--limit", 0);
    const char *end = option_text(ctx, "--end", NULL);
    const char *request_id = option_text(ctx, "--request-id", NULL);
    if (option_is_set(ctx, "--prefix") + option_is_set(ctx, "--from-key") + (end != NULL) > 1) {
        return command_usage(ctx, "--prefix, --from-key, and --end are mutually exclusive");
    }
    if (end != NULL && (ctx->options.end = strongroom_text(end)).size == 0) {
        return command_usage(ctx, "--end: the key is empty");
    }
    if (!text_to_id(option_text(ctx, "--lease", "0"), &ctx->options.lease)) {
        return command_usage(ctx, "--lease: must be a hexadecimal ID");
    }
    if (request_id != NULL && !parse_request_id(ctx, request_id)) {
        return command_usage(ctx, "--request-id: must be 32 hexadecimal digits");
    }
    return EXIT_DONE;
}

static int prepare_remote(struct command_context *ctx)
{
    struct sr_remote *remote = &ctx->remote;
    remote->profile = option_text(ctx, "--profile", NULL);
    remote->node_config = option_text(ctx, "--node-config", NULL);
    remote->caller.on_behalf_of = option_text(ctx, "--on-behalf-of", NULL);
    remote->end_user_token_file = option_text(ctx, "--end-user-token-file", NULL);
    remote->caller.purpose = option_text(ctx, "--purpose", NULL);
    for (size_t i = 0; i < SETTING_COUNT; i++) {
        char name[32];
        snprintf(name, sizeof(name), "--%s", setting_names[i].option);
        remote->settings[i] = option_text(ctx, name, NULL);
    }
    return sr_remote_check_options(remote, option_is_set(ctx, "--password"));
}

int command_prepare(struct command_context *ctx)
{
    ctx->file = option_text(ctx, "--file", NULL);
    ctx->wait_seconds = option_number(ctx, "--wait-timeout", 0);
    for (size_t i = 0; i < COMMAND_OPTION_LISTS; i++) {
        if (ctx->definition->options[i] == connection_options) {
            return prepare_remote(ctx) == EXIT_DONE ? prepare_request(ctx) : EXIT_USAGE;
        }
    }
    return EXIT_DONE;
}

void command_close(struct command_context *ctx)
{
    strongroom_stream_close(ctx->stream);
    ctx->stream = NULL; /* callbacks may still run while the client closes */
    strongroom_close(ctx->client);
    strongroom_result_free(ctx->result);
    sr_remote_close(&ctx->remote);
    sr_config_free(ctx->config);
    sr_free(ctx->given);
}

struct strongroom_bytes command_arg(const struct command_context *ctx, int index)
{
    return strongroom_text(index < ctx->arg_count ? ctx->args[index] : "");
}

/* ---- Calls ---- */

static _Noreturn void close_and_exit(struct command_context *ctx, int code)
{
    command_close(ctx);
    exit(code);
}

struct sr_config *command_config(struct command_context *ctx)
{
    if (ctx->config == NULL &&
        sr_config_load(option_text(ctx, "--config", ""), &ctx->config, &ctx->err) != SR_OK) {
        close_and_exit(ctx, output_failure(ctx->command, EXIT_USAGE,
                                           "correct the configuration that --config names", "%s",
                                           ctx->err.text));
    }
    return ctx->config;
}

struct sr_remote *command_remote(struct command_context *ctx)
{
    if (ctx->remote.command == NULL && sr_remote_open(&ctx->remote, ctx->command) != EXIT_DONE) {
        close_and_exit(ctx, EXIT_USAGE);
    }
    return &ctx->remote;
}

/* The first call fails fast, to report a wrong address or certificate. Later calls retry. */
struct strongroom *command_client(struct command_context *ctx)
{
    if (ctx->client != NULL) {
        return ctx->client;
    }
    struct strongroom_config config = sr_remote_config(command_remote(ctx));
    struct strongroom_options first = {.flags = STRONGROOM_FAIL_FAST};
    if (strongroom_open(&config, &ctx->client, command_result(ctx)) != STRONGROOM_OK ||
        strongroom_get_members(ctx->client, &first, command_result(ctx)) != STRONGROOM_OK) {
        close_and_exit(ctx, command_fail(ctx));
    }
    command_result(ctx);
    return ctx->client;
}

const struct strongroom_result **command_result(struct command_context *ctx)
{
    strongroom_result_free(ctx->result);
    ctx->result = NULL;
    return &ctx->result;
}

int command_fail(const struct command_context *ctx)
{
    static const struct strongroom_request_id none;
    struct strongroom_result result = *ctx->result;
    if (ctx->options.repeat != NULL &&
        (result.code == STRONGROOM_TIMEOUT || result.code == STRONGROOM_UNAVAILABLE ||
         result.code == STRONGROOM_UNAUTHENTICATED)) {
        result.code =
            STRONGROOM_OUTCOME_UNKNOWN; /* the original request may still have been applied */
        result.outcome = STRONGROOM_MAYBE_APPLIED;
        result.request_id = ctx->request_id;
    }
    if (result.code != STRONGROOM_OUTCOME_UNKNOWN ||
        memcmp(&result.request_id, &none, sizeof(none)) == 0) {
        return output_failed_call(ctx->command, &result, hint_for(&result));
    }
    char id[2 * sizeof(none) + 1];
    char hint[160];
    sr_hex(result.request_id.bytes, sizeof(none), id);
    snprintf(hint, sizeof(hint),
             "to apply the write exactly once, run the same command within nine minutes with "
             "--request-id %s",
             id);
    output_result(json_pack("{ss}", "request_id", id), "");
    return output_failed_call(ctx->command, &result, hint);
}

const void *command_call(struct command_context *ctx, enum sr_method_id method,
                         enum sr_remote_use use, const ProtobufCMessage *request)
{
    struct sr_err err = {0};
    const void *message = sr_remote_call(command_remote(ctx), method, use, request, NULL, &err);
    if (message == NULL) {
        close_and_exit(ctx, sr_remote_fail(&ctx->remote, &err));
    }
    return message;
}

bool command_poll(struct command_context *ctx, int fd, int timeout_ms)
{
    struct pollfd fds[] = {{.fd = fd, .events = POLLIN},
                           {.fd = strongroom_fd(ctx->client), .events = POLLIN}};
    (void)poll(fds, 2, timeout_ms);
    strongroom_dispatch(ctx->client);
    return fds[0].revents != 0;
}

int command_require_level(struct command_context *ctx, unsigned level, const char *option)
{
    if (level <= 1) {
        return EXIT_DONE;
    }
    const Strongroom__V1__MemberStatusResponse *status =
        command_call(ctx, SR_METHOD_CLUSTER_MEMBER_STATUS, REMOTE_READ, NULL);
    return status->feature_level >= level
               ? EXIT_DONE
               : output_failure(ctx->command, EXIT_FAILED,
                                "upgrade all nodes, and remove cluster.max_feature_level",
                                "%s needs feature level %u", option, level);
}
