/* SPDX-License-Identifier: Apache-2.0
 *
 * Resolves connection settings from options, the environment, and profiles, and calls the
 * endpoints.
 *
 * A change must not be applied twice, so it moves on to the next endpoint only if the previous one
 * certainly did not execute it. Reads move on after any failure. Errors list each endpoint.
 */
#include "cli/rpc/remote.h"

#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/secret.h"
#include "base/shell.h"
#include "cli/login/credential.h"
#include "cli/rpc/hints.h"
#include "cli/rpc/node_settings.h"
#include "cli/util/input.h"
#include "cli/util/output.h"
#include "proto/index.pb-c.h"
#include "proto/message.h"
#include "proto/policy.pb-c.h"
#include "proto/rpc.pb-c.h"

#define DEFAULT_ENDPOINT   "https://127.0.0.1:2379"
#define DEFAULT_TIMEOUT    "10"
#define RESPONSE_BYTES_MAX ((size_t)256 * 1024 * 1024)
#define PASSWORD_HINT      "type it at a terminal, or use --password-file or STRONGROOM_PASSWORD"
#define SETTINGS_HINT      "`strongroom profile --help` describes where settings come from"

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

int sr_remote_check_options(struct sr_remote *remote, bool has_password)
{
    const char *user = remote->settings[SETTING_USER];
    const char *timeout = remote->settings[SETTING_TIMEOUT];
    /* etcdctl accepts both forms. Reject them before an error can repeat the password. */
    if (has_password || (user != NULL && strchr(user, ':') != NULL)) {
        return output_failure(
            "strongroom", EXIT_USAGE, PASSWORD_HINT,
            "passwords are not accepted on the command line, which other users can see");
    }
    return timeout != NULL && *timeout != 0 ? parse_timeout(remote, timeout) : EXIT_DONE;
}

static void clear_endpoints(struct sr_remote *remote)
{
    for (size_t i = 0; i < remote->endpoint_count; i++) {
        sr_free(remote->endpoints[i]);
    }
    remote->endpoint_count = 0;
}

/* Accepts host:port as well as a URL, like etcdctl. */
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
        bool may_use_token = setting == SETTING_CERTIFICATE && !remote->skip_login;
        return output_failure(
            remote->command, EXIT_USAGE,
            may_use_token ? "or use `strongroom login` or --token-file; " SETTINGS_HINT
                          : SETTINGS_HINT,
            "--%s FILE, or %s in the environment, is required", name->option, name->variable);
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
    snprintf(prompt, sizeof(prompt), "Password for %s", remote->settings[SETTING_USER]);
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
        settings_complete(settings, remote->profile, &remote->login, &err) != SR_OK ||
        credential_choose(remote, &err) != SR_OK) {
        return output_failure(command, EXIT_USAGE, SETTINGS_HINT, "%s", err.text);
    }
    bool needs_certificate = settings[SETTING_USER] == NULL &&
                             settings[SETTING_TOKEN_FILE] == NULL && remote->login == NULL;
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
        check_file(remote, SETTING_CERTIFICATE, needs_certificate) != EXIT_DONE ||
        check_file(remote, SETTING_KEY, settings[SETTING_CERTIFICATE] != NULL) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    return settings[SETTING_USER] != NULL ? read_password(remote) : EXIT_DONE;
}

void sr_remote_open_like(struct sr_remote *remote, const struct sr_remote *other)
{
    *remote = (struct sr_remote){.command = other->command,
                                 .caller = other->caller,
                                 .login = other->login,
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

void sr_remote_set_password(struct sr_remote *remote, const char *password)
{
    strongroom_close(remote->client);
    remote->client = NULL;
    (void)snprintf(remote->password, INPUT_PASSWORD_BYTES, "%s", password);
}

void sr_remote_close(struct sr_remote *remote)
{
    strongroom_result_free(SR_TAKE(remote->failure));
    strongroom_close(remote->client);
    sr_free(remote->client_url);
    sr_secret_free(remote->password, INPUT_PASSWORD_BYTES);
    clear_endpoints(remote);
    sr_arena_close(&remote->arena);
}

struct strongroom_config sr_remote_config(const struct sr_remote *remote)
{
    return (struct strongroom_config){
        .endpoints = remote->settings[SETTING_ENDPOINTS],
        .ca = remote->settings[SETTING_CA],
        .certificate = remote->settings[SETTING_CERTIFICATE],
        .private_key = remote->settings[SETTING_KEY],
        .user = remote->settings[SETTING_USER],
        .password = remote->password,
        .token_file = remote->settings[SETTING_TOKEN_FILE],
        .token_provider = remote->login != NULL ? credential_provide : NULL,
        .token_provider_arg = sr_unconst(remote->login),
        .zone = getenv("STRONGROOM_ZONE"),
        .region = getenv("STRONGROOM_REGION"),
        .timeout_ms = remote->timeout_ms,
        .own_loop = true,
        /* An import must not report success after a takeover has lost its first batches. */
        .no_follow = true,
        .caller = &remote->caller};
}

/* The retry interval while the cluster is not ready for a change. */
#define PAUSE_MS 200

/* ---- Failures ---- */

static const char *grpc_code_name(int code)
{
    static const char *const names[] = {"OK",
                                        "CANCELLED",
                                        "UNKNOWN",
                                        "INVALID_ARGUMENT",
                                        "DEADLINE_EXCEEDED",
                                        "NOT_FOUND",
                                        "ALREADY_EXISTS",
                                        "PERMISSION_DENIED",
                                        "RESOURCE_EXHAUSTED",
                                        "FAILED_PRECONDITION",
                                        "ABORTED",
                                        "OUT_OF_RANGE",
                                        "UNIMPLEMENTED",
                                        "INTERNAL",
                                        "UNAVAILABLE",
                                        "DATA_LOSS",
                                        "UNAUTHENTICATED"};
    return (size_t)code < sizeof(names) / sizeof(names[0]) ? names[code] : "?";
}

static bool is_error(const struct strongroom_result *result, enum sr_api_error error)
{
    return result->grpc_code != 0 && strcmp(result->reason, sr_api_error_name(error)) == 0;
}

enum sr_api_error sr_remote_error(const struct sr_remote *remote)
{
    return remote->failure != NULL ? sr_api_error_of_name(remote->failure->reason) : SR_API_NONE;
}

int sr_remote_fail(const struct sr_remote *remote, const struct sr_err *err)
{
    bool is_unknown = remote->code == STRONGROOM_OUTCOME_UNKNOWN;
    struct strongroom_result cause = {.reason = ""};
    if (remote->failure != NULL) {
        cause = *remote->failure;
    }
    if (is_unknown) {
        cause.outcome = STRONGROOM_MAYBE_APPLIED; /* possibly at an earlier endpoint */
    }
    return output_failure_of(remote->command, is_unknown ? EXIT_UNKNOWN : EXIT_FAILED, remote->hint,
                             err->text, remote->failure != NULL ? &cause : NULL);
}

static bool is_unreachable(const struct strongroom_result *result)
{
    return (result->code == STRONGROOM_UNAVAILABLE || result->code == STRONGROOM_TIMEOUT) &&
           result->grpc_code == 0;
}

/* Returns whether the call may be retried at the next endpoint. */
static bool can_try_next(const struct strongroom_result *result, enum sr_remote_use use)
{
    bool is_unavailable =
        result->code == STRONGROOM_UNAVAILABLE || result->code == STRONGROOM_TIMEOUT;
    if (is_unreachable(result) || is_error(result, SR_API_UNHEALTHY) ||
        is_error(result, SR_API_NOT_FOR_LEARNER) || is_error(result, SR_API_NOT_FROM_STANDBY) ||
        is_error(result, SR_API_STOPPED)) {
        return true;
    }
    if (use == REMOTE_ANY_CAPABLE) {
        return result->grpc_code == SR_GRPC_FAILED_PRECONDITION;
    }
    return use != REMOTE_CHANGE &&
           (is_unavailable || result->code == STRONGROOM_PROTOCOL ||
            result->code == STRONGROOM_OUTCOME_UNKNOWN || result->grpc_code == SR_GRPC_UNAVAILABLE);
}

static void append_error(struct sr_err *err, const struct sr_remote *remote,
                         const struct strongroom_result *result)
{
    size_t used = strlen(err->text);
    char code[32] = "";
    if (result->grpc_code != 0) {
        snprintf(code, sizeof(code), " (%s)", grpc_code_name(result->grpc_code));
    }
    const char *named =
        result->grpc_code == 0 ? strstr(result->message, remote->last_endpoint) : NULL;
    snprintf(err->text + used, sizeof(err->text) - used, "%s%s%s%s%s%s", used == 0 ? "" : "; ",
             named != NULL ? "" : remote->last_endpoint, named != NULL ? "" : ": ",
             named != NULL ? named : result->message, code,
             remote->code == STRONGROOM_OUTCOME_UNKNOWN ? " (it may have happened)" : "");
    err->status = SR_REJECTED;
}

/* ---- Calls ---- */

static ProtobufCMessage *unpack_response(struct sr_remote *remote,
                                         const struct strongroom_result *result,
                                         const ProtobufCMessageDescriptor *descriptor,
                                         struct sr_err *err)
{
    struct sr_err reason = {0};
    ProtobufCMessage *message =
        sr_message_unpack(descriptor, &remote->arena, (const uint8_t *)result->packed.data,
                          result->packed.size, &reason);
    if (message == NULL) {
        sr_err_set(err, SR_INVALID, "%s: invalid response: %s", remote->last_endpoint, reason.text);
    }
    return message;
}

/* Returns whether the call had no effect and will soon succeed: a new cluster has not initialized
 * its state yet, or another member is still being removed. */
static bool is_transient(const struct strongroom_result *result)
{
    enum sr_api_error error = sr_api_error_of_name(result->reason);
    return sr_api_error_retry(error) == SR_RETRY_WHEN_READY && is_error(result, error);
}

/* One call, and its result. */
struct call {
    struct sr_remote *remote;
    const struct sr_method *method;
    enum sr_remote_use use;
    struct sr_buf packed;
    enum sr_grpc_code code;
    bool is_transient;
    bool outcome_unknown;    /* at any endpoint */
    bool needs_voter;        /* a standby has rejected it, and no endpoint gave a final response */
    const char *stated_hint; /* for the last endpoint that has responded, or NULL */
};

/* The caller frees the result. A client is replaced after a failure, because it would back off. */
static const struct strongroom_result *call_endpoint(struct call *call, const char *url)
{
    struct sr_remote *remote = call->remote;
    const struct strongroom_result *result = NULL;
    if (remote->client == NULL || remote->code != STRONGROOM_OK ||
        strcmp(remote->client_url, url) != 0) {
        struct strongroom_config config = sr_remote_config(remote);
        config.endpoints = url;
        config.only_endpoints = true;
        /* Administrative calls address a node, whichever cluster it belongs to by now. */
        config.no_follow = false;
        config.silence_ms = remote->timeout_ms;
        strongroom_close(remote->client);
        sr_free(remote->client_url);
        remote->client_url = sr_strdup(url);
        if (strongroom_open(&config, &remote->client, &result) != STRONGROOM_OK) {
            return result;
        }
        strongroom_result_free(result);
    }
    struct strongroom_options options = {.flags = STRONGROOM_FAIL_FAST};
    options.flags |= call->use == REMOTE_READ ? STRONGROOM_REPEATABLE : 0;
    (void)strongroom_call(remote->client, call->method->path, text_of(&call->packed), &options,
                          &result);
    return result;
}

/* Returns the hint after an endpoint has failed with @result. @err has the errors of all endpoints
 * so far. If this one could not be reached, the cause is more likely what an earlier one has
 * reported: the hint for a revoked certificate must not depend on whether the last node is down. */
static const char *choose_hint(struct call *call, const struct strongroom_result *result,
                               const struct sr_err *err)
{
    if (!is_unreachable(result)) {
        return call->stated_hint = hint_for(result);
    }
    struct strongroom_result all = *result;
    all.message = err->text;
    return call->stated_hint != NULL ? call->stated_hint : hint_for(&all);
}

static ProtobufCMessage *try_endpoints(struct call *call, struct sr_err *err)
{
    struct sr_remote *remote = call->remote;
    ProtobufCMessage *message = NULL;
    bool try_next = true;
    err->text[0] = 0;
    call->stated_hint = NULL;
    for (size_t i = 0; i < remote->endpoint_count && try_next; i++) {
        remote->last_endpoint = remote->endpoints[i];
        const struct strongroom_result *result = call_endpoint(call, remote->last_endpoint);
        bool has_response = result->code == STRONGROOM_OK || result->grpc_code != 0;
        call->code = has_response ? (enum sr_grpc_code)result->grpc_code : SR_GRPC_UNAVAILABLE;
        call->is_transient = is_transient(result);
        call->outcome_unknown |= result->code == STRONGROOM_OUTCOME_UNKNOWN;
        call->needs_voter |= is_error(result, SR_API_NOT_FROM_STANDBY);
        remote->code = result->code;
        remote->hint = NULL;
        strongroom_result_free(SR_TAKE(remote->failure));
        try_next = false;
        if (result->code == STRONGROOM_OK) {
            message = unpack_response(remote, result, call->method->response, err);
            strongroom_result_free(result);
        } else {
            append_error(err, remote, result);
            remote->hint = choose_hint(call, result, err);
            try_next = can_try_next(result, call->use) && !call->is_transient;
            remote->failure = result;
        }
    }
    call->needs_voter = call->needs_voter && try_next;
    return message;
}

/* Replaces the endpoints with the voters that they list. False: they list none. */
static bool redirect_to_voters(struct sr_remote *remote)
{
    struct call call = {.remote = remote,
                        .method = sr_method(SR_METHOD_ETCD_CLUSTER_MEMBER_LIST),
                        .use = REMOTE_READ};
    const Etcdserverpb__MemberListResponse *list =
        (const Etcdserverpb__MemberListResponse *)try_endpoints(&call, &(struct sr_err){0});
    char *urls[SR_ENDPOINTS_MAX];
    size_t count = 0;
    for (size_t i = 0; list != NULL && i < list->n_members && count < SR_ENDPOINTS_MAX; i++) {
        if (!list->members[i]->islearner && list->members[i]->n_clienturls > 0) {
            urls[count++] = list->members[i]->clienturls[0];
        }
    }
    if (count > 0) {
        sr_remote_redirect(remote, urls, count);
    }
    return count > 0;
}

/* Whether the last call, whose response is @message or NULL, has only requested its change. A
 * decided purge does not count, because its commands wait until it is carried out. */
static bool is_pending(const struct sr_remote *remote, const ProtobufCMessage *message)
{
    if (message == NULL) {
        return sr_api_error_is_pending(sr_remote_error(remote));
    }
    if (message->descriptor == &strongroom__v1__index_change_response__descriptor) {
        return ((const Strongroom__V1__IndexChangeResponse *)message)->pending_id != 0;
    }
    const Strongroom__V1__PolicyChangeResponse *change = (const void *)message;
    return message->descriptor == &strongroom__v1__policy_change_response__descriptor &&
           change->pending_id != 0 && !change->awaits_witnesses;
}

ProtobufCMessage *sr_remote_call(struct sr_remote *remote, enum sr_method_id method,
                                 enum sr_remote_use use, const ProtobufCMessage *request,
                                 enum sr_grpc_code *ret_code, struct sr_err *err)
{
    struct call call = {.remote = remote, .method = sr_method(method), .use = use};
    if (request != NULL) {
        sr_check(request->descriptor == call.method->request);
        sr_message_append(&call.packed, request);
    }
    uint64_t deadline_ms = sr_clock_monotonic_ms() + remote->timeout_ms;
    ProtobufCMessage *message = try_endpoints(&call, err);
    if (call.needs_voter && redirect_to_voters(remote)) {
        message = try_endpoints(&call, err);
    }
    /* The last attempt also gets the full timeout, because a shorter one risks an unknown
     * outcome. */
    while (message == NULL && call.is_transient &&
           sr_clock_monotonic_ms() + PAUSE_MS < deadline_ms) {
        (void)sr_clock_sleep(PAUSE_MS, NULL);
        message = try_endpoints(&call, err);
    }
    if (message == NULL && call.outcome_unknown) {
        remote->code = STRONGROOM_OUTCOME_UNKNOWN;
        remote->hint = HINT_OUTCOME_UNKNOWN;
    }
    if (ret_code != NULL) {
        *ret_code = call.code;
    }
    if (is_pending(remote, message)) {
        output_note_pending();
    }
    sr_buf_wipe(&call.packed);
    return message;
}
