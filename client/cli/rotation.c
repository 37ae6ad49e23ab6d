/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom key. Each node has keys of its own, so this asks member after member at its own client
 * URLs. One that fails does not keep the others from being asked.
 */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/shell.h"
#include "client/cli/invocation.h"
#include "client/cli/members.h"
#include "proto/keys.pb-c.h"
#include "proto/limits.h"
#include "storage/backup/rfc3339.h"

#define SERVICE   "/strongroom.v1.Keys/"
#define PAUSE_MS  500
#define START_S   (10 + SR_SHELL_TIMEOUT_S) /* a restart runs the kek_command */
#define SECOND_NS UINT64_C(1000000000)

typedef Strongroom__V1__KeyListResponse Keys;
typedef Strongroom__V1__Key Key;

static void print_help(void)
{
    fputs("usage: strongroom key list|rewrap [MEMBER]... [OPTION]...\n"
          "       strongroom key rotate data|archive [MEMBER]... [OPTION]...\n"
          "       strongroom key wait [MEMBER]... [--for SECONDS] [OPTION]...\n"
          "\n"
          "Changes the keys that seal disks and backups, while the cluster serves. Without a\n"
          "MEMBER it is about all. Recovery keys change with offsite.recovery_keys. The steps\n"
          "are in docs/operations/keys.md.\n"
          "\n"
          "    strongroom key rotate data && strongroom key wait\n"
          "\n"
          "  list    print the fingerprint, source, state, age and uses of each key\n"
          "  rewrap  take the master key that is now the first line of the node's source.\n"
          "          Keep the old one as the second line until this has succeeded\n"
          "  rotate  data: a new data key seals at once. Each node reseals its state, starts anew\n"
          "          in its turn, and destroys the old key. archive: the cluster seals and signs\n"
          "          its backups with a new secret\n"
          "  wait    return when the old data keys are destroyed, and tell how far that is\n"
          "\n"
          "  --for SECONDS        give up after so long (default: never)\n" REMOTE_HELP "\n"
          "The default timeout is 70 for rewrap and 40 for rotate data: a kek_command may take 30 "
          "s.\n",
          stdout);
}

/* The work with one member. */
struct visit {
    struct invocation *call;
    struct sr_remote remote;
    struct sr_err err;
    struct output_table table; /* of all members */
    uint64_t starts_ns; /* until then, an endpoint that does not answer may be starting anew */
    uint64_t until_ns;  /* when waiting ends */
};

static const Keys *ask(struct visit *visit, const char *method, enum sr_remote_use use,
                       const ProtobufCMessage *request)
{
    return (const Keys *)sr_remote_call(&visit->remote, method, use, request,
                                        &strongroom__v1__key_list_response__descriptor, NULL,
                                        &visit->err);
}

static const Keys *ask_list(struct visit *visit)
{
    Strongroom__V1__KeyListRequest request = STRONGROOM__V1__KEY_LIST_REQUEST__INIT;
    return ask(visit, SERVICE "List", REMOTE_READ, &request.base);
}

/* The oldest key of @kind that is active, or is not. One without a kind if there is none. */
static const Key *find(const Keys *keys, const char *kind, bool active)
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
    return json_pack("{ss ss si ss ss ss sI sI sI si ss}", "node", keys->node, "kind", key->kind,
                     "id", (int)key->id, "fingerprint", key->fingerprint, "source", key->source,
                     "state", key->state, "created_ms", (json_int_t)key->created_ms, "due_ms",
                     (json_int_t)key->due_ms, "uses", (json_int_t)key->uses, "percent",
                     (int)key->percent, "obstacle", key->obstacle);
}

static void tell_new(const Keys *keys, const char *kind)
{
    const Key *key = find(keys, kind, true);
    output_result(key_json(keys, key), "%s: the %s key is now %s\n", keys->node, kind,
                  key->fingerprint);
}

static bool is_named(const struct invocation *call, const Members *members, const Member *member)
{
    for (int i = 0; i < call->word_count; i++) {
        if (members_find(members, call->words[i]) == member) {
            return true;
        }
    }
    return call->word_count == 0 && member->n_client_urls > 0 &&
           (members->epoch == 0 || member->feature_level > 0);
}

/* Do @work with the members that the words name, or with all. Returns the exit code. */
static int visit_members(struct visit *visit, bool (*work)(struct visit *visit))
{
    struct invocation *call = visit->call;
    int code = sr_remote_open(&call->remote, call->command);
    if (code != EXIT_DONE) {
        return code;
    }
    const Members *members = members_fetch(&call->remote, &visit->err);
    while (members == NULL && call->remote.code == STRONGROOM_UNAVAILABLE &&
           sr_clock_monotonic_ns() < visit->starts_ns) {
        (void)sr_clock_sleep(PAUSE_MS, NULL);
        members = members_fetch(&call->remote, &visit->err);
    }
    for (int i = 0; members != NULL && i < call->word_count; i++) {
        members = members_need(members, call->words[i], &visit->err) == NULL ? NULL : members;
    }
    if (members == NULL) {
        return sr_remote_fail(&call->remote, &visit->err);
    }
    for (size_t i = 0; i < members->n_members; i++) {
        const Member *member = members->members[i];
        if (!is_named(call, members, member)) {
            continue;
        }
        sr_remote_open_like(&visit->remote, &call->remote);
        sr_remote_redirect(&visit->remote, member->client_urls, member->n_client_urls);
        if (!work(visit)) {
            sr_err_prefix(&visit->err, "%s", member_name(member));
            code = sr_remote_fail(&visit->remote, &visit->err);
        }
        sr_remote_close(&visit->remote);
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
    output_table_set(table, STATE, strcmp(key->state, "resealing") == 0 ? "%s %u%%" : "%s",
                     key->state, key->percent);
    output_table_set(table, CREATED, "%.10s",
                     key->created_ms == 0 ? "-" : sr_rfc3339_text(key->created_ms, text));
    output_table_set(table, DUE, "%.10s",
                     key->due_ms == 0 ? "-" : sr_rfc3339_text(key->due_ms, text));
    output_table_set(table, USES, key->uses == 0 ? "-" : "%" PRIu64, key->uses);
    output_table_set(table, SOURCE, "%s", key->source);
    output_table_set(table, FINGERPRINT, "%s", key->fingerprint);
    if (key->obstacle[0] != 0) {
        output_warning("%s: %s key: %s", keys->node, key->kind, key->obstacle);
    }
}

static bool list_one(struct visit *visit)
{
    static const char *const titles[COLUMNS] = {"NODE", "KIND", "ID",     "STATE",      "CREATED",
                                                "DUE",  "USES", "SOURCE", "FINGERPRINT"};
    const Keys *keys = ask_list(visit);
    for (size_t i = 0; keys != NULL && i < keys->n_keys; i++) {
        if (output_is_json()) {
            output_object(key_json(keys, keys->keys[i]));
            continue;
        }
        if (visit->table.columns == 0) {
            output_table_open(&visit->table, titles, COLUMNS);
        }
        add_row(&visit->table, keys, keys->keys[i]);
    }
    return keys != NULL;
}

static int list_keys(struct invocation *call)
{
    struct visit visit = {.call = call};
    int code = visit_members(&visit, list_one);
    output_table_close(&visit.table);
    return code;
}

/* ---- rewrap ---- */

static bool rewrap_one(struct visit *visit)
{
    Strongroom__V1__KeyRewrapRequest request = STRONGROOM__V1__KEY_REWRAP_REQUEST__INIT;
    sr_remote_allow_key_source(&visit->remote, 2); /* it must give the same key twice */
    const Keys *keys = ask(visit, SERVICE "Rewrap", REMOTE_CHANGE, &request.base);
    if (keys != NULL) {
        tell_new(keys, "master");
    }
    return keys != NULL;
}

static int rewrap_keys(struct invocation *call)
{
    return visit_members(&(struct visit){.call = call}, rewrap_one);
}

/* ---- rotate ---- */

static bool rotate_one(struct visit *visit)
{
    Strongroom__V1__KeyRotateRequest request = STRONGROOM__V1__KEY_ROTATE_REQUEST__INIT;
    request.kind = (char[]){"data"};
    sr_remote_allow_key_source(&visit->remote, 1);
    const Keys *keys = ask(visit, SERVICE "Rotate", REMOTE_CHANGE, &request.base);
    if (keys != NULL) {
        tell_new(keys, request.kind);
    }
    return keys != NULL;
}

static int rotate_keys(struct invocation *call)
{
    Strongroom__V1__KeyRotateRequest request = STRONGROOM__V1__KEY_ROTATE_REQUEST__INIT;
    request.kind = *call->words++;
    call->word_count--;
    if (strcmp(request.kind, "data") == 0) {
        return visit_members(&(struct visit){.call = call}, rotate_one);
    }
    if (strcmp(request.kind, "archive") != 0) {
        return output_failure(call->command, EXIT_USAGE,
                              "a master key changes with `strongroom key rewrap`, recovery keys "
                              "with offsite.recovery_keys",
                              "say data or archive");
    }
    if (call->word_count > 0) {
        return output_failure(call->command, EXIT_USAGE, NULL,
                              "all members have the same archive secret: name none");
    }
    tell_new(invocation_ask(call, SERVICE "Rotate", REMOTE_CHANGE, &request.base,
                            &strongroom__v1__key_list_response__descriptor),
             request.kind);
    return EXIT_DONE;
}

/* ---- wait ---- */

static bool wait_for_one(struct visit *visit)
{
    struct sr_err told = {0};
    for (;;) {
        sr_arena_reset(&visit->remote.arena);
        const Keys *keys = ask_list(visit);
        if (keys != NULL) {
            const Key *former = find(keys, "data", false);
            if (former->id == 0) {
                const Key *key = find(keys, "data", true);
                output_result(key_json(keys, key), "%s: data key %u is its only one\n", keys->node,
                              key->id);
                return true;
            }
            sr_err_set(&visit->err, SR_TIMEOUT, "data key %u of %s is %s, %u%% resealed%s%s",
                       former->id, keys->node, former->state, former->percent,
                       former->obstacle[0] == 0 ? "" : ": ", former->obstacle);
            visit->remote.advice = "the node goes on by itself: wait again";
        } else if (visit->remote.code != STRONGROOM_UNAVAILABLE &&
                   visit->remote.code != STRONGROOM_TIMEOUT) {
            return false; /* otherwise it is restarting */
        }
        if (sr_clock_monotonic_ns() > visit->until_ns) {
            return false;
        }
        struct sr_err progress = visit->err;
        if (keys == NULL) {
            sr_err_set(&progress, SR_AGAIN,
                       "waiting for the node, which restarts to finish a rotation");
        }
        if (strcmp(told.text, progress.text) != 0) {
            told = progress;
            output_result(NULL, "%s\n", told.text);
            (void)fflush(stdout);
        }
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
}

static int wait_for_keys(struct invocation *call)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    struct visit visit = {.call = call, .starts_ns = now_ns + START_S * SECOND_NS};
    visit.until_ns =
        call->wait_seconds == 0 ? UINT64_MAX : now_ns + (uint64_t)call->wait_seconds * SECOND_NS;
    return visit_members(&visit, wait_for_one);
}

int command_key(int argc, char **argv)
{
    static const struct action actions[] = {{"list", 0, SR_MEMBERS_MAX, "", list_keys},
                                            {"rewrap", 0, SR_MEMBERS_MAX, "", rewrap_keys},
                                            {"rotate", 1, 1 + SR_MEMBERS_MAX, "", rotate_keys},
                                            {"wait", 0, SR_MEMBERS_MAX, "for", wait_for_keys},
                                            {0}};
    return invocation_run(argc, argv, print_help, actions);
}
