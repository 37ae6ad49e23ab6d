/* SPDX-License-Identifier: Apache-2.0
 *
 * An option means the same for all actions that take it. So there is one table of them.
 */
#include "client/cli/invocation.h"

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

static bool take_repeat(struct invocation *call, const char *text)
{
    size_t size = sizeof(call->repeat.bytes);
    if (strspn(text, "0123456789abcdef") != 2 * size || text[2 * size] != 0) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        call->repeat.bytes[i] =
            (uint8_t)strtoul((char[]){text[2 * i], text[2 * i + 1], 0}, NULL, 16);
    }
    call->options.repeat = &call->repeat;
    return true;
}

static bool take_fence(struct invocation *call)
{
    const char *key = getenv("STRONGROOM_LOCK_KEY");
    const char *token = getenv("STRONGROOM_LOCK_TOKEN");
    if (key == NULL || token == NULL || strlen(key) > sizeof(call->fence.key)) {
        return false;
    }
    call->fence.key_size = strlen(key);
    memcpy(call->fence.key, key, call->fence.key_size);
    call->options.fence = &call->fence;
    return text_to_number(token, 1, INT64_MAX, &call->fence.token);
}

/* Returns what is wrong, or NULL. */
static const char *take_option(struct invocation *call, int option, const char *value)
{
    switch (option) {
    case 'e':
        call->options.end = strongroom_text(value);
        return *value != 0 ? NULL : "the key is empty";
    case 'r':
    case 'n':
        return text_to_number(value, 1, INT64_MAX,
                              option == 'r' ? &call->options.revision : &call->options.limit)
                   ? NULL
                   : "not a number above 0";
    case 't':
    case 'w':
        return text_to_seconds(value, WAIT_MAX,
                               option == 't' ? &call->ttl_seconds : &call->wait_seconds)
                   ? NULL
                   : "not a duration from 1 to 2000000 seconds, such as 90, 15m, or 1h";
    case 'l':
        return text_to_lease(value, &call->options.lease) ? NULL : "not a hexadecimal id";
    case 'R':
        return take_repeat(call, value) ? NULL : "not 32 hexadecimal digits";
    case 'F':
        return take_fence(call) ? NULL : "this does not run under `strongroom lock`";
    case 'f':
    case 'p':
        call->file = value;
        return NULL;
    case 'P':
        call->no_password = true;
        return NULL;
    case 'y':
        call->is_confirmed = true;
        return NULL;
    case 'L':
        call->with_leased = true;
        return NULL;
    default:
        call->options.flags |= (uint32_t)option & ~FLAG;
        return NULL;
    }
}

/* @given has the value of each row of the table, or NULL. */
static int take_options(struct invocation *call, const struct action *action, const char **given)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (given[i] == NULL) {
            continue;
        }
        const char *fault = options_has_word(action->options, options[i].name)
                                ? take_option(call, options[i].val, given[i])
                                : "it does not take this option";
        if (fault != NULL) {
            return output_failure(call->command, EXIT_USAGE, NULL, "--%s: %s", options[i].name,
                                  fault);
        }
    }
    uint32_t ranges = call->options.flags & (STRONGROOM_PREFIX | STRONGROOM_FROM_KEY);
    if (__builtin_popcount(ranges) + (call->options.end.size > 0) > 1) {
        return output_failure(call->command, EXIT_USAGE, NULL,
                              "--prefix, --from-key and --end exclude each other");
    }
    if (call->word_count < action->least || call->word_count > action->most) {
        return output_failure(call->command, EXIT_USAGE, NULL, "too %s arguments",
                              call->word_count < action->least ? "few" : "many");
    }
    return EXIT_DONE;
}

/* Take the name of the action from the words. NULL: there is none, which is told. */
static const struct action *find_action(struct invocation *call, const struct action *actions)
{
    char names[160] = "";
    struct suggestion suggestion = {.word = call->word_count > 0 ? call->words[0] : ""};
    for (const struct action *action = actions; action->run != NULL; action++) {
        if (action->name == NULL) {
            return action;
        }
        if (call->word_count > 0 && strcmp(call->words[0], action->name) == 0) {
            size_t used = strlen(call->command);
            snprintf(call->command + used, sizeof(call->command) - used, " %s", action->name);
            call->words++;
            call->word_count--;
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
    output_failure(call->command, EXIT_USAGE, suggestion.text[0] != 0 ? suggestion.text : NULL,
                   "say %s", names);
    return NULL;
}

static void close_invocation(struct invocation *call)
{
    strongroom_stream_close(call->stream);
    call->stream = NULL; /* for the last completions */
    strongroom_close(call->client);
    strongroom_result_free(call->result);
    sr_remote_close(&call->remote);
}

int invocation_run(int argc, char **argv, void (*print_help)(void), const struct action *actions)
{
    struct invocation call = {0};
    const char *given[OPTION_COUNT] = {0};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        int code = sr_remote_option(&call.remote, option, optarg);
        if (option == '?' || code > EXIT_DONE) {
            return EXIT_USAGE;
        }
        for (size_t i = 0; code < 0 && i < OPTION_COUNT; i++) {
            if (options[i].val == option) {
                given[i] = optarg != NULL ? optarg : "";
            }
        }
    }
    snprintf(call.command, sizeof(call.command), "strongroom %s", argv[0]);
    call.words = argv + optind;
    call.word_count = argc - optind;
    const struct action *action = find_action(&call, actions);
    if (action == NULL || take_options(&call, action, given) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    int code = action->run(&call);
    close_invocation(&call);
    return code;
}

struct strongroom_bytes invocation_word(const struct invocation *call, int index)
{
    return strongroom_text(index < call->word_count ? call->words[index] : "");
}

/* ---- Calls ---- */

static _Noreturn void give_up(struct invocation *call, int code)
{
    close_invocation(call);
    exit(code);
}

static void open_remote(struct invocation *call)
{
    if (call->remote.command == NULL && sr_remote_open(&call->remote, call->command) != EXIT_DONE) {
        give_up(call, EXIT_USAGE);
    }
}

/* The first call fails at once for a wrong address or certificate. Later ones wait out failures. */
struct strongroom *invocation_client(struct invocation *call)
{
    if (call->client != NULL) {
        return call->client;
    }
    open_remote(call);
    struct strongroom_config config = sr_remote_config(&call->remote);
    struct strongroom_options first = {.flags = STRONGROOM_FAIL_FAST};
    if (strongroom_open(&config, &call->client, invocation_result(call)) != STRONGROOM_OK ||
        strongroom_get_members(call->client, &first, invocation_result(call)) != STRONGROOM_OK) {
        give_up(call, invocation_fail(call));
    }
    invocation_result(call);
    return call->client;
}

const struct strongroom_result **invocation_result(struct invocation *call)
{
    strongroom_result_free(call->result);
    call->result = NULL;
    return &call->result;
}

int invocation_fail(const struct invocation *call)
{
    static const struct strongroom_request_id none;
    struct strongroom_result result = *call->result;
    if (call->options.repeat != NULL &&
        (result.code == STRONGROOM_TIMEOUT || result.code == STRONGROOM_UNAVAILABLE ||
         result.code == STRONGROOM_UNAUTHENTICATED)) {
        result.code = STRONGROOM_OUTCOME_UNKNOWN; /* we know no more than before */
        result.request_id = call->repeat;
    }
    if (result.code != STRONGROOM_OUTCOME_UNKNOWN ||
        memcmp(&result.request_id, &none, sizeof(none)) == 0) {
        return output_failed_call(call->command, &result, sr_remote_advice(&result));
    }
    char id[2 * sizeof(none) + 1];
    char advice[160];
    for (size_t i = 0; i < sizeof(none); i++) {
        snprintf(id + 2 * i, 3, "%02x", result.request_id.bytes[i]);
    }
    snprintf(advice, sizeof(advice),
             "to make sure that it happens once, run the same command within nine minutes with "
             "--repeat %s",
             id);
    output_result(json_pack("{ss}", "repeat", id), "");
    return output_failed_call(call->command, &result, advice);
}

const void *invocation_ask(struct invocation *call, const char *method, enum sr_remote_use use,
                           const ProtobufCMessage *request,
                           const ProtobufCMessageDescriptor *response_descriptor)
{
    struct sr_err err = {0};
    open_remote(call);
    const void *message = sr_remote_call(&call->remote, method, use, request, response_descriptor, NULL, &err);
    if (message == NULL) {
        give_up(call, sr_remote_fail(&call->remote, &err));
    }
    return message;
}

bool invocation_poll(struct invocation *call, int fd, int timeout_ms)
{
    struct pollfd fds[] = {{.fd = fd, .events = POLLIN},
                           {.fd = strongroom_fd(call->client), .events = POLLIN}};
    (void)poll(fds, 2, timeout_ms);
    strongroom_dispatch(call->client);
    return fds[0].revents != 0;
}
