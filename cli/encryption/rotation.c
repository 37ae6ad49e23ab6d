/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom key list`, `rotate`, `rewrap`, and `wait`. Each node has its own keys, so
 * members are called one by one at their own client URLs. A failure does not skip the others.
 */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "base/shell.h"
#include "cli/core/command.h"
#include "cli/rpc/members.h"
#include "cli/util/progress.h"
#include "proto/encryption.pb-c.h"
#include "proto/limits.h"

#define PAUSE_MS  500
#define START_S   (10 + SR_SHELL_TIMEOUT_S) /* a restart runs the encryption.master_key.command */
#define SECOND_NS UINT64_C(1000000000)

typedef Strongroom__V1__KeyListResponse Keys;
typedef Strongroom__V1__Key Key;

/* The state of the calls to one member. */
struct member_call {
    struct command_context *ctx;
    struct sr_remote remote;
    struct sr_err err;
    struct output_table table;    /* of all members */
    uint64_t restart_deadline_ns; /* until then, an unreachable endpoint may be restarting */
    uint64_t deadline_ns;         /* of --wait-timeout */
};

static const Keys *call_member(struct member_call *member_call, enum sr_method_id method,
                               enum sr_remote_use use, const ProtobufCMessage *request)
{
    return (const Keys *)sr_remote_call(&member_call->remote, method, use, request, NULL,
                                        &member_call->err);
}

static const Keys *fetch_keys(struct member_call *member_call)
{
    Strongroom__V1__KeyListRequest request = STRONGROOM__V1__KEY_LIST_REQUEST__INIT;
    return call_member(member_call, SR_METHOD_ENCRYPTION_LIST, REMOTE_READ, &request.base);
}

/* Returns the oldest active or inactive key of @kind, or an empty key if there is none. */
static const Key *find_key(const Keys *keys, const char *kind, bool active)
{
    static const Key none = STRONGROOM__V1__KEY__INIT;
    for (size_t i = keys->n_keys; i-- > 0;) {
        const Key *key = keys->keys[i];
        if (strcmp(key->kind, kind) == 0 && (strcmp(key->state, "active") == 0) == active) {
            return key;
        }
    }
    return &none;
}

static json_t *key_json(const Keys *keys, const Key *key)
{
    return json_pack("{ss ss si ss ss ss sI sI sI si ss ss}", "node", keys->node, "kind", key->kind,
                     "id", (int)key->id, "fingerprint", key->fingerprint, "source", key->source,
                     "state", key->state, "created_ms", (json_int_t)key->created_ms, "due_ms",
                     (json_int_t)key->due_ms, "uses", (json_int_t)key->uses, "percent",
                     (int)key->percent, "blocked_reason", key->blocked_reason, "algorithm",
                     key->algorithm);
}

static void print_active_key(const Keys *keys, const char *kind)
{
    const Key *key = find_key(keys, kind, true);
    output_result(key_json(keys, key), "%s: the %s key is now %s\n", keys->node, kind,
                  key->fingerprint);
}

static bool is_selected(const struct command_context *ctx, const Members *members,
                        const Member *member)
{
    for (int i = 0; i < ctx->arg_count; i++) {
        if (members_find(members, ctx->args[i]) == member) {
            return true;
        }
    }
    return ctx->arg_count == 0 && member->n_client_urls > 0 &&
           (members->epoch == 0 || member->feature_level > 0);
}

/* Runs @work for the members that the arguments name, or for all. Returns the exit code. */
static int for_each_member(struct member_call *member_call,
                           bool (*work)(struct member_call *member_call))
{
    struct command_context *ctx = member_call->ctx;
    int code = sr_remote_open(&ctx->remote, ctx->command);
    if (code != EXIT_DONE) {
        return code;
    }
    const Members *members = members_fetch(&ctx->remote, &member_call->err);
    while (members == NULL && ctx->remote.code == STRONGROOM_UNAVAILABLE &&
           sr_clock_monotonic_ns() < member_call->restart_deadline_ns) {
        (void)sr_clock_sleep(PAUSE_MS, NULL);
        members = members_fetch(&ctx->remote, &member_call->err);
    }
    for (int i = 0; members != NULL && i < ctx->arg_count; i++) {
        members =
            members_require(members, ctx->args[i], &member_call->err) == NULL ? NULL : members;
    }
    if (members == NULL) {
        return sr_remote_fail(&ctx->remote, &member_call->err);
    }
    for (size_t i = 0; i < members->n_members; i++) {
        const Member *member = members->members[i];
        if (!is_selected(ctx, members, member)) {
            continue;
        }
        sr_remote_open_like(&member_call->remote, &ctx->remote);
        sr_remote_redirect(&member_call->remote, member->client_urls, member->n_client_urls);
        progress_show("waiting for %s", member_name(member));
        if (!work(member_call)) {
            sr_err_prefix(&member_call->err, "%s", member_name(member));
            code = sr_remote_fail(&member_call->remote, &member_call->err);
        }
        sr_remote_close(&member_call->remote);
    }
    return code;
}

/* ---- list ---- */

enum { NODE, KIND, ID, STATE, CREATED, DUE, USES, SOURCE, FINGERPRINT, COLUMNS };

static void add_row(struct output_table *table, const Keys *keys, const Key *key)
{
    char text[SR_RFC3339_CHARS];
    output_table_row(table);
    output_table_set(table, NODE, "%s", keys->node);
    output_table_set(table, KIND, "%s", key->kind);
    output_table_set(table, ID, key->id == 0 ? "-" : "%u", key->id);
    output_table_set(table, STATE, strcmp(key->state, "reencrypting") == 0 ? "%s %u%%" : "%s",
                     key->state, key->percent);
    output_table_set(table, CREATED, "%.10s",
                     key->created_ms == 0 ? "-" : sr_rfc3339_text(key->created_ms, text));
    output_table_set(table, DUE, "%.10s",
                     key->due_ms == 0 ? "-" : sr_rfc3339_text(key->due_ms, text));
    output_table_set(table, USES, key->uses == 0 ? "-" : "%" PRIu64, key->uses);
    output_table_set(table, SOURCE, "%s", key->source);
    output_table_set(table, FINGERPRINT, "%s", key->fingerprint);
    if (key->blocked_reason[0] != 0) {
        output_warning("%s: %s key: %s", keys->node, key->kind, key->blocked_reason);
    }
}

static bool list_one(struct member_call *member_call)
{
    static const char *const titles[COLUMNS] = {"NODE", "KIND", "ID",     "STATE",      "CREATED",
                                                "DUE",  "USES", "SOURCE", "FINGERPRINT"};
    const Keys *keys = fetch_keys(member_call);
    for (size_t i = 0; keys != NULL && i < keys->n_keys; i++) {
        if (output_is_json()) {
            output_object(key_json(keys, keys->keys[i]));
            continue;
        }
        if (member_call->table.columns == 0) {
            output_table_open(&member_call->table, titles, COLUMNS);
        }
        add_row(&member_call->table, keys, keys->keys[i]);
    }
    return keys != NULL;
}

static int list_keys(struct command_context *ctx)
{
    struct member_call member_call = {.ctx = ctx};
    int code = for_each_member(&member_call, list_one);
    output_table_close(&member_call.table);
    return code;
}

/* ---- rewrap ---- */

static bool rewrap_one(struct member_call *member_call)
{
    Strongroom__V1__KeyRewrapRequest request = STRONGROOM__V1__KEY_REWRAP_REQUEST__INIT;
    sr_remote_allow_key_source(&member_call->remote,
                               2); /* the source must return the same key twice */
    const Keys *keys =
        call_member(member_call, SR_METHOD_ENCRYPTION_REWRAP, REMOTE_CHANGE, &request.base);
    if (keys != NULL) {
        print_active_key(keys, "master");
    }
    return keys != NULL;
}

static int rewrap_keys(struct command_context *ctx)
{
    return for_each_member(&(struct member_call){.ctx = ctx}, rewrap_one);
}

/* ---- rotate ---- */

static bool rotate_one(struct member_call *member_call)
{
    Strongroom__V1__KeyRotateRequest request = STRONGROOM__V1__KEY_ROTATE_REQUEST__INIT;
    request.kind = (char[]){"data"};
    sr_remote_allow_key_source(&member_call->remote, 1);
    const Keys *keys =
        call_member(member_call, SR_METHOD_ENCRYPTION_ROTATE, REMOTE_CHANGE, &request.base);
    if (keys != NULL) {
        print_active_key(keys, request.kind);
    }
    return keys != NULL;
}

static int rotate_keys(struct command_context *ctx)
{
    Strongroom__V1__KeyRotateRequest request = STRONGROOM__V1__KEY_ROTATE_REQUEST__INIT;
    request.kind = *ctx->args++;
    ctx->arg_count--;
    if (strcmp(request.kind, "data") == 0) {
        return for_each_member(&(struct member_call){.ctx = ctx}, rotate_one);
    }
    if (ctx->arg_count > 0) {
        return command_usage(ctx, "the backup secret is shared by all members: do not specify one");
    }
    print_active_key(command_call(ctx, SR_METHOD_ENCRYPTION_ROTATE, REMOTE_CHANGE, &request.base),
                     request.kind);
    return EXIT_DONE;
}

/* ---- wait ---- */

static bool wait_for_one(struct member_call *member_call)
{
    struct sr_err last_printed = {0};
    for (;;) {
        sr_arena_reset(&member_call->remote.arena);
        const Keys *keys = fetch_keys(member_call);
        if (keys != NULL) {
            const Key *previous = find_key(keys, "data", false);
            if (previous->id == 0) {
                const Key *key = find_key(keys, "data", true);
                output_result(key_json(keys, key), "%s: data key %u is the only data key\n",
                              keys->node, key->id);
                return true;
            }
            sr_err_set(&member_call->err, SR_TIMEOUT,
                       "data key %u of %s is %s, %u%% re-encrypted%s%s", previous->id, keys->node,
                       previous->state, previous->percent,
                       previous->blocked_reason[0] == 0 ? "" : ": ", previous->blocked_reason);
            member_call->remote.hint = "the rotation continues in the background: wait again";
        } else if (member_call->remote.code != STRONGROOM_UNAVAILABLE &&
                   member_call->remote.code != STRONGROOM_TIMEOUT) {
            return false; /* otherwise it is restarting */
        }
        if (sr_clock_monotonic_ns() > member_call->deadline_ns) {
            return false;
        }
        struct sr_err progress = member_call->err;
        if (keys == NULL) {
            sr_err_set(&progress, SR_AGAIN,
                       "waiting for the node, which restarts to finish a rotation");
        }
        if (strcmp(last_printed.text, progress.text) != 0) {
            last_printed = progress;
            output_result(NULL, "%s\n", last_printed.text);
            (void)fflush(stdout);
        }
        progress_show("%s", last_printed.text);
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
}

static int wait_for_keys(struct command_context *ctx)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    struct member_call member_call = {.ctx = ctx,
                                      .restart_deadline_ns = now_ns + START_S * SECOND_NS};
    member_call.deadline_ns =
        ctx->wait_seconds == 0 ? UINT64_MAX : now_ns + (uint64_t)ctx->wait_seconds * SECOND_NS;
    return for_each_member(&member_call, wait_for_one);
}

const struct command rotation_commands[] = {
    COMMAND("key list", "[MEMBER]...", list_keys,
            "print the fingerprint, source, state, age, and uses of each key", "", REMOTE_OPTIONS),
    COMMAND("key rotate", "data|backup [MEMBER]...", rotate_keys,
            "rotate the data keys or the backup secret",
            "Rotates one kind of key:\n"
            "data\tA new data key is used at once. Each node re-encrypts its state, restarts, one "
            "at a time, and destroys the old key. The default timeout is 40 seconds.\n"
            "backup\tThe cluster encrypts and signs its backups with a new secret.",
            REMOTE_OPTIONS),
    COMMAND("key rewrap", "[MEMBER]...", rewrap_keys, "switch to a new master key",
            "For a key file, use `strongroom key rotate-master` instead.\n"
            "Switches to the master key on the first line of the node's key source. Keep the old "
            "key on the second line until this has succeeded. The default timeout is 70 seconds, "
            "because a master key command runs twice and may take 30.",
            REMOTE_OPTIONS),
    COMMAND("key wait", "[MEMBER]...", wait_for_keys, "wait until the old data keys are destroyed",
            "", OPTIONS(WAIT_TIMEOUT_OPTION("fail after this time (default: never)")),
            REMOTE_OPTIONS),
    {0}};
