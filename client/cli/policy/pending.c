/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom pending`, which lists, confirms, and cancels the actions that wait for the
 * grace period: policies, adoptions of backups, releases of holds, purges, and erasures. An
 * erasure's ID is its subject.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/duration.h"
#include "client/cli/erasure/erase.h"
#include "client/cli/policy/policy.h"
#include "client/cli/util/text.h"
#include "proto/erasure.pb-c.h"

/* Prints the first line of an action, and returns its JSON form. Takes ownership of @id. */
static json_t *print_head(json_t *id, const char *kind, const char *requester, uint64_t left_ms)
{
    char left[SR_DURATION_CHARS];
    json_t *who = json_string(requester);
    if (!output_is_json()) { /* JSON escapes the control characters in names */
        json_dumpf(id, stdout, JSON_ENCODE_ANY);
        printf(": %s, requested by ", kind);
        json_dumpf(who, stdout, JSON_ENCODE_ANY);
        printf(", due in %s\n", sr_duration_text((left_ms + 999) / 1000 * 1000, left));
    }
    return json_pack("{so ss so? sI}", "id", id, "kind", kind, "requester", who, "left_ms",
                     (json_int_t)left_ms);
}

static void print_named(const Strongroom__V1__PendingAction *action, const char *kind,
                        ProtobufCBinaryData name, const char *reason)
{
    json_t *object = print_head(json_integer((json_int_t)action->id), kind, action->requester,
                                action->grace_period_ms - action->elapsed_ms);
    json_t *details = text_to_json(json_object(), action->purge != NULL ? "key" : "subject",
                                   (struct strongroom_bytes){(const char *)name.data, name.len});
    text_to_json(details, "reason", strongroom_text(reason));
    if (!output_is_json()) {
        json_dumpf(details, stdout, JSON_EMBED);
    }
    json_object_update_new(object, details);
    output_result(object, "\n");
}

static bool print_action(const Strongroom__V1__PolicyState *state,
                         const Strongroom__V1__PendingAction *action, struct sr_err *err)
{
    if (action->purge != NULL) {
        print_named(action, "purge", action->purge->key, action->purge->reason);
        return true;
    }
    if (action->release_hold != NULL) {
        print_named(action, "release", action->release_hold->subject, action->release_hold->reason);
        return true;
    }
    json_t *object = print_head(json_integer((json_int_t)action->id),
                                action->n_clusters > 0 ? "adoption" : "policy", action->requester,
                                action->grace_period_ms - action->elapsed_ms);
    json_t *details = action->n_clusters > 0 ? json_array() : NULL;
    const char *what = !action->forced  ? "the backups"
                       : action->retire ? "the backups and all subject keys"
                                        : "all subject keys";
    for (size_t i = 0; i < action->n_clusters; i++) {
        json_array_append_new(details, sr_json_id(action->clusters[i]));
        output_result(NULL, "- %s of cluster %016" PRIx64 "\n", what, action->clusters[i]);
    }
    if (details == NULL) {
        struct sr_policy policy;
        if (sr_policy_unpack(action->settings, action->n_settings, &policy, err) == SR_OK) {
            details = policy_print_changes(state, &policy, err);
        }
        sr_policy_close(&policy);
    }
    bool is_readable = details != NULL;
    json_object_set_new(object, action->n_clusters > 0 ? "clusters" : "changes", details);
    output_result(object, "%s", "");
    return is_readable;
}

static void print_erasure(void *count, const Strongroom__HiddenSubject *hidden)
{
    ++*(size_t *)count;
    json_t *id = json_stringn((const char *)hidden->subject.data, hidden->subject.len);
    output_result(print_head(id != NULL ? id : json_string("(not UTF-8: see erase --status)"),
                             "erasure", hidden->requester,
                             hidden->grace_period_ms - hidden->elapsed_ms),
                  "%s", "");
}

static void print_drop(const Strongroom__V1__PendingAction *action)
{
    json_t *object = print_head(json_integer((json_int_t)action->id), "drop", action->requester,
                                action->grace_period_ms - action->elapsed_ms);
    output_result(text_to_json(object, "index", strongroom_text(action->drop_index)),
                  "- the unique index %s\n", action->drop_index);
}

static int list(struct command_context *ctx)
{
    const Strongroom__V1__PolicyGetResponse *policy =
        policy_fetch(command_remote(ctx), false, &ctx->err);
    bool is_readable = policy != NULL;
    for (size_t i = 0; is_readable && i < policy->state->n_pending; i++) {
        const Strongroom__V1__PendingAction *action = policy->state->pending[i];
        if (*action->drop_index != 0) {
            print_drop(action);
        } else {
            is_readable = print_action(policy->state, action, &ctx->err);
        }
    }
    if (!is_readable) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    size_t count = policy->state->n_pending;
    if (erase_each_hidden(&ctx->remote, print_erasure, &count, &ctx->err) == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    output_result(NULL, "%s", count == 0 ? "no action is pending\n" : "");
    return EXIT_DONE;
}

static int decide(struct command_context *ctx, bool confirms)
{
    const char *id = ctx->args[0];
    size_t digits = strspn(id, "0123456789");
    if (digits == 0 || id[digits] != 0) {
        return erase_decide(ctx, confirms);
    }
    Strongroom__V1__PendingActionRequest request = STRONGROOM__V1__PENDING_ACTION_REQUEST__INIT;
    request.id = strtoull(id, NULL, 10);
    request.reason = (char *)(uintptr_t)option_text(ctx, "--reason", "");
    const Strongroom__V1__PolicyChangeResponse *response = command_call(
        ctx, confirms ? POLICY_SERVICE "Confirm" : POLICY_SERVICE "Cancel", REMOTE_CHANGE,
        &request.base, &strongroom__v1__policy_change_response__descriptor);
    const char *done = confirms ? "confirmed" : "canceled";
    if (response->changed) {
        policy_await_version(&ctx->remote, response->version);
    }
    output_result(json_pack("{ss sI sI}", "done", done, "id", (json_int_t)request.id, "version",
                            (json_int_t)response->version),
                  "%s: %s\n", id, done);
    return EXIT_DONE;
}

static int confirm(struct command_context *ctx)
{
    return decide(ctx, true);
}

static int cancel(struct command_context *ctx)
{
    return decide(ctx, false);
}

#define REASON_OPTION OPTION("--reason TEXT", "recorded in the audit log; required for an erasure")

const struct command pending_commands[] = {
    GROUP("pending", "list, confirm, and cancel the actions that wait for the grace period",
          "A policy that weakens protection, the retirement of backups, the release of a legal "
          "hold, a purge, and the destruction of a "
          "subject's key wait for erasure.grace_period, or for a second administrator."),
    COMMAND(
        "pending list", "", list, "list the pending actions",
        "Prints the ID of each action, its requester, the rest of its grace period, and what it "
        "changes. The ID of an erasure is its subject.",
        REMOTE_OPTIONS),
    COMMAND("pending confirm", "ID", confirm, "carry out a pending action now",
            "The client certificate must be in cluster.administrators, and must not be the "
            "requester's.",
            OPTIONS(REASON_OPTION, OPTION("--yes", "do not prompt before a key is destroyed")),
            REMOTE_OPTIONS),
    COMMAND("pending cancel", "ID", cancel, "drop a pending action",
            "Any administrator may cancel an action, including its requester.",
            OPTIONS(REASON_OPTION), REMOTE_OPTIONS),
    {0}};
