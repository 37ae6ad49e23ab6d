/* SPDX-License-Identifier: Apache-2.0
 *
 * An option means the same for all actions that take it. So there is one table of them.
 */
#include "client/cli/command.h"

#include <poll.h>
#include <string.h>

#include "client/cli/options.h"

#define FLAG     0x10000 /* the other bits of such an option are an enum strongroom_flag */
#define WAIT_MAX 2000000 /* seconds: as milliseconds, they fit into an int */

static const struct option options[] = {
    {"prefix", no_argument, NULL, FLAG | STRONGROOM_PREFIX},
    {"from-key", no_argument, NULL, FLAG | STRONGROOM_FROM_KEY},
    {"stale", no_argument, NULL, FLAG | STRONGROOM_STALE},
    {"keys-only", no_argument, NULL, FLAG | STRONGROOM_KEYS_ONLY},
    {"count", no_argument, NULL, FLAG | STRONGROOM_COUNT_ONLY},
    {"previous", no_argument, NULL, FLAG | STRONGROOM_PREVIOUS},
    {"try", no_argument, NULL, FLAG | STRONGROOM_TRY},
    {"end", required_argument, NULL, 'e'},
    {"revision", required_argument, NULL, 'r'},
    {"limit", required_argument, NULL, 'n'},
    {"lease", required_argument, NULL, 'l'},
    {"repeat", required_argument, NULL, 'R'},
    {"fence", no_argument, NULL, 'F'},
    {"file", required_argument, NULL, 'f'},
    {"new-password-file", required_argument, NULL, 'p'},
    {"no-password", no_argument, NULL, 'P'},
    {"with-leased", no_argument, NULL, 'L'},
    {"yes", no_argument, NULL, 'y'},
    {"ttl", required_argument, NULL, 't'},
    {"for", required_argument, NULL, 'w'},
    {"help", no_argument, NULL, 'h'},
    REMOTE_OPTIONS,
    {NULL, 0, NULL, 0},
};
#define OPTION_COUNT (sizeof(options) / sizeof(options[0]))

/* ---- The command line ---- */

static bool parse_request_id(struct command_context *ctx, const char *text)
{
    size_t size = sizeof(ctx->request_id.bytes);
    if (strspn(text, "0123456789abcdef") != 2 * size || text[2 * size] != 0) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        ctx->request_id.bytes[i] =
            (uint8_t)strtoul((char[]){text[2 * i], text[2 * i + 1], 0}, NULL, 16);
    }
    ctx->options.repeat = &ctx->request_id;
    return true;
}

static bool load_fence(struct command_context *ctx)
{
    const char *key = getenv("STRONGROOM_LOCK_KEY");
    const char *token = getenv("STRONGROOM_LOCK_TOKEN");
    if (key == NULL || token == NULL || strlen(key) > sizeof(ctx->fence.key)) {
        return false;
    }
    ctx->fence.key_size = strlen(key);
    memcpy(ctx->fence.key, key, ctx->fence.key_size);
    ctx->options.fence = &ctx->fence;
    return text_to_number(token, 1, INT64_MAX, &ctx->fence.token);
}

/* Returns what is wrong, or NULL. */
static const char *parse_option(struct command_context *ctx, int option, const char *value)
{
    switch (option) {
    case 'e':
        ctx->options.end = strongroom_text(value);
        return *value != 0 ? NULL : "the key is empty";
    case 'r':
    case 'n':
        return text_to_number(value, 1, INT64_MAX,
                              option == 'r' ? &ctx->options.revision : &ctx->options.limit)
                   ? NULL
                   : "not a number above 0";
    case 't':
    case 'w':
        return text_to_seconds(value, WAIT_MAX,
                               option == 't' ? &ctx->ttl_seconds : &ctx->wait_seconds)
                   ? NULL
                   : "not a duration from 1 to 2000000 seconds, such as 90, 15m, or 1h";
    case 'l':
        return text_to_lease(value, &ctx->options.lease) ? NULL : "not a hexadecimal id";
    case 'R':
        return parse_request_id(ctx, value) ? NULL : "not 32 hexadecimal digits";
    case 'F':
        return load_fence(ctx) ? NULL : "this does not run under `strongroom lock`";
    case 'f':
    case 'p':
        ctx->file = value;
        return NULL;
    case 'P':
        ctx->no_password = true;
        return NULL;
    case 'y':
        ctx->is_confirmed = true;
        return NULL;
    case 'L':
        ctx->with_leased = true;
        return NULL;
    default:
        ctx->options.flags |= (uint32_t)option & ~FLAG;
        return NULL;
    }
}

/* @given has the value of each row of the table, or NULL. */
static int apply_options(struct command_context *ctx, const struct action *action,
                         const char **given)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (given[i] == NULL) {
            continue;
        }
        const char *error = options_has_word(action->options, options[i].name)
                                ? parse_option(ctx, options[i].val, given[i])
                                : "it does not take this option";
        if (error != NULL) {
            return output_failure(ctx->command, EXIT_USAGE, NULL, "--%s: %s", options[i].name,
                                  error);
        }
    }
    uint32_t ranges = ctx->options.flags & (STRONGROOM_PREFIX | STRONGROOM_FROM_KEY);
    if (__builtin_popcount(ranges) + (ctx->options.end.size > 0) > 1) {
        return output_failure(ctx->command, EXIT_USAGE, NULL,
                              "--prefix, --from-key and --end exclude each other");
    }
    if (ctx->arg_count < action->min_args || ctx->arg_count > action->max_args) {
        return output_failure(ctx->command, EXIT_USAGE, NULL, "too %s arguments",
                              ctx->arg_count < action->min_args ? "few" : "many");
    }
    return EXIT_DONE;
}

/* Take the name of the action from the words. NULL: there is none, which is told. */
static const struct action *find_action(struct command_context *ctx, const struct action *actions)
{
    char names[160] = "";
    struct suggestion suggestion = {.word = ctx->arg_count > 0 ? ctx->args[0] : ""};
    for (const struct action *action = actions; action->run != NULL; action++) {
        if (action->name == NULL) {
            return action;
        }
        if (ctx->arg_count > 0 && strcmp(ctx->args[0], action->name) == 0) {
            size_t used = strlen(ctx->command);
            snprintf(ctx->command + used, sizeof(ctx->command) - used, " %s", action->name);
            ctx->args++;
            ctx->arg_count--;
            return action;
        }
        suggestion_add(&suggestion, "", action->name);
        size_t used = strlen(names);
        snprintf(names + used, sizeof(names) - used, "%s%s",
                 used == 0               ? ""
                 : action[1].run == NULL ? " or "
                                         : ", ",
                 action->name);
    }
    output_failure(ctx->command, EXIT_USAGE, suggestion.text[0] != 0 ? suggestion.text : NULL,
                   "say %s", names);
    return NULL;
}

static void close_context(struct command_context *ctx)
{
    strongroom_stream_close(ctx->stream);
    ctx->stream = NULL; /* for the last completions */
    strongroom_close(ctx->client);
    strongroom_result_free(ctx->result);
    sr_remote_close(&ctx->remote);
}

int command_run(int argc, char **argv, void (*print_help)(void), const struct action *actions)
{
    struct command_context ctx = {0};
    const char *given[OPTION_COUNT] = {0};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        int code = sr_remote_option(&ctx.remote, option, optarg);
        if (option == '?' || code > EXIT_DONE) {
            return EXIT_USAGE;
        }
        for (size_t i = 0; code < 0 && i < OPTION_COUNT; i++) {
            if (options[i].val == option) {
                given[i] = optarg != NULL ? optarg : "";
            }
        }
    }
    snprintf(ctx.command, sizeof(ctx.command), "strongroom %s", argv[0]);
    ctx.args = argv + optind;
    ctx.arg_count = argc - optind;
    const struct action *action = find_action(&ctx, actions);
    if (action == NULL || apply_options(&ctx, action, given) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    int code = action->run(&ctx);
    close_context(&ctx);
    return code;
}

struct strongroom_bytes command_arg(const struct command_context *ctx, int index)
{
    return strongroom_text(index < ctx->arg_count ? ctx->args[index] : "");
}

/* ---- Calls ---- */

static _Noreturn void close_and_exit(struct command_context *ctx, int code)
{
    close_context(ctx);
    exit(code);
}

static void open_remote(struct command_context *ctx)
{
    if (ctx->remote.command == NULL && sr_remote_open(&ctx->remote, ctx->command) != EXIT_DONE) {
        close_and_exit(ctx, EXIT_USAGE);
    }
}

/* The first call fails at once for a wrong address or certificate. Later ones wait out failures. */
struct strongroom *command_client(struct command_context *ctx)
{
    if (ctx->client != NULL) {
        return ctx->client;
    }
    open_remote(ctx);
    struct strongroom_config config = sr_remote_config(&ctx->remote);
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
        result.code = STRONGROOM_OUTCOME_UNKNOWN; /* we know no more than before */
        result.request_id = ctx->request_id;
    }
    if (result.code != STRONGROOM_OUTCOME_UNKNOWN ||
        memcmp(&result.request_id, &none, sizeof(none)) == 0) {
        return output_failed_call(ctx->command, &result, sr_remote_hint(&result));
    }
    char id[2 * sizeof(none) + 1];
    char hint[160];
    for (size_t i = 0; i < sizeof(none); i++) {
        snprintf(id + 2 * i, 3, "%02x", result.request_id.bytes[i]);
    }
    snprintf(hint, sizeof(hint),
             "to make sure that it happens once, run the same command within nine minutes with "
             "--repeat %s",
             id);
    output_result(json_pack("{ss}", "repeat", id), "");
    return output_failed_call(ctx->command, &result, hint);
}

const void *command_call(struct command_context *ctx, const char *method, enum sr_remote_use use,
                         const ProtobufCMessage *request,
                         const ProtobufCMessageDescriptor *response_descriptor)
{
    struct sr_err err = {0};
    open_remote(ctx);
    const void *message =
        sr_remote_call(&ctx->remote, method, use, request, response_descriptor, NULL, &err);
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
