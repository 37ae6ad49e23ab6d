/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom pending`, which lists, confirms, and cancels the actions that wait for a
 * second person: policies, merges and discards of remainders, releases of holds, purges, and
 * erasures. An erasure's ID is its subject.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/duration.h"
#include "base/rfc3339.h"
#include "cli/access/witness.h"
#include "cli/erasure/erase.h"
#include "cli/erasure/erase_print.h"
#include "cli/erasure/erase_record.h"
#include "cli/policy/access_changes.h"
#include "cli/policy/policy.h"
#include "cli/policy/purge_wait.h"
#include "cli/util/text.h"
#include "proto/confirmation_code.h"
#include "proto/erasure.pb-c.h"
#include "proto/identity.h"
#include "proto/pending_action.h"
#include "proto/review.pb-c.h"

/* Prints the first line of an action, and returns its JSON form. Takes ownership of @id. */
static json_t *print_head(json_t *id, const char *kind, const char *requester, uint64_t left_ms)
{
    char left[SR_DURATION_CHARS];
    json_t *who = json_string(requester);
    if (!output_is_json()) { /* in ASCII, so that no name can pass for another */
        json_dumpf(id, stdout, JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
        printf(": %s, requested by ", kind);
        json_dumpf(who, stdout, JSON_ENCODE_ANY | JSON_ENSURE_ASCII);
        printf(", due in %s\n", sr_duration_text((left_ms + 999) / 1000 * 1000, left));
    }
    return json_pack("{so ss so? sI}", "id", id, "kind", kind, "requester", who, "left_ms",
                     (json_int_t)left_ms);
}

/* These add the details of one kind to @object, and print them. */

static void print_named(json_t *object, const char *field, ProtobufCBinaryData name,
                        const char *reason)
{
    json_t *details = text_to_json(json_object(), field,
                                   (struct strongroom_bytes){(const char *)name.data, name.len});
    json_t *why = text_to_json(json_object(), "reason", strongroom_text(reason));
    if (!output_is_json()) {
        json_dumpf(details, stdout, JSON_EMBED | JSON_ENSURE_ASCII);
        printf(", ");
        json_dumpf(why, stdout, JSON_EMBED);
        printf("\n");
    }
    json_object_update_new(object, details);
    json_object_update_new(object, why);
}

static void print_date(json_t *object, const char *field, char sign, uint64_t date_ms)
{
    char date[SR_RFC3339_CHARS];
    (void)sr_rfc3339_date(date_ms, date);
    json_object_set_new(object, field, date_ms > 0 ? json_string(date) : json_null());
    output_result(NULL, "%c retained until %s\n", sign,
                  date_ms > 0 ? date : "the expiry of its period");
}

static void print_shortening(json_t *object, const Strongroom__V1__RetentionChange *change)
{
    print_named(object, "subject", change->subject, change->reason);
    print_date(object, "current", '-', change->current_ms);
    print_date(object, "requested", '+', change->requested_ms);
}

static void print_release(json_t *object, const Strongroom__V1__HoldRequest *release)
{
    print_named(object, "subject", release->subject, release->reason);
    text_to_json(object, "case", strongroom_text(release->case_name));
    if (!output_is_json()) {
        fputs("- the hold of the case ", stdout);
        text_print(strongroom_text(release->case_name), false);
        putchar('\n');
    }
}

/* A new hold cancels a discard, so its requester has consented to all @hold_count holds. */
static void print_discard(json_t *object, const Strongroom__V1__PendingDiscard *discard,
                          uint64_t hold_count)
{
    json_object_set_new(object, "cluster", sr_json_id(discard->cluster_id));
    json_object_set_new(object, "revision", json_integer(discard->revision));
    sr_json_set_bool(object, "has_missing_backups", discard->has_missing_backups);
    if (discard->n_manifest_sha256 > 0) {
        output_result(NULL,
                      "- what only the backups of cluster %016" PRIx64
                      " have, up to revision %" PRId64 "\n",
                      discard->cluster_id, discard->revision);
    }
    if (discard->has_missing_backups) {
        output_result(NULL,
                      "- the missing last backups of cluster %016" PRIx64
                      ": erasures continue without any legal holds that they had\n",
                      discard->cluster_id);
    }
    json_object_set_new(object, "holds", json_integer((json_int_t)hold_count));
    if (hold_count > 0) {
        output_result(NULL,
                      "- including any records there that are under a legal hold (holds: %" PRIu64
                      "); `strongroom takeover discard %016" PRIx64
                      "` lists these losses, and changes nothing without --accept\n",
                      hold_count, discard->cluster_id);
    }
}

static void print_merge(json_t *object, const Strongroom__V1__PendingMerge *merge)
{
    json_t *revocations = json_array();
    json_object_set_new(object, "cluster", sr_json_id(merge->cluster_id));
    sr_json_set_text(object, "target", merge->target);
    if (merge->n_manifest_sha256 > 0) {
        output_result(NULL,
                      "- the wait for the legal holds of cluster %016" PRIx64
                      ": check with `strongroom takeover merge` that none is missing\n",
                      merge->cluster_id);
    }
    for (size_t i = 0; i < merge->n_revocations; i++) {
        json_array_append_new(revocations, sr_json_id(merge->revocations[i]));
        output_result(NULL, "+ certificate revocation %016" PRIx64 "\n", merge->revocations[i]);
    }
    json_object_set_new(object, "revocations", revocations);
    if (merge->n_retired_ids > 0) {
        output_result(NULL, "+ erased subjects whose IDs become unusable: %zu\n",
                      merge->n_retired_ids);
    }
    sr_json_set_number(object, "retired_ids", merge->n_retired_ids);
}

static bool print_policy(struct sr_remote *remote, json_t *object,
                         const Strongroom__V1__PolicyState *state,
                         const Strongroom__V1__PolicyApplyRequest *request, struct sr_err *err)
{
    struct sr_policy policy;
    json_t *changes = NULL;
    if (sr_policy_unpack(request->settings, request->n_settings, &policy, err) == SR_OK) {
        changes = policy_print_changes(remote, state, &policy, err);
    }
    sr_policy_close(&policy);
    json_object_set_new(object, "changes", changes);
    return changes != NULL;
}

/* Returns a new array for the changes of the action @object, which owns it. */
static json_t *changes_of(json_t *object)
{
    json_object_set_new(object, "changes", json_array());
    return json_object_get(object, "changes");
}

/* False, with @err: it has a policy that this version cannot read, or a call has failed. */
static bool print_action(struct sr_remote *remote, const Strongroom__V1__PolicyState *state,
                         const Strongroom__V1__PendingAction *action, struct sr_err *err)
{
    json_t *object = print_head(
        json_integer((json_int_t)action->id), sr_action_kind_of(action).name, action->requester,
        sr_action_is_decided(action) ? 0 : action->grace_period_ms - action->elapsed_ms);
    char code[SR_CONFIRMATION_CODE_CHARS];
    sr_json_set_text(object, "confirmation_code", sr_confirmation_code(state, action, code));
    if (action->approver[0] != 0) {
        sr_json_set_text(object, "approver", action->approver);
        if (!output_is_json()) {
            erase_print_escaped(stdout, "takes effect when it is due; approved by ",
                                strongroom_text(action->approver));
            putchar('\n');
        }
    }
    bool is_readable = true;
    switch (action->kind_case) {
    case SR_ACTION_KIND(POLICY):
        is_readable = print_policy(remote, object, state, action->policy, err);
        break;
    case SR_ACTION_KIND(ACCESS):
        is_readable = access_print_change(remote, state, action->access, changes_of(object), err);
        break;
    case SR_ACTION_KIND(CREATE_INDEX):
        access_print_index(action->create_index, changes_of(object));
        break;
    case SR_ACTION_KIND(REINSTATE):
        print_named(object, "identity", sr_binary_from(sr_bytes_of(action->reinstate->name)),
                    action->reinstate->reason);
        output_result(
            NULL, "+ %s\n",
            state->has_had_issuers && sr_token_identity_parse(action->reinstate->name, NULL)
                ? "its identity tokens, including earlier ones that are still valid"
                : "its password, and all of its certificates that cluster.public_keys allows");
        break;
    case SR_ACTION_KIND(DISCARD):
        print_discard(object, action->discard, state->hold_count);
        break;
    case SR_ACTION_KIND(MERGE):
        print_merge(object, action->merge);
        break;
    case SR_ACTION_KIND(DROP_INDEX):
        text_to_json(object, "index", strongroom_text(action->drop_index));
        output_result(NULL, "- the unique index %s\n", action->drop_index);
        break;
    case SR_ACTION_KIND(RELEASE_HOLD):
        print_release(object, action->release_hold);
        break;
    case SR_ACTION_KIND(SHORTEN_RETENTION):
        print_shortening(object, action->shorten_retention);
        break;
    case SR_ACTION_KIND(PURGE):
        print_named(object, "key", action->purge->key, action->purge->reason);
        erase_print_retention(object, action->purge->retained_until_ms,
                              action->purge->retention_unknown, STRONGROOM__RETAIN_UNTIL__NO_DATE);
        json_object_set_new(object, "decided", json_boolean(action->purge->is_decided));
        if (action->purge->is_decided) {
            output_result(NULL, "- decided, and carried out once every witness has that\n");
        }
        break;
    default:
        break;
    }
    output_result(object, "%s", "");
    return is_readable;
}

static void print_erasure(void *count, const Strongroom__HiddenSubject *hidden)
{
    ++*(size_t *)count;
    json_t *id = json_stringn((const char *)hidden->subject.data, hidden->subject.len);
    json_t *object =
        print_head(id != NULL ? id : json_string("(not UTF-8: see erase status)"), "erasure",
                   hidden->requester, hidden->grace_period_ms - hidden->elapsed_ms);
    erase_print_details(object, hidden);
    output_result(object, "%s", "");
}

static void print_undecided(void *count, const Strongroom__ErasureRecord *record)
{
    ++*(size_t *)count;
    if (!output_is_json()) {
        erase_record_review(stdout, record);
        return;
    }
    uint64_t now_ms = sr_clock_wall_ms();
    json_t *id = json_stringn((const char *)record->subject.data, record->subject.len);
    json_t *object = print_head(id != NULL ? id : json_string("(not UTF-8: see erase status)"),
                                "erasure", record->request->author,
                                record->expires_ms > now_ms ? record->expires_ms - now_ms : 0);
    json_object_update_missing_new(object, erase_record_json(record));
    sr_json_set_text(object, "reason", record->request->reason);
    sr_json_set_text(object, "confirmation_code", record->confirmation_code);
    output_object(object);
}

static void print_review(const Strongroom__V1__PendingReview *review)
{
    json_t *object = json_pack("{sI ss ss}", "id", (json_int_t)review->id, "kind", review->kind,
                               "requester", review->requester);
    json_t *effects = sr_json_set_array(object, "effects");
    text_to_json(
        object, "subject",
        (struct strongroom_bytes){(const char *)review->subject.data, review->subject.len});
    if (review->id != 0) { /* the effects of an erasure name its subject */
        output_result(NULL, "%" PRIu64 ": ", review->id);
    }
    /* The server has escaped all of these texts. */
    output_result(NULL, "%s, requested by %s: %s\n", review->kind, review->requester,
                  review->reason[0] != 0 ? review->reason : "no reason");
    for (size_t i = 0; i < review->n_effects; i++) {
        const Strongroom__V1__PendingEffect *effect = review->effects[i];
        json_t *details = json_array();
        output_result(NULL, "%c %s\n", effect->weakens ? '!' : ' ', effect->text);
        for (size_t k = 0; k < effect->n_details; k++) {
            json_array_append_new(details, sr_json_string(effect->details[k]));
            output_result(NULL, "    %s\n", effect->details[k]);
        }
        json_array_append_new(effects, json_pack("{so sb so}", "text", sr_json_string(effect->text),
                                                 "weakens", effect->weakens, "details", details));
    }
    output_result(object, "%s", "");
}

/* Prints the descriptions that the console shows. */
static int list_effects(struct command_context *ctx)
{
    struct sr_remote *remote = command_remote(ctx);
    SR_AUTO(sr_buf_close) struct sr_buf token = {0};
    Strongroom__V1__ListPendingRequest request = STRONGROOM__V1__LIST_PENDING_REQUEST__INIT;
    do {
        request.page_token = (ProtobufCBinaryData){token.size, token.data};
        sr_arena_reset(&remote->arena);
        const Strongroom__V1__ListPendingResponse *page = (const void *)sr_remote_call(
            remote, SR_METHOD_REVIEW_LIST_PENDING, REMOTE_READ, &request.base, NULL, &ctx->err);
        if (page == NULL) {
            return sr_remote_fail(remote, &ctx->err);
        }
        for (size_t i = 0; i < page->n_actions; i++) {
            print_review(page->actions[i]);
        }
        sr_buf_clear(&token);
        sr_buf_append(&token, page->next_page_token.data, page->next_page_token.len);
    } while (token.size > 0);
    return EXIT_DONE;
}

static int list(struct command_context *ctx)
{
    if (option_is_set(ctx, "--effects")) {
        return list_effects(ctx);
    }
    const Strongroom__V1__PolicyGetResponse *policy =
        policy_fetch(command_remote(ctx), false, &ctx->err);
    bool is_readable = policy != NULL;
    for (size_t i = 0; is_readable && i < policy->state->n_pending; i++) {
        is_readable =
            print_action(&ctx->remote, policy->state, policy->state->pending[i], &ctx->err);
    }
    if (!is_readable) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    size_t count = policy->state->n_pending;
    if (erase_each_hidden(&ctx->remote, print_erasure, &count, &ctx->err) == NULL ||
        !erase_each_undecided(&ctx->remote, print_undecided, &count, &ctx->err)) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    output_result(NULL, "%s", count == 0 ? "no action is pending\n" : "");
    return EXIT_DONE;
}

/* A subject ends with a slash, so it is never a number. */
static bool is_number(const char *id)
{
    return id[0] != 0 && id[strspn(id, "0123456789")] == 0;
}

static int decide_action(struct command_context *ctx, const char *id, bool confirms)
{
    Strongroom__V1__PendingActionRequest request = STRONGROOM__V1__PENDING_ACTION_REQUEST__INIT;
    request.id = strtoull(id, NULL, 10);
    request.reason = (char *)(uintptr_t)option_text(ctx, "--reason", "");
    const Strongroom__V1__PolicyChangeResponse *response = (const void *)sr_remote_call(
        command_remote(ctx), confirms ? SR_METHOD_POLICY_CONFIRM : SR_METHOD_POLICY_CANCEL,
        REMOTE_CHANGE, &request.base, NULL, &ctx->err);
    if (response == NULL) {
        if (ctx->arg_count > 1) {
            (void)sr_err_prefix(&ctx->err, "action %s", id);
        }
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    bool is_approved = response->pending_id != 0 && !response->awaits_witnesses;
    const char *done = !confirms ? "canceled" : is_approved ? "approved" : "confirmed";
    uint64_t version = response->version;
    if (response->awaits_witnesses) {
        int code = purge_await(&ctx->remote, request.id);
        if (code != EXIT_DONE) {
            return code;
        }
    } else if (response->changed) {
        policy_await_version(&ctx->remote, version);
    }
    output_result(json_pack("{ss sI sI}", "done", done, "id", (json_int_t)request.id, "version",
                            (json_int_t)version),
                  "%s: %s%s\n", id, done,
                  is_approved ? "; it takes effect after a new grace period" : "");
    return EXIT_DONE;
}

static int decide(struct command_context *ctx, bool confirms)
{
    for (int i = 0; ctx->arg_count > 1 && i < ctx->arg_count; i++) {
        if (!is_number(ctx->args[i])) {
            return command_usage(ctx, "for the erasures of several subjects, use --from");
        }
    }
    if (ctx->arg_count == 0 || !is_number(ctx->args[0])) {
        return erase_decide(ctx, confirms);
    }
    if (option_is_set(ctx, "--from") || option_is_set(ctx, "--wait")) {
        return command_usage(ctx,
                             "--from and --wait are only for erasures, whose IDs are subjects");
    }
    for (int i = 0; i < ctx->arg_count; i++) {
        int code = decide_action(ctx, ctx->args[i], confirms);
        if (code != EXIT_DONE) {
            return code;
        }
    }
    if (confirms) {
        witness_warn_of_dropped_targets(&ctx->remote);
    }
    return witness_await(&ctx->remote);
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
#define FROM_OPTION                                                                                \
    OPTION("--from FILE", "instead of ID, the erasures of the subjects in FILE, one on each "      \
                          "line; - is standard input")

const struct command pending_commands[] = {
    GROUP("pending", "list, confirm, and cancel the actions that wait for a second person",
          "A policy that weakens protection, a change that widens access to protected keys, the "
          "merge or discard of a remainder, the release of a "
          "legal "
          "hold, a purge, and the destruction of a "
          "subject's key wait for a second person. Without one, they expire after "
          "erasure.grace_period."),
    COMMAND(
        "pending list", "", list, "list the pending actions",
        "Prints the ID of each action, its requester, the rest of its grace period, and what it "
        "changes. The ID of an erasure is its subject. With --json, each action that needs a "
        "second person also has a "
        "confirmation_code. If no second administrator is available, add that to "
        "cluster.confirmed_actions in a voter's configuration.",
        OPTIONS(
            OPTION("--effects", "describe what each action would do, in the words of the console")),
        REMOTE_OPTIONS),
    COMMAND(
        "pending confirm", "[ID]...", confirm, "carry out a pending action now",
        "The client certificate must be in cluster.administrators, and must not be the "
        "requester's. For an erasure, a purge, or the release of a hold, that of a user with the "
        "role privacy-officer works too. A purge is carried out once every witness has the "
        "confirmation, and the "
        "command waits for that. For an erasure, it destroys the subject's key, and waits "
        "until no member or target has it, as `strongroom erase` describes. Several actions are "
        "confirmed in the given order, up to the first that fails.",
        OPTIONS(REASON_OPTION, FROM_OPTION,
                OPTION("--yes", "do not prompt before a key is destroyed"), ERASE_WAIT_OPTION),
        REMOTE_OPTIONS),
    COMMAND("pending cancel", "[ID]...", cancel, "drop a pending action",
            "Any administrator may cancel an action, including its requester. Canceling an erasure "
            "makes its subject visible again.",
            OPTIONS(REASON_OPTION, FROM_OPTION, ERASE_WAIT_OPTION), REMOTE_OPTIONS),
    {0}};
