/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom access identity`, which revokes and reinstates names, and lists the
 * revoked ones (docs/operations/revoke.md).
 */
#include <inttypes.h>
#include <string.h>

#include "base/rfc3339.h"
#include "cli/access/witness.h"
#include "cli/policy/access_changes.h"
#include "cli/policy/policy.h"
#include "proto/api_error.h"
#include "proto/identity.h"
#include "proto/message.h"
#include "storage/state/policy/issuer_keys.h"

static const Strongroom__V1__PolicyChangeResponse *send_request(struct command_context *ctx,
                                                                enum sr_method_id method)
{
    Strongroom__V1__IdentityRequest request = STRONGROOM__V1__IDENTITY_REQUEST__INIT;
    request.name = sr_unconst(ctx->args[0]);
    request.reason = sr_unconst(option_text(ctx, "--reason", ""));
    return command_call(ctx, method, REMOTE_CHANGE, &request.base);
}

static json_t *result_json(const struct command_context *ctx, const char *done)
{
    return text_to_json(json_pack("{ss}", "done", done), "identity", command_arg(ctx, 0));
}

/* Whether @name is a user, or has a privilege. */
static bool is_known(const Strongroom__V1__DescribeAccessResponse *access, const char *name)
{
    bool is_found = false;
    for (size_t i = 0; access->state != NULL && i < access->state->n_users; i++) {
        is_found |= strcmp(access->state->users[i]->name, name) == 0;
    }
    for (size_t i = 0; i < access->n_privileges; i++) {
        const Strongroom__V1__Privilege *privilege = access->privileges[i];
        is_found |= sr_policy_lists(privilege->identities, privilege->n_identities, name);
    }
    return is_found;
}

/* Accounts are not users, so only the issuer in the name of one can be checked. */
static void warn_of_unknown(struct command_context *ctx, const char *name)
{
    struct sr_token_identity identity;
    if (!sr_token_identity_parse(name, &identity)) {
        output_warning("no user, administrator, or operator is named %s: check the spelling", name);
        return;
    }
    const Strongroom__V1__PolicyGetResponse *policy = policy_fetch(&ctx->remote, false, &ctx->err);
    if (policy != NULL && !sr_settings_have_issuer(policy->state, identity.issuer)) {
        output_warning("no issuer is named %s: check the spelling", identity.issuer);
    }
}

static int revoke_identity(struct command_context *ctx)
{
    const char *name = ctx->args[0];
    bool is_new = send_request(ctx, SR_METHOD_POLICY_REVOKE_IDENTITY)->changed;
    output_result(result_json(ctx, "revoked"), "%s: %srevoked\n", name, is_new ? "" : "already ");
    const Strongroom__V1__DescribeAccessResponse *access = access_fetch(&ctx->remote, &ctx->err);
    if (access == NULL && sr_remote_error(&ctx->remote) == SR_API_ADMINISTRATOR_REVOKED) {
        output_warning("your own identity is revoked, so this command cannot wait for the "
                       "witnesses; see docs/operations/revoke.md");
        return EXIT_DONE;
    }
    /* A mistyped name must not pass for the end of an incident. */
    if (access != NULL && !is_known(access, name)) {
        warn_of_unknown(ctx, name);
    }
    return witness_await(&ctx->remote);
}

static int reinstate_identity(struct command_context *ctx)
{
    uint64_t id = send_request(ctx, SR_METHOD_POLICY_REINSTATE_IDENTITY)->pending_id;
    if (id == 0) {
        output_result(result_json(ctx, "reinstated"), "%s: reinstated\n", ctx->args[0]);
    } else {
        json_t *result = result_json(ctx, "requested");
        json_object_set_new(result, "pending_id", json_integer((json_int_t)id));
        output_result(result,
                      "%s stays revoked until another administrator "
                      "runs: strongroom pending confirm %" PRIu64 "\n",
                      ctx->args[0], id);
    }
    return witness_await(&ctx->remote);
}

static int list_revoked(struct command_context *ctx)
{
    static const char *const titles[] = {"IDENTITY", "REVOKED", "BY"};
    const Strongroom__V1__PolicyGetResponse *policy =
        policy_fetch(command_remote(ctx), false, &ctx->err);
    if (policy == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    SR_AUTO(output_table_close) struct output_table table = {0};
    if (!output_is_json()) {
        output_table_open(&table, titles, sizeof(titles) / sizeof(titles[0]));
    }
    for (size_t i = 0; i < policy->state->n_revoked_identities; i++) {
        const Strongroom__V1__RevokedIdentity *revoked = policy->state->revoked_identities[i];
        char time[SR_RFC3339_CHARS];
        sr_rfc3339_text(revoked->time_ms, time);
        if (output_is_json()) {
            json_t *object = json_pack("{ss}", "revoked", time);
            text_to_json(object, "identity", strongroom_text(revoked->name));
            output_object(text_to_json(object, "by", strongroom_text(revoked->administrator)));
            continue;
        }
        output_table_row(&table);
        output_table_add(&table, 0, strongroom_text(revoked->name));
        output_table_set(&table, 1, "%s", time);
        output_table_add(&table, 2, strongroom_text(revoked->administrator));
    }
    return EXIT_DONE;
}

static const struct command_option reason_options[] = {
    OPTION("--reason TEXT", "recorded in the audit log"), {0}};

const struct command identity_commands[] = {
    GROUP("access identity", "revoke a person or an application by name",
          "These commands need no CA. They affect only clients, and never the links between "
          "members."),
    COMMAND(
        "access identity revoke", "NAME", revoke_identity,
        "reject all certificates and logins of a name",
        "Takes effect at once, closes the connections of NAME, and cancels its pending actions, "
        "except erasures. A revoked administrator can still revoke the one who revoked it.\n"
        "    strongroom access identity revoke ann --reason 'laptop lost'",
        reason_options, REMOTE_OPTIONS),
    COMMAND("access identity reinstate", "NAME", reinstate_identity,
            "request the end of a revocation",
            "This is a pending action. The old certificates and the password of NAME then work "
            "again, so first bind it to a new key in cluster.public_keys.",
            reason_options, REMOTE_OPTIONS),
    COMMAND("access identity list", "", list_revoked, "list the revoked identities", "",
            REMOTE_OPTIONS),
    {0}};
