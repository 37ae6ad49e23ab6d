/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom lease`. IDs are hexadecimal, as in etcdctl.
 */
#include <inttypes.h>

#include "cli/core/command.h"
#include "proto/lease.pb-c.h"

typedef enum strongroom_code lease_call(struct strongroom *client, int64_t lease,
                                        const struct strongroom_options *options,
                                        const struct strongroom_result **ret);

/* Calls @function for the lease in the first argument. Returns the exit code. */
static int call_for_lease(struct command_context *ctx, lease_call *function)
{
    int64_t lease = 0;
    if (!text_to_id(ctx->args[0], &lease)) {
        return command_usage(ctx, "ID must be hexadecimal");
    }
    struct strongroom *client = command_client(ctx);
    return function(client, lease, &ctx->options, command_result(ctx)) == STRONGROOM_OK
               ? EXIT_DONE
               : command_fail(ctx);
}

static json_t *lease_json(const struct strongroom_result *result)
{
    return json_pack("{so sI}", "lease", text_json_lease((uint64_t)result->lease), "ttl_seconds",
                     (json_int_t)result->ttl_seconds);
}

static int grant_lease(struct command_context *ctx)
{
    int64_t seconds = 0;
    if (!text_to_seconds(ctx->args[0], 1, INT64_MAX, &seconds)) {
        return command_usage(ctx,
                             "DURATION must be a number of seconds, or a number with m, h, or d");
    }
    struct strongroom *client = command_client(ctx);
    ctx->options.flags = STRONGROOM_NO_RENEWAL;
    enum strongroom_code code =
        strongroom_lease_grant(client, seconds, &ctx->options, command_result(ctx));
    if (code == STRONGROOM_OUTCOME_UNKNOWN) {
        return output_failed_call(ctx->command, ctx->result,
                                  "run it again: an unused lease expires");
    }
    if (code != STRONGROOM_OK) {
        return command_fail(ctx);
    }
    output_result(lease_json(ctx->result), "%" PRIx64 "\n", (uint64_t)ctx->result->lease);
    return EXIT_DONE;
}

static int renew_lease(struct command_context *ctx)
{
    int code = call_for_lease(ctx, strongroom_lease_renew);
    if (code == EXIT_DONE) {
        output_result(lease_json(ctx->result), "renewed for %" PRId64 " seconds\n",
                      ctx->result->ttl_seconds);
    }
    return code;
}

static int keep_lease_alive(struct command_context *ctx)
{
    int code = renew_lease(ctx);
    (void)fflush(stdout);
    ctx->options.timeout_ms = STRONGROOM_FOREVER;
    return code == EXIT_DONE ? call_for_lease(ctx, strongroom_lease_wait) : code;
}

static int get_lease(struct command_context *ctx)
{
    int code = call_for_lease(ctx, strongroom_lease_info);
    if (code != EXIT_DONE) {
        return code;
    }
    const struct strongroom_result *result = ctx->result;
    json_t *records = json_array();
    output_result(NULL, "%" PRId64 " of %" PRId64 " seconds are left\n", result->ttl_seconds,
                  result->number);
    for (size_t i = 0; i < result->record_count; i++) {
        if (output_is_json()) {
            json_array_append_new(records,
                                  text_to_json(json_object(), "key", result->records[i].key));
        } else {
            text_print(result->records[i].key, false);
            putchar('\n');
        }
    }
    output_result(json_pack("{ss sI sI so}", "lease", ctx->args[0], "ttl_seconds",
                            (json_int_t)result->ttl_seconds, "granted_seconds",
                            (json_int_t)result->number, "records", records),
                  "");
    return EXIT_DONE;
}

static int revoke_lease(struct command_context *ctx)
{
    int code = call_for_lease(ctx, strongroom_lease_revoke);
    if (code == EXIT_DONE) {
        output_result(json_pack("{ss}", "revoked", ctx->args[0]), "revoked %s\n", ctx->args[0]);
    }
    return code;
}

static int list_leases(struct command_context *ctx)
{
    Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    const Etcdserverpb__LeaseLeasesResponse *response =
        command_call(ctx, SR_METHOD_LEASE_LEASES, REMOTE_READ, &request.base);
    for (size_t i = 0; i < response->n_leases; i++) {
        uint64_t id = (uint64_t)response->leases[i]->id;
        output_result(json_pack("{so}", "lease", text_json_lease(id)), "%" PRIx64 "\n", id);
    }
    return EXIT_DONE;
}

const struct command lease_commands[] = {
    GROUP("lease", "manage leases, which make records expire",
          "When a lease expires or is revoked, its records are deleted. These commands exit with 3 "
          "if the lease does not exist.\n"
          "    strongroom put on-call/ann yes --lease \"$(strongroom lease grant 1h)\""),
    COMMAND("lease grant", "DURATION", grant_lease, "create a lease and print its ID",
            "Creates a lease with a TTL such as 90 (seconds), 15m, 1h, or 7d, and prints its ID.",
            REMOTE_OPTIONS),
    COMMAND("lease renew", "ID", renew_lease, "renew a lease once", "", REMOTE_OPTIONS),
    COMMAND("lease keep-alive", "ID", keep_lease_alive, "renew a lease until interrupted",
            "Renews a lease until interrupted. Exits with 6 if the lease is lost.", REMOTE_OPTIONS),
    COMMAND("lease get", "ID", get_lease, "print the remaining TTL and the keys of a lease", "",
            REMOTE_OPTIONS),
    COMMAND("lease revoke", "ID", revoke_lease, "revoke a lease and delete its records", "",
            request_id_options, REMOTE_OPTIONS),
    COMMAND("lease list", "", list_leases, "list the IDs of all leases", "", REMOTE_OPTIONS),
    {0}};
